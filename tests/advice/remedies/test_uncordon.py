"""A cordoned node is opened again, if the pod then fits it."""

import re

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import cordoned_node
from tests.replay.simulate.clusters import deployment, node, stateful_set
from tests.replay.simulate.drains import with_volumes


@in_why_and_try
def test_cordoned_node_with_room_is_uncordoned(command):
    card = of_new_workload(command, [cordoned_node("n1")], deployment("web", "1", ""))

    assert card.shown[0].codes == "uncordon"
    assert "kubectl uncordon n1" in card.shown[0].text


def test_as_many_nodes_are_uncordoned_as_the_waiting_pods_need():
    card = why([*map(cordoned_node, "abc"), *deployment("web", "3", "", "")])

    (fix,) = (fix for fix in card.fixes if "uncordon" in fix.codes)
    assert (fix, fix.is_complete) == (card.shown[0], True)
    assert re.findall(r"kubectl uncordon (\w+)", fix.text) == ["a", "b"]


def test_node_that_is_too_small_stays_cordoned():
    full = [node("n2"), *deployment("other", "4", "n2")]

    card = why([cordoned_node("n1", "100m"), *full, *deployment("web", "3", "")])

    assert card.shown
    assert "uncordon" not in card.offered


def test_cordon_is_lifted_together_with_another_cause():
    web = deployment("web", "1", "", nodeSelector={"disk": "ssd"})

    card = why([cordoned_node("n1"), *web])

    assert card.fix("uncordon+label-node").is_complete


def test_rollout_gets_the_nodes_of_its_old_pods_uncordoned_too():
    db = stateful_set("db", "1", "a", "b", "")
    db[0]["status"]["updateRevision"] = "db-new"
    db[-1]["metadata"]["labels"]["controller-revision-hash"] = "db-new"
    pinned = with_volumes(db, "kubernetes.io/hostname", "a", "b", "c")

    card = why([*map(cordoned_node, "abcd"), *pinned], "sts/db")

    assert card.shown[0].is_complete
    assert sorted(re.findall(r"kubectl uncordon (\w+)", card.shown[0].text)) == ["a", "b", "c"]
