"""The rows on what the evictions of an Outcome cost."""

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
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import age_of, format_roughly
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.restart_groups import stopped_with
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import PRIORITY
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.outcome import Harm, Loss, Outcome

_MAX_WORKLOADS: Final = 8
"""Maximum number of workloads that a row on evictions names."""


def eviction_rows(
    outcome: Outcome, naming: Naming, label: Label = Label.HARM, *, with_fates: bool = True
) -> Iterator[Row]:
    """Yield who is preempted, who does not come back, and which budgets that breaks."""
    victims = _victims(outcome, naming) if with_fates else _only_victims(outcome, naming)
    for text in (*victims, *_budgets(outcome, naming)):
        yield Row(label, text, is_replayed=True)
    yield from _doubts(outcome, naming)


def rows_beside_table(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield what a table of effects does not say about the preemptions."""
    harm = _of_others(outcome.named_harm, outcome)
    group = group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace)
    for text in filter(None, (*_new_node_waits(harm, outcome), *_lost_work(harm, naming), group)):
        yield Row(Label.PREEMPTION, text, is_replayed=True)
    for text in _budgets(outcome, naming):
        yield Row(Label.PREEMPTION, text, is_detail=True, is_replayed=True)
    yield from _doubts(outcome, naming)


def _only_victims(outcome: Outcome, naming: Naming) -> Iterator[str]:
    if outcome.victims:
        yield all_victims(outcome, naming)


def _doubts(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    if outcome.victims and not naming.cluster.snapshot.read(PodDisruptionBudget):
        yield Row(Label.UNSURE, "disruption budgets were not read")
    if not all(each.is_known for each in outcome.named_returns.losses):
        yield Row(Label.UNSURE, "whether the evicted pods come back was not checked")


def priority_rows(outcome: Outcome, naming: Naming) -> Iterator[Row]:
    """Yield the priority of the preempted pods, if it is known."""
    harm = outcome.harm
    if harm.losses and PRIORITY not in naming.cluster.snapshot.unknown_fields_in(Pod):
        have = inflect(harm.most, "pod has", "pods have")
        at_most = " at most" if harm.priorities[1:] else ""
        text = f"the evicted {have} priority {harm.priorities[-1]}{at_most}"
        yield Row(Label.PREEMPTION, text, is_replayed=True)


def all_victims(outcome: Outcome, naming: Naming) -> str:
    """Return who is preempted in one phrase, such as "evicts 5 pods of a, b and c"."""
    return f"evicts {describe_victims(outcome.named_harm, naming, varies=outcome.has_range)}"


def describe_victims(harm: Harm, naming: Naming, *, varies: bool = False) -> str:
    """Return words such as "5 pods of a, b and c"."""
    if len(harm.losses) == 1:
        return _pods_lost(harm.losses[0], naming)
    workloads = describe_workloads([each.workload for each in harm.losses], naming)
    if varies:  # each run evicts pods of only some of these workloads
        return f"{_count(harm)}, which timing chooses among those of {workloads}"
    return f"{_count(harm)} of {workloads}"


def _of_others(harm: Harm, outcome: Outcome) -> Harm:
    """Return the harm without the workload's own old pods, which its rollout replaces anyway."""
    others = tuple(each for each in harm.losses if each.workload != outcome.workload)
    if outcome.drain or not outcome.replaces_pods or others == harm.losses:
        return harm
    (own,) = (each for each in harm.losses if each not in others)
    return replace(
        harm,
        losses=others,
        fewest=max(harm.fewest - own.most, sum(each.fewest for each in others)),
        most=min(harm.most - own.fewest, sum(each.most for each in others)),
    )


def _victims(outcome: Outcome, naming: Naming) -> Iterator[str]:
    if not outcome.named_harm.losses:  # the victims may only get a node in the meantime
        return
    harm = _of_others(outcome.named_harm, outcome)
    returns = _of_others(outcome.named_returns, outcome)
    if len(harm.losses) > MAX_NAMES_LISTED or returns != harm:
        if harm.losses:
            yield f"evicts {describe_victims(harm, naming, varies=outcome.has_range)}"
        yield from _fates(returns, harm, naming)
    else:
        yield from (f"evicts {_pods_lost(each, naming)}{_fate(each)}" for each in harm.losses)
        if sum(each.most for each in harm.losses) > harm.most:
            yield f"evicts {_count(harm)} in all, and timing decides which"
    yield from _new_node_waits(harm, outcome)
    yield from _lost_work(harm, naming)
    for own in (each for each in outcome.named_harm.losses if each not in harm.losses):
        count = format_range(own.fewest, own.most)
        yield f"evicts {count} of its own old pods, which the rollout replaces anyway"
    if outcome.cascades:
        yield "evicted pods preempt others in turn"
    if outcome.has_range and harm.may_hit_any:
        yield "may evict any pod of lower priority instead"
    elif others := outcome.also_at_risk:
        yield (
            f"may evict {join_few_names([_pods_of(each, naming) for each in others], 'or')} instead"
        )
    if clause := group_clause(outcome.victims, naming.cluster.snapshot, naming.namespace):
        yield clause


def _fate(lost: Loss) -> str:
    """Return the end of a row on one workload's evictions; empty if the pods come back."""
    if lost.workload.kind == BARE_POD:
        return ", which has no controller and would not come back"
    if lost.were_pending:
        return f" after {inflect(lost.most, 'it has', 'they have')} started"
    if lost.fewest_pending >= lost.of:
        return ", which ends with no running pod"
    if lost.most_pending and lost.of == 1:
        return ", which may end with no running pod"
    if lost.most_pending:
        count = format_range(lost.fewest_pending, lost.most_pending)
        return f", and {count} would stay Pending"
    return ""


def _fates(harm: Harm, named: Harm, naming: Naming) -> Iterator[str]:
    """Yield who does not come back, for evictions that one row has summed up."""
    if bare := harm.bare_pods:
        have = inflect(len(bare), "has", "have")
        yield f"{naming.names(bare)} {have} no controller, and would not come back"
    owned = [each for each in harm.losses if each.workload.kind != BARE_POD and each.most_pending]
    owned = [each for each in owned if not each.were_pending]
    if down := [each.workload for each in owned if each.fewest_pending >= each.of]:
        names = describe_workloads(down, naming)
        yield f"{names} {inflect(len(down), 'ends', 'end')} with no running pod"
    others = [each for each in owned if each.workload not in down]
    if len(others) <= MAX_NAMES_LISTED:
        yield from (_stays_pending(each, naming) for each in others)
    else:
        most = harm.of_controllers[1]
        only = [
            each.workload for each in named.losses if each.most_pending and not named.losses[1:]
        ]
        such_as = f", such as one of {describe_workloads(only, naming)}" if only else ""
        yield f"leaves up to {format_count(most, 'evicted pod')} without a node{such_as}"


def _new_node_waits(harm: Harm, outcome: Outcome) -> Iterator[str]:
    """Yield that the evicted pods do not come back on the present nodes."""
    if harm.losses and (autoscalers := join_all(outcome.awaited_autoscalers)):
        wait = inflect(harm.most, "the evicted pod waits", "evicted pods wait")
        yield f"{wait} until {autoscalers} has added a node"


def _lost_work(harm: Harm, naming: Naming) -> Iterator[str]:
    """Yield how long the oldest evicted pod of a Job has run."""
    pods = (naming.cluster.snapshot.get(Pod, key) for each in harm.losses for key in each.pods)
    if work := max((work_seconds(pod, naming.cluster) for pod in pods if pod), default=0):
        loses = inflect(harm.most, "the evicted pod loses", "evicted pods lose up to")
        yield f"{loses} {format_roughly(work)} of work"


def _stays_pending(lost: Loss, naming: Naming) -> str:
    count = format_range(lost.fewest_pending, lost.most_pending)
    if lost.of == 1:
        return f"{workload_in_words(lost.workload, naming)} may end with no running pod"
    return f"{workload_in_words(lost.workload, naming)} ends with {count} of {lost.of} pods Pending"


def _budgets(outcome: Outcome, naming: Naming) -> Iterator[str]:
    harm = outcome.harm
    if broken := [*map(naming.name, harm.broken_budgets)]:
        yield f"breaks {noun_and_names('PodDisruptionBudget', broken)}"
    if at_risk := [*map(naming.name, harm.budgets_at_risk)]:
        yield f"may break {noun_and_names('PodDisruptionBudget', at_risk)}"


def _count(harm: Harm) -> str:
    return format_range(harm.fewest, harm.most, format_count(harm.most, "pod"))


def _pods_lost(lost: Loss, naming: Naming) -> str:
    """Return words such as "pod low", or "2 of the 6 pods of Deployment scorer"."""
    perhaps = "" if lost.fewest else "perhaps "
    workload = workload_in_words(lost.workload, naming)
    if lost.workload.kind == BARE_POD:
        return f"{perhaps}{workload}"
    if lost.of == 1:
        return f"{perhaps}the only pod of {workload}"
    if lost.fewest == lost.of:
        return f"{inflect(lost.of - 1, 'both', f'all {lost.of}')} pods of {workload}"
    return f"{format_range(lost.fewest, lost.most)} of the {lost.of} pods of {workload}"


def workload_in_words(name: ObjectName, naming: Naming) -> str:
    """Return words such as "Deployment web", or "pod low" for a pod without a controller."""
    kind = "pod" if name.kind == BARE_POD else name.kind
    return f"{kind} {naming.name(f'{name.namespace}/{name.name}')}"


def describe_workloads(names: Sequence[ObjectName], naming: Naming) -> str:
    """Name up to eight workloads. Only a single one has its kind."""
    if len(names) == 1:
        return workload_in_words(names[0], naming)
    listed = [naming.name(f"{each.namespace}/{each.name}") for each in names]
    if len(listed) > _MAX_WORKLOADS:
        listed[_MAX_WORKLOADS - 1 :] = [f"{len(listed) - _MAX_WORKLOADS + 1} other workloads"]
    return join_all(listed)


def _pods_of(name: ObjectName, naming: Naming) -> str:
    workload = workload_in_words(name, naming)
    return workload if name.kind == BARE_POD else f"pods of {workload}"


def work_seconds(pod: Pod, cluster: ClusterView) -> int:
    """Return the work that is lost if the pod stops: the age of a Job's pod, and otherwise 0."""
    is_job = workload_kind(pod.metadata.controller).runs_to_completion
    return age_of(pod.status.start_time if is_job else None, cluster.calendar) or 0


def group_clause(keys: Sequence[str], snapshot: Snapshot, namespace: str = "") -> str:
    """Return how deleting pods affects others, as in "also stops a/b of the same group", or ""."""
    others = stopped_with(keys, snapshot)
    placed = [key for key in others if snapshot.all(Pod)[key].spec.node_name]
    verb = "also stops" if all(others[key] for key in placed) else "may also stop"
    names = [relative_name(key, namespace) for key in placed]
    if len(names) > MAX_NAMES_LISTED:
        names = [*names[:2], f"{len(names) - 2} more"]
    return f"{verb} {join_names(names)} of the same group" if placed else ""
