"""A patch of the template that comes before the user's change starts a rollout of its own."""

import pytest

from tests.advice.cards import applied, asked, tried
from tests.replay.simulate.clusters import deployment, node, stateful_set

EARLY = "the patch starts a rollout at once, before your change"
DOWN = "db is down while its only pod restarts"
DATABASE = stateful_set("db", "3", "n1")
CLUSTER = [node("n1"), *DATABASE, *deployment("batch", "3", "")]
"""A Pending pod takes the room of the database as soon as that restarts."""


@pytest.mark.parametrize("command", ["simulate-upgrade", "try"])
def test_patch_before_the_rollout_says_that_it_restarts_the_only_pod(command):
    if command == "try":
        card = tried(CLUSTER, "kubectl set image sts/db c=app:2")
    else:
        card = asked(CLUSTER, command, "sts/db", "--image", "app:2")

    text = card.fix("raise-priority").text
    assert EARLY in text
    assert DOWN in text
    assert "make this edit a part of your change" in text


def test_fix_that_leaves_the_template_alone_starts_no_rollout():
    card = asked([node("n1"), *deployment("web", "3", "n1")], "simulate-upgrade", "deploy/web")

    assert EARLY not in card.fix("set-strategy").text


def test_edit_of_the_manifest_starts_no_rollout_of_its_own():
    larger = stateful_set("db", "5", "n1")[0]

    card = applied([node("n1"), *DATABASE], larger)

    assert card.shown
    assert not [fix for fix in card.fixes if EARLY in fix.text]
