"""What waits for Kueue: the case folders, their commands, the overview, preempt and queues.

Truths and patterns of the cases are model-labelled, and their clusters are invented.
"""

import json
import re
import shlex

import pytest

from kschedx.diagnosis.kueue.clauses import describe_gap
from kschedx.input.files.settings_file import read_value
from kschedx.model.api.json_patch import patched_document
from kschedx.replay.kueue.results import KueueGap, UncheckedPart
from tests.case_files import KUEUE_CASES as CASES
from tests.cases.patterns import first_lines, matched, numbered_fixes, unmatched
from tests.questions import KUEUE, QUESTIONS, ask
from tests.screens import Screen, flat

EXAMPLE = ("-f", "example:kueue")


def question(name):
    return QUESTIONS[f"kueue/{name}"]


def admission(*words):
    return json.loads(ask(*words, "-o", "json").out)["admissions"][0]


def changed(name, tmp_path, change):
    """Return the question of a case about a copy of its cluster. `change` edits the objects."""
    cluster = read_value(str(KUEUE / name / "cluster.yaml"))
    change(cluster["items"])
    (tmp_path / "cluster.json").write_text(json.dumps(cluster))
    return *question(name)[:-1], str(tmp_path / "cluster.json")


@pytest.mark.parametrize("name", CASES)
def test_answer_names_the_cause(name):
    case, out = CASES[name], ask(*question(name)).out

    assert admission(*question(name))["diagnosis"]["code"] == case.code
    assert unmatched(case.first, first_lines(out)) == []
    assert unmatched(case.screen, out) == []
    assert unmatched(case.fix, numbered_fixes(out)) == []
    assert matched(case.never, out) == []


@pytest.mark.parametrize("name", CASES)
def test_details_and_page_have_the_same_headline(name):
    message = admission(*question(name))["message"]

    assert flat(ask(*question(name), "--details").out).startswith(message)
    assert f"{message.partition(':')[0]}" in ask(*question(name), "-o", "html").out


@pytest.mark.parametrize("options", [(), ("--redact",)])
@pytest.mark.parametrize("name", CASES)
def test_saved_snapshot_gives_the_same_causes(name, options, tmp_path):
    source, saved = question(name)[-1], str(tmp_path / "saved.json")
    assert ask("snapshot", "-f", source, *options, saved).code == 0

    def causes(path):
        rows = json.loads(ask("why", "-f", path, "-o", "json").out)["overview"]
        return sorted((row["code"], row["podCount"]) for row in rows)

    assert causes(saved) == causes(source)


def merged(before, patch):
    if not isinstance(before, dict) or not isinstance(patch, dict):
        return patch
    return before | {key: merged(before.get(key), value) for key, value in patch.items()}


def run_command(command, items):
    """Apply a printed command, and update the Workload of a changed Job as Kueue does."""
    _, verb, *words = shlex.split(command)
    kind, name = words[0].split("/") if "/" in words[0] else (words[0].split(".")[0][:-1], words[1])
    (item,) = (i for i in items if (i["kind"].lower(), i["metadata"]["name"]) == (kind, name))
    if verb == "label":
        item["metadata"]["labels"].update([words[-2].split("=")])
    elif "--type=merge" in words:
        item.update(merged(item, json.loads(words[-1])))
    else:
        item.update(patched_document(item, json.loads(words[-1])))
    for workload in (i for i in items if i["kind"] == "Workload" and kind == "job"):
        if workload["metadata"]["ownerReferences"][0]["name"] == name:
            workload["spec"]["queueName"] = item["metadata"]["labels"]["kueue.x-k8s.io/queue-name"]
            pods = {"count": item["spec"]["parallelism"], "template": item["spec"]["template"]}
            workload["spec"]["podSets"][0].update(pods)


@pytest.mark.parametrize(
    ("name", "number", "code", "who"),
    [
        ("01-resource-not-covered", 1, "admissible-now", "the queue's administrator"),
        ("02-quota-in-use", 2, "admissible-now", "the queue's administrator"),
        ("03-larger-than-quota", 1, "admissible-now", "the queue's administrator"),
        ("03-larger-than-quota", 2, "admissible-now", ""),
        ("04-local-queue-missing", 1, "admissible-now", ""),
        ("05-queue-inactive", 1, "admissible-now", "the queue's administrator"),
        ("06-preemption-not-allowed", 1, "evicts-others", "the queue's administrator"),
        ("08-behind-the-head", 1, "admissible-now", "the queue's administrator"),
        ("deactivated", 1, "admissible-now", ""),
    ],
)
def test_printed_command_gets_the_workload_admitted(name, number, code, who, tmp_path):
    fix = admission(*question(name))["fixes"]["items"][number - 1]
    command = ask(*question(name), "--fix", str(number)).out.splitlines()[-1]

    after = changed(name, tmp_path, lambda items: run_command(command, items))

    assert admission(*after)["diagnosis"]["code"] == code
    assert fix["ask"].partition(" and ")[0] == who or fix["ask"].endswith(who)


@pytest.mark.parametrize("name", CASES)
def test_every_replayed_fix_is_derived_from_its_outcome(name):
    fixes = (admission(*question(name))["fixes"] or {"items": []})["items"]
    replayed = [fix for fix in fixes if fix["replayed"]]

    assert [fix["outcome"]["reachesGoal"] for fix in replayed] == [f["complete"] for f in replayed]


def test_outcome_names_the_jobs_that_kueue_evicts():
    fix = admission(*question("06-preemption-not-allowed"))["fixes"]["items"][0]
    end = fix["outcome"]["queue"]

    assert (end["stage"], len(end["evicted"])) == ("admitted", len(fix["evicts"]))
    assert [row["label"] for row in fix["rows"] if end["evicted"][0] in row["text"]] == ["Harm"]


def test_fix_does_not_remove_the_selector_that_the_flavor_added():
    report = ask(*question("12-admitted-without-nodes"), "--all-fixes", "--details").out

    actions = [fix.action for fix in Screen.of(report).fixes]
    assert actions
    assert [action for action in actions if re.search("(?i)remove.*pool=a100", action)] == []


def test_waiting_job_is_told_that_no_node_is_large_enough(tmp_path):
    def shrink(items):
        for node in (item for item in items if item["kind"] == "Node"):
            node["status"]["allocatable"]["nvidia.com/gpu"] = "4"

    found = admission(*changed("02-quota-in-use", tmp_path, shrink))

    assert (found["diagnosis"]["code"], found["place"], found["fitsNodes"]) == (
        "quota-in-use",
        3,
        False,
    )
    (then,) = (row for row in found["diagnosis"]["rows"] if row["label"] == "Then")
    assert not then["isDetail"]
    assert "4 GPUs" in then["text"]


@pytest.mark.parametrize(
    ("name", "doubt"),
    [("04-local-queue-missing", "not checked"), ("10-no-workload", "It waits until Kueue")],
)
def test_without_the_objects_of_kueue_its_decision_is_left_open(name, doubt, tmp_path):
    def drop(items):
        items[:] = [item for item in items if "kueue" not in item["apiVersion"]]

    screen = Screen.of(ask(*changed(name, tmp_path, drop)).out)

    assert "Kueue" in screen.verdict
    assert doubt in f"{screen.verdict} {screen.outlook}"


def test_overview_lists_what_waits_and_counts_for_the_exit_code():
    code, out, _ = ask("why", *EXAMPLE, "--exit-code", "-o", "json")

    rows = [
        (row["code"], row["podCount"], *row["workloads"]) for row in json.loads(out)["overview"]
    ]
    assert code == 1
    assert rows == [
        ("larger-than-quota", 4, "Job ml/huge"),
        ("local-queue-missing", 1, "Job ml/sweep"),
        ("quota-in-use", 1, "Job ml/train"),
    ]
    assert ask("why", "-n", "vision", *EXAMPLE, "--exit-code").code == 0


def test_overview_tells_a_workload_that_is_too_large_from_one_that_waits_its_turn(tmp_path):
    def enlarge(items):
        for item in items:
            if item["kind"] == "Workload" and "small" in item["metadata"]["name"]:
                item["spec"]["podSets"][0]["count"] = 500

    source = changed("08-behind-the-head", tmp_path, enlarge)[-2:]

    rows = json.loads(ask("why", *source, "-o", "json").out)["overview"]
    assert [r["code"] for r in rows if "JobSet ml/small" in r["workloads"]] == ["larger-than-quota"]


def test_overview_lists_a_job_that_is_admitted_but_suspended():
    out = ask("why", *question("admitted-but-suspended")[-2:], "-o", "json").out

    assert [row["code"] for row in json.loads(out)["overview"]] == ["admitted-but-suspended"]


def test_search_at_the_work_limit_is_shorter_and_says_so(monkeypatch):
    words = question("02-quota-in-use")
    whole = admission(*words)["fixes"]
    monkeypatch.setattr("kschedx.base.work.MAX_WORK", 1000)
    monkeypatch.setattr("kschedx.base.work.MAX_WORK_PER_POD", 0)

    short = admission(*words)["fixes"]

    assert (whole["limitHit"], short["limitHit"]) == (False, True)
    assert short["replays"] < whole["replays"]
    assert "The work limit stopped the search for" in flat(ask(*words, "--details").out)


def test_every_gap_of_the_replay_has_a_sentence():
    gaps = set(KueueGap) - {KueueGap.PODS_READY_TIMEOUT}

    assert len({describe_gap(UncheckedPart(each, "x")) for each in gaps}) == len(gaps)


def test_overview_counts_gated_pods_once():
    out = ask("why", *question("gated-pods-of-a-deployment")[-2:], "-o", "json").out

    assert [(r["code"], r["podCount"]) for r in json.loads(out)["overview"]] == [
        ("quota-in-use", 2)
    ]


def test_preempt_names_the_evicted_workloads():
    words = ("preempt", *question("evicts-others")[1:])

    victims = json.loads(ask(*words, "-o", "json").out)["admission"]["evicts"]

    assert re.match("Yes.* Job low .* Job ml/urgent", Screen.of(ask(*words).out).verdict)
    assert admission(*question("evicts-others"))["fitsNodes"] is True
    assert [(each["name"], each["priority"]) for each in victims] == [("Job ml/low", 10)]


def test_preempt_names_the_scheduler_that_placed_the_pods():
    out = flat(ask("preempt", *question("evicts-others")[1:], "--details").out)

    assert re.search(r"Nodes its pod would fit.*Replayed with Kueue [\d.]+ and kube-scheduler", out)


def test_queues_of_a_namespace_are_those_that_its_local_queues_name():
    def report(*words):
        return json.loads(ask("queues", *EXAMPLE, *words, "-o", "json").out)

    first, second = report()["clusterQueues"]
    without = report("-n", "other")

    assert report("-n", first["localQueues"][0].partition("/")[0])["clusterQueues"] == [first]
    assert without["clusterQueues"] == [first, second]
    assert without["notes"][0].startswith("found no LocalQueue in namespace other")


@pytest.mark.parametrize("target", ["clusterqueue/vision", "localqueue/x"])
def test_why_for_a_queue_points_to_the_queues_command(target):
    assert "hint: kschedx queues shows" in ask("why", target, *EXAMPLE).err


@pytest.mark.parametrize(("names", "skipped"), [("a", False), ("ab", True)])
def test_owner_of_a_workload_is_not_called_skipped(names, skipped, tmp_path):
    def change(items):
        workload = next(item for item in items if item["kind"] == "Workload")
        job = {"apiVersion": "kubeflow.org/v1", "kind": "MPIJob"}
        workload["metadata"]["ownerReferences"] = [{**job, "name": "a"}]
        namespace = workload["metadata"]["namespace"]
        items += [{**job, "metadata": {"name": name, "namespace": namespace}} for name in names]

    err = ask("why", "mpijob/a", "-f", changed("evicts-others", tmp_path, change)[-1]).err

    assert ("skipped" in err) == skipped
    assert ("in place of their owners: 1 MPIJob" in err) != skipped


def test_check_points_at_the_queue_of_a_job_with_a_generated_name(tmp_path):
    (tmp_path / "job.yaml").write_text(
        "apiVersion: batch/v1\nkind: Job\nmetadata:\n  generateName: train-\n  labels:\n"
        "    kueue.x-k8s.io/queue-name: missing\n"
        "spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}\n"
    )

    assert "job.yaml:6:5" in ask("check", str(tmp_path / "job.yaml"), *EXAMPLE).out


def test_queues_shows_cluster_queues_beside_those_of_volcano():
    report = json.loads(ask("queues", "-f", "example:gang", *EXAMPLE, "-o", "json").out)

    gpus = {queue["name"]: queue["quotas"][1] for queue in report["clusterQueues"]}
    assert len(report["queues"]) >= 2
    assert [gpus["vision"][key] for key in ("nominal", "used", "borrowed", "free")] == [8, 12, 4, 4]
    assert [queue["waiting"] for queue in report["clusterQueues"]] == [2, 0]


def test_fix_after_which_a_job_only_waits_for_its_turn_says_that_kueue_can_admit_it():
    out = flat(ask("why", "job/ml/huge", *EXAMPLE).out)

    assert "Result Kueue can admit it once other jobs end" in out
    assert "it still waits" not in out
