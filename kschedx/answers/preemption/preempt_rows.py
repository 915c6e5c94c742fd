"""Writes the explanatory lines of `kschedx preempt`.

They say why the pod has no node, which pods it would evict, and what is uncertain. A `Row` is one
labelled line, and a row that is a "detail" is shown only with --details. The victims come from the
"outcome", a simulation of the pod's whole workload, or else from the "dry run", one round of the
scheduler's preemption for the pod alone.
"""

from collections import Counter
from collections.abc import Iterator

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.fixes import Fixes
from kschedx.answers.preemption.results import PreemptionResult
from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names, join_names
from kschedx.diagnosis.diagnoses.scheduler.undecided import quoted_error
from kschedx.diagnosis.remark import ignored_fields_sentence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.output.reports.preempt_dry_run import PreemptionDryRun
from kschedx.output.reports.victim_table import VictimTable, victim_table
from kschedx.output.reports.victims import EvictedPod, HigherPriority
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod, Preemptions
from kschedx.rows.evictions import eviction_rows, rows_beside_victims, victim_rows
from kschedx.rows.outcomes import what_stops_the_rest, why_uncertain
from kschedx.rows.row import Label, Row


class Victims(Record):
    """The pods that are evicted, as the answer shows them."""

    other_rows: tuple[Row, ...]
    """The rows on what else the evictions do."""
    table: VictimTable = VictimTable()


def explanatory_rows(
    result: PreemptionResult, diagnosis: ReportedDiagnosis | None, scope: FixScope
) -> Iterator[Row]:
    """Yield all rows but those on the victims.

    `diagnosis` says why the pod has no node at its own priority. It is None if the pod fits.
    """
    if diagnosis is not None and diagnosis.reason:
        yield from _diagnosis_rows(result, diagnosis)
    own = result.at_priority
    yield from _doubt_rows(own.dry_run, is_simulated=own.outcome is not None)
    if (running_preemption := own.nomination_under_way) is not None:
        victims = scope.describe_pods(victim.pod.key for victim in running_preemption.victims)
        yield Row(Label.PREEMPTION, f"has already evicted {victims}")
    if result.needs_system_class:
        yield Row(Label.PREEMPTION, "possible only with a PriorityClass of the system")
    if result.higher_priority and result.higher_priority.higher_classes:
        classes = join_names(result.higher_priority.higher_classes, "or")
        yield Row(Label.PREEMPTION, f"also possible with {classes}", is_detail=True)


def describe_victims(
    simulated: Outcome | None,
    dry_run: PreemptionDryRun,
    higher: HigherPriority | None,
    scope: FixScope,
) -> Victims:
    """Return the victims of the simulation, or else those of the dry run.

    `higher` is the result at a higher priority if the pod needs one, whose victims then count.
    """
    rows = list(_remaining_obstacle_rows(simulated, scope)) if simulated else []
    is_usable = simulated is not None and (simulated.victims or not simulated.not_checked)
    outcome = simulated if is_usable else _outcome_of_dry_run(dry_run, higher, scope)
    if outcome is None:
        return Victims(tuple(rows))
    table = victim_table(_with_tied_victims(outcome, dry_run, scope), scope.cluster)
    if not table.pods:  # Only pods that are Pending now are evicted, after they have started.
        return Victims((*rows, *eviction_rows(outcome, scope, Label.PREEMPTION)))
    rows += rows_beside_victims(outcome, scope)
    budgets = outcome.preemptions.broken_budgets + outcome.preemptions.budgets_at_risk
    if dry_run.budgets_read and not budgets:
        rows.append(Row(Label.PREEMPTION, "breaks no PodDisruptionBudget", is_from_simulation=True))
    if scope.cluster.snapshot.coverage.lacks_pods:
        rows.append(Row(Label.UNSURE, "the input lacks some pods, so others may be evicted"))
    return Victims(tuple(rows), table)


def rows_repeating_table(
    fixes: Fixes, result: PreemptionResult, victims: Victims, scope: FixScope
) -> tuple[Row, ...]:
    """Return the rows of the fix that raises the priority, if they only repeat the victims' table.

    The commands of a fix are simulated once more, and may then have other victims.
    """
    edits = (result.priority_to_offer,)
    of_fix = next((fix.outcome for fix in fixes.items if fix.edits == edits), None)
    of_table = result.outcome_of_evictions
    if not (of_fix and of_table and victims.table.pods):
        return ()
    if of_fix.preemptions.harm_key != of_table.preemptions.harm_key:
        return ()
    return tuple(victim_rows(of_fix, scope))


def _with_tied_victims(outcome: Outcome, dry_run: PreemptionDryRun, scope: FixScope) -> Outcome:
    """Return the outcome with the victims on all nodes that the dry run may choose just as well."""
    nodes = {*dry_run.nominated, *(dry_run.shortlist.may_nominate if dry_run.shortlist else ())}
    keys: set[str] = set()
    for candidate in dry_run.candidates:
        if candidate.node in nodes:
            keys.update(victim.pod.key for victim in candidate.victims)
            keys.update(pod.key for pod in candidate.equals)
    pods = scope.cluster.snapshot.all(Pod)
    keys = {key for key in keys if key in pods and not pods[key].terminating}
    known = outcome.preemptions
    workloads = {*known.evicted_instead, *(_workload_of(key, scope) for key in keys)}
    spared = tuple(sorted(workloads.difference(victim.workload for victim in known.pods)))
    tied = replace(known, possible_victims=known.possible_victims | keys, evicted_instead=spared)
    return replace(outcome, preemptions=tied)


def _diagnosis_rows(result: PreemptionResult, diagnosis: ReportedDiagnosis) -> Iterator[Row]:
    """Yield why the pod has no node, except the rows on preemption, which this module writes."""
    dry_run = result.at_priority.dry_run
    rows = [row for row in diagnosis.rows if row.label is not Label.PREEMPTION]
    yield from rows
    if not (result.at_priority.nomination_under_way or dry_run.not_checked):
        # The summary is only a detail if the verdict or a row on the pod's needs already says it.
        shows_needs = any(row.label is Label.NEEDS and not row.is_detail for row in rows)
        is_in_verdict = (
            bool(dry_run.held or dry_run.error or dry_run.winners) or result.obstacle_is_diagnosis
        )
        text = f"it has no node because {diagnosis.reason}"
        yield Row(Label.WHY, text, is_detail=shows_needs or is_in_verdict)


def _remaining_obstacle_rows(outcome: Outcome, scope: FixScope) -> Iterator[Row]:
    """Yield what may still keep the workload from running fully, despite the evictions."""
    if outcome.not_checked:
        yield Row(Label.UNSURE, outcome.not_checked)
    elif outcome.may_fail:
        yield Row(Label.UNSURE, why_uncertain(outcome, scope))
    elif obstacle := what_stops_the_rest(outcome, scope):
        yield Row(Label.THEN, obstacle, is_from_simulation=True)


def _doubt_rows(dry_run: PreemptionDryRun, *, is_simulated: bool) -> Iterator[Row]:
    """Yield what the answer assumes, and what it could not check."""
    if dry_run.already_scheduled_note:
        yield Row(Label.NOTE, dry_run.already_scheduled_note)
    if dry_run.not_checked:
        if dry_run.unchecked:
            yield Row(Label.UNSURE, dry_run.unchecked[0].message)
    elif dry_run.undecided_by and dry_run.eligible and not dry_run.held:
        yield Row(Label.PREEMPTION, f"by the other rules, it {dry_run.dry_run_result}")
    if dry_run.error:
        yield Row(
            Label.UNSURE, f"the scheduler fails with {quoted_error(dry_run.error)}", is_detail=True
        )
    if dry_run.unknown_fields:
        yield Row(Label.UNSURE, ignored_fields_sentence(dry_run.scheduler, dry_run.unknown_fields))
    if dry_run.nominated and not is_simulated and not dry_run.on_node:
        yield Row(Label.UNSURE, "what other waiting pods of its workload would evict")
    # In a large cluster, the scheduler stops at enough candidates, starting from a random node.
    possible_nodes = dry_run.shortlist.may_nominate if dry_run.shortlist is not None else ()
    if other_nodes := [name for name in possible_nodes if name not in dry_run.nominated]:
        names = join_few_names(other_nodes, "or")
        yield Row(Label.UNSURE, f"the scheduler compares only some nodes, and may choose {names}")


def _outcome_of_dry_run(
    dry_run: PreemptionDryRun, higher: HigherPriority | None, scope: FixScope
) -> Outcome | None:
    """Return an outcome that is made up from the dry run's victims; None if it evicts nothing."""
    evicted = (higher or dry_run).evicted
    if not (evicted and dry_run.enabled):  # `enabled`: whether the scheduler preempts at all
        return None
    namespaces = {victim.pod.key.partition("/")[0] for victim in evicted}
    on_nodes = (
        pods for name in namespaces for pods in scope.cluster.pods_in_namespace(name).values()
    )
    sizes = Counter(_workload_of(pod.key, scope) for pods in on_nodes for pod in pods)
    preemptions = Preemptions(
        tuple(_as_preempted(victim, sizes, scope) for victim in evicted),
        broken_budgets=higher.budgets_violated if higher else dry_run.budgets_violated,
    )
    # The dry run is about one pod, which gets its node.
    effect = Effect.of(_workload_of(dry_run.pod.key, scope), wanted=1)
    return Outcome(effect, ready=1, waiting=1, placed=1, preemptions=preemptions)


def _as_preempted(victim: EvictedPod, sizes: Counter[ObjectName], scope: FixScope) -> PreemptedPod:
    """Return a victim of the dry run in the form that a simulation gives to its victims.

    `sizes` counts the pods that each workload has on nodes.
    """
    key = victim.pod.key
    if not victim.recreated:
        aftermath = Aftermath.GONE
    else:
        aftermath = Aftermath.MOVES if victim.nodes else Aftermath.STAYS_PENDING
    node = scope.cluster.snapshot.all(Pod)[key].spec.node_name
    name = _workload_of(key, scope)
    owner = Owner(name.kind, name.namespace, name.name)
    return PreemptedPod(
        key, name, owner, sizes[name], victim.pod.priority, node, aftermath, bool(victim.nodes)
    )


def _workload_of(key: str, scope: FixScope) -> ObjectName:
    """Return the name of the workload of the pod with this "namespace/name"."""
    snapshot = scope.cluster.snapshot
    pod = snapshot.all(Pod)[key]
    kind, name = workload_kind_and_name(pod, snapshot)
    return ObjectName(kind if pod.metadata.controller else BARE_POD, pod.namespace, name)
