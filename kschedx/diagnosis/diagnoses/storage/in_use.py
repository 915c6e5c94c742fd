"""The diagnoses for a pod whose volume is in use by another pod or on another node.

The typical case is a rolling update: the old pod keeps the volume until the new pod is Ready, and
the new pod cannot start without the volume. Each diagnosis class recognizes one problem in the
`Evidence` about a pod. It then words the answer: a headline (`state` and `reason`), labelled
`rows`, and an `outlook` on what happens if nobody acts.
"""

import enum
from collections.abc import Iterator, Sequence
from typing import Self

from kschedx.base.words import join_best_node_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.neighbours.scope import look_up_pods
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    first_cause,
    problems_on_usable_nodes,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.rejections.node_rows import rejection_rows
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.attachments import AttachedElsewhere, unattachable_nodes
from kschedx.replay.engine.causes.room import ClaimInUse, DiskInUse
from kschedx.rows.row import Label, Row


class Relation(enum.Enum):
    """How the pods that use a volume are related to the pod that waits for the volume."""

    REPLICA = enum.auto()
    """One of them has the same controller, such as the same ReplicaSet."""
    OLD_REVISION = enum.auto()
    """One of them has the same workload but another controller, as during a rollout."""
    UNRELATED = enum.auto()


class VolumeElsewhere(ClaimDiagnosis):
    """The pod's ReadWriteOnce volume is attached to another node, so the pod cannot start.

    The scheduler does not check this. The pod's events show a Multi-Attach error.
    """

    code = "volume-elsewhere"
    helps = (
        "Stop the pod that holds the volume: a Deployment needs maxSurge 0 or the strategy "
        "Recreate. Pods that share a volume need one node, or ReadWriteMany."
    )
    fixed_shared_reason = "its volume is attached to another node"

    node: str
    """The node that the volume is attached to."""
    users: tuple[str, ...]
    """The first few pods that use the volume there, as "namespace/name"."""
    unchecked_driver: str
    """The volume's CSI driver, if kschedx cannot tell whether the driver attaches volumes.

    The Multi-Attach error is then only probable. Otherwise it is empty.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # A pod that has a node already has a `placement`, with the volumes that it waits for there.
        volumes = evidence.placement.volumes if evidence.placement is not None else ()
        volume = volumes[0] if volumes else _volume_blocking_best_nodes(evidence)
        return cls(volume.claim, volume.node, volume.pods, volume.driver) if volume else None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        if (volume := _volume_blocking_best_nodes(evidence)) is not None:
            yield make_remark(
                "volume-in-use-on-another-node",
                (
                    "the scheduler ignores where volumes are attached, "
                    f"but the pod could not start: {volume.message}"
                ),
                evidence.snapshot.get(PersistentVolumeClaim, volume.claim),
                *(evidence.snapshot.get(Pod, key) for key in volume.pods),
                claim=volume.claim,
                node=volume.node,
                pod_count=volume.pod_count,
            )

    def state(self, evidence: Evidence) -> str:
        node = evidence.pod.spec.node_name
        if not node:
            node_names = join_best_node_names(evidence.attempt.best_nodes)
            return f"fits {node_names}, but could not start there"
        return f"is Pending on {node}" if self.unchecked_driver else f"cannot start on {node}"

    def reason(self, evidence: Evidence) -> str:
        user_clause = {
            Relation.REPLICA: ", where another replica uses it",
            Relation.OLD_REVISION: ", where the old pod uses it",
        }.get(self.relation(evidence), "")
        return f"its volume is attached to {self.node}{user_clause}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        relation = self.relation(evidence)
        is_leaving = self.users_are_terminating(evidence)
        yield Row(
            Label.NEEDS,
            f"claim {self.claim_name}, whose volume only one node can use at a time "
            "(Multi-Attach error)",
        )
        if self.users:
            users = pod_names(self.users, evidence)
            yield Row(Label.USED_BY, f"terminating {users}" if is_leaving else users)
        if self.node_is_down(evidence):
            yield Row(Label.NODES, f"{self.node} is down, so it cannot release the volume")
        elif not evidence.pod.spec.node_name:
            yield from rejection_rows([self.node], evidence)
        if relation is Relation.OLD_REVISION and not is_leaving:
            yield Row(
                Label.STRATEGY,
                f"{evidence.own_workload} keeps the old pod until a new one is Ready",
            )
        if not evidence.pod.spec.node_name:
            yield Row(Label.WHY, "the scheduler ignores where volumes are attached")
        if self.unchecked_driver:
            yield Row(
                Label.UNSURE, f"whether {self.unchecked_driver} allows two nodes is not known"
            )

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.node_is_down(evidence) or self.unchecked_driver:
            return None
        if self.users_are_terminating(evidence):
            return waiting_outlook("the volume is detached")
        if self.relation(evidence) is Relation.UNRELATED:
            return waiting_outlook(f"no pod on {self.node} uses the volume")
        return STAYS

    def pods(self, evidence: Evidence) -> list[Pod]:
        """Return the pods in `users` that the snapshot has."""
        return [pod for key in self.users if (pod := evidence.snapshot.get(Pod, key)) is not None]

    def users_are_terminating(self, evidence: Evidence) -> bool:
        """Return whether all pods that use the volume are terminating. True if there are none."""
        return all(pod.terminating for pod in self.pods(evidence))

    def node_is_down(self, evidence: Evidence) -> bool:
        """Return whether the node that has the volume has stopped reporting its status."""
        node = evidence.cluster.nodes.get(self.node)
        return node is not None and node.node.readiness == "Unknown"

    def relation(self, evidence: Evidence) -> Relation:
        pod = evidence.pod
        users = self.pods(evidence)
        if pod.metadata.controller is None:
            return Relation.UNRELATED
        if any(user.metadata.controller == pod.metadata.controller for user in users):
            return Relation.REPLICA
        if any(evidence.workload_of(user) == evidence.workload_of(pod) for user in users):
            return Relation.OLD_REVISION
        return Relation.UNRELATED


def pod_names(keys: Sequence[str], evidence: Evidence) -> str:
    """Describe pods ("namespace/name") in words such as "pod db-0"; "another pod" without keys."""
    return (
        noun_and_names("pod", [evidence.relative_name(key) for key in keys])
        if keys
        else "another pod"
    )


def _volume_blocking_best_nodes(evidence: Evidence) -> AttachedElsewhere | None:
    """Return a volume that would cause a Multi-Attach error on every node that the pod may get.

    Return None if the scheduler finds no node, or if the pod could start on one of its best nodes.
    """
    best_nodes = evidence.attempt.best_nodes
    if not best_nodes:
        return None
    volume_by_node = unattachable_nodes(evidence.pod, best_nodes, evidence.cluster)
    return volume_by_node[best_nodes[0]] if len(volume_by_node) == len(best_nodes) else None


class VolumeInUse(Diagnosis):
    """Another pod uses the pod's ReadWriteOncePod claim, or a disk that two pods cannot share."""

    code = "volume-in-use"
    helps = (
        "Stop the other pod first: a Deployment needs maxSurge 0 or the strategy Recreate. "
        "Replicas need a claim each, as in a StatefulSet."
    )
    fixed_shared_reason = "its {volume} is in use by another pod"

    volume: str
    """The claim or disk, such as "claim data"."""
    exclusive_claim: bool
    """Whether it is a claim with the access mode ReadWriteOncePod."""
    users: tuple[str, ...]
    """The pods that use it, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if (claim_in_use := first_cause(evidence, ClaimInUse)) is not None:
            volume = f"claim {evidence.relative_name(claim_in_use.claim)}"
            return cls(volume, exclusive_claim=True, users=claim_in_use.pods)
        # Unlike a ReadWriteOncePod claim, a disk rules out only the nodes of the pods that use it.
        disk_conflicts = list(problems_on_usable_nodes(evidence, DiskInUse).values())
        if not disk_conflicts:
            return None
        users = tuple(sorted({cause.pod for cause in disk_conflicts}))
        return cls(disk_conflicts[0].disk, exclusive_claim=False, users=users)

    def reason(self, evidence: Evidence) -> str:
        return f"its {self.volume} is in use by {pod_names(self.users, evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.exclusive_claim:
            yield Row(Label.NEEDS, "sole use of the claim, which is ReadWriteOncePod")
        deadlock = evidence.what_if.deadlock
        # A deadlock means that the pod fits only without the old pods of its own rollout.
        if deadlock is not None and not self.users_are_terminating(evidence):
            yield Row(
                Label.STRATEGY,
                f"with maxUnavailable {deadlock.max_unavailable}, "
                "the old pod stays until this one is Ready",
            )
        elif self.is_used_by_replica(evidence):
            yield Row(
                Label.USED_BY, f"another replica: all pods of {evidence.own_workload} mount it"
            )

    def users_are_terminating(self, evidence: Evidence) -> bool:
        """Return whether some pods use the volume, and all of them are terminating."""
        pods = look_up_pods(self.users, evidence)
        return bool(pods) and all(pod.terminating for pod in pods)

    def is_used_by_replica(self, evidence: Evidence) -> bool:
        """Return whether a pod with the same controller uses the volume, and is not terminating."""
        controller = evidence.pod.metadata.controller
        staying_users = (pod for pod in look_up_pods(self.users, evidence) if not pod.terminating)
        return controller is not None and any(
            pod.metadata.controller == controller for pod in staying_users
        )
