"""Selection of the workload for `simulate-upgrade`, and application of the requested change."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from kschedx.advice.problems.refusal_message import refusal_message
from kschedx.answers.resource_pods import find_resource
from kschedx.answers.setup import Setup
from kschedx.answers.targets import find_of_kind
from kschedx.answers.upgrade import UpgradeOptions, simulate_upgrade
from kschedx.answers.upgrade_list import not_simulated
from kschedx.answers.upgrade_manifests import SelectedWorkload, simulate_manifests
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.operated.pod_sets import resources_in
from kschedx.changes.scenarios.rollout.change import (
    default_change,
    rollables,
    with_image,
    with_replicas,
    with_requests,
)
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import raised_limits, refused_request
from kschedx.model.cluster.operated.pod_sets import with_value
from kschedx.model.cluster.operators import Operated, operator_of_pod
from kschedx.model.cluster.ownership import (
    labelled_owner,
    unread_owner,
    users_of_template,
    why_unread,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.compared_operators import COMPARED
from kschedx.model.ecosystem.custom_resources import pod_making_kind
from kschedx.model.ecosystem.operators import NO_SCALE_DOWN, OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import RESOURCES
from kschedx.model.ecosystem.pod_replacement import PARTS, REPLACEMENTS
from kschedx.model.snapshot.bare_names import full_name, matches_by_name
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource
from kschedx.model.snapshot.kinds import OPERATED, ROLLABLE_KINDS, ROLLED_OUT, find_kind, parse_kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import Settled
from kschedx.output.reports.upgrade import CANNOT_SIMULATE, RolloutList, RolloutReport
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.named_pods import MAX_SET_SIZE, named_pods


class RequestedChange(Record):
    """The change to a workload that the user wants to simulate.

    An empty change means the rollout that is under way, or else a restart.
    """

    images: Sequence[tuple[str, str]] = ()
    """New images as (container name, image) pairs.

    The container name may be empty if the pod has only one container.
    """
    requests: Sequence[tuple[str, Mapping[str, str]]] = ()
    """New resource requests as (container, requests) pairs."""
    replicas: int | None = None
    to: ManifestChange | None = None
    """The new manifests from --to, and the previous manifests from --base."""

    @property
    def has_edits(self) -> bool:
        return bool(self.images or self.requests) or self.replicas is not None


def find_workload(snapshot: Snapshot, target: str, namespace: str | None) -> Rollable:
    """Find the workload named "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME".

    Without a namespace, all namespaces are searched. Raises KschedxError unless exactly one
    workload matches.
    """
    first, slash, rest = target.partition("/")
    if slash:
        kind = parse_kind(first)
        inner, slash, name = rest.partition("/")
        if kind.type in ROLLED_OUT:
            namespace = inner if slash else namespace
            item = find_of_kind(snapshot, kind, name or inner, namespace)
            item = labelled_owner(item, snapshot) or item  # a LeaderWorkerSet, not its StatefulSet
            assert isinstance(item, Rollable)
            return item
        raise UsageError(
            "not-a-workload",
            f"{kind.name} has no rollouts",
            hint=f"name a {ROLLABLE_KINDS}",
        )
    items = rollables(snapshot, namespace)
    matches = matches_by_name(snapshot, items, target, namespace)
    if len(matches) == 1:
        return matches[0]
    if matches:
        names = ", ".join(map(full_name, matches))
        raise KschedxError(
            "ambiguous-workload",
            f"{len(matches)} workloads are named {target}: {names}",
            hint=f"choose one: {full_name(matches[0])}",
        )
    full_names = {item.name: full_name(item) for item in items}
    similar = [full_names[name] for name in closest_names(target, full_names)]
    raise KschedxError(
        "no-such-workload",
        f"no {ROLLABLE_KINDS} {target}",
        hint=f"similar names: {', '.join(similar)}" if similar else f"there are {len(items)}",
    )


def apply_requested_change(item: Rollable, change: RequestedChange, snapshot: Snapshot) -> Rollable:
    """Return the workload with the requested images, requests and replicas.

    Raises KschedxError for a change that does not apply to the workload.
    """
    if item.not_simulated:  # the answer says so, and there may be no template to change
        return item
    before = item
    for container, image in change.images:
        item = with_image(item, container, image)
    for container, requests in change.requests:
        item = with_requests(item, container, requests)
    if change.replicas is not None:
        item = with_replicas(item, change.replicas)
    refusals = list(item.validate_update(before, (), ()))
    if isinstance(item, NamedPods) and change.requests and (place := _place_of(item, snapshot)):
        refusals += filter(None, [refused_request(place)])
        item = item.with_each_template(_raise_limits) if place.additions.raises_limits else item
    for refused in refusals:
        raise KschedxError("immutable-field", f"{ObjectName.of(item)}: {refusal_message(refused)}")
    return item


def _place_of(item: NamedPods, snapshot: Snapshot) -> ResourcePart | None:
    """Return the operator's resource with the amounts of the main container, if it has one set."""
    key = item.group, item.resource_kind
    main = next(
        (
            container
            for container in item.template.spec.containers
            if container.name == item.container
        ),
        None,
    )
    if key not in COMPARED or OWNER_KINDS[key].parts or main is None:
        return None
    stored = snapshot.custom_resource(*key, item.namespace, item.name)
    path = OWNER_KINDS[key].read_paths[RESOURCES]
    spec = with_value(stored.spec if stored else {}, path, as_document(main.resources))
    return ResourcePart(TYPES[key](metadata=item.metadata, spec=spec))


def _raise_limits(template: PodTemplate) -> PodTemplate:
    containers = []
    for container in template.spec.containers:
        stated = container.resources
        limits = {**stated.limits, **raised_limits(stated.requests, stated.limits)}
        containers.append(replace(container, resources=replace(stated, limits=limits)))
    return replace(template, spec=replace(template.spec, containers=tuple(containers)))


class _OperatedTarget(Record):
    """An object that the user can name, and the operator's workload with its pods selected."""

    name: ObjectName
    group: str
    item: NamedPods

    @property
    def word(self) -> str:
        """The target as the user can type it."""
        return f"{self.name.kind.lower()}/{self.name.namespace}/{self.name.name}"

    def is_called(self, word: str) -> bool:
        return Operated(self.group, self.name.kind, self.name.name).is_called(word)

    def scaled_to(self, replicas: int, snapshot: Snapshot) -> NamedPods:
        """Return the workload with `replicas` pods in its StatefulSet, or in each of its shards.

        Raises UsageError if nothing shows what a further pod looks like, or which set gets it.
        """
        item = self.item
        sets = [snapshot.get(StatefulSet, f"{item.namespace}/{m.name}") for m in item.members]
        if None in sets or (len(sets) > 1 and item.deletes_pods):
            raise UsageError(
                "no-replicas",
                f"--replicas does not apply to {self.name}, whose pods are not one StatefulSet",
                hint="change the number in its manifest, and run kschedx check on that file",
            )
        if not 0 < replicas <= MAX_SET_SIZE:
            raise UsageError("no-replicas", f"{self.name} takes 1 to {MAX_SET_SIZE} replicas here")
        for member in item.members:
            item = item.with_set_size(member.name, replicas)
        return item


def _find_operated(
    snapshot: Snapshot, target: str, namespace: str | None
) -> _OperatedTarget | None:
    """Find the custom resource named "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME" by its pods.

    Return None if no pods belong to a resource of that kind or, without a kind, of that name.
    Raises KschedxError if several match, or if only other resources of the kind have pods.
    """
    word, namespace, name = _parts(target, namespace)
    of_kind = [each for each in _targets(snapshot) if word is None or each.is_called(word)]
    named = [each for each in of_kind if each.name.name == name]
    matches = [each for each in named if namespace in (None, each.name.namespace)]
    matches = [m for m in matches if m.name.namespace == snapshot.context_namespace] or matches
    if len(matches) > 1:
        raise KschedxError(
            "ambiguous-workload",
            f"{len(matches)} workloads are named {name}: {', '.join(m.word for m in matches)}",
            hint=f"choose one: {matches[0].word}",
        )
    if matches or word is None or not of_kind:
        return next(iter(matches), None)
    words = {each.name.name: each.word for each in of_kind}
    similar = closest_names(name, words) or list(words)
    place = f"{namespace}/" if namespace else ""
    raise KschedxError(
        "no-such-workload",
        f"found no pods of {of_kind[0].name.kind} {place}{name}",
        hint=did_you_mean([words[each] for each in similar]),
    )


def _find_paused(snapshot: Snapshot, target: str, namespace: str | None) -> CustomResource | None:
    """Find the paused or hibernated resource that `target` names, unless that also means pods."""
    word, namespace, name = _parts(target, namespace)
    paused = [
        item
        for item in resources_in(snapshot)
        if item.name == name and namespace in (None, item.namespace) and item.pause
        if word is None or Operated(item.group, item.kind, name).is_called(word)
    ]
    if not paused:
        return None
    others = [each.name for each in _targets(snapshot) if word is None or each.is_called(word)]
    others += map(ObjectName.of, rollables(snapshot) if word is None else ())
    has_pods = any(each.name == name and namespace in (None, each.namespace) for each in others)
    return None if has_pods else paused[0]


def _parts(target: str, namespace: str | None) -> tuple[str | None, str | None, str]:
    """Return the kind, namespace and name in "NAME", "KIND/NAME" or "KIND/NAMESPACE/NAME"."""
    word, slash, rest = target.partition("/")
    inner, _, name = rest.rpartition("/")
    return (word, inner or namespace, name) if slash else (None, namespace, target)


def _operator_of_set(snapshot: Snapshot, stateful_set: Rollable) -> _OperatedTarget | None:
    """Return the operator that deletes the pods of an OnDelete StatefulSet; None if none does."""
    wanted = (stateful_set.kind, stateful_set.name)
    for item in () if stateful_set.replaces_pods else named_pods(snapshot):
        names = [p.name for p in item.pods if (p.controller.kind, p.controller.name) == wanted]
        if names and item.namespace == stateful_set.namespace:
            return _OperatedTarget(ObjectName.of(stateful_set), "apps", item.selecting(names))
    return None


def _targets(snapshot: Snapshot) -> Iterator[_OperatedTarget]:
    """Yield each custom resource with named pods, and each of its parts, such as a node pool."""
    for item in named_pods(snapshot):
        yield _OperatedTarget(ObjectName.of(item), item.group, item)
        parts: dict[ObjectName, list[str]] = {}
        for named in item.pods:
            pod = snapshot.get(Pod, f"{item.namespace}/{named.name}")
            top = operator_of_pod(pod, snapshot) if pod is not None else None
            if top is not None and (top.group, top.kind) in PARTS:
                name = ObjectName(top.kind, item.namespace, top.name)
                parts.setdefault(name, []).append(named.name)
        for name, names in sorted(parts.items()):
            if name != ObjectName.of(item):
                yield _OperatedTarget(name, item.group, item.selecting(names))


def _custom_resource(target: str, namespace: str | None) -> ObjectName | None:
    """Return the custom resource that `target` names, if its operator creates pods; else None.

    kschedx does not simulate such operators.
    """
    word, *names = target.split("/")
    known = find_kind(word)
    kind = pod_making_kind(word) if names and (known is None or known in OPERATED) else None
    if kind is None or not all(names):
        return None
    return ObjectName(kind, names[0] if names[1:] else namespace or "", names[-1])


def _owner(snapshot: Snapshot, target: str, namespace: str | None) -> ObjectName | None:
    """Return the owner of pods that `target` names, if kschedx does not know its kind."""
    is_unknown = find_kind(target.partition("/")[0]) is None
    found = find_resource(snapshot, target, namespace) if is_unknown else None
    return ObjectName(found.owner.kind, found.namespace, found.owner.name) if found else None


def _unread_custom_workload(
    snapshot: Snapshot, target: str, namespace: str | None
) -> ObjectName | None:
    """Return the workload that `target` names if its custom kind was not read; else None."""
    word, *names = target.split("/")
    kind = find_kind(word) if names and all(names) else None
    if kind is None or not kind.custom or kind.type not in ROLLED_OUT:
        return None
    if snapshot.read(kind.type) or snapshot.all(kind.type):
        return None
    return ObjectName(kind.name, names[0] if names[1:] else namespace or "", names[-1])


def _without_pods(
    snapshot: Snapshot, setup: Setup, target: str, namespace: str | None, change: RequestedChange
) -> RolloutList | None:
    """Return the answer if `target` was not read, or is a paused resource without pods."""
    if unread := _unread_custom_workload(snapshot, target, namespace):
        return not_simulated(setup, [unread], why_unread(unread.kind))
    if change.to is None and (item := _find_paused(snapshot, target, namespace)):
        why = f"it is {item.paused_as} and has no pods to replace"
        return not_simulated(setup, [ObjectName.of(item)], why)
    return None


def _operated(
    snapshot: Snapshot, target: str, namespace: str | None, change: RequestedChange
) -> _OperatedTarget | None:
    """Return the operator's pods that `target` names; None if it names another workload."""
    word, slash, _ = target.partition("/")
    kind = find_kind(word) if slash else None
    # "pg" is short for Volcano's PodGroup, which has no rollouts, and for Zalando's postgresql.
    if slash and (kind is None or (kind.custom and kind.type not in ROLLED_OUT)):
        return _find_operated(snapshot, target, namespace)
    if not slash and not matches_by_name(snapshot, rollables(snapshot), target, namespace):
        return _find_operated(snapshot, target, namespace)
    item = find_workload(snapshot, target, namespace)
    return _operator_of_set(snapshot, item) if change.replicas is None else None


def _changed(item: Rollable, change: RequestedChange, snapshot: Snapshot) -> Rollable:
    if change.has_edits:
        return apply_requested_change(item, change, snapshot)
    return default_change(item, snapshot)


def _simulate_operated(
    found: _OperatedTarget,
    change: RequestedChange,
    snapshot: Snapshot,
    setup: Setup,
    options: UpgradeOptions,
) -> RolloutReport | RolloutList:
    if change.replicas is None:
        item = _changed(found.item, change, snapshot)
    else:
        item = found.scaled_to(change.replicas, snapshot)
        known = OWNER_KINDS.get((found.item.group, found.item.resource_kind))
        if known and not known.scales_down and item.replicas < found.item.replicas:
            return not_simulated(setup, [found.name], NO_SCALE_DOWN)
        item = apply_requested_change(item, replace(change, replicas=None), snapshot)

    def on_settled(report: RolloutReport, settled: Settled) -> None:
        options.on_settled(replace(report, workload=found.name), settled)

    report = simulate_upgrade(snapshot, [item], setup, replace(options, on_settled=on_settled))
    return replace(report, workload=found.name)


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
    if name and (answer := _without_pods(snapshot, setup, name, namespace, change)):
        return answer
    if name and change.to is None and (found := _operated(snapshot, name, namespace, change)):
        return _simulate_operated(found, change, snapshot, setup, options)
    edit = partial(_changed, change=change, snapshot=snapshot) if change.has_edits else None
    is_operated = name and find_kind(name.partition("/")[0]) in OPERATED
    if name and is_operated and change.to and (found := _find_operated(snapshot, name, namespace)):
        return simulate_manifests(
            snapshot, setup, change.to, SelectedWorkload(found.item, edit), options
        )
    if name and (custom := _custom_resource(name, namespace) or _owner(snapshot, name, namespace)):
        why = CANNOT_SIMULATE
        if change.to is None and any(custom.kind == kind for _, kind in (*REPLACEMENTS, *PARTS)):
            why = "its pods or their owners were not read"
        return not_simulated(setup, [custom], why)
    old = None if name is None else find_workload(snapshot, name, namespace)
    if old is not None and (owner := unread_owner(old, snapshot)):
        return not_simulated(setup, [ObjectName(*owner)], why_unread(owner.kind))
    users = users_of_template(old, snapshot) if old and change.replicas is None else []
    if old is not None and users and not old.replicas:
        old, *users = users
    if change.to is None:
        assert old is not None
        new = _changed(old, change, snapshot)
        if snapshot.dry_runs is not None:
            from kschedx.answers.written_objects import as_asked

            new, write = as_asked(old, new, snapshot, setup)
            options = replace(options, writes=[write])
        also = tuple(user.with_template(new.template) for user in users)
        return simulate_upgrade(snapshot, [new], setup, replace(options, also=options.also + also))
    return simulate_manifests(snapshot, setup, change.to, SelectedWorkload(old, edit), options)


def writes_of_change(
    snapshot: Snapshot,
    setup: Setup,
    workload: tuple[str | None, str | None],
    change: RequestedChange,
) -> Sequence[Write]:
    """Return the writes that `simulate_change` would make, without a simulation."""
    from kschedx.answers.written_objects import write_of_edit, writes_of_manifests

    if change.to is not None:
        return writes_of_manifests(snapshot, change.to, setup)
    try:
        old = find_workload(snapshot, workload[0] or "", workload[1])
        return [write_of_edit(old, _changed(old, change, snapshot), snapshot, setup)]
    except KschedxError:  # the answer says why, or is about an operator's resource
        return ()
