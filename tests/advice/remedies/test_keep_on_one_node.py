"""Pods that share a volume which attaches to one node are kept on that node."""

from tests.advice.cards import Card, tried
from tests.advice.objects import attached_disk, claim_volume
from tests.questions import answer_to
from tests.replay.simulate.clusters import deployment, node

NODES = [node("n1", "6"), node("n2", "8"), node("n3", "8")]
SURGE = {"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}
RESTART = "kubectl rollout restart deployment/web"


def test_restart_keeps_the_new_pods_beside_the_old_ones():
    web = deployment("web", "2", "n1", "n1", workload_spec=SURGE, volumes=[claim_volume("data")])

    first = tried([*NODES, *attached_disk("data"), *web], RESTART).shown[0]

    assert (first.codes, first.is_complete) == ("keep-on-one-node", True)


def test_replica_that_waits_for_the_volume_joins_the_other():
    answer = answer_to("reports/two-replicas-share-one-volume", "-o", "json")

    assert "keep-on-one-node" in Card.of(answer.out).offered


def test_rollout_that_only_lacks_room_is_not_kept_on_one_node():
    card = tried([node("n1"), *deployment("web", "2", "n1", "n1", workload_spec=SURGE)], RESTART)

    assert card.shown
    assert "keep-on-one-node" not in card.mentioned
