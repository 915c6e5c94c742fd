"""The fixes for a volume that the pod cannot use on the nodes that suit it."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.commands.stopping import with_replicas, with_stop
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import RecreateClaim
from kschedx.advice.edits.corrections import CorrectVolumeNode, volume_affinity_diff
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.placement import AddToleration, RunBeside
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting, with_out_of_service
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import (
    NO_DATA_YET,
    REMOVAL_LOSES_DATA,
    ClaimProposer,
    start_empty,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import pods_named
from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.explain.diagnoses.storage.claims import (
    GETS_VOLUME,
    decisive_volume_problems,
    other_groups,
    out_of_reach,
)
from kschedx.diagnosis.explain.diagnoses.storage.confined import VolumeInZone, VolumeOnNode, is_down
from kschedx.diagnosis.explain.diagnoses.storage.in_use import (
    Relation,
    VolumeElsewhere,
    VolumeInUse,
    pod_names,
)
from kschedx.diagnosis.explain.diagnoses.storage.limits import (
    CapacityNotPublished,
    DriverNotOnNode,
    StorageFull,
    VolumeLimit,
)
from kschedx.diagnosis.explain.diagnoses.storage.unreachable import (
    ClaimTiedToNode,
    VolumeLabelConflict,
    VolumeNodeGone,
    VolumesApart,
    VolumeUnreachable,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import STORAGE, format_exact, show_bytes
from kschedx.model.cluster.dead_nodes import dead_zones
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.ownership import rollable_owner, template_owner
from kschedx.model.cluster.placement import HOSTNAME, ZONE, untolerated_taints
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.replay.engine.causes.room import DriverNotInstalled, InsufficientResource

# The fixes for a pod that its volume confines to a node or a zone which rejects it.


def _repair_step(nodes: Sequence[str]) -> ManualStep:
    return ManualStep(
        f"Repair {join_names(nodes, 'or')}",
        confirm=kubectl("describe", "node", nodes[0]),
        look_for="its failing conditions and its events",
        result="the pod can run there, with its data",
        remedy=RemedyKind.OPEN_NODE,
    )


def volume_in_zone_steps(found: VolumeInZone, evidence: Evidence) -> Iterator[ManualStep]:
    """Advise a repair if the zone is dead, as no new node would join there."""
    nodes = evidence.snapshot.all(Node)
    there = sorted(evidence.cluster.nodes.keys() - out_of_reach(evidence))
    if all(nodes[name].labels.get(ZONE) in dead_zones(nodes) for name in there):
        yield _repair_step(there)


class VolumeOnNodeProposer(Proposer):
    diagnosis: VolumeOnNode

    useless = (AddNode,)

    def allows(self, edits: Edits) -> bool:
        """Veto recreating a used claim, so that no warning contradicts the last resort."""
        loses_data = any(isinstance(edit, RecreateClaim) and not edit.unused for edit in edits)
        return super().allows(edits) and not (loses_data and self.diagnosis.last_resort)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        for group in other_groups(evidence, out_of_reach(evidence)):
            node = group.nodes[0]
            cause = group.cause
            if is_down(group):
                yield _repair_step(group.nodes[:1])
            elif isinstance(cause, InsufficientResource) and group.stage is FunnelStage.CAPACITY:
                missing = evidence.unit(cause.resource).amount(cause.short_by(), needed=True)
                action = f"Enlarge {node} by {missing}, and keep its disk"
                yield ManualStep(
                    action, result="that node has room for the pod", remedy=RemedyKind.NEW_POOL
                ).with_check(checks.node_pods(node, "the pods that its restart interrupts"))

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        found = self.diagnosis
        if not found.last_resort or any(isinstance(edit, RecreateClaim) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        if not any(map(is_down, other_groups(evidence, out_of_reach(evidence)))):
            name = evidence.name(found.claim)
            yield ManualStep(
                f"Copy the data of claim {name} to a volume on a usable node, "
                "and recreate the claim for that volume",
                result="the pod can run there, with its data",
                remedy=RemedyKind.MOVE_POD,
            ).with_check(
                checks.manifest("pv", found.volume, "the path of the data, and the reclaim policy")
            )
        late = "use a StorageClass with WaitForFirstConsumer, or this can happen again"
        notes = [Row(Label.NOTE, late, is_detail=True)] if found.immediate_class(evidence) else []
        yield start_empty(found.claim, evidence, *notes)


# The fixes for a volume that no node can reach.


class ClaimTiedToNodeProposer(ClaimProposer):
    diagnosis: ClaimTiedToNode

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.node_exists:
            step = self.claim_events_step("Find out why the claim's volume has not been created")
            yield replace(step, is_guess=True)


class VolumeNodeGoneProposer(ClaimProposer):
    diagnosis: VolumeNodeGone

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        found = self.diagnosis
        if found.may_be_misnamed(evidence) and (
            meant := likely_intended_node(found.nodes[0], evidence.cluster)
        ):
            yield (CorrectVolumeNode(found.volume, found.nodes[0], meant),)

    def allows(self, edits: Edits) -> bool:
        return isinstance(edits[0], CorrectVolumeNode)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        names = join_few_names(found.nodes, "or")
        result = "the pod can reach its volume"
        if found.may_be_misnamed(evidence):
            meant = likely_intended_node(found.nodes[0], evidence.cluster)
            node = meant or "a real node"
            yield ManualStep(
                f"Recreate PersistentVolume {found.volume} and its claim "
                f"with {node} in the "
                "node affinity, if the name is wrong",
                (Row(Label.NOTE, "the volume's path must exist on that node"),),
                confirm=kubectl("get", "nodes"),
                look_for="the node that has the disk",
                diff=volume_affinity_diff(found.volume, found.nodes, meant or "REAL_NODE"),
                edits=next(self.edits(evidence), ()),
                result=result,
                remedy=RemedyKind.CORRECT_VALUE,
            )
            action = f"Join {names} to the cluster under that name, if it is a real machine"
            yield ManualStep(action, result=result, remedy=RemedyKind.ADD_MACHINES).with_check(
                checks.node_history(found.nodes[0])
            )
            return
        yield ManualStep(
            f"Bring {names} back under the same name, if its disk still exists",
            (Row(Label.NOTE, "a new node does not help, as it lacks that disk"),),
            result=result,
            remedy=RemedyKind.OPEN_NODE,
        ).with_check(checks.node_history(found.nodes[0]))
        yield replace(start_empty(found.claim, evidence), repairs_cause=True)  # the node is gone


class VolumeUnreachableProposer(ClaimProposer):
    diagnosis: VolumeUnreachable

    def allows(self, edits: Edits) -> bool:
        return (self.diagnosis.place.is_zone and not self.diagnosis.unlabelled) or super().allows(
            edits
        )

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        if found.unlabelled and found.label != HOSTNAME:
            yield reading_step(
                f"Check that the storage driver runs on {join_few_names(found.unlabelled)}",
                kubectl("describe", "csinode", found.unlabelled[0]),
                look_for="the driver, which sets the label when it registers",
            )
        elif not found.is_empty_zone(evidence):
            yield ManualStep(
                f"Recreate PersistentVolume {found.volume} for the same disk, "
                "if its node affinity "
                "is wrong",
                (
                    Row(
                        Label.HARM,
                        "the data is lost, unless you first set its reclaim policy to Retain",
                    ),
                ),
                confirm=kubectl("describe", "pv", found.volume),
                look_for="its node affinity and its reclaim policy",
                diff=volume_affinity_diff(found.volume, found.values, "RIGHT_VALUE")
                if found.values
                else None,
                result="a node can reach the volume",
                remedy=RemedyKind.RELAX_RULE,
            )


def volume_label_conflict_steps(
    found: VolumeLabelConflict, evidence: Evidence
) -> Iterator[ManualStep]:
    yield ManualStep(
        f"Remove the zone label from volume {found.volume}, if the disk is {found.affinity}",
        result="only its node affinity decides where the pod runs",
        look_for="where the disk is",
        command=kubectl("label", "pv", found.volume, f"{found.label}-"),
        confirm=kubectl("describe", "pv", found.volume),
        remedy=RemedyKind.CORRECT_VALUE,
    )


class VolumesApartProposer(Proposer):
    diagnosis: VolumesApart

    useless = (AddNode,)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        place = max(found.places, key=found.places.count)
        pairs = zip(found.claims, found.places, strict=True)
        others = [evidence.name(claim) for claim, claim_place in pairs if claim_place != place]
        claims = noun_and_names("claim", others)
        yield ManualStep(
            (
                f"Copy the data of {claims} to "
                f"{inflect(len(others), 'a new volume', 'new volumes')} "
                f"{place}"
            ),
            (
                Row(
                    Label.NOTE,
                    "a class with WaitForFirstConsumer keeps a pod's new volumes together",
                ),
            ),
            result="one node can reach all volumes, once the pod uses the copies",
            remedy=RemedyKind.MOVE_POD,
        ).with_check(
            checks.get("pvc", "-n", evidence.pod.namespace, look_for="their sizes and classes")
        )


# The fixes for a volume that another pod or another node holds.

_INTERRUPTS: Final = Row(Label.HARM, "stopping a pod interrupts its work")


_ONE_REPLICA: Final = ManualStep(
    "Run one replica, or give each its own claim with a StatefulSet's volumeClaimTemplates",
    result="no two pods need the same volume",
    remedy=RemedyKind.FEWER_REPLICAS,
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


class VolumeElsewhereProposer(ClaimProposer):
    diagnosis: VolumeElsewhere

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose to run the pod beside the other workload, with the tolerations for its node."""
        found = self.diagnosis
        node = evidence.cluster.nodes.get(found.node)
        is_related = found.relation(evidence) is not Relation.UNRELATED
        if node is None or found.leaving(evidence) or is_related:
            return
        user = found.pods(evidence)[0]
        owner = template_owner(user, evidence.snapshot)
        labels = owner.selector.match_labels if owner and owner.selector else user.labels
        taints = untolerated_taints(permanent_taints(node.node), evidence.pod.spec.tolerations)
        if labels:
            beside = RunBeside(tuple(sorted(labels.items())), evidence.workload_of(user))
            yield beside, *map(AddToleration, taints)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        relation = found.relation(evidence)
        if found.node_is_down(evidence):
            step = ManualStep(
                f"Make sure that {found.node} is switched off, then taint it as out of service",
                (Row(Label.HARM, "if the node still runs, that can corrupt the data"),),
                result="its volumes are detached",
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            ).with_check(
                checks.manifest(
                    "lease", f"kube-node-lease/{found.node}", "a renewTime that stays old"
                )
            )
            yield with_out_of_service(step, found.node)
        elif found.leaving(evidence):
            yield advise_waiting("Wait until the volume is detached")
        elif relation is Relation.REPLICA:
            yield _one_replica_step(evidence)
        elif relation is Relation.UNRELATED or not self._rollout_is_simulated(evidence):
            step = ManualStep(
                f"Stop {pod_names(found.users, evidence)} first",
                (_INTERRUPTS,),
                result="the volume is detached, and this pod can start",
                remedy=RemedyKind.STOP_OTHER,
            ).with_check(
                checks.manifest("pod", found.users[0], "its owner, which would start it again")
            )
            yield _with_stop(step, found.users, evidence)
        if not found.leaving(evidence) and relation is not Relation.OLD_REVISION:
            yield ManualStep(
                "Copy the data to a ReadWriteMany volume, and use that",
                result="pods on several nodes can share it",
                remedy=RemedyKind.RELAX_RULE,
            ).with_check(checks.storage_drivers("a class for shared files, such as NFS"))

    def _rollout_is_simulated(self, evidence: Evidence) -> bool:
        pod = evidence.pod
        return bool(pod.spec.node_name) and rollable_owner(pod, evidence.snapshot) is not None


def volume_in_use_steps(found: VolumeInUse, evidence: Evidence) -> Iterator[ManualStep]:
    if evidence.situation not in (Situation.FULL_NOW, Situation.PLACEMENT_EXCLUDES_ALL):
        return
    if found.has_twin(evidence):
        yield _one_replica_step(evidence)
    else:
        step = ManualStep(
            (
                "Give the pod a volume of its own, "
                f"or stop {pod_names(found.users, evidence)} if it is no longer needed"
            ),
            (_INTERRUPTS,),
            result="no two pods need the same volume",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(_users(evidence))
        yield _with_stop(step, found.users, evidence)


def _users(evidence: Evidence) -> Check:
    return checks.claim_users(evidence.pod.namespace, "all pods that use that volume")


# The fixes for nodes that lack the driver, the storage or a free attachment for a volume.


class CapacityNotPublishedProposer(ClaimProposer):
    diagnosis: CapacityNotPublished

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield reading_step(
            f"Check that the provisioner of {self.diagnosis.driver} runs with --enable-capacity, "
            "and read its log"
        ).with_check(
            checks.columns(
                "deployments,statefulsets,daemonsets",
                checks.EVERYWHERE,
                ARGS=".spec.template.spec.containers[*].args",
                look_for="that option among the provisioner's",
            )
        )
        yield ManualStep(
            f"Set storageCapacity to false in CSIDriver {self.diagnosis.driver}",
            (Row(Label.HARM, "the scheduler may then choose a node whose disks are full"),),
            kubectl(
                "patch",
                "csidriver",
                self.diagnosis.driver,
                "-p",
                '{"spec":{"storageCapacity":false}}',
            ),
            result="the scheduler no longer checks the free storage",
            remedy=RemedyKind.RELAX_RULE,
        )


def driver_not_on_node_steps(found: DriverNotOnNode, evidence: Evidence) -> Iterator[ManualStep]:
    causes = evidence.causes.by_node
    node = min(
        decisive_volume_problems(evidence, DriverNotInstalled), key=lambda name: len(causes[name])
    )
    yield ManualStep(
        f"Get the pod of {found.drivers[0]} running on {node}",
        (Row(Label.NOTE, "its DaemonSet must select the node and tolerate its taints"),),
        confirm=kubectl("describe", "csinode", node),
        look_for=f"{found.drivers[0]} among its drivers",
        result="that node can mount the volume",
    )


def storage_full_steps(found: StorageFull, evidence: Evidence) -> Iterator[ManualStep]:
    missing = show_bytes(found.wanted_bytes - found.largest_bytes)
    yield ManualStep(
        (
            f"Give {found.node} at least {missing} more storage of class "
            f"{found.storage_class}, "
            "by adding a disk or removing unused volumes"
        ),
        (REMOVAL_LOSES_DATA,),
        result=GETS_VOLUME,
        remedy=RemedyKind.RAISE_LIMIT,
    ).with_check(checks.get("pv", look_for="Released volumes of that class"))
    if found.largest_bytes:
        size = show_bytes(found.largest_bytes)
        action = f"Recreate the claim with {size}, if that is enough"
        diff = field_diff(
            f"PersistentVolumeClaim {evidence.name(found.claim)}",
            "spec.resources.requests.storage",
            format_exact(STORAGE, found.wanted_bytes),
            format_exact(STORAGE, found.largest_bytes),
        )
        yield ManualStep(
            action,
            (NO_DATA_YET,),
            result=GETS_VOLUME,
            remedy=RemedyKind.REQUEST_MUCH_LOWER,
            diff=diff,
        )


def volume_limit_steps(found: VolumeLimit, evidence: Evidence) -> Iterator[ManualStep]:
    if found.needed > found.limit:
        yield ManualStep(
            (
                f"Use at most {format_count(found.limit, 'volume')} in the pod, "
                "or add a node of a type that attaches more"
            ),
            result="a node can attach all its volumes",
            remedy=RemedyKind.REQUEST_MUCH_LOWER,
        ).with_check(
            checks.columns(
                "csinodes",
                LIMITS=".spec.drivers[*].allocatable.count",
                look_for="a node with a higher limit",
            )
        )
    elif found.unused:
        action = f"Find out why unused volumes stay attached to {found.node}"
        look_for = "volumes on that node that no pod uses"
        step = reading_step(action, kubectl("get", "volumeattachments"), look_for=look_for)
        yield replace(step, repairs_cause=True)
