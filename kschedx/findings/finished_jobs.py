"""Recognizes the Jobs that delete themselves, because they have `ttlSecondsAfterFinished`.

The template of a Job cannot be changed, so `kschedx check` reports a changed Job as an error. But
once the old Job is gone, an apply simply creates the new one. Without a cluster to look at, only
the base can show that: the version of the manifests that was applied last (--base).
"""

from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.wording.references import ObjectName

MAX_SECONDS_UNTIL_GONE: Final = 600
"""A Job that is kept no longer than this is taken to be gone before the next change is deployed."""


def seconds_until_deleted(name: ObjectName, base: Manifests | None) -> int | None:
    """Return how long a Job of the base is kept after it has finished.

    Return None if the Job is never deleted, or if `name` is not a Job of the base.
    """
    manifest = base.documents.get(name.as_tuple) if base else None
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
