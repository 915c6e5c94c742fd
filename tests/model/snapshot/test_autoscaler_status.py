"""What a snapshot keeps of the ConfigMap of Cluster Autoscaler."""

import json

import msgspec
import pytest

from kschedx.input.redact.redact import Redaction
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import EC2NodeClass, NodePool
from kschedx.model.api.meta import StringMap
from kschedx.model.api.node import Node
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.config_maps import read_status, trim_to_status
from kschedx.model.snapshot.group_members import group_members
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import node, snapshot

REPORTED = """
time: 2026-10-02 08:14:05.3 +0000 UTC
autoscalerStatus: Running
message: hunter2
nodeGroups:
- name: eks-secret-team-0cc8a1
  health: {status: Healthy, cloudProviderTarget: 1, minSize: 0, maxSize: 3, nodeCounts: {}}
  scaleUp:
    status: Backoff
    backoffInfo: {errorCode: QuotaExceeded, errorMessage: account hunter2 has no quota}
"""
CASES: dict[str, tuple[StringMap, bool]] = {
    "YAML": ({"status": REPORTED, "password": "hunter2"}, True),
    "the text of older releases": ({"status": "Cluster-autoscaler status at hunter2:\n"}, False),
    "broken": ({"status": "nodeGroups: [hunter2"}, False),
    "wrong types": ({"status": "{nodeGroups: hunter2}"}, False),
    "something else": ({"status": "{password: hunter2}"}, False),
    "nothing": ({}, False),
}


@pytest.mark.parametrize("case", CASES)
def test_only_sizes_and_health_are_kept(case: str) -> None:
    data, known = CASES[case]

    kept = trim_to_status(data)

    assert "hunter2" not in json.dumps(kept)
    assert (read_status(kept) is not None) is known
    assert read_status(kept) == read_status(data)


def test_status_of_a_group_in_backoff_is_read() -> None:
    status = read_status({"status": REPORTED})

    assert status is not None
    (group,) = status.node_groups
    assert status.time == "2026-10-02T08:14:05Z"
    assert (group.health.cloud_provider_target, group.health.max_size) == (1, 3)
    assert group.scale_up.backoff_info.error_code == "QuotaExceeded"


@pytest.mark.parametrize(
    ("cloud", "group"),
    [
        ("eks-workers-0cc8a1", "workers"),
        ("eks-workers-gpu-51d2f0", "workers-gpu"),
        ("aks-workers-30187-vmss", "workers"),
        ("https://gce/zones/a/instanceGroups/gke-prod-workers-5a1-grp", "workers"),
        ("workers", "workers"),
        ("eks-coworkers-1", ""),
    ],
)
def test_nodes_are_matched_to_the_group_names_of_each_cloud(cloud: str, group: str) -> None:
    nodes = [
        node(name, labels={"kops.k8s.io/instancegroup": name, "topology.kubernetes.io/zone": "a"})
        for name in ("workers", "workers-gpu")
    ]

    (reported,) = (
        members for members in group_members(nodes, [NodeGroupStatus(cloud)]) if members.statuses
    )

    assert [each.name for each in reported.nodes] == ([group] if group else [])


def config_map(data: StringMap) -> ConfigMap:
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    return msgspec.convert({"metadata": metadata, "data": data}, ConfigMap)


def redacted(labels: StringMap) -> tuple[Snapshot, str]:
    """A cluster with this one node, redacted, and its only node group."""
    made = Redaction(snapshot(node("n1", labels=labels), config_map({"status": REPORTED}))).snapshot
    (status_map,) = made.all(ConfigMap).values()
    status = read_status(status_map.data)
    assert status is not None
    return made, status.node_groups[0].name


def test_redacted_groups_still_match_their_nodes() -> None:
    made, group = redacted({"eks.amazonaws.com/nodegroup": "secret-team"})

    (member,) = made.all(Node).values()
    assert "secret" not in group
    assert group_members([member], [NodeGroupStatus(group)])[0].nodes == (member,)


def test_a_redacted_group_without_nodes_has_no_name_of_the_cloud() -> None:
    _, group = redacted({})

    assert group
    assert "secret" not in group


def test_node_pools_keep_only_fields_that_affect_scheduling() -> None:
    raw = {
        "metadata": {"name": "secret-team", "annotations": {"owner": "hunter2"}},
        "spec": {
            "limits": {"cpu": "8"},
            "template": {
                "metadata": {"labels": {"secret/team": "secret-team"}},
                "spec": {
                    "requirements": [
                        {"key": "karpenter.sh/capacity-type", "operator": "In", "values": ["spot"]},
                        {"key": "secret/team", "operator": "In", "values": ["secret-team"]},
                    ]
                },
            },
        },
        "status": {"conditions": [{"type": "Ready", "status": "False", "message": "hunter2"}]},
    }
    subnets = [{"id": "subnet-hunter2", "zone": "eu-west-1a"}]
    node_class = msgspec.convert(
        {"metadata": {"name": "secret-team"}, "status": {"subnets": subnets}}, EC2NodeClass
    )
    plain = msgspec.convert(raw, NodePool)

    assert "hunter2" not in repr([apply_allow_list(plain), apply_allow_list(node_class)])
    made = Redaction(snapshot(apply_allow_list(plain), apply_allow_list(node_class))).snapshot
    (pool,) = made.all(NodePool).values()
    assert "secret" not in repr(made.objects)
    assert pool.spec.limits == {"cpu": "8"}
    kind, team = pool.spec.template.spec.requirements
    assert (kind.key, kind.values) == ("karpenter.sh/capacity-type", ("spot",))
    assert pool.spec.template.metadata.labels == {team.key: team.values[0]}


BEFORE_1_30 = """Cluster-autoscaler status at 2024-06-22 03:36:00.1 +0000 UTC:
Cluster-wide:
  Health:      Healthy (ready=2 unready=0 notStarted=0 longNotStarted=0 registered=2)

NodeGroups:
  Name:        workers
  Health:      Healthy (ready=2 registered=2 longUnregistered=0 cloudProviderTarget=3 (minSize=1, maxSize=5))
  ScaleUp:     InProgress (ready=2 cloudProviderTarget=3)
"""  # noqa: E501


def test_text_of_releases_before_1_30_is_read() -> None:
    (group,) = read_status(trim_to_status({"status": BEFORE_1_30})).node_groups
    health = group.health

    assert (group.name, group.scale_up.status) == ("workers", "InProgress")
    assert (health.cloud_provider_target, health.min_size, health.max_size) == (3, 1, 5)
    assert health.node_counts.unregistered == 1
