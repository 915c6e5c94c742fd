"""A Kustomization of Flux drops the unknown fields of most built-in kinds."""

import pytest

from tests.findings.sets import document
from tests.input.repository.trees import (
    FINE,
    check,
    deployment,
    flux_kustomization,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs
WHOLE = ".", "--no-cluster"
RBAC = "rbac.authorization.k8s.io/v1"
DROPPED = "Flux would silently drop a field of", "caution", "passes"
REFUSED = "the API server would refuse", "refused", "fails"


def deploy(manifest):
    write(FINE | {"prod/sync.yaml": flux_kustomization("a", "plain"), "plain/new.yaml": manifest})


@pytest.mark.parametrize(
    ("manifest", "expected"),
    [
        (deployment(retries=2), DROPPED),
        (document("v1", "Namespace", {"name": "prod"}, labels={"a": "b"}), DROPPED),
        (document("v1", "ConfigMap", {"name": "a", "namespace": "prod"}, values={}), DROPPED),
        (document(RBAC, "Role", {"name": "a", "namespace": "prod"}, rule=[]), REFUSED),
        (document(RBAC, "ClusterRole", {"name": "a"}, rule=[]), REFUSED),
    ],
    ids=["Deployment", "Namespace", "ConfigMap", "Role", "ClusterRole"],
)
def test_unknown_field_is_an_error_that_says_what_becomes_of_it(manifest, expected):
    deploy(manifest)
    start, verdict, outcome = expected

    answer = report(*WHOLE)

    (finding,) = answer["findings"]
    assert (finding["rule"], finding["severity"]) == ("invalid-manifest", "error")
    assert finding["message"].startswith(start)
    assert (answer["assessment"]["verdict"], answer["outcome"]) == (verdict, outcome)


def test_patch_corrects_the_name_of_a_dropped_field():
    deploy(deployment(nodeSelectr={"a": "b"}))

    assert "+      nodeSelector:" in check(*WHOLE, "--diff").out


def test_unknown_field_for_an_unknown_tool_is_a_note_that_passes():
    write({"web.yaml": deployment(retries=2)})

    answer = report(*WHOLE)

    assert [each["rule"] for each in answer["findings"]] == ["unknown-field"]
    assert answer["message"].startswith("Passed with 1 note in 1 workload")
