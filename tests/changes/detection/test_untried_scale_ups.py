"""A change is not OK just because too few of Cluster Autoscaler's random choices were replayed."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.autoscalers.cloud_clusters import node, status
from tests.replay.simulate.clusters import deployment, pod

UUID = "1ec6a0a1-0c5e-7f3b-9d21-5a4b3c2d1e0f"


def cluster(folder, groups, maximum):
    """Each node group has one full node. A pod of api or web fills a new one."""
    names = [f"g{number}" for number in range(groups)]
    return ClusterFile(
        folder,
        *(node(name, {"eks.amazonaws.com/nodegroup": name}, f"aws:///a/{name}") for name in names),
        *(pod(f"filler-{name}", "4", on=name) for name in names),
        *deployment("api", "3"),
        *deployment("web", "3"),
        status([(f"eks-{name}-{UUID}", 1, 0, maximum) for name in names]),
    )


@pytest.mark.parametrize(
    ("groups", "maximum", "workloads", "verdict"),
    [
        (5, 2, "api web", "Not checked: pods compete for room"),
        (3, 3, "api web", "OK:"),
        (5, 20, "api web", "OK:"),
        (5, 2, "api", "OK:"),
    ],
    ids=["too many choices", "few choices", "no group gets full", "equal pods"],
)
def test_untried_choices_are_a_doubt_if_different_pods_fill_groups(
    tmp_path, groups, maximum, workloads, verdict
):
    command = f"try --no-fixes kubectl scale deployment {workloads} --replicas=2"

    _, screen = cluster(tmp_path, groups, maximum).screen(command)

    assert screen.startswith(verdict)
