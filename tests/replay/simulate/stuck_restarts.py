"""A StatefulSet that fills two nodes, a pod that wants its room, and the report on its restart."""

from kschedx.advice.fix import Fix
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import RolloutReport
from tests.replay.simulate.clusters import choice, node, options, pod, stateful_set, workload

TWO_NODES = (node("n1"), node("n2"))


FULL_SET = stateful_set("web", "3", "n1", "n2")


HUNGRY = pod("hungry", "3")


def restart_report(snapshot: Snapshot) -> RolloutReport:
    steps = [with_restart(workload(snapshot, "web"))]
    return simulate_upgrade(snapshot, steps, choice(), options())


def fix_with(report: RolloutReport, code: str) -> Fix:
    return next(fix for fix in report.fixes if fix.edits[0].code == code)
