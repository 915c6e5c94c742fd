"""Pods that their controller does not replace are deleted."""

from tests.advice.cards import why
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import cluster, node, stateful_set
from tests.replay.simulate.stuck_restarts import fix_with, restart_report


def test_fix_deletes_a_pod_that_was_already_stuck() -> None:
    item, stuck = stateful_set("web", "3", "n1")
    stuck["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    fix = fix_with(restart_report(cluster(node("n1"), item, stuck)), "recreate-pods")

    assert fix.commands == ("kubectl delete pod -n default web-0",)


def with_outdated_pod(cpu_of_template):
    """Return a StatefulSet whose Pending pod is too large, and of an earlier revision."""
    item, waiting = stateful_set("web", "9", "")
    (item,) = with_container([item], resources={"requests": {"cpu": cpu_of_template}})
    item["status"]["updateRevision"] = "web-new"
    return [node("n1"), item, waiting]


def test_pending_pod_is_deleted_if_its_template_is_corrected_already():
    first = why(with_outdated_pod("1"), "sts/web").shown[0]

    assert first.codes == "recreate-pods"
    assert "kubectl delete pod -n default web-0" in first.text


def test_deleting_the_pod_is_no_fix_if_its_successor_is_too_large_as_well():
    card = why(with_outdated_pod("8"), "sts/web")

    assert card.shown
    assert "recreate-pods" not in [fix.codes for fix in card.fixes]
