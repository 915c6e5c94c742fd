"""Puts into words what preemption costs in a simulation: who is evicted, and who does not return.

A fix such as a higher priority may work, but "evicts 2 of the 6 pods of Deployment scorer, and 1
would stay Pending". Each workload gets one such line, and chance gets one for all of them. Several
orders of events are simulated, so the numbers are ranges. `lost` is the victims of one workload.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.words import (
    MAX_NAMES_LISTED,
    format_count,
    format_range,
    inflect,
    join_all,
    join_few_names,
    join_names,
    noun_and_names,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import age_of, format_roughly, format_rounded
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.restart_groups import pods_stopped_with
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import PRIORITY
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import VictimsByOrder
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row

_MAX_LINES: Final = 4
"""Maximum number of lines on the workloads that lose pods."""
_MAX_WORKLOADS: Final = 8
"""Maximum number of workloads that a row on evictions names."""
_CASCADE: Final = "evicted pods preempt others in turn"


def eviction_rows(
    outcome: Outcome, naming: Naming, label: Label = Label.HARM, *, with_fates: bool = True
) -> Iterator[Row]:
    """Yield who is preempted, who does not come back, and which disruption budgets that breaks.

    Without `with_fates`, the victims get one short row that does not say what becomes of them.
    """
    describe = _victims_and_fates if with_fates else _only_victims
    victims = describe(outcome, naming)
    for text in (*victims, *_describe_budgets(outcome, naming)):
        yield Row(label, text, is_from_simulation=True)
    yield from _doubt_rows(outcome, naming)


def rows_beside_table(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the rows on preemption for an answer whose table already lists the harmed workloads."""
    victims = _without_own_pods(_victims_to_name(outcome), outcome)
    restart_group = restart_group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace)
    for text in filter(
        None,
        (
            *_describe_wait_for_node(victims, outcome),
            *_describe_lost_work(victims, naming),
            restart_group,
        ),
    ):
        yield Row(Label.PREEMPTION, text, is_from_simulation=True)
    for text in _describe_budgets(outcome, naming):
        yield Row(Label.PREEMPTION, text, is_detail=True, is_from_simulation=True)
    yield from _doubt_rows(outcome, naming)


def victim_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the `eviction_rows` that a table of the evicted pods makes needless."""
    beside_table = {row.text for row in rows_beside_victims(outcome, naming)}
    return (row for row in eviction_rows(outcome, naming) if row.text not in beside_table)


def rows_beside_victims(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the rows on preemption for an answer whose table already lists the evicted pods."""
    cascade = _CASCADE if outcome.preemptions.cascades else ""
    restart_group = restart_group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace)
    for text in filter(None, (cascade, restart_group, *_describe_budgets(outcome, naming))):
        yield Row(Label.PREEMPTION, text, is_from_simulation=True)
    yield from _doubt_rows(outcome, naming)


def _only_victims(outcome: Outcome, naming: Naming) -> Iterator[str]:
    if outcome.victims:
        yield all_victims(outcome, naming)


def _doubt_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the rows on what could not be checked about the evictions."""
    if outcome.victims and not naming.cluster.snapshot.was_read(PodDisruptionBudget):
        yield Row(Label.UNSURE, "disruption budgets were not read")
    if not _victims_for_fates(outcome).are_returns_known:
        yield Row(Label.UNSURE, "whether the evicted pods come back was not checked")


def priority_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the priority of the preempted pods, if it is known."""
    victims = outcome.preemptions.victims_by_order
    if victims.pods and PRIORITY not in naming.cluster.snapshot.coverage.unknown_fields_in(Pod):
        priorities = {lost.highest_priority for lost in victims.by_workload().values()}
        have = inflect(victims.count.max, "pod has", "pods have")
        at_most = " at most" if len(priorities) > 1 else ""
        text = f"the evicted {have} priority {max(priorities)}{at_most}"
        yield Row(Label.PREEMPTION, text, is_from_simulation=True)


def all_victims(outcome: Outcome, naming: Naming) -> str:
    """Return who is preempted in one phrase, such as "evicts 5 pods of a, b and c"."""
    victims = describe_victims(
        _victims_to_name(outcome), naming, varies=outcome.preemptions.has_varying_victims
    )
    return f"evicts {victims}"


def describe_victims(victims: VictimsByOrder, naming: Naming, *, varies: bool = False) -> str:
    """Return words such as "5 pods of a, b and c".

    `varies` says whether the victims depend on the order of events.
    """
    workloads = list(victims.by_workload())
    if len(workloads) == 1:
        return _describe_lost_pods(victims, victims.count, naming)
    names = describe_workloads(workloads, naming)
    if varies:  # each run evicts pods of only some of these workloads
        return f"{_format_victim_count(victims)} from among {names}"
    return f"{_format_victim_count(victims)} of {names}"


def _victims_to_name(outcome: Outcome) -> VictimsByOrder:
    """Return the victims that an answer names.

    If there is always a single victim, it is that of the outcome's own order of events, and
    `evicted_instead` has the alternatives.
    """
    if outcome.preemptions.has_varying_victims:
        return outcome.preemptions.victims_by_order
    return VictimsByOrder((outcome.preemptions.pods,))


def _victims_for_fates(outcome: Outcome) -> VictimsByOrder:
    """Return `_victims_to_name`, or all victims if chance decides how many get a node again."""
    victims = outcome.preemptions.victims_by_order
    pending = victims.left_pending
    return victims if pending.min < pending.max else _victims_to_name(outcome)


def _without_own_pods(victims: VictimsByOrder, outcome: Outcome) -> VictimsByOrder:
    """Leave out the workload's own old pods, which its rollout replaces anyway."""
    own = victims.only(lambda pod: pod.workload == outcome.workload)
    # A Pending pod of the old template may get a node just before a new pod takes its place.
    if outcome.drain or not (outcome.replaces_pods or own.were_pending):
        return victims
    return victims.only(lambda pod: pod.workload != outcome.workload)


def _victims_and_fates(outcome: Outcome, naming: Naming) -> Iterator[str]:
    """Yield a text on each workload that loses pods, the worst first, and then all that follows."""
    with_own = _victims_for_fates(outcome)
    if not with_own.pods:
        return
    victims = _without_own_pods(with_own, outcome)
    by_workload = victims.by_workload()
    effects = {effect.workload: effect for effect in outcome.effects}
    names = sorted(by_workload, key=lambda name: _severity(by_workload[name]), reverse=True)
    shown = names if len(names) <= _MAX_LINES else names[: _MAX_LINES - 1]
    for name in shown:
        lost = by_workload[name]
        yield _describe_eviction(lost, naming) + _describe_fate(name, lost, effects.get(name))
    if others := names[len(shown) :]:
        yield _describe_other_losses({name: by_workload[name] for name in others}, naming)
    yield from _describe_wait_for_node(victims, outcome)
    yield from _describe_lost_work(victims, naming)
    own = with_own.only(lambda pod: pod.workload not in by_workload)
    if not own.were_pending:
        count = format_range(own.count.min, own.count.max)
        yield f"evicts {count} of its own old pods, which the rollout replaces anyway"
    if outcome.preemptions.cascades:
        yield _CASCADE
    yield from _describe_chance(victims, outcome, naming)
    if clause := restart_group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace):
        yield clause


def _severity(lost: VictimsByOrder) -> tuple[bool, ...]:
    """Return a sort key that is highest for a workload that surely stays down."""
    is_permanent = bool(lost.left_pending.max) and not lost.were_pending
    return (
        is_permanent and lost.left_pending.max >= lost.workload_size,
        is_permanent,
        bool(lost.left_pending.min),
        lost.count.max >= lost.workload_size,
        bool(lost.count.min),
    )


def _describe_eviction(lost: VictimsByOrder, naming: Naming) -> str:
    """Return how many pods a workload loses. If some order of events spares it, the most."""
    if lost.count.min:
        return f"evicts {_describe_lost_pods(lost, lost.count, naming)}"
    return f"may evict {_describe_lost_pods(lost, Range.of(lost.count.max), naming)}"


def _describe_fate(workload: ObjectName, lost: VictimsByOrder, effect: Effect | None) -> str:
    """Return the end of a text on one workload's evictions, which says whether it comes back."""
    count = lost.count
    pending = lost.left_pending
    size = lost.workload_size
    # After "may evict", the sentence is about the worst case already.
    is_certain = pending.min or not count.min
    if workload.kind == BARE_POD:
        return ", which has no controller and would not come back"
    if effect and effect.failure_reason:
        verb = "fails" if is_certain else "may fail"
        return f", and the {workload.kind} {verb} for good: {effect.failure_reason}"
    if lost.were_pending:
        return f" after {inflect(count.max, 'it has', 'they have')} started"
    if pending.max >= size and (pending.min >= size or size == 1):
        return f", which {'ends' if is_certain else 'may end'} with no running pod"
    if pending.max:
        fewest = pending.min if count.min else pending.max
        return f", and {format_range(fewest, pending.max)} would stay Pending"
    if not lost.are_returns_known:
        return ""
    if effect and effect.has_outage and effect.down_seconds:
        verb = "may be" if count.min and effect.lowest.max else "is"
        return f", which {verb} down for about {format_rounded(effect.down_seconds)}"
    return f", and {inflect(count.max, 'it comes', 'they come')} back"


def _describe_other_losses(by_workload: Mapping[ObjectName, VictimsByOrder], naming: Naming) -> str:
    """Return one text on the workloads that get no line of their own."""
    losses = by_workload.values()
    verb = "evicts" if all(lost.count.min for lost in losses) else "may evict"
    names = describe_workloads(list(by_workload), naming)
    text = f"{verb} pods of {len(losses)} more workloads: {names}"
    if short := sum(bool(lost.left_pending.max) for lost in losses):
        return f"{text}. {short} of them may end with fewer pods"
    return f"{text}. They come back" if all(lost.are_returns_known for lost in losses) else text


def _describe_chance(victims: VictimsByOrder, outcome: Outcome, naming: Naming) -> Iterator[str]:
    """Yield at most one text on how the victims depend on chance."""
    named = _victims_for_fates(outcome).by_workload()
    at_risk = [name for name in outcome.preemptions.evicted_instead if name not in named]
    others = join_few_names([_describe_pods_of(name, naming) for name in at_risk], "or")
    if outcome.preemptions.has_varying_victims and outcome.preemptions.may_hit_any:
        others = "any pod of lower priority"
    losses = victims.by_workload().values()
    total = victims.count
    # The line on the remaining workloads has no numbers, so the others do not add up to the total.
    hides_total = len(losses) > _MAX_LINES and total.min < total.max
    if hides_total or sum(lost.count.max for lost in losses) > total.max:
        text = f"timing decides which: {_format_victim_count(victims)} in all"
        yield f"{text}, and it may pick {others} instead" if others else text
    elif others:
        yield f"timing may pick {others} instead"


def _describe_wait_for_node(victims: VictimsByOrder, outcome: Outcome) -> Iterator[str]:
    """Yield a text if the evicted pods come back only once an autoscaler has added a node."""
    autoscalers = {pod.awaited_autoscaler for pod in outcome.preemptions.pods} - {""}
    if victims.pods and autoscalers:
        wait = inflect(victims.count.max, "the evicted pod waits", "evicted pods wait")
        yield f"{wait} until {join_all(sorted(autoscalers))} has added a node"


def _describe_lost_work(victims: VictimsByOrder, naming: Naming) -> Iterator[str]:
    """Yield how long the oldest evicted pod of a Job has run."""
    pods = (naming.cluster.snapshot.get(Pod, key) for key in {pod.key for pod in victims.pods})
    if seconds := max((work_seconds(pod, naming.cluster) for pod in pods if pod), default=0):
        loses = inflect(victims.count.max, "the evicted pod loses", "evicted pods lose up to")
        yield f"{loses} {format_roughly(seconds)} of work"


def _describe_budgets(outcome: Outcome, naming: Naming) -> Iterator[str]:
    if broken := [*map(naming.short_name, outcome.preemptions.always_broken_budgets)]:
        yield f"breaks {noun_and_names('PodDisruptionBudget', broken)}"
    if at_risk := [*map(naming.short_name, outcome.preemptions.budgets_at_risk)]:
        yield f"may break {noun_and_names('PodDisruptionBudget', at_risk)}"


def _format_victim_count(victims: VictimsByOrder) -> str:
    count = victims.count
    return format_range(count.min, count.max, format_count(count.max, "pod"))


def _describe_lost_pods(lost: VictimsByOrder, count: Range, naming: Naming) -> str:
    """Return words such as "pod low", or "2 of the 6 pods of Deployment scorer"."""
    name = lost.pods[0].workload
    size = lost.workload_size
    perhaps = "" if count.min else "perhaps "
    workload = workload_in_words(name, naming)
    if name.kind == BARE_POD:
        return f"{perhaps}{workload}"
    if lost.were_pending:  # `size` leaves out its other Pending pods
        pods = format_range(count.min, count.max, format_count(count.max, "Pending pod"))
        return f"{pods} of {workload}"
    if size == 1:
        return f"{perhaps}the only pod of {workload}"
    if count.min == size:
        quantifier = inflect(size - 1, "both", f"all {size}")  # "both" for two pods
        return f"{quantifier} pods of {workload}"
    return f"{format_range(count.min, count.max)} of the {size} pods of {workload}"


def workload_in_words(name: ObjectName, naming: Naming) -> str:
    """Return words such as "Deployment web", or "pod low" for a pod without a controller."""
    kind = "pod" if name.kind == BARE_POD else name.kind
    return f"{kind} {naming.short_name(f'{name.namespace}/{name.name}')}"


def describe_workloads(workloads: Sequence[ObjectName], naming: Naming) -> str:
    """List up to eight workloads by name. A single one also gets its kind: "Deployment web"."""
    if len(workloads) == 1:
        return workload_in_words(workloads[0], naming)
    names = [naming.short_name(f"{workload.namespace}/{workload.name}") for workload in workloads]
    if len(names) > _MAX_WORKLOADS:
        shown = names[: _MAX_WORKLOADS - 1]
        names = [*shown, f"{len(names) - len(shown)} other workloads"]
    return join_all(names)


def _describe_pods_of(name: ObjectName, naming: Naming) -> str:
    workload = workload_in_words(name, naming)
    return workload if name.kind == BARE_POD else f"pods of {workload}"


def work_seconds(pod: Pod, cluster: ClusterView) -> int:
    """Return the work that is lost if the pod stops: the age of a Job's pod, and otherwise 0."""
    is_job = workload_kind(pod.metadata.controller).runs_to_completion
    return age_of(pod.status.start_time if is_job else None, cluster.calendar) or 0


def restart_group_clause(keys: Sequence[str], snapshot: Snapshot, namespace: str = "") -> str:
    """Return words such as "also stops a/b of the same group"; empty if no other pod stops.

    Some controllers, such as LeaderWorkerSet, restart a whole group if one of its pods is deleted.
    `keys` names the deleted pods, and `namespace` is left out of the names in the result.
    """
    is_certain_by_key = pods_stopped_with(keys, snapshot)
    placed = [key for key in is_certain_by_key if snapshot.all(Pod)[key].spec.node_name]
    if not placed:
        return ""
    verb = "also stops" if all(is_certain_by_key[key] for key in placed) else "may also stop"
    names = [relative_name(key, namespace) for key in placed]
    if len(names) > MAX_NAMES_LISTED:
        names = [*names[:2], f"{len(names) - 2} more"]
    return f"{verb} {join_names(names)} of the same group"
