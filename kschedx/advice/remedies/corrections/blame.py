"""Finds the smallest part of the user's change that causes one of its risks.

For example, a change sets a new image and a new nodeSelector, and its rollout gets stuck. The
search assesses the change again without the selector, sees that the risk is gone, and blames that
field. A `ChangePart` is a changed field, or a whole write or deletion. An `Issue` is a risk or a
doubt that the assessment has found.

A part without a `path` is a whole write or deletion. Its `treatment` says what the assessment makes
of the field: the effect of a SIMULATED one is simulated, and an INERT one does not affect pods. The
`fields_to_correct` of a write are its fields that the API server refuses or drops.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Final

from kschedx.advice.remedies.corrections.at_fault import FaultLocation
from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.base.nested_values import leaves_in
from kschedx.base.record import Record, field
from kschedx.base.work import Units, charge_ahead
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, is_about_request
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import RESTARTED_AT, Workload
from kschedx.model.cluster.startup.existing_names import NamingField
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection
lazy from kschedx.advice.remedies.corrections.object_patches import ObjectPatch

PERMANENT_RISKS: Final = (
    RiskCode.REFUSED,
    RiskCode.STUCK,
    RiskCode.DATA_LOSS,
    RiskCode.LOSS,
    RiskCode.NO_ENDPOINTS,
    RiskCode.BROKEN_LINK,
    RiskCode.EMPTY_CLAIM,
    RiskCode.NO_RESTART,
)
"""The risks for which a part to blame is sought. The others are temporary or intended."""
LINK_RISKS: Final = (RiskCode.NO_ENDPOINTS, RiskCode.BROKEN_LINK)
"""The risks that say that two objects no longer agree."""
_MAX_CHILDREN: Final = 4
"""How many fields of an added mapping are tested, to see whether one alone is to blame."""
_MOUNT_FIELDS: Final = frozenset({"volumeMounts", "volumeDevices"})
_TEMPLATE_PATH: Final = ("spec", "template")
_RESTARTED_AT: Final = (
    *_TEMPLATE_PATH,
    "metadata",
    "annotations",
    RESTARTED_AT,
)
"""The path of the annotation with which `kubectl rollout restart` starts a rollout."""
Reassess = Callable[[Sequence[FieldCorrection], Sequence["ObjectPatch"], bool], ChangeResult]
"""A function that assesses the change with some corrections, and with patches of other objects.

If its last argument is true, it simulates all orders of events, and otherwise only one.
"""


class CorrectableChange(Record, dict=True):
    """An assessed change, which can be assessed again with other values."""

    result: ChangeResult
    parts: Sequence[ChangePart]
    reassess: Reassess
    reassess_in: Callable[[Snapshot], ChangeResult]
    """The function that assesses the change as it is, in a cluster that a fix has prepared."""
    trials: dict[str, ChangeResult] = field(default_factory=dict)
    """The cache of `assess_with`."""
    names_by_part: dict[object, list[NamingField]] = field(default_factory=dict)
    """The cache of `wrong_names`, which is called for every part once for each issue."""

    @property
    def after(self) -> Snapshot:
        """The cluster as the change leaves it."""
        return self.result.worst_run.world.snapshot

    @cached_property
    def _work_of_trial(self) -> int:
        """The units of work to charge for one reassessment, which sends all requests again."""
        writes = {part.object_name: part.write for part in self.parts}.values()
        work = 0
        for write in writes:
            field_count = (
                len(list(leaves_in(write.after.document))) if write.after.typed_object else 0
            )
            work += max(Units.FIX_TRIED, Units.FIELD_CHECKED * field_count)
        return work

    def wrong_names(self, part: ChangePart) -> list[NamingField]:
        """Return the part's new values that should name something in the cluster, but do not."""
        key = id(part.write), part.path
        if key not in self.names_by_part:
            self.names_by_part[key] = list(part.wrong_names(self.after))
        return self.names_by_part[key]

    def with_mounts(self, parts: Iterable[ChangePart]) -> list[ChangePart]:
        """Return the parts, and the changed mounts of each object whose volumes are among them.

        They must be taken back together, as the API server refuses a mount without its volume.
        """
        parts = list(parts)
        objects_with_volumes = {part.object_name for part in parts if "volumes" in part.path}
        included = {part.key for part in parts}
        for part in self.parts:
            is_mount = not _MOUNT_FIELDS.isdisjoint(part.path)
            if is_mount and part.object_name in objects_with_volumes and part.key not in included:
                parts.append(part)
        return parts

    def assess_with(
        self,
        corrections: Sequence[FieldCorrection],
        patches: Sequence[ObjectPatch] = (),
        *,
        in_all_orders: bool,
    ) -> ChangeResult:
        """Assess the change with these corrections and patches. The result is cached."""
        # A correction's repr hides its value, so the key has to add that.
        values = [(each, each.value) for each in corrections]
        key = repr((in_all_orders, values, [(each, each.operations) for each in patches]))
        if key not in self.trials:
            charge_ahead(self._work_of_trial)
            self.trials[key] = self.reassess(corrections, patches, in_all_orders)
        return self.trials[key]


class BlameSearch(Record, dict=True):
    """The search for the cause of one risk or doubt in the change itself."""

    change: CorrectableChange
    issue: Issue

    @cached_property
    def at_fault(self) -> FaultLocation:
        return FaultLocation(self.issue, self.change.result)

    @cached_property
    def suspects(self) -> list[ChangePart]:
        """The parts of the change that could cause the issue, the most likely first."""
        return sorted(filter(self._could_cause_issue, self.change.parts), key=self._rank)

    def _could_cause_issue(self, part: ChangePart) -> bool:
        """Return whether the part can affect the objects at risk at all. Nothing is simulated."""
        issue = self.issue
        write = part.write
        if is_about_request(issue):  # a write is refused, or one of its fields is dropped
            return bool(write.validation.fields_to_correct) and self.at_fault.has_object(
                part.object_name
            )
        if issue.code is RiskCode.NO_ENDPOINTS:
            links_service_to_pods = not {"labels", "ports", "selector"}.isdisjoint(part.path)
            return links_service_to_pods and self.at_fault.has_object(part.object_name)
        if issue.code is RiskCode.BROKEN_LINK:
            return self.at_fault.has_object(part.object_name)
        if part.path and part.treatment is Treatment.INERT:
            return False
        if part.object_name in issue.objects:
            # The write or deletion of the harmed workload as a whole is too obvious to blame.
            item = write.before.typed_object or write.after.typed_object
            return bool(part.path) or not isinstance(item, Workload | Pod)
        if isinstance(write.after.typed_object, Workload) and issue.code is not RiskCode.DATA_LOSS:
            # Another workload can take the room, whatever its namespace.
            return part.treatment is Treatment.SIMULATED

        role = (
            role_of(write.requested_object.kind, part.object_name.name)
            if write.requested_object
            else KindRole.SIMULATED
        )
        # Objects without a namespace, such as nodes, can affect every workload.
        namespaces = {"", *(name.namespace for name in issue.objects)}
        is_in_scope = part.object_name.namespace in namespaces or not issue.objects
        return is_in_scope and role in (KindRole.SIMULATED, KindRole.REFERRED_TO)

    def _rank(self, part: ChangePart) -> tuple[bool, ...]:
        """Return a sort key that puts the likeliest causes of the issue first."""
        is_in_harmed_object = part.object_name in self.issue.objects
        deletes_involved_object = part.is_deletion and self.at_fault.has_object(part.object_name)
        has_wrong_name = is_in_harmed_object and part.path and self.change.wrong_names(part)
        return (
            not deletes_involved_object,
            not has_wrong_name,
            not self.at_fault.is_touched_by(part),
            not (is_in_harmed_object or part.is_deletion),
            part.treatment is not Treatment.SIMULATED,
            isinstance(part.write.before.typed_object, Node),
        )

    def helps(self, corrections: Sequence[FieldCorrection]) -> bool:
        """Return whether the issue is gone if the change is made with these corrections."""
        # For an issue that occurs in every order of events, simulating one order is enough.
        occurs_in_every_order = isinstance(self.issue, Doubt) or self.issue.is_certain
        trial = self.change.assess_with(corrections, in_all_orders=not occurs_in_every_order)
        if self.issue.code is RiskCode.BROKEN_LINK:  # the cause may have moved other links along
            return all(other.key != self.issue.key for other in trial.assessment.risks)
        return is_issue_gone(self.issue, self.change.result.assessment, trial.assessment)

    def _is_gone_without(self, parts: Iterable[ChangePart]) -> bool:
        return self.helps(self._corrections_that_undo(parts))

    def _corrections_that_undo(self, parts: Iterable[ChangePart]) -> list[FieldCorrection]:
        parts = self.change.with_mounts(parts)
        return [correction for part in parts for correction in part.undoing_corrections()]

    def is_stuck_with_restart(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether the parts only start a rollout that would get stuck in any case.

        Taking back every change of a pod template removes the rollout, and so seems to help. To
        tell that from a real cause, the parts are replaced by a plain restart.
        """
        are_all_in_template = all(
            part.object_name in self.issue.objects and part.path[:2] == _TEMPLATE_PATH
            for part in parts
        )
        if self.issue.code is not RiskCode.STUCK or not are_all_in_template:
            return False
        first = parts[0]
        restart = FieldCorrection(
            first.object_name, first.line, _RESTARTED_AT, "2000-01-01T00:00:00Z"
        )
        return not self.helps([*self._corrections_that_undo(parts), restart])

    def find_parts_to_blame(self, suspects: Sequence[ChangePart]) -> list[ChangePart]:
        """Return the few suspects that must be taken back so that the issue is gone.

        `suspects` has the likeliest first. The result is empty if the issue stays even without all
        of them.
        """
        remaining = [part for part in suspects if part.is_old_known]
        if not remaining:
            return []
        if self._is_gone_without([remaining[0]]):
            return [self._narrow_down(remaining[0])]
        if not self._is_gone_without(remaining):
            return []

        # Each round finds, by binary search, the shortest prefix of `remaining` that helps together
        # with `needed`. The last part of that prefix is needed, and the parts after it are not.
        needed: list[ChangePart] = []
        while remaining and not (needed and self._is_gone_without(needed)):
            last = bisect_left(
                range(len(remaining) - 1),
                x=True,
                key=lambda index: self._is_gone_without(needed + remaining[: index + 1]),
            )
            needed.append(remaining[last])
            del remaining[last:]
        if len(needed) == 1:
            return [self._narrow_down(needed[0])]
        return list(reversed(needed))

    def _narrow_down(self, part: ChangePart) -> ChangePart:
        """Return the innermost field of a blamed part that is to blame by itself, or the part."""
        children = sorted(part.children(), key=self._rank)
        if len(children) == 1:
            return self._narrow_down(children[0])
        for child in children[:_MAX_CHILDREN]:
            if self._is_gone_without([child]):
                return self._narrow_down(child)
        return part


def is_issue_gone(issue: Issue, before: Assessment, after: Assessment) -> bool:
    """Return whether the assessment `after` a correction no longer has the issue.

    It does not count if the corrected change is refused instead, or can no longer be simulated.
    Nor does it count if one broken link takes the place of another.
    """
    if issue.code is RiskCode.BROKEN_LINK and _breaks_other_link(before, after):
        return False
    earlier_keys = {earlier.key for earlier in before.all_issues}
    for other in after.all_issues:
        is_new = other.key not in earlier_keys
        if is_new and other.code in (DoubtCode.NOT_SIMULATED, RiskCode.REFUSED):
            return False
        # A drain that is no longer stuck may reveal a loss that it did not get to before.
        is_revealed_loss = is_new and issue.code is RiskCode.STUCK and other.code is RiskCode.LOSS
        if _is_same_problem(issue, other) and not is_revealed_loss:
            return False
    return True


def new_link_risks(before: Assessment, after: Assessment) -> list[Risk]:
    """Return the risks of links that a change has only with a correction."""
    earlier_keys = {risk.key for risk in before.risks}
    return [
        risk for risk in after.risks if risk.code in LINK_RISKS and risk.key not in earlier_keys
    ]


def _breaks_other_link(before: Assessment, after: Assessment) -> bool:
    """Return whether a correction adds a risk of a link, other than a milder form of an old one.

    For example, a port without a name can only be followed by its number. The Service then reaches
    the new pods, and misses the old ones only until they are gone.
    """
    old_risks = [risk for risk in before.risks if risk.code in LINK_RISKS]
    return not all(
        any(old.objects == new.objects and old.verdict.rank < new.verdict.rank for old in old_risks)
        for new in new_link_risks(before, after)
    )


def _is_same_problem(issue: Issue, other: Issue) -> bool:
    """Return whether `other` is the same issue, or one that would only take its place."""
    if isinstance(issue, Risk) and issue.refused_fields:  # any of its refusals that remains counts
        return isinstance(other, Risk) and not set(issue.refused_fields).isdisjoint(
            other.refused_fields
        )
    if other.key == issue.key:
        return True
    if issue.code is RiskCode.REFUSED or RiskCode.BROKEN_LINK in (issue.code, other.code):
        return False  # one object can have several of these
    shares_object = not set(issue.objects).isdisjoint(other.objects)
    has_same_subject = shares_object or not (issue.objects or other.objects)
    if issue.code in (RiskCode.DATA_LOSS, RiskCode.EMPTY_CLAIM) or isinstance(other, Doubt):
        return has_same_subject and other.code is issue.code
    # Any other issue is merely replaced if the same objects now have another permanent risk.
    return (
        has_same_subject
        and other.code in PERMANENT_RISKS
        and other.code is not RiskCode.EMPTY_CLAIM
    )
