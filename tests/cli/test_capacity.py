"""`kschedx capacity`: the largest pods, what is not checked, and the formats."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from tests.output.render.schemas import checked

Raw = dict[str, Any]
Ask = Callable[..., str]
GI = 1 << 30
EXAMPLE = ("-f", "example:capacity")


def node(name: str, *, slots: int = 10, ready: str = "True", pool: str = "a", **spec: Any) -> Raw:
    status = {
        "allocatable": {"cpu": "4", "memory": "16Gi", "pods": str(slots)},
        "conditions": [{"type": "Ready", "status": ready}],
    }
    metadata = {"name": name, "labels": {"pool": pool}}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": metadata,
        "spec": spec,
        "status": status,
    }


def container(name: str, cpu: str, memory: str = "1Gi", **fields: Any) -> Raw:
    requests = {"cpu": cpu, "memory": memory}
    return {"name": name, "image": "app", "resources": {"requests": requests}, **fields}


def pod(name: str, on: str, cpu: str, memory: str = "1Gi", **spec: Any) -> Raw:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "shop", "uid": name},
        "spec": {"nodeName": on, "containers": [container("app", cpu, memory)], **spec},
        "status": {"phase": "Running" if on else "Pending"},
    }


@pytest.fixture
def ask(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Ask:
    """Return a function that runs the command on some objects, and returns what it prints."""

    def ask(objects: list[Raw], *options: str, complete: bool = True) -> str:
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        source = ["-f", str(path), *(["--complete"] if complete else [])] if objects else []
        assert run(["capacity", *source, *options]) == 0
        return capsys.readouterr().out

    return ask


def only_group(ask: Ask, objects: list[Raw], *options: str) -> Raw:
    (group,) = checked(ask(objects, "-o", "json", *options))["groups"]
    return group


def test_the_largest_pod_takes_cpu_and_memory_from_one_node(ask: Ask) -> None:
    objects = [node("a"), node("b"), pod("x", "a", "1", "15Gi"), pod("y", "b", "3", "1Gi")]

    group = only_group(ask, objects)

    assert group["largestPod"] == {"cpuMilli": 3000, "memoryBytes": GI, "node": "a"}
    assert group["podWithMostMemory"] == {"cpuMilli": 1000, "memoryBytes": 15 * GI, "node": "b"}


def test_init_containers_sidecars_and_overhead_count_and_finished_pods_do_not(ask: Ask) -> None:
    init = [container("proxy", "200m", restartPolicy="Always"), container("migrate", "2")]
    finished = pod("done", "a", "1") | {"status": {"phase": "Succeeded"}}
    running = pod("x", "a", "1", initContainers=init, overhead={"cpu": "50m"})

    group = only_group(ask, [node("a"), running, finished])

    assert group["largestPod"]["cpuMilli"] == 4000 - 2250


@pytest.mark.parametrize(
    ("closed", "reason"),
    [
        (node("a", unschedulable=True), "the node is cordoned"),
        (node("a", ready="Unknown"), "the node is not Ready"),
        (node("a", slots=1), "no node has a free pod slot"),
        (
            node("a", taints=[{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]),
            "the node is tainted with ToBeDeletedByClusterAutoscaler",
        ),
    ],
)
def test_a_node_that_takes_no_pod_has_no_room(ask: Ask, closed: Raw, reason: str) -> None:
    group = only_group(ask, [closed, pod("x", "a", "1")])

    assert group.get("largestPod") is None
    assert group["noRoom"] == reason


def test_tainted_nodes_count_only_if_the_group_has_no_others(ask: Ask) -> None:
    tainted = node("t", taints=[{"key": "team", "value": "data", "effect": "NoSchedule"}])

    mixed = only_group(ask, [node("a"), tainted, pod("x", "a", "3")])
    alone = only_group(ask, [tainted])

    assert (mixed["largestPod"]["node"], mixed["usableCpuMilli"]) == ("a", 1000)
    assert alone["tolerations"] == ["team=data:NoSchedule"]


@pytest.mark.parametrize(
    ("empty", "state"),
    [
        (node("b", unschedulable=True), "is nearly full"),
        (node("b", taints=[{"key": "team", "effect": "NoSchedule"}]), "is nearly full"),
        (node("b"), "has room"),
    ],
)
def test_only_usable_nodes_keep_a_pool_from_being_nearly_full(
    ask: Ask, empty: Raw, state: str
) -> None:
    assert ask([node("a"), empty, pod("x", "a", "3800m")]).startswith(f"Pool a {state}:")


def in_namespace(name: str, item: Raw) -> Raw:
    return item | {"metadata": item["metadata"] | {"namespace": name}}


@pytest.mark.parametrize(
    ("namespace", "complete", "is_unsure"),
    [("shop", False, True), ("shop", True, False), ("other", False, False)],
)
def test_a_file_with_the_pods_of_one_namespace_may_lack_others(
    ask: Ask, namespace: str, complete: bool, is_unsure: bool
) -> None:
    objects = [node("a"), pod("x", "a", "1"), in_namespace(namespace, pod("y", "a", "1"))]

    text = ask(objects, complete=complete)

    assert ("only pods of namespace shop" in text) == is_unsure
    assert text.startswith(
        "Pool a may have room: the largest pod that fits has at most 2 cpu and 14Gi."
        if is_unsure
        else "Pool a has room: the largest pod that fits has 2 cpu and 14Gi."
    )


@pytest.mark.parametrize(
    ("options", "start"),
    [
        ("-n shop", "Namespace shop requests 1750m cpu and no memory, for 1 pod."),
        (
            "-n shop -l pool=a",
            "Namespace shop requests 1750m cpu and no memory, for 1 pod on the",
        ),
        ("-n shop -l pool=b", "No pod of namespace shop was found on the selected nodes."),
        ("--by namespace", "Of 2 namespaces, shop comes first by cpu: it requests 1750m cpu"),
    ],
)
def test_the_sentence_on_a_namespace_says_what_it_counts(
    ask: Ask, options: str, start: str
) -> None:
    nodes = [node("a"), node("b", pool="b")]
    pods = [pod("x", "a", "1750m", "0"), in_namespace("other", pod("y", "b", "1"))]

    assert checked(ask(nodes + pods, *options.split(), "-o", "json"))["message"].startswith(start)


def test_a_namespace_does_not_look_empty_if_no_pods_were_read(ask: Ask) -> None:
    text = ask([node("a")], "-n", "shop", complete=False)

    assert text.startswith("The input may lack the pods of namespace shop.")


def test_the_notes_on_a_namespace_name_its_pending_pods_and_its_lack_of_quotas(ask: Ask) -> None:
    objects = [node("a"), pod("x", "", "6"), in_namespace("other", pod("y", "", "6"))]

    assert checked(ask(objects, "-n", "shop", "-o", "json"))["notes"] == [
        "no ResourceQuota limits namespace shop",
        "namespace shop also has 1 Pending pod, with 6 cpu and 1Gi memory",
        "1 Pending pod elsewhere is not counted",
    ]


def test_the_room_of_a_nominated_pod_is_not_free(ask: Ask) -> None:
    nominated = pod("x", "", "3") | {"status": {"phase": "Pending", "nominatedNodeName": "a"}}

    assert only_group(ask, [node("a"), nominated])["largestPod"]["cpuMilli"] == 1000


def test_the_highest_own_class_that_may_preempt_is_the_default(ask: Ask) -> None:
    objects = [
        node("a"),
        pod("low", "a", "1", priority=1, priorityClassName="low"),
        pod("high", "a", "500m", priority=5, priorityClassName="high"),
        pod("polite", "a", "200m", priority=9, priorityClassName="p", preemptionPolicy="Never"),
        pod("agent", "a", "100m", priority=2000001000, priorityClassName="system-node-critical"),
    ]

    report = checked(ask(objects, "-o", "json"))

    assert report["preemptor"] == {"priorityClass": "high", "priority": 5}
    assert report["total"]["withPreemption"]["cpuMilli"] == 3200
    assert report["total"]["resources"]["cpu"]["lowestPriority"] == 1000


def test_a_class_evicts_no_pod_of_its_own_priority(ask: Ask) -> None:
    total = checked(ask([], *EXAMPLE, "--priority-class", "batch", "-o", "json"))["total"]

    assert total["withPreemption"] == total["largestPod"]


def test_the_screen_rounds_memory_down(ask: Ask) -> None:
    assert "3 cpu, 15.9Gi" in ask([node("a"), pod("x", "a", "1", "1")])


@pytest.mark.parametrize("objects", [[node("a")], [pod("x", "a", "1")]])
def test_the_room_is_not_checked_without_pods_or_nodes(ask: Ask, objects: list[Raw]) -> None:
    report = checked(ask(objects, "-o", "json", complete=False))

    assert "is not checked" in report["message"]
    assert not report.get("groups")


def test_the_room_is_not_checked_with_the_pods_of_one_namespace_only(ask: Ask) -> None:
    report = checked(ask([], "-f", "example:team", "-o", "json"))

    assert report["notChecked"]
    assert report["namespaces"][0]["requested"]["cpu"] == 1000
    assert report["quotas"][0]["amounts"] == [
        {"resource": "requests.cpu", "hard": 2000, "used": 1000}
    ]


@pytest.mark.parametrize(
    ("example", "words"),
    [
        ("idle", "19 %, 9 %"),
        ("devices", "3 of 8"),
        ("gang", "10 of 16"),
        ("karpenter", "Karpenter's limit is 4 cpu"),
    ],
)
def test_use_devices_and_growth_are_shown(ask: Ask, example: str, words: str) -> None:
    assert words in ask([], "-f", f"example:{example}")


@pytest.mark.parametrize("by", ["pool", "zone", "node", "namespace"])
def test_many_groups_fit_one_screen(ask: Ask, by: str) -> None:
    nodes = [node(f"n{number}", pool=f"a-long-name-{number:030}") for number in range(80)]

    lines = ask(nodes, "--by", by).splitlines()

    assert len(lines) <= 40
    assert max(map(len, lines)) <= 100


def test_details_show_every_node(ask: Ask) -> None:
    nodes = [node(f"n{number}") for number in range(80)]

    assert ask(nodes, "--by", "node", "--details").count("4 cpu, 16Gi") == 80


@pytest.mark.parametrize(
    "options",
    [("--by", "zones"), ("-l", "pool=none"), ("--priority-class", "none"), ("-n", "none")],
)
def test_an_option_that_matches_nothing_is_an_error(options: tuple[str, str]) -> None:
    assert run(["capacity", *EXAMPLE, *options]) in (2, 3)


def test_yaml_has_the_report(ask: Ask) -> None:
    assert "cpuMilli: 800" in ask([], *EXAMPLE, "-o", "yaml")


@pytest.mark.parametrize("output", ["text", "html"])
def test_text_from_the_cluster_stays_text(ask: Ask, output: str) -> None:
    name = "<b>\x1b[2J"
    taints = [{"key": name, "effect": "NoSchedule"}]

    text = ask([node(name, pool=name, taints=taints), pod(name, name, "1")], "-o", output)

    assert "\x1b" not in text
    assert ("<b>" in text) == (output == "text")


def test_the_page_draws_each_pod(ask: Ask) -> None:
    page = ask([], *EXAMPLE, "-o", "html")

    assert "<title>shop/checkout-1: 1100m cpu</title>" in page
    assert "<title>data/db-2: 24Gi memory</title>" in page


def test_a_healthy_why_points_to_capacity(capsys: pytest.CaptureFixture[str]) -> None:
    run(["why", *EXAMPLE])

    assert (
        "How much room is left: kschedx capacity -f example:capacity\n" in capsys.readouterr().out
    )


def test_why_shows_the_bars_and_largest_pods_of_a_node(capsys: pytest.CaptureFixture[str]) -> None:
    run(["why", "node/general-2", *EXAMPLE])

    text = " ".join(capsys.readouterr().out.split())
    assert "█░░ 3600m of 4000m cpu requested: shop/web-2 (1500m), shop/checkout-2 (1100m)" in text
