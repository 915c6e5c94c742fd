"""Plain explanations of why a NodePool creates no node."""

from pathlib import Path

import pytest

from kschedx.diagnosis.autoscaling.reasons import _WORDS, describe_reason
from kschedx.replay.autoscalers.karpenter.compatibility import find_clashes
from kschedx.replay.autoscalers.karpenter.reasons import _labels
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    exact_requirement,
)
from kschedx.replay.autoscalers.reasons import Why
from tests.diagnosis.cards import parts_of
from tests.questions import QUESTIONS, ask

OFFERED = {
    "(a, b)": exact_requirement("k", "b", "a"),
    "(a, b, c, d, e and 2 others)": exact_requirement("k", *"abcdefg"),
    "not in (x)": KarpenterRequirement("k", frozenset("x"), excludes_values=True),
    "DoesNotExist": exact_requirement("k"),
    "Exists >=3": KarpenterRequirement("k", excludes_values=True, at_least=3),
    "NotIn [4] <=5": KarpenterRequirement("k", frozenset("4"), excludes_values=True, at_most=5),
    "In [a b] minValues 2": KarpenterRequirement("k", frozenset("ab"), min_values=2),
}


@pytest.mark.parametrize("text", OFFERED)
def test_reason_names_the_label_that_the_node_pool_cannot_provide(text: str) -> None:
    reason = find_clashes({"k": OFFERED[text]}, {"k": exact_requirement("k", "x")})

    assert reason is not None
    assert (
        describe_reason(_labels(reason))
        == f"the pod requires k in (x), but the NodePool has {text}"
    )


def test_every_kind_of_reason_has_words() -> None:
    assert set(_WORDS) == set(Why)


def test_answer_says_when_no_work_is_left_for_a_search_of_fixes(monkeypatch) -> None:
    question = QUESTIONS["autoscaler/limit-is-reached"]
    assert "Raise limits.cpu" in ask(*question).out
    monkeypatch.setattr("kschedx.base.work.MAX_WORK", -(10**6))

    card = parts_of(ask(*question).out)

    assert card.lacks({"1": "limit of NodePool default", "1 Unsure": "cut short"}) == []
    assert "limits.cpu" not in card["fixes"]


def test_answer_says_when_the_search_for_a_higher_limit_has_run_out(tmp_path, monkeypatch):
    """Other pods take whatever a higher limit allows, and each instance type suggests a limit."""
    monkeypatch.setattr("kschedx.base.work.MAX_WORK", 1_000_000)
    monkeypatch.setattr("kschedx.base.work.MAX_WORK_PER_POD", 0)
    cluster = Path(QUESTIONS["autoscaler/limit-is-reached"][-1]).read_text()
    pod = cluster.rpartition("---\n")[2]
    others = "".join(f"---\n{pod.replace('api-1', f'a-{number}')}" for number in range(450))
    (tmp_path / "cluster.yaml").write_text(cluster + others)

    screen = ask("why", "shop/api-1", "-f", str(tmp_path / "cluster.yaml"), "--details").out

    assert "the search stopped at its limit, so a larger change of NodePool default" in screen
    assert "limit of NodePool default" in parts_of(screen)["1"]
