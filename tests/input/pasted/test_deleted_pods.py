"""The events of pods that were deleted while Pending still show why they had no node."""

import pytest

from tests.input.pasted.texts import events, nodes, why

NO_MEMORY = "0/3 nodes are available: 3 Insufficient memory."


def deleted(name):
    return name, f"skip schedule deleting pod: ci/{name}"


@pytest.mark.parametrize("more", ["", nodes("Ready")])
def test_answer_names_the_deletion_and_the_reason_before_it(tmp_path, more):
    rows = ("a-1", NO_MEMORY), deleted("a-1"), ("a-2", NO_MEMORY), deleted("a-2")

    text = why(tmp_path, events(*rows) + more)

    assert ", but pods a-1 and a-2 were deleted while Pending." in text
    assert 'for pods a-1 and a-2, the scheduler had reported "Insufficient memory"' in text
    assert "kubectl describe" not in text


def test_reason_is_not_guessed_if_its_event_is_missing(tmp_path):
    assert "no event shows why pod a-1 had no node" in why(tmp_path, events(deleted("a-1")))


def test_pod_that_still_waits_is_the_answer(tmp_path):
    text = why(tmp_path, events(("a-1", NO_MEMORY), deleted("a-1"), ("b-1", NO_MEMORY)))

    assert "Pod ci/b-1" in text
    assert "deleted" not in text
