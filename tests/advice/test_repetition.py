"""Whether a fix lasts, and the place of one that does."""

import json

import pytest

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.lasting_fix import with_repetitions
from kschedx.advice.problem import Problem
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.answers.question.setup import control_plane_of
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import Outcome
from tests.questions import ask
from tests.replay.simulate.clusters import budget, choice, cluster, deployment, node
from tests.screens import Screen


def fixes_in(value):
    if isinstance(value, dict) and "remedyKind" in value:
        yield value
    elif isinstance(value, dict | list):
        for each in value.values() if isinstance(value, dict) else value:
            yield from fixes_in(each)


@pytest.fixture
def answer(tmp_path):
    """`answer(objects, *question)` returns the card's fixes, and `lasts` by first step."""

    def run(items, *question):
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        question = *question, "-f", str(file), "--complete"
        fixes = fixes_in(json.loads(ask(*question, "-o", "json").out))
        lasts = {fix["steps"][0]["code"]: fix["lasts"] for fix in fixes if fix["steps"]}
        return Screen.of(ask(*question).out).fixes, lasts

    return run


def test_budget_blocks_the_next_drain_unless_it_is_loosened(answer):
    web = *deployment("web", "1", "a", "b"), budget("web", "web", minAvailable=2)

    (restart, scale, loosen), lasts = answer([*map(node, "abc"), *web], "simulate-drain", "a")

    assert lasts == {"restart-elsewhere": False, "scale-up": False, "allow-one-eviction": True}
    assert restart.rows["Lasts"] == "no: the budget blocks the next node's drain again"
    assert scale.rows["Lasts"].startswith("no: without the extra replica")
    assert loosen.action.startswith("Or, for a lasting fix, set maxUnavailable 1")
    assert "Lasts" not in loosen.rows


def test_strategy_without_a_surge_lasts(answer):
    items = [*map(node, "ab"), *deployment("web", "3", "a", "b")]

    assert answer(items, "simulate-upgrade", "deploy/web")[1]["set-strategy"] is True


@pytest.mark.parametrize(("cpu", "expected"), [("4", False), ("8", None)])
def test_without_a_rollout_to_repeat_no_fix_is_said_to_last(answer, cpu, expected):
    spare = node("b", cpu) | {"spec": {"unschedulable": True}}

    _, lasts = answer([node("a"), spare, *deployment("web", "3", "a", "")], "why", "deploy/web")

    assert lasts["uncordon"] is expected


@pytest.mark.parametrize(("rule", "card"), [("no-place", "abd"), ("last-resort", "abc")])
def test_lasting_fix_gets_a_place_only_if_it_is_called_for(rule, card):
    class Repeated(FixContext):
        def repeat(self, fix):
            return Repetition(Occasion.DRAIN, is_lasting=bool(fix.rule))

    def fix(name, rule=""):
        outcome = Outcome(Effect.of(ObjectName("Deployment", "default", "web"), wanted=1), 1, 1, 1)
        return Fix((ManualStep(name),), context=Repeated(), rule=rule).with_outcome(outcome)

    found = with_repetitions([*map(fix, "abc"), fix("d", rule)], Problem(can_be_repeated=True))

    assert "".join(each.manual_step.action for each in found if not each.rule) == card


@pytest.mark.parametrize(("priority", "occasion"), [(9, Occasion.RELEASE), (0, Occasion.ROLLOUT)])
def test_released_pods_preempt_again_if_they_outrank_the_pod(priority, occasion):
    big = deployment("big", "3", "a", priority=priority)
    snapshot = cluster(node("a"), big, deployment("web", "3", ""))
    plane, held = control_plane_of(choice(), snapshot), ("default/big-old-0",)
    outcomes = OutcomeSimulator(plane, plane.initial_state(snapshot).cluster)

    found = outcomes.repeat((HoldPods(held, running=held),), snapshot.all(Pod)["default/web-old-0"])

    assert (found.is_lasting, found.occasion) == (False, occasion)


def test_budget_of_another_workload_on_the_next_node_is_no_relapse(answer):
    web = *deployment("web", "1", "a"), budget("web", "web", minAvailable=1)
    api = *deployment("api", "1", "b"), budget("api", "api", minAvailable=1)

    _, lasts = answer([*map(node, "ab"), *web, *api], "simulate-drain", "a")

    assert lasts["allow-one-eviction"] is True


@pytest.mark.parametrize(("nodes", "evicted"), [("a", ["batch"]), ("ab", [])])
def test_fix_does_not_last_if_the_next_rollout_evicts_another_workload(nodes, evicted):
    batch = deployment("batch", "2", "a")
    web = deployment("web", "2", "", priority=9)
    snapshot = cluster(*map(node, nodes), batch, web)
    plane = control_plane_of(choice(), snapshot)
    outcomes = OutcomeSimulator(plane, plane.initial_state(snapshot).cluster)

    found = outcomes.repeat((), snapshot.all(Pod)["default/web-old-0"])

    assert [workload.name for workload in found.evicted_workloads] == evicted
    assert found.is_lasting == (not evicted)


def test_own_gap_of_a_single_replica_does_not_count_against_a_fix(answer):
    items = [node("a"), *deployment("web", "3", "a")]

    assert answer(items, "simulate-upgrade", "deploy/web")[1]["set-strategy"] is True


def test_priority_that_evicts_again_in_each_rollout_says_so(answer):
    high = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 1000,
    }
    items = [node("a"), high, *deployment("batch", "2", "a", "a"), *deployment("web", "2", "")]

    fixes, lasts = answer(items, "preempt", "deploy/web", "--priority-class", "high")

    (priority,) = (fix for fix in fixes if "priority" in fix.action)
    assert lasts["raise-priority"] is False
    assert priority.rows["Lasts"] == "no: the next rollout evicts pods of default/batch"
    assert "lasting fix" not in priority.action
