"""A workload keeps a Ready pod through a change that would stop all of its pods."""

import pytest

from tests.advice.cards import tried
from tests.advice.objects import attached_disk, claim_volume
from tests.replay.simulate.clusters import deployment, node

NODES = [node("n1"), node("n2")]
RECREATE = {"strategy": {"type": "Recreate"}}
NEW_IMAGE = "kubectl set image deployment/web c=app:2"


def test_rollout_starts_a_new_pod_first():
    card = tried([*NODES, *deployment("web", "1", "n1", workload_spec=RECREATE)], NEW_IMAGE)

    assert card.fix("start-new-pods-first").is_complete


def test_app_with_recreate_and_a_volume_does_not_run_twice():
    web = deployment("web", "1", "n1", workload_spec=RECREATE, volumes=[claim_volume("data")])

    card = tried([NODES[0], *attached_disk("data"), *web], NEW_IMAGE)

    assert "start-new-pods-first" not in card.mentioned


@pytest.mark.parametrize(
    ("nodes", "code"), [(["n1"], "add-replica"), (["n1", "n1"], "create-budget")]
)
def test_drain_leaves_a_ready_pod(nodes, code):
    card = tried([*NODES, *deployment("web", "1", *nodes)], "kubectl drain n1")

    assert card.fix(code).is_complete
