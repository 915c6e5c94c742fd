"""The rows on the result and the harm of a drain or a node upgrade, with or without a fix."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.base.words import MAX_NAMES_LISTED, agree, join_names, noun_and_names
from kschedx.cluster.references import ObjectName
from kschedx.fixes.edits.edit import Wording
from kschedx.fixes.harm_rows import eviction_rows, workload_in_words, workloads_in_words
from kschedx.fixes.prices import drop_in_words
from kschedx.rows.row import Label, Row, simulated
from kschedx.simulate.outcome import BARE_POD, DrainEndState, Outcome

_MAX_NAMED_DIPS: Final = 2


def drain_rows(outcome: Outcome, end_state: DrainEndState, words: Wording) -> Iterator[Row]:
    """Yield how a drain ends with a fix, and the harm that the fix adds."""
    baseline = words.baseline or outcome
    anyway = baseline.drain or end_state
    if anyway.completes:
        yield simulated("no evicted pod stays Pending")
    else:
        yield simulated(f"the {'drain' if anyway.cordoned else 'upgrade'} completes")
    if others := outcome.others_placed:
        yield Row(Label.RESULT, f"also schedules {words.pods(others)}", is_replayed=True)
    harm = DrainHarm(end_state, words, anyway)
    yield from (*harm.serious(), *harm.remaining(), *harm.usual(), *harm.doubts())
    breaks_more = set(outcome.broken_budgets) - set(baseline.broken_budgets)
    if breaks_more or set(outcome.victims) - set(baseline.victims):
        yield from eviction_rows(outcome, words)
    if outcome.assumptions:
        yield Row(Label.UNSURE, f"assumes that {join_names(outcome.assumptions)}")


class DrainHarm(Record, dict=True):
    """What a drain does to workloads and data, beyond what happens `anyway`."""

    end_state: DrainEndState
    words: Wording
    anyway: DrainEndState | None = None
    despite_fix: bool = False
    """Whether `end` includes nodes that the drain reaches only once it is unblocked."""

    def serious(self) -> Iterator[Row]:
        """Yield the lost volumes, the lasting losses of pods and the downtime, the worst first."""
        known = self.anyway.lost_claims if self.anyway else ()
        if claims := [key for key in self.end_state.lost_claims if key not in known]:
            nodes = agree(len(claims), "its node", "the old nodes")
            yield _harm(f"the data of {noun_and_names('claim', claims)} is lost with {nodes}")
        yield from map(_harm, (*self._losses(), *self._unknown_losses()))
        if down := [each for each in self._dips if not each.lowest_ready]:
            text = self._listed(down, "is down for a moment", "are down for a moment")
            yield _harm(f"{self._prefix}{text}")
        if waiting := list(filter(self._hides_pending_pod, self.end_state.workloads)):
            yield _harm(f"an evicted pod of {self._names(waiting)} stays Pending{self._meanwhile}")

    def remaining(self) -> Iterator[Row]:
        """Yield a reminder of the evicted pods that stay Pending with and without the fix."""
        waiting = (
            each for each in self.end_state.workloads if each.pending and not each.not_checked
        )
        losing = (each for each in waiting if each.ready_after < each.ready_before)
        if same := [each for each in losing if each not in self._losing]:
            yield _harm(f"evicted pods of {self._names(same)} still stay Pending")

    def usual(self) -> Iterator[Row]:
        """Yield the harm that any drain may do: fewer Ready pods, and lost emptyDir data."""
        dips = [each for each in self._dips if each.lowest_ready]
        prefix = self._prefix if dips == self._dips else ""  # else the row on downtime has it
        if len(dips) <= _MAX_NAMED_DIPS:
            for each in dips:
                drop = drop_in_words(each.ready_before, each.lowest_ready)
                yield _harm(f"{prefix}{self._names([each])} {drop} for a moment")
        else:
            worst = min(dips, key=lambda each: each.lowest_ready / each.ready_before)
            count = f"from {worst.ready_before} to {worst.lowest_ready}"
            fewer = f"{len(dips)} workloads have fewer Ready pods for a moment"
            yield _harm(f"{prefix}{fewer}, at worst {self._names([worst])} ({count})")
        known = self.anyway.lost_data if self.anyway else ()
        if pods := [key for key in self.end_state.lost_data if key not in known]:
            yield _harm(f"the emptyDir data of {self.words.pods(pods)} is lost")

    def doubts(self) -> Iterator[Row]:
        """Yield why it is not known whether evicted pods come back."""
        for each in [each for each in self._losing if each.not_checked][:1]:
            yield Row(Label.UNSURE, each.not_checked)

    @cached_property
    def _without(self) -> dict[ObjectName, Outcome]:
        """The workloads that suffer anyway. Others may have had fewer Ready pods to begin with."""
        known = self.anyway.workloads if self.anyway else ()
        return {o.workload: o for o in known if o.lowest_ready < o.ready_before or o.pending}

    @cached_property
    def _losing(self) -> list[Outcome]:
        """The workloads that end with fewer Ready pods."""

        def loses(each: Outcome) -> bool:
            other = self._without.get(each.workload)
            most = other.ready_after if other else each.ready_before
            return each.ready_after < min(each.ready_before, most)

        return list(filter(loses, self.end_state.workloads))

    @cached_property
    def _dips(self) -> list[Outcome]:
        """The workloads that have fewer Ready pods for a while than before and after."""

        def dips(each: Outcome) -> bool:
            other = self._without.get(each.workload)
            if other and each.ready_after and not other.ready_after:
                other = None  # the fix only shortens its downtime
            most = other.lowest_ready if other else each.ready_before
            return each.lowest_ready < min(each.ready_before, each.ready_after, most)

        return list(filter(dips, self.end_state.workloads))

    @property
    def _prefix(self) -> str:
        return "even with a fix, " if self.despite_fix else ""

    def _hides_pending_pod(self, each: Outcome) -> bool:
        """Return whether a pod that was Pending gets a node, and an evicted one waits instead."""
        other = self._without.get(each.workload)
        is_known = other is not None and bool(other.pending)
        return bool(each.pending) and each.ready_after >= each.ready_before and not is_known

    def _losses(self) -> Iterator[str]:
        losing = [each for each in self._losing if not each.not_checked]
        owned = [each for each in losing if each.workload.kind != BARE_POD]
        if len(owned) <= MAX_NAMES_LISTED:
            yield from map(self._loss, sorted(owned, key=lambda each: each.ready_after > 0))
        else:
            if down := [each for each in owned if not each.ready_after]:
                yield self._listed(down, "ends with no Ready pod", "end with no Ready pod")
            if fewer := [each for each in owned if each.ready_after]:
                yield self._listed(fewer, "ends with fewer Ready pods", "end with fewer Ready pods")
        if bare := [each for each in losing if each.workload.kind == BARE_POD]:
            fate = agree(len(bare), "has no controller and does", "have no controller and do")
            yield f"{agree(len(bare), '', 'pods ')}{self._names(bare)} {fate} not come back"

    def _loss(self, each: Outcome) -> str:
        if each.pending and self.end_state.cordoned:
            return f"{self._has(each, each.ready_after)}{self._meanwhile}"
        return self._has(each, each.ready_after, verb="ends with")

    @property
    def _meanwhile(self) -> str:
        """Words such as " while w1 is cordoned"; empty if no node stays cordoned."""
        if not (cordoned := self.end_state.cordoned):
            return ""
        return f" while {agree(len(cordoned), f'{cordoned[0]} is', 'the nodes are')} cordoned"

    def _unknown_losses(self) -> Iterator[str]:
        unknown = [each for each in self._losing if each.not_checked]
        if len(unknown) > MAX_NAMES_LISTED:
            yield self._listed(unknown, "", "may end with fewer Ready pods")
        else:
            yield from (self._has(each, each.ready_after, "may end with") for each in unknown)

    def _has(self, each: Outcome, ready: int, verb: str = "has") -> str:
        pods = f"{ready} of {each.ready_before} pods Ready" if ready else "no Ready pod"
        if each.workload.kind == BARE_POD:
            return f"{self._names([each])} may not come back"
        return f"{workload_in_words(each.workload, self.words)} {verb} {pods}"

    def _names(self, outcomes: Sequence[Outcome]) -> str:
        return workloads_in_words([each.workload for each in outcomes], self.words)

    def _listed(self, outcomes: Sequence[Outcome], of_one: str, of_several: str) -> str:
        if len(outcomes) == 1:
            return f"{self._names(outcomes)} {of_one}"
        return f"{len(outcomes)} workloads {of_several}: {self._names(outcomes)}"


def _harm(text: str) -> Row:
    return Row(Label.HARM, text, is_replayed=True)
