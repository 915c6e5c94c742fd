"""Finds the names that controllers build from other names.

A StatefulSet finds its pods and claims by their names. So their pseudonyms must be built from the
pseudonyms of their parts, or the redacted snapshot would give other answers.
"""

from collections.abc import Iterator

from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.volcano import TASK_ANNOTATION
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.snapshot import Snapshot


def composed_names(snapshot: Snapshot) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each name that a controller builds from other names, together with its parts.

    For example, a StatefulSet builds the claim name "data-db-0" from "data", "db" and an ordinal.
    """
    for pod in snapshot.all(Pod).values():
        owner = pod.metadata.controller
        parts: tuple[str, ...] = (pod.name,)
        if owner is not None and kinds.WORKLOADS_BY_NAME.get(owner.kind, Workload).has_ordinals:
            prefix, _, ordinal = pod.name.rpartition("-")
            if prefix == owner.name and ordinal.isdecimal():
                parts = (owner.name, ordinal)
                yield pod.name, parts
        elif owner is not None and owner.kind == "Job.batch.volcano.sh":
            task = pod.metadata.annotations.get(TASK_ANNOTATION, "")
            prefix, _, ordinal = pod.name.rpartition("-")
            if task and prefix == f"{owner.name}-{task}" and ordinal.isdecimal():
                parts = (owner.name, task, ordinal)
                yield pod.name, parts
        yield from _composed_claims(pod.name, pod.spec, parts)
    # A StatefulSet's claims may exist without their pods.
    templates = {
        (claim.metadata.name, item.name)
        for item in snapshot.all(StatefulSet).values()
        for claim in item.spec.volume_claim_templates
    }
    for claim in snapshot.all(PersistentVolumeClaim).values():
        prefix, _, ordinal = claim.name.rpartition("-")
        for template, owner_name in templates:
            if prefix == f"{template}-{owner_name}" and ordinal.isdecimal():
                yield claim.name, (template, owner_name, ordinal)


def _composed_claims(
    pod_name: str, spec: PodSpec, pod_name_parts: tuple[str, ...]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the names of the claims that are named after this pod, each with its parts."""
    for volume in spec.volumes:
        claim = volume.persistent_volume_claim
        if claim is not None and claim.claim_name == f"{volume.name}-{pod_name}":  # StatefulSet
            yield claim.claim_name, (volume.name, *pod_name_parts)
        elif volume.ephemeral is not None:
            yield f"{pod_name}-{volume.name}", (*pod_name_parts, volume.name)
