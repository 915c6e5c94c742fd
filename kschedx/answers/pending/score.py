"""The answer of `kschedx score`: the node that the scheduler would pick for a pod, and why.

It runs one scheduling cycle for the pod, and reports the score that each plugin gives each node.
"""

from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import find_pod_named
from kschedx.diagnosis.replay import as_new_pod
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.score import ScoreReport, score_report
from kschedx.replay.engine.scheduler import Ability
lazy from kschedx.answers.pending.pod_groups import require_batch_kinds


def score(snapshot: Snapshot, target: str, namespace: str | None, setup: Setup) -> ScoreReport:
    """Score each node that the pod fits on.

    A pod that is already on a node is treated as if it were not scheduled yet. Raises KschedxError
    unless exactly one pod matches `target`.
    """
    pod = find_pod_named(snapshot, target, namespace)
    scheduler = setup.scheduler_for(pod)
    scheduler.require(Ability.SCORE)
    if Ability.BATCH in scheduler.abilities:
        require_batch_kinds(snapshot)
    view, cluster = as_new_pod(pod, setup.view_of(snapshot, scheduler))
    attempt = scheduler.rank(view, cluster)
    # Only the main scheduler has the cluster's version, which may be a guess.
    version_assumed = setup.version_assumed and scheduler is setup.scheduler
    return score_report(attempt, on_node=pod.spec.node_name, version_assumed=version_assumed)
