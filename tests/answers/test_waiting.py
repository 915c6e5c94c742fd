"""`why` simulates doing nothing before it asks for a fix, and promises no more than that shows."""

import json
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import pytest

from kschedx.answers.pending.watch import watch
from kschedx.input.live.lister import Lister
from kschedx.model.api.release import Release
from tests.answers.moving_clusters import (
    Item,
    at,
    deployment,
    node,
    quota,
    refused,
    replica_set,
    running,
    stopping,
    template,
    unscheduled,
    waiting,
    workload,
)
from tests.builders import setup
from tests.input.live.listing_server import ListingServer
from tests.input.live.tls_server import CERTIFICATE, tls_server, write_kubeconfig
from tests.loading import load
from tests.questions import ask, ask_about

RECOVERS = "recovers-by-itself"
WEB = ("deploy/web", "-n", "shop")


def screen(folder: Path, cluster: list[Item], *target: str) -> str:
    return " ".join(ask_about(folder, cluster, "why", *target).out.split())


def report(folder: Path, cluster: list[Item], *target: str) -> Item:
    return json.loads(ask_about(folder, cluster, "why", *target, "-o", "json").out)


def rollout_under_quota(
    old_pod: Callable[[Item], Item | None] = stopping,
    new_pod: Callable[[Item], Item] = dict,
    *,
    cpu: int = 16,
    refusals: tuple[int, int] = (-5, -2),
) -> list[Item]:
    """Return a rollout of two replicas whose second new pod the quota has refused."""
    web = deployment(template(version=2), 2)
    old = replica_set(web, 1, template(), 1)
    new = replica_set(web, 2, template(version=2), 2)
    pods = [running(old, "a"), old_pod(running(old, "b", "n2")), new_pod(running(new, "c"))]
    pods = list(filter(None, pods))
    nodes = [node("n1", cpu), node("n2", cpu)]
    return [*nodes, quota(3, len(pods)), web, old, new, refused(new, *refusals), *pods]


def gone(_: Item) -> None:
    return None


def test_quota_that_an_old_pod_frees_is_no_fault(tmp_path: Path) -> None:
    assert screen(tmp_path, rollout_under_quota(), *WEB).startswith(
        "Deployment shop/web is rolling out: it waits for pod web-1-b to stop, which frees room in "
        "ResourceQuota compute. It will fix itself: the rollout completes in about 50s. Read from"
    )
    answer = report(tmp_path, rollout_under_quota(), *WEB)
    assert answer["workload"]["diagnosis"]["code"] == RECOVERS
    assert answer["workload"]["diagnosis"]["facts"]["stopping"] == ["shop/web-1-b"]
    assert not answer["finding"]
    assert not answer.get("creationFixes")


def test_overview_only_mentions_a_workload_that_recovers(tmp_path: Path) -> None:
    answer = report(tmp_path, rollout_under_quota(), "-A")
    assert not answer["finding"]
    assert answer["lacking"] == answer["stuck"] == answer["overview"] == []
    assert "Deployment shop/web is held up for now, and recovers by itself" in answer["notes"]


@pytest.mark.parametrize(("due", "codes"), [(25, []), (-600, ["quota-exceeded"])])
def test_watch_counts_a_full_quota_only_if_it_lasts(
    tmp_path: Path, due: int, codes: list[str]
) -> None:
    web = deployment(template(), 2)
    new = replica_set(web, 1, template(), 2)
    job = workload("Job", template("backup"), 1)
    holder = stopping(running(job, "a"), due, deletionGracePeriodSeconds=3600)
    ask_about(tmp_path, [node(), quota(2), web, new, running(new, "a"), holder], "why")
    cluster = load([str(tmp_path / "cluster.json")], complete=True, release=Release())
    seen = watch(cluster, setup(Release()), None, datetime.fromisoformat(at(0)))
    assert [entry.cause for entry in seen.faulty] == codes


def test_snapshot_gives_the_answer_of_its_dump(tmp_path: Path) -> None:
    saved = str(tmp_path / "saved.json")
    ask_about(tmp_path, rollout_under_quota(), "snapshot", saved)
    answer = json.loads(ask("why", *WEB, "-f", saved, "-o", "json").out)
    assert answer["workload"]["diagnosis"]["code"] == RECOVERS


def test_live_cluster_gives_the_answer_of_its_dump(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server = ListingServer(rollout_under_quota())
    monkeypatch.setattr(Lister, "version", lambda _: ("v1.35.4", at(0)))
    with tls_server(lambda request: request.answer(200, server.get(request.path).body)) as (url, _):
        cluster = {"server": url, "certificate-authority": str(CERTIFICATE)}
        monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "config", cluster, {})))
        answer = json.loads(ask("why", *WEB, "-o", "json").out)
    assert answer["workload"]["diagnosis"]["code"] == RECOVERS


def test_controller_that_was_refused_just_now_retries_by_itself(tmp_path: Path) -> None:
    text = screen(tmp_path, rollout_under_quota(gone), *WEB)
    assert "is rolling out: it waits for its controller to try again" in text
    assert "17m" not in text
    assert "What to do" not in text


def test_long_pause_of_a_controller_is_named_with_a_way_to_end_it(tmp_path: Path) -> None:
    text = screen(tmp_path, rollout_under_quota(gone, refusals=(-3000, -200)), *WEB)
    assert (
        "may pause for up to 17m. This makes it try now: kubectl annotate replicaset/web-2" in text
    )
    assert "plus that pause" in text
    assert "What to do" not in text


def test_controller_that_has_missed_its_retry_remains_a_finding(tmp_path: Path) -> None:
    answer = report(tmp_path, rollout_under_quota(gone, refusals=(-3000, -2000)), *WEB)
    assert answer["workload"]["diagnosis"]["code"] == "refusal-ended"
    assert answer["finding"]


def with_dead_node() -> list[Item]:
    first, _, *rest = rollout_under_quota()
    return [first, node("n2", ready="Unknown"), *rest]


def with_rival() -> list[Item]:
    rival = workload("ReplicaSet", template("mailer"), 2)
    return [*rollout_under_quota(), rival, refused(rival)]


def paused() -> list[Item]:
    cluster = rollout_under_quota()
    next(item for item in cluster if item["kind"] == "Deployment")["spec"]["paused"] = True
    return cluster


NOT_ENOUGH = {
    "overdue": rollout_under_quota(lambda pod: stopping(pod, -600)),
    "finalizer": rollout_under_quota(lambda pod: stopping(pod, finalizers=["example.com/keep"])),
    "dead node": with_dead_node(),
    "crash": rollout_under_quota(new_pod=lambda pod: waiting(pod, "CrashLoopBackOff", 4)),
    "image": rollout_under_quota(new_pod=lambda pod: waiting(pod, "ImagePullBackOff")),
    "rival for the quota": with_rival(),
    "paused": paused(),
}


@pytest.mark.parametrize("target", [WEB, ("-A",)], ids=["workload", "overview"])
@pytest.mark.parametrize("name", NOT_ENOUGH)
def test_nothing_is_promised_if_the_cluster_speaks_against_it(
    tmp_path: Path, name: str, target: tuple[str, ...]
) -> None:
    answer = ask_about(tmp_path, NOT_ENOUGH[name], "why", *target, "-o", "json").out
    assert json.loads(answer)["finding"]
    assert RECOVERS not in answer
    assert "by itself" not in answer
    assert "It will fix itself" not in answer


def recreation(new_template: Item, *others: Item) -> list[Item]:
    """Return a Deployment with the strategy Recreate, whose old pod is stopping."""
    web = workload("Deployment", new_template, 1, strategy={"type": "Recreate"})
    old = replica_set(web, 1, template(), 0)
    return [node(cpu=4), web, old, stopping(running(old, "a")), *others]


def test_template_that_no_pod_has_tried_gets_a_proviso(tmp_path: Path) -> None:
    text = screen(tmp_path, recreation(template(version=2)), *WEB)
    assert "the rollout completes in about 40s, if the new pods start." in text


@pytest.mark.parametrize(
    "field", [{"schedulerName": "other"}, {"schedulingGates": [{"name": "example.com/wait"}]}]
)
def test_nothing_is_promised_if_the_new_pods_are_not_checked(tmp_path: Path, field: Item) -> None:
    assert "fix itself" not in screen(tmp_path, recreation(template(**field)), *WEB)


def test_rollout_that_stops_later_is_said_to(tmp_path: Path) -> None:
    text = screen(tmp_path, recreation(template(cpu=5)), *WEB)
    assert "waiting is not enough: later, a new pod fits no node" in text
    assert "kschedx simulate-upgrade deployment/web -n shop" in text
    assert "fix itself" not in text


def test_preemption_that_waiting_brings_is_named(tmp_path: Path) -> None:
    batch = workload("ReplicaSet", template("batch", cpu=2), 1)
    urgent = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}
    urgent["metadata"] = {"name": "urgent"}
    new_template = template(cpu=3, priorityClassName="urgent")
    text = screen(tmp_path, recreation(new_template, urgent, batch, running(batch, "a")), *WEB)
    assert "its new pods may preempt a pod of ReplicaSet batch" in text
    assert "fix itself" not in text


def test_controller_that_could_have_acted_is_not_waited_for(tmp_path: Path) -> None:
    web = workload("ReplicaSet", template(), 2)
    cluster = [node(), web, running(web, "a"), stopping(running(web, "b"))]
    answer = report(tmp_path, cluster, "replicaset/web", "-n", "shop")
    assert answer["workload"]["diagnosis"]["code"] == "pods-missing"


def test_pod_that_crashed_before_its_deletion_is_not_expected_to_do_better(tmp_path: Path) -> None:
    web = workload("StatefulSet", template(), 1)
    pod = running(web, "0")
    target = "statefulset/web", "-n", "shop"
    assert "It will fix itself" in screen(tmp_path, [node(), web, stopping(pod)], *target)
    crashed = stopping(waiting(pod, "CrashLoopBackOff", 4))
    assert "fix itself" not in screen(tmp_path, [node(), web, crashed], *target)


@pytest.mark.parametrize("kind", ["ReplicaSet", "StatefulSet", "Job"])
def test_each_kind_waits_for_the_quota_of_another_workload(tmp_path: Path, kind: str) -> None:
    other = workload("ReplicaSet", template("old"), 0)
    web = workload(kind, template(), 1)
    cluster = [node(), quota(1), other, stopping(running(other, "a")), web, refused(web)]
    text = screen(tmp_path, cluster, f"{kind.lower()}/web", "-n", "shop")
    assert "lacks its only pod for now: it waits for pod old-a to stop" in text
    assert "What to do" not in text


@pytest.mark.parametrize(
    ("steps", "outlook"),
    [
        ([], "It will fix itself: the rollout completes in about"),
        (
            [{"setWeight": 100}, {"pause": {}}],
            "Assumes somebody promotes the Rollout at each pause",
        ),
    ],
)
def test_argo_rollout_waits_for_its_quota_too(
    tmp_path: Path, steps: list[Item], outlook: str
) -> None:
    canary = {"maxSurge": 1, "maxUnavailable": 0, "steps": steps}
    web = workload("Rollout", template(version=2), 2, strategy={"canary": canary})
    web["apiVersion"] = "argoproj.io/v1alpha1"
    web["status"] = {"currentPodHash": "2", "stableRS": "1", "currentStepIndex": 0}
    sets = [replica_set(web, number, template(version=number), number) for number in (1, 2)]
    as_text = json.dumps(sets).replace("pod-template-hash", "rollouts-pod-template-hash")
    old, new = json.loads(as_text.replace("deployment.kubernetes.io", "rollout.argoproj.io"))
    pods = running(old, "a"), stopping(running(old, "b")), running(new, "c")
    text = screen(tmp_path, [node(), quota(3), web, old, new, *pods], "rollout/web", "-n", "shop")
    assert "is rolling out: it waits for pod web-1-b to stop" in text
    assert outlook in text


def surge_beyond_room(first_pod: Callable[[Item], Item]) -> list[Item]:
    """Return a rollout with two extra pods, on a node that has room for one."""
    web = deployment(template(version=2), 2, surge=2)
    old = replica_set(web, 1, template(), 2)
    new = replica_set(web, 2, template(version=2), 2)
    pods = running(old, "a"), running(old, "b"), first_pod(running(new, "c"))
    return [node(cpu=3), web, old, new, *pods, unscheduled(running(new, "d"))]


@pytest.mark.parametrize("target", [WEB, ("shop/web-2-d",), ("-A",)])
def test_pending_pod_that_waits_its_turn_gets_no_fix(
    tmp_path: Path, target: tuple[str, ...]
) -> None:
    text = screen(tmp_path, surge_beyond_room(waiting), *target)
    assert "It will fix itself: once pod web-2-c has started, the rollout completes in" in text
    assert "What to do" not in text
    assert "(simulated)" not in text


def test_pending_pod_behind_a_crashing_one_remains_stuck(tmp_path: Path) -> None:
    cluster = surge_beyond_room(lambda pod: waiting(pod, "CrashLoopBackOff", 4))
    (explanation,) = report(tmp_path, cluster, "shop/web-2-d")["explanations"]
    assert explanation["diagnosis"]["code"] == "rollout-stuck"
    assert explanation["fixes"]["items"]


def test_preempt_offers_no_priority_to_a_pod_that_only_waits_its_turn(tmp_path: Path) -> None:
    text = ask_about(tmp_path, surge_beyond_room(waiting), "preempt", "shop/web-2-d").out
    assert "It will fix itself" in text
    assert "What to do" not in text


@pytest.mark.parametrize(
    ("new_on", "needs", "found"),
    [
        ((), "a node without an old pod", "old pods on n1 and n2"),
        (("n2",), "a node without another of its pods", "on n1, and 1 new pod on n2"),
    ],
)
def test_anti_affinity_names_the_new_pods_that_close_nodes(
    tmp_path: Path, new_on: tuple[str, ...], needs: str, found: str
) -> None:
    hostname = "kubernetes.io/hostname"
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": hostname}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    nodes = [node("n1"), node("n2")]
    for item in nodes:
        item["metadata"]["labels"] = {hostname: item["metadata"]["name"]}
    web = deployment(template(version=2, affinity=apart), 2)
    old = replica_set(web, 1, template(affinity=apart), 2 - len(new_on))
    new = replica_set(web, 2, template(version=2, affinity=apart), 1 + len(new_on))
    pods = [running(new if name in new_on else old, name, on=name) for name in ("n1", "n2")]

    text = screen(tmp_path, [*nodes, web, old, new, *pods, unscheduled(running(new, "x"))], *WEB)

    assert needs in text
    assert found in text
