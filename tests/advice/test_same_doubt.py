"""A correction is judged by what its doubts are about, and not by their words."""

import pytest

from kschedx.advice.remedies.corrections.blame import is_issue_gone
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, Risk, RiskCode, attribute_to_object
from kschedx.model.cluster.wording.references import ObjectName

WEB = ObjectName("Deployment", "shop", "web")
STUCK = Risk(RiskCode.STUCK, WEB, "the rollout would get stuck")


def wait_for(kind, message="a wait is not simulated"):
    return Doubt(message, Uncertainty.WAIT.of(kind))


def is_fixed(doubts_before, doubts_after):
    before = Assessment.of([STUCK], doubts_before)
    return is_issue_gone(STUCK, before, Assessment.of([], doubts_after))


def test_known_doubt_in_other_words_does_not_stop_a_fix():
    assert is_fixed([wait_for("Job")], [wait_for("Job", "kubectl wait is not checked")])


@pytest.mark.parametrize("message", ["a wait is not simulated", "another wait is not simulated"])
@pytest.mark.parametrize("remaining", [[], [wait_for("Job")]], ids=["instead", "as well"])
def test_second_doubt_with_the_same_code_stops_a_fix(remaining, message):
    assert not is_fixed([wait_for("Job")], [*remaining, wait_for("Ingress", message)])


def test_doubt_that_the_answer_does_not_repeat_is_still_known():
    both = [wait_for("Job"), wait_for("Ingress")]

    assert Assessment.of([], both).doubts == (wait_for("Job"),)
    assert is_fixed(both, [wait_for("Ingress")])


def test_doubts_about_one_object_differ_by_their_origins_and_details():
    def doubt(about, details):
        return Doubt.of(RiskOrigin(WEB, "it is not checked", about=about), details=details)

    assert is_fixed([doubt("placing", 1)], [doubt("placing", 1)])
    assert not is_fixed([doubt("placing", 1)], [doubt("starting", 1)])
    assert not is_fixed([doubt("placing", 1)], [doubt("placing", 2)])


def test_doubt_stays_the_same_if_it_is_reported_at_an_object():
    assert attribute_to_object(wait_for("Job"), WEB).key == wait_for("Job").key
