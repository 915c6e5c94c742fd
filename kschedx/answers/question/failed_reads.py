"""Ends a command with an error if its answer may rest on a list that the server failed to send.

A forbidden kind is a lasting doubt, with which a pipeline may go on. But if the server throttles
the list of quotas, the next attempt may show that the change is Stuck. So that is no answer. Each
function here is for one kind of question, and does nothing unless `InputCoverage.failures` has a
kind that could show a risk.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.words import join_few_names
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import KUEUE_WORKLOAD, POD_GROUP
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.events import workloads_lacking_pods
from kschedx.model.snapshot.kinds import BY_NAME, POD_OWNERS, kind_of
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.changes.verdicts.assessment import Assessment
lazy from kschedx.changes.verdicts.risk import Verdict
lazy from kschedx.findings.findings import Finding
lazy from kschedx.output.reports.simulation import SimulationReport
lazy from kschedx.output.reports.upgrade import RolloutList

_WAITING_KINDS: Final = frozenset(
    (*(kind.kind_name for kind in POD_OWNERS), KUEUE_WORKLOAD.name, POD_GROUP.name)
)
"""The kinds whose objects can be blocked although no pod is Pending."""


def _require_reads_for_change(snapshot: Snapshot, assessment: Assessment) -> None:
    """Raise KschedxError if a failed list may hide a risk that `assessment` lacks.

    An unread kind that could show a risk is a doubt, so an OK stands. So does a verdict that stops
    the change without any doubt.
    """
    if assessment.doubts:
        require_reads_for_any_question(snapshot)
    elif assessment.verdict is Verdict.CAUTION:
        # The harm may be worse than it seems. But a broken conversion webhook fails its kind for
        # days, so a custom kind counts only if it runs pods.
        owners = _kinds_of_owners(snapshot)
        _refuse(snapshot, lambda kind: _is_built_in(kind) or kind in owners)


def require_reads_for_report(snapshot: Snapshot, report: SimulationReport | RolloutList) -> None:
    """Raise KschedxError if a failed list may hide a risk that a simulation has not found."""
    if not snapshot.coverage.failures:
        return
    if isinstance(report, RolloutList) and not report.together:
        require_reads_of_workloads(snapshot)
    _require_reads_for_change(snapshot, report.assessment)


def require_reads_for_findings(snapshot: Snapshot, findings: Sequence[Finding]) -> None:
    """Raise KschedxError if a failed list may hide a risk that `check` has not found.

    Pass all findings, before a base, a baseline or the settings have removed any.
    """
    if not snapshot.coverage.failures:
        return
    _require_reads_for_change(snapshot, Assessment.combine([each.assessment for each in findings]))


def require_reads_for_all_clear(snapshot: Snapshot) -> None:
    """Raise KschedxError if a failed list may hide that a pod or a rollout is blocked."""
    if not snapshot.coverage.failures:
        return
    has_pending_pod = any(pod.pending for pod in snapshot.all(Pod).values())
    _refuse(snapshot, lambda kind: has_pending_pod or _is_built_in(kind) or kind in _WAITING_KINDS)


def require_reads_of_workloads(snapshot: Snapshot) -> None:
    """Raise KschedxError if a failed list would leave workloads out of a list of all of them."""
    _refuse(snapshot, _WAITING_KINDS.__contains__)


def require_reads_of_kinds(snapshot: Snapshot, kinds: Collection[str]) -> None:
    """Raise KschedxError if the list of one of these kinds has failed."""
    _refuse(snapshot, kinds.__contains__)


def require_reads_for_any_question(snapshot: Snapshot) -> None:
    """Raise KschedxError if a failed list may hide a risk of some change."""
    _refuse(snapshot, lambda _: True)


def _kinds_of_owners(snapshot: Snapshot) -> set[str]:
    """Return the names of the known kinds that own a pod or a workload."""
    owned_kinds: tuple[type[Object], ...] = (Pod, *POD_OWNERS)
    items = (item for kind in owned_kinds for item in snapshot.all(kind).values())
    references = (owner for item in items for owner in item.metadata.owner_references)
    kinds = (kind_of(owner.api_version, owner.kind) for owner in references)
    return {kind.name for kind in kinds if kind is not None}


def _is_built_in(kind: str) -> bool:
    """Return whether every cluster has this kind, and lists it from its cache, unlike Events."""
    return kind in BY_NAME and not BY_NAME[kind].is_custom and kind != Event.kind_name


def _can_show_risk(kind: str, snapshot: Snapshot) -> bool:
    """Return whether objects of this kind can change a verdict, and do not only explain one."""
    if kind == Event.kind_name:  # only Events say that the pods of a StatefulSet are refused
        return bool(workloads_lacking_pods(snapshot))
    return kind != Lease.kind_name


def _refuse(snapshot: Snapshot, is_needed: Callable[[str], bool]) -> None:
    """Raise KschedxError if a read has failed whose kind is needed."""
    failures = [
        failed
        for failed in snapshot.coverage.failures
        if is_needed(failed.kind) and _can_show_risk(failed.kind, snapshot)
    ]
    kinds = [failed.kind for failed in failures]
    if kinds:
        raise KschedxError(
            "read-failed",
            f"the list of {join_few_names(kinds)} objects has failed, and could show a risk: "
            f"{failures[0].failure}",
            hint="try again later. If the server is only slow, --request-timeout 5m waits longer",
        )
