"""Finds the smallest part of a change without which a risk is gone, by taking parts back."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from kschedx.advice.remedies.corrections.at_fault import AtFault
from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.base.record import Record, cached_property, field
from kschedx.base.work import Units, charge_ahead
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, is_about_request
from kschedx.model.api.field_paths import leaves_in
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.existing_names import NamingField
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection

LASTING: Final = (
    RiskCode.REFUSED,
    RiskCode.STUCK,
    RiskCode.DATA_LOSS,
    RiskCode.LOSS,
    RiskCode.NO_ENDPOINTS,
    RiskCode.EMPTY_CLAIM,
    RiskCode.NO_RESTART,
)
"""The risks for which a part of the change is sought. The others pass, or are meant."""
_MAX_CHILDREN: Final = 4
_MOUNTS: Final = frozenset({"volumeMounts", "volumeDevices"})
_TEMPLATE: Final = ("spec", "template")
_RESTARTED_AT: Final = (*_TEMPLATE, "metadata", "annotations", "kubectl.kubernetes.io/restartedAt")
Reassess = Callable[[Sequence[FieldCorrection], bool], ChangeResult]
"""A function that assesses a change with corrections: in all orders of events, or else in one."""


class CorrectableChange(Record, dict=True):
    """An assessed change, which can be assessed again with other values."""

    result: ChangeResult
    parts: Sequence[ChangePart]
    reassess: Reassess
    trials: dict[str, ChangeResult] = field(default_factory=dict)
    names_by_part: dict[object, list[NamingField]] = field(default_factory=dict)

    @property
    def after(self) -> Snapshot:
        """The cluster as the change leaves it."""
        return self.result.worst.world.snapshot

    @cached_property
    def _work_of_trial(self) -> int:
        """The work of sending all requests again. That of a large one grows with its fields."""
        writes = {part.name: part.write for part in self.parts}.values()
        sizes = (len(list(leaves_in(each.after))) if each.new else 0 for each in writes)
        return sum(max(Units.FIX_TRIED, Units.FIELD_CHECKED * size) for size in sizes)

    def wrong_names(self, part: ChangePart) -> list[NamingField]:
        """Return the new values of a part that name nothing. Each issue asks for all parts."""
        key = id(part.write), part.path
        if key not in self.names_by_part:
            self.names_by_part[key] = list(part.wrong_names(self.after))
        return self.names_by_part[key]

    def with_mounts(self, parts: Iterable[ChangePart]) -> list[ChangePart]:
        """Add the changed mounts to changed volumes. The API server refuses a mount without one."""
        parts = list(parts)
        with_volumes = {part.name for part in parts if "volumes" in part.path}
        known = {part.key for part in parts}
        mounts = (part for part in self.parts if not _MOUNTS.isdisjoint(part.path))
        return [*parts, *(p for p in mounts if p.name in with_volumes and p.key not in known)]

    def trial(self, corrections: Sequence[FieldCorrection], *, in_all_orders: bool) -> ChangeResult:
        key = repr((in_all_orders, [(each, each.value) for each in corrections]))
        if key not in self.trials:
            charge_ahead(self._work_of_trial)
            self.trials[key] = self.reassess(corrections, in_all_orders)
        return self.trials[key]


class Blame(Record, dict=True):
    """The search for the cause of one risk or doubt in the change itself."""

    change: CorrectableChange
    issue: Issue

    @cached_property
    def at_fault(self) -> AtFault:
        return AtFault(self.issue, self.change.result)

    @cached_property
    def suspects(self) -> list[ChangePart]:
        """The parts that can reach what is harmed, the most likely first."""
        return sorted(filter(self._can_reach, self.change.parts), key=self._rank)

    def _can_reach(self, part: ChangePart) -> bool:
        issue = self.issue
        write = part.write
        if is_about_request(issue):
            return bool(write.mistakes) and self.at_fault.has_object(part.name)
        if issue.code is RiskCode.NO_ENDPOINTS:
            is_of_match = not {"labels", "ports", "selector"}.isdisjoint(part.path)
            return is_of_match and self.at_fault.has_object(part.name)
        if part.path and part.treatment is Treatment.INERT:
            return False
        if part.name in issue.objects:  # if the workload itself goes, that needs no search
            return bool(part.path) or not isinstance(write.old or write.new, Workload | Pod)
        role = role_of(write.named.kind, part.name.name) if write.named else KindRole.SIMULATED
        namespaces = {"", *(name.namespace for name in issue.objects)}
        takes_room = isinstance(write.new, Workload) and part.treatment is Treatment.SIMULATED
        is_near = part.name.namespace in namespaces or not issue.objects
        if isinstance(write.new, Workload) and issue.code is not RiskCode.DATA_LOSS:
            return takes_room
        return is_near and role in (KindRole.SIMULATED, KindRole.REFERRED_TO)

    def _rank(self, part: ChangePart) -> tuple[bool, ...]:
        is_own = part.name in self.issue.objects
        return (
            not (part.is_deletion and self.at_fault.has_object(part.name)),
            not (is_own and part.path and self.change.wrong_names(part)),
            not self.at_fault.has_part(part),
            not (is_own or part.is_deletion),
            part.treatment is not Treatment.SIMULATED,
            isinstance(part.write.old, Node),
        )

    def helps(self, corrections: Sequence[FieldCorrection]) -> bool:
        """Return whether the issue is gone with these corrections, in an order that has it."""
        is_in_any_order = isinstance(self.issue, Doubt) or self.issue.is_certain
        trial = self.change.trial(corrections, in_all_orders=not is_in_any_order)
        return is_gone(self.issue, self.change.result.assessment, trial.assessment)

    def _helps_without(self, parts: Iterable[ChangePart]) -> bool:
        parts = self.change.with_mounts(parts)
        return self.helps([each for part in parts for each in part.taken_back()])

    def is_stuck_with_restart(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether parts of a template only start a rollout, and a restart is stuck too."""
        own = [p for p in parts if p.name in self.issue.objects and p.path[:2] == _TEMPLATE]
        if self.issue.code is not RiskCode.STUCK or len(own) < len(parts):
            return False
        restart = FieldCorrection(own[0].name, own[0].line, _RESTARTED_AT, "2000-01-01T00:00:00Z")
        back = [each for part in self.change.with_mounts(own) for each in part.taken_back()]
        return not self.helps([*back, restart])

    def parts(self, suspects: Sequence[ChangePart]) -> list[ChangePart]:
        """Return the fewest of the suspects without which it is gone; none if it stays."""
        rest = [part for part in suspects if part.is_old_known]
        if not rest:
            return []
        if self._helps_without(rest[:1]):
            return [self._narrowed(rest[0])]
        if not self._helps_without(rest):
            return []
        needed: list[ChangePart] = []
        while rest and not (needed and self._helps_without(needed)):
            ends = range(len(rest) - 1)
            last = bisect_left(ends, 1, key=lambda n: self._helps_without(needed + rest[: n + 1]))
            needed.append(rest[last])
            del rest[last:]
        return needed[::-1] if needed[1:] else [self._narrowed(needed[0])]

    def _narrowed(self, part: ChangePart) -> ChangePart:
        children = sorted(part.children(), key=self._rank)
        if len(children) == 1:
            return self._narrowed(children[0])
        alone = (each for each in children[:_MAX_CHILDREN] if self._helps_without([each]))
        return self._narrowed(child) if (child := next(alone, None)) else part


def is_gone(issue: Issue, before: Assessment, after: Assessment) -> bool:
    """Return whether a trial lacks an issue, and has no new refusal or unknown in its place."""
    known = {each.key for each in before.issues}
    for other in after.issues:
        is_new = other.key not in known
        if is_new and other.code in (DoubtCode.NOT_SIMULATED, RiskCode.REFUSED):
            return False
        # A drain that goes on may show a loss that its stop has hidden.
        is_next_harm = is_new and (issue.code, other.code) == (RiskCode.STUCK, RiskCode.LOSS)
        if _is_like(issue, other) and not is_next_harm:
            return False
    return True


def _is_like(issue: Issue, other: Issue) -> bool:
    if isinstance(issue, Risk) and issue.refused:
        return isinstance(other, Risk) and not set(issue.refused).isdisjoint(other.refused)
    if other.key == issue.key:
        return True
    if issue.code is RiskCode.REFUSED:
        return False
    is_about_same = not set(issue.objects).isdisjoint(other.objects)
    is_about_same |= not (issue.objects or other.objects)
    if issue.code in (RiskCode.DATA_LOSS, RiskCode.EMPTY_CLAIM) or isinstance(other, Doubt):
        return is_about_same and other.code is issue.code
    return is_about_same and other.code in LASTING and other.code is not RiskCode.EMPTY_CLAIM
