"""The Job with which an operator prepares a pod is deleted, if it has outdated settings."""

import copy

import pytest

from tests.advice.cards import why
from tests.advice.on_call import named, recorded_card
from tests.model.ecosystem.products import items_of


def with_request_in_cluster(cpu):
    """Return the card of a CloudNativePG Cluster whose first Job fits no node."""
    items = copy.deepcopy(items_of("cnpg-initdb"))
    (database,) = (item for item in items if item["kind"] == "Cluster")
    database["spec"]["resources"] = {"requests": {"cpu": cpu}}
    return why(items, "app/pg-1-initdb-x7k2p")


def test_job_is_deleted_if_its_cluster_is_corrected_already():
    first = with_request_in_cluster("100m").shown[0]

    assert (first.codes, first.is_complete) == ("recreate-job", True)
    assert "kubectl delete job" in first.text


def test_deleting_the_job_is_no_fix_if_the_next_one_is_too_large_as_well():
    card = with_request_in_cluster("500")

    assert card.shown
    assert "recreate-job" not in [fix.codes for fix in card.fixes]


def with_older_claim(items):
    for kind, name in (("PersistentVolumeClaim", "pg-2"), ("PersistentVolume", "pvc-9466")):
        named(items, kind, name)["metadata"]["creationTimestamp"] = "2027-01-05T20:20:00Z"


def with_failed_pod(items):
    named(items, "Job", "pg-2-join")["status"]["failed"] = 1


def with_claim_of_another_owner(items):
    del named(items, "PersistentVolumeClaim", "pg-2")["metadata"]["ownerReferences"]


def join_card(edit=None):
    return recorded_card("join-with-an-empty-claim", "why", "job/pg/pg-2-join", edit=edit)


def test_claim_that_was_made_with_a_job_which_never_ran_has_no_data_to_lose():
    card = join_card()

    assert "delete claim pg-2 too, which no pod has used" in card.shown[0].text
    assert not any("lost" in fix.text or "loses data" in fix.text for fix in card.fixes)


@pytest.mark.parametrize("edit", [with_older_claim, with_failed_pod, with_claim_of_another_owner])
def test_fix_that_may_lose_a_claims_data_comes_later_and_deletes_nothing(edit):
    fixes = join_card(edit).fixes
    losing = [fix for fix in fixes if "any data in claim pg-2 is lost" in fix.text]

    assert losing
    assert not any("kubectl delete" in fix.text for fix in losing)
    assert not any(fix in losing for fix in fixes[:2])
