"""A neighbour's release that never replaced its pods has freed no room, and is not to blame."""

import json

import pytest

from tests.advice.on_call import named, recorded_answer
from tests.diagnosis.history.stories import changes_in


def with_a_selector_that_matches(items):
    for item in items:
        if item["kind"] == "ReplicaSet" and item["metadata"]["name"].startswith("web"):
            item["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "apps"}


def with_young_pods_only(items):
    for item in items:
        if item["kind"] == "Pod" and item["metadata"]["name"].startswith("web"):
            item["metadata"]["creationTimestamp"] = "2027-01-05T20:27:10Z"


def with_a_release_that_ran(items):
    with_a_selector_that_matches(items)
    with_young_pods_only(items)


def with_a_new_revision_as_way_back(items):
    with_young_pods_only(items)
    named(items, "ReplicaSet", "web-5bb")["spec"] = named(items, "ReplicaSet", "web-6cd")[
        "spec"
    ] | {"replicas": 0}
    named(items, "ReplicaSet", "web-6cd")["metadata"]["creationTimestamp"] = "2027-01-05T20:27:09Z"


@pytest.mark.parametrize(
    ("edit", "blamed"),
    [
        (None, []),
        (with_a_selector_that_matches, []),
        (with_young_pods_only, []),
        (with_a_new_revision_as_way_back, []),
        (with_a_release_that_ran, ["web"]),
    ],
)
def test_way_back_is_blamed_only_if_the_release_had_replaced_the_pods(edit, blamed):
    arguments = "why", "deploy/search/ranker", "--no-fixes", "-o", "json"

    report = json.loads(recorded_answer("failed-release", *arguments, edit=edit))

    assert [change["object"]["name"] for change in changes_in(report)] == blamed
