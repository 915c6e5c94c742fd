"""The base class and the shared clauses of the diagnoses for nodes that lack a resource.

These diagnoses answer with a *headline* such as "all 3 nodes have too little free cpu, and pool
general is at its maximum size", followed by labelled rows with the numbers. They read
`evidence.shortage`. Its `nodes` are those that the pod may use but that lack room, and its
`other_rejection_groups` are groups of usable nodes that reject the pod for another reason, such as
a cordon.
"""

from collections.abc import Iterable, Iterator

from kschedx.base.words import format_all_nodes, inflect, join_few_names
from kschedx.diagnosis.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.storage.claims import VolumeLocation
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes, node_rows, rejection_rows
from kschedx.diagnosis.rejections.predicates import describe_obstacle
from kschedx.diagnosis.resources.rows import room_rows
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.replay.engine.causes.claims import VolumeInOtherZone, VolumeOutOfReach
from kschedx.rows.row import Label, Row


def shortage_of(evidence: Evidence) -> Shortage:
    """Return what the nodes lack. Call it only for a pod with a capacity diagnosis."""
    assert evidence.shortage is not None
    return evidence.shortage


def describe_nodes_without_room(evidence: Evidence, singular: str, plural: str) -> str:
    """Say which nodes lack room, such as "all 3 nodes are too small".

    `singular` and `plural` are the predicate for one node and for several, such as "is too small"
    and "are too small".
    """
    shortage = shortage_of(evidence)
    count = len(shortage.nodes)
    predicate = inflect(count, singular, plural)
    if others := shortage.other_rejection_groups:
        why = describe_obstacle(others, evidence) if _headline_covers_other_nodes(evidence) else ""
        nodes = name_or_count_nodes(shortage.nodes, evidence)
        if why:
            return (
                f"{nodes} {predicate}, and {name_or_count_nodes(others[0].nodes, evidence)} {why}"
            )
        other_count = sum(len(group.nodes) for group in others)
        other_nodes = inflect(other_count, others[0].nodes[0], "the others")
        return f"{nodes} {predicate}, and it cannot use {other_nodes}"
    # `node_scope_text` has words such as " of pool general" if the pod may not use all nodes.
    if evidence.node_scope_text and count == 1:
        has_volume_limit = any(
            group.stage is FunnelStage.VOLUMES for group in evidence.funnel.groups
        )
        scope = " that it may use with its volume" if has_volume_limit else evidence.node_scope_text
        return f"{shortage.nodes[0]}, the only node{scope}, {predicate}"
    if evidence.node_scope_text:
        return f"the nodes{evidence.node_scope_text} {predicate}"
    return f"{format_all_nodes(count)} {predicate}"


def _headline_covers_other_nodes(evidence: Evidence) -> bool:
    """Return whether the headline says why the pod cannot use the nodes that do not lack room.

    It does so only if that takes few words, and there is no autoscaler to report on.
    """
    return evidence.scale_up is None and bool(
        describe_obstacle(shortage_of(evidence).other_rejection_groups, evidence)
    )


def describe_shortage(shortage: Shortage, evidence: Evidence) -> str:
    """Return what the nodes lack, such as "too little free cpu" or "no free pod slot"."""
    if shortage.short_on_all_nodes == (PODS,):
        return "no free pod slot"
    names = shortage.short_on_all_nodes or shortage.resources
    if shortage.short_on_all_nodes and is_extended_resource(shortage.resource):
        # Name only the GPUs, for example: the pods that hold them also hold the cpu.
        names = (shortage.resource,)
    nouns = ["pod slots" if name == PODS else evidence.display_unit(name).noun for name in names]
    are_countable = all(name == PODS or evidence.display_unit(name).is_gpu for name in names)
    few = "few" if are_countable else "little"
    # If no resource is short on every node, each node lacks one or another.
    conjunction = "and" if shortage.short_on_all_nodes else "or"
    return f"too {few} free {join_few_names(nouns, conjunction)}"


def describe_lacking_nodes(evidence: Evidence) -> str:
    """Say which nodes lack what, such as "all 3 nodes have too little free cpu"."""
    lack = describe_shortage(shortage_of(evidence), evidence)
    return describe_nodes_without_room(evidence, f"has {lack}", f"have {lack}")


class LacksRoom(Diagnosis):
    """Base class of the diagnoses for nodes that have too little of a resource."""

    resource: str
    """The resource that is short, or "pods" for pod slots."""

    def describe_lack(self, evidence: Evidence) -> str:
        """Return the headline's first clause, such as "all 3 nodes have too little free cpu"."""
        raise NotImplementedError

    def reason(self, evidence: Evidence) -> str:
        lack = self.describe_lack(evidence)
        scale_up = evidence.scale_up
        if scale_up is not None and scale_up.adds:
            if scale_up.has_node_registered:
                return f"{lack}, but a new node has joined and is still starting"
            return f"{lack}, but {scale_up.autoscaler} {scale_up.verb} a node"
        refusal = self.why_no_new_node(evidence)
        if not refusal:
            return lack
        # With `other_rejection_groups`, `describe_lack` has two clauses already, so use a shorter
        # one.
        if shortage_of(evidence).other_rejection_groups:
            return f"no usable node has room for it, and {refusal}"
        return f"{lack}, and {refusal}"

    def why_no_new_node(self, evidence: Evidence) -> str:
        """Return a clause on why the autoscaler adds no node; empty if that is not the problem."""
        scale_up = evidence.scale_up
        # The autoscaler's own event may blame a `taint_text`, or an `unmet_requirements_text`:
        # requirements of the pod that no node group meets. Both are words, and empty if the event
        # does not say so.
        if scale_up is not None and scale_up.event is not None and scale_up.event.taint_text:
            return f"{scale_up.autoscaler} adds no node because of {scale_up.event.taint_text}"
        if (
            scale_up is not None
            and scale_up.event is not None
            and scale_up.event.unmet_requirements_text
        ):
            return f"no autoscaled {scale_up.group_noun} suits it"
        return refusal_clause(evidence)

    def autoscaler_clause(self, evidence: Evidence) -> str:
        return ""  # `reason` already says what the autoscaler does

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.resource_rows(evidence)
        yield from _volume_rows(evidence)
        shortage = shortage_of(evidence)
        # These nodes are explained already, so `node_rows` is only about the remaining ones.
        covered = (
            evidence.funnel.remaining_nodes
            if _headline_covers_other_nodes(evidence)
            else shortage.nodes
        )
        yield from node_rows(evidence, covered)
        if len(evidence.remaining_groups) > 1:
            # The nodes have different causes. Without any Nodes row, the investigation would add
            # its `common_rows`, which would repeat the headline. So yield these, but for --details.
            yield from (row.as_detail() for row in rejection_rows(covered, evidence))
        if (owner := evidence.template_owner) is not None and owner.paused:
            name = f"{owner.kind} {owner.name}"
            yield Row(Label.WHY, f"{name} is paused, so it rolls out no change until it is resumed")

    def resource_rows(self, evidence: Evidence) -> Iterable[Row]:
        """Return the rows on what the pod requests, and what the nodes have."""
        return room_rows(evidence)

    def short_resource(self, evidence: Evidence) -> tuple[str, str] | None:
        shortage = shortage_of(evidence)
        # List no users for pod slots, for nodes that are too small anyway, or if there is only one.
        if (
            self.resource == PODS
            or shortage.are_nodes_too_small
            or _has_one_user(shortage, evidence)
        ):
            return None
        return shortage.closest_node, self.resource


def _volume_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield where the pod must run because of a volume, if a node cannot reach that volume."""
    causes: list[VolumeOutOfReach | VolumeInOtherZone] = [
        *evidence.causes.distinct_causes(VolumeOutOfReach),
        *evidence.causes.distinct_causes(VolumeInOtherZone),
    ]
    if causes:
        place = VolumeLocation.of(causes[0], evidence.snapshot)
        yield Row(Label.NEEDS, f"to run {place}, where its volume is")


def _has_one_user(shortage: Shortage, evidence: Evidence) -> bool:
    """Return whether the only node that lacks room has a single pod that uses the resource."""
    if len(shortage.nodes) > 1 or evidence.cluster.nominated_pods.get(shortage.closest_node):
        return False
    pods = evidence.cluster.nodes[shortage.closest_node].pods
    return sum(bool(pod.requests.get(shortage.resource)) for pod in pods) == 1
