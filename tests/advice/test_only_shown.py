"""Only what an answer shows is simulated."""

import json
from unittest import mock

import pytest

from benchmarks.clusters import large
from benchmarks.clusters.objects import write_list
from kschedx.replay.simulate.chance import VictimSearch
from kschedx.replay.simulate.experiment import Experiment
from tests.questions import QUESTIONS, ask, ask_about
from tests.replay.simulate.clusters import node, pod
from tests.screens import Screen

HARMLESS_WAIT = QUESTIONS["cases/a04-the-terminating-twin-anchors-the-affinity"]


def counted(kind, method):
    return mock.patch.object(kind, method, autospec=True, side_effect=getattr(kind, method))


def test_short_screen_simulates_nothing_but_a_harmless_wait():
    with counted(Experiment, "outcome") as simulated:
        screen = Screen.of(ask(*HARMLESS_WAIT).out)

    assert not screen.fixes
    # Only waiting is simulated: for the Pending pod, and for its whole workload.
    experiments = [call.args[0] for call in simulated.call_args_list]
    assert [each.is_unattended for each in experiments] == [False, True]
    assert all(each.snapshot is each.before.snapshot for each in experiments)


def test_only_the_longer_search_has_fixes_beside_a_harmless_wait():
    (explanation,) = json.loads(ask(*HARMLESS_WAIT, "-o", "json").out)["explanations"]

    assert explanation["fixes"]["items"] == []
    assert "2. Or uncordon n1" in ask(*HARMLESS_WAIT, "--all-fixes").out
    assert "kubectl uncordon n1" in ask(*HARMLESS_WAIT, "--all-fixes", "--fix", "2").out


def test_no_orders_are_sampled_for_a_partial_fix_beside_a_complete_one(tmp_path):
    write_list(tmp_path / "cluster.json", large.cluster(nodes=10, pods=100))

    with counted(VictimSearch, "add") as sampled:
        screen = Screen.of(ask("why", "pending-1", "-f", str(tmp_path / "cluster.json")).out)

    assert [fix.action.split()[0] for fix in screen.fixes] == ["Add"]
    assert all(f"team-{n}/svc-{n}" in screen.rows["Preemption"] for n in (0, 3, 4, 6, 8))
    assert "up to 8 pods in all" in screen.rows["Preemption"]
    assert sampled.call_count == 0


def test_preempt_simulates_waiting_only_once():
    with counted(Experiment, "outcome") as simulated:
        answer = ask("preempt", "-f", "example:pending")

    experiments = [call.args[0] for call in simulated.call_args_list]
    with_all_victims = [each for each in experiments if each.samples_victims]
    assert answer.out.startswith("Yes")
    assert [each.snapshot is each.before.snapshot for each in with_all_victims].count(True) == 1


@pytest.mark.parametrize("command", ["why", "preempt"])
def test_reserved_nodes_are_tried_only_for_the_details(tmp_path, command):
    reserved = node("n2") | {"spec": {"taints": [{"key": "team", "effect": "NoSchedule"}]}}
    objects = [node("n1"), reserved, pod("other", "2", on="n1"), pod("p", "2100m")]

    with counted(Experiment, "outcome") as simulated:
        ask_about(tmp_path, objects, command, "p")
        for_card = simulated.call_count
        details = ask_about(tmp_path, objects, command, "p", "--details").out

    assert "tolerate the taint team" in details
    assert for_card < simulated.call_count - for_card
