"""Edits of the queues and PodGroups of the Volcano scheduler.

An edit is one change that a fix proposes, such as "raise the capability of queue research". Each
class here can apply its change to the modelled cluster, describe it in words, and give the user's
command as a `Step`; `Edit` in `edit.py` documents the methods. The commands are merge patches, or
calls of Volcano's own client, vcctl.
"""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.advice.edits.edit import (
    AmountEdit,
    Cost,
    CountEdit,
    Edit,
    FixScope,
    KeyedEdit,
    Step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import format_exact, scheduler_amount, show_amount
from kschedx.model.api.volcano import GROUP_ANNOTATION, PodGroup, Queue
from kschedx.model.cluster.scheduling.pod_groups import VOLCANO_JOB_KIND, gang_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.wording.printed_commands import delete_command, merge_patch_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.wording.round_amounts import round_up

_POD_GROUP_RESOURCE: Final = "podgroup.scheduling.volcano.sh"


class QueueEdit(Edit):
    """Base class of the edits of one Volcano queue."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    approver: ClassVar[str] = "whoever runs the queues"

    queue: str

    def apply_to_queue(self, queue: Queue) -> Queue:
        return replace(queue, spec=replace(queue.spec, **self.spec()))

    def spec(self) -> Mapping[str, Any]:
        """Return the fields of the queue's spec that change, with their new values."""
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self.apply_to_queue(cluster.snapshot.all(Queue)[self.queue])])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = merge_patch_command("queue.scheduling.volcano.sh", self.queue, "", self.spec())
        target = ObjectIdentity("Queue", "", self.queue)
        return Step(self.code, self.message, target, command=command)


class RaiseQueueAmount(QueueEdit, AmountEdit):
    """Base class of the edits that raise one resource's amount in a field of a queue's spec."""

    field: ClassVar[str]
    """The name of the field in the queue's spec, such as "capability"."""
    phrase: ClassVar[str]
    """The field in words, with "{}" in place of the queue's name."""
    resource: str
    before: int
    after: int

    def for_more_pods(self, pods: int) -> Self:
        # `after` is enough for at least one pod, so that much again is enough for each further pod.
        return replace(self, after=round_up(self.resource, self.after * (pods + 1)))

    @property
    def message(self) -> str:
        before = format_exact(self.resource, self.before)
        after = format_exact(self.resource, self.after)
        return f"raise {self.phrase.format(self.queue)}: {self.resource} from {before} to {after}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        amounts = [
            f"{show_amount(edit.resource, edit.after)} {edit.resource}" for edit in (self, *others)
        ]
        return f"raise {self.phrase.format(self.queue)} to {join_names(amounts)}"

    def spec(self) -> Mapping[str, Any]:
        return {self.field: {self.resource: format_exact(self.resource, self.after)}}

    def apply_to_queue(self, queue: Queue) -> Queue:
        amounts = {**getattr(queue.spec, self.field), **self.spec()[self.field]}
        return replace(queue, spec=replace(queue.spec, **{self.field: amounts}))


class RaiseCapability(RaiseQueueAmount):
    """An edit that raises a Volcano queue's `capability`, its upper limit for resources."""

    code: ClassVar[str] = "raise-capability"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    field: ClassVar[str] = "capability"
    phrase: ClassVar[str] = "the capability of queue {}"


class RaiseDeserved(RaiseQueueAmount):
    """An edit that raises a Volcano queue's `deserved`, its share of the cluster's resources."""

    code: ClassVar[str] = "raise-deserved"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    field: ClassVar[str] = "deserved"
    phrase: ClassVar[str] = "what queue {} deserves"


class RaiseWeight(QueueEdit, CountEdit):
    """An edit that raises a queue's weight, so that its share grows and the others' shrink."""

    code: ClassVar[str] = "raise-weight"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    before: int
    after: int

    @property
    def message(self) -> str:
        return f"raise the weight of queue {self.queue} from {self.before} to {self.after}"

    def spec(self) -> Mapping[str, Any]:
        return {"weight": self.after}


class OpenQueue(QueueEdit):
    """An edit that opens a closed queue."""

    code: ClassVar[str] = "open-queue"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.REPAIR_COMPONENT
    cost: ClassVar[Cost] = Cost.REPAIRED

    @property
    def message(self) -> str:
        return f"open queue {self.queue}"

    def apply_to_queue(self, queue: Queue) -> Queue:
        return replace(queue, status=replace(queue.status, state="Open"))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = _vcctl("queue", "operate", "-a", "open", "-n", self.queue)
        return Step(self.code, self.message, command=command)


class GroupEdit(KeyedEdit):
    """Base class of the edits of one PodGroup."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    group: str
    """The PodGroup, as "namespace/name"."""

    def message_for(self, gang: str) -> str:
        """Return the message for a gang with this name, such as "Volcano Job train"."""
        raise NotImplementedError

    def message_in(self, namespace: str) -> str:
        return self.message_for(f"PodGroup {relative_name(self.group, namespace)}")

    def describe(self, scope: FixScope) -> str:
        # The step changes the PodGroup's owner, if it has one.
        cluster = scope.cluster
        return self.message_for(gang_name(self._group(cluster), cluster.snapshot, scope.namespace))

    def _group(self, cluster: ClusterView) -> PodGroup:
        return cluster.snapshot.all(PodGroup)[self.group]

    def _patch_group_or_job(
        self,
        cluster: ClusterView,
        group_spec: Mapping[str, Any],
        job_spec: Mapping[str, Any] | None,
    ) -> Step:
        """Return the step that patches the PodGroup's spec with `group_spec`.

        A controller that owns the PodGroup would revert the patch, so the step then changes that
        owner instead. `job_spec` is the patch to use if the owner is a Volcano Job. It is None if
        the field is immutable in a Job. Without a patch, the step only names the owner.
        """
        group = self._group(cluster)
        owner = group.metadata.controller
        if owner is None:
            command = merge_patch_command(
                _POD_GROUP_RESOURCE, group.name, group.namespace, group_spec
            )
            return Step(self.code, self.message, command=command)
        if owner.kind == VOLCANO_JOB_KIND and job_spec is not None:
            command = merge_patch_command(
                "job.batch.volcano.sh", owner.name, group.namespace, job_spec
            )
            return Step(self.code, self.message, command=command)
        target = ObjectIdentity(owner.kind, group.namespace, owner.name)
        return Step(self.code, self.message, target)


class LowerMinMember(GroupEdit, CountEdit):
    """An edit that lowers a PodGroup's `minMember`, so that the group starts with fewer pods.

    The remaining pods start when capacity becomes free.
    """

    code: ClassVar[str] = "lower-min-member"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.FEWER_REPLICAS
    before: int
    after: int

    def message_for(self, gang: str) -> str:
        return f"let {gang} start with {format_count(self.after, 'pod')} instead of {self.before}"

    def _scaled_min_resources(self, group: PodGroup) -> dict[str, str] | None:
        """Return the group's minResources scaled to the new minMember; None if it has none.

        This assumes that all pods of the group have equal requests.
        """
        if group.spec.min_resources is None:
            return None
        scaled: dict[str, str] = {}
        for name, quantity in group.spec.min_resources.items():
            amount = scheduler_amount(name, quantity)
            rounded_up = -(-amount * self.after // self.before)
            scaled[name] = format_exact(name, rounded_up)
        return scaled

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        group = self._group(cluster)
        resources = self._scaled_min_resources(group)
        spec = replace(group.spec, min_member=self.after, min_resources=resources)
        return cluster.with_objects([replace(group, spec=spec)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        spec: dict[str, Any] = {"minMember": self.after}
        if resources := self._scaled_min_resources(self._group(cluster)):
            spec["minResources"] = resources
        return self._patch_group_or_job(cluster, spec, job_spec={"minAvailable": self.after})


class ChangeQueue(GroupEdit):
    """An edit that moves a PodGroup to another queue."""

    code: ClassVar[str] = "change-queue"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    queue: str

    def message_for(self, gang: str) -> str:
        return f"use queue {self.queue} in {gang}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        group = self._group(cluster)
        return cluster.with_objects([replace(group, spec=replace(group.spec, queue=self.queue))])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self._patch_group_or_job(cluster, {"queue": self.queue}, job_spec=None)


class RaiseGroupPriority(GroupEdit):
    """An edit that gives a PodGroup a higher PriorityClass, so that it is earlier in its queue."""

    code: ClassVar[str] = "raise-group-priority"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    priority: int
    priority_class: str
    milder_classes: tuple[tuple[int, str], ...] = ()
    """The PriorityClasses between the group's current class and the new one.

    They are given as (value, name) in ascending order, and are the edit's milder alternatives.
    """
    renewed_pods: tuple[str, ...] = ()
    """The waiting pods to delete, so that their Volcano Job creates them with the new class."""

    def milder_versions(self) -> list[Self]:
        return [
            replace(
                self,
                priority=value,
                priority_class=name,
                milder_classes=self.milder_classes[:index],
            )
            for index, (value, name) in enumerate(self.milder_classes)
        ]

    def message_for(self, gang: str) -> str:
        message = f"give {gang} PriorityClass {self.priority_class} ({self.priority})"
        pods = inflect(len(self.renewed_pods), "pod", "pods")
        return f"{message}, and delete its waiting {pods}" if self.renewed_pods else message

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        group = self._group(cluster)
        spec = replace(group.spec, priority_class_name=self.priority_class)
        pods = (
            cluster.waiting[key].pod.with_spec(
                priority=self.priority,
                priority_class_name=self.priority_class,
                preemption_policy=None,
            )
            for key in self.renewed_pods
        )
        return cluster.with_objects([replace(group, spec=spec), *pods])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        spec = {"priorityClassName": self.priority_class}
        step = self._patch_group_or_job(cluster, spec, job_spec=spec)
        if not self.renewed_pods:
            return step
        command = join_commands([step.command, delete_command(self.renewed_pods)])
        return replace(step, command=command, deleted_pods=self.renewed_pods)


class SuspendJob(GroupEdit):
    """An edit that suspends another Volcano Job in the same queue, which has not started yet."""

    code: ClassVar[str] = "suspend-job"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    shrinks_other: ClassVar[bool] = True
    cost: ClassVar[Cost] = Cost.OTHER_POD
    job: str
    """The Volcano Job that owns the group, as "namespace/name"."""

    @property
    def approver(self) -> str:
        return f"the owner of Volcano Job {self.job}"

    def message_for(self, gang: str) -> str:
        return f"suspend {gang}, which has not started"

    def message_in(self, namespace: str) -> str:
        return self.message_for(f"Volcano Job {relative_name(self.job, namespace)}")

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster without the Job's PodGroup and its waiting pods."""
        group_name = self._group(cluster).name
        pods = [
            view.key
            for view in cluster.waiting.values()
            if view.namespace == self.group.partition("/")[0]
            and view.pod.metadata.annotations.get(GROUP_ANNOTATION) == group_name
        ]
        cluster = cluster.without_objects(Pod, pods)
        return cluster.without_objects(PodGroup, [self.group])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        namespace, _, name = self.job.partition("/")
        command = _vcctl("job", "suspend", "-n", namespace, "-N", name)
        return Step(self.code, self.message, command=command)


def _vcctl(*arguments: str) -> CommandLine:
    """Return a quoted vcctl command; empty if vcctl would read a name as an option."""
    options = [argument for argument in arguments if argument.startswith("-")]
    if any(option not in ("-a", "-n", "-N") for option in options):
        return NO_COMMAND
    return CommandLine.of("vcctl", *arguments)
