"""The edit that takes back those parts of a template's last change that keep its pods from running.

The rest of the change stays, such as a new image. The parts are the culprits of the obstacles.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any, ClassVar, Final, Self, cast

from kschedx.advice.edits.edit import FixScope, PodEdit, Step
from kschedx.advice.kubectl.diffs import diff_of
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.diagnosis.history.template_words import describe_undoing
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.diagnosis.repairs import carry_over
from kschedx.model.api.convert import convert
from kschedx.model.api.json_patch import Operation, diff_documents
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.saved_facts import HIDDEN_VALUE
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.template_parts import TemplateChange, TemplatePart
from kschedx.model.snapshot.admission.unread_fields import (
    with_start_in_template,
    with_unread_fields_of,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Row

_NO_SECRETS: Final = lazy_compile(r"\.protocol$|\.capabilities\.")
"""Matches the fields whose values a comparison hides, although they are only keywords."""


class PutPartsBack(PodEdit, dict=True):
    """An edit that gives parts of a pod template the values that they had before a change."""

    code: ClassVar[str] = "put-parts-back"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    restores_template: ClassVar[bool] = True
    prefers_unread_patch: ClassVar[bool] = True
    change: TemplateChange
    parts: tuple[TemplatePart, ...]

    def __hash__(self) -> int:
        return hash(self.parts)  # a template has no hash

    @classmethod
    def of(cls, obstacles: Sequence[PodObstacle], change: TemplateChange | None) -> Self | None:
        """Return the edit that removes all of the obstacles; None if there is no such edit.

        There is none if an obstacle has another culprit, or if the patch cannot be written: it may
        need fields that the input lacks, or values that may be secret.
        """
        if change is None or not obstacles:
            return None
        if any(
            not each.blamed_template_parts or len(each.blamed_template_parts) < len(each.culprit)
            for each in obstacles
        ):
            return None
        parts = tuple(part for obstacle in obstacles for part in obstacle.blamed_template_parts)
        return cls.of_parts(parts, change)

    @classmethod
    def of_parts(cls, parts: tuple[TemplatePart, ...], change: TemplateChange) -> Self | None:
        """Return the edit that takes these parts back; None if its patch cannot be written."""
        for part in parts:
            lacks_fields = not change.has_all_fields and not part.is_read_by_scheduler
            may_be_secret = any(
                HIDDEN_VALUE in (each.before, each.after) and not _NO_SECRETS.search(each.path)
                for each in change.changes_in(part)
            )
            if lacks_fields or may_be_secret or part.paths[0][0] != "spec":
                return None
        return cls(change, parts)

    @cached_property
    def _earlier(self) -> Workload:
        return self.change.workload_without(self.parts)

    @property
    def is_whole_change(self) -> bool:
        """Whether nothing of the change stays, so that the edit amounts to a rollback."""
        specs = (self.change.workload.template.spec, convert(self.change.before, PodTemplate).spec)
        now, before = ([each.image for each in containers_of(spec)] for spec in specs)
        return now == before and set(self.parts) == set(self.change.parts)

    @property
    def message(self) -> str:
        return ", and ".join(describe_undoing(part, self.change) for part in self.parts)

    def describe(self, scope: FixScope) -> str:
        return f"{self.message}, in {scope.workload_text}"

    @property
    def proviso(self) -> str:
        is_dropped = (part.volume and self.change.is_added(part) for part in self.parts)
        return "if the new version can run without that volume" if any(is_dropped) else ""

    def apply_to_pod(self, pod: Pod) -> Pod:
        return carry_over(pod, self.change.workload.template.spec, self._earlier.template.spec)

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        changed: Any = super().apply_to_workload(workload)
        if not self.change.has_all_fields:
            return cast("WorkloadT", changed)
        # A simulation reads what the new pods need from the facts of their template.
        no_cluster = Snapshot()
        changed = with_unread_fields_of(changed, self._earlier, no_cluster)
        return cast("WorkloadT", with_start_in_template(changed, no_cluster, is_draft=False))

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        spec = value_at(original, path[1:].replace("/", "."))  # `path` is a JSON pointer
        if spec is None or not self.change.has_all_fields:
            return ()
        earlier = replace(self.change, after={"spec": spec}).values_without(self.parts)
        return tuple(diff_documents(spec, earlier["spec"], path))


class LeavePartsOut(PutPartsBack):
    """The same edit for a change that is only planned, so that the user edits the manifest."""

    rewrites_change: ClassVar[bool] = True

    def __hash__(self) -> int:
        return hash(self.parts)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message)

    @property
    def diff_rows(self) -> tuple[Row, ...]:
        """The diff of the template; empty if not all of its fields are known."""
        if not self.change.has_all_fields:
            return ()
        item = self.change.workload
        after = self.change.values_without(self.parts)
        return (diff_of(f"{item.kind} {item.name}", self.change.after, after, "spec.template").row,)
