"""Puts into words how far a workload gets in a simulation, for example after a proposed fix.

The results are clauses such as "all 5 waiting pods are scheduled" or "Karpenter adds 2 nodes".
Several orders of events are simulated. An `Outcome` is the worst of them and `outcome.best_case`
the best, so numbers may become ranges. Its `waiting` counts the pods that need a node, and `placed`
those that get one. `stop` says what stops the remaining pods, `replaces_pods` whether it takes a
rollout, and `others_placed` has the waiting pods of other workloads that get a new or changed node.
"""

from collections.abc import Iterator
from typing import Self

from kschedx.base.record import Record
from kschedx.base.words import format_count, format_range, inflect, join_names
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import Outcome, Stop, StopCode
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


def both_or_all(count: int) -> str:
    """Return "both" for a count of two, and otherwise words such as "all 3"."""
    return inflect(count - 1, "both", f"all {count}")


def describe_scheduled_pods(outcome: Outcome, pods: str = "waiting pods") -> str:
    """Return how many of the waiting pods get a node, as in "all 5 waiting pods are scheduled".

    `pods` is the phrase for them.
    """
    fewest = outcome.placed
    most = outcome.best_case.placed
    waiting = outcome.waiting
    if waiting <= 1:
        return "the pod is scheduled" if fewest else "the pod may be scheduled"
    if fewest == waiting:
        return f"{both_or_all(waiting)} {pods} are scheduled"
    count = f"only {most}" if fewest == most else format_range(fewest, most)
    return f"{count} of the {waiting} {pods} {inflect(most, 'is', 'are')} scheduled"


def describe_added_nodes(outcome: Outcome) -> str:
    """Return words such as "Karpenter adds 2 nodes"; empty if no autoscaler adds any."""
    fewest, most = sorted((outcome.added_node_count, outcome.best_case.added_node_count))
    names = join_names(sorted({pool.autoscaler for pool in outcome.added_nodes}))
    return f"{names} adds {format_range(fewest, most, format_count(most, 'node'))}" if names else ""


def why_uncertain(outcome: Outcome, naming: Naming) -> str:
    """Return what keeps a workload from its goal in the worst order of events."""
    if outcome.others_placed or outcome.stop is None:
        rivals = naming.describe_pods(outcome.others_placed) or "another pod"
        return f"{rivals} may take the room first"
    return f"depends on timing: at worst, {describe_stop(outcome.stop, 'a pod')}"


def what_stops_the_rest(outcome: Outcome, naming: Naming) -> str:
    """Return a clause on what stops the workload's remaining pods.

    It is empty if nothing does. It is also empty if some pods got a node and the rest merely find
    none outside a rollout, which the count of scheduled pods already shows.
    """
    stop = outcome.stop
    if stop is None or outcome.reaches_goal:
        return ""
    # A numbered pod, such as db-2 of a StatefulSet, has a name that the user knows.
    if stop.pod and workload_kind(outcome.workload.kind).has_ordinals:
        return describe_stop(stop, naming.short_name(stop.pod))
    if outcome.has_only_start_left:
        return describe_stop(stop, "it" if outcome.waiting == 1 else "a new pod")
    if stop.code is StopCode.NO_NODE and not outcome.nodes:
        return "the pod still fits no node"
    if stop.code is not StopCode.NO_NODE or outcome.replaces_pods:
        return describe_stop(stop, "the next pod")
    return ""


def describe_stop(stop: Stop, pod: str) -> str:
    """Return what stops a workload. `pod` names the pod, such as "the next pod"."""
    return {
        StopCode.NO_NODE: f"{pod} fits no node",
        StopCode.REFUSED: stop.reason,
        StopCode.CANNOT_START: f"{pod} cannot start, as {stop.reason}",
        StopCode.HELD: stop.reason,
        StopCode.STALLED: stop.reason,
    }.get(stop.code) or f"the controller waits for {pod} to be Ready"


class Dip(Record):
    """A temporary drop in a workload's number of Ready pods, caused by a fix."""

    workload: str
    """The workload's name in the output, such as "web" or "Deployment prod/web"."""
    before: int
    """Number of Ready pods before the fix."""
    lowest: int
    wants_more_pods: bool = False
    """Whether the workload wants more pods than those that are Ready."""
    in_rollout: bool = False
    is_certain: bool = True
    """Whether the number drops in every simulated order of events."""
    has_row: bool = True
    """False if the row on a worse loss of the same workload stands for this one too."""

    @classmethod
    def of(cls, outcome: Outcome, naming: Naming, baseline: Outcome | None = None) -> Self | None:
        """Return the drop in an outcome; None if there is none.

        A drop does not count in a drain, if the workload is scaled down that far, or if it goes as
        low in the `baseline`, the outcome without the fix.
        """
        before = outcome.ready_before
        lowest = outcome.lowest_ready
        expected = min(before, outcome.wanted, baseline.lowest_ready if baseline else before)
        if outcome.drain or lowest >= expected:
            return None
        name = naming.short_name(f"{outcome.workload.namespace}/{outcome.workload.name}")
        own_effects = (effect for effect in outcome.effects if effect.workload == outcome.workload)
        return cls(
            name,
            before,
            lowest,
            wants_more_pods=outcome.wanted > before,
            in_rollout=outcome.replaces_pods,
            is_certain=all(effect.lowest.max < before for effect in own_effects),
        )

    @classmethod
    def all_of(cls, outcome: Outcome, naming: Naming, baseline: Outcome | None) -> Iterator[Self]:
        """Yield that drop, and those of the other workloads whose rollouts a fix starts."""
        yield from filter(None, [cls.of(outcome, naming, baseline)])
        for effect in outcome.effects:
            is_other = not (effect.is_change_target or effect.workload == outcome.workload)
            if (
                is_other
                and effect.has_ready_pod_drop
                and not (effect.disruptions or effect.ends_with_fewer_pods)
            ):
                yield cls.in_rollout_of(effect, naming)

    @classmethod
    def in_rollout_of(cls, effect: Effect, naming: Naming) -> Self:
        """Return the drop that a simulated rollout has."""
        return cls(
            naming.short_name(f"{effect.workload.namespace}/{effect.workload.name}"),
            effect.before,
            effect.lowest.min,
            wants_more_pods=effect.wanted > effect.before,
            in_rollout=True,
            is_certain=effect.lowest.max < effect.before,
        )

    @property
    def clause(self) -> str:
        """The drop in words, such as "web drops from 3 to 2 Ready pods until it recovers"."""
        if self.lowest:
            drop = describe_drop(self.before, self.lowest, is_certain=self.is_certain)
            return f"{self.workload} {drop} {self._duration_phrase}"
        pod = "Ready pod" if self.wants_more_pods else "pod"
        pods = inflect(self.before, f"only {pod} restarts", f"{self.before} {pod}s restart")
        return f"{self.workload} {'is' if self.is_certain else 'may be'} down while its {pods}"

    @property
    def row(self) -> Row:
        """The drop as a "Harm" row. Rows on equal drops of several workloads can be merged."""
        if not self.lowest:
            return Row(Label.HARM, self.clause)
        verb = "each drop" if self.is_certain else "may each drop"
        plural_text = (
            f"{verb} from {self.before} to {format_count(self.lowest, 'Ready pod')} "
            f"{self._duration_phrase}"
        )
        return Row(Label.HARM, self.clause, workload_and_plural_text=(self.workload, plural_text))

    @property
    def _duration_phrase(self) -> str:
        return "during the rollout" if self.in_rollout else "until it recovers"


def describe_drop(before: int, lowest: int, *, is_certain: bool = True) -> str:
    """Return words such as "drops from 3 to 2 Ready pods"."""
    verb = "drops" if is_certain else "may drop"
    return f"{verb} from {before} to {format_count(lowest, 'Ready pod')}"
