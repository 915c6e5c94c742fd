"""Extends the fixes of one workload to the others that wait for the same reason.

If `kschedx why` finds only one cause, it shows the full answer for the first workload, and names
the others in a note. A fix that patches a pod template would then help only the first. Here it gets
the commands for the others too, or else a note that it leaves them as they are.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final

from kschedx.advice.edits.edit import PodEdit
from kschedx.advice.fix import Fix
from kschedx.advice.searches.shared_pods import for_all_workloads
from kschedx.advice.wording.joint_fixes import with_steps_of_parts, with_words_of_parts
from kschedx.answers.overview.remedies import pods_of_row
from kschedx.answers.pending.explanation_parts import PodFixes
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import WhyParts
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import SearchKind, all_or_nothing
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.names import top_workload_name
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport
from kschedx.rows.row import Label, Row

_MAX_OTHER_WORKLOADS: Final = 4
"""The most further workloads that a fix patches. Each takes a search for fixes of its own."""


def with_fixes_for_row(
    parts: WhyParts,
    row: OverviewRow,
    replays: AllReplays,
    answer_for_pod: Callable[[str], WhyReport],
) -> WhyParts:
    """Return the parts about the row's first workload, with fixes that cover the row's others."""
    snapshot = replays.snapshot
    pods = pods_of_row(row, snapshot)
    pod_by_workload = {top_workload(pod, snapshot): pod for pod in reversed(pods)}
    others = [pod_by_workload[owner] for owner in row.owners[1:] if owner in pod_by_workload]
    if not others:
        return parts
    workloads = _OtherWorkloads(pods, others, row.owners[0].namespace, replays, answer_for_pod)
    keys = {pod.key for pod in pods}
    found = {}
    for explanation in parts.explanations:
        fixes = explanation.fixes
        if fixes and explanation.pod.key in keys:
            extended = replace(fixes, items=tuple(map(workloads.extend, fixes.items)))
            found[explanation.pod.key] = PodFixes(
                extended, explanation.scale_up, explanation.what_if
            )
    return parts.with_fixes(found)


class _OtherWorkloads(Record, dict=True):
    """The workloads of a row besides the first, whose answer is shown."""

    all_pods: Sequence[Pod]
    """The Pending pods of the whole row."""
    pods: Sequence[Pod]
    """One Pending pod of each of the other workloads."""
    namespace: str
    """The namespace that names may leave out."""
    replays: AllReplays
    answer_for_pod: Callable[[str], WhyReport]

    @cached_property
    def _names(self) -> list[str]:
        return [top_workload_name(pod, self.replays.snapshot, self.namespace) for pod in self.pods]

    @cached_property
    def _own_fixes(self) -> list[list[Fix]]:
        """The fixes of each workload's own answer; none if a search has hit the work limit."""
        fixes: list[list[Fix]] = []
        with all_or_nothing(SearchKind.FIXES_OF_OVERVIEW) as search, suppress(KschedxError):
            fixes = [self.answer_for_pod(pod.key).numbered_fixes for pod in self.pods]
        return [] if search.ran_out else fixes

    def extend(self, fix: Fix) -> Fix:
        """Return the fix for all workloads, or else with a note that it is only for the first."""
        if not all(isinstance(edit, PodEdit) for edit in fix.edits):
            return fix  # a change of the cluster is made once, and its rows say whom it helps
        unchanged = Row(Label.NOTE, f"this does not change {join_few_names(self._names)}")
        return self._joint_fix(fix) or fix.with_rows(unchanged)

    def _joint_fix(self, fix: Fix) -> Fix | None:
        """Return the fix with the same edits in each workload; None unless that helps them all."""
        if fix.is_detail or not fix.solves_problem or len(self.pods) > _MAX_OTHER_WORKLOADS:
            return None
        # The pods may fit one by one, and still not all together.
        outcomes = self.replays.for_pod(self.all_pods[0]).outcome_simulator
        together = for_all_workloads(fix, self.all_pods, outcomes)
        if together is None or not together.solves_problem:
            return None
        same_fixes = (_find_same_fix(fix, fixes) for fixes in self._own_fixes)
        parts = [part for part in same_fixes if part is not None]
        if len(parts) < len(self.pods):
            return None
        own_rows = (note for note in fix.notes if note.label is not Label.RESULT)
        joint = replace(together, notes=(*together.notes, *own_rows))
        joint = with_steps_of_parts(joint, list(zip(self._names, parts, strict=True)))
        return with_words_of_parts(joint, parts)


def _find_same_fix(fix: Fix, others: Sequence[Fix]) -> Fix | None:
    """Return the fix of another workload's card that has the same edits and works, or None."""
    working = (other for other in others if other.solves_problem and not other.is_detail)
    return next((other for other in working if other.edits == fix.edits), None)
