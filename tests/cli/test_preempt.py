"""`preempt` ends in a next step: the lowest priority that helps, or why none does."""

import json
import re
from pathlib import Path

import pytest

from kschedx.input.files.saved_annotations import LACKS_PODS
from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.replay.simulate.drains import answer
from tests.screens import Screen

FIXTURES = Path(__file__).parents[1] / "fixtures"
EXAMPLE = ("-f", "example:pools")


def test_job_that_loses_a_run_is_a_cost_and_the_priority_leads():
    screen = ask("preempt", "job/backfill", *EXAMPLE).out

    assert form_faults(screen) == []
    card = Screen.of(screen)
    assert card.verdict == (
        "A priority of 100 is too low, but with a new PriorityClass of value 500, Job "
        "etl/backfill gets a node, and 1 pod is evicted."
    )
    assert [*card.victims.values()] == ["100 ip-10-0-15-24 stays Pending; loses 5h of work"]
    assert "Chance picks the victim" in screen
    priority, harmless = card.fixes
    assert "Harm" not in harmless.rows
    assert re.search("Job backfill .*a new PriorityClass of value 500", priority.action)
    assert priority.rows["Harm"].startswith("evicts the pod in the table above")
    details = Screen.of(ask("preempt", "job/backfill", *EXAMPLE, "--details").out)
    assert "critical" in details.rows["Preemption"]


def test_fix_prints_the_command():
    script = ask("preempt", "job/backfill", *EXAMPLE, "--fix", "1").out

    assert script.splitlines()[-1].startswith("kubectl ")
    assert '"value":"backfill-priority"' in script
    assert "Job reindex" in script  # The script has no table to refer to.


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
            *map(priority_class, CLASSES, CLASSES.values(), strict=False),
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
    assert [*card.victims.values()] == ["10 a stays Pending", "10 b stays Pending"]
    # One eviction alone is within that budget.
    assert "PodDisruptionBudget scorer" in card.rows["Preemption"]


def test_priority_that_helps_all_is_offered_if_the_present_one_helps_some(preempt):
    fixes = json.loads(preempt("middle", 3, "-o", "json"))["fixes"]["items"]

    (fix,) = (each for each in fixes if each["steps"][0]["code"] == "raise-priority")
    assert "PriorityClass high (30)" in fix["message"]
    assert fix["outcome"]["reachesGoal"]


def test_json_has_the_outcome_beside_the_dry_run_for_one_pod(preempt):
    report = json.loads(preempt("low", 4, "--priority-class", "top", "-o", "json"))

    outcome = report["outcome"]
    assert re.search(r"PriorityClass top \(40\).* 3 of the 4 waiting pods", report["message"])
    assert (outcome["placed"], victims(outcome)) == (3, {"scorer": 2, "cache": 1})
    assert outcome["brokenBudgets"] == ["default/scorer"]
    assert len(report["evicted"]) == 1


@pytest.mark.parametrize(("count", "value", "placed"), [(2, 20, 2), (3, 30, 3), (4, 20, 2)])
def test_lowest_priority_that_helps_all_is_named_or_else_the_lowest_that_helps(
    preempt, count, value, placed
):
    higher = json.loads(preempt("low", count, "-o", "json"))["higherPriority"]

    assert (higher["priority"], higher["outcome"]["placed"]) == (value, placed)


def test_page_has_the_victims_of_all_waiting_pods(preempt):
    page = preempt("middle", 3, "-o", "html")

    for name in "ab":
        assert re.search(f"<td>default/scorer-[^<]*</td><td>10</td><td>{name}</td><td>stays", page)


def test_json_has_the_table_of_victims(preempt):
    table = json.loads(preempt("low", 3, "--priority", "25", "-o", "json"))["victimTable"]

    assert [(pod["workload"]["name"], pod["node"], pod["aftermath"]) for pod in table["pods"]] == [
        ("cache", "c", "stays-pending"),
        ("scorer", "a", "stays-pending"),
        ("scorer", "b", "stays-pending"),
    ]
    assert table["chance"] == ""


@pytest.mark.parametrize(
    ("value", "words"),
    [("30", "PriorityClass high (30)"), ("35", "a new PriorityClass of value 35")],
)
def test_number_is_the_class_of_that_value_or_a_new_one(preempt, value, words):
    card = Screen.of(preempt("low", 1, "--priority", value, "--all-fixes"))

    assert card.verdict.startswith(f"Yes, with {words}: Deployment default/run gets a node")
    assert any(words in fix.action for fix in card.fixes)


def test_priority_that_is_too_low_is_answered_with_one_that_works(preempt):
    verdict = Screen.of(preempt("low", 2, "--priority", "5")).verdict

    assert re.match(r"No: .* of value 5\. With .*, both waiting pods .* get a node", verdict)


@pytest.mark.parametrize(
    ("options", "code", "words"),
    [
        (("--priority", "2000000001"), 2, "no PriorityClass can have the value"),
        (("--priority", "5", "--priority-class", "critical"), 2, "not both"),
        (("--priority-class", "critcal"), 3, "did you mean critical?"),
        (("--priority-class", "2000"), 3, "--priority 2000"),
    ],
)
def test_impossible_priority_is_an_error(options, code, words):
    asked = ask("preempt", "job/backfill", *EXAMPLE, *options)

    assert (asked.code, asked.out) == (code, "")
    assert words in asked.err


def test_class_that_forbids_preemption_is_named():
    never = {"priorityClassName": "polite", "priority": 50, "preemptionPolicy": "Never"}
    polite = priority_class("polite", 50) | {"preemptionPolicy": "Never"}
    items = [node("a"), polite, deployment("old", "4", "a"), deployment("web", "3", "", **never)]

    screen = answer(items, "preempt deploy/web").screen

    assert screen.verdict.startswith(
        "No: Deployment default/web may not preempt, as PriorityClass polite has "
        "preemptionPolicy Never. With a new PriorityClass of value 50, "
    )
    assert [*screen.victims.values()] == ["0 a stays Pending; its only pod"]


def test_class_for_a_running_workload_is_answered_with_the_victims_of_its_rollout():
    items = [node("a"), priority_class("high", 30), deployment("old", "2", "a")]

    found = answer(
        [*items, deployment("web", "2", "a", priority=10)],
        "preempt deploy/web --priority-class high",
    )

    assert found.screen.verdict.startswith(
        "Not needed now: Deployment default/web has no Pending pod. "
        "In the rollout that gives it PriorityClass high (30), 1 pod is evicted."
    )
    assert [*found.screen.victims] == ["default/old-old-0"]


def test_without_a_name_the_pending_pod_of_the_highest_priority_is_meant():
    waiting = [deployment("web", "3", ""), deployment("api", "3", "", priority=10)]

    screen = answer([node("a"), deployment("old", "4", "a"), *waiting], "preempt").screen

    assert screen.verdict.startswith("Yes: Deployment default/api gets a node")
    assert "Deployment default/web" in screen.rows["Note"]


def test_without_a_name_or_a_pending_pod_preemption_is_not_needed():
    screen = answer([node("a"), deployment("old", "4", "a")], "preempt").screen

    assert screen.verdict == "Not needed: no pod waits for a node."


def test_pod_that_fits_only_a_partial_input_is_not_said_to_fit(tmp_path):
    *owners, waiting = deployment("web", "1", "")
    refusal = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    message = "0/1 nodes are available: 1 Insufficient cpu."
    waiting["status"]["conditions"] = [refusal | {"message": message}]
    file = tmp_path / "cluster.json"
    items = [node("a"), *owners, waiting]
    metadata = {"annotations": {LACKS_PODS: "true"}}
    file.write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": items})
    )

    code, out, _ = ask("preempt", "deploy/web", "-f", str(file), "--exit-code")

    assert code == 1
    assert re.match("Not known: .* the input lacks some pods", Screen.of(out).verdict)


def test_why_offers_a_priority_to_a_pod_that_was_preempted():
    fixes = Screen.of(ask("why", "deploy/web", "-f", "example:preempted").out).fixes

    assert any("raise the priority of Deployment web" in fix.action for fix in fixes)


def test_verdict_says_that_the_present_priority_moves_the_outage(preempt):
    verdict = Screen.of(preempt("middle", 2)).verdict

    assert verdict == (
        "Yes: both waiting pods of Deployment default/run get a node, and 2 pods are evicted. "
        "Deployment default/scorer then stays down."
    )


def test_priority_that_moves_the_outage_does_not_lead(preempt):
    first, *others = Screen.of(preempt("low", 2, "--priority-class", "high")).fixes

    assert "priority" not in first.action
    assert any("PriorityClass high" in fix.action for fix in others)


def test_priority_leads_if_its_victim_gets_another_node():
    items = [node("a"), node("b", cpu="2"), deployment("old", "2", "a"), deployment("web", "3", "")]

    screen = answer(items, "preempt deploy/web").screen

    assert screen.verdict.startswith("A priority of 0 is too low, but with a new ")
    assert [*screen.victims.values()] == ["0 a moves to b; its only pod"]
    assert screen.fixes[0].action.startswith("Raise the priority")


def test_victims_are_not_certain_if_a_job_replaces_one_while_others_still_preempt():
    items = [node("a"), node("b"), node("c", cpu="2"), deployment("old", "4", "b")]
    running = pod("run", "2", on="a", owner=("Job", "run"))
    template = {"spec": {"containers": running["spec"]["containers"], "restartPolicy": "Never"}}
    metadata = {"name": "run", "namespace": "default", "uid": "run"}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"template": template},
    }
    items += [running, job, deployment("web", "3", "", "")]

    table = answer(items, "preempt deploy/web").report["victimTable"]

    assert [(line["aftermath"], line["newNode"]) for line in table["pods"]][-1] == ("moves", "")
    assert "Any pod of lower priority may be hit" in table["chance"]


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
