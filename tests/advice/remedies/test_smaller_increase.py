"""Of a raised request that does not fit, a fix keeps the largest round part that evicts nothing."""

from tests.advice.cards import asked, in_why_and_try, of_release
from tests.advice.objects import with_container, with_priority_classes
from tests.replay.simulate.clusters import deployment, node, stateful_set

PRIORITY = {"priority": 100}
NOT_PREEMPTED = {"priority": 1000}


def neighbours():
    """Return a node with 3540m free, and 500m more for a pod that evicts Deployment cache."""
    db = deployment("db", "3960m", "n1", **NOT_PREEMPTED)
    return [node("n1", "8"), *db, *deployment("cache", "500m", "n1")]


def raised_to(cpu):
    items = with_priority_classes(*neighbours(), *stateful_set("web", "1", "n1", **PRIORITY))
    return asked(items, "simulate-upgrade", "sts/web", "--requests", f"cpu={cpu}")


def test_cut_evicts_nothing_and_says_whom_a_higher_request_would_evict():
    first = raised_to("4200m").shown[0]

    assert "from 4200m to 3500m" in first.action
    assert "up to 3540m would fit too, but above that it may evict pods of" in first.text
    assert "default/cache" in first.text
    assert "evicts" not in first.text


def test_note_names_no_victim_if_a_higher_request_only_stays_pending():
    items = [*neighbours(), *stateful_set("web", "1", "n1")]

    card = asked(
        with_priority_classes(*items), "simulate-upgrade", "sts/web", "--requests", "cpu=4200m"
    )

    assert "from 4200m to 3500m" in card.shown[0].action
    assert "up to 3540m would fit too" in card.shown[0].text
    assert "evict" not in card.shown[0].text


@in_why_and_try
def test_kept_part_may_be_less_than_half_and_leaves_room_for_the_next_rollout(command):
    others = [node("n1", "8"), *deployment("db", "4", "n1")]
    new = with_container(deployment("web", "7", ""), image="app:2")

    card = of_release(command, others, deployment("web", "1", "n1"), new)

    assert any("from 7 to 2," in fix.action for fix in card.shown), card.shown


def test_running_rollout_of_a_stateful_set_also_needs_its_pending_pod_deleted():
    old, old_pod, _ = stateful_set("web", "1", "n1", "")
    item, _, new_pod = stateful_set("web", "7", "n1", "")
    item["status"]["updateRevision"] = "web-new"
    new_pod["metadata"]["labels"] = {"app": "web", "controller-revision-hash": "web-new"}
    revisions = [revision_of(old, "web-old", 1), revision_of(item, "web-new", 2)]
    items = [node("n1", "8"), *deployment("db", "4", "n1"), item, *revisions, old_pod, new_pod]

    fix = asked(items, "simulate-upgrade", "sts/web").fix("lower-request+recreate-pods")

    assert "from 7 to 2" in fix.action
    assert "kubectl delete pod -n default web-1" in fix.text


def revision_of(item, name, number):
    owner = {"kind": "StatefulSet", "name": "web", "uid": "web", "controller": True}
    return {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {"name": name, "namespace": "default", "ownerReferences": [owner]},
        "revision": number,
        "data": {"spec": {"template": item["spec"]["template"]}},
    }
