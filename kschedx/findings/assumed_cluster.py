"""The cluster that `check --no-cluster` assumes: it has room, and all that the manifests ask for.

What fails in it fails for a reason in the manifests, or for lack of nodes or zones.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.changes.deploy.manifests.plan import ManifestChange, without_pods_of
from kschedx.changes.deploy.manifests.planning import plan_apply, plan_without_writes
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding
from kschedx.findings.finished_jobs import is_soon_deleted
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import LabelSelector, Object, ObjectMeta, StringMap
from kschedx.model.api.node import Node, NodeStatus
from kschedx.model.api.pod import Affinity, Pod, PodSpec, PodStatus
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.selectors import IN, NodeSelectorTerm, Requirement, SelectorError, parse
from kschedx.model.api.storage import PersistentVolumeClaim, PersistentVolumeClaimSpec, StorageClass
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.placement import HOSTNAME, ZONE, RequiredNodeAffinity
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.snapshot import Snapshot, key_of, with_annotation
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims

_USUAL: Final[Mapping[str, tuple[str, ...]]] = {
    ZONE: ("zone-a", "zone-b", "zone-c"),
    "kubernetes.io/os": ("linux",),
    "kubernetes.io/arch": ("amd64",),
}
_ROOM: Final = {"cpu": "100k", "memory": "1Pi", "ephemeral-storage": "1Pi", "pods": "100k"}
_UNKNOWN: Final = frozenset(
    kind.name
    for kind in kinds.ALL
    if kind.custom or kind in kinds.DEVICE_KINDS or kind.type is StorageClass
)
"""The kinds that nothing is assumed about. What depends on them is not checked."""
_Rule = tuple[str, str, tuple[str, ...]]
"""The key, operator and values of a selector's requirement."""
_Choices = Mapping[str, Sequence[str]]
"""For each key of a label, the values that it may have."""


def assumed_cluster(change: ManifestChange, nodes: int) -> Snapshot:
    """Return an empty cluster for these manifests, with this many nodes of each kind."""
    empty = Snapshot(complete=True, not_asked=_UNKNOWN, may_lack_fields=True, assumed_nodes=nodes)
    versions = [each for each in (change.manifests, change.base) if each is not None]
    pods = [pod for _, pod in _pods_of(change, empty)]
    written = {(type(item), key_of(item)) for each in versions for item in each.items}
    asked = (item for pod in pods for item in _named_by(pod))
    lacking = [item for item in asked if (type(item), key_of(item)) not in written]
    claims = [item for item in lacking if isinstance(item, PersistentVolumeClaim)]
    machines = _nodes(pods, _pools(pods), nodes)
    bound = bind_immediate_claims(claims, empty, Release())
    return empty.with_objects((*lacking, *bound, *machines, *_neighbours(pods, machines)))


def own_clusters(
    change: ManifestChange, cluster: Snapshot
) -> Iterator[tuple[Snapshot, set[ObjectName]]]:
    """Yield smaller clusters, each with the workloads that should be checked in it too.

    The pods of these workloads keep apart, and may use the nodes that are assumed for others. That
    could hide that their own nodes are too few.
    """
    nodes = [NodeView(node) for node in cluster.all(Node).values()]
    if len(nodes) <= cluster.assumed_nodes:
        return
    by_workload: dict[ObjectName, list[Pod]] = {}
    for name, pod in _pods_of(change, cluster):
        by_workload.setdefault(name, []).append(pod)
    every = [pod for pods in by_workload.values() for pod in pods]
    groups: dict[tuple[str, ...], tuple[list[Node], set[ObjectName]]] = {}
    for name, pods in by_workload.items():
        if not any(map(_keeps_apart, pods)):
            continue
        rules = [*map(RequiredNodeAffinity.of, pods)]
        pools = _pools(pods)
        usable = sum(any(rule.matches(node) for rule in rules) for node in nodes)
        machines = _nodes(every, pools, cluster.assumed_nodes)
        far = [other for other in every if _pools([other]) != pools]
        if usable > len(machines) and not any(_has_partner(pod, far) for pod in pods):
            groups.setdefault(tuple(map(repr, pools)), (machines, set()))[1].add(name)
    empty = replace(cluster, objects={**cluster.objects, Node: {}, Pod: {}})
    for machines, names in groups.values():
        yield empty.with_objects((*machines, *_neighbours(every, machines))), names


def _keeps_apart(pod: Pod) -> bool:
    """Return whether the number of nodes may limit the number of such pods."""
    spec = pod.spec
    apart = (spec.affinity or Affinity()).pod_anti_affinity
    ports = (port.host_port or spec.host_network for c in containers_of(spec) for port in c.ports)
    return bool((apart and apart.required) or spec.topology_spread_constraints) or any(ports)


def _is_one_per_node(pod: Pod) -> bool:
    """Return whether more assumed nodes take more such pods. There are never more zones."""
    keys = set(_topology_keys(pod.spec))
    return _keeps_apart(pod) and (not keys or not keys <= _USUAL.keys())


def _has_partner(pod: Pod, among: Iterable[Pod]) -> bool:
    """Return whether the pod has a required pod affinity that one of these pods meets."""
    affinity = (pod.spec.affinity or Affinity()).pod_affinity
    with suppress(SelectorError):
        terms = affinity.required if affinity else ()
        selectors = [parse(term.label_selector or LabelSelector()) for term in terms]
        return any(selectors and all(s.matches(other.labels) for s in selectors) for other in among)
    return False


def with_base(cluster: Snapshot, base: Manifests, control_plane: ControlPlane) -> Snapshot:
    """Return the assumed cluster once the base is installed in it."""
    plan = plan_apply(ManifestChange(base), cluster, control_plane.server)
    applied = ManifestApply.of(plan, control_plane).simulate()
    # A source tells the claims of the manifests from the assumed ones.
    claims = {
        key: at for key, at in base.written.sources.items() if key[0] is PersistentVolumeClaim
    }
    after = replace(
        applied.after, unread=cluster.unread, sources={**applied.after.sources, **claims}
    )
    finished_jobs = [target.item for target in plan.targets if is_soon_deleted(target.shown, base)]
    after = without_pods_of(finished_jobs, after)
    for job in finished_jobs:
        after = after.without_object(type(job), key_of(job))
    if not any(b"# Source: " in text for text in base.texts.values()):  # as helm template writes
        return after
    stored = (after.get(type(target.item), key_of(target.item)) for target in plan.targets)
    return after.with_objects(with_annotation(item, RELEASE_NAME, "") for item in stored if item)


def assumption(cluster: Snapshot) -> str:
    """Return the note that says what the cluster is assumed to be."""
    nodes = cluster.assumed_nodes
    zones = min(cluster.assumed_nodes, len(_USUAL[ZONE]))
    each = " for each node selector" if len(cluster.all(Node)) > nodes else ""
    return (
        f"assumed {format_count(nodes, 'node')} (--nodes) in {format_count(zones, 'zone')}{each}, "
        "with room and with all that the manifests ask for"
    )


def lacks_assumed_node(finding: Finding, change: ManifestChange, cluster: Snapshot) -> bool:
    """Return whether a workload that can never roll could do so with more assumed nodes."""
    if not cluster.assumed_nodes or finding.topic is not RiskTopic.NEVER_ROLLS:
        return False
    pods = (pod for name, pod in _pods_of(change, cluster) if name == finding.object)
    return any(map(_is_one_per_node, pods))


def _pods_of(change: ManifestChange, cluster: Snapshot) -> Iterator[tuple[ObjectName, Pod]]:
    """Yield one pod of each template in the manifests and the base, with its workload."""
    for manifests in (each for each in (change.manifests, change.base) if each is not None):
        plan = plan_without_writes(manifests, cluster)
        stages = (stage.change.target for each in plan.resources for stage in each.stages)
        targets = (*plan.targets, *filter(None, stages))
        for name, item in (
            *((target.shown, target.item) for target in targets),
            *((ObjectName.of(hook.item), hook.item) for hook in plan.manifests.hooks),
        ):
            for template in templates_of(item):
                metadata = replace(template.metadata, namespace=item.namespace)
                yield name, Pod(metadata=metadata, spec=template.spec)


def _named_by(pod: Pod) -> Iterator[Object]:
    """Yield the namespace, classes and claims that a pod needs."""
    spec = pod.spec
    yield Namespace(metadata=ObjectMeta(pod.namespace))
    if spec.priority_class_name and spec.priority_class_name not in SYSTEM_PRIORITIES:
        yield PriorityClass(metadata=ObjectMeta(spec.priority_class_name), value=spec.priority or 0)
    if spec.runtime_class_name:
        yield RuntimeClass(metadata=ObjectMeta(spec.runtime_class_name))
    for name in named_claims(spec):
        shared = PersistentVolumeClaimSpec(access_modes=("ReadWriteMany",))
        yield PersistentVolumeClaim(metadata=ObjectMeta(name, pod.namespace), spec=shared)


def _pools(pods: Iterable[Pod]) -> list[_Choices]:
    """Return each set of labels that the pods select."""
    pools: list[_Choices] = []
    for choices in (selected for pod in pods for selected in _selected(pod.spec)):
        if choices not in pools:
            pools.append(choices)
    return pools


def _nodes(pods: Sequence[Pod], pools: Sequence[_Choices], count: int) -> list[Node]:
    """Return `count` nodes for each pool, with the resources and topologies of the pods."""
    resources = (container.resources for pod in pods for container in containers_of(pod.spec))
    names = [name for stated in resources for name in (*stated.requests, *stated.limits)]
    room: dict[str, Quantity] = {**dict.fromkeys(names, "1Pi"), **_ROOM}
    domains = {key for pod in pods for key in _topology_keys(pod.spec)} - {*_USUAL}
    nodes: dict[str, Node] = {}
    for pool in pools or [_USUAL]:
        for number in range(len(pool.get(HOSTNAME, ())) or count):
            chosen = {key: values[number % len(values)] for key, values in pool.items()}
            name = chosen.get(HOSTNAME, f"node-{len(nodes) + 1}")
            labels = dict.fromkeys((HOSTNAME, *sorted(domains)), name) | chosen
            labels |= nodes[name].labels if name in nodes else {}
            nodes[name] = Node(
                metadata=ObjectMeta(name, labels=labels), status=NodeStatus(room, room)
            )
    return list(nodes.values())


def _selected(spec: PodSpec) -> Iterator[_Choices]:
    """Yield the labels of the nodes that the pod asks for, once for each alternative."""
    affinity = (spec.affinity or Affinity()).node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    fixed = spec.node_selector | ({HOSTNAME: spec.node_name} if spec.node_name else {})
    for term in terms or (NodeSelectorTerm(),):
        wanted: list[_Rule] = [(key, IN, (value,)) for key, value in fixed.items()]
        wanted += [
            (requirement.key, requirement.operator, requirement.values)
            for requirement in term.match_expressions
        ]
        wanted += [
            (HOSTNAME, requirement.operator, requirement.values)
            for requirement in term.match_fields
        ]
        yield _choices(wanted, _USUAL)


def _choices(wanted: Sequence[_Rule], usual: _Choices) -> _Choices:
    """Return the values that meet all requirements. A key is left out if it may be, or must."""
    choices = dict(usual)
    with suppress(SelectorError):  # such a selector matches nothing, in any cluster
        for key in dict.fromkeys(key for key, _, _ in wanted):
            rules = [Requirement(*parts) for parts in wanted if parts[0] == key]
            named = sorted({value for rule in rules for value in rule.values})
            near = [
                str(rule.bound + step)
                for rule in rules
                if rule.bound is not None
                for step in (1, -1)
            ]
            default = choices.pop(key, ())
            if default or not all(rule.matches({}) for rule in rules):
                for values in (default, named, near, ["true"]):
                    if fitting := tuple(
                        v for v in values if all(r.matches({key: v}) for r in rules)
                    ):
                        choices[key] = fitting
                        break
    return choices


def _topology_keys(spec: PodSpec) -> Iterator[str]:
    affinity = spec.affinity or Affinity()
    for side in filter(None, (affinity.pod_affinity, affinity.pod_anti_affinity)):
        yield from (term.topology_key for term in side.required)
    yield from (constraint.topology_key for constraint in spec.topology_spread_constraints)


def _neighbours(pods: Sequence[Pod], nodes: Iterable[Node]) -> Iterator[Object]:
    """Yield a pod on each node for every pod affinity that no pod of the manifests meets."""
    for number, pod in enumerate(pods):
        affinity = (pod.spec.affinity or Affinity()).pod_affinity
        terms = affinity.required if affinity else ()
        selectors = [term.label_selector or LabelSelector() for term in terms]
        if not terms or _has_partner(pod, pods):
            continue
        namespace = (*terms[0].namespaces, pod.namespace)[0]
        if terms[0].namespace_selector is not None:
            namespace = f"other-{number}"
            labels = _labels_for([terms[0].namespace_selector])
            namespace = labels.get("kubernetes.io/metadata.name", namespace)
            yield Namespace(metadata=ObjectMeta(namespace, labels=labels))
        for node in nodes:
            name = f"other-{number}-{node.name}"
            metadata = ObjectMeta(name, namespace, labels=_labels_for(selectors))
            yield Pod(
                metadata=metadata,
                spec=PodSpec(node_name=node.name),
                status=PodStatus(phase="Running"),
            )


def _labels_for(selectors: Sequence[LabelSelector]) -> StringMap:
    wanted = [(k, IN, (v,)) for selector in selectors for k, v in selector.match_labels.items()]
    more = [
        (e.key, e.operator, e.values) for selector in selectors for e in selector.match_expressions
    ]
    return {key: values[0] for key, values in _choices([*wanted, *more], {}).items()}
