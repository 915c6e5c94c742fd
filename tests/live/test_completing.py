"""Names from a live cluster, while somebody types."""

from __future__ import annotations

from kschedx.input.live.access import ClusterAccess, ClusterOptions
from kschedx.input.live.lister import read_names
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.kinds import BY_TYPE
from tests.judges.live.control_plane import ControlPlane
from tests.judges.live.generated import Loaded, cases


def test_completion_offers_names_from_the_live_cluster(control_plane: ControlPlane) -> None:
    cluster = ClusterAccess(ClusterOptions(kubeconfig=str(control_plane.kubeconfig))).connect()
    case = next(cases("resources", "completing", 100))
    made = [item for item in case["objects"] if item["kind"] in ("Node", "Pod")]
    with Loaded(control_plane.api, case) as loaded:
        loaded.try_pod()
        nodes = read_names(cluster, BY_TYPE[Node], 20)
        pods = read_names(cluster, BY_TYPE[Pod], 20)

    names = {item["metadata"]["name"] for item in made}
    assert {name for _, name in nodes} == {
        n["metadata"]["name"] for n in made if n["kind"] == "Node"
    }
    assert names >= {name for namespace, name in pods if namespace == loaded.pod.split("/")[0]}
    assert tuple(loaded.pod.split("/")) in pods
