"""What a rollout or a script leaves for the next rollout, the next drain and the traffic."""

from kschedx.base.record import replace
from kschedx.changes.risks.assessment import Assessment
from kschedx.changes.risks.risk import Concern
from kschedx.changes.safety.assessed import Assessed, Depth
from kschedx.changes.safety.parts import rollouts_in, script_in
from kschedx.changes.safety.traffic import lost_traffic
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.cluster.budgets import written_budgets
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.scenario import Simulated


def look_ahead(assessed: Assessed) -> Summary:
    """Return the risks in the workloads, budgets and Services that a change has written."""
    run, restarts = assessed.worst, assessed.restarts
    if restarts is None:
        return Summary()
    ends = script.ends if (script := script_in(run)) else ()
    early = {key for end in ends for key in end.request.services_without_pods} if script else None
    found: list[Concern] = [*lost_traffic(assessed.before, run.world, without_pods=early)]
    if run.world.subjects or any(written_budgets(assessed.before, run.world.snapshot)):
        from kschedx.changes.deploy.gitops.applying import Applied
        from kschedx.changes.safety.written import concerns_in_written, unstartable_templates

        applied = Applied.after_run(run.result, run.scenario.control_plane, assessed.before)
        unfinished = (owner for owner, each in rollouts_in(run).items() if not each.complete)
        stuck = {ObjectName(*owner) for owner in (*unfinished, *restarts.failing)}
        found += concerns_in_written(applied, assessed.depth, stuck)
        found += unstartable_templates(applied, assessed.depth)
    return Summary.of_concerns(found)


def assess_one_order(run: Simulated, depth: Depth) -> Assessed:
    """Assess the trial of a fix: in one order of events, and without the causes of losses."""
    depth = replace(depth, explains=0, known=Assessment(), as_it_stands=False)
    search = Search(1, complete=False, bound=1)
    return Assessed(
        depth, [run], (), None, run.effects, search, is_one_of_many=False, find_further=look_ahead
    )
