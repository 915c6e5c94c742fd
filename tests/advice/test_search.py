"""The search loop, with a problem whose replays are looked up in a table."""

from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.fix import Fix
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits, SearchLimits, Solver, search
from kschedx.base import work

A, B, LABEL = Uncordon("a"), Uncordon("b"), LabelNode("a", "pool", "web")


class Table(Solver[ProposedEdits]):
    """Starts with the given edits. Each replay works unless `outcomes` says otherwise."""

    def __init__(self, *starts, outcomes=None):
        self.starts, self.outcomes, self.replayed = starts, outcomes or {}, []

    def proposals(self):
        return map(ProposedEdits, self.starts)

    def replay(self, trial):
        self.replayed.append((trial.edits, trial.depth))
        return self.outcomes.get(trial.edits, Fix(trial.edits))

    def can_come_first(self, fix):
        return fix.edits == (A,)


def edits(fixes):
    return [fix.edits for fix in fixes]


def test_fixes_are_returned_without_duplicates_and_with_harmful_ones_last():
    problem = Table(
        (B,), (LABEL,), (A,), (A,), outcomes={(B,): Fix((B,), reason_to_avoid="it hurts")}
    )
    fixes = search(problem, SearchLimits(), Review(FIX_RULES))
    assert edits(fixes) == [(LABEL,), (A,), (B,)]


def test_an_extended_trial_is_replayed_before_the_next_candidate():
    problem = Table((A,), (LABEL,), outcomes={(A,): ProposedEdits((A, B))})
    search(problem, SearchLimits(), Review(FIX_RULES))
    assert problem.replayed == [((A,), 0), ((A, B), 1), ((LABEL,), 0)]


def test_work_limit_ends_an_endless_chain_and_keeps_what_was_found(monkeypatch):
    monkeypatch.setattr(work, "MAX_WORK", 5 * work.Units.FIX_TRIED)
    problem = Table((LABEL,), (A,), (B,), outcomes={(A,): ProposedEdits((A,))})

    with work.WorkLimit().applied() as limit:
        fixes = search(problem, SearchLimits(), review := Review(FIX_RULES))

    assert (edits(fixes), review.replays, review.limit_hit) == ([(LABEL,)], 3, True)
    assert limit.cut_short == {"fixes"}


def test_fix_1_gets_more_work_than_the_others(monkeypatch):
    monkeypatch.setattr(work, "MAX_WORK", 10 * work.Units.FIX_TRIED)

    with work.WorkLimit().applied() as limit:
        fixes = search(Table((LABEL,), (A,), (B,)), SearchLimits(), Review(FIX_RULES))

    assert (edits(fixes), limit.cut_short) == ([(LABEL,), (A,)], {"further-fixes"})


def test_search_that_ends_with_a_late_fix_1_is_not_cut_short(monkeypatch):
    monkeypatch.setattr(work, "MAX_WORK", 10 * work.Units.FIX_TRIED)

    search(Table((LABEL,), (A,)), SearchLimits(), review := Review(FIX_RULES))

    assert not review.limit_hit


def test_a_second_candidate_of_one_kind_is_not_replayed():
    problem = Table((A,), (B,), (LABEL,))
    search(problem, SearchLimits(max_per_kind=1), Review(FIX_RULES))
    assert problem.replayed == [((A,), 0), ((LABEL,), 0)]


def test_review_drops_a_fix_that_contains_a_later_one():
    fixes = Review(FIX_RULES).apply_rules(
        search(Table((A, B), (A,)), SearchLimits(), Review(FIX_RULES))
    )
    assert edits(fixes) == [(A,)]
