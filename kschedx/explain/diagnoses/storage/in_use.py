"""The diagnoses for a volume that another pod or another node holds."""

import enum
from collections.abc import Iterator, Sequence
from typing import Final, Self

from kschedx.api.pod import Pod
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.base.words import best_names, noun_and_names
from kschedx.cluster.attachments import AttachedElsewhere, unattachable_nodes
from kschedx.cluster.new_nodes import lasting_taints
from kschedx.cluster.ownership import rollable_owner, template_owner
from kschedx.cluster.placement import untolerated_taints
from kschedx.engine.causes.room import ClaimInUse, DiskInUse
from kschedx.explain.diagnoses.common_steps import advise_waiting, with_out_of_service
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import pods_named
from kschedx.explain.diagnoses.storage.claims import (
    ClaimDiagnosis,
    first_cause,
    on_usable_nodes,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.forecasts.outlook import STAYS, Outlook, waits_until
from kschedx.explain.rejections.node_rows import rejection_rows
from kschedx.explain.remark import Remark, remark
from kschedx.explain.situation import Situation
from kschedx.fixes import checks
from kschedx.fixes.checks import Check
from kschedx.fixes.edits.edit import Approach, Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.placement import AddToleration, RunBeside
from kschedx.fixes.stopping import with_replicas, with_stop
from kschedx.rows.row import Label, Row

_INTERRUPTS: Final = Row(Label.HARM, "stopping a pod interrupts its work")
_ONE_REPLICA: Final = ManualStep(
    "Run one replica, or give each its own claim with a StatefulSet's volumeClaimTemplates",
    result="no two pods need the same volume",
    approach=Approach.GIVE_UP,
)


def _one_replica_step(evidence: Evidence) -> ManualStep:
    step = _ONE_REPLICA.with_check(_users(evidence))
    return with_replicas(step, evidence.template_owner, 1, evidence.snapshot)


def _with_stop(step: ManualStep, users: Sequence[str], evidence: Evidence) -> ManualStep:
    """Add the command that stops the users of a volume, unless it would stop this pod too."""
    pods = pods_named(users, evidence)
    if not pods or evidence.own_workload in map(evidence.workload_of, pods):
        return step
    return with_stop(step, pods, evidence.snapshot)


class Relation(enum.Enum):
    """What the pods that hold a volume are to the pod that waits for it."""

    REPLICA = enum.auto()
    OLD_REVISION = enum.auto()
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
        volumes = evidence.placement.volumes if evidence.placement is not None else ()
        volume = volumes[0] if volumes else _on_all_winners(evidence)
        return cls(volume.claim, volume.node, volume.pods, volume.driver) if volume else None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        if (volume := _on_all_winners(evidence)) is not None:
            yield remark(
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
            return f"fits {best_names(evidence.attempt.winners)}, but could not start there"
        return f"is Pending on {node}" if self.unchecked_driver else f"cannot start on {node}"

    def reason(self, evidence: Evidence) -> str:
        user = {
            Relation.REPLICA: ", where another replica uses it",
            Relation.OLD_REVISION: ", where the old pod uses it",
        }.get(self._relation(evidence), "")
        return f"its volume is attached to {self.node}{user}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        relation, is_leaving = self._relation(evidence), self._leaving(evidence)
        limit = "only one node can use at a time (Multi-Attach error)"
        yield Row(Label.NEEDS, f"claim {self.name}, whose volume {limit}")
        if self.users:
            users = _pod_names(self.users, evidence)
            yield Row(Label.USED_BY, f"terminating {users}" if is_leaving else users)
        if self._node_is_down(evidence):
            yield Row(Label.NODES, f"{self.node} is down, so it cannot release the volume")
        elif not evidence.pod.spec.node_name:
            yield from rejection_rows([self.node], evidence)
        if relation is Relation.OLD_REVISION and not is_leaving:
            keeps = f"{evidence.own_workload} keeps the old pod until a new one is Ready"
            yield Row(Label.STRATEGY, keeps)
        if not evidence.pod.spec.node_name:
            yield Row(Label.WHY, "the scheduler ignores where volumes are attached")
        if self.unchecked_driver:
            yield Row(
                Label.UNSURE, f"whether {self.unchecked_driver} allows two nodes is not known"
            )

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self._node_is_down(evidence) or self.unchecked_driver:
            return None
        if self._leaving(evidence):
            return waits_until("the volume is detached")
        if self._relation(evidence) is Relation.UNRELATED:
            return waits_until(f"no pod on {self.node} uses the volume")
        return STAYS

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose to run the pod beside the other workload, with the tolerations for its node."""
        node = evidence.cluster.nodes.get(self.node)
        is_related = self._relation(evidence) is not Relation.UNRELATED
        if node is None or self._leaving(evidence) or is_related:
            return
        user = self._pods(evidence)[0]
        owner = template_owner(user, evidence.snapshot)
        labels = owner.selector.match_labels if owner and owner.selector else user.labels
        taints = untolerated_taints(lasting_taints(node.node), evidence.pod.spec.tolerations)
        if labels:
            beside = RunBeside(tuple(sorted(labels.items())), evidence.workload_of(user))
            yield beside, *map(AddToleration, taints)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        relation = self._relation(evidence)
        if self._node_is_down(evidence):
            step = ManualStep(
                f"Make sure that {self.node} is switched off, then taint it as out of service",
                (Row(Label.HARM, "if the node still runs, that can corrupt the data"),),
                result="its volumes are detached",
            ).with_check(
                checks.manifest(
                    "lease", f"kube-node-lease/{self.node}", "a renewTime that stays old"
                )
            )
            yield with_out_of_service(step, self.node)
        elif self._leaving(evidence):
            yield advise_waiting("Wait until the volume is detached")
        elif relation is Relation.REPLICA:
            yield _one_replica_step(evidence)
        elif relation is Relation.UNRELATED or not self._rollout_is_simulated(evidence):
            step = ManualStep(
                f"Stop {_pod_names(self.users, evidence)} first",
                (_INTERRUPTS,),
                result="the volume is detached, and this pod can start",
                approach=Approach.DISTURB,
            ).with_check(
                checks.manifest("pod", self.users[0], "its owner, which would start it again")
            )
            yield _with_stop(step, self.users, evidence)
        if not self._leaving(evidence) and relation is not Relation.OLD_REVISION:
            yield ManualStep(
                "Copy the data to a ReadWriteMany volume, and use that",
                result="pods on several nodes can share it",
                approach=Approach.DISTURB,
            ).with_check(checks.storage_drivers("a class for shared files, such as NFS"))

    def _rollout_is_simulated(self, evidence: Evidence) -> bool:
        pod = evidence.pod
        return bool(pod.spec.node_name) and rollable_owner(pod, evidence.snapshot) is not None

    def _pods(self, evidence: Evidence) -> list[Pod]:
        return [pod for key in self.users if (pod := evidence.snapshot.get(Pod, key)) is not None]

    def _leaving(self, evidence: Evidence) -> bool:
        return all(pod.terminating for pod in self._pods(evidence))

    def _node_is_down(self, evidence: Evidence) -> bool:
        node = evidence.cluster.nodes.get(self.node)
        return node is not None and node.node.readiness == "Unknown"

    def _relation(self, evidence: Evidence) -> Relation:
        pod, users = evidence.pod, self._pods(evidence)
        if pod.metadata.controller is None:
            return Relation.UNRELATED
        if any(user.metadata.controller == pod.metadata.controller for user in users):
            return Relation.REPLICA
        same = any(evidence.workload_of(user) == evidence.workload_of(pod) for user in users)
        return Relation.OLD_REVISION if same else Relation.UNRELATED


def _pod_names(keys: Sequence[str], evidence: Evidence) -> str:
    return noun_and_names("pod", [evidence.name(key) for key in keys]) if keys else "another pod"


def _on_all_winners(evidence: Evidence) -> AttachedElsewhere | None:
    """Return a volume that would cause a Multi-Attach error on every node that the pod may get."""
    winners = evidence.attempt.winners
    if not winners:
        return None
    blocked = unattachable_nodes(evidence.pod, winners, evidence.cluster)
    return blocked[winners[0]] if len(blocked) == len(winners) else None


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
        if (claim := first_cause(evidence, ClaimInUse)) is not None:
            volume = f"claim {evidence.name(claim.claim)}"
            return cls(volume, exclusive_claim=True, users=claim.pods)
        disks = list(on_usable_nodes(evidence, DiskInUse).values())
        users = tuple(sorted({cause.pod for cause in disks}))
        return cls(disks[0].disk, exclusive_claim=False, users=users) if disks else None

    def reason(self, evidence: Evidence) -> str:
        return f"its {self.volume} is in use by {_pod_names(self.users, evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.exclusive_claim:
            yield Row(Label.NEEDS, "sole use of the claim, which is ReadWriteOncePod")
        if (deadlock := evidence.what_if.deadlock) is not None and not self._leaving(evidence):
            stays = "the old pod stays until this one is Ready"
            yield Row(Label.STRATEGY, f"with maxUnavailable {deadlock.max_unavailable}, {stays}")
        elif self._has_twin(evidence):
            yield Row(
                Label.USED_BY, f"another replica: all pods of {evidence.own_workload} mount it"
            )

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if evidence.situation not in (Situation.FULL_NOW, Situation.PLACEMENT_EXCLUDES_ALL):
            return
        if self._has_twin(evidence):
            yield _one_replica_step(evidence)
        else:
            step = ManualStep(
                (
                    "Give the pod a volume of its own, "
                    f"or stop {_pod_names(self.users, evidence)} if it is no longer needed"
                ),
                (_INTERRUPTS,),
                result="no two pods need the same volume",
                approach=Approach.GIVE_UP,
            ).with_check(_users(evidence))
            yield _with_stop(step, self.users, evidence)

    def _leaving(self, evidence: Evidence) -> bool:
        pods = pods_named(self.users, evidence)
        return bool(pods) and all(pod.terminating for pod in pods)

    def _has_twin(self, evidence: Evidence) -> bool:
        owner = evidence.pod.metadata.controller
        twins = (pod for pod in pods_named(self.users, evidence) if not pod.terminating)
        return owner is not None and any(pod.metadata.controller == owner for pod in twins)


def _users(evidence: Evidence) -> Check:
    return checks.claim_users(evidence.pod.namespace, "all pods that use that volume")
