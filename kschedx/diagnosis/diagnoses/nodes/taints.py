"""Diagnoses for a pod that permanent taints keep off the nodes that would otherwise suit it.

For example, the pod selects the GPU pool but does not tolerate its taint. Temporary taints, such as
not-ready, are covered by `unavailable.py`.

`evidence` holds the result of replaying the scheduler for the pod. `evidence.funnel` groups the
nodes by the main cause for which each rejects the pod: `remaining_groups` has the nodes that come
closest, and `excluded_groups` those that fail an earlier check, such as the nodeSelector. Each
`recognize` returns None unless its diagnosis applies.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.nodes.labels import rule_row
from kschedx.diagnosis.diagnoses.nodes.state import describe_usable_nodes
from kschedx.diagnosis.diagnoses.scheduler.other_schedulers import unsupported_by_fargate
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.meant_values import MeantTaint, MeantValue
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.rejections.node_rows import excluded_rows, name_or_count_nodes
from kschedx.diagnosis.rejections.predicates import describe_requirement
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.resources.rows import needs_row
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.cluster.nodes.node_kinds import is_openshift
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.ecosystem.node_kinds import FARGATE_RESTRICTIONS
from kschedx.model.ecosystem.taints import CONTROL_PLANE, FARGATE, FARGATE_OPT_OUT, purpose_of
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.placement import (
    FailedRequirement,
    NodeAffinityMismatch,
    UntoleratedTaint,
)
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.traces import AlikeNodes
from kschedx.rows.row import Label, Row

_MAX_TAINT_ROWS: Final = 3
_EMPTY_VALUE: Final = '""'
"""How a message shows an empty value or effect."""


def tainted_nodes(evidence: Evidence) -> dict[Taint, list[NodeView]]:
    """Map each taint that the pod does not tolerate to the nodes that have it."""
    traces = evidence.attempt.grouped_traces
    nodes = evidence.cluster.nodes
    groups_by_taint: dict[Taint, list[AlikeNodes]] = {}
    for group in traces.alike:
        for cause in group.first_trace.causes:
            if isinstance(cause, UntoleratedTaint):
                groups_by_taint.setdefault(Taint(cause.key, cause.value, cause.effect), []).append(
                    group
                )
    return {
        taint: [nodes[name] for name in traces.nodes_in(groups)]
        for taint, groups in groups_by_taint.items()
    }


def blocking_taint_groups(evidence: Evidence) -> list[tuple[Taint, RejectionGroup]]:
    """Return the taints that keep the pod off otherwise suitable nodes, as (taint, nodes) pairs.

    The list is empty unless every such node has a permanent taint. Taints that reserve nodes, such
    as the control-plane taint, come last.
    """
    pairs = [
        (Taint(group.cause.key, group.cause.value, group.cause.effect), group)
        for group in evidence.remaining_groups
        if group.stage is FunnelStage.TAINTS and isinstance(group.cause, UntoleratedTaint)
    ]
    return sorted(pairs, key=lambda pair: bool(_reserved_for(pair[0])))


def _reserved_for(taint: Taint) -> str:
    """Return for whom a well-known taint reserves a node, such as "system pods"; or ""."""
    purpose = purpose_of(taint.key, taint.value)
    return purpose.reserved_for if purpose is not None else ""


def _taint_rows(evidence: Evidence, after_nodes: str = "") -> Iterator[Row]:
    """Yield the taints with their nodes and their purpose, and a toleration that almost matches.

    `after_nodes` is a clause to put after the nodes, such as ", which it selects by pool=gpu".
    """
    taint_groups = blocking_taint_groups(evidence)
    for taint, group in taint_groups[:_MAX_TAINT_ROWS]:
        nodes = name_or_count_nodes(group.nodes, evidence)
        name = f"taint {taint}" if _has_one_taint(group) else f"taints with the key {taint.key}"
        suffix = f"{after_nodes}{_purpose_suffix(taint, group)}"
        # For one ordinary taint on one node, the headline has already said all but the effect.
        is_single = len(taint_groups) == len(group.nodes) == 1 and taint.key not in CONTROL_PLANE
        repeats_headline = is_single and _has_one_taint(group) and not suffix
        yield Row(Label.FOUND, f"{name} on {nodes}{suffix}", is_detail=repeats_headline)
    if rest := sum(len(group.nodes) for _, group in taint_groups[_MAX_TAINT_ROWS:]):
        yield Row(Label.FOUND, f"other taints on {format_count(rest, 'more node')}")
    if miss := find_toleration_mismatch(evidence):
        _, explanation = miss
        yield Row(Label.WHY, explanation)


def _has_one_taint(group: RejectionGroup) -> bool:
    """Return whether all nodes of the group have the same taint, and not only the same key."""
    return len({cause.short_label() for cause in group.causes.values()}) == 1


def _purpose_suffix(taint: Taint, group: RejectionGroup) -> str:
    """Return words such as " (reserved for system pods)"; empty if they would add nothing."""
    purpose = purpose_of(taint.key, taint.value) if _has_one_taint(group) else None
    if purpose is None or taint.key in CONTROL_PLANE or purpose.kind == taint.value:
        return ""
    if purpose.reserved_for:
        return f" (reserved for {purpose.reserved_for})"
    return f" ({purpose.kind})"


def _describe_untolerated_taint(evidence: Evidence) -> str:
    """Return the object of the sentence "the nodes have ...". A single taint is named."""
    taint_groups = blocking_taint_groups(evidence)
    taint, group = taint_groups[0]
    if len(taint_groups) > 1 or not _has_one_taint(group):
        return "a taint that it does not tolerate"
    if taint.key in CONTROL_PLANE:
        return "the control-plane taint, which it does not tolerate"
    name = f"{taint.key}={taint.value}" if taint.value else taint.key
    return f"the taint {name}, which it does not tolerate"


def find_toleration_mismatch(
    evidence: Evidence,
) -> tuple[MeantTaint | MeantValue | None, str] | None:
    """Look for a toleration that almost matches a taint; return None if there is none.

    The result is (correction, explanation). The correction is a `MeantTaint` if the taint seems to
    be misspelt, and a `MeantValue` if the toleration does. It is None if the differing field is
    empty on one side, so that there is no word to replace.
    """
    for taint, _ in blocking_taint_groups(evidence):
        if taint_correction := MeantTaint.of(taint, evidence.pod.spec, evidence.cluster):
            right = taint_correction.right
            return taint_correction, f"it tolerates {right}, which is spelt differently"

    closest = next(near_tolerations(evidence), None)
    if closest is None:
        return None
    taint, index, field = closest
    toleration = evidence.pod.spec.tolerations[index]
    in_toleration = getattr(toleration, field)
    in_taint = getattr(taint, field)
    place = f"tolerations/{index}/(key|effect|value)"
    correction = MeantValue(f"toleration's {field}", in_toleration, in_taint, field_pattern=place)
    if field == "key":
        return correction, f"it tolerates {in_toleration}, not {in_taint}"
    explanation = (
        f"its toleration for {toleration.key} has the {field} {in_toleration or _EMPTY_VALUE}, "
        f"not {in_taint or _EMPTY_VALUE}"
    )
    if not in_toleration or not in_taint:
        return None, explanation
    return correction, explanation


def _toleration_typos(evidence: Evidence) -> Iterator[MeantValue]:
    """Yield the correction of a toleration that almost matches a taint, if there is one."""
    if miss := find_toleration_mismatch(evidence):
        correction, _ = miss
        if isinstance(correction, MeantValue):
            yield correction


def near_tolerations(evidence: Evidence) -> Iterator[tuple[Taint, int, str]]:
    """Yield (taint, index, field) for each toleration that almost matches a taint.

    `index` is the toleration's position in the pod. `field` is "key", "effect" or "value",
    whichever differs.
    """
    for taint, _ in blocking_taint_groups(evidence):
        for index, toleration in enumerate(evidence.pod.spec.tolerations):
            if toleration.key == taint.key:
                # The taint is not tolerated, so if the effect matches, the value must differ.
                has_other_effect = toleration.effect not in ("", taint.effect)
                yield taint, index, "effect" if has_other_effect else "value"
            elif likely_intended_name(toleration.key, [taint.key]):
                yield taint, index, "key"


class FargateOnly(Diagnosis):
    """All nodes are Fargate nodes, and no Fargate profile matched the pod when it was created.

    Fargate makes one node for each pod that a profile matches. Other pods cannot use these nodes.
    """

    code = "fargate-only"
    helps = (
        "Create a Fargate profile for the pod's namespace and labels, and then recreate the pod. "
        "Or add a node group."
    )
    fixed_reason = "there are only Fargate nodes, and it is not a Fargate pod"

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        taints = [taint for taint, _ in blocking_taint_groups(evidence)]
        if not taints or evidence.funnel.excluded_groups:
            return None
        return cls() if all((taint.key, taint.value) == FARGATE for taint in taints) else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if restriction := next(unsupported_by_fargate(evidence), ""):
            yield Row(
                Label.WHY, f"a profile would not help: {FARGATE_RESTRICTIONS[restriction].cause}"
            )
        elif opts_out_of_fargate(evidence.pod):
            yield Row(Label.WHY, f"it opts out with the annotation {': '.join(FARGATE_OPT_OUT)}")
        elif evidence.pod.metadata.uid:  # the pod exists, and is not only in a manifest
            text = "no Fargate profile matched when it was created, and a later one does not apply"
            yield Row(Label.WHY, text)

    def repair(self, evidence: Evidence) -> None:
        # A Fargate pod gets a node of its own, so the existing nodes can hide no second cause.
        return None


def opts_out_of_fargate(pod: Pod) -> bool:
    """Return whether the pod refuses to run on Fargate."""
    return FARGATE_OPT_OUT in pod.metadata.annotations.items()


class ControlPlaneOnly(Diagnosis):
    """The cluster has only control-plane nodes, whose taint keeps ordinary pods out.

    This is the state of a kubeadm cluster until a worker joins.
    """

    code = "control-plane-only"
    helps = "Join a worker. In a cluster with a single node, remove the taint."
    fixed_shared_reason = "the cluster has only control-plane nodes, which are tainted"

    nodes: tuple[str, ...]
    taint: str
    is_restored: bool = False
    """Whether the cluster puts a removed taint back, as OpenShift does."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.funnel.excluded_groups:
            return None
        taints = [taint for taint, _ in blocking_taint_groups(evidence)]
        if not taints or any(taint.key not in CONTROL_PLANE for taint in taints):
            return None
        return cls(evidence.funnel.remaining_nodes, str(taints[0]), is_openshift(evidence.snapshot))

    def reason(self, evidence: Evidence) -> str:
        if len(self.nodes) == 1:
            return f"the only node, {self.nodes[0]}, has the control-plane taint"
        return "there are only control-plane nodes, and their taint keeps it out"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        return _taint_rows(evidence)


_WANTS_DEVICES = "suitable devices"
"""The value of `SelectedNodesTainted.wanted` for a pod that claims devices through DRA."""


class SelectedNodesTainted(Diagnosis):
    """The pod needs nodes with a certain label, resource or device, but lacks their toleration.

    Selecting a node is not enough: the pod also needs a toleration for the node's taints.
    """

    code = "selected-nodes-tainted"
    helps = "Add the toleration that belongs to the selector."
    fixed_shared_reason = "it needs {wanted}, and does not tolerate the taint of those nodes"

    wanted: str
    """The label or the resource that the pod asks for, such as "pool=gpu"."""
    by_label: bool
    taints: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        taint_groups = blocking_taint_groups(evidence)
        if not taint_groups:
            return None
        taints = tuple(str(taint) for taint, _ in taint_groups)
        only_control_plane = all(taint.key in CONTROL_PLANE for taint, _ in taint_groups)
        # Find out what the other nodes lack. The last groups are those that pass the most checks.
        for group in reversed(evidence.funnel.excluded_groups):
            match group.cause:
                case InsufficientResource(resource=resource):
                    if resource in (CPU, MEMORY, EPHEMERAL_STORAGE) or only_control_plane:
                        # The other nodes should have this resource, so the taint is not to blame.
                        return None
                    return cls(resource, by_label=False, taints=taints)
                case cause if (
                    isinstance(cause, TOO_FEW_DEVICES.if_loaded) and not only_control_plane
                ):
                    return cls(_WANTS_DEVICES, by_label=False, taints=taints)
                # With several affinity terms (`alternatives`), no single rule is what it wants.
                case NodeAffinityMismatch(failed=(first_rule, *_), alternatives=0 | 1):
                    return cls(describe_requirement(first_rule), by_label=True, taints=taints)
        return None

    def reason(self, evidence: Evidence) -> str:
        nodes = evidence.funnel.remaining_nodes
        if not self.by_label:
            qualifier = f"with {self.wanted}"
        elif pools := evidence.target_pools.describe_nodes(nodes):
            qualifier = f"of {pools}"
        else:
            qualifier = "that it selects"
        subject = inflect(len(nodes), "the only node", "the nodes")
        verb = inflect(len(nodes), "has", "have")
        return f"{subject} {qualifier} {verb} {_describe_untolerated_taint(evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        after_nodes = ""
        if self.by_label:
            failed_rules: list[FailedRequirement] = []
            for group in reversed(evidence.funnel.excluded_groups):
                if isinstance(group.cause, NodeAffinityMismatch):
                    failed_rules.extend(group.cause.failed)
            yield rule_row(failed_rules[:1], evidence.pod.spec).as_detail()
            after_nodes = f", which it selects by {self.wanted}"
        elif self.wanted == _WANTS_DEVICES:
            yield Row(Label.NEEDS, "devices, through a claim")
        else:
            yield needs_row(self.wanted, evidence)

        taints = [
            str(taint) if _has_one_taint(group) else taint.key
            for taint, group in blocking_taint_groups(evidence)
        ]
        # For a single taint, the headline and the Found row already say this.
        text = f"a toleration for {join_few_names(taints, 'or')}"
        yield Row(Label.NEEDS, text, is_detail=len(taints) == 1)
        yield from _taint_rows(evidence, after_nodes)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        return _toleration_typos(evidence)


_SYSTEM_PRIORITY: Final = 2_000_000_000
"""The priority of system-cluster-critical, the lower of the two built-in PriorityClasses."""


class AllTainted(Diagnosis):
    """Every node that the pod may use has a taint that it does not tolerate.

    Such taints reserve nodes for a purpose, or mark them as spot, arm64 or GPU nodes.
    """

    code = "all-tainted"
    helps = (
        "Tolerate the taint if the pod belongs on such nodes. Otherwise add a pool without taints."
    )

    taints: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        taint_groups = blocking_taint_groups(evidence)
        if not taint_groups:
            return None
        if any(group.stage is FunnelStage.HARDWARE for group in evidence.funnel.excluded_groups):
            return None  # other nodes lack a resource or device, which a later diagnosis explains
        return cls(tuple(str(taint) for taint, _ in taint_groups))

    def reason(self, evidence: Evidence) -> str:
        if len(evidence.funnel.remaining_nodes) == 1:
            subject = describe_usable_nodes(evidence)
        else:
            subject = f"every node{evidence.node_scope_text}"
        return f"{subject} has {_describe_untolerated_taint(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        keys = dict.fromkeys(taint.key for taint, _ in blocking_taint_groups(evidence))
        return f"it does not tolerate the taint {join_few_names(list(keys), 'or')}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from _taint_rows(evidence)
        yield from excluded_rows(evidence)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.pod
        for cause in dict.fromkeys(evidence.causes.distinct_causes(UntoleratedTaint)):
            taint = Taint(cause.key, cause.value, cause.effect)
            tolerated_effects = {
                toleration.effect
                for toleration in pod.spec.tolerations
                if toleration.key == taint.key
            }
            if effects := sorted(tolerated_effects - {"", taint.effect}):
                nodes = tainted_nodes(evidence)[taint]
                yield make_remark(
                    "tolerated-with-other-effect",
                    f"the pod tolerates {taint.key} only with effect {join_names(effects)}, "
                    f"not {taint.effect}",
                    *(node.node for node in nodes),
                    key=taint.key,
                    effect=taint.effect,
                    tolerated_effects=effects,
                    node_count=len(nodes),
                )
            if (priority := evidence.attempt.pod.priority) >= _SYSTEM_PRIORITY:
                yield make_remark(
                    "priority-is-no-toleration",
                    f"priority {priority} does not override taints, only a toleration does",
                    priority=priority,
                    key=taint.key,
                )

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        return _toleration_typos(evidence)
