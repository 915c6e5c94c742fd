"""Without a cluster, the objects of a HelmRelease in an unchanged Kustomization count too."""

import pytest

from tests.input.repository.trees import (
    chart,
    check,
    commit,
    deployment,
    flux_kustomization,
    helm_release,
    needs_programs,
    parts,
    resource,
    write,
)

pytestmark = needs_programs
CHECK = ".", "--no-cluster", "--base-ref=HEAD", "-n", "prod"
FLUX = {
    "cluster/all.yaml": flux_kustomization("own", "own") + flux_kustomization("other", "other"),
    "other/release.yaml": helm_release("app"),
}


def limit_range(amount):
    limits = [{"type": "Container", "max": {"memory": amount}}]
    return resource("v1", "LimitRange", "limits", "prod", spec={"limits": limits})


@pytest.mark.parametrize(("limit", "is_refused"), [("32Mi", True), ("1Gi", False)])
def test_a_stricter_policy_is_tested_with_the_pods_of_a_release(limit, is_refused):
    values = "replicaCount: 1\nresources: {limits: {memory: 64Mi}}\n"
    commit(
        FLUX | chart("charts/app", **{"values.yaml": values}) | {"own/a.yaml": limit_range("2Gi")}
    )
    write({"own/a.yaml": limit_range(limit)})

    assert ("refuse the next pod of Deployment prod/app" in check(*CHECK).out) is is_refused
    assert parts(*CHECK)["HelmRelease prod/app"] == "unchanged"


@pytest.mark.parametrize(("memory", "code"), [("2Gi", 1), ("128Mi", 0)])
def test_a_changed_pod_is_tested_with_the_policy_of_a_release(memory, code):
    files = chart("charts/app", **{"templates/app.yaml": limit_range("1Gi")})
    commit(FLUX | files | {"own/web.yaml": deployment()})
    write({"own/web.yaml": deployment(memory=memory)})

    assert check(*CHECK).code == code
