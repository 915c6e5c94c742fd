"""What `why` says of a workload, a claim, a node, a budget or a namespace itself."""

import json
import re
import shlex
from pathlib import Path

import pytest

from tests.diagnosis.leads import incidents
from tests.form import form_faults
from tests.questions import QUESTIONS, REPORTS, Answer, ask
from tests.replay.simulate.clusters import (
    Raw,
    budget,
    daemon_set,
    deployment,
    node,
    pod,
    stateful_set,
)
from tests.screens import Screen, flat

NOW, JUST_NOW, EARLIER = (f"2026-03-10T{time}Z" for time in ("09:40:00", "09:39:55", "09:00:00"))
CRASH = {"name": "c", "restartCount": 5, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}


@pytest.fixture
def why(tmp_path: Path):
    def answer(items: list[Raw], *arguments: str) -> Answer:
        file = tmp_path / "cluster.json"
        metadata = {"annotations": {"kschedx.io/taken-at": NOW}}
        cluster = {"apiVersion": "v1", "kind": "List", "metadata": metadata}
        file.write_text(json.dumps(cluster | {"items": [node("n1"), *items]}))
        return ask("why", *arguments, "-f", str(file), "--complete", "--exit-code")

    return answer


def report_of(answer: Answer) -> Raw:
    return json.loads(answer.out)


def changed(item: Raw, **parts: Raw) -> Raw:
    return item | {name: item.get(name, {}) | part for name, part in parts.items()}


def simple(kind: str, name: str, api: str = "v1", **parts: Raw) -> Raw:
    metadata = {"name": name, "namespace": "default", "uid": name, "creationTimestamp": EARLIER}
    return changed({"apiVersion": api, "kind": kind, "metadata": metadata}, **parts)


def owned_by(kind: str, name: str, api: str = "apps/v1") -> Raw:
    owner = {"apiVersion": api, "kind": kind, "name": name, "uid": name, "controller": True}
    return {"ownerReferences": [owner]}


def warning(kind: str, name: str, reason: str, message: str = "it went wrong") -> Raw:
    about = {"kind": kind, "name": name, "namespace": "default"}
    event = {"type": "Warning", "reason": reason, "message": message, "lastTimestamp": JUST_NOW}
    return simple("Event", f"{name}.{reason}") | event | {"involvedObject": about}


def stored(at: str, generation: int = 1, seen: int = 0, **spec: object) -> Raw:
    metadata = {"generation": generation, "creationTimestamp": at}
    item = deployment("web", "1", "n1")[0]
    return changed(item, metadata=metadata, spec=spec, status={"observedGeneration": seen})


def rollout(at: str, *statuses: Raw) -> list[Raw]:
    """Return a Deployment with two old pods, and a new one that is not Ready."""
    item, old, *pods = deployment("web", "1", "n1", "n1")
    metadata = {"name": "web-new", "uid": "web-new", "creationTimestamp": at}
    new = changed(json.loads(json.dumps(old)), metadata=metadata, spec={"replicas": 1})
    status = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": statuses}
    new["spec"]["template"]["spec"]["containers"][0]["image"] = "app:0"
    item["spec"] = item["spec"] | {"template": new["spec"]["template"]}
    unready = pod("web-new-0", "1", on="n1", owner=("ReplicaSet", "web-new"))
    return [
        item,
        old,
        new,
        *pods,
        changed(unready, metadata={"creationTimestamp": at}, status=status),
    ]


def stopping(deadline: str) -> list[Raw]:
    item, first = stateful_set("web", "1", "n1")
    return [item, changed(first, metadata={"deletionTimestamp": deadline})]


def job(name: str = "web", cron: str = "", status: Raw | None = None, **more: object) -> Raw:
    template = {"spec": pod("any", "1", **more)["spec"]}
    metadata = owned_by("CronJob", cron, "batch/v1") if cron else {}
    parts = {"metadata": metadata, "spec": {"template": template}, "status": status or {}}
    return simple("Job", name, "batch/v1", **parts)


def cron_job(**spec: object) -> Raw:
    return simple("CronJob", "web", "batch/v1", spec=spec)


def run_of_cron_job(at: str) -> list[Raw]:
    running = pod("web-1-a", "1", on="n1", owner=("Job", "web-1"))
    return [job("web-1", "web"), changed(running, metadata={"creationTimestamp": at})]


def selecting(key: str, value: str) -> list[Raw]:
    item = daemon_set("web", "1")[0]
    item["spec"]["template"]["spec"]["nodeSelector"] = {key: value}
    return [node("n2", labels={"kubernetes.io/os": "linux"}), item]


def claim(mode: str, at: str = EARLIER) -> list[Raw]:
    spec = {"storageClassName": "disk", "accessModes": ["ReadWriteOnce"]}
    disk = {"provisioner": "example.com/disk", "volumeBindingMode": mode}
    return [
        simple("PersistentVolumeClaim", "web", spec=spec, metadata={"creationTimestamp": at}),
        simple("StorageClass", "disk", "storage.k8s.io/v1", metadata={"namespace": ""}) | disk,
    ]


def namespace(name: str = "default", **metadata: object) -> Raw:
    return simple("Namespace", name, metadata={"namespace": "", **metadata})


def ledger(**status: object) -> Raw:
    return simple("Ledger", "web", "example.com/v1", status=status)


FAILED = {"conditions": [{"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}]}
STALLED = [{"type": "Stalled", "status": "True", "reason": "NoLicence"}]
OF_LEDGER = {"metadata": owned_by("Ledger", "web", "example.com/v1")}
NO_REPLICA_SET = warning("Deployment", "web", "ReplicaSetCreateError")
REFUSED_JOBS = [job(f"web-{n}", "web", priorityClassName="gone") for n in range(3)]


def counted(updated: int) -> list[Raw]:
    item, *rest = deployment("web", "1", "n1")
    return [changed(item, status={"replicas": 1, "updatedReplicas": updated}), *rest]


CASES: dict[str, tuple[str, list[Raw], str, int]] = {
    "healthy": ("deploy", deployment("web", "1", "n1"), "no-pending-pod", 0),
    "only its pods wait": ("deploy", deployment("web", "9", ""), "has-pending-pods", 1),
    "scaled to zero": ("deploy", deployment("web", "1"), "wants-no-pods", 0),
    "paused from the start": ("deploy", [stored(EARLIER, seen=1, paused=True)], "suspended", 0),
    "created seconds ago": ("deploy", [stored(JUST_NOW)], "controller-silent", 0),
    "seen seconds ago": ("deploy", [stored(JUST_NOW, seen=1)], "pods-missing", 0),
    "never seen": ("deploy", [stored(EARLIER)], "controller-silent", 1),
    "change not seen": ("deploy", [stored(EARLIER, 2, seen=1)], "controller-silent", 1),
    "no cause": ("deploy", [stored(EARLIER, seen=1)], "pods-missing", 1),
    "written by hand": ("ds", daemon_set("web", "1"), "wants-no-pods", 0),
    "normal rollout": ("deploy", rollout(JUST_NOW), "pods-not-ready", 0),
    "new pod never Ready": ("deploy", rollout(EARLIER), "pods-not-ready", 1),
    "new pod crashes": ("deploy", rollout(JUST_NOW, CRASH), "pods-not-ready", 1),
    "ReplicaSet refused": ("deploy", [*counted(0), NO_REPLICA_SET], "creation-refused", 1),
    "refused change undone": ("deploy", [*counted(1), NO_REPLICA_SET], "no-pending-pod", 0),
    "old pod stops": ("sts", stopping("2026-03-10T09:40:20Z"), "recovers-by-itself", 0),
    "old pod never stops": ("sts", stopping(EARLIER), "pods-missing", 1),
    "for other nodes": ("ds", selecting("kubernetes.io/os", "windows"), "selects-no-node", 0),
    "misspelled selector": ("ds", selecting("kubernetes.io/os", "Linux"), "selects-no-node", 1),
    "Job has failed": (
        "job",
        [job(status=FAILED), warning("Job", "web", "DeadlineExceeded")],
        "no-pending-pod",
        0,
    ),
    "between runs": ("cj", [cron_job()], "wants-no-pods", 0),
    "suspended CronJob": ("cronjob", [cron_job(suspend=True)], "suspended", 0),
    "short run": (
        "cj",
        [cron_job(concurrencyPolicy="Forbid"), *run_of_cron_job(JUST_NOW)],
        "no-pending-pod",
        0,
    ),
    "long run": (
        "cj",
        [cron_job(concurrencyPolicy="Forbid"), *run_of_cron_job(EARLIER)],
        "jobs-unfinished",
        0,
    ),
    "its Jobs' pods are refused": ("cj", [cron_job(), *REFUSED_JOBS], "priority-class-missing", 1),
    "claim waits for a pod": ("pvc", claim("WaitForFirstConsumer"), "no-pending-pod", 0),
    "new claim": ("pvc", claim("Immediate", JUST_NOW), "volume-not-created", 0),
    "old claim": ("pvc", claim("Immediate"), "volume-not-created", 1),
    "claim without its class": ("pvc", claim("Immediate")[:1], "class-missing", 1),
    "budget": ("pdb", [budget("web", "web"), *deployment("web", "1", "n1")], "no-pending-pod", 0),
    "node": ("node", [node("web")], "no-pending-pod", 0),
    "namespace just deleted": (
        "ns",
        [namespace("web", deletionTimestamp=JUST_NOW)],
        "namespace-terminating",
        0,
    ),
    "namespace held": (
        "ns",
        [namespace("web", deletionTimestamp=EARLIER)],
        "namespace-terminating",
        1,
    ),
    "custom kind": (
        "ledger",
        [ledger(), changed(pod("a", "1", on="n1"), **OF_LEDGER)],
        "no-pending-pod",
        0,
    ),
    "custom kind at fault": ("ledgers", [ledger(conditions=STALLED)], "wants-no-pods", 1),
}


@pytest.mark.parametrize(("kind", "items", "code", "exit_code"), CASES.values(), ids=CASES)
def test_object_gets_its_diagnosis_and_only_a_fault_is_a_finding(why, kind, items, code, exit_code):
    screen, data = why(items, kind, "web"), why(items, f"{kind}/web", "-o", "json")

    assert (report_of(data)["workload"]["diagnosis"]["code"], data.code) == (code, exit_code)
    assert form_faults(screen.out) == []
    assert flat(screen.out).startswith(report_of(data)["message"])


@pytest.mark.parametrize(
    ("name", "field"),
    [
        ("never seen", "lacking"),
        ("its Jobs' pods are refused", "lacking"),
        ("new pod crashes", "stuck"),
        ("ReplicaSet refused", "stuck"),
    ],
)
def test_overview_lists_a_faulty_workload_once(why, name, field):
    kind, items, code, _ = CASES[name]

    answer = why(items, "-o", "json")

    (listed,), (row,) = report_of(answer)[field], report_of(answer)["overview"]
    assert (listed["diagnosis"]["code"], answer.code) == (code, 1)
    assert row["workloads"] == [f"{'CronJob' if kind == 'cj' else 'Deployment'} default/web"]
    assert why(items, "-l", "app=other").code == 0


@pytest.mark.parametrize("name", [name for name, case in CASES.items() if not case[3]])
def test_overview_lists_no_workload_without_a_fault(why, name):
    answer = why(CASES[name][1], "-o", "json")

    assert (report_of(answer)["overview"], answer.code) == ([], 0)


def test_only_a_stuck_rollout_is_blamed_on_its_change(why):
    normal, stuck = (why(rollout(at), "deploy/web").out for at in (JUST_NOW, EARLIER))

    assert "rollout undo" not in normal
    assert "kubectl rollout undo deployment/web -n default" in stuck


def test_refusal_of_a_cron_job_names_the_object_and_the_skipped_runs(why):
    items = [cron_job(concurrencyPolicy="Forbid"), REFUSED_JOBS[0]]

    diagnosis = report_of(why(items, "cj/web", "-o", "json"))["workload"]["diagnosis"]

    assert diagnosis["facts"] == {"name": "gone"}
    assert "Forbid skips later runs until Job web-0 ends" in flat(why(items, "cj/web").out)


@pytest.mark.parametrize("owners", [2, 1], ids=["with its ReplicaSet", "without"])
def test_warning_of_a_workload_is_shown_once_beside_its_pending_pods(why, owners):
    *above, waiting = deployment("web", "9", "")
    waiting["metadata"]["labels"]["pod-template-hash"] = "old"
    items = [*above[:owners], waiting, warning("Deployment", "web", "LicenceExpired")]

    assert why(items, "deploy/web").out.count("LicenceExpired") == 1


@pytest.mark.parametrize(
    "words", ["-n shp", "ns/shp", "deploy/web -n shp", "deploy/shp/web", "a -n shp"]
)
def test_missing_namespace_is_an_error(why, words):
    answer = why([namespace("shop")], *words.split())

    assert answer.code == 3
    assert answer.err.startswith("error[no-such-namespace]")
    assert "did you mean shop?" in answer.err


@pytest.mark.parametrize("target", ["svc/web", "cronjb/web"])
def test_hint_lists_all_kinds(why, target):
    assert "cronjob, pvc, pdb, node and ns" in why([pod("a", "1")], target).err


def suggested(screen):
    """Return the arguments of each command of kschedx on a screen."""
    return [shlex.split(line) for line in re.findall(r"(?:: |  )kschedx (.*)", screen)]


def test_overview_of_a_named_namespace_suggests_no_second_target(why):
    (words,) = suggested(why([pod("a", "9")], "ns/default").out)

    assert words[:2] == ["why", "default/a"]
    assert "ns/default" not in words
    assert ask(*words).code == 1


@pytest.mark.parametrize("target", ["node/n1", "pdb/web"])
def test_suggested_commands_run_as_they_are(why, target):
    items = [*CASES["budget"][1], pod("large", "9")]

    commands = suggested(why(items, target).out)

    assert commands
    assert {ask(*words).code for words in commands} <= {0, 1}


def test_steps_of_a_workload_are_numbered_after_the_fixes_of_its_pods():
    question = QUESTIONS["reports/cron-job-too-large"]

    assert "--fix 3" not in flat(ask(*question).out)  # fix 1 deletes the Jobs itself
    assert "--fix" not in ask(*question, "--no-fixes").out
    assert (
        "\nkubectl delete job report-29972753 report-29972754 -n cron\n"
        in ask(*question, "--fix", "3").out
    )


def test_pod_of_a_cron_job_says_that_later_runs_are_skipped():
    (found,) = report_of(ask(*QUESTIONS["reports/cron-job-held-by-pending-job"], "-o", "json"))[
        "explanations"
    ]

    answer = ask(
        "why",
        found["pods"][0]["name"],
        "-f",
        str(REPORTS / "cron-job-held-by-pending-job.yaml"),
        "--complete",
    )

    assert "concurrencyPolicy Forbid" in flat(answer.out)


def test_page_has_the_steps_and_leads_of_a_workload():
    page = ask(*QUESTIONS["reports/priority-class-missing"], "-o", "html").out

    assert '<p class="do">Change the PriorityClass high-prority to high-priority' in page
    assert "<dt>Clue</dt>" in page


def quota_of(hard):
    counts = {"hard": hard, "used": dict.fromkeys(hard, "0")}
    return incidents.made("ResourceQuota", "cap", spec={"hard": hard}, status=counts)


def test_daemon_set_without_a_status_is_told_about_its_quota(tmp_path):
    (agent,) = incidents.program("DaemonSet", "agent", {}, ())
    message = 'pods "agent-x" is forbidden: exceeded quota: cap, requested: pods=1'
    refusal = incidents.event(agent, "FailedCreate", message)
    items = [incidents.node(), agent, refusal, quota_of({"pods": "0"})]

    found = incidents.asker(tmp_path)(items, "ds/agent")

    assert found["code"] == "quota-exceeded"
    assert "ResourceQuota cap from 0 to 1" in Screen.of(found["screen"]).fixes[0].action


def test_second_edit_of_a_job_keeps_what_the_first_has_set(tmp_path):
    (job,) = incidents.program("Job", "setup", {}, ())
    items = [incidents.node(), job, quota_of({"limits.cpu": "8", "limits.memory": "8Gi"})]

    found = incidents.asker(tmp_path)(items, "job/setup")

    screen = " ".join(found["screen"].split())
    assert "limits.cpu to 100m and limits.memory to 128Mi" in screen
    assert '/limits","value":{"cpu":"100m"}}' in screen
    assert '/limits/memory","value":"128Mi"}' in screen
