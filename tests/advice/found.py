"""The fixes that `why` finds in a cluster of a few objects."""

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.advice.remedies.node_search.search import Hints, solve_pod, solve_pod_further
from kschedx.advice.searches.solver import SolverSearch
from kschedx.advice.wording.fixes import scope_for
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.rows.row import Label
from tests.builders import replay, snapshot


def fixes_for(*objects: Object, name: str = "wanted") -> Fixes:
    """Return the fixes for the pod with this name."""
    replayed = replay(snapshot(*objects), Release(35))
    wanted = replayed.snapshot.all(Pod)[f"default/{name}"]
    return replayed.explain(wanted, with_fixes=True).fixes or Fixes()


def texts(fix: Fix, label: Label) -> str:
    """Return what the short screen has under one label of a fix."""
    return " ".join(row.text for row in fix.rows if row.label is label and not row.is_detail)


def progress(fix: Fix) -> tuple[int, int, int]:
    """Return how many nodes a fix adds, how many pods it places, and how many wait."""
    return (
        sum(each.count for each in fix.delivery.added_nodes),
        fix.outcome.placed,
        fix.outcome.waiting,
    )


def fixes_for_pod(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler, *, thorough: bool = False
) -> Fixes:
    """Return the fixes that replays of one pod find, without a diagnosis."""

    def solve(review):
        found = solve_pod(attempt, cluster, scheduler, Hints(), review)
        if thorough:
            found += solve_pod_further(
                Evidence(attempt, cluster), scheduler, Hints(), review, found
            )
        return found

    return advise(SolverSearch(solve, scope_for(attempt.pod.pod, cluster)))
