"""A race for the last room gives ranges and a "may". Without a race, the numbers stay exact."""

import json

import pytest

from tests.changes.detection.recordings import tried
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set

DRAIN = "kubectl drain old --ignore-daemonsets"
KINDS = pytest.mark.parametrize("kind", [deployment, stateful_set])


@pytest.fixture
def answer(tmp_path):
    def report_on(script, *parts, start=1):
        items = [item for part in parts for item in (part if isinstance(part, list) else [part])]
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        times = f"--start-seconds={start}", "--stop-seconds=1"
        return tried(("-f", str(file), "--complete"), script, "--no-fixes", *times)

    return report_on


def ready_in_end(report):
    ranges = {effect["workload"]["name"]: effect["after"] for effect in report["effects"]}
    return {name: (after["min"], after["max"]) for name, after in ranges.items()}


def certainty_of_losses(report):
    losses = (risk for risk in report["assessment"]["risks"] if risk["code"] == "loss")
    return {risk["workload"]["name"]: risk["isCertain"] for risk in losses}


@KINDS
@pytest.mark.parametrize(("names", "room"), [("ab", "1"), ("abc", "1"), ("abc", "2")])
def test_any_of_the_evicted_pods_may_get_the_last_room(kind, names, room, answer):
    rivals = [kind(name, "1", "old") for name in names]

    report = answer(DRAIN, node("old"), node("spare", room), *rivals)

    assert ready_in_end(report) == dict.fromkeys(names, (0, 1))
    assert certainty_of_losses(report) == dict.fromkeys(names, False)


@KINDS
def test_evicted_pods_that_all_fit_are_sure_to_come_back(kind, answer):
    rivals = [kind(name, "1", "old") for name in "ab"]

    report = answer(DRAIN, node("old"), node("spare", "2"), *rivals)

    assert ready_in_end(report) == {"a": (1, 1), "b": (1, 1)}


@KINDS
def test_pod_that_is_too_large_for_the_last_room_is_sure_to_lose(kind, answer):
    rivals = kind("a", "1", "old"), kind("b", "2", "old")

    report = answer(DRAIN, node("old"), node("spare", "1"), *rivals)

    assert ready_in_end(report) == {"a": (1, 1), "b": (0, 0)}
    assert certainty_of_losses(report) == {"b": True}


@KINDS
@pytest.mark.parametrize(("small", "large"), ["ab", "ba"])
def test_small_pod_may_take_the_only_room_of_a_large_one_whatever_their_names(
    kind, small, large, answer
):
    nodes = node("old"), node("narrow", "1"), node("wide", "2")
    rivals = kind(small, "1", "old", "old"), kind(large, "2", "old")

    report = answer(DRAIN, *nodes, node("other", "1"), *rivals)

    assert ready_in_end(report) == {small: (2, 2), large: (0, 1)}
    assert certainty_of_losses(report) == {large: False}


@pytest.mark.parametrize(("room", "ready"), [("1", (0, 1)), ("2", (1, 1))])
def test_pending_pods_race_for_freed_room_unless_it_is_enough_for_both(room, ready, answer):
    waiting = deployment("a", "1", ""), deployment("b", "1", "")

    report = answer("kubectl delete pod hog", node("n", room), pod("hog", room, on="n"), *waiting)

    assert ready_in_end(report) == {"a": ready, "b": ready, "hog": (0, 0)}


@pytest.mark.parametrize(("start_seconds", "ready"), [(1, (0, 1)), (5, (1, 1))])
def test_pending_pod_may_lose_if_a_pod_gets_ready_just_when_another_stops(
    start_seconds, ready, answer
):
    """The second new pod takes the first node if the old pod there has stopped, else the second.

    Only in the first case does the second node get room for the Pending pod.
    """
    one_by_one = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
    web = deployment("web", "1", "n1", "n2", workload_spec=one_by_one)
    extra = deployment("extra", "2", "", nodeSelector={"kubernetes.io/hostname": "n2"})
    script = "kubectl set image deployment/web c=app:2"

    report = answer(script, node("n1", "2900m"), node("n2", "2"), web, extra, start=start_seconds)

    assert ready_in_end(report) == {"web": (2, 2), "extra": ready}
