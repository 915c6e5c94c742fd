"""A fix whose rollout is too long to play says so, and comes after the others."""

import json
import re
from pathlib import Path

import pytest

from benchmarks.clusters import every_node
from benchmarks.clusters.objects import apart, node, node_name, pod, pod_spec, running, write_list
from kschedx.advice.searches.pod import PodSearch
from kschedx.advice.trials.review import Review
from kschedx.base import work
from kschedx.cli.main import run
from tests.screens import Screen

WARNING = "whether all pods then start was not simulated"
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "many", "namespace": "prod"},
    "spec": {"hard": {"pods": "1000"}},
}
"""With a quota, the end of a DaemonSet's rollout is not certain before it has come."""


def shorten_rollouts(monkeypatch):
    shares = work._SHARES | {work.SearchKind.ROLLOUT_OF_FIX: 1 / 10_000}
    monkeypatch.setattr(work, "_SHARES", shares)


def why(folder: Path, *options: str, evictions: bool = False) -> None:
    path = folder / "cluster.json"
    write_list(path, [*every_node.cluster(nodes=40, full=True), QUOTA])
    without = [] if evictions else ["--without", "pod/prod/urgent"]
    assert run(["why", "agent-0", "-f", str(path), "--complete", *without, *options]) == 0


@pytest.mark.parametrize("options", ["", "-o json", "-o html", "--fix 1", "--fix 1 -o yaml"])
def test_every_format_warns_that_the_rollout_was_not_fully_simulated(
    options: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    shorten_rollouts(monkeypatch)

    why(tmp_path, *options.split())

    assert WARNING in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize("evictions", [False, True])
def test_rollout_within_the_work_limit_is_simulated_to_the_end(evictions, tmp_path, capsys):
    why(tmp_path, "--fix", "1", evictions=evictions)

    text = " ".join(capsys.readouterr().out.replace("#", "").split())
    assert re.search(r"to 80m.* Result .*rollout completes.* \(simulated\)", text)
    assert WARNING not in text


def test_answer_names_the_rollout_that_the_work_limit_has_stopped(tmp_path, monkeypatch, capsys):
    shorten_rollouts(monkeypatch)

    why(tmp_path, "--details", evictions=True)

    text = " ".join(capsys.readouterr().out.split())
    assert WARNING in text
    assert re.search(r"The work limit stopped [^.]*the simulation of a fix's rollout\.", text)


def test_fix_is_not_shown_if_other_pods_take_the_freed_capacity(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A smaller pod fits the small node, but waiting pods take the nodes of the others."""
    homes = ["", *map(node_name, range(40))]
    web = running("Deployment", "web", pod_spec(3000, **apart("web")), homes)
    nodes = [*(node(number, "4") for number in range(40)), node(40, "2500m")]
    others = [pod(f"batch-{number}", pod_spec(3000)) for number in range(3)]
    write_list(tmp_path / "cluster.json", [*nodes, *web, *others])

    run(["why", "web-1-0", "-f", str(tmp_path / "cluster.json"), "--complete"])

    text = capsys.readouterr().out
    tested = [f.action for f in Screen.of(text).fixes if "(simulated)" in f.rows["Result"]]
    assert re.search(r"add 4 nodes to pool", tested[-1])
    assert "2500m" not in " ".join(tested)


def test_fixes_are_searched_only_for_the_pods_that_are_shown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path, searched, search = tmp_path / "cluster.json", [], PodSearch.propose
    write_list(path, reversed(list(every_node.cluster(nodes=40, full=True))))

    def record(self: PodSearch, review: Review) -> object:
        searched.append(self.evidence.pod.name)
        return search(self, review)

    def fixes(target: str) -> object:
        assert run(["why", target, "-f", str(path), "--complete", "-o", "json"]) == 0
        (explanation,) = json.loads(capsys.readouterr().out)["explanations"]
        return explanation["fixes"]

    of_pod = fixes("agent-0")
    monkeypatch.setattr(PodSearch, "propose", record)

    assert fixes("ds/agent") == of_pod
    assert searched == ["agent-0"]  # of four


def test_daemon_pods_share_one_explanation_if_static_pods_hold_their_port(tmp_path, capsys):
    objects = []
    for number in range(3):
        home = node_name(number)
        static = pod(f"proxy-{home}", pod_spec(100), home, ("Node", home))
        daemon = every_node.daemon_pod(number, waits=True)
        for each in (static, daemon):
            each["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 80}]
        objects += [node(number), static, daemon]
    write_list(path := tmp_path / "cluster.json", objects)

    run(["why", "-f", str(path), "-o", "json"])

    report = json.loads(capsys.readouterr().out)
    assert [len(each["pods"]) for each in report["explanations"]] == [3]
    assert re.search("host port 80.* another pod$", report["overview"][0]["message"])
