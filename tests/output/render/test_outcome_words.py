"""Each report publishes the one outcome in its own words."""

import pytest

from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.output.reports.outcome_words import (
    CheckOutcome,
    DrainOutcome,
    RolloutOutcome,
    WhatIfOutcome,
)


@pytest.mark.parametrize("words", [CheckOutcome, DrainOutcome, RolloutOutcome, WhatIfOutcome])
def test_every_word_is_used_and_only_a_problem_has_the_word_of_one(words):
    problems = {words.of(outcome) for outcome in ChangeOutcome if outcome.is_problem}
    others = {words.of(outcome) for outcome in ChangeOutcome if not outcome.is_problem}

    assert problems.isdisjoint(others)
    assert problems | others == set(words)
    assert words.of(ChangeOutcome.NOT_CHECKED) == "not-checked"
