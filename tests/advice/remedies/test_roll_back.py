"""A Deployment goes back to its previous revision, if the last one is to blame."""

from tests.advice.cards import of_release, stuck_rollout, why
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import deployment, node

OLD = deployment("web", "1", "n1")
TOO_LARGE = deployment("web", "9", "")


def test_revision_that_fits_no_node_is_rolled_back():
    fix = of_release("why", [node("n1")], OLD, TOO_LARGE).fix("undo-rollout")

    assert "kubectl rollout undo deployment/web -n default --to-revision=1" in fix.text


def test_change_that_is_not_made_yet_has_no_rollback():
    card = of_release("try", [node("n1")], OLD, TOO_LARGE)

    assert card.shown
    assert "undo-rollout" not in card.mentioned


def test_no_rollback_if_any_revision_lacks_the_room_to_surge():
    new = with_container(deployment("web", "3", ""), image="app:2")

    card = of_release("why", [node("n1")], deployment("web", "3", "n1"), new)

    assert card.shown
    assert "undo-rollout" not in card.mentioned


def test_rollback_to_a_revision_that_crashes_does_not_lead():
    broken_image = with_container(deployment("web", "1", "n1"), image="app:2")
    items = stuck_rollout(OLD, broken_image)
    old_pod, new_pod = (each for each in items if each["kind"] == "Pod")
    old_pod["status"] = _waiting("Running", "CrashLoopBackOff")
    new_pod["status"] = _waiting("Pending", "ImagePullBackOff")

    card = why([node("n1"), *items], "pod/web-new-0")

    assert "image" in card.shown[0].action
    assert not card.fix("undo-rollout").is_complete
    assert "the pods of that revision are not Ready either" in card.fix("undo-rollout").text


def _waiting(phase, reason):
    container = {"name": "c", "ready": False, "state": {"waiting": {"reason": reason}}}
    conditions = [{"type": "Ready", "status": "False"}]
    return {"phase": phase, "conditions": conditions, "containerStatuses": [container]}
