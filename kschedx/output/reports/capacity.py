"""The report of `kschedx capacity`, which says how much room a cluster has, and where.

A `CapacityGroup` sums up some nodes, such as a pool. Free cpu that is spread over many nodes does
not help one pod, so each group also has its `LargestPod`. Amounts by resource are in millicores for
cpu, in bytes for memory, and in whole units for other resources.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import capitalized, format_count
from kschedx.model.api.quantity import CPU, MEMORY, format_exact
from kschedx.model.cluster.wording.units import format_at_most
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.report import Report
from kschedx.rows.row import Row

POOL: Final = "pool"
ZONE: Final = "zone"
NODE: Final = "node"
NAMESPACE: Final = "namespace"
GROUPINGS: Final = (POOL, ZONE, NODE, NAMESPACE)
"""The values of --by that are not the key of a label."""
_NEARLY_FULL_PERCENT: Final = 85


class ResourceTotal(Record):
    """The sums of one resource over some nodes, as the scheduler counts them."""

    allocatable: int
    requested: int
    free: int
    """The amount that no pod requests, on the nodes that take new pods."""
    lowest_priority: int = 0
    """The part of `requested` that the pods of the lowest priority have; for cpu and memory."""
    used: int | None = None
    """The amount that the pods with metrics use; null if no pod has any."""

    @property
    def percent(self) -> int:
        """The requested share, rounded down as by `kubectl describe node`."""
        return 100 * self.requested // self.allocatable if self.allocatable > 0 else 0


class LargestPod(Record):
    """The requests of a pod that fits one node, and that would take all its free cpu and memory."""

    cpu_milli: int
    memory_bytes: int
    node: str

    @property
    def text(self) -> str:
        """The requests, such as "900m, 6Gi". Memory is rounded down, so such a pod does fit."""
        cores, rest = divmod(self.cpu_milli, 1000)
        cpu = f"{self.cpu_milli}m" if rest else f"{cores} cpu"
        return f"{cpu}, {format_at_most(MEMORY, self.memory_bytes)}"

    @property
    def words(self) -> str:
        """The requests for a sentence, such as "900m cpu and 6Gi"."""
        memory = format_at_most(MEMORY, self.memory_bytes)
        return f"{format_exact(CPU, self.cpu_milli)} cpu and {memory}"


class CapacityGroup(Record, kw_only=True):
    """The room on the nodes of a pool, a zone or one value of a label, or on one node."""

    name: str
    """The name of the pool, zone or node, or the label's value; empty for nodes without one."""
    node_count: int
    closed_nodes: Mapping[str, int]
    """The numbers of the nodes that take no new pods, by their state, such as "cordoned"."""
    resources: Mapping[str, ResourceTotal]
    """The sums for cpu, memory, pod slots ("pods"), and the other resources that the nodes have."""
    devices: Mapping[str, ResourceTotal]
    """The numbers of the devices that are published for single nodes, by their DRA driver."""
    tolerations: tuple[str, ...]
    """The taints that the largest pods must tolerate, such as "dedicated=data:NoSchedule"."""
    otherwise_tainted: int
    """The number of nodes that the largest pods cannot use, because they have further taints."""
    usable_cpu_milli: int
    """The free cpu of all nodes together that take new pods and have no further taints."""
    usable_percent: Hidden[int]
    """How full those nodes are: the highest requested share of cpu, memory and pod slots."""
    largest_pod: LargestPod | None
    """The pod with the most cpu that fits now, with some memory; null if there is none."""
    pod_with_most_memory: LargestPod | None
    """The pod with the most memory that fits now, with some cpu; null if there is none."""
    with_preemption: LargestPod | None
    """The `largestPod` of the report's `preemptor`; null if none fits, or without a preemptor."""
    no_room: str
    """The reason why there is no `largestPod`, as a clause; empty if there is one."""
    autoscaler: str = ""
    """The autoscaler that is known to manage the pool; empty if there is none."""
    max_nodes: int | None = None
    """The size to which Cluster Autoscaler may grow the whole pool; null if unknown."""
    is_at_maximum: bool = False
    """Whether the whole pool has `maxNodes` nodes already."""
    limits: tuple[str, ...] = ()
    """The limits up to which Karpenter may grow the whole pool, such as "200 cpu"."""
    zones: tuple[CapacityGroup, ...] = ()
    """The parts of a pool in each zone; empty if no node has a zone."""


class Preemptor(Record):
    """The priority of the pod for which the room with preemption is computed."""

    priority_class: str
    """The name of its PriorityClass; empty if the pods with this priority name none."""
    priority: int


class NamespaceRequests(Record):
    """The requests of a namespace's pods that have a node and have not finished."""

    name: str
    pod_count: int
    requested: Mapping[str, int]
    used: Mapping[str, int]
    """The cpu and memory that the pods with metrics use; empty if no pod has any."""

    @property
    def words(self) -> str:
        """The requests for a sentence, such as "5750m cpu and 8.2Gi memory"."""
        amounts = {name: self.requested.get(name, 0) for name in (CPU, MEMORY)}
        return " and ".join(
            f"{format_request(name, amount) if amount else 'no'} {name}"
            for name, amount in amounts.items()
        )


def format_request(resource: str, amount: int) -> str:
    """Format a sum of requests. Cpu is exact, so that it can be compared with a quota."""
    return format_exact(CPU, amount) if resource == CPU else format_at_most(resource, amount)


class QuotaAmount(Record):
    """One limit of a ResourceQuota."""

    resource: str
    """The name in the quota, such as "requests.cpu"."""
    hard: int
    used: int | None
    """The amount in the quota's status; null if that has none."""

    @property
    def share(self) -> float:
        """The used share. A limit of 0 forbids a resource, and is not what fills a quota."""
        return self.used / self.hard if self.used is not None and self.hard > 0 else -1


class QuotaUse(Record):
    """The limits of a ResourceQuota, the fullest first."""

    namespace: str
    name: str
    amounts: tuple[QuotaAmount, ...]


class DrawnPod(Record):
    """A pod in the bar of its node."""

    key: str
    cpu_milli: int
    memory_bytes: int
    is_daemon: bool
    has_lowest_priority: bool


class DrawnNode(Record):
    """A node that a page draws as a bar of its pods."""

    room: CapacityGroup
    group: str
    """The name of the group that has the node."""
    pods: tuple[DrawnPod, ...]


class CapacityReport(Report, kw_only=True):
    """The requests and the remaining room of a cluster's nodes, and its quotas."""

    by: str
    """What the nodes are grouped by: "pool", "zone", "node", "namespace" or a label's key."""
    selector: str = ""
    """The labels that select the nodes; empty for all nodes."""
    namespace: str = ""
    """The namespace to which `namespaces` and `quotas` are limited; empty for all."""
    not_checked: str = ""
    """The reason why the room on the nodes is not known; empty if it is known."""
    total: CapacityGroup | None = None
    """The sums over all selected nodes; null if there are none, or the room is not known."""
    groups: tuple[CapacityGroup, ...] = ()
    preemptor: Preemptor | None = None
    """The pod that preempts; null if no pod could evict another, or that is not checked."""
    lowest_priority: int | None = None
    """The lowest priority of the pods on the selected nodes; null if all have the same."""
    namespaces: tuple[NamespaceRequests, ...] = ()
    """The requests by namespace, the most cpu first. Only --by namespace and -n list them."""
    quotas: tuple[QuotaUse, ...] = ()
    """The ResourceQuotas, the fullest first."""
    lacks_pods: bool = False
    """Whether the input may lack pods of the listed namespaces, which would request more."""
    may_have_less_room: Hidden[bool] = False
    """Whether the input seems to lack the pods of other namespaces, which would take room."""
    rows: Hidden[tuple[Row, ...]] = ()
    drawn_nodes: Hidden[tuple[DrawnNode, ...]] = ()

    @published
    def notes(self) -> tuple[str, ...]:
        """What the figures leave out, and what was not checked."""
        return tuple(row.text for row in self.rows)

    @published
    def message(self) -> str:
        """The verdict, in one or two sentences."""
        sentences = [self._namespace_sentence()] if self.namespace or self.namespaces else []
        if self.not_checked:
            sentences.append(f"The room on the nodes is not checked: {self.not_checked}.")
        elif self.total is None:
            sentences.append("The cluster has no nodes.")
        elif not self.groups:
            sentences.append(self._room_sentence(self._all_nodes, self.total))
        else:
            sentences += self._group_sentences(self.total)
        return " ".join(sentences)

    def name_of(self, group: CapacityGroup) -> str:
        """Return the words for a group in a sentence, such as "pool general"."""
        if not group.name:
            return f"the group without {'a zone' if self.by == ZONE else f'the label {self.by}'}"
        if self.by in GROUPINGS:
            return f"{self.by} {group.name}"
        return f"the group {self.by}={group.name}"

    def size_of(self, pod: LargestPod) -> str:
        """Return the requests of a largest pod for a sentence, with "at most" if in doubt."""
        return f"at most {pod.words}" if self.may_have_less_room else pod.words

    @property
    def _all_nodes(self) -> str:
        return f"the selection {self.selector}" if self.selector else "the cluster"

    def _namespace_sentence(self) -> str:
        place = " on the selected nodes" if self.selector else ""
        if not self.namespaces:
            if self.lacks_pods:
                return f"The input may lack the pods of namespace {self.namespace}."
            return f"No pod of namespace {self.namespace} was found{place or ' on a node'}."
        first = self.namespaces[0]
        pods = format_count(first.pod_count, "pod")
        amounts = f"at least {first.words}" if self.lacks_pods else first.words
        subject = f"Namespace {first.name}"
        if len(self.namespaces) > 1:
            subject = f"Of {len(self.namespaces)} namespaces, {first.name} comes first by cpu: it"
        return f"{subject} requests {amounts}, for {pods}{place}."

    def _group_sentences(self, total: CapacityGroup) -> list[str]:
        """Describe the room where most pods go, and one other place that has none."""
        if self.by != POOL:
            main = total
            subject = self._all_nodes
        else:
            main = max(self.groups, key=_rank_as_main_pool)
            subject = self.name_of(main)
        sentences = [self._room_sentence(subject, main)]
        if main.no_room:
            return sentences
        for zone in main.zones:
            if zone.no_room and zone.name:
                return [*sentences, f"In {zone.name}, {zone.no_room}."]
        for group in self.groups:
            if group.no_room and self.by != NODE:
                place = group.name if self.by == ZONE and group.name else self.name_of(group)
                return [*sentences, f"In {place}, {group.no_room}."]
        return sentences

    def _room_sentence(self, subject: str, group: CapacityGroup) -> str:
        """Say how large a pod fits a group, and how much more cpu is free on all its nodes."""
        subject = capitalized(subject)
        pod = group.largest_pod
        if pod is None:
            return f"{subject} has no room: {group.no_room}."
        state = "may have room" if self.may_have_less_room else "has room"
        if group.usable_percent >= _NEARLY_FULL_PERCENT:
            state = "is nearly full"
        fits = "fits without tolerations" if group.otherwise_tainted else "fits"
        if group.tolerations:
            fits = "fits with its tolerations"
        sentence = f"{subject} {state}: the largest pod that {fits} has {self.size_of(pod)}"
        free = group.usable_cpu_milli
        if free >= 2 * pod.cpu_milli and not self.may_have_less_room:
            sentence += f", although {format_at_most(CPU, free)} cpu are free"
        return f"{sentence}."


def _rank_as_main_pool(pool: CapacityGroup) -> tuple[bool, int]:
    return not pool.tolerations, pool.resources[CPU].allocatable
