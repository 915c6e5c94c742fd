"""Edits that delete pods, to free capacity or to have the pods recreated.

Some of them exist only so that an answer can warn against them, as in "Do not force-delete web-0".
Those have a `warning` and no command.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_all, noun_and_names
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import delete_command, patch_command
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, template_owner
from kschedx.rows.row import Label, Row

_PARTITION_NOTE: Final = Row(
    Label.NOTE, "without partition 0, a deleted pod may come back with the old template"
)


class DeletePods(Edit):
    """An edit that deletes other pods from a node.

    It is only ever named as a fix to avoid, so it has no command. `MovePod` is the safe way.
    """

    code: ClassVar[str] = "delete-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.MOVE_POD
    cost: ClassVar[Cost] = Cost.OTHER_POD
    node: str
    pods: tuple[str, ...]
    """The pods to delete, as "namespace/name"."""

    @property
    def approver(self) -> str:
        return f"the owner of {join_all(self.pods)}"

    @property
    def message(self) -> str:
        return f"delete {join_all(self.pods)} on {self.node}"

    def any_is_recreated(self, cluster: ClusterView) -> bool:
        """Return whether a controller would create a replacement for any of the pods."""
        pods = (view.pod for view in map(cluster.find_pod, self.pods) if view is not None)
        return any(pod.metadata.controller and not pod.terminating for pod in pods)

    def warning(self, scope: FixScope, veto: str) -> str:
        if self.any_is_recreated(scope.cluster):
            return f"Do not delete {scope.describe_pods(self.pods)}: {veto}."
        they_have = inflect(len(self.pods), "it has", "they have")
        pods = noun_and_names("pod", [*map(scope.short_name, self.pods)])
        if self._has_similar_bare_pods(scope.cluster):
            pods = f"pods such as {scope.short_name(self.pods[0])}"
            they_have = "they have"
        return f"Do not delete {pods}: {they_have} no controller and would not come back."

    def _has_similar_bare_pods(self, cluster: ClusterView) -> bool:
        """Return whether other scheduled pods without a controller have the first pod's images."""
        first = cluster.snapshot.all(Pod)[self.pods[0]]
        images = [container.image for container in first.spec.containers]
        for other in pods_in_namespace(cluster.snapshot, first.namespace):
            if other.key in self.pods or other.metadata.controller or not other.spec.node_name:
                continue
            if [container.image for container in other.spec.containers] == images:
                return True
        return False

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)


class DeleteBarePod(DeletePods):
    """An edit that deletes a pod without a controller, which is to blame for the problem."""

    proviso: ClassVar[str] = "if nobody needs it"
    shrinks_other: ClassVar[bool] = True
    is_approver_obvious: ClassVar[bool] = True

    @property
    def remedy(self) -> RemedyKind:
        return RemedyKind.STOP_OTHER

    @property
    def drawback(self) -> str:
        return "nothing recreates a pod without a controller"

    def describe(self, scope: FixScope) -> str:
        return f"delete pod {scope.join_short_names(self.pods)}"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = delete_command(self.pods)
        return Step(self.code, self.message, command=command, deleted_pods=self.pods)


class EndDeletion(DeletePods):
    """An edit that removes terminating pods at once, by force or by clearing their finalizers."""

    code: ClassVar[str] = "end-deletion"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    finalizers: tuple[tuple[str, ...], ...] = ()
    """The finalizers of each pod, in the order of `pods`."""

    @property
    def message(self) -> str:
        actions = []
        for key, finalizers in zip(self.pods, self.finalizers, strict=True):
            if finalizers:
                actions.append(f"remove finalizer {join_all(finalizers)} from {key}")
            else:
                actions.append(f"force-delete {key}")
        are = inflect(len(self.pods), "is", "are")
        return f"{join_all(actions)} on {self.node}, which {are} terminating already"

    def warning(self, scope: FixScope, veto: str) -> str:
        verb = "remove the finalizers of" if any(self.finalizers) else "force-delete"
        return f"Do not {verb} {scope.describe_pods(self.pods)}: {veto}."


class RecreatePods(Edit):
    """An edit that deletes stuck pods, so that they are recreated from the current template."""

    code: ClassVar[str] = "recreate-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.REPAIRED
    is_auxiliary: ClassVar[bool] = True
    pods: tuple[str, ...]
    """The pods to delete, as "namespace/name"."""
    restored_revision: str = ""
    """The revision to which the fix has rolled their workload back; empty if it has not."""

    @property
    def message(self) -> str:
        return f"delete {join_all(self.pods)}, to be recreated by the controller"

    def describe(self, scope: FixScope) -> str:
        pods = noun_and_names("pod", [*map(scope.short_name, self.pods)])
        they_are = inflect(len(self.pods), "it is", "they are")
        when = " once the change is applied" if scope.is_new_pod else ""
        return f"delete {pods}{when}, so that {they_are} recreated"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = delete_command(self.pods)
        step = Step(self.code, self.message, command=command, deleted_pods=self.pods)
        workload = template_owner(pod, cluster.snapshot)
        # An operator would take a patch of its workload back.
        if workload and not workload.metadata.controller and self._may_get_old_revision(workload):
            patch = {"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}}
            kind = workload.strategy_resource or workload.kind
            set_partition = patch_command(kind, workload.namespace, workload.name, patch)
            return replace(step, prerequisite=set_partition, hints=(_PARTITION_NOTE,))
        return step

    def _may_get_old_revision(self, workload: Workload) -> bool:
        suffixes = (key.rpartition("-")[2] for key in self.pods)
        ordinals = (parse_integer(suffix) for suffix in suffixes if suffix.isdecimal())
        return any(
            workload.may_recreate_old_revision(ordinal, self.restored_revision)
            for ordinal in ordinals
            if ordinal is not None
        )
