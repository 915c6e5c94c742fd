"""A fix whose larger nodes are in several zones creates a pool for each of them."""

import re

import pytest

from tests.advice.cards import output_of
from tests.advice.objects import attached_disk, claim_volume
from tests.replay.autoscalers.cloud_clusters import ZONE
from tests.replay.simulate.clusters import node, stateful_set


def database_in_two_zones(pool_label):
    nodes = [node(f"n{zone}", labels={pool_label: "data", ZONE: f"west-{zone}"}) for zone in (1, 2)]
    db, *pods = stateful_set("db", "3", "n1", "n2", nodeSelector={pool_label: "data"})
    access = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    db["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": access}]
    storage = []
    for ordinal, pod in enumerate(pods):
        claim, volume, _ = attached_disk(f"data-db-{ordinal}")
        rule = {"key": ZONE, "operator": "In", "values": [f"west-{ordinal + 1}"]}
        terms = [{"matchExpressions": [rule]}]
        volume["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": terms}}
        pod["spec"]["volumes"] = [{**claim_volume(f"data-db-{ordinal}"), "name": "data"}]
        storage += [claim, volume]
    return [*nodes, db, *pods, *storage]


@pytest.mark.parametrize(
    ("pool_label", "creation"),
    [
        ("eks.amazonaws.com/nodegroup", r"create-nodegroup .*--nodegroup-name (\w+)"),
        ("cloud.google.com/gke-nodepool", r"node-pools create (\w+)"),
    ],
)
def test_each_zone_gets_a_pool_of_its_own_that_the_pods_select(pool_label, creation):
    command = "kubectl set resources sts/db --requests=cpu=6"

    answer = output_of(database_in_two_zones(pool_label), "try", "--details", command)

    assert re.findall(creation, answer) == ["NEW_POOL", "NEW_POOL_2"]
    assert "values: [data, NEW_POOL, NEW_POOL_2]" in answer
