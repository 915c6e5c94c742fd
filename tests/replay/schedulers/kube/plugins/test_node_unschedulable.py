from typing import Any

import pytest

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import NodeCordoned
from kschedx.replay.schedulers.kube.plugins.node_unschedulable import NodeUnschedulable
from tests.builders import cluster, node, pod, rejections

RULE = NodeUnschedulable.from_args({}, Release())
KEY = "node.kubernetes.io/unschedulable"
NODES = cluster(node("open"), node("cordoned", unschedulable=True))
REJECTED: dict[str, tuple[Cause, ...]] = {"open": (), "cordoned": (NodeCordoned(),)}


@pytest.mark.parametrize(
    ("tolerations", "expected"),
    [
        pytest.param([], REJECTED, id="no toleration"),
        pytest.param([{"key": KEY, "operator": "Exists"}], {}, id="tolerated"),
        pytest.param([{"operator": "Exists"}], {}, id="everything is tolerated"),
        pytest.param(
            [{"key": KEY, "operator": "Exists", "effect": "NoExecute"}],
            REJECTED,
            id="another effect is tolerated",
        ),
        pytest.param([{"key": KEY, "value": "yes"}], REJECTED, id="another value is tolerated"),
    ],
)
def test_a_cordoned_node_takes_no_pods(
    tolerations: list[dict[str, Any]], expected: dict[str, tuple[Cause, ...]]
) -> None:
    assert rejections(RULE, pod(spec={"tolerations": tolerations}), NODES) == expected
