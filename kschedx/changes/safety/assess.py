"""`assess`, the one function that finds the risks and doubts of any change."""

from collections.abc import Sequence

from kschedx.base.record import replace
from kschedx.changes.risks.assumption import Assumption
from kschedx.changes.safety.assessed import Assessed, Depth, assess_orders
from kschedx.changes.safety.look_ahead import look_ahead
from kschedx.changes.safety.parts import applied_in, rollouts_in, script_in
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.scenario import Scenario


def assess(scenario: Scenario, depth: Depth | None = None) -> Assessed:
    """Simulate a change in several orders of events, and then what it leaves to happen later."""
    assessed = assess_orders(scenario, depth or Depth())
    return replace(assessed, find_further=_further, find_assumptions=_assumptions)


def _further(assessed: Assessed) -> Summary:
    if (applied := applied_in(assessed.worst)) is not None:
        from kschedx.changes.safety.manifests.concerns import manifest_concerns

        return Summary.of_concerns(manifest_concerns(applied, assessed.depth, assessed.own))
    found = _with_dry_runs(look_ahead(assessed), assessed)
    if (script := script_in(assessed.worst)) is None:
        return found
    if unseen := script.may_roll_out:
        from kschedx.changes.safety.possible_rollouts import possible_rollout
        from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof

        proof = CapacityProof(script.scenario.control_plane, script.result.snapshot)
        possible = (each for item in unseen for each in possible_rollout(item, script, proof))
        found = replace(Summary.of_concerns((*found.concerns, *possible)), rows=found.rows)
    if script.deferred:
        from kschedx.changes.safety.deferred import with_deferred

        return with_deferred(found, script, assessed.depth)
    return found


def _writes(assessed: Assessed) -> Sequence[Write]:
    script = script_in(assessed.worst)
    return script.writes if script else assessed.depth.writes


def _with_dry_runs(found: Summary, assessed: Assessed) -> Summary:
    if assessed.before.dry_runs is None:
        return found
    from kschedx.changes.safety.dry_runs import dry_run_concerns, dry_run_notes

    writes, script = _writes(assessed), script_in(assessed.worst)
    deletes = script is not None and script.deletes
    rows = (
        Row(Label.NOTE, each) for each in dry_run_notes(writes, assessed.before, deletes=deletes)
    )
    return Summary.of_concerns((*found.concerns, *dry_run_concerns(writes))).with_rows(*rows)


def _assumptions(assessed: Assessed) -> tuple[Assumption, ...]:
    run, writes = assessed.worst, _writes(assessed)
    first, last = run.world.initial.store.workloads, run.world.store.workloads
    rolled_out = [(first.get(owner), last[owner]) for owner in rollouts_in(run) if owner in last]
    if not (writes or rolled_out):
        return ()
    from kschedx.changes.safety.assumptions import assumptions_of

    return assumptions_of(writes, rolled_out, assessed.before)
