"""Edits that give a Pending pod a PriorityClass with which it can preempt other pods.

An edit is one change that a fix proposes; `Edit` in `edit.py` documents the methods. The priority
of an existing pod is immutable, so the pod is recreated, from its workload's template or by hand.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.advice.edits.edit import Cost, FixScope, PodEdit, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.forecasts.higher_priority import Priority
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.rows.row import Label, Row


class RaisePriority(Priority, PodEdit):
    """An edit that gives the pod a higher priority, so that it can preempt other pods.

    It inherits the fields of `Priority`. `priority_class` is empty if no existing PriorityClass
    suits, so that the user must create one.
    """

    code: ClassVar[str] = "raise-priority"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    cost: ClassVar[Cost] = Cost.OTHER_POD
    drawback: ClassVar[str] = "from then on, its pods may evict any pod of lower priority"

    @property
    def change_size(self) -> float:
        return self.priority

    @property
    def message(self) -> str:
        return f"use {self.class_text}"

    def describe(self, scope: FixScope) -> str:
        return f"raise the priority of {scope.workload_text} with {self.class_text}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        # A manifest names only the class. The API server fills in `priority` from it.
        return pod.with_spec(priority=None, priority_class_name=self.class_name)

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        """Return the pod as the API server would store it, and the cluster with its class."""
        return self.apply_to_pod(pod).with_spec(priority=self.priority), self.with_class(cluster)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = PodEdit.step(self, pod, cluster)
        if not self.priority_class:
            create = kubectl("create", "priorityclass", self.class_name, f"--value={self.priority}")
            step = replace(step, prerequisite=create)
        return step


class AllowPreemption(RaisePriority):
    """An edit that gives the pod a PriorityClass that allows preemption."""

    code: ClassVar[str] = "allow-preemption"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY

    @property
    def message(self) -> str:
        return f"use {self.class_text} with preemptionPolicy PreemptLowerPriority"

    def describe(self, scope: FixScope) -> str:
        return f"let {scope.workload_text} preempt, with {self.class_text}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if self.priority < scope.pod.priority:
            yield Row(Label.NOTE, f"that lowers its priority from {scope.pod.priority}")
        note = "the class must have preemptionPolicy PreemptLowerPriority, which is the default"
        yield Row(Label.NOTE, note, is_detail=True)

    def apply_to_pod(self, pod: Pod) -> Pod:
        return RaisePriority.apply_to_pod(self, pod).with_spec(preemption_policy=None)


def priority_edit(higher: Priority, pod: Pod) -> RaisePriority:
    """Return the edit that lets the pod preempt with the priority `higher`."""
    kind = AllowPreemption if pod.spec.preemption_policy == PREEMPT_NEVER else RaisePriority
    return kind(
        higher.priority, higher.priority_class, higher.new_name, higher.least, higher.is_borrowed
    )
