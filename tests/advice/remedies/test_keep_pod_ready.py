"""A workload keeps a Ready pod through a change that would stop all of its pods."""

import pytest

from kschedx.advice.remedies.keep_pod_ready import AddReplica, SpreadReplicas
from kschedx.advice.trials.amounts import minimize_amounts
from kschedx.model.cluster.scheduling.placement import HOSTNAME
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


def test_single_replica_is_not_spread_without_a_second_one():
    spread = SpreadReplicas(HOSTNAME, (("app", "web"),), "pod-template-hash", has_one_replica=True)
    add = AddReplica("Deployment", "default/web", 1, 2, nodes_to_cordon=())

    # The rollout of the new rule may happen to move the only pod out of harm's way.
    assert minimize_amounts((spread, add), lambda edits: spread in edits) == (spread, add)
    assert minimize_amounts((spread, add), lambda _: True) == (add,)
