"""A slip that keeps the new pods of a simulated rollout from starting is corrected."""

import pytest

from tests.advice.cards import asked
from tests.replay.simulate.clusters import deployment, node

CLUSTER = [node("n1"), *deployment("web", "1", "n1")]


def fixes_for(memory):
    amounts = ("--requests", f"memory={memory}", "--limits", f"memory={memory}")
    return asked(CLUSTER, "simulate-upgrade", "deploy/web", *amounts).shown


@pytest.mark.parametrize("memory", ["512", "512m"])
def test_memory_with_the_wrong_unit_becomes_mebibytes(memory):
    (fix,) = fixes_for(memory)

    assert f"{memory} to 512Mi" in fix.action
    assert fix.is_complete


def test_tiny_limit_that_is_no_known_slip_gets_no_guess():
    assert not any(fix.codes == "correct-value" for fix in fixes_for("512Ki"))
