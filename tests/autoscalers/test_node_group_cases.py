"""Small clusters, each with one thing that Cluster Autoscaler does or reports."""

import gzip
import json

import pytest

from kschedx.cli.main import run
from kschedx.ecosystem.node_groups import maximum_setting
from tests.case_files import FIXTURES

CLUSTERS = json.loads(gzip.decompress((FIXTURES / "node-groups.json.gz").read_bytes()))
POD, WEB, ROLLOUT = "why app/web", "why deploy/web -n app", "simulate-upgrade deploy/web -n app"
CASES = {
    "backoff-aws": (POD, "since the cloud has no such machine now"),
    "backoff-gce": (POD, "since the cloud has no such machine now"),
    "backoff-quota": (POD, "since a quota of the cloud is exceeded"),
    "backoff-timeout": (POD, "since its last new nodes did not join in time"),
    "capacity-quota": (POD, "Raise the limit of CapacityQuota team-a"),
    "count": (WEB, "from 1 to 7 nodes"),
    "daemon-annotation": (POD, "Add a node group like web, but with at least 5 cpu"),
    "daemon-pending": (POD, "Cluster Autoscaler would add a node"),
    "delay": (POD, "once the pod is 2h old"),
    "devices": (ROLLOUT, "would complete"),
    "doks": (POD, "Raise the maximum of node group web from"),
    "expander": (f"{ROLLOUT} --replicas 6 --details", "new-5"),
    "expendable": (POD, "so to it n1 has room"),
    "gpu-unready": (POD, "Cluster Autoscaler would add a node"),
    "initializing": (POD, "it is still initializing"),
    "initializing-rollout": (ROLLOUT, "is not checked"),
    "label-on-one": (POD, "its nodes differ"),
    "label-on-other": (POD, "its nodes differ"),
    "pool-scaleway": (POD, "to pool web"),
    "time-zone": (POD, "it is at its maximum of 1 node"),
    "upcoming": (POD, "Cluster Autoscaler is adding a node"),
    "zones-a": (ROLLOUT, "is not checked"),
    "headroom": (WEB, "1 of the 5 waiting pods"),
    "rival-takes-last-node": (WEB, "other waiting pods fill it to its maximum"),
    "spread-zone-at-maximum": (WEB, "Raise the maximum of node group old from 1 to 2"),
    "anti-affinity-one-zone": (WEB, "1 of the 3 waiting pods"),
    "rival-anti-affinity": (WEB, "once other waiting pods have their nodes"),
    "maximum-of-one-zone": (WEB, "from 1 to 4 nodes per zone"),
    "maximum-for-expendable": (WEB, "Raise the minimum and the maximum of pool web to 3"),
    "maximum-counts-served-rivals": ("why deploy/api -n app", "from 1 to 2 nodes"),
    "daemon-raised-maximum": (WEB, "from 1 to 4 nodes"),
    "pool-lacks-zone": (WEB, "Add a node group like web, but in zone region1-b"),
}


@pytest.mark.parametrize("case", CASES)
def test_answer_says_what_the_autoscaler_does(case, tmp_path, capsys):
    command, expected = CASES[case]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": CLUSTERS[case]}))

    run([*command.split(), "-f", str(path), "--complete"])

    assert expected in " ".join(capsys.readouterr().out.split())


EKS = {"eks.amazonaws.com/nodegroup": "web", "topology.kubernetes.io/region": "eu-west-1"}
AKS = {"kubernetes.azure.com/agentpool": "web"}


@pytest.mark.parametrize(
    ("labels", "command"),
    [
        (
            {**EKS, "alpha.eksctl.io/cluster-name": "prod"},
            "aws eks update-nodegroup-config --region eu-west-1 --cluster-name prod "
            "--nodegroup-name web --scaling-config maxSize=5",
        ),
        (EKS, ""),
        ({**EKS, "alpha.eksctl.io/cluster-name": "--debug"}, ""),
        (
            {**AKS, "kubernetes.azure.com/cluster": "MC_shop_prod_westus2"},
            "az aks nodepool update --resource-group shop --cluster-name prod --name web "
            "--update-cluster-autoscaler --min-count 1 --max-count 5",
        ),
        ({**AKS, "kubernetes.azure.com/cluster": "MC_shop_eu_prod_westus2"}, ""),
        ({"cloud.google.com/gke-nodepool": "web"}, ""),
    ],
)
def test_command_of_a_cloud_needs_all_its_names_and_else_there_is_a_hint(labels, command):
    words, hint = maximum_setting(labels, "group", 1, 5)

    assert (" ".join(words), "5" in hint) == (command, not command)
