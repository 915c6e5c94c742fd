"""Edits that delete pods, to free capacity or to have the pods recreated."""

from typing import ClassVar

from kschedx.advice.edits.edit import Cost, Edit, Step, Wording
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import inflect, noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import pods_in_namespace
from kschedx.model.cluster.printed_commands import delete_command
from kschedx.model.cluster.views import ClusterView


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
    def ask(self) -> str:
        return f"the owner of {' and '.join(self.pods)}"

    @property
    def message(self) -> str:
        return f"delete {' and '.join(self.pods)} on {self.node}"

    def any_is_recreated(self, cluster: ClusterView) -> bool:
        pods = (view.pod for view in map(cluster.find, self.pods) if view is not None)
        return any(pod.metadata.controller and not pod.terminating for pod in pods)

    def warning(self, wording: Wording, harm: str) -> str:
        if self.any_is_recreated(wording.cluster):
            return f"Do not delete {wording.pods(self.pods)}: {harm}."
        they = inflect(len(self.pods), "it has", "they have")
        pods = noun_and_names("pod", [*map(wording.name, self.pods)])
        if self._has_more_alike(wording.cluster):
            pods = f"pods such as {wording.name(self.pods[0])}"
            they = "they have"
        return f"Do not delete {pods}: {they} no controller and would not come back."

    def _has_more_alike(self, cluster: ClusterView) -> bool:
        """Return whether other pods without a controller run the same images."""
        first = cluster.snapshot.all(Pod)[self.pods[0]]
        images = [each.image for each in first.spec.containers]
        others = pods_in_namespace(cluster.snapshot, first.namespace)
        bare = (p for p in others if p.key not in self.pods and not p.metadata.controller)
        return any(
            p.spec.node_name and [c.image for c in p.spec.containers] == images for p in bare
        )

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)


class DeleteBarePod(DeletePods):
    """An edit that deletes a pod without a controller, which is to blame for the problem."""

    proviso: ClassVar[str] = "if nobody needs it"
    shrinks_other: ClassVar[bool] = True
    is_ask_obvious: ClassVar[bool] = True

    @property
    def remedy(self) -> RemedyKind:
        return RemedyKind.STOP_OTHER

    @property
    def drawback(self) -> str:
        return "nothing recreates a pod without a controller"

    def describe(self, wording: Wording) -> str:
        return f"delete pod {wording.names(self.pods)}"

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
        ways = [
            f"remove finalizer {' and '.join(kept_by)} from {key}"
            if kept_by
            else f"force-delete {key}"
            for key, kept_by in zip(self.pods, self.finalizers, strict=True)
        ]
        are = inflect(len(self.pods), "is", "are")
        return f"{' and '.join(ways)} on {self.node}, which {are} terminating already"

    def warning(self, wording: Wording, harm: str) -> str:
        verb = "remove the finalizers of" if any(self.finalizers) else "force-delete"
        return f"Do not {verb} {wording.pods(self.pods)}: {harm}."


class RecreatePods(Edit):
    """An edit that deletes stuck pods, so that they are recreated from the current template."""

    code: ClassVar[str] = "recreate-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.REPAIRED
    is_auxiliary: ClassVar[bool] = True
    pods: tuple[str, ...]
    """The pods to delete, as "namespace/name"."""

    @property
    def message(self) -> str:
        return f"delete {' and '.join(self.pods)}, to be recreated by the controller"

    def describe(self, wording: Wording) -> str:
        pods = noun_and_names("pod", [*map(wording.name, self.pods)])
        they = inflect(len(self.pods), "it is", "they are")
        when = " once the change is applied" if wording.new else ""
        return f"delete {pods}{when}, so that {they} recreated"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = delete_command(self.pods)
        return Step(self.code, self.message, command=command, deleted_pods=self.pods)
