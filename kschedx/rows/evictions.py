"""Puts into words what preemption costs in a simulation: who is evicted, and who does not return.

A fix such as a higher priority may work, but "evicts 2 of the 6 pods of Deployment scorer, and 1
would stay Pending". Each workload gets one such line, and chance gets one for all of them. The
simulation's `Outcome` has the facts as a `Harm`, with one `Loss` for each workload. Several orders
of events are simulated, so the numbers range from `fewest` to `most`.

A loss's `of` is the number of the workload's pods that had a node, and `fewest_pending` to
`most_pending` of the evicted ones get none again. `harm_to_name` is the harm whose victims the
answer names. An outcome `has_varying_victims` if its victims depend on the order of events.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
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
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.outcome import Harm, Loss, Outcome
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
    harm = _without_own_pods(outcome.harm_to_name, outcome)
    restart_group = restart_group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace)
    for text in filter(
        None,
        (
            *_describe_wait_for_node(harm, outcome),
            *_describe_lost_work(harm, naming),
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
    cascade = _CASCADE if outcome.cascades else ""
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
    if not all(loss.is_known for loss in outcome.harm_for_returning_pods.losses):
        yield Row(Label.UNSURE, "whether the evicted pods come back was not checked")


def priority_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the priority of the preempted pods, if it is known."""
    harm = outcome.harm
    if harm.losses and PRIORITY not in naming.cluster.snapshot.unknown_fields_in(Pod):
        have = inflect(harm.most, "pod has", "pods have")
        at_most = " at most" if len(harm.priorities) > 1 else ""
        text = f"the evicted {have} priority {harm.priorities[-1]}{at_most}"
        yield Row(Label.PREEMPTION, text, is_from_simulation=True)


def all_victims(outcome: Outcome, naming: Naming) -> str:
    """Return who is preempted in one phrase, such as "evicts 5 pods of a, b and c"."""
    victims = describe_victims(outcome.harm_to_name, naming, varies=outcome.has_varying_victims)
    return f"evicts {victims}"


def describe_victims(harm: Harm, naming: Naming, *, varies: bool = False) -> str:
    """Return words such as "5 pods of a, b and c".

    `varies` says whether the victims depend on the order of events.
    """
    if len(harm.losses) == 1:
        return _describe_lost_pods(harm.losses[0], naming)
    workloads = describe_workloads([loss.workload for loss in harm.losses], naming)
    if varies:  # each run evicts pods of only some of these workloads
        return f"{_format_victim_count(harm)} from among {workloads}"
    return f"{_format_victim_count(harm)} of {workloads}"


def _without_own_pods(harm: Harm, outcome: Outcome) -> Harm:
    """Return the harm without the workload's own old pods, which its rollout replaces anyway."""
    others = tuple(loss for loss in harm.losses if loss.workload != outcome.workload)
    if outcome.drain or others == harm.losses:
        return harm
    (own_loss,) = (loss for loss in harm.losses if loss not in others)
    # A Pending pod of the old template may get a node just before a new pod takes its place.
    if not (outcome.replaces_pods or own_loss.were_pending):
        return harm
    # The totals for each order of events are gone, so take the tighter of two bounds.
    return replace(
        harm,
        losses=others,
        fewest=max(harm.fewest - own_loss.most, sum(loss.fewest for loss in others)),
        most=min(harm.most - own_loss.fewest, sum(loss.most for loss in others)),
    )


def _victims_and_fates(outcome: Outcome, naming: Naming) -> Iterator[str]:
    """Yield a text on each workload that loses pods, the worst first, and then all that follows."""
    all_harm = outcome.harm_for_returning_pods
    if not all_harm.losses:
        return
    harm = _without_own_pods(all_harm, outcome)
    effects = {effect.workload: effect for effect in outcome.effects}
    losses = sorted(harm.losses, key=_severity, reverse=True)
    shown = losses if len(losses) <= _MAX_LINES else losses[: _MAX_LINES - 1]
    for loss in shown:
        yield _describe_eviction(loss, naming) + _describe_fate(loss, effects.get(loss.workload))
    if others := losses[len(shown) :]:
        yield _describe_other_losses(others, naming)
    yield from _describe_wait_for_node(harm, outcome)
    yield from _describe_lost_work(harm, naming)
    for loss in all_harm.losses:
        if loss not in harm.losses and not loss.were_pending:
            count = format_range(loss.fewest, loss.most)
            yield f"evicts {count} of its own old pods, which the rollout replaces anyway"
    if outcome.cascades:
        yield _CASCADE
    yield from _describe_chance(harm, outcome, naming)
    if clause := restart_group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace):
        yield clause


def _severity(loss: Loss) -> tuple[bool, ...]:
    """Return a sort key that is highest for a workload that surely stays down."""
    is_permanent = bool(loss.most_pending) and not loss.were_pending
    return (
        is_permanent and loss.most_pending >= loss.of,
        is_permanent,
        bool(loss.fewest_pending),
        loss.most >= loss.of,
        bool(loss.fewest),
    )


def _describe_eviction(loss: Loss, naming: Naming) -> str:
    """Return how many pods a workload loses. If some order of events spares it, the most."""
    if loss.fewest:
        return f"evicts {_describe_lost_pods(loss, naming)}"
    return f"may evict {_describe_lost_pods(replace(loss, fewest=loss.most), naming)}"


def _describe_fate(loss: Loss, effect: Effect | None) -> str:
    """Return the end of a text on one workload's evictions, which says whether it comes back."""
    if loss.workload.kind == BARE_POD:
        return ", which has no controller and would not come back"
    if effect and effect.failure_reason:
        # After "may evict", the sentence is about the worst case already.
        verb = "fails" if loss.fewest_pending or not loss.fewest else "may fail"
        return f", and the {loss.workload.kind} {verb} for good: {effect.failure_reason}"
    if loss.were_pending:
        return f" after {inflect(loss.most, 'it has', 'they have')} started"
    if loss.most_pending >= loss.of and (loss.fewest_pending >= loss.of or loss.of == 1):
        # After "may evict", the sentence is about the worst case already.
        is_certain = loss.fewest_pending or not loss.fewest
        return f", which {'ends' if is_certain else 'may end'} with no running pod"
    if loss.most_pending:
        fewest = loss.fewest_pending if loss.fewest else loss.most_pending
        return f", and {format_range(fewest, loss.most_pending)} would stay Pending"
    if not loss.is_known:
        return ""
    if effect and effect.has_outage and effect.down_seconds:
        verb = "may be" if loss.fewest and effect.lowest.max else "is"
        return f", which {verb} down for about {format_rounded(effect.down_seconds)}"
    return f", and {inflect(loss.most, 'it comes', 'they come')} back"


def _describe_other_losses(losses: Sequence[Loss], naming: Naming) -> str:
    """Return one text on the workloads that get no line of their own."""
    verb = "evicts" if all(loss.fewest for loss in losses) else "may evict"
    names = describe_workloads([loss.workload for loss in losses], naming)
    text = f"{verb} pods of {len(losses)} more workloads: {names}"
    if short := sum(bool(loss.most_pending) for loss in losses):
        return f"{text}. {short} of them may end with fewer pods"
    return f"{text}. They come back" if all(loss.is_known for loss in losses) else text


def _describe_chance(harm: Harm, outcome: Outcome, naming: Naming) -> Iterator[str]:
    """Yield at most one text on how the victims depend on chance."""
    named = {loss.workload for loss in outcome.harm_for_returning_pods.losses}
    at_risk = [name for name in outcome.evicted_instead if name not in named]
    others = join_few_names([_describe_pods_of(name, naming) for name in at_risk], "or")
    if outcome.has_varying_victims and harm.may_hit_any:
        others = "any pod of lower priority"
    # The line on the remaining workloads has no numbers, so the others do not add up to the total.
    hides_total = len(harm.losses) > _MAX_LINES and harm.fewest < harm.most
    if hides_total or sum(loss.most for loss in harm.losses) > harm.most:
        text = f"timing decides which: {_format_victim_count(harm)} in all"
        yield f"{text}, and it may pick {others} instead" if others else text
    elif others:
        yield f"timing may pick {others} instead"


def _describe_wait_for_node(harm: Harm, outcome: Outcome) -> Iterator[str]:
    """Yield a text if the evicted pods come back only once an autoscaler has added a node."""
    if harm.losses and (autoscalers := join_all(outcome.awaited_autoscalers)):
        wait = inflect(harm.most, "the evicted pod waits", "evicted pods wait")
        yield f"{wait} until {autoscalers} has added a node"


def _describe_lost_work(harm: Harm, naming: Naming) -> Iterator[str]:
    """Yield how long the oldest evicted pod of a Job has run."""
    pods = (naming.cluster.snapshot.get(Pod, key) for loss in harm.losses for key in loss.pods)
    if seconds := max((work_seconds(pod, naming.cluster) for pod in pods if pod), default=0):
        loses = inflect(harm.most, "the evicted pod loses", "evicted pods lose up to")
        yield f"{loses} {format_roughly(seconds)} of work"


def _describe_budgets(outcome: Outcome, naming: Naming) -> Iterator[str]:
    harm = outcome.harm
    if broken := [*map(naming.short_name, harm.broken_budgets)]:
        yield f"breaks {noun_and_names('PodDisruptionBudget', broken)}"
    if at_risk := [*map(naming.short_name, harm.budgets_at_risk)]:
        yield f"may break {noun_and_names('PodDisruptionBudget', at_risk)}"


def _format_victim_count(harm: Harm) -> str:
    return format_range(harm.fewest, harm.most, format_count(harm.most, "pod"))


def _describe_lost_pods(loss: Loss, naming: Naming) -> str:
    """Return words such as "pod low", or "2 of the 6 pods of Deployment scorer"."""
    perhaps = "" if loss.fewest else "perhaps "
    workload = workload_in_words(loss.workload, naming)
    if loss.workload.kind == BARE_POD:
        return f"{perhaps}{workload}"
    if loss.were_pending:  # `of` leaves out its other Pending pods
        pods = format_range(loss.fewest, loss.most, format_count(loss.most, "Pending pod"))
        return f"{pods} of {workload}"
    if loss.of == 1:
        return f"{perhaps}the only pod of {workload}"
    if loss.fewest == loss.of:
        quantifier = inflect(loss.of - 1, "both", f"all {loss.of}")  # "both" for two pods
        return f"{quantifier} pods of {workload}"
    return f"{format_range(loss.fewest, loss.most)} of the {loss.of} pods of {workload}"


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
