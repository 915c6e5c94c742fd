"""A further simulation runs no code for the nodes, pods and workloads that it does not touch."""

import sys
from itertools import count

import pytest

from benchmarks.clusters import platform
from benchmarks.clusters.objects import write_list
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.searches.pod_remedies import PodRemedySearch
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.base.overlay import MAX_SIZE_TO_COPY
from kschedx.model.api.quantity import CPU, scheduler_amount
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node

MORE = 200


def bystanders(nodes):
    """Reserved nodes, each with a Deployment that has a budget and an anti-affinity."""
    for name in map("other-{}".format, range(nodes)):
        yield node(name) | {"spec": {"taints": [{"key": "other", "effect": "NoSchedule"}]}}
        term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": name}}}
        rule = {"weight": 1, "podAffinityTerm": term}
        apart = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [rule]}}
        yield from deployment(name, "2", name, name, affinity=apart)
        yield budget(name, name, minAvailable=1)


def own_nodes_only(item):
    """Keep a DaemonSet off the bystanders, on which it has no pods."""
    if item["kind"] == "DaemonSet":
        item["spec"]["template"]["spec"]["tolerations"] = [{"key": "pool", "operator": "Exists"}]
    return item


def lines_for_fixes(path, monkeypatch):
    """Ask a question, and count the lines that run when each shown fix is simulated again."""
    fixes, tested = {}, OutcomeSimulator.simulate_fix

    def record(outcomes, fix, pod, *more):
        fixes[fix.codes] = outcomes, fix.edits, pod
        return tested(outcomes, fix, pod, *more)

    def record_of_remedy(search, fix):
        return record(search.outcome_simulator, fix, search.pod)

    with monkeypatch.context() as patch:
        patch.setattr(PodRemedySearch, "simulate_fix", record_of_remedy)
        patch.setattr(OutcomeSimulator, "simulate_fix", record)
        for options in ([], ["--no-autoscaler", "--all-fixes"]):
            ask("why", "deploy/prod/payments", "-f", str(path), "--complete", *options)
    outcomes, _, pod = fixes[(AddNode.code,)]
    container = pod.spec.containers[0]
    lower = LowerRequest(
        CPU, scheduler_amount(CPU, container.resources.requests[CPU]), 10, container.name
    )
    fixes[(lower.code,)] = outcomes, (lower,), pod  # it starts a rollout
    return {
        codes: count_lines(each.outcome_without_work_limit, *rest)
        for codes, (each, *rest) in fixes.items()
    }


def count_lines(function, *arguments):
    lines, before = count(), sys.gettrace()

    def trace(*_):
        next(lines)
        return trace

    function(*arguments)
    sys.settrace(trace)
    try:
        function(*arguments)
    finally:
        sys.settrace(before)
    return next(lines)


@pytest.mark.parametrize("karpenter", [True, False], ids=["karpenter", "cluster-autoscaler"])
def test_more_bystanders_add_no_work_to_a_fix(tmp_path, monkeypatch, karpenter):
    path, lines = tmp_path / "cluster.json", []
    for nodes in (MAX_SIZE_TO_COPY + 1, MAX_SIZE_TO_COPY + 1 + MORE):
        own = platform.cluster(nodes=platform.MIN_NODES, karpenter=karpenter)
        write_list(path, [*map(own_nodes_only, own), *bystanders(nodes)])
        lines.append(lines_for_fixes(path, monkeypatch))
    few, many = lines

    few.pop((RaisePriority.code,))  # a preemption has to look at every node
    assert len(few) == 4
    assert {
        codes: many[codes] - few[codes] for codes in few if many[codes] - few[codes] >= MORE
    } == {}
