"""The new pods of a change do not preempt others."""

from tests.advice.cards import Card, applied
from tests.changes.detection.changes import CHANGES
from tests.replay.simulate.clusters import deployment, node

URGENT = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 1000}
CLUSTER = [node("n1"), URGENT | {"metadata": {"name": "urgent"}}, *deployment("web", "3", "n1")]


def with_urgent_workload(cpu):
    newcomer, *_ = deployment("batch", cpu, "", priorityClassName="urgent")
    del newcomer["spec"]["template"]["spec"]["priority"]
    return applied(CLUSTER, newcomer)


def test_newcomer_gets_a_request_that_fits_beside_its_victim():
    fix = with_urgent_workload("2").fix("lower-request")

    assert (fix.is_complete, "default/batch from 2000m to 500m" in fix.action) == (True, True)


def test_newcomer_that_fits_needs_no_fix():
    assert with_urgent_workload("500m").fixes == []


def test_newcomer_that_can_wait_gets_a_class_that_does_not_preempt():
    card = Card.of(CHANGES["dip-of-some-orders"].answer("-o", "json").out)

    assert "--preemption-policy=Never" in card.fix("never-preempt").text


def test_newcomer_that_would_then_stay_pending_keeps_its_class():
    assert "never-preempt" not in with_urgent_workload("2").mentioned
