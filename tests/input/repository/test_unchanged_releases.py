"""Without a cluster, the objects of a HelmRelease in an unchanged Kustomization count too."""

import pytest

from tests.input.repository.test_surroundings import CHECK, limit_range, web
from tests.input.repository.trees import (
    chart,
    check,
    commit,
    flux_kustomization,
    helm_release,
    needs_programs,
    parts,
    write,
)

pytestmark = needs_programs
FLUX = {
    "cluster/all.yaml": flux_kustomization("own", "own") + flux_kustomization("other", "other"),
    "other/release.yaml": helm_release("app"),
}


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
    commit(FLUX | files | {"own/web.yaml": web()})
    write({"own/web.yaml": web(memory)})

    assert check(*CHECK).code == code
