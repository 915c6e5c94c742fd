"""`preempt` ends in a next step: the lowest priority that helps, or why none does."""

import json
import re
from pathlib import Path

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node
from tests.replay.simulate.drains import answer
from tests.screens import Screen

FIXTURES = Path(__file__).parents[1] / "fixtures"
EXAMPLE = ("-f", "example:pools")


def test_priority_that_only_moves_the_shortage_is_called_that_and_does_not_lead():
    screen = ask("preempt", "job/backfill", *EXAMPLE).out

    assert form_faults(screen) == []
    card = Screen.of(screen)
    assert card.verdict.startswith("A higher priority would only move the shortage to etl/reindex.")
    assert "batch-low (100)" in card.verdict
    harmless, priority = card.fixes
    assert "Harm" not in harmless.rows
    assert re.search("Job backfill .*a new PriorityClass of value 101", priority.action)
    assert re.search("Job reindex.* stay Pending.* 5h of work", priority.rows["Harm"])
    details = Screen.of(ask("preempt", "job/backfill", *EXAMPLE, "--details").out)
    assert "critical" in details.rows["Preemption"]


def test_fix_prints_the_command():
    script = ask("preempt", "job/backfill", *EXAMPLE, "--fix", "2").out

    assert script.splitlines()[-1].startswith("kubectl ")
    assert '"value":"priority-101"' in script


def test_assumed_class_is_replayed():
    asked = ask("preempt", "job/backfill", *EXAMPLE, "--priority-class", "critical", "-o", "json")

    report = json.loads(asked.out)
    assert re.match(r"Yes.* PriorityClass critical \(100000\).* etl/backfill", report["message"])
    assert (report["isClassAssumed"], len(report["evicted"])) == (True, 1)


def test_unknown_class_is_an_error_that_names_the_others():
    code, out, err = ask("preempt", "job/backfill", *EXAMPLE, "--priority-class", "high")

    assert (code, out) == (3, "")
    assert "batch-low, critical and standard" in err


def test_no_priority_helps_a_pod_whose_selector_is_wrong():
    screen = Screen.of(ask("preempt", "deploy/demo", *EXAMPLE).out)

    assert re.match("No.* any priority.*nodegroup=genral", screen.verdict)
    assert "nodegroup=general" in screen.fixes[0].action


def priority_class(name, value):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return head | {"metadata": {"name": name}, "value": value}


CLASSES = {"low": 10, "middle": 20, "high": 30, "top": 40}


def of_class(name):
    return {"priorityClassName": name, "priority": CLASSES[name]}


@pytest.fixture
def preempt(tmp_path):
    """`preempt(class, count, *options)` asks about `count` waiting pods that each need a node.

    Two nodes are held with the class low, and one with the class middle.
    """

    def ask_about(name, count, *options):
        items = [
            *map(node, "abc"),
            *map(priority_class, CLASSES, CLASSES.values()),
            *deployment("scorer", "4", "a", "b", **of_class("low")),
            *deployment("cache", "4", "c", **of_class("middle")),
            *deployment("run", "4", *[""] * count, **of_class(name)),
            budget("scorer", "scorer", minAvailable=1) | {"status": {"disruptionsAllowed": 1}},
        ]
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return ask("preempt", "deploy/run", "-f", str(file), "--complete", *options).out

    return ask_about


def victims(outcome):
    return {each["workload"]["name"]: len(each["pods"]) for each in outcome["evictions"]}


def test_present_priority_is_answered_for_all_waiting_pods(preempt):
    screen = preempt("middle", 3)

    assert form_faults(screen) == []
    card = Screen.of(screen)
    assert all(each in card.verdict for each in ("2 of the 3 waiting pods", "default/run"))
    assert re.search("both pods of Deployment scorer.* no running pod", card.rows["Preemption"])
    # One eviction alone is within that budget.
    assert "PodDisruptionBudget scorer" in card.rows["Preemption"]


def test_priority_that_helps_all_is_offered_if_the_present_one_helps_some(preempt):
    fixes = json.loads(preempt("middle", 3, "-o", "json"))["fixes"]["items"]

    (fix,) = (each for each in fixes if each["steps"][0]["code"] == "raise-priority")
    assert "a new PriorityClass of value 21" in fix["message"]
    assert fix["outcome"]["reachesGoal"]


def test_json_has_the_outcome_beside_the_dry_run_for_one_pod(preempt):
    report = json.loads(preempt("low", 4, "--priority-class", "top", "-o", "json"))

    outcome = report["outcome"]
    assert re.search(r"PriorityClass top \(40\).* 3 of the 4 waiting pods", report["message"])
    assert (outcome["placed"], victims(outcome)) == (3, {"scorer": 2, "cache": 1})
    assert outcome["brokenBudgets"] == ["default/scorer"]
    assert len(report["evicted"]) == 1


@pytest.mark.parametrize(("count", "value", "placed"), [(2, 20, 2), (3, 21, 3), (4, 20, 2)])
def test_lowest_priority_that_helps_all_is_named_or_else_the_lowest_that_helps(
    preempt, count, value, placed
):
    higher = json.loads(preempt("low", count, "-o", "json"))["higherPriority"]

    assert (higher["priority"], higher["outcome"]["placed"]) == (value, placed)


def test_page_has_the_victims_of_all_waiting_pods(preempt):
    assert "both pods of Deployment scorer" in preempt("middle", 3, "-o", "html")


def test_first_sentence_says_that_the_present_priority_moves_the_outage(preempt):
    verdict = Screen.of(preempt("middle", 2)).verdict

    assert verdict.startswith("Yes, but that moves the outage to default/scorer: ")


def test_priority_leads_if_its_victim_gets_another_node():
    items = [node("a"), node("b", cpu="2"), deployment("old", "2", "a"), deployment("web", "3", "")]

    screen = answer(items, "preempt deploy/web").screen

    assert screen.verdict.startswith("Only with a higher priority: ")
    assert screen.fixes[0].action.startswith("Raise the priority")


URGENT_JOB = ("-f", str(FIXTURES / "reports" / "preempted-by-urgent-job.yaml"))


def test_workload_without_a_pending_pod_gets_its_recorded_victims():
    code, out, _ = ask("preempt", "job/backfill", "-n", "batch", *URGENT_JOB, "--exit-code")

    screen = Screen.of(out)
    assert code == 0
    assert screen.verdict == (
        "Job batch/backfill has no Pending pod, and has preempted 2 pods of shop/web."
    )
    assert screen.rows["Reported"] == "Deployment shop/web lost 2 pods, and has 2 Pending pods"


def test_recorded_victims_are_in_json():
    out = ask("preempt", "job/backfill", "-n", "batch", *URGENT_JOB, "-o", "json").out

    (victim,) = json.loads(out)["recordedVictims"]
    assert (victim["workload"]["name"], victim["preemptedCount"]) == ("web", 2)


def test_workload_without_a_pending_pod_or_an_event_is_not_said_to_be_harmless():
    screen = answer([node("a"), deployment("web", "1", "a")], "preempt deploy/web").screen

    assert "has no Pending pod, and kschedx found no record" in screen.verdict
    assert "for an hour" in screen.rows["Note"]


def test_added_workload_gets_no_answer_from_events(tmp_path):
    manifest = deployment("new", "1", "")[0]
    del manifest["metadata"]["uid"]
    file = tmp_path / "new.json"
    file.write_text(json.dumps(manifest))

    code, out, err = ask("preempt", "deploy/new", *EXAMPLE, "--with", str(file))

    assert (code, out) == (2, "")
    assert "has no Pending pod" in err
    assert "kschedx check" in err
