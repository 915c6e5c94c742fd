"""One preempted pod in a simulation, and what becomes of its replacement.

Chance may decide which pods are preempted, and where their replacements go. So `VictimsByOrder`
keeps the victims of each order of events, and counts them as ranges. `Preemptions.across` combines
all that the orders say about victims.
"""

import enum
from collections import Counter
from collections.abc import Callable, Iterator, Sequence

from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Range


class Aftermath(enum.StrEnum):
    """What becomes of a preempted pod."""

    MOVES = "moves"
    """Its replacement gets a node."""
    GETS_NEW_NODE = "gets-new-node"
    """Its replacement waits for a node that an autoscaler adds."""
    STAYS_PENDING = "stays-pending"
    """Its replacement gets no node."""
    MAY_STAY_PENDING = "may-stay-pending"
    """The order of events decides whether its replacement gets a node."""
    GONE = "gone"
    """It has no controller, so nothing replaces it."""
    FAILS_JOB = "fails-job"
    """Its loss fails its Job for good."""
    REPLACED = "replaced"
    """It is an old pod of the preempting workload, whose rollout replaces it anyway."""
    NOT_CHECKED = "not-checked"
    """It is not known whether its replacement gets a node."""


class PreemptedPod(Record):
    """A pod that has to make room: the scheduler preempts it, or a fix moves it."""

    key: str
    """The pod's "namespace/name"."""
    workload: ObjectName
    owner: Owner
    """The workload in the simulation. It is a ReplicaSet if the Deployment was not read."""
    owner_size: int
    """The number of the owner's pods that had a node before."""
    priority: int
    node: str
    """The pod's node; empty if it is Pending now, and gets a node only during the change."""
    aftermath: Aftermath = Aftermath.NOT_CHECKED
    returns: bool | None = None
    """Whether its replacement gets a node in this order of events; None if that is not known."""
    new_node: str = ""
    """The node of its replacement; empty if it gets none, or if chance decides which."""
    awaited_autoscaler: str = ""
    """The autoscaler that adds a node for a replacement of the owner's pods; empty if none does."""


class VictimsByOrder(Record):
    """The pods that are preempted in each simulated order of events."""

    orders: tuple[tuple[PreemptedPod, ...], ...]

    def only(self, is_kept: Callable[[PreemptedPod], bool]) -> VictimsByOrder:
        return VictimsByOrder(tuple(tuple(filter(is_kept, order)) for order in self.orders))

    def by_workload(self) -> dict[ObjectName, VictimsByOrder]:
        """Return the victims of each workload. It has none in an order of events that spares it."""
        orders: dict[ObjectName, list[list[PreemptedPod]]] = {}
        for position, order in enumerate(self.orders):
            for pod in order:
                if pod.workload not in orders:
                    orders[pod.workload] = [[] for _ in self.orders]
                orders[pod.workload][position].append(pod)
        return {name: VictimsByOrder(tuple(map(tuple, pods))) for name, pods in orders.items()}

    @property
    def pods(self) -> list[PreemptedPod]:
        """The victims of all orders. A pod occurs once for each order that preempts it."""
        return [pod for order in self.orders for pod in order]

    @property
    def count(self) -> Range:
        return Range.of(*map(len, self.orders))

    @property
    def left_pending(self) -> Range:
        """The number of victims whose replacements are known to get no node."""
        return Range.of(*map(count_left_pending, self.orders))

    @property
    def workload_size(self) -> int:
        """The number of pods that the victims' workloads had on nodes before."""
        sizes = ({pod.owner: pod.owner_size for pod in order} for order in self.orders)
        return max(sum(size_by_owner.values()) for size_by_owner in sizes)

    @property
    def highest_priority(self) -> int:
        return max(pod.priority for pod in self.pods)

    @property
    def are_returns_known(self) -> bool:
        """Whether it is known of each victim whether its replacement gets a node."""
        return all(pod.returns is not None for pod in self.pods)

    @property
    def were_pending(self) -> bool:
        """Whether all victims are Pending now, and get a node only during the change."""
        return not any(pod.node for pod in self.pods)

    @property
    def summary_key(self) -> object:
        """A key that is equal for victims that differ only in which pods of a workload they are."""
        of_workloads = frozenset(
            (
                name,
                lost.count,
                lost.left_pending,
                lost.workload_size,
                lost.highest_priority,
                lost.are_returns_known,
                lost.were_pending,
            )
            for name, lost in self.by_workload().items()
        )
        return of_workloads, self.count, self.left_pending


class Preemptions(Record):
    """The pods that the scheduler preempts for a workload, and those that it may choose instead."""

    pods: tuple[PreemptedPod, ...] = ()
    """Each victim in one order of events."""
    by_order: tuple[tuple[PreemptedPod, ...], ...] = ()
    """The victims in each order of events; empty if the order does not change the harm."""
    possible_victims: frozenset[str] = frozenset()
    """The pods that are preempted in any order of events, or are as good a choice as those."""
    evicted_instead: tuple[ObjectName, ...] = ()
    """Further workloads whose pods the scheduler may choose as victims instead."""
    may_hit_any: bool = False
    """Whether more workloads of lower priority may lose pods than `evicted_instead` can name."""
    cascades: bool = False
    """Whether evicted pods preempt in turn."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that the evictions violate, as "namespace/name"."""
    budgets_at_risk: tuple[str, ...] = ()
    """The PodDisruptionBudgets that may break or not, depending on the order of events."""

    @property
    def left_pending(self) -> int:
        """The number of `pods` whose replacements are known to get no node."""
        return count_left_pending(self.pods)

    @property
    def victims_by_order(self) -> VictimsByOrder:
        return VictimsByOrder(self.by_order or (self.pods,))

    @property
    def has_varying_victims(self) -> bool:
        """Whether the victims depend on the order of events, and are not always a single pod."""
        return bool(self.by_order) and self.victims_by_order.count != Range.of(1)

    @property
    def always_broken_budgets(self) -> tuple[str, ...]:
        """The PodDisruptionBudgets that break in every order of events."""
        return tuple(sorted(set(self.broken_budgets).difference(self.budgets_at_risk)))

    @property
    def harm_key(self) -> object:
        """A key that is equal for preemptions that cost the same."""
        budgets = self.always_broken_budgets, self.budgets_at_risk
        return self.victims_by_order.summary_key, budgets, self.may_hit_any

    def with_victims_of(self, runs: Sequence[Preemptions]) -> Preemptions:
        """Return these preemptions with the victims of all `runs`, of which they are one."""
        budgets = [set(run.broken_budgets) for run in runs]
        at_risk = tuple(sorted(set.union(*budgets) - set.intersection(*budgets)))
        return replace(self, by_order=tuple(run.pods for run in runs), budgets_at_risk=at_risk)

    @classmethod
    def across(cls, runs: Sequence[Preemptions]) -> Preemptions:
        """Return the preemptions of the first of several orders, with what the others may add."""
        at_risk = {pod.workload for run in runs for pod in run.pods}
        at_risk.update(*(run.evicted_instead for run in runs))
        first = replace(
            runs[0],
            pods=tuple(_victims_across([run.pods for run in runs])),
            possible_victims=frozenset().union(*(run.possible_victims for run in runs)),
            evicted_instead=tuple(sorted(at_risk - {pod.workload for pod in runs[0].pods})),
            cascades=any(run.cascades for run in runs),
        )
        with_all_victims = first.with_victims_of(runs)
        return first if with_all_victims.harm_key == first.harm_key else with_all_victims


def count_left_pending(pods: Sequence[PreemptedPod]) -> int:
    """Count the pods whose replacements are known to get no node."""
    return [pod.returns for pod in pods].count(False)


def _victims_across(runs: Sequence[Sequence[PreemptedPod]]) -> Iterator[PreemptedPod]:
    """Yield the victims of the first of several orders of events, with what holds in all orders."""
    for victim in runs[0]:
        by_run = [[pod for pod in run if pod.workload == victim.workload] for run in runs]
        own, *others = filter(None, by_run)
        aftermaths = {pod.aftermath for pods in (own, *others) for pod in pods}
        counts = Counter(pod.aftermath for pod in own)
        varies = any(Counter(pod.aftermath for pod in pods) != counts for pods in others)
        new_nodes = Counter(pod.new_node for pod in own)
        if varies and len(aftermaths) > 1 and aftermaths & _LACKS_NODE:
            yield replace(victim, aftermath=Aftermath.MAY_STAY_PENDING, new_node="")
        elif any(Counter(pod.new_node for pod in pods) != new_nodes for pods in by_run):
            yield replace(victim, new_node="")
        else:
            yield victim


_LACKS_NODE = frozenset((Aftermath.STAYS_PENDING, Aftermath.MAY_STAY_PENDING))
