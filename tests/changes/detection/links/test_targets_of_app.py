"""The budget, the autoscaler, the binding and the claims of the small app."""

import pytest

from tests.changes.detection.links.app import BUDGET, PEER, TIER, Case

MOUNT = "        volumeMounts: [{name: data, mountPath: /data}]\n"
SCALED = "kind: Deployment, name: store}"

CASES = {
    "the budget loses its pods": Case(
        TIER, PEER, verdict="caution", says="tier=front, but the pods have tier=web"
    ),
    "the label moves everywhere": Case(TIER, BUDGET, PEER),
    "the autoscaler names no workload": Case(
        (SCALED, "kind: Deployment, name: store-web}"), verdict="caution", says="store-web"
    ),
    "the autoscaler loses its request": Case(
        ("{cpu: 200m, memory: 256Mi}", "{memory: 256Mi}"),
        verdict="caution",
        says="container main has no cpu request",
    ),
    "the binding moves to another namespace": Case(
        ("name: store, namespace: shop}]", "name: store, namespace: trial}]"),
        verdict="caution",
        says="from namespace shop to trial",
    ),
    "the role loses a verb": Case(("[get, create, update]", "[get, update]")),
    "the claims of a template lose their mount": Case(
        (MOUNT, ""), verdict="caution", says="the claims of its template data"
    ),
    "the mount gets another path": Case(("mountPath: /data", "mountPath: /var/data")),
}


@pytest.mark.parametrize("name", CASES)
def test_every_command_gives_the_verdict(name, tmp_path):
    CASES[name].verify(tmp_path)
