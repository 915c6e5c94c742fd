"""Edits that take back a change which has caused a problem, or would cause one.

An edit is one change that a fix proposes; `Edit` in `edit.py` documents the methods. `UndoRollout`
rolls the troubled workload back, with kubectl, with Helm or in git. `ScaleBack` and
`UndoOtherRollout` undo the change of another workload that is to blame. `CorrectChange` and its
subclasses amend a change that the user has not applied yet.
"""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.kubectl.diffs import diff_of, source_row
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import split_pointer
from kschedx.base.record import replace
from kschedx.base.words import capitalized, format_count
from kschedx.model.api.json_patch import Operation, as_document, diff_documents
from kschedx.model.api.kept_fields import has_fields, is_kept_whole
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.schema import Schema
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import name_owner, object_name
from kschedx.model.cluster.wording.printed_commands import helm, kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.model.cluster.workloads.ownership import Owner, template_of
from kschedx.model.cluster.workloads.revisions import (
    previous_revision,
    revision_number,
    template_of_revision,
)
from kschedx.model.cluster.workloads.rollbacks import rolled_back_to
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME, RELEASE_NAMESPACE
from kschedx.model.snapshot.admission.unread_fields import UnreadFields
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row
lazy from kschedx.model.snapshot.admission.field_owners import field_owners

# The edit that takes back the last change of a workload.

_MAX_DIFF_LINES: Final = 8
REVISION_PLACEHOLDER: Final = "REVISION"
"""The placeholder for the number of a Helm release's revision."""
_HOW_TO_CHOOSE_REVISION: Final = (
    f"{REVISION_PLACEHOLDER}: the number of the last revision that has worked"
)


class UndoRollout(Edit):
    """An edit that gives a workload the pod template of an earlier revision."""

    code: ClassVar[str] = "undo-rollout"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    template: PodTemplate
    """The pod template of the earlier revision."""
    clause: str
    """The edit in words, such as "roll Deployment web back to revision 3"."""
    instructions: Step
    """The step with the user's commands."""
    git_rows: tuple[Row, ...] = ()
    """The rows of the answer that say where to revert the change in git, with a diff if needed."""
    unread_fields: UnreadFields = UnreadFields()
    """What the revision has beyond `template`, such as its ServiceAccount."""

    @classmethod
    def of(cls, item: Workload, snapshot: Snapshot, namespace: str = "") -> Self | None:
        """Create the edit that rolls the workload `item` back to its previous revision.

        Return None if there is no such revision, or if a controller or an operator writes the
        workload. Names in the text omit `namespace`, which is by default that of the workload.
        """
        previous = previous_revision(item, snapshot)
        if previous is None or item.metadata.controller or operator_of(item):
            return None
        undo = cls._to_revision(previous, item, snapshot, namespace)
        undo = replace(undo, unread_fields=UnreadFields.of(previous, snapshot))
        if isinstance(item, Rollable) and undo.template.spec.containers:
            # With its whole template, a simulation also tests what the revision's pods need.
            return replace(undo, template=rolled_back_to(item, previous, snapshot).template)
        return undo

    @classmethod
    def _to_revision(
        cls, previous: Revision, workload: Workload, snapshot: Snapshot, namespace: str
    ) -> Self:
        """Create the edit with a way back that lasts: Helm, a revert in git, or kubectl."""
        template = template_of_revision(previous)
        source = managed_by(workload, snapshot)
        kind = ObjectIdentity.of(workload).kind
        name = object_name(workload, namespace or workload.namespace)
        step = Step(
            cls.code, f"undo the last change of {kind} {workload.namespace}/{workload.name}"
        )

        is_release = source and source.is_helm and RELEASE_NAME in workload.metadata.annotations
        if source and is_release and not _was_patched(workload, snapshot):
            clause = f"roll back {source.name}, which undoes all of its last upgrade"
            return cls(template, clause, _with_helm_commands(step, workload))

        rows = (source_row(source),) if source else ()
        step = replace(step, deployed_by=source.name if source else "")
        # A tool such as Flux would revert `kubectl rollout undo`. And kubectl refuses to roll back
        # a paused workload or a custom resource.
        if (
            (source and source.may_revert_patches)
            or workload.paused
            or BY_TYPE[type(workload)].is_custom
        ):
            rows_and_diff = *rows, *_diff_rows(name, template_of(workload), template)
            return cls(template, f"revert the last change of {name}", step, rows_and_diff)

        number = revision_number(previous)
        target = f"{workload.kind.lower()}/{workload.name}", "-n", workload.namespace
        to_revision = [f"--to-revision={number}"] if number else []
        step = replace(step, command=kubectl("rollout", "undo", *target, *to_revision))
        revision = f"revision {number}" if number else "its previous revision"
        return cls(template, f"roll {name} back to {revision}", step, rows)

    def __hash__(self) -> int:
        return hash(self.clause)  # a template has no hash

    @property
    def message(self) -> str:
        return self.instructions.message

    def describe(self, scope: FixScope) -> str:
        return self.clause

    def as_manual_step(self, *, is_cause: bool) -> ManualStep:
        """Return the rollback as a step that has not been simulated.

        `is_cause` says whether the workload's last change is known to be the cause of the problem.
        """
        return ManualStep(
            capitalized(self.clause),
            self.git_rows,
            command=self.instructions.command,
            confirm_command=self.instructions.confirm_command,
            look_for=self.instructions.look_for,
            looked_up_placeholder=self.instructions.looked_up_placeholder,
            expected_result="the pods have the previous template again",
            remedy=self.remedy,
            repairs_cause=is_cause,
        )

    def rows(self, scope: FixScope) -> Iterator[Row]:
        return iter(self.git_rows)

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        return self.unread_fields.set_on(workload).with_template(self.template)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.instructions


def _was_patched(workload: Workload, snapshot: Snapshot) -> bool:
    """Return whether something other than Helm has changed a container since Helm's last apply.

    Helm's rollback then fails. The "f:" keys are those of the object's managedFields.
    """
    spec = field_owners(workload, snapshot).others.get("f:template", {}).get("f:spec", {})
    return "f:containers" in spec


def _with_helm_commands(step: Step, workload: Workload) -> Step:
    """Return the step with the commands that list a Helm release's revisions and roll it back.

    The user must fill in the revision, because Helm keeps its history in Secrets, which kschedx
    does not read. Without a number, `helm rollback` might go back to a failed attempt of the same
    upgrade.
    """
    annotations = workload.metadata.annotations
    release = annotations[RELEASE_NAME]
    namespace = annotations.get(RELEASE_NAMESPACE, workload.namespace)
    return replace(
        step,
        command=helm("rollback", release, REVISION_PLACEHOLDER, "-n", namespace),
        confirm_command=helm("history", release, "-n", namespace),
        look_for=_HOW_TO_CHOOSE_REVISION,
        looked_up_placeholder=REVISION_PLACEHOLDER,
    )


def _diff_rows(name: str, now: PodTemplate, before: PodTemplate) -> Iterator[Row]:
    """Yield a row with the start of the diff that restores the pod spec of `before`, if any."""
    old = as_document(now.spec)
    new = as_document(before.spec)
    operations = list(diff_documents(old, new))
    if before.spec.containers and operations and all(map(_is_exact, operations)):
        diff = diff_of(name, old, new, "spec.template.spec")
        lines = diff.lines[:_MAX_DIFF_LINES]
        ellipsis = ("  ...",) if lines != diff.lines else ()
        yield Row(Label.IN_GIT, "", (diff.heading, *lines, *ellipsis))


def _is_exact(operation: Operation) -> bool:
    """Return whether an operation on a typed pod spec would be the same on the whole spec."""
    path = split_pointer(operation["path"])
    if operation["op"] == "replace" and not has_fields(operation["value"]):
        return path[-1] != "name"  # another name is another item, whose other fields differ too
    # A volume's source may have taken the place of one that the typed form lacks.
    return path[0] != "volumes" and is_kept_whole(PodSpec, Schema("PodSpec"), path)


# Edits that take back the change of another workload, which is to blame for a problem.


class ScaleBack(ScaleDown):
    """An edit that takes replicas from a workload that is new or has grown."""

    is_earlier_count: bool = False
    """Whether the workload had this many replicas before."""

    def describe(self, scope: FixScope) -> str:
        # The text on an autoscaler's limits is empty unless those have to change instead.
        if not self.is_earlier_count or self.describe_as_scaler_change(scope):
            return super().describe(scope)
        replicas = format_count(self.replicas, "replica")
        return f"scale {self.kind} {scope.short_name(self.workload)} back to {replicas}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        pods = map(scope.cluster.snapshot.all(Pod).__getitem__, self.pods)
        name = name_owner(self.owner, scope.namespace)
        if running := sum(bool(pod.spec.node_name) for pod in pods):
            yield Row(Label.HARM, f"stops {format_count(running, 'running pod')} of {name}")
        if not self.replicas:
            yield Row(Label.HARM, f"{name} is down until you scale it up again")
        yield Row(Label.ASK, f"the owner of {name}")


class UndoOtherRollout(UndoRollout):
    """An edit that gives another workload the pod template of its previous revision."""

    owner: Owner | None = None
    """The other workload. `of_other` always sets it."""

    def __hash__(self) -> int:
        return hash(self.clause)  # a template has no hash

    @classmethod
    def of_other(cls, item: Workload, snapshot: Snapshot, namespace: str) -> Self | None:
        """Create the edit as `UndoRollout.of` does, for another workload than the troubled one."""
        undo = cls.of(item, snapshot, namespace)
        return undo and replace(undo, owner=Owner.of(item))

    @property
    def remedy(self) -> RemedyKind:
        return RemedyKind.STOP_OTHER

    @property
    def approver(self) -> str:
        return f"the owner of {self.owner}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        assert self.owner is not None
        name = name_owner(self.owner, scope.namespace)
        yield Row(Label.HARM, f"replaces the pods of {name}, and undoes its whole last change")
        yield Row(Label.ASK, f"the owner of {name}")
        yield from self.git_rows

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        """Leave the troubled workload as it is. `other_workloads_to_roll_out` has the rollback."""
        return workload

    def other_workloads_to_roll_out(self, snapshot: Snapshot) -> Sequence[Workload]:
        workload = self.owner and stored_workload(self.owner, snapshot)
        assert workload is not None
        return [workload.with_template(self.template)]


# The edits that correct the user's own change before it is made.


class CorrectChange(Edit):
    """An edit that corrects a field in the manifests that the user is about to apply.

    The field gets its earlier value, or the value that was probably meant.
    """

    code: ClassVar[str] = CorrectValue.code
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    corrects_misspelling: ClassVar[bool] = True

    clause: str
    """The edit in words."""
    corrections: tuple[Any, ...] = ()
    """The `Correction` objects with which the user's change was simulated again."""

    def __hash__(self) -> int:
        return hash(self.clause)  # a value may have no hash

    @property
    def message(self) -> str:
        return self.clause


class KeepObject(CorrectChange):
    """An edit that leaves the deletion of an object out of the user's change."""

    code: ClassVar[str] = "keep-object"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE


class TakeBack(CorrectChange):
    """An edit that gives up a part of the user's change, although that part is no mistake."""

    code: ClassVar[str] = "take-back"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    corrects_misspelling: ClassVar[bool] = False


class LeaveOutStep(TakeBack):
    """An edit that gives up a step of the user's script, because it gets a later drain stuck."""

    usual_kind: ClassVar[RemedyKind] = RemedyKind.STEP_ASIDE
