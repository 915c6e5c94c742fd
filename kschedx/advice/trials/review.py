"""Review: applies the rules to the candidates for one problem, and keeps why each has lost."""

from collections.abc import Iterable, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import MoveOutcome, RejectedFix
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import FixRule
from kschedx.base.record import replace


class Review:
    """The record of one search for fixes."""

    def __init__(self, rules: Sequence[FixRule] = (), problem: ProblemFacts | None = None) -> None:
        self.rules = rules
        self.problem = problem or ProblemFacts()
        self.rejected: dict[tuple[str, ...], RejectedFix] = {}
        """The first loser with each rule and each kind of edits."""
        self._last: list[Edits] = []
        self.futile: list[str] = []
        """The culprits whose change was taken back in a simulation, without reaching the goal."""
        self.replays = 0
        self.limit_hit = False
        self.moves: MoveOutcome | None = None

    def reject(self, candidate: Candidate, rule: FixRule) -> None:
        key = rule.name, *dict.fromkeys(candidate.codes)
        is_known = candidate.edits in self._last  # a solver has just given the exact reason
        self._last = [candidate.edits]
        if key not in self.rejected and not is_known:
            self.rejected[key] = RejectedFix(candidate.message, rule.name, rule.reason)

    def rejected_beside(self, offered: Iterable[Candidate]) -> tuple[RejectedFix, ...]:
        """Return the losers of those kinds of edits of which none is offered."""
        kinds = {tuple(dict.fromkeys(each.codes)) for each in offered if not each.manual_step}
        return tuple(loser for key, loser in self.rejected.items() if key[1:] not in kinds)

    def is_worth_simulating(
        self, candidate: Candidate, known: Sequence[Candidate] = (), *, with_details: bool = True
    ) -> bool:
        """Return False if a rule drops it, whatever its outcome beside the `known` candidates."""
        problem = replace(self.problem, others=known)
        for rule in self.rules:
            applies = not (rule.needs_simulation or (rule.keeps_detail and with_details))
            if applies and rule.is_broken(candidate, problem):
                self.reject(candidate, rule)
                return False
        return True

    def allows(self, edits: Edits) -> bool:
        return self.is_worth_simulating(Candidate(edits))

    def would_show(self, candidate: Candidate) -> bool:
        """Return whether no rule makes a detail of it, as far as its facts are known."""
        rules = (rule for rule in self.rules if rule.keeps_detail)
        return not any(rule.is_broken(candidate, self.problem) for rule in rules)

    def apply_rules(self, simulated: Iterable[Candidate]) -> list[Candidate]:
        """Return the candidates that no rule drops. One that is only a detail has its rule."""
        kept = list(simulated)
        for rule in (each for each in self.rules if each.needs_simulation or each.keeps_detail):
            problem = replace(self.problem, others=kept)
            kept = []
            for candidate in problem.others:
                if not rule.is_broken(candidate, problem):
                    kept.append(candidate)
                elif rule.keeps_detail:
                    kept.append(replace(candidate, rule=candidate.rule or rule.name))
                else:
                    self.reject(candidate, rule)
        return kept
