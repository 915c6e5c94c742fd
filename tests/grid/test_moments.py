"""A cluster does not hold still while it is asked, and the answer is right at every moment.

A recording has each state of a rollout, a scale-up, a drain or a preemption on a real control
plane. The truth is how the story ended. Each of its questions says at which moments it is fair.
"""

import pytest

from tests.grid.cells import card_in, first_value
from tests.grid.moments import answers_of_why
from tests.recorded.change import verdict_in
from tests.recorded.corpus import CORPUS, in_folder, names_in, recording

SOURCES = ["dump", "snapshot"]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", in_folder("moments"))
def test_the_verdict_is_the_same_at_every_moment(name, source):
    change = CORPUS[name]

    answer = change.answer_from(source, "-o", "json", "--no-fixes")

    assert verdict_in(answer) in change.content.verdicts


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", names_in("moments"))
def test_why_asks_for_a_fix_only_if_the_workload_does_not_recover(name, source):
    played = recording("moments", name)
    # If a rollout completes by taking another workload down, `why` offers ways to avoid that.
    rollout_questions = (q for q in played["questions"] if q["words"][0] == "simulate-upgrade")
    takes_other_down = any("unsafe" in question["verdicts"] for question in rollout_questions)

    for number, report in answers_of_why(name, source):
        if not takes_other_down:
            assert bool(card_in(report)) is not played["completes"], number
        if played["completes"]:
            diagnosis = first_value(report, "diagnosis")
            assert not diagnosis or diagnosis["code"] != "rollout-stuck", number
