"""An order of events that takes results over from another is the same as one that does not."""

import shlex

import pytest

from benchmarks.clusters import platform
from benchmarks.clusters.objects import write_list
from kschedx.cli.main import run
from kschedx.replay.simulate.autoscaler import AutoscalerLoop
from kschedx.replay.simulate.shared_results import SharedResults
from kschedx.replay.simulate.world import World


def ask(question, path):
    run([*shlex.split(platform.QUESTIONS[question]), "-f", str(path), "--complete", "-o", "json"])


def outline(result):
    """What a simulation reads of a decision, of a session, or of the autoscaler's answer."""
    if isinstance(result, dict):
        return {key: outline(decision) for key, decision in result.items()}
    if not hasattr(result, "best_nodes"):
        return result
    evictions = result.preemption and [
        (name, [victim.key for victim in result.preemption.candidates[name].victims])
        for name in result.preemption.nominatable_nodes
    ]
    return result.best_nodes, result.rejecting_plugins, result.node_count_by_cause, evictions


@pytest.fixture(params=[True, False], ids=["karpenter", "cluster-autoscaler"])
def cluster_file(request, tmp_path):
    path = tmp_path / "cluster.json"
    write_list(path, platform.cluster(nodes=platform.MIN_NODES, karpenter=request.param))
    return path


def test_results_that_are_taken_over_equal_fresh_ones(cluster_file, monkeypatch):
    shared, taken_over = World.cached_across_runs, []

    def compare(world, subject, compute):
        fresh = []
        result = shared(world, subject, lambda: fresh.append(compute()) or fresh[0])
        if not fresh:
            taken_over.append(outline(result) == outline(compute()))
        return result

    monkeypatch.setattr(World, "cached_across_runs", compare)
    monkeypatch.setattr("kschedx.changes.detection.orders._orders_worth_trying", lambda first: 6)
    ask("drain", cluster_file)

    assert len(taken_over) > 100
    assert all(taken_over)


def test_scans_that_are_skipped_would_have_added_no_node(cluster_file, monkeypatch, capsys):
    ask("drain", cluster_file)
    with_skipped_scans = capsys.readouterr().out

    monkeypatch.setattr(AutoscalerLoop, "_has_chance", lambda self, pod: True)
    ask("drain", cluster_file)

    assert capsys.readouterr().out == with_skipped_scans


def test_nothing_is_taken_over_after_the_choice_that_differs():
    first = SharedResults()
    first.get("before", lambda: 1, 1)
    first.mark_choice()
    first.get("after", lambda: 2, 1)

    second = first.until_choice(0)

    assert [second.get(question, lambda: 0, 1) for question in ("before", "after")] == [1, 0]
