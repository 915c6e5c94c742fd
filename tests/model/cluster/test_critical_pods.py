"""GKE admits a system PriorityClass only in a namespace that has a quota for it."""

import pytest

from tests.advice.cards import manifest_of, output_of
from tests.replay.simulate.clusters import deployment, node


def quota(namespace, priority_class="system-cluster-critical"):
    scope = {"scopeName": "PriorityClass", "operator": "In", "values": [priority_class]}
    return {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "gcp-critical-pods", "namespace": namespace},
        "spec": {"hard": {"pods": "1000"}, "scopeSelector": {"matchExpressions": [scope]}},
    }


@pytest.mark.parametrize(
    ("quotas", "is_ok"),
    [
        pytest.param([quota("kube-system")], False, id="only in kube-system"),
        pytest.param([quota("kube-system"), quota("default", "high")], False, id="another class"),
        pytest.param([quota("kube-system"), quota("default")], True, id="also in its namespace"),
        pytest.param([], True, id="not GKE"),
    ],
)
def test_new_system_class_is_not_ok_without_a_quota_for_it(quotas, is_ok):
    running = deployment("web", "1", "n1", "n1")
    changed = manifest_of(running[0])
    changed["spec"]["template"]["spec"] |= {"priorityClassName": "system-cluster-critical"}
    del changed["spec"]["template"]["spec"]["priority"]
    cluster = [node("n1"), *quotas, *running]

    screen = output_of(cluster, "try", "kubectl apply -f change.json", manifests=[changed])

    assert screen.startswith("OK") is is_ok
    assert ("ResourceQuota for system-cluster-critical" in " ".join(screen.split())) is not is_ok
