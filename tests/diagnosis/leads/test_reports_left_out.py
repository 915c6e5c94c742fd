"""The block "Also reported" leaves out repetitions, refuted events and harmless conditions."""

import json

import pytest

from tests.advice.cards import output_of
from tests.diagnosis.leads.incidents import (
    MOUNTS,
    UNBOUND,
    event,
    made,
    node,
    owned_by,
    pod,
)

PENDING = {"phase": "Pending"}


def also_reported(items):
    report = json.loads(output_of(items, "why", "shop/web", "-o", "json"))
    return [each["text"] for each in report["alsoReported"]["items"]]


def test_events_that_differ_only_in_the_id_of_a_request_are_one():
    web = pod(status=PENDING, nodeSelector={"pool": "none"})
    events = []
    for request_id in ("0f3a9c1e-77b2-4c1d-aaaa-5e6f7a8b9c0d", "Zk3-qrstuvwXYZ_abc"):
        each = event(web, "Odd", f"the call failed, request id: {request_id}")
        each["metadata"]["name"] += request_id.lower()
        events.append(each)

    (text,) = also_reported([node(), web, *events])

    assert "the call failed" in text


@pytest.mark.parametrize(
    ("condition", "value", "count"),
    [
        ("Progressing", "True", 0),
        ("Created", "True", 0),
        ("Running", "True", 0),
        ("Running", "False", 1),
        ("Suspended", "True", 1),
        ("Wedged", "True", 1),
    ],
)
def test_condition_that_only_says_that_work_goes_on_is_left_out(condition, value, count):
    status = {"conditions": [{"type": condition, "status": value}]}
    owner = made("Widget", "w", status=status) | {"apiVersion": "acme.io/v1"}
    web = pod("web", PENDING, owned_by(owner), nodeSelector={"pool": "none"})

    assert len(also_reported([node(), owner, web])) == count


def test_event_that_misses_a_storage_class_is_left_out_once_that_exists():
    storage_class, claim = UNBOUND
    waits_for_pod = storage_class | {"volumeBindingMode": "WaitForFirstConsumer"}
    web = pod(status=PENDING, volumes=MOUNTS, nodeSelector={"pool": "none"})
    missed = event(claim, "ProvisioningFailed", 'storageclass.storage.k8s.io "fast" not found')

    assert also_reported([node(), waits_for_pod, claim, web, missed]) == []
