"""If a gap in the input keeps `try` from checking a fix's commands, the card says so too."""

import json

import pytest

from tests.advice.cards import Card, stuck_rollout
from tests.questions import answer_to, ask
from tests.replay.simulate.clusters import deployment, node

UNKNOWN_NEEDS = (
    "the input does not show which ServiceAccount, ConfigMaps and Secrets "
    "the earlier revision of Deployment default/web needs"
)


@pytest.mark.parametrize(
    ("is_abridged", "has_old_pod", "is_in_doubt"),
    [(True, False, True), (True, True, False), (False, False, False)],
)
def test_rollback_is_in_doubt_if_nothing_shows_what_the_revision_needs(
    is_abridged, has_old_pod, is_in_doubt, tmp_path
):
    items = stuck_rollout(deployment("web", "1", "n1"), deployment("web", "9", ""))
    if not has_old_pod:
        _, old_set, old_pod, *_ = items
        old_set["spec"]["replicas"] = 0
        items.remove(old_pod)
    # A snapshot file with this annotation has only the fields that kschedx had read.
    metadata = {"annotations": {"kschedx.io/unread": ""}} if is_abridged else {}
    whole = {"apiVersion": "v1", "kind": "List", "metadata": metadata}
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(whole | {"items": [node("n1"), *items]}))
    cluster = "-f", str(path), "--complete"

    fix = Card.of(ask("why", "deploy/web", *cluster, "-o", "json").out).fix("undo-rollout")
    tried = ask("try", *cluster, "-o", "json", "kubectl rollout undo deploy/web -n default")

    assert (UNKNOWN_NEEDS in json.loads(tried.out)["message"]) == is_in_doubt
    assert (UNKNOWN_NEEDS in fix.text) == is_in_doubt


def test_patch_before_a_drain_is_in_doubt_if_the_input_lacks_its_object():
    card = Card.of(answer_to("reports/drain-of-only-database-instance", "-o", "json").out)

    assert card.shown
    assert all("no Cluster objects were read" in fix.text for fix in card.shown)
