"""Finds the workload that `kschedx simulate-upgrade` is asked about, changes it and simulates it.

Start at `simulate_change`. The *target* is the name that the user types: an ordinary workload such
as "deploy/web", or the custom resource of an operator, such as "kafka/main". `Rollable` is any
workload that has rollouts. `NamedPods` is the `Rollable` that stands for the pods of one custom
resource, and its `direct_pod_owners` are their direct owners, usually StatefulSets.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from kschedx.answers.question.resource_pods import find_resource
from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import find_pod_or_workload_of_kind
from kschedx.answers.rollouts.requested_change import (
    RequestedChange,
    apply_edits_or_restart,
    apply_requested_change,
)
from kschedx.answers.rollouts.sent_change import SentChange, send_change
from kschedx.answers.rollouts.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.answers.rollouts.upgrade_list import report_not_simulated
from kschedx.answers.rollouts.upgrade_manifests import SelectedWorkload, simulate_manifests
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.changes.deploy.operated.pod_sets import custom_resources_in
from kschedx.changes.scenarios.rollout.change import (
    rollables,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.operators import OperatorResource, operator_of_pod
from kschedx.model.cluster.workloads.ownership import (
    describe_unread_kind,
    unread_owner,
    users_of_template,
    workload_named_by_label,
)
from kschedx.model.ecosystem.custom_resources import pod_making_kind
from kschedx.model.ecosystem.operators import NO_SCALE_DOWN, OWNER_KINDS
from kschedx.model.ecosystem.pod_replacement import PARENT_RESOURCES, REPLACEMENTS
from kschedx.model.snapshot.bare_names import full_name, matches_by_name
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import (
    OPERATOR_KINDS,
    ROLLABLE_KINDS,
    ROLLED_OUT,
    find_kind,
    parse_kind,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import CANNOT_SIMULATE, RolloutList, RolloutReport
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored, Write
from kschedx.replay.simulate.named_pods import MAX_SET_SIZE, derive_operator_workloads
lazy from kschedx.answers.any_change.written_objects import writes_of_manifests


def find_workload(snapshot: Snapshot, target: str, namespace: str | None) -> Rollable:
    """Find the workload named "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME".

    Without a namespace, all namespaces are searched. Raises KschedxError unless exactly one
    workload matches.
    """
    kind_word, slash, rest = target.partition("/")
    if slash:
        kind = parse_kind(kind_word)
        if kind.type not in ROLLED_OUT:
            raise UsageError(
                "not-a-workload",
                f"{kind.name} has no rollouts",
                hint=f"name a {ROLLABLE_KINDS}",
            )
        first_part, second_slash, second_part = rest.partition("/")
        if second_slash:
            namespace = first_part
        item = find_pod_or_workload_of_kind(snapshot, kind, second_part or first_part, namespace)
        # If the StatefulSet belongs to a LeaderWorkerSet, that owner decides how it rolls out.
        item = workload_named_by_label(item, snapshot) or item
        assert isinstance(item, Rollable)
        return item

    workloads = rollables(snapshot, namespace)
    matches = matches_by_name(snapshot, workloads, target, namespace)
    if len(matches) == 1:
        return matches[0]
    if matches:
        names = ", ".join(map(full_name, matches))
        raise KschedxError(
            "ambiguous-workload",
            f"{len(matches)} workloads are named {target}: {names}",
            hint=f"choose one: {full_name(matches[0])}",
        )
    full_names = {workload.name: full_name(workload) for workload in workloads}
    similar = [full_names[name] for name in closest_names(target, full_names)]
    raise KschedxError(
        "no-such-workload",
        f"no {ROLLABLE_KINDS} {target}",
        hint=f"similar names: {', '.join(similar)}" if similar else f"there are {len(workloads)}",
    )


class _OperatedTarget(Record):
    """An object that the user can name, and whose pods an operator replaces.

    That is a custom resource, a part of one such as a KafkaNodePool, or one of its StatefulSets.
    """

    name: ObjectName
    group: str
    """The API group of the named object."""
    item: NamedPods
    """All pods of the custom resource. A change applies only to those of the named object."""

    @property
    def full_name(self) -> str:
        """The name as the user can type it, such as "kafka/prod/main"."""
        return f"{self.name.kind.lower()}/{self.name.namespace}/{self.name.name}"

    def is_called(self, word: str) -> bool:
        """Return whether `word` is a name for this object's kind."""
        return OperatorResource(self.group, self.name.kind, self.name.name).has_kind_named(word)

    def scaled_to(self, replicas: int, snapshot: Snapshot) -> NamedPods:
        """Return the workload with `replicas` pods in its StatefulSet, or in each of its shards.

        Raises UsageError if the pods do not belong to StatefulSets, whose templates show what a new
        pod looks like, or if it is unclear which of several StatefulSets is to be scaled.
        """
        item = self.item
        stateful_sets = [
            snapshot.get(StatefulSet, f"{item.namespace}/{member.name}")
            for member in item.direct_pod_owners
        ]
        if None in stateful_sets or (len(stateful_sets) > 1 and item.deletes_pods):
            raise UsageError(
                "no-replicas",
                f"--replicas does not apply to {self.name}, whose pods are not one StatefulSet",
                hint="change the number in its manifest, and run kschedx check on that file",
            )
        if not 0 < replicas <= MAX_SET_SIZE:
            raise UsageError("no-replicas", f"{self.name} takes 1 to {MAX_SET_SIZE} replicas here")
        for member in item.direct_pod_owners:
            item = item.with_stateful_set_size(member.name, replicas)
        return item


def _find_operated_target(
    snapshot: Snapshot, target: str, namespace: str | None
) -> _OperatedTarget | None:
    """Find the custom resource named "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME" by its pods.

    Return None if no pods belong to a resource of that kind or, without a kind, of that name.
    Raises KschedxError if several match, or if only other resources of the kind have pods.
    """
    kind_word, namespace, name = _split_target(target, namespace)
    of_kind = _list_operated_targets_of_kind(snapshot, kind_word)
    with_name = [resource for resource in of_kind if resource.name.name == name]
    matches = [resource for resource in with_name if namespace in (None, resource.name.namespace)]
    # Prefer a match in the namespace of the current kubeconfig context.
    in_context = [match for match in matches if match.name.namespace == snapshot.context_namespace]
    matches = in_context or matches
    if len(matches) > 1:
        names = ", ".join(match.full_name for match in matches)
        raise KschedxError(
            "ambiguous-workload",
            f"{len(matches)} workloads are named {name}: {names}",
            hint=f"choose one: {matches[0].full_name}",
        )
    if matches:
        return matches[0]
    if kind_word is None or not of_kind:
        return None
    full_names = {resource.name.name: resource.full_name for resource in of_kind}
    suggestions = closest_names(name, full_names) or list(full_names)
    place = f"{namespace}/" if namespace else ""
    raise KschedxError(
        "no-such-workload",
        f"found no pods of {of_kind[0].name.kind} {place}{name}",
        hint=did_you_mean([full_names[suggestion] for suggestion in suggestions]),
    )


def _list_operated_targets_of_kind(
    snapshot: Snapshot, kind_word: str | None
) -> list[_OperatedTarget]:
    """Return the targets of the kind that `kind_word` names, or of all kinds if it is None."""
    targets = _list_operated_targets(snapshot)
    return [target for target in targets if kind_word is None or target.is_called(kind_word)]


def _find_paused(snapshot: Snapshot, target: str, namespace: str | None) -> CustomResource | None:
    """Find the paused or hibernated custom resource that `target` names.

    Return None if there is none, or if `target` also matches something that can be simulated: a
    custom resource with pods, or an ordinary workload.
    """
    kind_word, namespace, name = _split_target(target, namespace)
    paused = [
        resource
        for resource in custom_resources_in(snapshot)
        if resource.name == name
        and namespace in (None, resource.namespace)
        and resource.pause_clause
        if kind_word is None
        or OperatorResource(resource.group, resource.kind, name).has_kind_named(kind_word)
    ]
    if not paused:
        return None
    others = [operated.name for operated in _list_operated_targets_of_kind(snapshot, kind_word)]
    if kind_word is None:
        others += map(ObjectName.of, rollables(snapshot))
    has_pods = any(other.name == name and namespace in (None, other.namespace) for other in others)
    return None if has_pods else paused[0]


def _split_target(target: str, namespace: str | None) -> tuple[str | None, str | None, str]:
    """Return the kind, namespace and name in "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME".

    If the target has no kind, that is None. If it has no namespace, `namespace` is returned.
    """
    kind_word, slash, rest = target.partition("/")
    if not slash:
        return None, namespace, target
    target_namespace, _, name = rest.rpartition("/")
    return kind_word, target_namespace or namespace, name


def _find_operator_of_stateful_set(
    snapshot: Snapshot, stateful_set: Rollable
) -> _OperatedTarget | None:
    """Return an OnDelete StatefulSet as a target whose pods its operator replaces.

    Return None if the workload replaces its pods itself, or if no known operator does.
    """
    if stateful_set.replaces_pods:
        return None
    controller = (stateful_set.kind, stateful_set.name)
    for item in derive_operator_workloads(snapshot):
        pod_names = [
            pod.name
            for pod in item.pods
            if (pod.controller.kind, pod.controller.name) == controller
        ]
        if pod_names and item.namespace == stateful_set.namespace:
            return _OperatedTarget(
                ObjectName.of(stateful_set), "apps", item.with_selected_pods(pod_names)
            )
    return None


def _list_operated_targets(snapshot: Snapshot) -> Iterator[_OperatedTarget]:
    """Yield each custom resource whose pods an operator replaces, and each of its parts.

    A part is a custom resource of its own, such as a KafkaNodePool of a Kafka.
    """
    for item in derive_operator_workloads(snapshot):
        yield _OperatedTarget(ObjectName.of(item), item.group, item)
        pod_names_by_part: dict[ObjectName, list[str]] = {}
        for named_pod in item.pods:
            pod = snapshot.get(Pod, f"{item.namespace}/{named_pod.name}")
            owner = operator_of_pod(pod, snapshot) if pod is not None else None
            if owner is not None and (owner.group, owner.kind) in PARENT_RESOURCES:
                name = ObjectName(owner.kind, item.namespace, owner.name)
                pod_names_by_part.setdefault(name, []).append(named_pod.name)
        for name, pod_names in sorted(pod_names_by_part.items()):
            if name != ObjectName.of(item):
                yield _OperatedTarget(name, item.group, item.with_selected_pods(pod_names))


def _parse_custom_resource_name(target: str, namespace: str | None) -> ObjectName | None:
    """Return the name in `target` if its kind is a custom resource whose operator creates pods.

    Return None for any other kind. The object does not have to be in the snapshot.
    """
    kind_word, *names = target.split("/")
    known_kind = find_kind(kind_word)
    may_be_operated = known_kind is None or known_kind in OPERATOR_KINDS
    kind = pod_making_kind(kind_word) if names and may_be_operated else None
    if kind is None or not all(names):
        return None
    return _make_object_name(kind, names, namespace)


def _make_object_name(kind: str, names: Sequence[str], namespace: str | None) -> ObjectName:
    """Return the name of an object, where `names` is [NAME] or [NAMESPACE, NAME]."""
    if len(names) > 1:
        namespace = names[0]
    return ObjectName(kind, namespace or "", names[-1])


def _find_owner_of_unknown_kind(
    snapshot: Snapshot, target: str, namespace: str | None
) -> ObjectName | None:
    """Return the owner of pods that `target` names, if its kind is unknown; else None."""
    if find_kind(target.partition("/")[0]) is not None:
        return None
    resource = find_resource(snapshot, target, namespace)
    if not resource:
        return None
    return ObjectName(resource.owner.kind, resource.namespace, resource.owner.name)


def _unread_custom_workload(
    snapshot: Snapshot, target: str, namespace: str | None
) -> ObjectName | None:
    """Return the workload that `target` names if its custom kind was not read; else None."""
    kind_word, *names = target.split("/")
    kind = find_kind(kind_word) if names and all(names) else None
    if kind is None or not kind.is_custom or kind.type not in ROLLED_OUT:
        return None
    if snapshot.was_read(kind.type) or snapshot.all(kind.type):
        return None
    return _make_object_name(kind.name, names, namespace)


def _answer_if_unread_or_paused(
    snapshot: Snapshot, setup: Setup, target: str, namespace: str | None, change: RequestedChange
) -> RolloutList | None:
    """Return a "not checked" answer if `target` was not read, or is paused and has no pods.

    Return None for any other target.
    """
    if unread := _unread_custom_workload(snapshot, target, namespace):
        return report_not_simulated(setup, [unread], describe_unread_kind(unread.kind))
    if change.manifest_change is None and (item := _find_paused(snapshot, target, namespace)):
        why = f"it is {item.pause_description} and has no pods to replace"
        return report_not_simulated(setup, [ObjectName.of(item)], why)
    return None


def _resolve_if_operated(
    snapshot: Snapshot, target: str, namespace: str | None, change: RequestedChange
) -> _OperatedTarget | None:
    """Return the target if an operator replaces its pods; None if it is an ordinary workload."""
    kind_word, slash, _ = target.partition("/")
    kind = find_kind(kind_word) if slash else None
    # "pg" is short for Volcano's PodGroup, which has no rollouts, and for Zalando's postgresql.
    may_be_operator_kind = kind is None or (kind.is_custom and kind.type not in ROLLED_OUT)
    if slash and may_be_operator_kind:
        return _find_operated_target(snapshot, target, namespace)
    if not slash and not matches_by_name(snapshot, rollables(snapshot), target, namespace):
        return _find_operated_target(snapshot, target, namespace)
    item = find_workload(snapshot, target, namespace)
    # A StatefulSet scales by itself, even if an operator replaces its pods.
    return _find_operator_of_stateful_set(snapshot, item) if change.replicas is None else None


def _simulate_operated(
    operated: _OperatedTarget,
    change: RequestedChange,
    snapshot: Snapshot,
    setup: Setup,
    options: UpgradeOptions,
) -> RolloutReport | RolloutList:
    """Simulate how an operator rolls out the change, and report under the name of `operated`."""
    if change.replicas is None:
        item = apply_edits_or_restart(operated.item, change, snapshot)
    else:
        item = operated.scaled_to(change.replicas, snapshot)
        owner_kind = OWNER_KINDS.get((operated.item.group, operated.item.resource_kind))
        if owner_kind and not owner_kind.can_scale_down and item.replicas < operated.item.replicas:
            return report_not_simulated(setup, [operated.name], NO_SCALE_DOWN)
        item = apply_requested_change(item, replace(change, replicas=None))
    item = send_change(operated.item, item, snapshot, setup.server_release).item
    return simulate_upgrade(snapshot, [item], setup, replace(options, shown_name=operated.name))


def simulate_change(
    snapshot: Snapshot,
    setup: Setup,
    workload: tuple[str | None, str | None],
    change: RequestedChange,
    options: UpgradeOptions,
) -> RolloutReport | RolloutList:
    """Simulate the rollout of a changed workload.

    Other workloads that the manifests in --to change are rolled out with it. `workload` is a (name,
    namespace) pair. If the name is None, the report covers all workloads that --to changes. Raises
    KschedxError if the named workload does not exist.
    """
    name, namespace = workload
    edit = (
        partial(apply_edits_or_restart, change=change, snapshot=snapshot)
        if change.has_edits
        else None
    )
    if name and (answer := _answer_if_unread_or_paused(snapshot, setup, name, namespace, change)):
        return answer

    # The target may be a custom resource whose operator kschedx can simulate.
    if (
        name
        and change.manifest_change is None
        and (operated := _resolve_if_operated(snapshot, name, namespace, change))
    ):
        return _simulate_operated(operated, change, snapshot, setup, options)
    # With --to, only the operators' kinds whose manifests kschedx can read are simulated.
    has_operated_kind = name and find_kind(name.partition("/")[0]) in OPERATOR_KINDS
    if name and has_operated_kind and change.manifest_change:
        operated = _find_operated_target(snapshot, name, namespace)
        if operated:
            selection = SelectedWorkload(operated.item, edit)
            return simulate_manifests(snapshot, setup, change.manifest_change, selection, options)

    # Any other custom resource with pods cannot be simulated.
    if name and (
        custom := _parse_custom_resource_name(name, namespace)
        or _find_owner_of_unknown_kind(snapshot, name, namespace)
    ):
        return report_not_simulated(setup, [custom], _explain_unsimulated_resource(custom, change))

    old = None if name is None else find_workload(snapshot, name, namespace)
    if old is not None and (owner := unread_owner(old, snapshot)):
        return report_not_simulated(setup, [ObjectName(*owner)], describe_unread_kind(owner.kind))
    # An Argo Rollout can borrow the pod template of a Deployment, which then usually has no
    # replicas. In that case, the report is about the Rollout.
    template_users = users_of_template(old, snapshot) if old and change.replicas is None else []
    if old is not None and template_users and not old.replicas:
        old, *template_users = template_users
    if change.manifest_change is not None:
        return simulate_manifests(
            snapshot, setup, change.manifest_change, SelectedWorkload(old, edit), options
        )

    assert old is not None
    sent = _send(old, change, snapshot, setup)
    changed_users = tuple(user.with_template(sent.item.template) for user in template_users)
    options = replace(options, other_workloads=options.other_workloads + changed_users)
    return simulate_upgrade(snapshot, [sent.item], setup, options.with_sent_change(sent))


def _send(old: Rollable, change: RequestedChange, snapshot: Snapshot, setup: Setup) -> SentChange:
    """Send the requested edits of a workload, or its restart, to the simulated API server."""
    new = apply_edits_or_restart(old, change, snapshot)
    return send_change(old, new, snapshot, setup.server_release)


def _explain_unsimulated_resource(resource: ObjectName, change: RequestedChange) -> str:
    """Return the reason why the rollout of a custom resource is not simulated."""
    is_supported_kind = any(resource.kind == kind for _, kind in (*REPLACEMENTS, *PARENT_RESOURCES))
    if change.manifest_change is None and is_supported_kind:
        return "its pods or their owners were not read"
    return CANNOT_SIMULATE


def writes_of_change(
    snapshot: Snapshot,
    setup: Setup,
    workload: tuple[str | None, str | None],
    change: RequestedChange,
) -> Sequence[Write]:
    """Return the writes to the API server that the change consists of, without a simulation."""
    if change.manifest_change is not None:
        return writes_of_manifests(snapshot, change.manifest_change, setup)
    name, namespace = workload
    try:
        old = find_workload(snapshot, name or "", namespace)
        # A running rollout has no write, but its new pods need their Secrets too.
        return _send(old, change, snapshot, setup).writes or [Stored(Version(old), Version(old))]
    except KschedxError:
        # Either `simulate_change` will report this error, or the target is an operator's resource.
        return ()
