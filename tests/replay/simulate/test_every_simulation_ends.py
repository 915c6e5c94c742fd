"""A simulation that would go on forever stops at a limit, and its result is "not checked"."""

import json

import pytest

from kschedx.replay.simulate import simulation
from tests.questions import FIXTURES, REPORTS, ask

CHECK = (
    "check",
    str(FIXTURES / "manifests/queue.yaml"),
    "-f",
    str(REPORTS / "azure-adds-node-in-disk-zone.yaml"),
    "--complete",
)


def codes():
    return {finding["rule"] for finding in json.loads(ask(*CHECK, "-o", "json").out)["findings"]}


def test_karpenter_stops_adding_nodes_for_a_pod_that_the_scheduler_puts_on_none():
    assert codes() == {"claim-unusable"}


def test_too_many_new_nodes_are_not_checked(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(simulation, "MAX_ADDED_NODES", -2)  # the limit grows with the pods

    assert "not-checked" in codes()


def test_too_many_syncs_are_not_checked(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(simulation, "MAX_SYNCS", 0)

    assert "not-checked" in codes()
