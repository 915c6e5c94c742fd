"""The Job with which an operator prepares a pod is deleted, if it has outdated settings."""

import copy

from tests.advice.cards import why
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
