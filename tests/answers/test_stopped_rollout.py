"""A rollout that stops by its own rules: recognised, and proven to go on otherwise."""

from pathlib import Path
from typing import Any

import msgspec

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod, snapshot
from tests.builders import setup as setup_of
from tests.cases.clusters import CASES
from tests.loading import load


def explained(*objects: Object) -> Explanation:
    held = snapshot(node("n1"), *objects, complete=True)
    question = WhyQuestion("p", with_fixes=True)
    return why(held, question, setup_of(Release())).explanations[0]


def deployment(rolling: dict[str, Any], replicas: int, image: str = "app:2") -> list[Object]:
    """A Deployment in the middle of a rollout, with both ReplicaSets."""

    def template(revision: str) -> dict[str, Any]:
        return {
            "metadata": {"labels": {"app": "web"}},
            "spec": {
                "containers": [
                    {"name": "main", "image": revision, "resources": {"requests": {"cpu": "3"}}}
                ]
            },
        }

    selector = {"matchLabels": {"app": "web"}}
    top = {
        "metadata": {"name": "web", "namespace": "default", "uid": "web"},
        "spec": {
            "replicas": replicas,
            "selector": selector,
            "strategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
            "template": template(image),
        },
    }
    owner = {"kind": "Deployment", "name": "web", "uid": "web", "controller": True}
    sets = [
        msgspec.convert(
            {
                "metadata": {
                    "name": f"web-{n}",
                    "namespace": "default",
                    "uid": f"web-{n}",
                    "ownerReferences": [owner],
                },
                "spec": {"replicas": 1, "selector": selector, "template": template(f"app:{n}")},
            },
            ReplicaSet,
        )
        for n in (1, 2)
    ]
    return [msgspec.convert(top, Deployment), *sets]


def of_revision(name: str, number: int, node: str = "") -> Object:
    owner = {
        "kind": "ReplicaSet",
        "name": f"web-{number}",
        "uid": f"web-{number}",
        "controller": True,
    }
    return pod(
        name,
        requests={"cpu": "3"},
        node=node,
        labels={"app": "web"},
        metadata={"ownerReferences": [owner]},
    )


def test_deadlocked_rollout_gets_a_fix_with_another_strategy() -> None:
    rolling = {"maxSurge": 1, "maxUnavailable": 0}
    explanation = explained(
        *deployment(rolling, 1),
        of_revision("old", 1, "n1"),
        of_revision("p", 2),
    )

    assert explanation.situation is Situation.ROLLOUT_DEADLOCK
    assert explanation.what_if.deadlock is not None
    assert explanation.what_if.deadlock.command == "kschedx simulate-upgrade deployment/default/web"
    assert explanation.fixes is not None
    (fix,) = (each for each in explanation.fixes.items if each.codes == ("set-strategy",))
    assert fix.message == "set maxSurge 0 and maxUnavailable 1 in Deployment default/web"
    assert (fix.outcome.replaces_pods, fix.outcome.reaches_goal) == (True, True)
    assert fix.trial.best_nodes == ("n1",)


def test_a_rollout_that_goes_on_by_itself_is_no_deadlock() -> None:
    """One pod more is available than has to be: the controller takes an old one away."""
    rolling = {"maxSurge": 1, "maxUnavailable": 1}
    explanation = explained(
        *deployment(rolling, 1), of_revision("old", 1, "n1"), of_revision("p", 2)
    )

    assert explanation.what_if.deadlock is None


def test_one_pod_may_be_unavailable_where_both_numbers_are_rounded_to_0() -> None:
    """10% of 2 pods is 0, and with maxSurge 0 as well the controller allows 1 unavailable pod."""
    rolling = {"maxSurge": 0, "maxUnavailable": "10%"}
    sets = deployment(rolling, 2)

    waiting = explained(*sets, of_revision("old", 1, "n1"), of_revision("p", 2))

    assert waiting.what_if.deadlock is not None
    assert waiting.what_if.deadlock.max_unavailable == 1
    assert "(maxUnavailable 1, used up)" in waiting.what_if.deadlock.message


def stuck(case: str) -> Explanation:
    release = Release(35)
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=release)
    question = WhyQuestion("default/db-0", with_fixes=True)
    return why(held, question, setup_of(release)).explanations[0]


def test_fix_deletes_the_pod_of_an_abandoned_revision() -> None:
    """Its template is mended already: another change of it would not reach the pod."""
    explanation = stuck("statefulset-stuck-on-a-bad-revision")

    assert explanation.situation is Situation.ROLLOUT_DEADLOCK
    assert explanation.diagnosis.reason == (
        "it still has an old revision, and its StatefulSet does not replace it"
    )
    rows = {row.label: row.text for row in explanation.diagnosis.rows if not row.is_detail}
    assert "StatefulSet db" in rows["Found"]
    assert all(amount in rows["Nodes"] for amount in ("n1", "16Gi", "100Gi"))
    assert "Ready or deleted" in " ".join(rows.values())
    facts = explanation.diagnosis.facts
    assert (facts["revision"], facts["current_revision"]) == ("db-r1", "db-r2")
    assert explanation.fixes is not None
    assert [step.code for fix in explanation.fixes.items for step in fix.steps] == ["recreate-pods"]
    first = explanation.fixes.items[0]
    assert first.trial.best_nodes == ("n1",)
    assert first.message == "delete default/db-0, to be recreated by the controller"
    assert (first.trial.waiting_count, first.trial.placed_count) == (3, 3)
    assert first.steps[0].command == "kubectl delete pod -n default db-0"


def test_partition_counts_from_the_first_ordinal(tmp_path: Path) -> None:
    text = (CASES / "statefulset-stuck-on-a-bad-revision" / "cluster.yaml").read_text()
    settings = "ordinals: {start: 5}\n  updateStrategy: {rollingUpdate: {partition: 1}}"
    text = text.replace("db-0", "db-5").replace("replicas: 3", f"replicas: 3\n  {settings}")
    (tmp_path / "cluster.yaml").write_text(text)
    held = load([str(tmp_path / "cluster.yaml")], complete=True, release=Release(35))

    report = why(held, WhyQuestion("default/db-5", with_fixes=True), setup_of(Release(35)))

    assert [edit.message for edit in report.explanations[0].fixes.items[0].edits] == [
        "set partition 0 in StatefulSet default/db",
        "delete default/db-5, to be recreated by the controller",
    ]


def test_no_fix_changes_a_paused_deployment() -> None:
    """The change would not reach the pod."""
    top, _, newest = deployment({"maxSurge": 1, "maxUnavailable": 0}, 1)
    assert isinstance(top, Deployment)
    paused = msgspec.structs.replace(top, spec=msgspec.structs.replace(top.spec, paused=True))

    def fixes(item: Object) -> list[str]:
        found = explained(item, newest, pod("other", requests={"cpu": "2"}, node="n1"), waiting)
        assert found.fixes is not None
        return [edit.code for fix in found.fixes.items for edit in fix.edits]

    waiting = of_revision("p", 2)

    assert fixes(top) == ["add-node", "lower-request", "raise-priority"]
    assert fixes(paused) == ["add-node"]
