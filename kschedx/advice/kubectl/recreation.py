"""Commands that change an immutable field by recreating a pod, a Job or a claim.

For example, the cpu request of a Pending pod without a controller is changed by piping `kubectl
get` through `kubectl patch --local` into `kubectl replace --force`. Users paste these commands, so
they must not destroy work or data. That is checked when a command is built, and some commands check
it again when they run. `admission.py` tells whether the new object would be accepted.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from kschedx.model.api.json_patch import Operation, apply_patch, json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import KUEUE_WORKLOAD, POD_GROUP, RESOURCE_CLAIM
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import JOB_NAME_LABELS, CronJob, Job
from kschedx.model.api.workloads.workload import Workload, runs_on_schedule
from kschedx.model.cluster.mutations.mutation import without_label_keys
from kschedx.model.cluster.storage.claims import BINDING_ANNOTATIONS, claim_name, ephemeral_claims
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import (
    DELETE_IF_FOUND_OPTIONS,
    copy_command,
    delete_command,
    kubectl,
    patch_command,
    replace_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_of, template_of
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_DELETED_JOBS: Final = 20
"""The most Jobs that one command names."""
_COMPUTED_IN_POD: Final = {
    "spec": dict.fromkeys(("nodeName", "priority", "preemptionPolicy", "ephemeralContainers"))
}
"""A merge patch that removes what the cluster or `kubectl debug` has set in a pod."""
_UID_LABELS: Final = ("controller-uid", "batch.kubernetes.io/controller-uid")
_MADE_FOR_POD: Final = {RESOURCE_CLAIM: "resourceclaim", KUEUE_WORKLOAD: "workloads.kueue.x-k8s.io"}
"""The kinds of which controllers create new objects for a new pod, with kubectl's name of each."""
_MADE_FOR_JOB: Final = {
    KUEUE_WORKLOAD: "workloads.kueue.x-k8s.io",
    POD_GROUP: "podgroups.scheduling.volcano.sh",
}
"""The same for a new Job."""


def find_recreatable(target: ObjectIdentity, pod: Pod, snapshot: Snapshot) -> Object | None:
    """Return the object `target`, if a command can safely patch or recreate it.

    `target` is where the spec of `pod` comes from: the pod itself, its Job or its CronJob. Return
    None for another kind or a missing object, for a pod that is not in the cluster yet, or if work
    or data would be lost.
    """
    kind = {recreated.kind_name: recreated for recreated in (Pod, Job, CronJob)}.get(target.kind)
    item = kind and snapshot.get(kind, f"{target.namespace}/{target.name}")
    if item is None or not _loses_nothing(item, snapshot):
        return None
    if not pod.metadata.uid and not (runs_on_schedule(item) and item.metadata.uid):
        return None  # a stored CronJob can be patched before its next pod exists
    return pod if kind is Pod else item


def _loses_nothing(item: Object, snapshot: Snapshot) -> bool:
    """Return whether none of the work of a pod or Job has begun, and no data is deleted with it."""
    pods = [item] if isinstance(item, Pod) else []
    if isinstance(item, Workload) and item.runs_to_completion:
        pods = list(pods_of(snapshot, item))
        counts = item.run_counts
        # The status also counts the pods that have run and were removed since.
        has_unseen_pods = counts.active > len(pods)
        if item.has_ended or counts.succeeded or counts.failed or has_unseen_pods:
            return False
    # A CronJob is only patched, so the claims that it owns stay.
    deleted_uids = {member.metadata.uid for member in (item, *pods) if not runs_on_schedule(member)}
    ephemeral_claims = {
        claim_name(pod, volume) for pod in pods for volume in pod.spec.volumes if volume.ephemeral
    }
    if not all(pod.pending for pod in pods):
        return False
    # The garbage collector deletes a claim together with its owner.
    for claim in snapshot.all(PersistentVolumeClaim).values():
        is_deleted = any(owner.uid in deleted_uids for owner in claim.metadata.owner_references)
        # Only a bound claim has data. An ephemeral one has none, as its pod is still Pending.
        if is_deleted and claim.spec.volume_name and claim.name not in ephemeral_claims:
            return False
    return True


def recreate_command(item: Object, patch: Sequence[Operation], snapshot: Snapshot) -> CommandLine:
    """Return the command that makes a JSON patch take effect in a pod, a Job or a CronJob.

    A pod or Job is recreated with the patch; the result is empty if that would lose work or data.
    A CronJob is patched, and its waiting Jobs, which have the old template, are deleted.
    """
    if not runs_on_schedule(item):
        if not _loses_nothing(item, snapshot):
            return NO_COMMAND
        arguments = item.kind_name.lower(), item.name, "-n", item.namespace
        if isinstance(item, Pod):
            as_written = _without_merged_keys(apply_patch(item, patch))
            recreate = replace_command(arguments, (*patch, *as_written), _COMPUTED_IN_POD)
        else:
            recreate = replace_command(arguments, patch, _without_old_selector(item))
        return join_commands([recreate, *leftover_commands(item, snapshot)])
    commands = [patch_command(item.kind_name, item.namespace, item.name, patch)]
    if stuck := jobs_to_delete(item, snapshot):
        commands.append(
            kubectl("delete", "job", *stuck, "-n", item.namespace, "--ignore-not-found")
        )
    return join_commands(commands)


def _without_merged_keys(pod: Pod) -> list[Operation]:
    """Return the patch that takes the `matchLabelKeys` out of a stored pod's label selectors.

    The API server has merged them in, and refuses a new pod that has a key in both places.
    """
    patch = json_patch(pod.spec, without_label_keys(pod.spec), "/spec")
    return [change for change in patch if "/labelSelector/matchExpressions" in change["path"]]


def _without_old_selector(job: Object) -> dict[str, Any]:
    """Return the merge patch after which the API server generates a new selector for a Job.

    A manual selector goes too. With it, the new Job would adopt the old pods, and count their
    deletion as a failure.
    """
    labels = template_of(job).metadata.labels
    other_names = [key for key in JOB_NAME_LABELS if labels.get(key, job.name) != job.name]
    metadata = {"labels": dict.fromkeys((*_UID_LABELS, *other_names))}
    spec = {"selector": None, "manualSelector": None, "template": {"metadata": metadata}}
    return {"metadata": metadata, "spec": spec}


def leftover_commands(item: Object, snapshot: Snapshot) -> Iterator[CommandLine]:
    """Yield the commands that delete what controllers have made for a pod or a Job that is gone.

    `--cascade=orphan` keeps all that the object owns, such as its ConfigMaps. But the new object
    gets its own pods and generated claims, and the old ones would be in their way.
    """
    made_kinds: dict[Any, str] = dict(_MADE_FOR_POD if isinstance(item, Pod) else _MADE_FOR_JOB)
    names_by_kind = {
        resource: _owned_names(item, kind.if_loaded, snapshot)
        for kind, resource in made_kinds.items()
    }
    if isinstance(item, Pod):
        ephemeral = {claim.name for claim in ephemeral_claims(item)}
        owned_claims = _owned_names(item, PersistentVolumeClaim, snapshot)
        names_by_kind["pvc"] = [name for name in owned_claims if name in ephemeral]
    elif uid_label := _label_with_uid(item):
        yield kubectl("delete", "pod", "-n", item.namespace, "-l", uid_label)
    elif pods := _owned_names(item, Pod, snapshot):
        yield delete_command((f"{item.namespace}/{name}" for name in pods), "--ignore-not-found")
    for resource, names in names_by_kind.items():
        if names:
            yield kubectl(
                "delete", resource, *names, "-n", item.namespace, *DELETE_IF_FOUND_OPTIONS
            )


def _label_with_uid(job: Object) -> str:
    """Return the label, as "key=value", that only this Job's pods have; empty if there is none."""
    labels = template_of(job).metadata.labels
    uid = job.metadata.uid
    return next((f"{key}={uid}" for key in _UID_LABELS if labels.get(key) == uid), "")


def _owned_names(owner: Object, kind: type[Object], snapshot: Snapshot) -> list[str]:
    return sorted(
        item.name
        for item in snapshot.in_namespace(kind, owner.namespace).values()
        if any(reference.uid == owner.metadata.uid for reference in item.metadata.owner_references)
    )


def jobs_to_delete(cron: Object, snapshot: Snapshot) -> list[str]:
    """Return the names of a CronJob's waiting Jobs; none if they are too many for a command."""
    jobs = (job for job in snapshot.all(Job).values() if owner_of(job.metadata) == Owner.of(cron))
    stuck = sorted(job.name for job in jobs if _loses_nothing(job, snapshot))
    return stuck if len(stuck) <= _MAX_DELETED_JOBS else []


def recreate_claim_command(
    claim: str, spec: Mapping[str, Any], unused_by: Pod | None = None
) -> CommandLine:
    """Return the command that recreates a claim ("namespace/name") with these fields of its spec.

    It may be pasted much later, so it first checks that the claim still has no data: the claim must
    be Pending, or else the pod `unused_by` must still wait for its first node.
    """
    namespace, _, name = claim.partition("/")
    arguments = "pvc", name, "-n", namespace
    metadata = {"annotations": dict.fromkeys(BINDING_ANNOTATIONS)}
    patch = {"metadata": metadata, "spec": {"volumeName": None, **spec}}
    if unused_by is None:
        is_unbound = [{"op": "test", "path": "/status/phase", "value": "Pending"}]
        return replace_command(arguments, is_unbound, patch)
    return join_commands([still_waits_command(unused_by), replace_command(arguments, patch)])


def renew_claim_command(claim: str, template: str, unused_by: Pod | None = None) -> CommandLine:
    """Return the command line that makes a StatefulSet recreate a claim that has no data.

    It deletes the claim ("namespace/name") and its pod. `template` is the name of the
    volumeClaimTemplate. The line first checks that the claim is Pending, or else that the pod
    `unused_by` still waits for its first node.

    Nothing waits for a deletion, as kubectl hangs if the object is recreated before it looks.
    """
    namespace, _, name = claim.partition("/")
    arguments = ("pvc", name, "-n", namespace)
    pod_name = name.removeprefix(f"{template}-")  # a StatefulSet names its claims TEMPLATE-POD
    return join_commands(
        [
            still_waits_command(unused_by) if unused_by else still_unbound_command(arguments),
            kubectl("delete", *arguments, "--wait=false"),
            kubectl("delete", "pod", pod_name, "-n", namespace, *DELETE_IF_FOUND_OPTIONS),
        ]
    )


def still_unbound_command(claim: Sequence[str]) -> CommandLine:
    """Return a command that fails if the claim, given as kubectl's arguments, has a volume."""
    return kubectl("wait", *claim, "--timeout=0", "--for=jsonpath={.status.phase}=Pending")


def still_waits_command(pod: Pod) -> CommandLine:
    """Return a command line that fails unless the pod with this uid still waits for a node."""
    states = f"jsonpath={{.metadata.uid}}={pod.metadata.uid}", "condition=PodScheduled=false"
    check = partial(kubectl, "wait", "pod", pod.name, "-n", pod.namespace, "--timeout=0")
    return join_commands(check(f"--for={state}") for state in states)


def copy_class_command(
    original: str, name: str, fields: Mapping[str, str] | None = None
) -> CommandLine:
    """Return the command line that copies a StorageClass as `name`, with changed `fields`.

    The copy has no annotations, and so is never the default class.
    """
    patch = {"metadata": {"name": name, "annotations": None, "labels": None}, **(fields or {})}
    return copy_command(("storageclass", original), patch)
