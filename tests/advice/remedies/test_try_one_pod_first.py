"""A partition holds the rollout of a StatefulSet after its first pod."""

from kschedx.rows.row import Label
from tests.advice.cards import tried
from tests.advice.found import texts
from tests.replay.simulate.clusters import cluster, node, pod
from tests.replay.simulate.stuck_restarts import FULL_SET, TWO_NODES, fix_with, restart_report


def test_partition_fix_is_reported_as_incomplete() -> None:
    """The room that the second pod frees goes to another one."""
    snapshot = cluster(
        node("n1", "3", labels={"pool": "a"}),
        node("n2", "3"),
        FULL_SET,
        pod("hungry", "3", nodeSelector={"pool": "a"}),
    )
    fix = fix_with(restart_report(snapshot), "set-partition")

    assert (fix.solves_problem, fix.outcome.stop.code) == (False, "held")
    assert "partition 1" in texts(fix, Label.RESULT)


def test_partition_is_not_on_the_card_if_a_fix_lets_the_rollout_complete():
    card = tried([*TWO_NODES, *FULL_SET, pod("hungry", "3")], "kubectl rollout restart sts/web")

    assert card.shown[0].is_complete
    assert "set-partition" not in card.offered
