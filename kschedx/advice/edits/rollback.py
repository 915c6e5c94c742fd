"""Edits that take back a change: of the workload, of another one, or before it is made."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Cost, Edit, Step, W, Wording
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.workloads import ScaleDown
from kschedx.advice.kubectl.diffs import diff_of, source_row
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import field, replace
from kschedx.base.words import capitalized, format_count
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.names import name_owner, object_name
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.ownership import Owner, template_of
from kschedx.model.cluster.printed_commands import helm, kubectl
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.revisions import previous_revision, revision_number, template_of_revision
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME, RELEASE_NAMESPACE
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields_of
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot, with_annotation

# The edit that takes back the last change of a workload.

_MAX_DIFF_LINES: Final = 8
REVISION: Final = "REVISION"
"""The placeholder for the number of a Helm release's revision."""
_WORKING_RELEASE: Final = f"{REVISION}: the number of the last revision that has worked"


class UndoRollout(Edit):
    """An edit that gives a workload the pod template of an earlier revision."""

    code: ClassVar[str] = "undo-rollout"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    template: PodTemplate
    clause: str
    instructions: Step
    git_rows: tuple[Row, ...] = ()
    annotations: Mapping[str, str] = field(default_factory=dict)
    """What is known of the revision beyond `template`, such as its ServiceAccount."""

    @classmethod
    def of(cls, item: Workload, snapshot: Snapshot, namespace: str = "") -> Self | None:
        """Create the edit; None without an earlier revision, or if an operator writes it.

        Its words omit `namespace`, which is by default that of the workload.
        """
        previous = previous_revision(item, snapshot)
        if previous is None or item.metadata.controller or operator_of(item):
            return None
        undo = cls._to_revision(previous, item, snapshot, namespace)
        holder = with_unread_fields_of(Object(), previous, snapshot)
        return replace(undo, annotations=holder.metadata.annotations)

    @classmethod
    def _to_revision(
        cls, previous: Revision, item: Workload, snapshot: Snapshot, namespace: str
    ) -> Self:
        template = template_of_revision(previous)
        source = managed_by(item, snapshot)
        kind = ObjectIdentity.of(item).kind
        name = object_name(item, namespace or item.namespace)
        step = Step(cls.code, f"undo the last change of {kind} {item.namespace}/{item.name}")
        is_release = source and source.is_helm and RELEASE_NAME in item.metadata.annotations
        if source and is_release and not _was_patched(item, snapshot):
            clause = f"roll back {source.name}, which undoes all of its last upgrade"
            return cls(template, clause, _with_helm(step, item))
        rows = (source_row(source),) if source else ()
        step = replace(step, deployed_by=source.name if source else "")
        # kubectl refuses to roll back a paused or a custom workload.
        if (source and source.reverts) or item.paused or BY_TYPE[type(item)].custom:
            rows_and_diff = *rows, *_diff_rows(name, template_of(item), template)
            return cls(template, f"revert the last change of {name}", step, rows_and_diff)
        number = revision_number(previous)
        target = f"{item.kind.lower()}/{item.name}", "-n", item.namespace
        to_revision = [f"--to-revision={number}"] if number else []
        step = replace(step, command=kubectl("rollout", "undo", *target, *to_revision))
        revision = f"revision {number}" if number else "its previous revision"
        return cls(template, f"roll {name} back to {revision}", step, rows)

    def __hash__(self) -> int:
        return hash(self.clause)  # a template has no hash

    @property
    def message(self) -> str:
        return self.instructions.message

    def describe(self, wording: Wording) -> str:
        return self.clause

    def as_manual_step(self, *, is_cause: bool) -> ManualStep:
        """Return the rollback as an untested step. `is_cause` blames the last change."""
        return ManualStep(
            capitalized(self.clause),
            self.git_rows,
            command=self.instructions.command,
            confirm=self.instructions.confirm,
            look_for=self.instructions.look_for,
            result="the pods have the previous template again",
            remedy=self.remedy,
            repairs_cause=is_cause,
        )

    def rows(self, wording: Wording) -> Iterator[Row]:
        return iter(self.git_rows)

    def apply_to_workload(self, workload: W) -> W:
        for key, value in self.annotations.items():
            workload = with_annotation(workload, key, value)
        return workload.with_template(self.template)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.instructions


def _was_patched(item: Workload, snapshot: Snapshot) -> bool:
    """Return whether somebody has changed a container since Helm, whose rollback then fails."""
    from kschedx.model.snapshot.admission.field_owners import field_owners

    spec = field_owners(item, snapshot).others.get("f:template", {}).get("f:spec", {})
    return "f:containers" in spec


def _with_helm(step: Step, item: Workload) -> Step:
    """Add Helm's commands. Without a revision, it would go back to a failed try of the upgrade.

    The releases are in Secrets, which kschedx does not read.
    """
    notes = item.metadata.annotations
    release = notes[RELEASE_NAME]
    namespace = notes.get(RELEASE_NAMESPACE, item.namespace)
    return replace(
        step,
        command=helm("rollback", release, REVISION, "-n", namespace),
        confirm=helm("history", release, "-n", namespace),
        look_for=_WORKING_RELEASE,
    )


def _diff_rows(name: str, now: PodTemplate, before: PodTemplate) -> Iterator[Row]:
    if before.spec.containers and before.spec != now.spec:
        diff = diff_of(name, as_document(now.spec), as_document(before.spec), "spec.template.spec")
        lines = diff.lines[:_MAX_DIFF_LINES]
        more = ("  ...",) if lines != diff.lines else ()
        yield Row(Label.IN_GIT, "", (diff.place, *lines, *more))


# Edits that take back the change of another workload, which is to blame for a problem.


class ScaleBack(ScaleDown):
    """An edit that takes replicas from a workload that is new or has grown."""

    is_earlier_count: bool = False
    """Whether the workload had this many replicas before."""

    def describe(self, wording: Wording) -> str:
        if not self.is_earlier_count or self.as_lower_maximum(wording):
            return super().describe(wording)
        replicas = format_count(self.replicas, "replica")
        return f"scale {self.kind} {wording.name(self.workload)} back to {replicas}"

    def rows(self, wording: Wording) -> Iterator[Row]:
        pods = map(wording.cluster.snapshot.all(Pod).__getitem__, self.pods)
        name = name_owner(self.owner, wording.namespace)
        if running := sum(bool(pod.spec.node_name) for pod in pods):
            yield Row(Label.HARM, f"stops {format_count(running, 'running pod')} of {name}")
        if not self.replicas:
            yield Row(Label.HARM, f"{name} is down until you scale it up again")
        yield Row(Label.ASK, f"the owner of {name}")


class UndoOtherRollout(UndoRollout):
    """An edit that gives another workload the pod template of its previous revision."""

    owner: Owner | None = None

    def __hash__(self) -> int:
        return hash(self.clause)  # a template has no hash

    @classmethod
    def of_other(cls, item: Workload, snapshot: Snapshot, namespace: str) -> Self | None:
        """Create the edit, in words for an answer about `namespace`."""
        undo = cls.of(item, snapshot, namespace)
        return undo and replace(undo, owner=Owner.of(item))

    @property
    def remedy(self) -> RemedyKind:
        return RemedyKind.STOP_OTHER

    @property
    def ask(self) -> str:
        return f"the owner of {self.owner}"

    def rows(self, wording: Wording) -> Iterator[Row]:
        assert self.owner is not None
        name = name_owner(self.owner, wording.namespace)
        yield Row(Label.HARM, f"replaces the pods of {name}, and undoes its whole last change")
        yield Row(Label.ASK, f"the owner of {name}")
        yield from self.git_rows

    def apply_to_workload(self, workload: W) -> W:
        return workload

    def other_workloads(self, snapshot: Snapshot) -> Sequence[Workload]:
        item = self.owner and stored_workload(self.owner, snapshot)
        assert item is not None
        return [item.with_template(self.template)]


# The edits that correct the user's own change before it is made.


class CorrectChange(Edit):
    """An edit that gives a field of the change its earlier value, or the one that was meant."""

    code: ClassVar[str] = CorrectValue.code
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    corrects: ClassVar[bool] = True

    clause: str
    corrections: tuple[Any, ...] = ()
    """The `Correction` values with which it was assessed."""

    def __hash__(self) -> int:
        return hash(self.clause)  # a value may have no hash

    @property
    def message(self) -> str:
        return self.clause


class KeepObject(CorrectChange):
    """An edit that leaves a deletion out of the change."""

    code: ClassVar[str] = "keep-object"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE


class TakeBack(CorrectChange):
    """An edit that gives up a part of the change which is no mistake in itself."""

    code: ClassVar[str] = "take-back"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    corrects: ClassVar[bool] = False
