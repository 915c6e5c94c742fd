"""Taints that tell of a node's health."""

import pytest

from kschedx.explain.placement_remarks import node_trouble
from tests.builders import node

PRESSURE = {"conditions": [{"type": "DiskPressure", "status": "True", "reason": "KubeletFull"}]}

TROUBLES = {
    "node.kubernetes.io/disk-pressure": (
        "low on disk space: condition DiskPressure=True, KubeletFull"
    ),
    "node.kubernetes.io/not-ready": "not ready",
    "node.cloudprovider.kubernetes.io/uninitialized": (
        "not initialized by the cloud controller manager yet"
    ),
    "dedicated": "",
}


@pytest.mark.parametrize(("key", "said"), TROUBLES.items())
def test_health_taint_is_described_with_the_node_condition(key: str, said: str) -> None:
    assert node_trouble(key, node(status=PRESSURE)) == said
