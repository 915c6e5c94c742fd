"""`try` repeats what a command says without changing its meaning."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import deployment, node


@pytest.fixture
def cluster(tmp_path):
    web = deployment("web", "1", "n1")
    for each in web:
        spec = each["spec"].get("template", each)["spec"]
        spec["containers"][0]["resources"]["requests"]["memory"] = "1800Mi"
    return ClusterFile(tmp_path, node("n1"), *web)


def test_a_tiny_amount_is_not_rounded_to_0(cluster):
    _, screen = cluster.screen(
        "try kubectl set resources deploy/web --requests=memory=512m --limits=memory=512m"
    )

    assert "from 1800Mi to 512m" in screen


@pytest.mark.parametrize(
    ("labels", "selectors"), [("", "the field selector"), ("-l app=web", "both selectors")]
)
def test_an_empty_match_names_the_field_selector(cluster, labels, selectors):
    _, screen = cluster.screen(
        f"try kubectl delete pods -A --field-selector=status.phase=Failed {labels}"
    )

    assert f"no Pod matches {selectors}" in screen.replace("No Pod", "no Pod")
