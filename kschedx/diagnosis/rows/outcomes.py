"""How far a workload gets in a simulation, in words."""

from typing import Self

from kschedx.base.published import Hidden
from kschedx.base.record import Record
from kschedx.base.words import format_count, format_range, inflect, join_names
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import workload_kind
from kschedx.replay.simulate.outcome import Outcome, Stop, StopCode


def both_or_all(count: int) -> str:
    """Return "both", or words such as "all 3"."""
    return inflect(count - 1, "both", f"all {count}")


def scheduled_pods(outcome: Outcome) -> str:
    """Return how many of the waiting pods get a node, as in "all 5 waiting pods are scheduled"."""
    fewest = outcome.placed
    most = outcome.best.placed
    waiting = outcome.waiting
    if waiting <= 1:
        return "the pod is scheduled" if fewest else "the pod may be scheduled"
    if fewest == waiting:
        return f"{both_or_all(waiting)} waiting pods are scheduled"
    count = f"only {most}" if fewest == most else format_range(fewest, most)
    return f"{count} of the {waiting} waiting pods {inflect(most, 'is', 'are')} scheduled"


def growth(outcome: Outcome) -> str:
    """Return words such as "Karpenter adds 2 nodes"; empty if no autoscaler adds any."""
    fewest, most = sorted((outcome.added_count, outcome.best.added_count))
    names = join_names(sorted({pool.autoscaler for pool in outcome.added_nodes}))
    return f"{names} adds {format_range(fewest, most, format_count(most, 'node'))}" if names else ""


def why_uncertain(outcome: Outcome, naming: Naming) -> str:
    """Return what keeps a workload from its goal in the worst order of events."""
    if outcome.others_placed or outcome.stop is None:
        return f"{naming.pods(outcome.others_placed) or 'another pod'} may take the room first"
    return f"depends on timing: at worst, {describe_stop(outcome.stop, 'a pod')}"


def what_stops_the_rest(outcome: Outcome, naming: Naming) -> str:
    """Return what the workload's other pods run into; empty if that is only more of the same."""
    stop = outcome.stop
    if stop is None or outcome.reaches_goal:
        return ""
    if stop.pod and workload_kind(outcome.workload.kind).has_ordinals:
        return describe_stop(stop, naming.name(stop.pod))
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
    }.get(stop.code, f"the controller waits for {pod} to be Ready")


class Dip(Record):
    """A temporary drop in a workload's number of Ready pods, caused by a fix."""

    workload: str
    """The workload's name in the output, such as "web" or "Deployment prod/web"."""
    before: int
    """Number of Ready pods before the fix."""
    lowest: int
    has_more: Hidden[bool] = False
    """Whether the workload wants more pods than those that are Ready."""
    in_rollout: Hidden[bool] = False
    is_certain: Hidden[bool] = True
    """False if it does not drop in some orders of events."""

    @classmethod
    def of(cls, outcome: Outcome, naming: Naming, baseline: Outcome | None = None) -> Self | None:
        """Return the drop in an outcome, unless it also happens in the `baseline`."""
        before = outcome.ready_before
        lowest = outcome.lowest_ready
        if outcome.drain or lowest >= min(
            before, outcome.wanted, baseline.lowest_ready if baseline else before
        ):
            return None
        name = naming.name(f"{outcome.workload.namespace}/{outcome.workload.name}")
        own = (each.lowest for each in outcome.effects if each.workload == outcome.workload)
        is_certain = all(each.max < before for each in own)
        return cls(name, before, lowest, outcome.wanted > before, outcome.replaces_pods, is_certain)

    @property
    def clause(self) -> str:
        """The drop in words, such as "web drops from 3 to 2 Ready pods until it recovers"."""
        if self.lowest:
            drop = describe_drop(self.before, self.lowest, is_certain=self.is_certain)
            return f"{self.workload} {drop} {self._when}"
        pod = "Ready pod" if self.has_more else "pod"
        pods = inflect(self.before, f"only {pod} restarts", f"{self.before} {pod}s restart")
        return f"{self.workload} {'is' if self.is_certain else 'may be'} down while its {pods}"

    @property
    def row(self) -> Row:
        if not self.lowest:
            return Row(Label.HARM, self.clause)
        verb = "each drop" if self.is_certain else "may each drop"
        drop = f"{verb} from {self.before} to {format_count(self.lowest, 'Ready pod')} {self._when}"
        return Row(Label.HARM, self.clause, of_workload=(self.workload, drop))

    @property
    def _when(self) -> str:
        return "during the rollout" if self.in_rollout else "until it recovers"


def describe_drop(before: int, lowest: int, *, is_certain: bool = True) -> str:
    """Return words such as "drops from 3 to 2 Ready pods"."""
    verb = "drops" if is_certain else "may drop"
    return f"{verb} from {before} to {format_count(lowest, 'Ready pod')}"
