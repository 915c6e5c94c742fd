"""The fixes for a pod whose volume cannot be used on the nodes that otherwise suit the pod.

For example, the volume is in a zone whose nodes are down, is on the disk of a deleted node, or is
still attached to another node. Each `*_steps` function or `Proposer` class serves one type of
diagnosis. It suggests edits, which a simulation then tests, or manual steps, which cannot be
simulated. `useless` and `allows` veto edits that only seem to work.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.commands.stopping import with_scale_command, with_stop_command
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import RecreateClaim
from kschedx.advice.edits.corrections import CorrectVolumeNode, volume_affinity_diff
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.placement import AddToleration, RunBeside
from kschedx.advice.edits.storage_classes import IgnoreStorageCapacity
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting, with_out_of_service
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import (
    NO_DATA_YET,
    REMOVAL_LOSES_DATA,
    ClaimProposer,
    empty_claim_step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import (
    capitalized,
    format_count,
    inflect,
    join_few_names,
    join_names,
    noun_and_names,
)
from kschedx.diagnosis.diagnoses.neighbours.scope import look_up_pods
from kschedx.diagnosis.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.diagnoses.storage.claims import (
    CLAIM_GETS_VOLUME,
    decisive_volume_problems,
    nodes_out_of_reach,
    other_rejection_groups,
)
from kschedx.diagnosis.diagnoses.storage.confined import VolumeInZone, VolumeOnNode, is_down
from kschedx.diagnosis.diagnoses.storage.in_use import (
    Relation,
    VolumeElsewhere,
    VolumeInUse,
    pod_names,
)
from kschedx.diagnosis.diagnoses.storage.limits import (
    CapacityNotPublished,
    DriverNotOnNode,
    StorageFull,
    VolumeLimit,
)
from kschedx.diagnosis.diagnoses.storage.unreachable import (
    ClaimTiedToNode,
    VolumeLabelConflict,
    VolumeNodeGone,
    VolumesApart,
    VolumeUnreachable,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import STORAGE, format_exact, show_bytes
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE, untolerated_taints
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.ownership import rollable_owner, template_owner
from kschedx.replay.engine.causes.room import DriverNotInstalled, InsufficientResource
from kschedx.rows.row import Label, Row

# The fixes for a pod that its volume confines to a node or a zone which rejects it.


def _repair_step(nodes: Sequence[str]) -> ManualStep:
    return ManualStep(
        f"Repair {join_names(nodes, 'or')}",
        confirm_command=kubectl("describe", "node", nodes[0]),
        look_for="its failing conditions and its events",
        expected_result="the pod can run there, with its data",
        remedy=RemedyKind.OPEN_NODE,
    )


def volume_in_zone_steps(diagnosis: VolumeInZone, evidence: Evidence) -> Iterator[ManualStep]:
    """Advise a repair if all nodes in the volume's zone are dead. No new node would join there."""
    nodes = evidence.snapshot.all(Node)
    nodes_in_zone = sorted(evidence.cluster.nodes.keys() - nodes_out_of_reach(evidence))
    if all(nodes[name].labels.get(ZONE) in dead_zones(nodes) for name in nodes_in_zone):
        yield _repair_step(nodes_in_zone)


class VolumeOnNodeProposer(Proposer):
    """The fixes for a pod whose volume is on the disk of one node, which rejects the pod.

    `diagnosis.last_resort` is set if only a new claim may help, for example as the node is down.
    """

    diagnosis: VolumeOnNode

    useless = (AddNode,)  # a new node would not have the disk

    def allows(self, edits: Edits) -> bool:
        """Also veto recreating a claim that has data, if `last_steps` advises that anyway.

        Otherwise the answer would warn against the very step that it gives as a last resort.
        """
        loses_data = any(
            isinstance(edit, RecreateClaim) and not edit.is_volume_empty for edit in edits
        )
        return super().allows(edits) and not (loses_data and self.diagnosis.last_resort)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        for group in _rejections_at_volume(evidence):
            node = group.nodes[0]
            cause = group.cause
            if is_down(group):
                yield _repair_step([node])
            elif isinstance(cause, InsufficientResource) and group.stage is FunnelStage.CAPACITY:
                shortfall = evidence.display_unit(cause.resource).format_with_noun(
                    cause.missing_amount(), needed=True
                )
                action = f"Enlarge {node} by {shortfall}, and keep its disk"
                yield ManualStep(
                    action,
                    expected_result="that node has room for the pod",
                    remedy=RemedyKind.NEW_POOL,
                ).with_check(checks.node_pods(node, "the pods that its restart interrupts"))

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise a new claim, with a copy of the data or empty, if nothing else may help."""
        diagnosis = self.diagnosis
        if not diagnosis.last_resort or any(isinstance(edit, RecreateClaim) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        can_copy_data = not any(map(is_down, _rejections_at_volume(evidence)))
        if can_copy_data:
            look_for = "the path of the data, and the reclaim policy"
            yield ManualStep(
                f"Copy the data of claim {evidence.relative_name(diagnosis.claim)} to a volume on "
                "a usable node, and recreate the claim for that volume",
                expected_result="the pod can run there, with its data",
                remedy=RemedyKind.MOVE_POD,
            ).with_check(checks.manifest("pv", diagnosis.volume, look_for))
        notes = []
        if diagnosis.misplacing_class(evidence):  # the volume was placed without regard to the pod
            hint = "use a StorageClass with WaitForFirstConsumer, or this can happen again"
            notes.append(Row(Label.NOTE, hint, is_detail=True))
        yield empty_claim_step(diagnosis.claim, evidence, *notes)


def _rejections_at_volume(evidence: Evidence) -> list[RejectionGroup]:
    """Return the nodes that can reach the volume, grouped by why they reject the pod."""
    return other_rejection_groups(evidence, nodes_out_of_reach(evidence))


# The fixes for a volume that no node can reach.


class ClaimTiedToNodeProposer(ClaimProposer):
    """The advice for an unbound claim whose selected node is gone or cannot take the pod."""

    diagnosis: ClaimTiedToNode

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.node_exists:
            step = self.claim_events_step("Find out why the claim's volume has not been created")
            yield replace(step, is_guess=True)


class VolumeNodeGoneProposer(ClaimProposer):
    """The fixes for a volume on the disk of a node that is not in the cluster.

    Either the node was removed, or a volume that was made by hand has a wrong node name.
    """

    diagnosis: VolumeNodeGone

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        if self.diagnosis.may_be_misnamed(evidence) and (edit := self._correction(evidence)):
            yield (edit,)

    def _correction(self, evidence: Evidence) -> CorrectVolumeNode | None:
        """Return the edit that writes the nodes which were meant; None if no name is similar."""
        wrong = self.diagnosis.nodes
        right = tuple(likely_intended_node(name, evidence.cluster) or name for name in wrong)
        return CorrectVolumeNode(self.diagnosis.volume, wrong, right) if right != wrong else None

    def allows(self, edits: Edits) -> bool:
        """Allow only correcting the node's name, as no other edit lets a node reach the disk."""
        return isinstance(edits[0], CorrectVolumeNode)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        volume = self.diagnosis.volume
        missing_nodes = self.diagnosis.nodes
        node_names = join_few_names(missing_nodes, "or")
        result = "the pod can reach its volume"
        show_history = checks.node_history(missing_nodes[0])
        if self.diagnosis.may_be_misnamed(evidence):
            edit = self._correction(evidence)
            yield ManualStep(
                f"Recreate PersistentVolume {volume} and its claim with "
                f"{edit.intended if edit else 'a real node'} in the node affinity, "
                "if the name is wrong",
                (Row(Label.NOTE, "the volume's path must exist on that node"),),
                confirm_command=kubectl("get", "nodes"),
                look_for="the node that has the disk",
                diff=volume_affinity_diff(
                    volume, missing_nodes, edit.right if edit else ("REAL_NODE",)
                ),
                edits=(edit,) if edit else (),
                expected_result=result,
                remedy=RemedyKind.CORRECT_VALUE,
            )
            yield ManualStep(
                f"Join {node_names} to the cluster under that name, if it is a real machine",
                expected_result=result,
                remedy=RemedyKind.ADD_MACHINES,
            ).with_check(show_history)
            return
        yield ManualStep(
            f"Bring {node_names} back under the same name, if its disk still exists",
            (Row(Label.NOTE, "a new node does not help, as it lacks that disk"),),
            expected_result=result,
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(show_history)
        # The data went with the node, so starting empty counts as a real repair here.
        yield replace(empty_claim_step(self.diagnosis.claim, evidence), repairs_cause=True)


class VolumeUnreachableProposer(ClaimProposer):
    """The fixes for a volume whose node affinity matches no node, usually as its zone has none.

    `diagnosis.unlabelled` has nodes that are in the right place, but lack a label that it needs.
    """

    diagnosis: VolumeUnreachable

    def allows(self, edits: Edits) -> bool:
        """Allow adding a node, unlike the base class, if the volume's zone just has no node."""
        zone_lacks_node = self.diagnosis.place.is_zone and not self.diagnosis.unlabelled
        return zone_lacks_node or super().allows(edits)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        if diagnosis.unlabelled and diagnosis.label != HOSTNAME:
            yield reading_step(
                f"Check that the storage driver runs on {join_few_names(diagnosis.unlabelled)}",
                kubectl("describe", "csinode", diagnosis.unlabelled[0]),
                look_for="the driver, which sets the label when it registers",
            )
        elif not diagnosis.is_empty_zone(evidence):
            harm = "the data is lost, unless you first set its reclaim policy to Retain"
            diff = None
            if diagnosis.values:
                diff = volume_affinity_diff(diagnosis.volume, diagnosis.values, ("RIGHT_VALUE",))
            yield ManualStep(
                f"Recreate PersistentVolume {diagnosis.volume} for the same disk, "
                "if its node affinity is wrong",
                (Row(Label.HARM, harm),),
                confirm_command=kubectl("describe", "pv", diagnosis.volume),
                look_for="its node affinity and its reclaim policy",
                diff=diff,
                expected_result="a node can reach the volume",
                remedy=RemedyKind.RELAX_RULE,
            )


def volume_label_conflict_steps(
    diagnosis: VolumeLabelConflict, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a volume whose zone label contradicts its node affinity."""
    yield ManualStep(
        f"Remove the zone label from volume {diagnosis.volume}, "
        f"if the disk is {diagnosis.affinity}",  # a phrase such as "in zone z1"
        expected_result="only its node affinity decides where the pod runs",
        look_for="where the disk is",
        command=kubectl("label", "pv", diagnosis.volume, f"{diagnosis.label}-"),
        confirm_command=kubectl("describe", "pv", diagnosis.volume),
        remedy=RemedyKind.CORRECT_VALUE,
    )


class VolumesApartProposer(Proposer):
    """The advice for a pod whose volumes are in different zones or on different nodes."""

    diagnosis: VolumesApart

    useless = (AddNode,)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        places = self.diagnosis.places  # a phrase for each claim, such as "in zone z1"
        most_common_place = max(places, key=places.count)
        claims_to_move = []
        for claim, place in zip(self.diagnosis.claims, places, strict=True):
            if place != most_common_place:
                claims_to_move.append(evidence.relative_name(claim))
        claim_names = noun_and_names("claim", claims_to_move)
        new_volumes = inflect(len(claims_to_move), "a new volume", "new volumes")
        hint = "a class with WaitForFirstConsumer keeps a pod's new volumes together"
        yield ManualStep(
            f"Copy the data of {claim_names} to {new_volumes} {most_common_place}",
            (Row(Label.NOTE, hint),),
            expected_result="one node can reach all volumes, once the pod uses the copies",
            remedy=RemedyKind.MOVE_POD,
        ).with_check(
            checks.get("pvc", "-n", evidence.pod.namespace, look_for="their sizes and classes")
        )


# The fixes for a volume that another pod or another node holds.

_INTERRUPTS: Final = Row(Label.HARM, "stopping a pod interrupts its work")


_ONE_REPLICA: Final = ManualStep(
    "Run one replica, or give each its own claim with a StatefulSet's volumeClaimTemplates",
    expected_result="no two pods need the same volume",
    remedy=RemedyKind.FEWER_REPLICAS,
)


def _one_replica_step(evidence: Evidence) -> ManualStep:
    step = _ONE_REPLICA.with_check(_claim_users_check(evidence))
    return with_scale_command(step, evidence.template_owner, 1, evidence.snapshot)


def _with_stop(step: ManualStep, users: Sequence[str], evidence: Evidence) -> ManualStep:
    """Return the step with a command that stops the pods in `users`, which hold a volume.

    The step stays as it is if that would stop the Pending pod's own workload.
    """
    pods = look_up_pods(users, evidence)
    if not pods or evidence.own_workload in map(evidence.workload_of, pods):
        return step
    return with_stop_command(step, pods, evidence.snapshot)


class VolumeElsewhereProposer(ClaimProposer):
    """The fixes for a ReadWriteOnce volume that is attached to another node than the pod's.

    They depend on the `Relation` of the pods that use the volume there: those may be replicas of
    the pod, belong to its old revision, or be unrelated.
    """

    diagnosis: VolumeElsewhere

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose a pod affinity to the unrelated workload that uses the volume.

        Pods on one node can share a ReadWriteOnce volume. The pod also gets the tolerations that it
        needs for that node.
        """
        diagnosis = self.diagnosis
        node = evidence.cluster.nodes.get(diagnosis.node)
        is_related = diagnosis.relation(evidence) is not Relation.UNRELATED
        if node is None or diagnosis.users_are_terminating(evidence) or is_related:
            return
        user = diagnosis.pods(evidence)[0]
        owner = template_owner(user, evidence.snapshot)
        labels = owner.selector.match_labels if owner and owner.selector else user.labels
        taints = untolerated_taints(permanent_taints(node.node), evidence.pod.spec.tolerations)
        if labels:
            run_beside = RunBeside(tuple(sorted(labels.items())), evidence.workload_of(user))
            yield run_beside, *map(AddToleration, taints)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        relation = diagnosis.relation(evidence)
        if diagnosis.node_is_down(evidence):
            step = ManualStep(
                f"Make sure that {diagnosis.node} is switched off, then taint it as out of service",
                (Row(Label.HARM, "if the node still runs, that can corrupt the data"),),
                expected_result="its volumes are detached",
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            ).with_check(
                checks.manifest(
                    "lease", f"kube-node-lease/{diagnosis.node}", "a renewTime that stays old"
                )
            )
            yield with_out_of_service(step, diagnosis.node)
        elif diagnosis.users_are_terminating(evidence):
            # All pods that use the volume are terminating or gone.
            yield advise_waiting("Wait until the volume is detached")
        elif relation is Relation.REPLICA:
            yield _one_replica_step(evidence)
        elif relation is Relation.UNRELATED or not self._rollout_is_simulated(evidence):
            step = ManualStep(
                f"Stop {pod_names(diagnosis.users, evidence)} first",
                (_INTERRUPTS,),
                expected_result="the volume is detached, and this pod can start",
                remedy=RemedyKind.STOP_OTHER,
            ).with_check(
                checks.manifest("pod", diagnosis.users[0], "its owner, which would start it again")
            )
            yield _with_stop(step, diagnosis.users, evidence)
        if not diagnosis.users_are_terminating(evidence) and relation is not Relation.OLD_REVISION:
            yield ManualStep(
                "Copy the data to a ReadWriteMany volume, and use that",
                expected_result="pods on several nodes can share it",
                remedy=RemedyKind.RELAX_RULE,
            ).with_check(checks.storage_drivers("a class for shared files, such as NFS"))

    def _rollout_is_simulated(self, evidence: Evidence) -> bool:
        """Return whether the pod has a node, and belongs to a workload with a simulated rollout."""
        pod = evidence.pod
        return bool(pod.spec.node_name) and rollable_owner(pod, evidence.snapshot) is not None


def volume_in_use_steps(diagnosis: VolumeInUse, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a claim or a disk that only one pod may use, and another pod has."""
    if evidence.situation not in (Situation.FULL_NOW, Situation.PLACEMENT_EXCLUDES_ALL):
        return
    if diagnosis.is_used_by_replica(evidence):  # another replica of the same workload has it
        yield _one_replica_step(evidence)
    else:
        step = ManualStep(
            "Give the pod a volume of its own, "
            f"or stop {pod_names(diagnosis.users, evidence)} if it is no longer needed",
            (_INTERRUPTS,),
            expected_result="no two pods need the same volume",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(_claim_users_check(evidence))
        yield _with_stop(step, diagnosis.users, evidence)


def _claim_users_check(evidence: Evidence) -> Check:
    return checks.claim_users(evidence.pod.namespace, "all pods that use that volume")


# The fixes for nodes that lack the driver, the storage or a free attachment for a volume.


class CapacityNotPublishedProposer(ClaimProposer):
    """The fixes for a CSI driver that sets storageCapacity, but has no CSIStorageCapacity."""

    diagnosis: CapacityNotPublished

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        # The driver is at fault, so looking at it comes before the edit that works around it.
        yield ManualStep(
            f"Check that the provisioner of {self.diagnosis.driver} runs with --enable-capacity, "
            "and read its log",
            makes_change=False,
            repairs_cause=True,
        ).with_check(
            checks.columns(
                "deployments,statefulsets,daemonsets",
                checks.ALL_NAMESPACES_FLAG,
                ARGS=".spec.template.spec.containers[*].args",
                look_for="that option among the provisioner's",
            )
        )
        edit = IgnoreStorageCapacity(self.diagnosis.driver)
        yield ManualStep(
            capitalized(edit.message),
            (Row(Label.HARM, "the scheduler may then choose a node whose disks are full"),),
            edit.command,
            edits=(edit,),
            expected_result="the scheduler no longer checks the free storage",
            remedy=RemedyKind.RELAX_RULE,
        )


def driver_not_on_node_steps(
    diagnosis: DriverNotOnNode, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to run the CSI driver on the node with the fewest objections to the pod."""
    causes_by_node = evidence.causes.by_node
    nodes_without_driver = decisive_volume_problems(evidence, DriverNotInstalled)
    node = min(nodes_without_driver, key=lambda name: len(causes_by_node[name]))
    driver = diagnosis.drivers[0]
    yield ManualStep(
        f"Get the pod of {driver} running on {node}",
        (Row(Label.NOTE, "its DaemonSet must select the node and tolerate its taints"),),
        confirm_command=kubectl("describe", "csinode", node),
        look_for=f"{driver} among its drivers",
        expected_result="that node can mount the volume",
    )


def storage_full_steps(diagnosis: StorageFull, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to add storage to the node that has most left, or to ask for less."""
    shortfall = show_bytes(diagnosis.wanted_bytes - diagnosis.largest_bytes)
    yield ManualStep(
        f"Give {diagnosis.node} at least {shortfall} more storage of class "
        f"{diagnosis.storage_class}, by adding a disk or removing unused volumes",
        (REMOVAL_LOSES_DATA,),
        expected_result=CLAIM_GETS_VOLUME,
        remedy=RemedyKind.RAISE_LIMIT,
    ).with_check(checks.get("pv", look_for="Released volumes of that class"))
    if diagnosis.largest_bytes:  # a smaller volume would still fit
        size = show_bytes(diagnosis.largest_bytes)
        action = f"Recreate the claim with {size}, if that is enough"
        diff = field_diff(
            f"PersistentVolumeClaim {evidence.relative_name(diagnosis.claim)}",
            "spec.resources.requests.storage",
            format_exact(STORAGE, diagnosis.wanted_bytes),
            format_exact(STORAGE, diagnosis.largest_bytes),
        )
        yield ManualStep(
            action,
            (NO_DATA_YET,),
            expected_result=CLAIM_GETS_VOLUME,
            remedy=RemedyKind.REQUEST_MUCH_LOWER,
            diff=diff,
        )


def volume_limit_steps(diagnosis: VolumeLimit, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a pod whose volumes would exceed a node's limit of attachments."""
    if diagnosis.needed > diagnosis.limit:  # the pod would not even fit an empty node
        yield ManualStep(
            f"Use at most {format_count(diagnosis.limit, 'volume')} in the pod, "
            "or add a node of a type that attaches more",
            expected_result="a node can attach all its volumes",
            remedy=RemedyKind.REQUEST_MUCH_LOWER,
        ).with_check(
            checks.columns(
                "csinodes",
                LIMITS=".spec.drivers[*].allocatable.count",
                look_for="a node with a higher limit",
            )
        )
    elif diagnosis.unused:
        action = f"Find out why unused volumes stay attached to {diagnosis.node}"
        look_for = "volumes on that node that no pod uses"
        step = reading_step(action, kubectl("get", "volumeattachments"), look_for=look_for)
        yield replace(step, repairs_cause=True)
