"""The recent change of another object that is to blame is taken back."""

from tests.advice.cards import of_cell, why
from tests.replay.simulate.clusters import deployment, node


def test_neighbour_that_has_grown_is_rolled_back():
    first = of_cell("why", "neighbour-grows.cronjob").shown[0]

    assert first.action == "Roll Deployment shop914-tools/mailer back to revision 1"
    assert first.is_complete


def test_job_that_has_preempted_the_pods_is_suspended():
    fix = of_cell("why", "urgent-job.deployment").fix("hold-pods")

    assert fix.action.startswith("Suspend Job store149-tools/backfill")


def test_neighbour_that_has_not_changed_is_left_alone():
    card = why([node("n1"), *deployment("other", "2", "n1", "n1"), *deployment("web", "1", "")])

    assert card.shown
    assert not any("other" in fix.action for fix in card.shown)
