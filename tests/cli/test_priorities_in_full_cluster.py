"""`preempt`, `simulate-upgrade` and `try` tell the same story about a cluster with full nodes.

A Job that fails if it loses its pod fills n1, and Deployment web fills n2 and n3.
"""

import json

import pytest

from tests.advice.cards import output_of
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.screens import Screen, flat

VALUES = {"low": 100, "standard": 1000, "high": 10000, "patient": 20000}


def priority_class(name):
    item = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": VALUES[name]}
    return item | {"metadata": {"name": name}, "preemptionPolicy": of(name)["preemptionPolicy"]}


def of(name):
    """Return the fields of a pod that has this class."""
    policy = "Never" if name == "patient" else "PreemptLowerPriority"
    return {"priorityClassName": name, "priority": VALUES[name], "preemptionPolicy": policy}


def job():
    running = pod("etl-0", "3", on="n1", owner=("Job", "etl"), restartPolicy="Never", **of("low"))
    pod_spec = {key: value for key, value in running["spec"].items() if key != "nodeName"}
    template = {"metadata": {"labels": running["metadata"]["labels"]}, "spec": pod_spec}
    item = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "etl", "namespace": "default", "uid": "etl"},
        "spec": {"backoffLimit": 0, "template": template},
        "status": {"active": 1},
    }
    return [item, running]


def full_cluster(api=()):
    return [
        *map(node, ("n1", "n2", "n3")),
        *map(priority_class, VALUES),
        *job(),
        *deployment("web", "3", "n2", "n3", **of("standard")),
        budget("web", "web", minAvailable=2),
        *api,
    ]


def screen_of(api, line):
    return Screen.of(output_of(full_cluster(api), *line.split()))


def running_api(**limits):
    items = deployment("api", "500m", "n1", "n2", **of("high"))
    for item in items:
        pod_spec = item["spec"]["template"]["spec"] if "template" in item["spec"] else item["spec"]
        pod_spec["containers"][0]["resources"]["limits"] = limits
    return items


@pytest.mark.parametrize(
    ("fields", "option"), [(of("patient"), ""), ({}, "--priority-class patient")]
)
def test_pod_that_may_not_preempt_gets_the_lowest_existing_class(fields, option):
    screen = screen_of(deployment("api", "2", "", **fields), f"preempt deploy/api {option}")

    assert "With PriorityClass standard (1000)," in screen.verdict
    (fix,) = (fix for fix in screen.fixes if "PriorityClass" in fix.action)
    assert "standard (1000)" in fix.action
    assert ("lowers its priority from 20000" in fix.rows.get("Note", "")) == bool(fields)


def test_class_of_the_system_need_not_be_in_the_input():
    line = "preempt deploy/api --priority-class system-cluster-critical"

    verdict = screen_of(deployment("api", "2", ""), line).verdict

    assert verdict.startswith("Yes, with PriorityClass system-cluster-critical (2000000000)")


def test_verdict_names_a_job_that_fails_although_chance_picks_other_victims():
    text = flat(output_of(full_cluster(), "preempt", "deploy/web", "--priority-class", "high"))

    assert "1 or 2 pods are evicted. Job default/etl then fails." in text


def test_table_and_fix_and_try_agree_on_a_rare_victim():
    items = full_cluster(deployment("api", "2", "", "", ""))
    question = ("preempt", "deploy/api", "--priority-class", "high")

    screen = Screen.of(output_of(items, *question, "--all-fixes"))
    ((number, fix),) = ((n, f) for n, f in enumerate(screen.fixes, 1) if "high" in f.action)
    script = output_of(items, *question, "--all-fixes", "--fix", str(number))

    assert "2 or 3 pods are evicted" in screen.verdict
    assert fix.rows["Harm"].startswith("evicts the pods in the table above")
    assert "default/web 2 0-1 1" in flat(output_of(items, "try", "-", script=script))


def test_harm_to_the_changed_workload_is_named_and_no_more_certain_than_it_is():
    text = flat(
        output_of(full_cluster(), "simulate-upgrade", "deploy/web", "--priority-class=high")
    )

    assert text.startswith("Unsafe: Deployment default/web may be below its budget")
    assert "may be preempted, may be below its budget" in text


def test_misspelt_class_is_corrected_although_the_right_one_evicts():
    first, *others = screen_of((), "simulate-upgrade deploy/web --priority-class hihg").fixes

    assert first.action.startswith("Change the PriorityClass hihg to high")
    assert "Job etl" in first.rows["Harm"]
    assert not any("Create" in fix.action for fix in others)


@pytest.mark.parametrize(("limit", "fields"), [("3", "request of"), ("500m", "request and limit")])
def test_cut_back_to_the_present_request_takes_nothing_away(limit, fields):
    line = "simulate-upgrade deploy/api --requests cpu=3 --limits cpu=3"

    fix = screen_of(running_api(cpu=limit), line).fixes[0]

    assert fix.action.startswith(f"Lower the cpu {fields}")
    assert fix.action.endswith("to 500m")
    assert "Harm" not in fix.rows


@pytest.mark.parametrize(
    ("running", "limit"), [(2_000_000_000, " below the system classes"), (2_000_001_000, "")]
)
def test_why_does_not_rule_out_a_system_class_that_it_has_not_tried(tmp_path, running, limit):
    items = [node("n1"), pod("dns", "4", on="n1", priority=running), pod("agent", "1")]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    answer = ask("why", "agent", "-f", str(file), "--complete", "--details")

    assert f"no priority{limit} would change that" in flat(answer.out)
