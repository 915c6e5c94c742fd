"""The diagnoses for permanent taints that keep a pod off the nodes."""

from collections.abc import Iterator
from itertools import islice, product
from typing import Final, Self

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.nodes.labels import rule_row
from kschedx.diagnosis.explain.diagnoses.nodes.state import all_left
from kschedx.diagnosis.explain.diagnoses.scheduler.other_schedulers import unsupported_by_fargate
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.meant_values import MeantTaint, MeantValue
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_requirement
from kschedx.diagnosis.explain.rejections.node_rows import excluded_rows, named_or_counted
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.explain.resources.rows import needs_row
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.cluster.node_kinds import is_openshift
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.ecosystem.node_kinds import RESTRICTIONS
from kschedx.model.ecosystem.taints import CONTROL_PLANE, FARGATE, FARGATE_OPT_OUT, purpose_of
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.traces import AlikeNodes

_MAX_TAINT_ROWS: Final = 3
_EMPTY: Final = '""'


def tainted_nodes(evidence: Evidence) -> dict[Taint, list[NodeView]]:
    """Map each taint that the pod does not tolerate to the nodes that have it."""
    traces = evidence.attempt.grouped
    nodes = evidence.cluster.nodes
    groups: dict[Taint, list[AlikeNodes]] = {}
    for group in traces.alike:
        for cause in group.example.causes:
            if isinstance(cause, UntoleratedTaint):
                groups.setdefault(Taint(cause.key, cause.value, cause.effect), []).append(group)
    return {taint: [nodes[n] for n in traces.nodes_in(alike)] for taint, alike in groups.items()}


def left_by_taint(evidence: Evidence) -> list[tuple[Taint, RejectionGroup]]:
    """Return the taints that keep the pod off otherwise suitable nodes, as (taint, nodes) pairs.

    The list is empty unless every such node has a permanent taint. Taints that reserve nodes, such
    as the control-plane taint, come last.
    """
    pairs = [
        (Taint(group.cause.key, group.cause.value, group.cause.effect), group)
        for group in evidence.left
        if group.stage is FunnelStage.TAINTS and isinstance(group.cause, UntoleratedTaint)
    ]
    return sorted(pairs, key=lambda pair: bool(_reserved_for(pair[0])))


def _reserved_for(taint: Taint) -> str:
    purpose = purpose_of(taint.key, taint.value)
    return purpose.reserved_for if purpose is not None else ""


def _taint_rows(evidence: Evidence, which: str = "") -> Iterator[Row]:
    """Yield the taints with their nodes and their purpose, and a toleration that almost matches.

    `which` follows the nodes.
    """
    pairs = left_by_taint(evidence)
    for taint, group in pairs[:_MAX_TAINT_ROWS]:
        nodes = named_or_counted(group.nodes, evidence)
        name = f"taint {taint}" if _has_one_taint(group) else f"taints with the key {taint.key}"
        more = f"{which}{_purpose(taint, group)}"
        # Of a single ordinary taint on a single node, the verdict has said all but the effect.
        is_single = len(pairs) == len(group.nodes) == 1 and taint.key not in CONTROL_PLANE
        is_said = is_single and _has_one_taint(group) and not more
        yield Row(Label.FOUND, f"{name} on {nodes}{more}", is_detail=is_said)
    if rest := sum(len(group.nodes) for _, group in pairs[_MAX_TAINT_ROWS:]):
        yield Row(Label.FOUND, f"other taints on {format_count(rest, 'more node')}")
    if miss := near_miss(evidence):
        yield Row(Label.WHY, miss[1])


def _has_one_taint(group: RejectionGroup) -> bool:
    return len({cause.subject() for cause in group.causes.values()}) == 1


def _purpose(taint: Taint, group: RejectionGroup) -> str:
    """Return words such as " (reserved for system pods)"; empty if they would add nothing."""
    purpose = purpose_of(taint.key, taint.value) if _has_one_taint(group) else None
    if purpose is None or taint.key in CONTROL_PLANE or purpose.kind == taint.value:
        return ""
    return (
        f" (reserved for {purpose.reserved_for})" if purpose.reserved_for else f" ({purpose.kind})"
    )


def _untolerated(evidence: Evidence) -> str:
    """Return the words after "has" for the taints on the pod's nodes. A single one is named."""
    (taint, group), *others = left_by_taint(evidence)
    if others or not _has_one_taint(group):
        return "a taint that it does not tolerate"
    if taint.key in CONTROL_PLANE:
        return "the control-plane taint, which it does not tolerate"
    return f"the taint {taint.key}{taint.value and f'={taint.value}'}, which it does not tolerate"


def near_miss(evidence: Evidence) -> tuple[MeantTaint | MeantValue | None, str] | None:
    """Return the correction of a toleration or a taint that almost match, and a clause on it."""
    for taint, _ in left_by_taint(evidence):
        if meant := MeantTaint.of(taint, evidence.pod.spec, evidence.cluster):
            return meant, f"it tolerates {meant.right}, which is spelt differently"
    for taint, index, field in near_tolerations(evidence):
        toleration = evidence.pod.spec.tolerations[index]
        ours = getattr(toleration, field)
        theirs = getattr(taint, field)
        place = f"tolerations/{index}/(key|effect|value)"
        change = MeantValue(f"toleration's {field}", ours, theirs, place=place)
        if field == "key":
            return change, f"it tolerates {ours}, not {theirs}"
        has = f"has the {field} {ours or _EMPTY}, not {theirs or _EMPTY}"
        return change if ours and theirs else None, f"its toleration for {toleration.key} {has}"
    return None


def near_tolerations(evidence: Evidence) -> Iterator[tuple[Taint, int, str]]:
    """Yield each taint that a toleration almost matches, its index and the field that differs."""
    pairs = product(left_by_taint(evidence), enumerate(evidence.pod.spec.tolerations))
    for (taint, _), (index, toleration) in pairs:
        if toleration.key == taint.key:
            yield taint, index, "effect" if toleration.effect not in ("", taint.effect) else "value"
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
        pairs = left_by_taint(evidence)
        only = pairs and all((taint.key, taint.value) == FARGATE for taint, _ in pairs)
        return cls() if only and not evidence.funnel.excluded else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if code := next(unsupported_by_fargate(evidence), ""):
            yield Row(Label.WHY, f"a profile would not help: {RESTRICTIONS[code].cause}")
        elif opts_out(evidence.pod):
            yield Row(Label.WHY, f"it opts out with the annotation {': '.join(FARGATE_OPT_OUT)}")
        elif evidence.pod.metadata.uid:
            text = "no Fargate profile matched when it was created, and a later one does not apply"
            yield Row(Label.WHY, text)

    def repair(self, evidence: Evidence) -> None:
        return None  # the pod gets a node of its own


def opts_out(pod: Pod) -> bool:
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
        pairs = () if evidence.funnel.excluded else left_by_taint(evidence)
        if not pairs or any(taint.key not in CONTROL_PLANE for taint, _ in pairs):
            return None
        return cls(
            evidence.funnel.remaining_nodes, str(pairs[0][0]), is_openshift(evidence.snapshot)
        )

    def reason(self, evidence: Evidence) -> str:
        if len(self.nodes) == 1:
            return f"the only node, {self.nodes[0]}, has the control-plane taint"
        return "there are only control-plane nodes, and their taint keeps it out"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        return _taint_rows(evidence)


_DEVICES = "suitable devices"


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
        pairs = left_by_taint(evidence)
        taints = tuple(str(taint) for taint, _ in pairs)
        excluded = evidence.funnel.excluded if pairs else ()
        only_control_plane = all(taint.key in CONTROL_PLANE for taint, _ in pairs)
        for group in reversed(excluded):
            match group.cause:
                case InsufficientResource(resource=resource):
                    if resource in (CPU, MEMORY, EPHEMERAL_STORAGE) or only_control_plane:
                        return None  # then the other nodes should have the resource
                    return cls(resource, by_label=False, taints=taints)
                case other if (
                    isinstance(other, TOO_FEW_DEVICES.if_loaded) and not only_control_plane
                ):
                    return cls(_DEVICES, by_label=False, taints=taints)
                case NodeAffinityMismatch(failed=(first, *_), alternatives=0 | 1):
                    return cls(describe_requirement(first), by_label=True, taints=taints)
        return None

    def reason(self, evidence: Evidence) -> str:
        count = len(evidence.funnel.remaining_nodes)
        nodes = inflect(count, "the only node", "the nodes")
        which = "that it selects" if self.by_label else f"with {self.wanted}"
        if self.by_label and (
            pools := evidence.target_pools.describe_nodes(evidence.funnel.remaining_nodes)
        ):
            which = f"of {pools}"
        return f"{nodes} {which} {inflect(count, 'has', 'have')} {_untolerated(evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        causes = (group.cause for group in reversed(evidence.funnel.excluded))
        pairs = left_by_taint(evidence)
        which = ""
        if self.by_label:
            failed = (each.failed for each in causes if isinstance(each, NodeAffinityMismatch))
            rules = (rule for rules in failed for rule in rules)
            yield rule_row(islice(rules, 1), evidence.pod.spec).as_detail()
            which = f", which it selects by {self.wanted}"
        elif self.wanted == _DEVICES:
            yield Row(Label.NEEDS, "devices, through a claim")
        else:
            yield needs_row(self.wanted, evidence)
        taints = [str(taint) if _has_one_taint(group) else taint.key for taint, group in pairs]
        # For a single taint, the verdict and the Found row have said this.
        text = f"a toleration for {join_few_names(taints, 'or')}"
        yield Row(Label.NEEDS, text, is_detail=len(taints) == 1)
        yield from _taint_rows(evidence, which)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if (miss := near_miss(evidence)) and isinstance(miss[0], MeantValue):
            yield miss[0]


_SYSTEM_PRIORITY: Final = 2_000_000_000
"""The lowest priority that is reserved for system pods."""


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
        pairs = left_by_taint(evidence)
        if not pairs or any(
            group.stage is FunnelStage.HARDWARE for group in evidence.funnel.excluded
        ):
            return None
        return cls(tuple(str(taint) for taint, _ in pairs))

    def reason(self, evidence: Evidence) -> str:
        which = f"every node{evidence.node_scope_text}"
        if len(evidence.funnel.remaining_nodes) == 1:
            which = all_left(evidence)
        return f"{which} has {_untolerated(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        keys = dict.fromkeys(taint.key for taint, _ in left_by_taint(evidence))
        return f"it does not tolerate the taint {join_few_names(list(keys), 'or')}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from _taint_rows(evidence)
        yield from excluded_rows(evidence)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.pod
        for cause in dict.fromkeys(evidence.causes.examples(UntoleratedTaint)):
            taint = Taint(cause.key, cause.value, cause.effect)
            tolerated = {
                toleration.effect
                for toleration in pod.spec.tolerations
                if toleration.key == taint.key
            }
            if effects := sorted(tolerated - {"", taint.effect}):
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
        if (miss := near_miss(evidence)) and isinstance(miss[0], MeantValue):
            yield miss[0]
