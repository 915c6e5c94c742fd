"""Invents the cluster in which `kschedx check --no-cluster` simulates the manifests.

This assumed cluster has nodes with practically unlimited room, and whatever the pods ask for: node
labels, namespaces, priority classes and claims. So what fails in it fails for a reason in the
manifests, or for lack of nodes or zones, as with 5 replicas that must keep apart on 3 nodes.

A "pool" is the group of nodes for one node selection. The "base" is the version of the manifests
that was applied last.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.changes.deploy.manifests.plan import ManifestChange, without_pods_of
from kschedx.changes.deploy.manifests.planning import plan_apply, plan_without_writes
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.findings import Finding
from kschedx.findings.finished_jobs import is_soon_deleted
from kschedx.input.files.earlier_hooks import manifests_of_hook
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.core import Namespace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import LabelSelector, Object, ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Affinity, Pod, PodSpec, PodStatus
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.selectors import (
    SelectorError,
    parse_label_selector,
)
from kschedx.model.api.storage import PersistentVolumeClaim, PersistentVolumeClaimSpec, StorageClass
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.nodes.assumed_nodes import (
    USUAL_LABELS,
    labels_for,
    make_nodes,
    pools_selected_by,
    topology_keys,
)
from kschedx.model.cluster.scheduling.placement import ZONE, RequiredNodeAffinity
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.snapshot import Snapshot, key_of, with_annotation
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims

_UNKNOWN_KINDS: Final = frozenset(
    kind.name
    for kind in kinds.ALL
    if kind.is_custom or kind in kinds.DEVICE_KINDS or kind.type is StorageClass
)
"""The kinds that nothing is assumed about. Whatever depends on them is reported as not checked."""


def assumed_cluster(change: ManifestChange, nodes: int) -> Snapshot:
    """Return a cluster that has all that the manifests need, with `nodes` nodes in each pool."""
    empty = Snapshot(
        coverage=InputCoverage.of_invented_cluster(_UNKNOWN_KINDS),
        is_invented=True,
        assumed_pool_size=nodes,
    )
    pods = [pod for _, pod in _template_pods(change, empty)]
    in_manifests = {
        (type(item), key_of(item)) for manifests in _versions_of(change) for item in manifests.items
    }
    needed = (item for pod in pods for item in _objects_needed_by(pod))
    missing = [item for item in needed if (type(item), key_of(item)) not in in_manifests]
    claims = [item for item in missing if isinstance(item, PersistentVolumeClaim)]
    assumed_nodes = make_nodes(pods, pools_selected_by(pods), nodes)
    bound_storage = bind_immediate_claims(claims, empty, Release())
    return empty.with_objects(
        (*missing, *bound_storage, *assumed_nodes, *_invent_affinity_partners(pods, assumed_nodes))
    )


def _versions_of(change: ManifestChange) -> list[Manifests]:
    """Return the new manifests, the base if there is one, and the hooks that are checked apart."""
    versions = [manifests for manifests in (change.manifests, change.base) if manifests is not None]
    return [*versions, *map(manifests_of_hook, change.manifests.earlier_hooks)]


def smaller_assumed_clusters(
    change: ManifestChange, cluster: Snapshot
) -> Iterator[tuple[Snapshot, set[ObjectName]]]:
    """Yield smaller assumed clusters, each with the workloads that should be checked in it too.

    Pods that must keep apart may spread to the nodes that `cluster` has only for the sake of other
    workloads. That could hide that their own pools have too few nodes. A smaller cluster has only
    the pools of its workloads.
    """
    nodes = [NodeView(node) for node in cluster.all(Node).values()]
    if len(nodes) <= cluster.assumed_pool_size:
        return  # there are no more nodes than one pool has
    pods_by_workload: dict[ObjectName, list[Pod]] = {}
    for name, pod in _template_pods(change, cluster):
        pods_by_workload.setdefault(name, []).append(pod)
    all_pods = [pod for pods in pods_by_workload.values() for pod in pods]

    # Workloads with the same pools share one cluster: its nodes, and the names of the workloads.
    by_pools: dict[tuple[str, ...], tuple[list[Node], set[ObjectName]]] = {}
    for name, pods in pods_by_workload.items():
        if not any(map(_keeps_apart, pods)):
            continue
        affinities = [RequiredNodeAffinity.of(pod) for pod in pods]
        pools = pools_selected_by(pods)
        usable_count = sum(any(affinity.matches(node) for affinity in affinities) for node in nodes)
        pool_nodes = make_nodes(all_pods, pools, cluster.assumed_pool_size)
        if usable_count <= len(pool_nodes):
            continue  # it can use no more nodes than its own pools have anyway
        # A pod that must run beside a pod of another pool does need that pool's nodes.
        pods_of_other_pools = [other for other in all_pods if pools_selected_by([other]) != pools]
        if any(_has_affinity_partner(pod, pods_of_other_pools) for pod in pods):
            continue
        _, workloads = by_pools.setdefault(tuple(map(repr, pools)), (pool_nodes, set()))
        workloads.add(name)

    empty = replace(cluster, objects={**cluster.objects, Node: {}, Pod: {}})
    for pool_nodes, workloads in by_pools.values():
        yield (
            empty.with_objects((*pool_nodes, *_invent_affinity_partners(all_pods, pool_nodes))),
            workloads,
        )


def _keeps_apart(pod: Pod) -> bool:
    """Return whether the pod has required anti-affinity, topology spread or a host port.

    The number of nodes may then limit the number of its replicas.
    """
    spec = pod.spec
    anti_affinity = (spec.affinity or Affinity()).pod_anti_affinity
    if (anti_affinity and anti_affinity.required) or spec.topology_spread_constraints:
        return True
    # With hostNetwork, every port of a container is a host port.
    ports = (port for container in containers_of(spec) for port in container.ports)
    return any(port.host_port or spec.host_network for port in ports)


def _is_limited_by_node_count(pod: Pod) -> bool:
    """Return whether more assumed nodes would take more replicas of the pod.

    They would not if the pod only keeps apart by zone, because there are never more zones.
    """
    keys = set(topology_keys(pod.spec))
    has_only_fixed_domains = bool(keys) and keys <= USUAL_LABELS.keys()
    return _keeps_apart(pod) and not has_only_fixed_domains


def _has_affinity_partner(pod: Pod, candidates: Iterable[Pod]) -> bool:
    """Return whether the pod has a required pod affinity, and one of `candidates` meets it."""
    affinity = (pod.spec.affinity or Affinity()).pod_affinity
    if not affinity or not affinity.required:
        return False
    try:
        selectors = [
            parse_label_selector(term.label_selector or LabelSelector())
            for term in affinity.required
        ]
        return any(all(s.matches(other.labels) for s in selectors) for other in candidates)
    except SelectorError:
        return False


def with_base_installed(
    cluster: Snapshot, base: Manifests, control_plane: ControlPlane
) -> Snapshot:
    """Return the assumed cluster after a simulated apply of the base manifests."""
    plan = plan_apply(ManifestChange(base), cluster, control_plane.server)
    applied = ManifestApply.of(plan, control_plane).simulate()
    # The claims of the base keep their positions in the files, which invented claims do not have.
    claim_sources = {
        key: source
        for key, source in base.all_objects.sources.items()
        if key[0] is PersistentVolumeClaim
    }
    after = replace(
        applied.after,
        coverage=cluster.coverage,
        sources={**applied.after.sources, **claim_sources},
    )
    # The simulation takes only the limits from autoscalers, but their links need all of them.
    after = after.with_objects(base.all_objects.all(HorizontalPodAutoscaler).values())

    # A Job with a short ttlSecondsAfterFinished is gone before the next change is applied. So is
    # the run of a CronJob, which would otherwise pass for the next run, with a pod that has room.
    cron_jobs = set(map(ObjectName.of, base.cron_jobs))
    finished_jobs = [
        target.item
        for target in plan.targets
        if target.shown_name in cron_jobs or is_soon_deleted(target.shown_name, base)
    ]
    after = without_pods_of(finished_jobs, after)
    for job in finished_jobs:
        after = after.without_object(type(job), key_of(job))

    # `helm template` writes this comment. Helm annotates the objects that it installs.
    is_from_helm = any(b"# Source: " in text for text in base.content_by_file.values())
    if not is_from_helm:
        return after
    stored = (after.get(type(target.item), key_of(target.item)) for target in plan.targets)
    return after.with_objects(with_annotation(item, RELEASE_NAME, "") for item in stored if item)


def describe_assumed_cluster(cluster: Snapshot) -> str:
    """Return the note that says what the cluster is assumed to be."""
    nodes = cluster.assumed_pool_size
    zones = min(cluster.assumed_pool_size, len(USUAL_LABELS[ZONE]))
    per_pool = " for each node selector" if len(cluster.all(Node)) > nodes else ""
    return (
        f"assumed {format_count(nodes, 'node')} (--nodes) "
        f"in {format_count(zones, 'zone')}{per_pool}, "
        "with room and with all that the manifests ask for"
    )


def lacks_assumed_node(finding: Finding, change: ManifestChange, cluster: Snapshot) -> bool:
    """Return whether a workload that can never be updated could be with more assumed nodes."""
    if not cluster.is_invented or finding.topic is not RiskTopic.NEVER_ROLLS:
        return False
    pods = (pod for name, pod in _template_pods(change, cluster) if name == finding.object)
    return any(map(_is_limited_by_node_count, pods))


def _template_pods(change: ManifestChange, cluster: Snapshot) -> Iterator[tuple[ObjectName, Pod]]:
    """Yield (workload, pod) for each pod template in the manifests and in the base."""
    for manifests in _versions_of(change):
        plan = plan_without_writes(manifests, cluster)
        # Pods also come from the custom resources of operators, and from hooks such as Helm's.
        stages = (stage for resource in plan.resource_changes for stage in resource.stages)
        operator_targets = filter(None, (stage.change.target for stage in stages))
        targets = (*plan.targets, *operator_targets)
        named_items = (
            *((target.shown_name, target.item) for target in targets),
            *((ObjectName.of(hook.item), hook.item) for hook in plan.manifests.hooks),
        )
        for name, item in named_items:
            for template in templates_of(item):
                metadata = replace(template.metadata, namespace=item.namespace)
                yield name, Pod(metadata=metadata, spec=template.spec)


def _objects_needed_by(pod: Pod) -> Iterator[Object]:
    """Yield invented objects for the namespace, the classes and the claims that the pod names."""
    spec = pod.spec
    yield Namespace(metadata=ObjectMeta(pod.namespace))
    if spec.priority_class_name and spec.priority_class_name not in SYSTEM_PRIORITIES:
        yield PriorityClass(metadata=ObjectMeta(spec.priority_class_name), value=spec.priority or 0)
    if spec.runtime_class_name:
        yield RuntimeClass(metadata=ObjectMeta(spec.runtime_class_name))
    for name in named_claims(spec):
        # The real access mode is unknown, so assume the one that lets any number of pods use it.
        shared = PersistentVolumeClaimSpec(access_modes=("ReadWriteMany",))
        yield PersistentVolumeClaim(metadata=ObjectMeta(name, pod.namespace), spec=shared)


def _invent_affinity_partners(pods: Sequence[Pod], nodes: Iterable[Node]) -> Iterator[Object]:
    """Yield a running pod on each node for every pod affinity that none of `pods` meets.

    Such an affinity is for a workload outside the manifests, which is assumed to exist. If the
    affinity selects namespaces by label, a matching Namespace is yielded too.
    """
    for index, pod in enumerate(pods):
        affinity = (pod.spec.affinity or Affinity()).pod_affinity
        terms = affinity.required if affinity else ()
        if not terms or _has_affinity_partner(pod, pods):
            continue
        selectors = [term.label_selector or LabelSelector() for term in terms]
        first_term = terms[0]
        namespace = first_term.namespaces[0] if first_term.namespaces else pod.namespace
        if first_term.namespace_selector is not None:
            labels = labels_for([first_term.namespace_selector])
            namespace = labels.get("kubernetes.io/metadata.name", f"other-{index}")
            yield Namespace(metadata=ObjectMeta(namespace, labels=labels))
        for node in nodes:
            name = f"other-{index}-{node.name}"
            metadata = ObjectMeta(name, namespace, labels=labels_for(selectors))
            yield Pod(
                metadata=metadata,
                spec=PodSpec(node_name=node.name),
                status=PodStatus(phase="Running"),
            )
