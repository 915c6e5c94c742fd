"""Combines the risks and doubts of a change into the answer to "Is this change safe?".

A risk is a harm that the change would or may do, and a doubt is something unknown that could hide a
risk. The worst risk gives the verdict, such as "Stuck" or "Unsafe". An `Assessment` words the
answer in three parts: the opening sentences (`verdict_text`), labelled lines such as "Why: ..."
(`rows`), and a table of each workload's Ready pods (`effect_table`). Much of the code keeps these
parts from repeating each other. A row or line marked `is_detail` is shown only with --details.

A risk has an `effect` if it is about a workload's Ready pods, and that workload is then in the
table. Its `namespace_deletion_clause` is a clause on a deleted namespace, if the risk comes from
that deletion; else it is empty.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import (
    as_sentence,
    as_sentence_keeping_names,
    format_count,
    inflect,
    join_all,
)
from kschedx.changes.verdicts.assumption import Assumption, assumption_rows
from kschedx.changes.verdicts.change_list import ObjectChange
from kschedx.changes.verdicts.evidence_rows import evidence_rows
from kschedx.changes.verdicts.risk import (
    Doubt,
    DoubtCode,
    DoubtKey,
    Issue,
    Risk,
    RiskCode,
    RiskKey,
    Verdict,
    worst_risks_first,
)
from kschedx.changes.verdicts.room import describe_clear_namespaces, with_places_joined
from kschedx.changes.verdicts.same_risk import (
    grouped_risks,
    is_same_risk,
    same_risk_clause,
    shared_clause,
)
from kschedx.model.cluster.wording.printed_commands import merged_save_command
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.apiserver.evidence import WriteEvidence
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.events import Disruption
from kschedx.rows.effects import EffectTable, effect_table
from kschedx.rows.row import Label, Row

IF_HARMLESS: Final = "If what is unknown does no harm"
"""The start of a sentence on what would happen if all doubts proved unfounded."""
_MAX_ROWS: Final = 3
"""Maximum number of further risks, or of doubts, that are shown without --details."""
_MAX_WORDS_BEFORE_NAMES: Final = 32
"""If the worst risk takes more words, other workloads are counted instead of named.

That keeps the opening sentences within 45 words.
"""
_STOPPING_VERDICTS: Final = (Verdict.REFUSED, Verdict.STUCK)
"""The verdicts that say that the change does not complete."""
_PERMANENT_RISKS: Final = (RiskCode.LOSS, RiskCode.NO_RESTART)
"""The risks that leave a workload without some of its pods, now or after their next restart."""


class Assessment(Record):
    """Whether a change is safe."""

    risks: tuple[Risk, ...] = ()
    """What the change would or may harm, the worst first. A workload can have several risks."""
    doubts: tuple[Doubt, ...] = ()
    """What is not known, and could hide a risk."""
    assumptions: tuple[Assumption, ...] = ()
    """What no simulation can show, such as that a new image works."""
    unlisted_doubts: tuple[Doubt, ...] = ()
    """Further doubts, which the answer leaves out because they read like one of `doubts`."""
    unlisted_refusals: tuple[Risk, ...] = ()
    """The further refused fields of a workload. Of all its refusals, `risks` has only the first."""
    writes: tuple[WriteEvidence, ...] = ()
    """What shows that the API server accepts each write."""
    changes: tuple[ObjectChange, ...] = ()
    """The objects that the change alters. Only the assessment of a whole report lists them."""

    @classmethod
    def of(cls, risks: Iterable[Risk], doubts: Iterable[Doubt] = ()) -> Self:
        """Return an assessment with the worst risks first, and without repeated risks or doubts."""
        by_key: dict[RiskKey, Risk] = {}
        further_refusals: list[Risk] = []
        for risk in sorted(risks, key=lambda risk: risk.sort_key):
            listed = by_key.setdefault(risk.key, risk)
            if risk.refused_fields and risk.refused_fields != listed.refused_fields:
                further_refusals.append(risk)
        distinct_doubts: dict[DoubtKey, Doubt] = {}
        by_message: dict[str, Doubt] = {}
        for doubt in sorted(doubts, key=_rank_of_doubt):
            distinct_doubts.setdefault(doubt.key, doubt)
            by_message.setdefault(doubt.message, doubt)
        listed_keys = {doubt.key for doubt in by_message.values()}
        unlisted = tuple(doubt for key, doubt in distinct_doubts.items() if key not in listed_keys)
        return cls(
            tuple(worst_risks_first(by_key.values())),
            tuple(by_message.values()),
            unlisted_doubts=unlisted,
            unlisted_refusals=tuple(further_refusals),
        )

    @classmethod
    def of_issues(cls, issues: Collection[Issue]) -> Self:
        """Return the assessment for a mixed collection of risks and doubts."""
        risks = (issue for issue in issues if isinstance(issue, Risk))
        doubts = (issue for issue in issues if isinstance(issue, Doubt))
        return cls.of(risks, doubts)

    @classmethod
    def combine(cls, parts: Sequence[Self]) -> Self:
        """Combine the assessments of several changes."""
        combined = cls.of_issues([issue for part in parts for issue in part.all_issues])
        assumptions = dict.fromkeys(assumption for part in parts for assumption in part.assumptions)
        writes = dict.fromkeys(write for part in parts for write in part.writes)
        return replace(combined, assumptions=tuple(assumptions), writes=tuple(writes))

    @property
    def verdict(self) -> Verdict:
        """The verdict of the worst risk; without a risk, `not-checked` if there is a doubt."""
        if self.risks:
            return self.risks[0].verdict
        return Verdict.NOT_CHECKED if self.doubts else Verdict.OK

    @property
    def issues(self) -> tuple[Issue, ...]:
        """The risks and doubts that the answer lists."""
        return *self.risks, *self.doubts

    @property
    def all_doubts(self) -> tuple[Doubt, ...]:
        return *self.doubts, *self.unlisted_doubts

    @property
    def all_issues(self) -> tuple[Issue, ...]:
        """The risks and doubts by which two assessments are compared, whatever their words."""
        return *self.risks, *self.unlisted_refusals, *self.all_doubts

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

    def verdict_text(self, if_ok: str) -> str:
        """Return the opening sentences, such as "Stuck: the rollout of ... would deadlock".

        `if_ok` is a clause on what the change does, for the case that it has no risk or doubt.
        """
        word = self.verdict.headline_word
        if not self.risks and not self.doubts:
            return f"{word}: {if_ok}."
        if not self.risks:
            first = with_places_joined(self.doubts)[0]
            clause = _with_line(first.message, first.script_line)
            return f"{word}: {describe_clear_namespaces(self.doubts)}{clause}."

        worst = self.risks[0]
        if self.leading_risk is not worst:
            # The change gets stuck and also loses data. One sentence says both.
            loss = self.leading_risk
            loss_clause = _with_line(
                loss.namespace_deletion_clause or loss.clause, loss.script_line
            )
            opening = f"{word}: {loss_clause}, and {worst.clause}."
            return f"{opening} {as_sentence_keeping_names(loss.cause)}" if loss.cause else opening

        # `namespace_deletion_clause` is set if the risk comes from deleting a whole namespace.
        worst_clause = worst.namespace_deletion_clause or worst.clause
        opening = f"{word}: {_with_line(worst_clause, worst.script_line)}."
        if worst.namespace_deletion_clause:
            if worst.code is RiskCode.REMOVED:
                return opening  # it is obvious that the namespace's workloads go with it
            opening += f" {as_sentence(worst.clause)}"
        cause = as_sentence_keeping_names(worst.cause) if worst.cause else ""
        return " ".join(filter(None, (opening, cause, self._describe_further_harm())))

    @property
    def names_deleted_namespace(self) -> bool:
        """Whether the opening sentences say that the change deletes a namespace."""
        return bool(
            self.risks and (self._damage_despite_stop() or self.risks[0]).namespace_deletion_clause
        )

    def _describe_further_harm(self) -> str:
        """Return a sentence on what a refused or stuck change destroys, or on other workloads.

        The result is empty if there is nothing to add to the worst risk.
        """
        worst = self.risks[0]
        if destroyed := self._damage_despite_stop():
            return as_sentence(destroyed.namespace_deletion_clause or destroyed.clause)
        if same_risks := self._risks_named_with_worst:
            return f"{same_risk_clause(worst, same_risks)}."
        subjects = {r.workload for r in self.risks if r.effect and r.effect.is_change_target}
        if len(self._other_workloads) == 1 and self._other_workloads <= subjects:
            # "1 more workload" would be read as another one than that which the user changes.
            (subject,) = self._other_workloads
            return f"{subject} is affected too."
        if count := len(self._other_workloads):
            others = format_count(count, "more workload" if worst.workload else "workload")
            return f"{others} {inflect(count, 'is', 'are')} affected."
        return ""

    @property
    def _other_workloads(self) -> set[ObjectName]:
        """The workloads, besides that of the worst risk, that have a risk with the same verdict."""
        worst = self.risks[0]
        workloads = (risk.workload for risk in self.risks if risk.verdict is worst.verdict)
        return {workload for workload in workloads if workload and workload != worst.workload}

    @property
    def _risks_named_with_worst(self) -> list[Risk]:
        """The risks of the other workloads, if the opening sentences name these workloads.

        They do if there is room, and if all of those workloads have the same risk as the worst.
        Otherwise the list is empty.
        """
        worst, *others = self.risks
        is_long = len(worst.message.split()) > _MAX_WORDS_BEFORE_NAMES
        if self._damage_despite_stop() or worst.namespace_deletion_clause or is_long:
            return []
        same_risks = [risk for risk in others if is_same_risk(worst, risk)]
        covers_all_workloads = {risk.workload for risk in same_risks} == self._other_workloads
        return same_risks if covers_all_workloads and len(same_risks) <= _MAX_ROWS else []

    def _damage_despite_stop(self) -> Risk | None:
        """Return the worst damage that a refused or stuck change still does; None if there is none.

        The opening sentences name it, as "Refused" or "Stuck" alone suggests that nothing happens.
        """
        worst = self.risks[0]
        if self.leading_risk is not worst:
            return self.leading_risk
        if worst.verdict not in _STOPPING_VERDICTS:
            return None
        for risk in self.risks:
            if risk.code in (RiskCode.DATA_LOSS, RiskCode.NO_ENDPOINTS, RiskCode.REMOVED):
                return risk
            if not risk.effect:
                continue
            takes_other_workload_down = (
                risk.effect.ends_with_no_ready_pod and risk.workload != worst.workload
            )
            # Of a refused change, the user expects no effect on any pod.
            if takes_other_workload_down or worst.verdict is Verdict.REFUSED:
                return risk
        return None

    def rows(self) -> Iterator[Row]:
        """Yield the facts behind the verdict, and then further risks, doubts and assumptions."""
        further_doubts = with_places_joined(self.doubts)
        if self.risks:
            yield from self._risk_rows()
        elif self.doubts:
            # Without a risk, the first doubt is in the opening sentence.
            yield from further_doubts.pop(0).rows
        for position, doubt in enumerate(further_doubts):
            text = _with_line(doubt.message, doubt.script_line)
            yield Row(Label.UNSURE, text, is_detail=position >= _MAX_ROWS)
            for row in doubt.rows:
                # Under its own label, such as Why, the row would seem to explain the verdict.
                label = row.label if row.label is Label.CHECK else Label.UNSURE
                yield replace(row, label=label, is_detail=row.is_detail or position > 0)
        if self.verdict not in _STOPPING_VERDICTS:
            # That the ends of a broken link work as written is just what the verdict denies.
            is_denied = bool(self.risks) and self.risks[0].code is RiskCode.BROKEN_LINK
            for row in assumption_rows(self.assumptions):
                yield row.as_detail() if is_denied else row
            yield from evidence_rows(self.writes)

    def check_rows(self) -> list[Row]:
        """Return only the Check rows, which tell the user how to settle the doubts.

        This is for an answer that lists many changes, and has no room for the doubts' other rows.
        """
        rows = (row for doubt in self.doubts for row in doubt.rows if row.label is Label.CHECK)
        distinct_rows = _with_one_save_command(dict.fromkeys(rows))
        return [
            replace(row, is_detail=position >= _MAX_ROWS)
            for position, row in enumerate(distinct_rows)
        ]

    def _risk_rows(self) -> Iterator[Row]:
        """Yield the facts behind the worst risk, and then the rows on all other risks."""
        worst = self.risks[0]
        if self.leading_risk is not worst and worst.cause:
            # The opening sentences give the cause of the lost data instead.
            yield Row(Label.WHY, worst.cause, is_from_simulation=True)
        yield from worst.rows
        yield from self._causes_of_other_losses()
        yield from self._harm_rows()

    def _causes_of_other_losses(self) -> Iterator[Row]:
        """Yield a row for each further workload that loses pods for a reason not given yet."""
        worst, *others = self.risks
        explained_workloads = {worst.workload}
        given_causes = {worst.cause}
        # The Harm row on a workload's stuck rollout already gives the cause of its loss.
        stuck_workloads = {
            risk.workload for risk in others if risk.code is RiskCode.STUCK and risk.cause
        }
        # As a Why row, a cause would seem to explain what stops the change.
        label = Label.HARM if worst.verdict in _STOPPING_VERDICTS else Label.WHY
        for risk in others:
            if not risk.effect or risk.code not in _PERMANENT_RISKS or not risk.cause:
                continue
            if risk.workload in explained_workloads or risk.cause in given_causes:
                continue
            is_detail = (
                len(explained_workloads) > 1  # only the first of these rows can be shown
                or risk.code is RiskCode.NO_RESTART
                or Disruption.PREEMPTED in risk.effect.disruptions  # the table says so
                or risk.workload in stuck_workloads
            )
            yield Row(
                label,
                f"{risk.workload}: {risk.cause}",
                is_detail=is_detail,
                is_from_simulation=True,
            )
            explained_workloads.add(risk.workload)
            given_causes.add(risk.cause)

    def _harm_rows(self) -> Iterator[Row]:
        """Yield a Harm row for each group of workloads with the same risk, and for each risk.

        The row of a single risk is a detail, unless no other part of the answer shows that risk.
        """
        worst, *others = self.risks
        groups = grouped_risks([worst, *self._risks_not_shown_elsewhere()])
        group_of_worst, *other_groups = groups
        same_as_worst = group_of_worst[1:]
        if same_as_worst and not self._risks_named_with_worst:
            yield Row(Label.HARM, same_risk_clause(worst, same_as_worst), is_from_simulation=True)

        shown_singly = []
        for group in other_groups[:_MAX_ROWS]:
            first = group[0]
            if len(group) > 1 or first.code is RiskCode.HELD:
                # Of many risks only the worst are explained, and the rest may have other causes.
                all_have_cause = all(risk.cause for risk in group)
                cause = (first.shared_cause or first.cause) if all_have_cause else ""
                text = ": ".join(filter(None, (shared_clause(group), cause)))
                yield Row(Label.HARM, _with_line(text, first.script_line), is_from_simulation=True)
            else:
                shown_singly.append(first)

        # A change that is refused, stuck or held does no harm by that alone.
        worst_is_harm = worst.verdict not in _STOPPING_VERDICTS and worst.code is not RiskCode.HELD
        harms = list(self.risks) if worst_is_harm else others
        for risk in harms:
            text = _with_line(risk.clause if risk.effect else risk.message, risk.script_line)
            yield Row(Label.HARM, text, is_detail=risk not in shown_singly, is_from_simulation=True)

    def _risks_not_shown_elsewhere(self) -> list[Risk]:
        """Return the risks that neither the opening sentences nor the table show."""
        worst, *others = self.risks
        opening_clauses = {risk.clause for risk in (worst, self._damage_despite_stop()) if risk}
        risks = [risk for risk in others if risk.clause not in opening_clauses]
        if self._only_prevents_restarts:
            return risks  # the Harm rows take the place of the table
        return [risk for risk in risks if not risk.effect]

    def effect_table(self, effects: Sequence[Effect]) -> EffectTable:
        """Return the table of Ready pods, which begins with the workloads that have a risk.

        `effects` say what the change does to each workload that it touches.
        """
        at_risk: dict[Owner, Effect] = {}
        notes: dict[Owner, list[str]] = {}
        for risk in self.risks:
            if risk.effect is not None:
                at_risk.setdefault(risk.effect.owner, risk.effect)
                notes.setdefault(risk.effect.owner, []).append(risk.effect_note)
        other_effects = (effect for effect in effects if effect.owner not in at_risk)
        table = effect_table((*at_risk.values(), *other_effects), notes)

        # Leave the whole table to --details if it would only repeat the rest of the answer.
        if (
            self._only_prevents_restarts or self._opening_covers_all_losses
        ) and not table.hidden_line_summaries:
            shown_lines = [line for line in table.lines if not line.is_detail]
            if len(shown_lines) == len(at_risk):
                lines = tuple(replace(line, is_detail=True) for line in table.lines)
                return replace(table, lines=lines)
        return table

    @property
    def _opening_covers_all_losses(self) -> bool:
        """Whether the opening sentence says that a stuck workload is down, and no other suffers."""
        if not self.risks or not self.risks[0].says_is_down:
            return False
        return all(risk.workload == self.risks[0].workload for risk in self.risks if risk.effect)

    @property
    def _only_prevents_restarts(self) -> bool:
        """Whether a few workloads could not restart their pods, but none loses a Ready pod now.

        Their lines in the table would then show the same number before, during and after the
        change, so Harm rows name these workloads instead.
        """
        in_table = [risk for risk in self.risks if risk.effect]
        if not 0 < len(in_table) <= _MAX_ROWS + 1 or self.risks[0].code is not RiskCode.NO_RESTART:
            return False
        if any(risk.code is not RiskCode.NO_RESTART for risk in in_table):
            return False
        if any(risk.effect.has_ready_pod_drop for risk in in_table if risk.effect):
            return False
        return len(grouped_risks(self.risks[1:])) <= _MAX_ROWS  # the Harm rows can name them all


def _with_one_save_command(rows: Iterable[Row]) -> list[Row]:
    """Return the rows, with those that save missing objects in the same file merged into one."""
    merged: list[Row] = []
    for row in rows:
        for position, earlier in enumerate(merged):
            are_commands = len(earlier.lines) == len(row.lines) == 1
            if are_commands and (command := merged_save_command(earlier.lines[0], row.lines[0])):
                merged[position] = replace(earlier, lines=(command,))
                break
        else:
            merged.append(row)
    return merged


def _rank_of_doubt(doubt: Doubt) -> tuple[bool, bool]:
    """Put doubts on whether the change completes before those on whether it is safe.

    `room` comes last, because every deploy has it if the nodes were not read.
    """
    return doubt.code is DoubtCode.ROOM, not doubt.is_about_outcome


def _with_line(clause: str, line: int) -> str:
    """Prefix the clause with the line of the user's script that it is about, unless that is 0."""
    return f"in line {line}, {clause}" if line else clause


def describe_verdict_counts(verdicts: Iterable[Verdict], noun: str, may_be_stuck: int = 0) -> str:
    """Return a clause such as "of 5 drains, 1 gets stuck and 4 have no risk".

    `may_be_stuck` is the number of verdicts Stuck that are not certain.
    """
    counts = Counter(verdicts)
    total = counts.total()
    counts[Verdict.STUCK] -= may_be_stuck
    count_by_predicate = {}
    for verdict in Verdict:
        if count := counts[verdict]:
            count_by_predicate[inflect(count, *_PREDICATES[verdict])] = count
        if verdict is Verdict.STUCK and may_be_stuck:
            count_by_predicate["may get stuck"] = may_be_stuck
    if len(count_by_predicate) == 1:
        subject = {1: f"the only {noun}", 2: f"both {noun}s"}.get(total, f"all {total} {noun}s")
        return f"{subject} {''.join(count_by_predicate)}"
    parts = [f"{count} {predicate}" for predicate, count in count_by_predicate.items()]
    return f"of {total} {noun}s, {join_all(parts)}"


def if_doubts_are_harmless(count: int, noun: str) -> str:
    """Return a sentence that `count` changes, such as drains, have only doubts; "" if it is 0."""
    subject = f"{format_count(count, noun)} that {inflect(count, 'is', 'are')} not checked"
    return f"{IF_HARMLESS}, {subject} would have no risk." if count else ""


_PREDICATES: Final = frozendict() | {
    Verdict.REFUSED: ("is refused", "are refused"),
    Verdict.STUCK: ("gets stuck", "get stuck"),
    Verdict.UNSAFE: ("is unsafe", "are unsafe"),
    Verdict.CAUTION: ("needs caution", "need caution"),
    Verdict.NOT_CHECKED: ("is not checked", "are not checked"),
    Verdict.OK: ("has no risk", "have no risk"),
}
"""The singular and the plural predicate for each verdict."""
