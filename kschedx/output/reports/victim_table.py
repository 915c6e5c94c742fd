"""Builds the table of the pods that a preemption evicts, and of what becomes of each.

    EVICTED                PRIORITY  NODE     THEN
    internal/sentry-x7k2p  0         apps-b1  stays Pending; its only pod

If chance picks the victims, the table shows one simulated order of events, and a sentence says who
else may be hit.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.expendable import is_expendable
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.unknown_fields import PRIORITY
from kschedx.output.markers import Hidden
from kschedx.replay.simulate.chance import MAX_NODES_FOR_SAMPLING
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod
from kschedx.rows.evictions import work_seconds

VICTIM_HEADINGS: Final = ("EVICTED", "PRIORITY", "NODE", "THEN")
_MAX_LINES: Final = 8
AFTERMATH_WORDS: Final = frozendict() | {
    Aftermath.GONE: "is gone for good; it has no controller",
    Aftermath.FAILS_JOB: "its Job fails",
    Aftermath.STAYS_PENDING: "stays Pending",
    Aftermath.MAY_STAY_PENDING: "may stay Pending",
    Aftermath.NOT_CHECKED: "not checked",
    Aftermath.GETS_NEW_NODE: "waits for a new node",
    Aftermath.MOVES: "comes back",
    Aftermath.REPLACED: "is replaced by the rollout anyway",
}
"""The words for what becomes of a victim, in the order of the table: the worst first."""
_SERIOUS: Final = (
    Aftermath.GONE,
    Aftermath.FAILS_JOB,
    Aftermath.STAYS_PENDING,
    Aftermath.MAY_STAY_PENDING,
)


class VictimLine(Record):
    """An evicted pod, and what becomes of it."""

    pod: str
    """The pod, as "namespace/name"."""
    workload: ObjectName
    priority: int | None
    """The pod's priority; null if the input does not show it."""
    node: str
    """The node from which the pod is evicted; empty if it is Pending now."""
    aftermath: Aftermath
    new_node: str
    """The node of its replacement; empty if it gets none, or if chance decides which."""
    then: str
    """What becomes of the pod, in words."""
    is_detail: Hidden[bool] = False

    @property
    def cells(self) -> tuple[str, str, str, str]:
        """The texts below the `VICTIM_HEADINGS`."""
        priority = "not known" if self.priority is None else str(self.priority)
        return self.pod, priority, self.node or "none yet", self.then

    @property
    def is_serious(self) -> bool:
        """Whether the pod does not come back, or may not."""
        return self.aftermath in _SERIOUS


class VictimTable(Record):
    """The pods that are evicted for all waiting pods of a workload."""

    pods: tuple[VictimLine, ...] = ()
    """The victims in one simulated order of events, the worst off first."""
    chance: str = ""
    """A sentence on who else may be hit; empty if chance does not pick the victims."""

    @property
    def hidden_line_summary(self) -> str:
        """A sentence that sums up the pods that only --details lists; empty if there are none."""
        hidden = [line for line in self.pods if line.is_detail]
        if not hidden:
            return ""
        names = join_few_names(list(dict.fromkeys(line.workload.key for line in hidden)))
        text = f"{format_count(len(hidden), 'more pod')} of {names}"
        if serious := sum(line.is_serious for line in hidden):
            return f"{text}: {serious} of them may not come back."
        is_known = all(line.aftermath is not Aftermath.NOT_CHECKED for line in hidden)
        return f"{text}: they come back." if is_known else f"{text}."


def victim_table(outcome: Outcome, cluster: ClusterView) -> VictimTable:
    """Return the table of the outcome's victims. `cluster` is the state before the evictions."""
    order = list(AFTERMATH_WORDS)
    victims = sorted(
        outcome.preemptions.pods,
        key=lambda pod: (order.index(pod.aftermath), pod.owner_size > 1, pod.key),
    )
    has_priorities = PRIORITY not in cluster.snapshot.coverage.unknown_fields_in(Pod)
    # The Job controller waits 10 seconds or more before it replaces a pod, which is not simulated.
    # Other pods may be placed in that time.
    has_late_pod = any(map(_is_replaced_late, victims))
    # In a large cluster, too few orders of events are simulated to be sure of the node.
    knows_nodes = len(cluster.nodes) <= MAX_NODES_FOR_SAMPLING
    if has_late_pod and (len(victims) > 1 or outcome.waiting > 1):
        knows_nodes = False
    lines = []
    for victim in victims:
        new_node = victim.new_node if knows_nodes else ""
        words = AFTERMATH_WORDS[victim.aftermath]
        if new_node and new_node != victim.node:
            words = f"moves to {new_node}"
        remarks = _remarks(victim, cluster)
        line = VictimLine(
            pod=victim.key,
            workload=victim.workload,
            priority=victim.priority if has_priorities else None,
            node=victim.node,
            aftermath=victim.aftermath,
            new_node=new_node,
            then="; ".join((words, *remarks)),
        )
        lines.append(line)
    may_hit_any = outcome.preemptions.may_hit_any or (has_late_pod and outcome.waiting > 1)
    chance = _describe_chance(outcome, victims, may_hit_any=may_hit_any) if lines else ""
    return table_of_lines(lines, chance)


def table_of_lines(lines: Sequence[VictimLine], chance: str) -> VictimTable:
    """Return a table of these victims, the worst off first. Too many lines become details."""
    order = list(AFTERMATH_WORDS)
    ordered = sorted(lines, key=lambda line: order.index(line.aftermath))
    # The sentence on the rest takes a line too, so it never stands for a single pod.
    shown_count = len(lines) if len(lines) <= _MAX_LINES else _MAX_LINES - 1
    details = (replace(line, is_detail=True) for line in ordered[shown_count:])
    return VictimTable((*ordered[:shown_count], *details), chance)


def _is_replaced_late(victim: PreemptedPod) -> bool:
    """Return whether the victim is a pod of a Job, and its replacement gets a node."""
    is_job = workload_kind(victim.workload.kind).runs_to_completion
    return is_job and victim.aftermath is Aftermath.MOVES


def _remarks(victim: PreemptedPod, cluster: ClusterView) -> Iterator[str]:
    """Yield what makes the eviction worse or milder."""
    pod = cluster.snapshot.get(Pod, victim.key)
    if pod and is_expendable(pod, cluster.snapshot):
        yield "expendable"
    if seconds := work_seconds(pod, cluster) if pod else 0:
        yield f"loses {format_roughly(seconds)} of work"
    elif victim.owner_size == 1 and victim.aftermath not in (Aftermath.GONE, Aftermath.FAILS_JOB):
        yield "its only pod"


def _describe_chance(
    outcome: Outcome, victims: Sequence[PreemptedPod], *, may_hit_any: bool
) -> str:
    """Return the sentence on who else may be hit; empty if the victims are certain."""
    preemptions = outcome.preemptions
    count = preemptions.victims_by_order.count
    other_pods = preemptions.possible_victims.difference(victim.key for victim in victims)
    if not (other_pods or preemptions.evicted_instead or may_hit_any or count.min < count.max):
        return ""
    opening = f"Chance picks the {inflect(count.max, 'victim', 'victims')}, and this is one run."
    # The workloads that may end up short come first, as the list may be cut.
    short = {pod.workload for pod in preemptions.victims_by_order.pods if pod.returns is False}
    others = sorted(preemptions.evicted_instead, key=lambda name: (name not in short, name))
    names = [name.key for name in others if name != outcome.workload]
    if may_hit_any:
        such_as = f", such as those of {join_few_names(names, 'or')}" if names else ""
        return f"{opening} Any pod of lower priority may be hit{such_as}."
    if names:
        return f"{opening} It may also hit {join_few_names(names, 'or')}."
    if other_pods:
        workloads = inflect(len({victim.workload for victim in victims}), "workload", "workloads")
        return f"{opening} It may hit other pods of the same {workloads}."
    return f"{opening} It may spare some of these."
