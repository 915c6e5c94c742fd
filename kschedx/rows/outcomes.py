"""Puts into words how far a workload gets in a simulation, for example after a proposed fix.

The results are clauses such as "all 5 waiting pods are scheduled" or "Karpenter adds 2 nodes".
Several orders of events are simulated. An `Outcome` is the worst of them and `outcome.best_case`
the best, so numbers may become ranges. Its `waiting` counts the pods that need a node, and `placed`
those that get one. `stop` says what stops the remaining pods, `replaces_pods` whether it takes a
rollout, and `others_placed` has the waiting pods of other workloads that get a new or changed node.
"""

from kschedx.base.words import format_count, format_range, inflect, join_names
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.simulate.effect import Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.naming import Naming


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
