"""A change that takes another workload down says so first, has a fix, and can fail a pipeline."""

import contextlib
import io
import json
import re
from pathlib import Path

import pytest

from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.remedies.roll_back import rollback_fix
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.answers.question.setup import control_plane_of
from kschedx.cli.main import run
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.statefulset import StatefulSet
from tests.lines import fix_sentences, harmed_effects
from tests.questions import ask
from tests.replay.simulate.clusters import Raw, budget, choice, cluster, deployment, stateful_set
from tests.replay.simulate.drains import ZONE, Parts, answer, pool, with_volumes

RECREATE = {"strategy": {"type": "Recreate"}}
HIGH: Raw = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high"},
    "value": 1000,
}
GROWS = "simulate-upgrade deploy/web --requests cpu=3 --no-new-pods"


def urgent(name: str, cpu: str, *nodes: str) -> list[Raw]:
    return deployment(
        name, cpu, *nodes, workload_spec=RECREATE, priority=1000, priorityClassName="high"
    )


def shared_node() -> Parts:
    """One node of 4 cpu, on which web can grow to 2 cpu before it evicts batch."""
    return [pool("a"), HIGH, urgent("web", "1", "n1"), deployment("batch", "2", "n1")]


def harmed(report: Raw) -> list[tuple[str, int, int]]:
    return [
        (each["workload"]["name"], each["before"], each["after"]["min"])
        for each in harmed_effects(report)
    ]


def check(parts: Parts, folder: Path, items: list[Raw], *options: str) -> tuple[int, list[Raw]]:
    """Return the exit code and the findings."""
    for item in items:
        item["metadata"].pop("uid", None)
        item["spec"]["template"]["spec"].pop("priority", None)
    stored = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    new, cluster = folder / "new.json", folder / "cluster.json"
    for path, objects in ((new, items), (cluster, stored)):
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    with contextlib.redirect_stdout(io.StringIO()) as out:
        status = run(["check", str(new), "-f", str(cluster), "--complete", "-o", "json", *options])
    return status, json.loads(out.getvalue())["findings"]


def test_rollout_that_takes_another_workload_down_is_unsafe() -> None:
    found = answer(shared_node(), GROWS)

    assert (found.status, found.outcome) == (1, "completes")
    assert found.screen.verdict.startswith("Unsafe: ")
    assert found.screen.table == {
        "default/batch": "1 0 0 preempted, stays down",
        "default/web": "1 0 1 down for about 1m10s",
    }
    assert harmed(found.report) == [("batch", 1, 0)]
    assert found.fixes == [["lower-request"], ["add-node"]]
    assert "from 3 to 2" in found.screen.fixes[0].action
    assert all("(simulated)" in fix.rows["Result"] for fix in found.screen.fixes)


def test_rollout_that_takes_one_of_two_pods_for_good_is_unsafe() -> None:
    parts = [pool("aa"), HIGH, urgent("web", "1", "n1"), deployment("batch", "2", "n1", "n2")]
    found = answer([*parts, urgent("db", "2", "n2")], GROWS)

    assert harmed(found.report) == [("batch", 2, 1)]
    assert found.screen.verdict.startswith("Unsafe: ")
    assert "batch" in found.screen.verdict


@pytest.mark.parametrize(
    ("values", "code"),
    [("error", 0), ("error harm", 1), ("error not-checked", 0), ("harm never", 0)],
)
def test_fail_on_harm_fails_for_it_even_with_fail_on_error(values: str, code: int) -> None:
    options = "".join(f" --fail-on {value}" for value in values.split())

    assert answer(shared_node(), GROWS + options).status == code


def test_victim_that_gets_another_node_and_own_downtime_are_no_harm() -> None:
    parts = [pool("aa"), HIGH, urgent("web", "1", "n1"), deployment("batch", "2", "n1")]
    found = answer([*parts, urgent("db", "2", "n2")], f"{GROWS} --fail-on error --fail-on harm")

    assert found.screen.table["default/batch"] == "1 0 1 preempted, down for about 10s"
    assert (found.status, found.screen.verdict[:7], harmed_effects(found.report)) == (
        0,
        "Unsafe:",
        [],
    )


@pytest.mark.parametrize(("nodes", "zones", "after"), [(["n1"], "a", 0), (["n1", "n2"], "ab", 1)])
def test_drain_that_leaves_a_database_pod_pending(nodes: list[str], zones: str, after: int) -> None:
    db = with_volumes(stateful_set("db", "1", *nodes), ZONE, *zones)
    found = answer([pool("ab"), db], "simulate-drain n1 --fail-on harm")

    assert (found.status, found.outcome) == (1, "completes")
    assert found.screen.verdict.startswith("Unsafe: ")
    assert harmed(found.report) == [("db", len(nodes), after)]
    assert found.fixes == [["add-node"]]


def test_stuck_drain_names_the_outage_and_fixes_both() -> None:
    db = with_volumes(stateful_set("db", "1", "n1"), ZONE, "a")
    web = deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)
    found = answer([pool("ab"), db, *web], "simulate-drain n1")

    assert found.outcome == "stuck"
    assert re.match(
        "Stuck: .* StatefulSet default/db would end with no Ready pod", found.screen.verdict
    )
    assert found.fixes[0] == ["add-node", *found.fixes[1]]
    with_node, without = (" ".join(fix_sentences(fix)) for fix in found.report["fixes"][:2])
    assert "db is down for about" in with_node
    assert "db still stay Pending" in without


def test_restart_beside_a_crashing_pod_comes_before_its_repair():
    web = deployment("web", "100m", "n1", "n2", "n2", "n2")
    crashes = {"name": "c", "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    web[-1]["status"] |= {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [crashes],
    }

    found = answer([pool("aa"), web, budget("web", "web", maxUnavailable=1)], "simulate-drain n1")

    assert found.fixes[:2] == [["restart-elsewhere"], ["manual-step"]]
    assert "unlike web-old-3" in str(found.report["fixes"][0]["rows"])


def test_node_for_a_drain_does_not_wait_for_the_autoscaler():
    db = with_volumes(stateful_set("db", "1", "n1"), ZONE, "a")

    report = simulate_drain(cluster(pool("ab"), db), ["n1"], choice(), DrainPlan())

    assert [edit.needs_higher_minimum for edit in report.fixes[0].edits] == [True]


def test_stuck_rollout_names_the_outage_and_fixes_both() -> None:
    parts = [pool("a"), HIGH, urgent("web", "1", "n1", "n1"), deployment("batch", "2", "n1")]
    found = answer(parts, GROWS)

    assert found.outcome == "deadlock"
    assert re.match(
        "Stuck: .* Deployment default/batch would end with no Ready pod", found.screen.verdict
    )
    assert found.screen.fixes[1].action.startswith("Or add 2 nodes")
    evictions = [fix["evicts"] for fix in found.report["fixes"] if not fix["isDetail"]]
    assert evictions == [[], [], ["default/batch-old-0"]]
    assert "still evicts the only pod of Deployment batch, as without this fix" in found.text


def test_drain_with_a_moment_of_downtime_is_no_harm() -> None:
    found = answer([pool("aa"), deployment("web", "1", "n1")], "simulate-drain n1 --fail-on harm")

    assert (found.status, harmed_effects(found.report)) == (0, [])


@pytest.mark.parametrize(
    ("name", "nodes", "codes"),
    [("web", ["n1"], ["lower-request", "add-node"]), ("new", [""], ["lower-request", "add-node"])],
)
def test_check_reports_a_changed_and_a_new_workload(
    tmp_path: Path, name: str, nodes: list[str], codes: list[str]
) -> None:
    new = urgent(name, "3", *nodes)[:1]
    status, (finding,) = check(shared_node(), tmp_path, new)

    assert (status, finding["rule"], harmed(finding)) == (1, "preempts", [("batch", 1, 0)])
    assert "would leave Deployment default/batch with no Ready pod" in finding["message"]
    assert [step["code"] for fix in finding["fixes"] for step in fix["steps"]] == codes
    mild = "--severity=preempts=warning"
    assert check(shared_node(), tmp_path, new, mild)[0] == 0
    assert check(shared_node(), tmp_path, new, mild, "--fail-on=harm")[0] == 1


def test_check_blames_only_the_rollout_that_preempts(tmp_path: Path) -> None:
    new = [urgent("web", "3", "n1")[0], deployment("tiny", "20m", "n1")[0]]
    _, findings = check([*shared_node(), deployment("tiny", "10m", "n1")], tmp_path, new)

    assert [each["object"]["name"] for each in findings] == ["web"]


def test_check_adds_up_the_victims_of_two_new_workloads(tmp_path: Path) -> None:
    parts = [pool("aa"), HIGH, deployment("batch", "3", "n1", "n2")]
    _, findings = check(parts, tmp_path, [urgent(name, "3", "")[0] for name in "ab"])

    assert [harmed(each) for each in findings] == [[("batch", 2, 0)]] * 2


def test_rollback_names_the_victims_of_the_pod_that_preempts_before_it() -> None:
    high = {"priority": 1000, "priorityClassName": "high"}
    db, old = stateful_set("db", "3", "", **high), stateful_set("db", "1", "", **high)[0]
    db[0]["status"] = {"currentRevision": "db-first", "updateRevision": "db-old"}
    owner = {"kind": "StatefulSet", "name": "db", "uid": db[0]["metadata"]["uid"]}
    revisions = [
        {
            "apiVersion": "apps/v1",
            "kind": "ControllerRevision",
            "metadata": {
                "name": name,
                "namespace": "default",
                "ownerReferences": [{**owner, "apiVersion": "apps/v1", "controller": True}],
            },
            "revision": number,
            "data": {"spec": {"template": item["spec"]["template"]}},
        }
        for number, (name, item) in enumerate((("db-first", old), ("db-old", db[0])), 1)
    ]
    snapshot = cluster(pool("a"), HIGH, db, revisions, deployment("batch", "2", "n1"))
    plane = control_plane_of(choice(), snapshot)
    item, outcomes = (
        snapshot.all(StatefulSet)["default/db"],
        OutcomeSimulator(plane, plane.initial_state(snapshot).cluster),
    )
    undo = UndoRollout.of(item, snapshot)
    assert undo is not None

    fix = rollback_fix(undo, snapshot.all(Pod)["default/db-0"], item, outcomes)

    assert fix is not None
    assert (fix.codes, fix.trial.evicted_pods) == (
        ("undo-rollout", "recreate-pods"),
        ("default/batch-old-0",),
    )


def test_preempt_sends_a_workload_that_only_with_adds_to_check(tmp_path: Path) -> None:
    new = deployment("new", "3", "")[0]
    del new["metadata"]["uid"]
    (path := tmp_path / "new.json").write_text(json.dumps(new))

    told = ask(
        "preempt", "deploy/new", "-n", "default", "--with", str(path), "-f", "example:pending"
    )

    assert f"kschedx check {path} -n default" in told.out + told.err
