"""The advice for a recorded refusal that is about quota, but names no ResourceQuota."""

import pytest

from kschedx.model.ecosystem.event_phrases import only_phrases
from tests.advice.cards import output_of
from tests.replay.simulate.clusters import deployment, node

NO_QUOTA = "insufficient quota to match these scopes: [{%s}]"
FOR_CLASS = NO_QUOTA % "PriorityClass In [system-node-critical system-cluster-critical]"


def why_refused(message: str) -> str:
    items = deployment("web", "100m", "n1", priorityClassName="system-node-critical")[:2]
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    status = {"conditions": [failure | {"message": message}]}
    refused = [item | {"status": status} for item in items]
    return " ".join(output_of([node("n1"), *refused], "why", "deploy/web").split())


def test_quota_for_the_priority_class_is_created():
    out = why_refused(FOR_CLASS)

    assert "only under a ResourceQuota for their scope" in out
    assert "1. Create a ResourceQuota for PriorityClass system-node-critical" in out
    assert "{scopeName: PriorityClass, operator: In, values: [system-node-critical]}" in out


@pytest.mark.parametrize(
    "message", [only_phrases(FOR_CLASS), NO_QUOTA % "NotTerminating Exists []"]
)
def test_another_or_unknown_scope_gets_no_diff(message):
    out = why_refused(message)

    assert "1. Create a ResourceQuota in namespace default with the scopes of the refusal" in out
    assert "In git" not in out


def test_quota_without_a_name_gets_no_diff():
    out = why_refused("quota; forbidden")

    assert "a ResourceQuota forbids" in out
    assert "In git" not in out
