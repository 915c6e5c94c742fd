"""Answers "how much room is there, and where?" for `kschedx capacity`.

It groups the nodes, and finds for each group the largest pod that fits, with and without
preemption. If the input lacks some pods or the nodes, the room is not checked, because the nodes
would look emptier than they are. The requests and the quotas of namespaces are still shown.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.answers.capacity.namespaces import list_quotas, sum_by_namespace, sum_use
from kschedx.answers.capacity.node_room import NodeRoom, Priorities, measure_node, sum_up
from kschedx.answers.capacity.preemptor import default_priority, highest_preemptor, named_preemptor
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.selectors import parse_selector_text
from kschedx.model.cluster.nodes.pools import Pool, pools_of
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.scheduling.placement import ZONE as ZONE_LABEL
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods, require_namespace_read
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.capacity import (
    GROUPINGS,
    NAMESPACE,
    NODE,
    POOL,
    ZONE,
    CapacityGroup,
    CapacityReport,
    DrawnNode,
    DrawnPod,
    NamespaceRequests,
    Preemptor,
)
from kschedx.replay.engine.scheduler import Ability
from kschedx.rows.row import Label, Row, in_label_order
lazy from kschedx.answers.capacity.devices import count_devices
lazy from kschedx.answers.question.live_use import MAX_PODS, with_metrics_to_save
lazy from kschedx.model.api.karpenter import NodePool
lazy from kschedx.model.cluster.workloads.use import have_metrics_failed, use_of


class CapacityQuestion(Record):
    """The options of `kschedx capacity`."""

    by: str = POOL
    selector: str = ""
    """The labels of the nodes, as for kubectl -l."""
    namespace: str | None = None
    priority_class: str = ""
    draws_nodes: bool = False
    """Whether the report needs the pods of each node, for a page."""


class _Room(Record, kw_only=True):
    """The part of the report that needs all nodes and pods. `CapacityReport` has the fields."""

    total: CapacityGroup | None = None
    groups: tuple[CapacityGroup, ...] = ()
    lowest_priority: int | None = None
    rows: tuple[Row, ...] = ()
    drawn_nodes: tuple[DrawnNode, ...] = ()


def capacity(snapshot: Snapshot, question: CapacityQuestion, setup: Setup) -> CapacityReport:
    """Return the room in the cluster. Raises KschedxError if an option matches nothing."""
    require_namespace_read(snapshot, question.namespace)
    if question.namespace and snapshot.lacks_namespace(question.namespace):
        raise KschedxError("not-found", f"there is no namespace {question.namespace}")
    cluster = setup.view_of(snapshot, setup.scheduler)
    not_checked = describe_unknown_room(snapshot)
    nodes = _select_nodes(cluster, question)
    namespace = question.namespace or snapshot.coverage.sole_namespace
    pods = [pod for node in nodes for pod in node.pods]
    if not_checked and not question.selector:
        # These pods may be on nodes that were not read.
        stored = snapshot.all(Pod).values()
        pods = [cluster.view(pod) for pod in stored if pod.spec.node_name and not pod.terminal]
    use_by_pod, use_rows = _measure_use(pods, snapshot, setup)
    quotas = list_quotas(snapshot, namespace)
    rows = [
        *setup.doubt_rows(snapshot),
        *use_rows,
        *_priority_class_rows(question.priority_class, snapshot, not_checked),
        *_quota_rows(snapshot, namespace, has_quotas=bool(quotas)),
        *_pending_rows(cluster, namespace, has_quotas=bool(quotas)),
    ]
    namespaces: tuple[NamespaceRequests, ...] = ()
    if namespace or not_checked or question.by == NAMESPACE:
        listed = (pod for pod in pods if namespace in (None, pod.namespace))
        namespaces = sum_by_namespace(listed, use_by_pod)
    preemptor = None
    room = _Room()
    doubts: tuple[Row, ...] = ()
    if nodes and not not_checked:
        preemptor = _choose_preemptor(question, cluster, setup)
        room = _measure_room(nodes, cluster, question, preemptor, use_by_pod)
        doubts = tuple(_sole_namespace_rows(snapshot))
        rows += (*_scheduler_rows(setup), *doubts, *room.rows)
    return CapacityReport(
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        by=question.by,
        selector=question.selector,
        namespace=namespace or "",
        not_checked=not_checked,
        total=room.total,
        groups=room.groups,
        preemptor=preemptor,
        lowest_priority=room.lowest_priority,
        namespaces=namespaces,
        quotas=quotas,
        lacks_pods=snapshot.coverage.may_lack_pods_anywhere or not snapshot.was_read(Pod),
        may_have_less_room=bool(doubts),
        rows=in_label_order(rows),
        drawn_nodes=room.drawn_nodes,
    )


def describe_unknown_room(snapshot: Snapshot) -> str:
    """Return why the input does not show the room on the nodes; empty if it does."""
    if snapshot.has_assumed_nodes or not (snapshot.all(Node) or snapshot.was_read(Node)):
        return "the nodes were not read"
    if snapshot.lacks_rest_of_cluster:
        return "the pods of other namespaces were not read"
    if snapshot.coverage.has_excerpts:
        return "the input lacks fields of some objects"
    return describe_unseen_pods(snapshot)


def _select_nodes(cluster: ClusterView, question: CapacityQuestion) -> list[NodeView]:
    """Return the nodes of -l. Raises KschedxError if -l or the label of --by matches none."""
    selector = parse_selector_text(question.selector)
    nodes = [view for view in cluster.nodes.values() if selector.matches(view.node.labels)]
    if question.selector and not nodes:
        if not cluster.nodes and not cluster.snapshot.was_read(Node):
            raise KschedxError(
                "no-nodes", "-l selects nodes, and the nodes were not read", hint="leave out -l"
            )
        raise KschedxError(
            "not-found",
            f"no node that was read matches {question.selector}",
            hint="kubectl get nodes --show-labels lists their labels",
        )
    is_label = question.by not in GROUPINGS
    if is_label and not any(question.by in view.node.labels for view in nodes):
        problem = f"no node has the label {question.by}"
        if not cluster.nodes and not cluster.snapshot.was_read(Node):
            problem = f"--by {question.by} names a label of nodes, and the nodes were not read"
        raise UsageError(
            "no-such-label",
            problem,
            hint="--by takes pool, zone, node, namespace or the key of a node label",
        )
    return nodes


def _measure_use(
    pods: Sequence[PodView], snapshot: Snapshot, setup: Setup
) -> tuple[dict[str, Amounts], list[Row]]:
    """Return the cpu and memory that each pod with metrics uses, and the notes on missing ones."""
    if setup.read_metrics is None and not snapshot.all(PodMetrics):
        return {}, []
    if setup.read_metrics is not None:
        if len(snapshot.all(Pod)) > MAX_PODS:
            text = f"use is not checked: metrics are read for at most {MAX_PODS:,} pods"
            return {}, [Row(Label.NOTE, text)]
        snapshot = with_metrics_to_save(snapshot, setup)
    if have_metrics_failed(snapshot):
        return {}, [Row(Label.NOTE, "use is not checked: the metrics could not be read")]
    use_by_pod: dict[str, Amounts] = {}
    for pod in pods:
        cpu = use_of(pod.pod, CPU, snapshot)
        memory = use_of(pod.pod, MEMORY, snapshot)
        if cpu is not None and memory is not None:
            use_by_pod[pod.key] = {CPU: cpu, MEMORY: memory}
    unmeasured = len(pods) - len(use_by_pod)
    if pods and not use_by_pod:
        return {}, [Row(Label.NOTE, "use is not checked: no pod has metrics")]
    if unmeasured:
        text = f"the use leaves out {unmeasured} of {len(pods)} pods, for lack of metrics"
        return use_by_pod, [Row(Label.NOTE, text)]
    return use_by_pod, []


def _priority_class_rows(name: str, snapshot: Snapshot, not_checked: str) -> Iterator[Row]:
    """Yield a note if --priority-class has no effect. Raises KschedxError if it names no class."""
    if name and snapshot.was_read(PriorityClass):
        named_preemptor(name, snapshot)
    if name and not_checked:
        yield Row(Label.NOTE, f"--priority-class {name} has no effect: {not_checked}")


def _quota_rows(snapshot: Snapshot, namespace: str | None, *, has_quotas: bool) -> Iterator[Row]:
    if not snapshot.was_read(ResourceQuota):
        row = Row(Label.NOTE, "quotas are not checked: no ResourceQuotas were read")
        was_asked = namespace or snapshot.coverage.is_unreadable(ResourceQuota.kind_name)
        yield row if was_asked else row.as_detail()
    elif (
        namespace
        and not has_quotas
        and snapshot.coverage.was_read(ResourceQuota.kind_name, namespace)
    ):
        yield Row(Label.NOTE, f"no ResourceQuota limits namespace {namespace}")


def _pending_rows(
    cluster: ClusterView, namespace: str | None, *, has_quotas: bool
) -> Iterator[Row]:
    """Yield the notes on the pods without a node, which the sums leave out."""
    own = [pod for pod in cluster.waiting.values() if pod.namespace == namespace]
    if own:
        (sums,) = sum_by_namespace(own, {})
        pods = format_count(len(own), "Pending pod")
        text = f"namespace {namespace} also has {pods}, with {sums.words}"
        yield Row(Label.NOTE, f"{text}; quotas count Pending pods too" if has_quotas else text)
    # Nominated pods have a note of their own.
    others = (pod for pod in cluster.waiting.values() if pod.namespace != namespace)
    if count := sum(not pod.is_nominated for pod in others):
        pods = format_count(count, "Pending pod") + (" elsewhere" if namespace else "")
        yield Row(Label.NOTE, f"{pods} {inflect(count, 'is', 'are')} not counted")


def _sole_namespace_rows(snapshot: Snapshot) -> Iterator[Row]:
    """Yield a doubt if a file looks like the output of `kubectl get pods` without -A."""
    if snapshot.coverage.is_of_whole_cluster:
        return
    namespaces = {pod.namespace for pod in (snapshot.before_changes or snapshot).all(Pod).values()}
    if len(namespaces) == 1:
        text = f"the input has only pods of namespace {namespaces.pop()}; others would take room"
        yield Row(Label.UNSURE, text)


def _choose_preemptor(
    question: CapacityQuestion, cluster: ClusterView, setup: Setup
) -> Preemptor | None:
    """Return who preempts; None if no pod could evict another, or if queues decide that."""
    if Ability.BATCH in setup.scheduler.abilities:
        return None
    if question.priority_class:
        return named_preemptor(question.priority_class, cluster.snapshot)
    preemptor = highest_preemptor(cluster.snapshot.all(Pod).values())
    lowest = min(node.lowest_priority for node in cluster.nodes.values())
    return preemptor if preemptor is not None and preemptor.priority > lowest else None


def _scheduler_rows(setup: Setup) -> Iterator[Row]:
    """Yield a doubt if the scheduler may have other rules than the default kube-scheduler."""
    if Ability.BATCH in setup.scheduler.abilities:
        yield Row(Label.UNSURE, f"queues and preemption of {setup.scheduler.name} are not checked")
    elif setup.request.configuration is not None:
        text = "it is not checked whether --scheduler-config turns off preemption or a filter"
        yield Row(Label.UNSURE, text)


def _measure_room(
    nodes: Sequence[NodeView],
    cluster: ClusterView,
    question: CapacityQuestion,
    preemptor: Preemptor | None,
    use_by_pod: Mapping[str, Amounts],
) -> _Room:
    """Group the nodes, and compute the room in each group."""
    snapshot = cluster.snapshot
    pod_priorities = {pod.priority for node in nodes for pod in node.pods}
    priorities = Priorities(
        default=default_priority(snapshot),
        preemptor=preemptor.priority if preemptor else None,
        lowest=min(pod_priorities) if len(pod_priorities) > 1 else None,
    )
    rows = []
    devices = _count_devices(snapshot)
    if devices is None:
        rows.append(Row(Label.UNSURE, "devices are not checked: no ResourceClaims were read"))
    if any(node.name in cluster.nominated_pods for node in nodes):
        rows.append(Row(Label.NOTE, "the largest pods leave the room of nominated pods free"))
    rooms = [
        measure_node(
            node,
            cluster.nominated_pods.get(node.name, ()),
            priorities,
            sum_use(node.pods, use_by_pod),
            (devices or {}).get(node.name, {}),
        )
        for node in nodes
    ]
    rooms_by_group = _split(rooms, _group_namer(question.by, cluster))
    groups = [sum_up(name, members) for name, members in rooms_by_group.items()]
    if question.by == POOL:
        pools = {pool.name: pool for pool in pools_of(cluster).items}
        groups = [
            _as_pool(group, rooms_by_group[group.name], pools[group.name], snapshot)
            for group in groups
        ]
        groups.sort(key=lambda group: -group.node_count)
    drawn_nodes: list[DrawnNode] = []
    if question.draws_nodes:
        for group in groups:
            members = rooms_by_group[group.name]
            drawn_nodes += (_draw(room, group.name, priorities.lowest) for room in members)
    return _Room(
        total=sum_up("", rooms),
        groups=() if question.by == NAMESPACE else tuple(groups),
        lowest_priority=priorities.lowest,
        rows=tuple(rows),
        drawn_nodes=tuple(drawn_nodes),
    )


def _count_devices(snapshot: Snapshot) -> dict[str, dict[str, tuple[int, int]]] | None:
    # Most clusters have no devices, and then need not load their types.
    if not any(kind.kind_name == "ResourceSlice" for kind in snapshot.objects):
        return {}
    return count_devices(snapshot)


def _group_namer(by: str, cluster: ClusterView) -> Callable[[Node], str]:
    """Return the function that gives the name of a node's group."""
    if by == NODE:
        return lambda node: node.name
    if by in (POOL, NAMESPACE):  # a page draws the nodes by pool beside the namespaces
        pool_by_node = pools_of(cluster).by_node
        return lambda node: pool_by_node[node.name].name
    key = ZONE_LABEL if by == ZONE else by
    return lambda node: node.labels.get(key, "")


def _split(rooms: Sequence[NodeRoom], name_of: Callable[[Node], str]) -> dict[str, list[NodeRoom]]:
    """Return the nodes of each group. Both are sorted by name."""
    by_name: dict[str, list[NodeRoom]] = {}
    for room in sorted(rooms, key=lambda room: room.view.name):
        by_name.setdefault(name_of(room.view.node), []).append(room)
    return dict(sorted(by_name.items()))


def _as_pool(
    group: CapacityGroup, rooms: Sequence[NodeRoom], pool: Pool, snapshot: Snapshot
) -> CapacityGroup:
    """Add a pool's zones to its group, and how far an autoscaler may grow it."""
    by_zone = _split(rooms, lambda node: node.labels.get(ZONE_LABEL, ""))
    zones = [sum_up(zone, members) for zone, members in by_zone.items()] if any(by_zone) else []
    return replace(
        group,
        autoscaler=pool.autoscaler,
        max_nodes=pool.maximum,
        is_at_maximum=pool.maximum is not None and len(pool.nodes) >= pool.maximum,
        limits=_karpenter_limits(pool, snapshot) if pool.autoscaler == KARPENTER else (),
        zones=tuple(zones),
    )


def _karpenter_limits(pool: Pool, snapshot: Snapshot) -> tuple[str, ...]:
    node_pool = snapshot.get(NodePool, pool.name)
    limits = (node_pool.spec.limits if node_pool else None) or {}
    return tuple(f"{amount} {resource}" for resource, amount in sorted(limits.items()))


def _draw(room: NodeRoom, group: str, lowest_priority: int | None) -> DrawnNode:
    daemons = {pod.key for pod in room.view.daemon_pods}
    pods = [
        DrawnPod(
            pod.key,
            pod.requests.get(CPU, 0),
            pod.requests.get(MEMORY, 0),
            is_daemon=pod.key in daemons,
            has_lowest_priority=pod.priority == lowest_priority,
        )
        for pod in room.view.pods
    ]
    pods.sort(key=lambda pod: (not pod.is_daemon, pod.has_lowest_priority, -pod.cpu_milli, pod.key))
    return DrawnNode(sum_up(room.view.name, [room]), group, tuple(pods))
