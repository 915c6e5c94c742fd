"""A rollout that needs many new nodes gets their exact number from a few simulations."""

import pytest

from kschedx.advice.remedies.new_nodes import more_room
from kschedx.advice.trials.goal import GoalSearch
from tests.changes.detection.failing_clusters import ClusterFile
from tests.replay.simulate.clusters import deployment, node

MORE_CPU = "try kubectl set resources deployment/web --requests=cpu=3"
NODES = ("n1", "n2", "n3")


def search_for_nodes(folder, monkeypatch, replicas):
    """Return the fixes that add nodes, and how many numbers of nodes were simulated."""
    tried = set()

    def simulate(goal, proposed, method=GoalSearch.simulate):
        tried.update(edit.count for edit in proposed.edits if isinstance(edit, more_room.AddNode))
        return method(goal, proposed)

    web = deployment("web", "200m", *NODES * (replicas // len(NODES)))
    cluster = ClusterFile(folder, *(node(name, "8") for name in NODES), *web)
    with monkeypatch.context() as patch:
        patch.setattr(GoalSearch, "simulate", simulate)
        fixes = cluster.report(MORE_CPU)["fixes"]
    return [fix["message"] for fix in fixes if fix["message"].startswith("add ")], len(tried)


@pytest.mark.parametrize(("replicas", "nodes"), [(45, 20), (60, 27)])
def test_an_estimate_finds_the_same_number_as_doubling_but_sooner(
    tmp_path, monkeypatch, replicas, nodes
):
    estimated, few = search_for_nodes(tmp_path, monkeypatch, replicas)
    monkeypatch.setattr(more_room, "_MAX_NODES_BY_DOUBLING", 1000)
    doubled, many = search_for_nodes(tmp_path, monkeypatch, replicas)

    assert estimated == doubled
    assert estimated[0].startswith(f"add {nodes} nodes")
    assert 0 < few <= many // 2
