"""Edits that delete pods: to free their room, or to have them recreated."""

from __future__ import annotations

from typing import ClassVar

from kschedx.api.pod import Pod
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import compact, delete_command, in_order, kubectl
from kschedx.fixes.edits.edit import Cost, Edit, Step


class DeletePods(Edit):
    """Other pods are deleted."""

    code: ClassVar[str] = "delete-pods"
    cost: ClassVar[Cost] = Cost.OTHER_POD
    node: str
    pods: tuple[str, ...]
    """ "namespace/name"."""

    @property
    def ask(self) -> str:
        return f"the owner of {' and '.join(self.pods)}"

    @property
    def message(self) -> str:
        return f"delete {' and '.join(self.pods)} on {self.node}"

    def command(self) -> str:
        """The kubectl command that makes the edit."""
        return delete_command(self.pods)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command())


class EndDeletion(DeletePods):
    """Terminating pods go at once: deleting them again would change nothing."""

    code: ClassVar[str] = "end-deletion"
    finalizers: tuple[tuple[str, ...], ...] = ()
    """Those that keep each of the pods, in the order of the pods."""

    @property
    def message(self) -> str:
        ways = [
            f"remove finalizer {' and '.join(kept_by)} from {key}"
            if kept_by
            else f"force-delete {key}"
            for key, kept_by in zip(self.pods, self.finalizers, strict=True)
        ]
        are = "are" if len(self.pods) > 1 else "is"
        return f"{' and '.join(ways)} on {self.node}, which {are} terminating already"

    def command(self) -> str:
        commands = []
        for key, kept_by in zip(self.pods, self.finalizers, strict=True):
            namespace, _, name = key.partition("/")
            pod = ("pod", "-n", namespace, name)
            if kept_by:
                body = compact({"metadata": {"finalizers": None}})
                commands.append(kubectl("patch", *pod, "--type=merge", "-p", body))
            else:
                commands.append(kubectl("delete", *pod, "--grace-period=0", "--force"))
        return in_order(commands)


class MovePods(DeletePods):
    """Other pods are deleted, and the replay finds their replacements other nodes."""

    code: ClassVar[str] = "move-pods"
    places: tuple[str, ...] = ()
    """Their new nodes, in the order of the pods."""

    @property
    def message(self) -> str:
        return f"{self.moves} (deleted on {self.node}, recreated by its controller)"

    @property
    def moves(self) -> str:
        """Such as "move default/web-1 to n2"."""
        moves = [f"{key} to {place}" for key, place in zip(self.pods, self.places, strict=True)]
        return f"move {' and '.join(moves)}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        moved = [view.pod for key in self.pods if (view := cluster.find(key)) is not None]
        return cluster.without_pods(self.pods).with_objects(
            old.recreated().with_spec(node_name=place)
            for old, place in zip(moved, self.places, strict=True)
        )


class RecreatePods(Edit):
    """Pods that are stuck are deleted, and their controller recreates them as they should be now."""

    code: ClassVar[str] = "recreate-pods"
    cost: ClassVar[Cost] = Cost.REPAIRED
    pods: tuple[str, ...]
    """ "namespace/name"."""

    @property
    def message(self) -> str:
        return f"delete {' and '.join(self.pods)}, to be recreated by the controller"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.without_objects(Pod, self.pods)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=delete_command(self.pods))
