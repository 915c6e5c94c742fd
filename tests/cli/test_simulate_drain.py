"""`kschedx simulate-drain` and `simulate-upgrade --nodes`: options, exit codes, errors, fixes."""

import json
import re
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.advice.edits.drains import RestartElsewhere
from kschedx.cli.main import run
from tests.form import form_faults
from tests.replay.simulate.clusters import Raw, budget, daemon_set, deployment, node, pod
from tests.screens import Screen, flat


def held(item: Raw) -> Raw:
    """The pod, deleted long ago, with a finalizer that nobody removes."""
    deleted = {"deletionTimestamp": "2026-03-01T08:00:00Z", "finalizers": ["example.com/backup"]}
    return {**item, "metadata": {**item["metadata"], **deleted}}


def changed(item: Raw) -> Raw:
    """The budget as a moment after a change: its controller has not counted the pods again."""
    return {**item, "metadata": {**item["metadata"], "generation": 2}}


def guarded(finalizer: str) -> Raw:
    """A Job's running pod with a finalizer."""
    item = pod("load", "1", on="n1", owner=("Job", "load"))
    return {**item, "metadata": {**item["metadata"], "finalizers": [finalizer]}}


NOT_READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}
EXAMPLES: dict[str, list[Raw | list[Raw]]] = {
    "roomy": [node("n1"), node("n2"), deployment("web", "1", "n1")],
    "strict": [
        node("n1"),
        node("n2"),
        deployment("web", "1", "n1", "n1"),
        budget("web", "web", minAvailable=2),
    ],
    "full": [
        node("n1", "2"),
        node("n2", "1"),
        deployment("web", "1", "n1", "n1"),
        deployment("api", "1", "n2"),
        budget("web", "web", maxUnavailable=1),
    ],
    "bare": [node("n1"), node("n2"), pod("alone", "1", on="n1")],
    "custom": [
        node("n1"),
        node("n2"),
        daemon_set("agent", "1", "n1", "n2"),
        pod("game", "1", on="n1", owner=("GameServer", "game")),
    ],
    "not ready": [node("n1"), node("n2"), {**pod("alone", "1", on="n1"), "status": NOT_READY}],
    "held": [node("n1"), node("n2"), held(pod("web", "1", on="n1", owner=("ReplicaSet", "web")))],
    "job": [node("n1"), node("n2"), guarded("batch.kubernetes.io/job-tracking")],
    "guarded": [node("n1"), node("n2"), guarded("example.com/backup")],
    "refused, then stuck": [
        node("n1"),
        daemon_set("agent", "1", "n1"),
        deployment("web", "1", "n1"),
        budget("web", "web", minAvailable=1),
        guarded("example.com/backup"),
    ],
    "lost": [
        node("n1", labels={"disk": "local"}),
        node("n2"),
        deployment("web", "1", "n1", "n1", nodeSelector={"kubernetes.io/hostname": "n1"}),
        budget("web", "web", maxUnavailable=1),
    ],
    "just changed": [
        node("n1"),
        node("n2"),
        deployment("web", "1", "n1", "n2"),
        changed(budget("web", "web", minAvailable=1)),
    ],
    "slow": [
        node("n1"),
        node("n2"),
        deployment("web", "1", "n1", terminationGracePeriodSeconds=7200),
    ],
}


@pytest.fixture
def ask(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Any:
    """Runs a command on an example; returns exit code, output and errors."""

    def ask(example: str, *arguments: str) -> tuple[int, str, str]:
        parts = EXAMPLES[example]
        items = [item for part in parts for item in (part if isinstance(part, list) else [part])]
        path = tmp_path / "cluster.json"
        path.write_bytes(msgspec.json.encode({"apiVersion": "v1", "kind": "List", "items": items}))
        status = run([*arguments, "-f", str(path), "--complete", "-q"])
        output = capsys.readouterr()
        if status in (0, 1) and not {"json", "yaml", "--details", "--fix"}.intersection(arguments):
            assert form_faults(output.out) == []
        return status, output.out, output.err

    return ask


@pytest.mark.parametrize(
    ("example", "arguments", "status", "outcome"),
    [
        ("roomy", ["simulate-drain", "n1"], 0, "completes"),
        ("roomy", ["simulate-drain", "-l", "kubernetes.io/hostname=n1"], 0, "completes"),
        ("strict", ["simulate-drain", "n1"], 1, "stuck"),
        ("strict", ["simulate-drain", "n1", "--disable-eviction"], 0, "completes"),
        ("just changed", ["simulate-drain", "n1"], 0, "completes"),
        ("bare", ["simulate-drain", "n1"], 1, "stuck"),
        ("bare", ["simulate-drain", "n1", "--force"], 0, "completes"),
        ("strict", ["simulate-upgrade", "--nodes", "kubernetes.io/hostname"], 1, "stuck"),
        (
            "strict",
            ["simulate-upgrade", "--nodes", "kubernetes.io/hostname", "--like", "gke"],
            0,
            "by-force",
        ),
    ],
)
def test_drain_that_does_not_empty_the_node_exits_with_1(
    ask: Any, example: str, arguments: list[str], status: int, outcome: str
) -> None:
    got, out, _ = ask(example, *arguments, "--no-fixes", "--fail-on=error", "-o", "json")

    assert (got, json.loads(out)["outcome"]) == (status, outcome)


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["simulate-drain"], "no node is named"),
        (["simulate-drain", "-l", ""], "no node is named"),
        (["simulate-upgrade", "--nodes", ""], "--nodes is empty"),
        (["simulate-drain", "n1", "-l", "a=b"], "use node names or --selector, not both"),
        (["simulate-drain", "n9"], "no node n9"),
        (["simulate-drain", "n1", "--timeout=soon"], "'soon' is not a duration"),
        (["simulate-upgrade", "--nodes", "a=b"], "no node matches a in (b)"),
        (["simulate-upgrade", "--surge", "1"], "need --nodes"),
        (["simulate-upgrade", "sts/db", "--nodes", "a"], "cannot be used with a workload"),
        (["simulate-upgrade", "--nodes", "a", "--never-ready"], "are not for --nodes"),
        (
            ["simulate-upgrade", "--nodes=kubernetes.io/hostname", "--allocatable=cpu"],
            "'cpu' does not change what nodes offer",
        ),
        (
            ["simulate-upgrade", "--nodes=kubernetes.io/hostname", "--max-unavailable=0"],
            "with --surge 0 and --max-unavailable 0 no node can be upgraded",
        ),
    ],
)
def test_wrong_options_get_one_sentence(ask: Any, arguments: list[str], sentence: str) -> None:
    status, out, error = ask("roomy", *arguments)

    assert (status in (2, 3), out) == (True, "")
    assert sentence in error
    assert "Traceback" not in error


def test_report_names_workloads_and_proposes_simulated_fixes(ask: Any) -> None:
    _, out, _ = ask("strict", "simulate-drain", "n1")

    screen = Screen.of(out)
    assert re.match("Stuck:.* n1 .*PodDisruptionBudget", screen.verdict)
    assert all(each in out for each in ("Deployment default/web", "minAvailable 2"))
    assert screen.fixes[0].rows["Result"].endswith("(simulated)")
    assert screen.fixes[0].commands


def test_fix_option_prints_the_commands_of_one_fix(ask: Any) -> None:
    status, out, _ = ask("strict", "simulate-drain", "n1", "--fix", "1")

    assert status == 0
    assert "\nkubectl cordon n1 &&\nkubectl rollout restart deployment/web -n default" in out


def test_details_name_the_pods_and_the_numbers_of_the_budget(ask: Any) -> None:
    out = flat(ask("strict", "simulate-drain", "n1", "--details")[1])

    assert "default/web-old-0 and default/web-old-1 stay: PodDisruptionBudget" in out
    assert "default/web minAvailable 2 2 2 2 0 2" in out


def test_a_drain_that_leaves_a_pod_pending_gets_a_fix(ask: Any) -> None:
    status, out, _ = ask("full", "simulate-drain", "n2")

    assert status == 1
    screen = Screen.of(out)
    assert re.match("Unsafe: Deployment default/api .*no Ready pod", screen.verdict)
    assert screen.fixes[0].action.startswith("Add a node like n2")
    assert screen.fixes[0].rows["Result"].endswith("(simulated)")


def test_force_is_the_last_fix_and_says_what_it_destroys(ask: Any) -> None:
    _, out, _ = ask("bare", "simulate-drain", "n1")

    last = Screen.of(out).fixes[-1]
    assert last.commands == ["kubectl drain n1 --force"]
    assert "default/alone" in last.rows["Harm"]


def test_another_order_of_the_nodes_is_proposed_if_it_works(ask: Any) -> None:
    """An upgraded n2 has room for the pod that n1 keeps otherwise."""
    upgrade = ["simulate-upgrade", "--nodes", "kubernetes.io/hostname", "--allocatable", "cpu=1"]
    _, out, _ = ask("full", *upgrade)

    assert re.match("Stuck:.* stuck.* n1 ", Screen.of(out).verdict)
    assert Screen.of(out).fixes[0].action.endswith("n2, n1")


def test_upgrade_to_smaller_nodes_reports_the_workloads_that_lose_pods(ask: Any) -> None:
    upgrade = ["simulate-upgrade", "--nodes", "kubernetes.io/hostname=n2", "--no-fixes"]

    same, less = (ask("full", *upgrade, *more)[1] for more in ((), ("--allocatable", "cpu=-300m")))

    assert "default/api would have no Ready pod for about" in Screen.of(same).verdict
    assert "default/api would end with no Ready pod" in Screen.of(less).verdict


@pytest.mark.parametrize(
    ("parts", "outcome"),
    [
        ([node("n1"), node("n2")], "not-checked"),
        ([node("n1"), node("n2"), deployment("web", "1", "n1")], "not-checked"),
        ([node("n1"), node("n2"), deployment("web", "1", "n2")], "completes"),
        (
            [
                node("n1"),
                node("n2"),
                deployment("web", "1", "n1"),
                budget("a", "a", minAvailable=1),
            ],
            "completes",
        ),
    ],
    ids=["no pods", "no budgets", "no budgets, but nothing to evict", "budgets"],
)
def test_a_file_without_pods_or_budgets_does_not_prove_that_a_node_gets_empty(
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
    parts: list[Raw | list[Raw]],
    outcome: str,
) -> None:
    items = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    path = tmp_path / "cluster.json"
    path.write_bytes(msgspec.json.encode({"apiVersion": "v1", "kind": "List", "items": items}))

    run(["simulate-drain", "n1", "-f", str(path), "-q", "-o", "json"])

    assert json.loads(capsys.readouterr().out)["outcome"] == outcome


def test_a_workload_that_is_not_simulated_does_not_make_an_option_harmful(ask: Any) -> None:
    """Nothing in the simulation recreates its pods, but its own controller does."""
    _, out, _ = ask("custom", "simulate-drain", "n1")

    screen = Screen.of(out)
    assert screen.fixes[0].commands == ["kubectl drain n1 --ignore-daemonsets"]
    assert "GameServer default/game" in screen.fixes[0].rows["Unsure"]
    assert screen.do_not == ""


def test_fixes_of_an_upgrade_never_drain_all_its_nodes_at_once(ask: Any) -> None:
    _, by_hand, _ = ask("not ready", "simulate-upgrade", "--nodes", "kubernetes.io/hostname")
    _, managed, _ = ask("slow", "simulate-upgrade", "--nodes=kubernetes.io/hostname", "--like=aks")

    assert "1. Add --force to the drain command\n" in by_hand
    assert "kubectl drain" not in by_hand
    assert "n2" not in " ".join(re.findall("kubectl drain .*", managed))
    assert re.match("(?s)Stuck: .* may get stuck.* gives up at n1", managed)
    assert "--timeout" not in managed


def test_an_upgrade_takes_until_the_last_node_is_back(ask: Any) -> None:
    _, out, _ = ask(
        "roomy", "simulate-upgrade", "--nodes", "kubernetes.io/hostname=n1", "--details"
    )

    assert "The upgrade takes 2m31s" in out
    assert "t+2m31s  n1 uncordoned\n" in out


def test_a_finalizer_is_blamed_not_the_kubelet(ask: Any) -> None:
    _, out, _ = ask("held", "simulate-drain", "n1")

    assert "finalizer example.com/backup" in Screen.of(out).rows["Why"]
    assert "kubelet" not in out


def test_new_nodes_of_an_upgrade_have_the_devices_of_the_old_ones(
    capsys: pytest.CaptureFixture[str],
) -> None:
    upgrade = ["simulate-upgrade", "--nodes", "kubernetes.io/hostname", "--like", "gke"]

    run([*upgrade, "-f", "example:devices", "-o", "json"])

    workloads = json.loads(capsys.readouterr().out)["worst"]["workloads"]
    after = {each["workload"]: each["after"] for each in workloads}
    assert after == {"Deployment ml/llm": 2, "Pod ml/notebook": 0}


def test_empty_selector_adds_no_nodes_to_the_drain(ask: Any) -> None:
    """As from a shell variable that is not set."""
    assert ask("roomy", "simulate-drain", "n1", "-l", "") == ask("roomy", "simulate-drain", "n1")


def test_restart_fix_names_all_cordoned_nodes() -> None:
    assert RestartElsewhere("Deployment", "prod/web", nodes_to_cordon=("n1", "n2")).message == (
        "restart Deployment prod/web while n1 and n2 are cordoned"
    )


def test_headline_names_broken_workloads_before_nodes_removed_by_force(ask: Any) -> None:
    """The new node has another name, and the pods run on the old one only."""
    _, out, _ = ask("lost", "simulate-upgrade", "--nodes", "disk=local", "--like", "gke")

    assert re.search("default/web .*no Ready pod", Screen.of(out).verdict)
    assert "n1 would be removed by force" in Screen.of(out).rows["Harm"]


def test_a_pod_that_was_already_pending_takes_the_first_new_node(
    capsys: pytest.CaptureFixture[str],
) -> None:
    run(["simulate-drain", "worker-1", "-f", "example:upgrade", "--complete", "-o", "json"])

    (fix,) = json.loads(capsys.readouterr().out)["fixes"]
    assert [step["code"] for step in fix["steps"]] == ["add-node"]
    assert [each["count"] for each in fix["addedNodes"]] == [2]
    assert (fix["complete"], fix["otherPlacedCount"]) == (True, 1)


def test_finalizer_of_the_job_controller_holds_up_no_drain(ask: Any) -> None:
    assert json.loads(ask("job", "simulate-drain", "n1", "-o", "json")[1])["outcome"] == "completes"


def test_unknown_finalizer_is_a_condition_and_no_certainty(ask: Any) -> None:
    screen = Screen.of(ask("guarded", "simulate-drain", "n1")[1])

    assert "if pod default/load keeps its finalizer" in screen.verdict
    assert "controller" in screen.rows["Unsure"]


def test_refusal_without_a_fix_says_how_to_see_what_follows(ask: Any) -> None:
    out = flat(ask("refused, then stuck", "simulate-drain", "n1")[1])

    assert "To see what happens then, add --ignore-daemonsets to this command." in out
    assert "no fix" not in out
