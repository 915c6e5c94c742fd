"""The Jobs of the base that delete themselves, because they have `ttlSecondsAfterFinished`.

The template of a Job cannot be changed. But once the Job is gone, an apply simply creates it anew.
"""

from typing import Final

from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.manifests import Manifests

MAX_SECONDS_UNTIL_GONE: Final = 600
"""A Job that is kept no longer than this is taken to be gone before the next change is deployed."""


def seconds_until_deleted(name: ObjectName, base: Manifests | None) -> int | None:
    """Return how long a Job of the base is kept after it has finished; None if it stays."""
    manifest = base.documents.get(name.parts) if base else None
    if manifest is None or name.kind != Job.kind_name:
        return None
    if value_at(manifest.value, "spec.suspend"):  # it never finishes
        return None
    seconds = value_at(manifest.value, "spec.ttlSecondsAfterFinished")
    return seconds if isinstance(seconds, int) and seconds >= 0 else None


def is_soon_deleted(name: ObjectName, base: Manifests) -> bool:
    """Return whether a Job of the base is taken to be gone when the change is applied."""
    seconds = seconds_until_deleted(name, base)
    return seconds is not None and seconds <= MAX_SECONDS_UNTIL_GONE
