"""A workload that waits for a quota may take the share that another one frees for a moment."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import deployment, node

QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "compute", "namespace": "default"},
    "spec": {"hard": {"requests.cpu": "3"}},
}


def short_of_pods(cpu):
    """Return a Deployment that wants one pod, and has none."""
    return deployment("batch", cpu, "n1")[:-1]


@pytest.mark.parametrize(
    ("others", "opening"),
    [
        (short_of_pods("1"), "Not checked: Deployment default/web may lose its share of"),
        (short_of_pods("4"), "OK"),
        ([], "OK"),
    ],
    ids=["a rival that fits", "a rival that never fits", "no rival"],
)
def test_a_replacement_that_waits_for_the_quota(tmp_path, others, opening):
    web = deployment("web", "1", "n1", "n1", "n1")

    _, screen = ClusterFile(tmp_path, node("n1", "16"), QUOTA, *web, *others).screen(
        "try --no-fixes kubectl delete pod web-old-0"
    )

    assert screen.startswith(opening)
