"""The screens of `why` for all Pending pods and for a workload."""

import json
import re
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, deployment, node, pod, stateful_set
from tests.screens import Screen, flat

Why = Callable[..., str]
FULL = [node("n1"), pod("old", "4", on="n1")]
NO_CPU = "the nodes have too little free cpu"
RECORDED = (
    "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, "
    "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
)


@pytest.fixture
def why(tmp_path: Path) -> Why:
    """`why(objects, *arguments)` returns the screen. The file's name needs quotes in a shell."""

    def screen(items: list[Raw], *arguments: str) -> str:
        file = tmp_path / "my cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        answer = ask("why", *arguments, "-f", str(file), "--complete")
        assert answer.code == 0, answer.err
        return answer.out

    return screen


def without_pods(name: str, replicas: int) -> list[Raw]:
    """Return a Deployment whose pods a quota keeps from being created."""
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "none", "namespace": "default"},
        "spec": {"hard": {"pods": "0"}},
        "status": {"hard": {"pods": "0"}, "used": {"pods": "0"}},
    }
    return [quota, *deployment(name, "1", *[""] * replicas)[:2]]


def gated(name: str, **more: object) -> Raw:
    return pod(name, "1", schedulingGates=[{"name": f"example.com/{name}"}], **more)


def typed(screen: str) -> str:
    """Return the output of the command that the overview suggests."""
    (command,) = re.findall(r"(?m)^More[^:]*: kschedx (.*)", screen)
    answer = ask(*shlex.split(command))
    assert answer.code == 0, answer.err
    return answer.out


def test_one_cause_that_blocks_many_workloads_is_one_row(why: Why) -> None:
    items = [
        *deployment("api", "1", "", ""),
        *deployment("web", "2", ""),
        *stateful_set("db", "3", ""),
    ]

    headline, rows, _ = why([*FULL, *items], "--no-fixes").split("\n\n")

    assert headline == "4 pods are Pending, for 1 reason."
    assert re.fullmatch(
        f"4 pods default/api, .*default/db.* {NO_CPU} Fix add 2 nodes like n1 .*", flat(rows)
    )


def test_json_names_every_workload_of_a_row(why: Why) -> None:
    items = [*FULL, *deployment("api", "1", "", ""), *stateful_set("db", "3", "")]

    (row,) = json.loads(why(items, "-o", "json"))["overview"]

    assert (row["code"], row["podCount"]) == ("nodes-full", 3)
    assert row["workloads"] == ["Deployment default/api", "StatefulSet default/db"]


def test_pods_that_are_not_created_have_a_row_but_are_not_called_pending(why: Why) -> None:
    alone = why([node("n1"), *without_pods("web", 2)], "--no-fixes")
    beside = why([node("n1"), gated("a"), *without_pods("web", 2)])

    assert alone.startswith("No pod is Pending in any namespace, but 2 pods are not created.\n")
    assert beside.startswith("1 pod is Pending, for 1 reason, and 2 more pods are not created.\n")
    for screen in (alone, beside):
        assert re.search("2 pods default/web are not created.*ResourceQuota none", flat(screen))


def test_headline_counts_missing_pods_beside_those_that_wait_for_kueue(why: Why) -> None:
    queued = deployment("train", "1", "")[0] | {"apiVersion": "batch/v1", "kind": "Job"}
    queued["metadata"] |= {"namespace": "ml", "labels": {"kueue.x-k8s.io/queue-name": "main"}}
    queued["spec"] = {"suspend": True, "template": queued["spec"]["template"]}

    screen = why([node("n1"), queued, *without_pods("web", 2)])

    assert screen.startswith(
        "1 workload waits for Kueue, for 1 reason, and 2 pods are not created."
    )


@pytest.mark.parametrize("name", ["a{}", "a{}" + "-long" * 10], ids=["short", "long"])
def test_many_causes_fit_one_screen_and_the_rest_is_counted(why: Why, name: str) -> None:
    items = [node("n1"), *(gated(name.format(number)) for number in range(60))]

    screen = why(items)

    shown = screen.count("example.com/")
    assert form_faults(screen) == []
    assert 1 < shown < 60
    assert f"and {60 - shown} more reasons, for {60 - shown} pods" in screen
    assert len(re.findall(r"(?m)^  1 pod  default/", why(items, "--details"))) == 60


@pytest.mark.parametrize(
    "options", ["", "-A", "-n default", "-ndefault", "--namespace=default", "-l app=web", "-q"]
)
def test_suggested_command_gives_the_full_answer(why: Why, options: str) -> None:
    items = [*FULL, *deployment("web", "1", ""), gated("a", labels={"app": "web"})]

    screen = why(items, *options.split())

    answer = typed(screen)

    assert re.match("Deployment default/web .* free cpu", Screen.of(answer).verdict)
    assert "What to do" in answer


def test_suggested_command_works_for_a_workload_without_pods(why: Why) -> None:
    answer = typed(why([node("n1"), gated("a"), *without_pods("web", 2)]))

    assert re.match("Deployment default/web .*ResourceQuota none", Screen.of(answer).verdict)


def test_no_command_is_suggested_for_a_name_that_looks_like_an_option(why: Why) -> None:
    waiting = gated("a")
    waiting["metadata"]["namespace"] = "--with=x"

    screen = why([node("n1"), waiting], "--no-fixes")

    assert "ask about --with=x/a." in screen
    assert "kschedx why" not in screen


def test_workload_with_one_cause_gets_the_full_answer_without_a_table(why: Why) -> None:
    screen = why([*FULL, *deployment("web", "1", "", "")], "deploy/web")

    assert screen.startswith(
        "Deployment default/web has 2 Pending pods: the only node has too little free cpu.\n"
    )
    assert not re.search(r"(?m)^ +\d+ pods?  ", screen)
    assert "What to do" in screen
    assert form_faults(screen) == []


def test_workload_with_many_causes_explains_the_worst_and_names_the_next(why: Why) -> None:
    others = [
        gated(f"web-{n}", owner=("ReplicaSet", "web-old"), labels={"app": "web"}) for n in range(9)
    ]

    screen = why([*FULL, *deployment("web", "1", ""), *others], "deploy/web")

    assert re.match("Deployment default/web has 10 Pending .*free cpu", Screen.of(screen).verdict)
    assert "example.com/web-0" in screen.partition("Other reasons")[2]
    assert "example.com/web-0" in Screen.of(typed(screen)).verdict
    assert form_faults(screen) == []


def test_workload_counts_its_missing_pods_beside_the_pending_ones(why: Why) -> None:
    items = [*FULL, *without_pods("web", 3), deployment("web", "1", "")[2]]

    screen = flat(why(items, "deploy/web"))

    assert screen.startswith("Deployment default/web has 1 Pending pod: ")
    assert re.search(r"2 more pods are not created: [^.]*[qQ]uota", screen)


@pytest.mark.parametrize("target", [(), ("deploy/web",)], ids=["all", "workload"])
@pytest.mark.parametrize(
    ("messages", "agrees", "warns"),
    [
        ((RECORDED, RECORDED), True, False),
        ((RECORDED, ""), False, False),
        (("", ""), False, False),
        ((RECORDED, RECORDED.replace("cpu", "memory")), False, True),
        ((RECORDED.replace("cpu", "memory"), RECORDED), False, True),
    ],
    ids=["all equal", "one missing", "all missing", "last differs", "first differs"],
)
def test_footer_agrees_only_if_every_message_was_compared_and_is_equal(
    why: Why, target: tuple[str, ...], messages: tuple[str, ...], agrees: bool, warns: bool
) -> None:
    items = deployment("web", "1", "", "")
    refused = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    for waiting, message in zip(items[2:], messages, strict=True):
        waiting["status"]["conditions"] = [refused | {"message": message}] if message else []

    screen, details = (why([*FULL, *items], *target, *more) for more in ((), ("--details",)))

    assert ("Your scheduler's message agrees" in flat(details)) is agrees
    assert ("differs from this replay" in Screen.of(screen).rows.get("Unsure", "")) is warns


TWO_CAUSES = [*FULL, *deployment("web", "1", "", ""), *deployment("big", "9", "")]


def test_urgent_rows_have_fix_1_of_their_full_answers(why: Why) -> None:
    rows = json.loads(why(TWO_CAUSES, "-o", "json"))["overview"]

    for row, name in zip(rows, ("web-old-0", "big-old-0"), strict=True):
        (full,) = json.loads(why(TWO_CAUSES, name, "-o", "json"))["explanations"]
        assert row["fix"] == full["fixes"]["items"][0]
        assert f"fix {row['fix']['action']}".lower() in flat(why(TWO_CAUSES)).lower()


def test_row_has_no_fix_from_a_search_that_was_cut_short(why: Why, monkeypatch) -> None:
    monkeypatch.setattr("kschedx.base.work._MAX_WORK_OF_OVERVIEW", 1000)

    report = json.loads(why(TWO_CAUSES, "-o", "json"))

    assert [row["fix"] for row in report["overview"]] == [None, None]
    assert report["cutShort"] == ["fixes-of-overview"]


@pytest.mark.parametrize(
    "items",
    [[*FULL, *deployment("web", "1", "", "")], [node("n1"), *without_pods("web", 2)]],
    ids=["Pending", "not created"],
)
def test_only_cause_gets_the_full_answer_at_once(why: Why, items: list[Raw]) -> None:
    hint = re.compile(r"Print the command: kschedx why \S+/web.* --fix 1")  # it adds the target
    screen = hint.sub("For the command, add --fix 1.", why(items, "-A"))

    assert screen == why(items, "deployment/default/web")


def test_full_answer_for_an_only_cause_names_the_other_workloads(why: Why) -> None:
    screen = why([*FULL, *deployment("api", "1", "", ""), *stateful_set("db", "3", "")])

    assert form_faults(screen) == []
    assert screen.startswith("Deployment default/api has 2 Pending pods: ")
    assert "1 more pod of StatefulSet default/db" in Screen.of(screen).rows["Note"]


def test_full_answer_for_an_only_cause_names_other_bare_pods_once(why: Why) -> None:
    screen = why([*FULL, *(pod(name, "1") for name in "abc")])

    assert re.findall(r"default/\w", Screen.of(screen).rows["Note"]) == ["default/b", "default/c"]


def test_json_of_an_only_cause_gains_fixes_and_keeps_all_else(why: Why) -> None:
    items = [*FULL, *deployment("web", "1", "", "")]

    full, plain = (json.loads(why(items, "-o", "json", *more)) for more in ([], ["--no-fixes"]))

    assert full["explanations"][0]["fixes"]["items"][0] == full["overview"][0]["fix"]
    full["explanations"][0]["fixes"] = full["overview"][0]["fix"] = None
    assert full | {"message": ""} == plain | {"message": ""}


def test_new_fault_of_a_serving_workload_comes_before_those_of_yesterday(why: Why) -> None:
    yesterday, now = "2026-03-01T09:00:00Z", "2026-03-02T09:00:00Z"
    down, serving = deployment("down", "9", ""), deployment("serving", "3", "n1", "")
    quota, refused, replica_set = without_pods("refused", 2)
    down[-1]["metadata"]["creationTimestamp"] = yesterday
    serving[-1]["metadata"]["creationTimestamp"] = now
    failure = {"type": "ReplicaFailure", "status": "True", "lastTransitionTime": yesterday}
    refused["status"] = {"conditions": [failure]}

    screen = why([node("n1"), *down, *serving, quota, refused, replica_set], "--no-fixes")

    first, *others = re.findall(r"pods? +default/(\w+)", screen)
    assert (first, sorted(others)) == ("serving", ["down", "refused"])


def test_overview_of_a_very_large_cluster_searches_for_no_fix(why: Why, monkeypatch) -> None:
    monkeypatch.setattr("kschedx.answers.overview.fixes.MAX_PODS_TO_SIMULATE", 3)

    assert why(TWO_CAUSES, "-o", "json") == why(TWO_CAUSES, "-o", "json", "--no-fixes")


def test_workloads_that_fit_only_one_at_a_time_keep_their_row(why: Why) -> None:
    screen = why([node("n1"), *deployment("api", "3", ""), *deployment("web", "3", "")])

    assert re.search("2 pods default/api and default/web .*only 1 of the 2", flat(screen))


def test_workload_that_is_down_says_so_and_precedes_one_that_serves(why: Why) -> None:
    items = [node("n1"), *deployment("serving", "3", "n1", "", ""), *deployment("down", "9", "")]

    screen = flat(why(items))

    assert re.search(r"1 pod default/down \(no Ready pod\).* 2 pods default/serving [^(]", screen)


def test_entry_has_the_range_of_its_workloads_ages(why: Why) -> None:
    old, new, clock = deployment("old", "9", ""), deployment("new", "9", ""), gated("a")
    for each, time in ((old[-1], "05:00"), (new[-1], "08:15"), (clock, "09:00")):
        each["metadata"]["creationTimestamp"] = f"2026-03-02T{time}:00Z"

    assert ", for 45m to 4h" in flat(why([node("n1"), *old, *new, clock]))


def test_last_of_four_rows_has_a_fix_too(why: Why) -> None:
    rows = json.loads(why([node("n1"), *map(gated, "abcd")], "-o", "json"))["overview"]

    assert [bool(row["fix"]) for row in rows] == [True] * 4
