"""Assessment: the risks and doubts of a change, and the one verdict that follows from them."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.published import published
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence, begin_sentence, format_count, inflect, join_all
from kschedx.changes.verdicts.assumption import Assumption, assumption_rows
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, Verdict
from kschedx.changes.verdicts.same_risk import (
    grouped_risks,
    is_same_risk,
    same_risk_clause,
    shared_clause,
)
from kschedx.diagnosis.rows.effects import EffectTable, table_of
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.events import Disruption

IF_HARMLESS: Final = "If what is unknown does no harm"
_MAX_ROWS: Final = 3
"""Further risks and doubts are left to --details."""
_MAX_WORDS_BEFORE_NAMES: Final = 32
"""A longer verdict only counts the other workloads, so that it stays within 45 words."""
_STOPPING: Final = (Verdict.REFUSED, Verdict.STUCK)
_LASTING: Final = (RiskCode.LOSS, RiskCode.NO_RESTART)


class Assessment(Record):
    """Whether a change is safe."""

    risks: tuple[Risk, ...] = ()
    """What the change would or may harm, the worst first. A workload can have several risks."""
    doubts: tuple[Doubt, ...] = ()
    """What is not known, and could hide a risk."""
    assumptions: tuple[Assumption, ...] = ()
    """What no simulation can show, such as that a new image works."""

    @classmethod
    def of(cls, risks: Iterable[Risk], doubts: Iterable[Doubt] = ()) -> Self:
        """Order the risks, and drop repetitions."""
        by_key: dict[object, Risk] = {}
        for risk in sorted(risks, key=lambda each: each.order):
            by_key.setdefault(risk.key, risk)
        by_message: dict[str, Doubt] = {}
        for doubt in sorted(doubts, key=lambda each: not each.is_about_outcome):
            by_message.setdefault(doubt.message, doubt)
        return cls(tuple(by_key.values()), tuple(by_message.values()))

    @classmethod
    def of_issues(cls, issues: Collection[Issue]) -> Self:
        risks = (each for each in issues if isinstance(each, Risk))
        return cls.of(risks, (each for each in issues if isinstance(each, Doubt)))

    @classmethod
    def across(cls, parts: Sequence[Self]) -> Self:
        """Combine the assessments of several changes."""
        found = cls.of_issues([issue for part in parts for issue in part.issues])
        assumed = dict.fromkeys(each for part in parts for each in part.assumptions)
        return replace(found, assumptions=tuple(assumed))

    @published
    def verdict(self) -> Verdict:
        """That of the worst risk. Without a risk, it is `not-checked` if there is a doubt."""
        if self.risks:
            return self.risks[0].verdict
        return Verdict.NOT_CHECKED if self.doubts else Verdict.OK

    @property
    def issues(self) -> tuple[Issue, ...]:
        return *self.risks, *self.doubts

    @property
    def reason(self) -> str:
        """A clause on the worst risk, or else on the first doubt; empty if the change is OK."""
        return self.issues[0].message if self.issues else ""

    @property
    def leading_risk(self) -> Risk:
        """The risk that the answer begins with. Use this only if there are risks.

        That is the worst one, except that a loss of data comes before being stuck: a stuck rollout
        can be mended afterwards, and a deleted volume cannot.
        """
        worst = self.risks[0]
        if worst.verdict is not Verdict.STUCK:
            return worst
        return next((risk for risk in self.risks if risk.code is RiskCode.DATA_LOSS), worst)

    def text(self, if_ok: str) -> str:
        """Return the verdict in one or two sentences. `if_ok` says what a safe change does."""
        word = self.verdict.word
        if not self.risks:
            clause = (
                _with_line(self.doubts[0].message, self.doubts[0].line) if self.doubts else if_ok
            )
            return f"{word}: {clause}."
        worst = self.risks[0]
        if (loss := self.leading_risk) is not worst:
            first = (
                f"{word}: {_with_line(loss.part_of or loss.clause, loss.line)}, and {worst.clause}."
            )
            return f"{first} {begin_sentence(loss.cause)}" if loss.cause else first
        first = f"{word}: {_with_line(worst.clause, worst.line)}."
        if worst.part_of:
            first = f"{word}: {_with_line(worst.part_of, worst.line)}."
            if worst.code is RiskCode.REMOVED:
                return first
            first += f" {as_sentence(worst.clause)}"
        cause = begin_sentence(worst.cause) if worst.cause else ""
        return " ".join(filter(None, (first, cause, self._further_harm())))

    @property
    def names_larger_deletion(self) -> bool:
        """Whether the verdict has the `part_of` of a risk."""
        return bool(self.risks and (self._destroyed() or self.risks[0]).part_of)

    def _further_harm(self) -> str:
        """Return a sentence on what a stopped change destroys, or on the other workloads."""
        worst = self.risks[0]
        if destroyed := self._destroyed():
            return as_sentence(destroyed.part_of or destroyed.clause)
        if same := self._named_in_verdict:
            return f"{same_risk_clause(worst, same)}."
        if count := len(self._other_workloads):
            others = format_count(count, "more workload" if worst.workload else "workload")
            return f"{others} {inflect(count, 'is', 'are')} affected."
        return ""

    @property
    def _other_workloads(self) -> set[ObjectName]:
        """The workloads with a risk as bad as the worst, apart from the one that has that."""
        worst = self.risks[0]
        alike = (risk.workload for risk in self.risks if risk.verdict is worst.verdict)
        return {workload for workload in alike if workload and workload != worst.workload}

    @property
    def _named_in_verdict(self) -> list[Risk]:
        """The risks of the other workloads if all are the same as the worst, and there is room."""
        worst, *others = self.risks
        if (
            self._destroyed()
            or worst.part_of
            or len(worst.message.split()) > _MAX_WORDS_BEFORE_NAMES
        ):
            return []
        same = [risk for risk in others if is_same_risk(worst, risk)]
        is_all = {risk.workload for risk in same} == self._other_workloads
        return same if is_all and len(same) <= _MAX_ROWS else []

    def _destroyed(self) -> Risk | None:
        """Return the harm that must not hide behind "Refused" or "Stuck"."""
        worst = self.risks[0]
        if self.leading_risk is not worst:
            return self.leading_risk
        for risk in self.risks if worst.verdict in _STOPPING else ():
            ends_down = risk.effect and risk.effect.ends_down and risk.workload != worst.workload
            if ends_down or risk.code in (
                RiskCode.DATA_LOSS,
                RiskCode.NO_ENDPOINTS,
                RiskCode.REMOVED,
            ):
                return risk
            if worst.verdict is Verdict.REFUSED and risk.effect:
                return risk
        return None

    def rows(self) -> Iterator[Row]:
        """Yield the facts behind the verdict, and what neither it nor the table says."""
        if self.risks:
            yield from self._risk_rows()
        elif self.doubts:
            yield from self.doubts[0].rows
        for place, doubt in enumerate(self.doubts if self.risks else self.doubts[1:]):
            text = _with_line(doubt.message, doubt.line)
            yield Row(Label.UNSURE, text, is_detail=place >= _MAX_ROWS)
            for row in doubt.rows:  # under their own labels, they would seem to explain the verdict
                label = row.label if row.label is Label.CHECK else Label.UNSURE
                yield replace(row, label=label, is_detail=row.is_detail or place > 0)
        if self.verdict not in _STOPPING:
            yield from assumption_rows(self.assumptions)

    def check_rows(self) -> list[Row]:
        """Return the ways to settle the doubts, for a list that shows no other rows of them."""
        rows = (row for doubt in self.doubts for row in doubt.rows if row.label is Label.CHECK)
        found = enumerate(dict.fromkeys(rows))
        return [replace(row, is_detail=place >= _MAX_ROWS) for place, row in found]

    def _risk_rows(self) -> Iterator[Row]:
        worst, *others = self.risks
        if self.leading_risk is not worst and worst.cause:  # the verdict has no room for it
            yield Row(Label.WHY, worst.cause, is_replayed=True)
        yield from worst.rows
        explained = {worst.workload}
        causes = {"", worst.cause}
        # The line on the stuck rollout of such a workload has the cause of its loss.
        stuck = {risk.workload for risk in others if risk.code is RiskCode.STUCK and risk.cause}
        for risk in (each for each in others if each.effect and each.code in _LASTING):
            if risk.workload not in explained and risk.cause not in causes:
                text = f"{risk.workload}: {risk.cause}"
                is_detail = len(explained) > 1 or risk.code is RiskCode.NO_RESTART
                if risk.effect and Disruption.PREEMPTED in risk.effect.disruptions:
                    is_detail = True  # the table says so
                is_detail = is_detail or risk.workload in stuck
                # As a Why row, it would seem to explain what stops the change.
                label = Label.HARM if worst.verdict in _STOPPING else Label.WHY
                yield Row(label, text, is_detail=is_detail, is_replayed=True)
                explained.add(risk.workload)
                causes.add(risk.cause)
        yield from self._harm_rows()

    def _harm_rows(self) -> Iterator[Row]:
        """Yield a line for each further risk, or one for all workloads that share it."""
        worst, *others = self.risks
        said = {risk.clause for risk in (worst, self._destroyed()) if risk}
        unlisted = [risk for risk in others if risk.clause not in said]
        if not self._stops_no_pod:
            unlisted = [risk for risk in unlisted if not risk.effect]
        is_harm = worst.verdict not in _STOPPING and worst.code is not RiskCode.HELD
        alone = []
        (_, *same), *groups = grouped_risks([worst, *unlisted])
        if same and not self._named_in_verdict:
            yield Row(Label.HARM, same_risk_clause(worst, same), is_replayed=True)
        for group in groups[:_MAX_ROWS]:
            first = group[0]
            if len(group) > 1 or first.code is RiskCode.HELD:
                is_explained = all(risk.cause for risk in group)
                cause = (first.shared_cause or first.cause) if is_explained else ""
                text = ": ".join(filter(None, (shared_clause(group), cause)))
                yield Row(Label.HARM, _with_line(text, first.line), is_replayed=True)
            else:
                alone.append(first)
        for risk in self.risks if is_harm else others:
            text = _with_line(risk.clause if risk.effect else risk.message, risk.line)
            yield Row(Label.HARM, text, is_detail=risk not in alone, is_replayed=True)

    def table(self, effects: Sequence[Effect]) -> EffectTable:
        """Return the table of Ready pods, which begins with the workloads that have a risk."""
        listed: dict[Owner, Effect] = {}
        notes: dict[Owner, list[str]] = {}
        for risk in self.risks:
            if risk.effect is not None:
                listed.setdefault(risk.effect.owner, risk.effect)
                notes.setdefault(risk.effect.owner, []).append(risk.note)
        others = (each for each in effects if each.owner not in listed)
        table = table_of((*listed.values(), *others), notes)
        if (self._stops_no_pod or self._says_who_is_down) and not table.rest:
            shown = [line for line in table.lines if not line.is_detail]
            if len(shown) == len(listed):
                return replace(table, lines=tuple(replace(e, is_detail=True) for e in table.lines))
        return table

    @property
    def _says_who_is_down(self) -> bool:
        """Whether the only harm to pods is that a stuck workload has none, as the verdict says."""
        if not self.risks or not self.risks[0].says_is_down:
            return False
        return all(risk.workload == self.risks[0].workload for risk in self.risks if risk.effect)

    @property
    def _stops_no_pod(self) -> bool:
        """Whether the risks' lines in the table would be few, and each have three equal numbers."""
        listed = [risk for risk in self.risks if risk.effect]
        if not 0 < len(listed) <= _MAX_ROWS + 1 or self.risks[0].code is not RiskCode.NO_RESTART:
            return False
        if any(risk.code is not RiskCode.NO_RESTART for risk in listed):
            return False
        if any(risk.effect.dips for risk in listed if risk.effect):
            return False
        return len(grouped_risks(self.risks[1:])) <= _MAX_ROWS  # the Harm rows can name them all


def _with_line(clause: str, line: int) -> str:
    return f"in line {line}, {clause}" if line else clause


def counted_verdicts(verdicts: Iterable[Verdict], noun: str) -> str:
    """Return a clause such as "of 5 drains, 1 is stuck and 4 are OK"."""
    counts = Counter(verdicts)
    total = counts.total()
    states = {each: inflect(counts[each], *_STATES[each]) for each in Verdict if counts[each]}
    if len(states) == 1:
        which = {1: f"the only {noun}", 2: f"both {noun}s"}.get(total, f"all {total} {noun}s")
        return f"{which} {''.join(states.values())}"
    parts = [f"{counts[verdict]} {state}" for verdict, state in states.items()]
    return f"of {total} {noun}s, {join_all(parts)}"


def if_doubts_are_harmless(count: int, noun: str) -> str:
    """Return a sentence on the items of a list that only doubts keep from being OK, if any."""
    which = f"{format_count(count, noun)} that {inflect(count, 'is', 'are')} not checked"
    return f"{IF_HARMLESS}, {which} would have no risk." if count else ""


_STATES: Final = {
    Verdict.REFUSED: ("is refused", "are refused"),
    Verdict.STUCK: ("gets stuck", "get stuck"),
    Verdict.UNSAFE: ("is unsafe", "are unsafe"),
    Verdict.CAUTION: ("needs caution", "need caution"),
    Verdict.NOT_CHECKED: ("is not checked", "are not checked"),
    Verdict.OK: ("has no risk", "have no risk"),
}
