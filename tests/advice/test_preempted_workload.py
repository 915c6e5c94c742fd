"""The card of a service that is down because a Job has preempted its only pod."""

import pytest

from tests.advice.cards import TODAY, YESTERDAY, output_of, why
from tests.advice.objects import namespaced
from tests.replay.simulate.clusters import deployment, node, pod
from tests.screens import Screen, flat


def preempted_wiki():
    """Return a cluster in which the Job fills both nodes, and the pods of recs wait too."""
    owner = ("Job", "month-end")
    job = [pod(f"month-end-{name}", "2", on=name, owner=owner, priority=1000) for name in "ab"]
    wiki, replica_set, waiting = deployment("wiki", "2", "")
    for each in (wiki, replica_set):
        each["metadata"]["creationTimestamp"] = YESTERDAY
        each["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": "1"}
    rolled_out = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
    wiki["status"] = {"conditions": [rolled_out | {"lastUpdateTime": YESTERDAY}]}
    waiting["metadata"]["creationTimestamp"] = TODAY
    event = namespaced(
        "Event",
        "preemption",
        reason="Preempted",
        message="Preempted by default/month-end-a on node a",
        lastTimestamp=TODAY,
        involvedObject={"kind": "Pod", "namespace": "default", "name": "wiki-old-9"},
    )
    nodes = [node(name, cpu="2") for name in "ab"]
    return [*nodes, *job, wiki, replica_set, waiting, event, *deployment("recs", "1", "", "")]


def test_preemptor_is_suspended_even_if_other_pods_may_take_its_room():
    fix = why(preempted_wiki(), "deploy/wiki").fix("hold-pods")

    assert fix.action.startswith("Suspend Job month-end")
    assert not fix.is_complete
    assert "Deployment recs may take the room first" in fix.text
    assert "may preempt again" in fix.text


def test_outlook_says_that_the_service_stays_down():
    screen = output_of(preempted_wiki(), "why", "deploy/wiki")

    assert "It stays down until other pods finish, such as Job month-end." in screen


def test_evicting_the_preemptor_is_not_said_to_move_the_problem():
    row = Screen.of(output_of(preempted_wiki(), "why", "deploy/wiki")).rows["Preemption"]
    verdict = Screen.of(output_of(preempted_wiki(), "preempt", "deploy/wiki")).verdict

    assert row.startswith("with a higher priority, it would evict pod month-end-")
    assert "move" not in verdict


@pytest.mark.parametrize(
    ("uids", "victims", "count"),
    [("aa", "its predecessor", "1 pod"), ("ab", "2 of its pods", "2 pods")],
)
def test_victims_are_counted_and_not_their_events(uids, victims, count):
    objects = preempted_wiki()
    (event,) = (item for item in objects if item["kind"] == "Event")
    objects.remove(event)
    objects.append(namespaced("Job", "month-end") | {"apiVersion": "batch/v1"})
    for number, uid in enumerate(uids):
        metadata = event["metadata"] | {"name": f"preemption-{number}"}
        victim = event["involvedObject"] | {"uid": uid}
        objects.append(event | {"metadata": metadata, "involvedObject": victim})

    assert f"preempted {victims}" in flat(output_of(objects, "why", "deploy/wiki"))
    assert f"preempted {count}" in flat(output_of(objects, "preempt", "job/month-end"))
