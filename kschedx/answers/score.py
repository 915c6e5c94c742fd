"""The `score` command's answer: the node that the scheduler would pick for a pod, and why."""

from __future__ import annotations

from kschedx.answers.replay import Replay
from kschedx.answers.setup import Setup
from kschedx.answers.targets import find_pod_named
from kschedx.api.record import replace
from kschedx.engine.scheduler import Ability
from kschedx.reports.score import ScoreReport, score_report
from kschedx.snapshot.snapshot import Snapshot


def score(snapshot: Snapshot, target: str, namespace: str | None, setup: Setup) -> ScoreReport:
    """Score a pod on all nodes that it fits. A pod that has a node is treated as a new pod.

    Raises KschedxError unless exactly one pod matches.
    """
    pod = find_pod_named(snapshot, target, namespace)
    scheduler = setup.scheduler_for(pod)
    scheduler.require(Ability.SCORE)
    view, cluster = Replay(snapshot, scheduler, setup.server).as_new_pod(pod)
    attempt = scheduler.attempt(view, cluster, every_rule=False, dry_runs=False)
    report = score_report(attempt, version_assumed=setup.version_assumed)
    return replace(report, on_node=pod.spec.node_name)
