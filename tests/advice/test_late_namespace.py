"""A script that creates a Namespace after an object in it is told to put the Namespace first."""

import pytest

from tests.advice.cards import tried
from tests.replay.simulate.clusters import deployment, node


def namespace(name):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


CLUSTER = [node("n1"), namespace("default")]
WEB = deployment("web", "100m", "")[0] | {"metadata": {"name": "web", "namespace": "fresh"}}
APPLY = "kubectl apply -f change.json"


@pytest.mark.parametrize(
    ("script", "manifests", "is_late"),
    [
        (APPLY, [WEB, namespace("fresh")], True),
        (f"{APPLY} && kubectl create namespace fresh", [WEB], True),
        (f"{APPLY}; kubectl create namespace fresh", [WEB], True),
        (APPLY, [namespace("fresh"), WEB], False),
        (APPLY, [WEB, namespace("other")], False),
    ],
)
def test_namespace_is_put_first_only_if_it_comes_too_late(script, manifests, is_late):
    actions = [fix.action for fix in tried(CLUSTER, script, manifests).shown]

    assert ("Put Namespace fresh first, before the objects in it" in actions) is is_late
