"""The diagnoses for required labels or nodes that the cluster lacks, and what was meant."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.similar import closest_names, likely_intended_name, nearest_first
from kschedx.base.words import inflect, join_all, join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import recorded_origin
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.meant_values import MeantLabel, MeantValue
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, without_nodes
from kschedx.diagnosis.explain.rejections.funnel_rows import (
    describe_rejection,
    describe_requirement,
)
from kschedx.diagnosis.explain.rejections.node_rows import named_or_counted
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.explain.second_cause import Repair, repair_by
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import (
    IN,
    NodeSelectorRequirement,
    Requirement,
    SelectorError,
    parse,
)
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import HOSTNAME, ZONE
from kschedx.model.cluster.pod_workload import workload_kind_and_name
from kschedx.model.cluster.statements import Statement
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_selectors import RENAMED_LABELS
from kschedx.model.ecosystem.scheduler_advice import SELECTOR_REASON
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.replay.engine.causes.placement import (
    FailedRequirement,
    NodeAffinityMismatch,
    UntoleratedTaint,
)


def mismatches(evidence: Evidence) -> dict[str, NodeAffinityMismatch]:
    """Return how each node fails the pod's nodeSelector or node affinity, by node name.

    Nodes that an earlier check has excluded, such as the volume check, are left out. The result is
    empty if any of the remaining nodes matches.
    """
    return evidence.only_left(NodeAffinityMismatch)


def unmet_everywhere(causes: dict[str, NodeAffinityMismatch]) -> list[FailedRequirement]:
    """Return the label requirements that fail on all of these nodes."""
    first = next(iter(causes.values()))
    failed = {frozenset(each[:3] for each in cause.failed) for cause in causes.values()}
    return [
        each for each in first.failed if all(each[:3] in requirements for requirements in failed)
    ]


def who_fails(evidence: Evidence) -> str:
    """Return "which no node meets", or a narrower clause if the pod is tied to certain nodes."""
    nodes = evidence.funnel.remaining_nodes
    if not evidence.funnel.excluded:
        return "which no node meets"
    return f"which {f'its node {nodes[0]} fails' if len(nodes) == 1 else 'its nodes fail'}"


def required_expressions(spec: PodSpec) -> Iterator[NodeSelectorRequirement]:
    """Yield the label expressions of all terms of the required node affinity."""
    required = spec.required_nodes
    for term in required.node_selector_terms if required is not None else ():
        yield from term.match_expressions


def in_selector(requirement: FailedRequirement, spec: PodSpec) -> bool:
    """Return whether the requirement is an entry of the nodeSelector."""
    return requirement.values == (spec.node_selector.get(requirement.key),)


def requires(requirement: FailedRequirement, spec: PodSpec) -> bool:
    """Return whether the nodeSelector or the required node affinity has this requirement."""
    return in_selector(requirement, spec) or any(
        (each.key, each.operator, set(each.values))
        == (requirement.key, requirement.operator, set(requirement.values))
        for each in required_expressions(spec)
    )


def rule_row(requirements: Iterable[FailedRequirement], spec: PodSpec) -> Row:
    """Return the Needs row with rules for node labels, and the field that has each."""
    by_field: dict[str, list[str]] = {}
    for each in requirements:
        field = "nodeSelector" if in_selector(each, spec) else "node affinity"
        by_field.setdefault(field, []).append(describe_requirement(each))
    rules = [f"{join_names(words)} ({field})" for field, words in by_field.items()]
    return Row(Label.NEEDS, join_all(rules))


def value_rows(rule: FailedRequirement, evidence: Evidence) -> Iterator[Row]:
    """Yield the values that the closest nodes have for a rule's label, the nearest first."""
    labels = {name: evidence.cluster.nodes[name].labels for name in evidence.funnel.remaining_nodes}
    found = {name: each[rule.key] or '""' for name, each in labels.items() if rule.key in each}
    if found:
        values = join_names(nearest_first("".join(rule.values[:1]), set(found.values())), "or")
        nodes = named_or_counted(list(found), evidence)
        yield Row(Label.FOUND, f"{rule.key}={values} on {nodes}")
    elif any(rule.values):
        may_use = " that it may use" if evidence.funnel.excluded else ""
        yield Row(Label.FOUND, f"no label with the key {rule.key} on any node{may_use}")


def rows_on_label(key: str, evidence: Evidence) -> Iterator[Row]:
    """Yield the `value_rows` for the pod's failed rule about this label."""
    failed = (rule for cause in mismatches(evidence).values() for rule in cause.failed)
    if rule := next((rule for rule in failed if rule.key == key), None):
        yield from value_rows(rule, evidence)


class LabelCorrection(Record):
    """A suggested replacement for a misspelled or outdated label in a selector."""

    key: str
    value: str | None
    """The corrected value; None if only the key is wrong."""
    renamed: bool = False


def correction_of(
    requirement: FailedRequirement, among: Iterable[NodeView | Pod | PersistentVolume]
) -> LabelCorrection | None:
    """Return the label of these objects that an unmet requirement probably meant, if any."""
    key = requirement.key
    values = requirement.values
    if requirement.operator not in ("In", "Exists"):
        return None
    labels = {label for item in among for label in item.labels.items()}
    if found := sorted(value for label, value in labels if label == key):
        if not values or set(values) & set(found):
            return None  # some node has the label, so it is no typo
        meant = filter(None, (likely_intended_name(wanted, found) for wanted in values))
        return next((LabelCorrection(key, value) for value in meant), None)
    keys = sorted({label for label, value in labels if not values or value in values})
    if RENAMED_LABELS.get(key) in keys:
        return LabelCorrection(RENAMED_LABELS[key], None, renamed=True)
    similar = likely_intended_name(key, keys)
    return LabelCorrection(similar, None) if similar else None


def unmet_labels(
    selector: LabelSelector | None, labels: Mapping[str, str]
) -> list[FailedRequirement]:
    """Return the requirements of a selector that these labels do not meet."""
    try:
        parsed = parse(selector)
    except SelectorError:
        return []
    exact = (Requirement(key, IN, (value,)) for key, value in sorted(parsed.exact))
    return [
        FailedRequirement(r.key, r.operator, tuple(sorted(r.values)), labels.get(r.key))
        for r in (*exact, *(parsed.requirements or ()))
        if not r.matches(labels)
    ]


_COMPARISONS = ("Gt", "Lt")


class InvalidComparison(Diagnosis):
    """The pod's node affinity uses Gt or Lt with a value that is not an integer.

    The API server accepts such a rule, but it matches no node.
    """

    code = "invalid-comparison"
    helps = "Compare with an integer, or list the accepted values with In."
    fixed_reason = "its node affinity {key} {operator} {value} can match no node"

    key: str
    operator: str
    value: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        invalid = next(_invalid_comparisons(evidence.pod), None)
        return cls(*invalid) if invalid is not None and mismatches(evidence) else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from rows_on_label(self.key, evidence)
        yield Row(Label.WHY, f"{self.operator} compares integers, and {self.value} is not one")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        waits = evidence.replayed and not evidence.pod.spec.node_name
        for key, operator, value in _invalid_comparisons(evidence.pod) if waits else ():
            yield make_remark(
                "value-not-an-integer",
                f"the pod's rule {key} {operator} {value} matches no node: {operator} compares "
                f"integers, and {value} is not an integer",
                key=key,
                value=value,
                operator=operator,
            )
        failed = {
            (name, each.key, each.operator, each.found)
            for name, cause in evidence.causes.on_nodes(NodeAffinityMismatch)
            for each in cause.failed
            if each.operator in _COMPARISONS
            and each.found is not None
            and parse_integer(each.found) is None
        }
        for name, key, operator, label in sorted(failed):
            yield make_remark(
                "label-not-an-integer",
                f"{name}: label {key}={label} is not an integer, so {operator} never matches",
                evidence.cluster.nodes[name].node,
                key=key,
                value=label,
                operator=operator,
            )


def _invalid_comparisons(pod: Pod) -> Iterator[tuple[str, str, str]]:
    for expression in required_expressions(pod.spec):
        for value in expression.values if expression.operator in _COMPARISONS else ():
            if parse_integer(value) is None:
                yield expression.key, expression.operator, value


class NoMatchingNode(Diagnosis):
    """No node has the labels that the pod's nodeSelector or required node affinity asks for.

    Often the label has a typo, was renamed, or belongs to a node pool that is gone or empty.
    """

    code = "no-matching-node"
    helps = "Correct or remove the rule, label a suitable node, or add such a node."

    unmet: tuple[str, ...]
    """The requirements that no node meets; empty if only their combination excludes all nodes."""
    closest: str
    """The node that fails the fewest requirements. Both are empty if the input lacks the rule."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = mismatches(evidence)
        if not causes:
            return cls((), "") if evidence.gap else None
        tainted = {node for node, _ in evidence.causes.on_nodes(UntoleratedTaint)}
        closest = min(causes, key=lambda node: (len(causes[node].failed), node in tainted))
        return cls(tuple(map(describe_requirement, unmet_requirements(evidence))), closest)

    def reason(self, evidence: Evidence) -> str:
        if evidence.gap:
            return "its scheduler reports that no node matches its node affinity"
        unmet = unmet_requirements(evidence)
        nodes = evidence.funnel.remaining_nodes
        allowed = evidence.node_scope_text if evidence.funnel.excluded else ""
        if any(group.stage is FunnelStage.VOLUMES for group in evidence.funnel.excluded):
            zone, *others = {evidence.cluster.nodes[n].labels.get(ZONE, "") for n in nodes} or {""}
            place = f" in zone {zone}" if zone and not others else ""
            allowed = f"{place} that can reach its volume"
        if not unmet:
            return f"no node{allowed} meets {self._combination(evidence)}"
        if allowed and len(nodes) == 1:
            return f"its only possible node, {nodes[0]}, {_meets(unmet[0], 'lacks', 'fails')}"
        lack = f"no node{allowed} {_meets(unmet[0])}"
        if (scale_up := evidence.scale_up) is not None and scale_up.adds and not allowed:
            return f"{lack} yet, but {scale_up.autoscaler} {scale_up.verb} one"
        return lack

    def _combination(self, evidence: Evidence) -> str:
        causes = mismatches(evidence)
        match _all_failed(causes.values()):
            case [one, other] if causes[self.closest].alternatives <= 1:
                return f"both {describe_requirement(one)} and {describe_requirement(other)}"
        return "all of its rules for node labels"

    def shared_reason(self, evidence: Evidence) -> str:
        if not self.unmet:
            return "no node meets all of its rules for node labels"
        first = unmet_requirements(evidence)[0]
        return f"{_no_node([first], evidence)} {_meets(first)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if evidence.gap:
            yield Row(Label.UNSURE, evidence.gap.consequence)
        elif unmet := unmet_requirements(evidence):
            yield rule_row(unmet, evidence.pod.spec)
            yield from _found_rows(unmet[0], evidence)
            yield from _rows_on_unreplayed_message(evidence)
        else:
            yield from self._rows_on_combination(evidence)

    def _rows_on_combination(self, evidence: Evidence) -> Iterator[Row]:
        causes = mismatches(evidence)
        closest = causes[self.closest]
        if not closest.failed:
            yield Row(Label.WHY, "its required node affinity has no valid term")
            return
        if closest.alternatives > 1:
            row = rule_row(closest.failed, evidence.pod.spec)
            text = f"{row.text}, or another of its {closest.alternatives} terms"
            yield Row(Label.NEEDS, text)
        else:
            yield rule_row(_all_failed(causes.values()), evidence.pod.spec)
        found = join_names(list(dict.fromkeys(rule.actual_label() for rule in closest.failed)))
        yield Row(Label.FOUND, f"{found} on {self.closest}, and no node comes closer")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        causes = evidence.causes.on_nodes(NodeAffinityMismatch)
        for key in sorted({each.key for _, cause in causes for each in cause.failed}):
            yield from _similar_key(key, evidence.cluster)

    def repair(self, evidence: Evidence) -> Repair | None:
        unmet = unmet_requirements(evidence)
        if unmet and (meant := correction_of(unmet[0], evidence.cluster.nodes.values())):
            return repair_by(MeantLabel(unmet[0].key, meant.key, meant.value).apply_to_pod)
        return super().repair(evidence)


def _all_failed(causes: Iterable[NodeAffinityMismatch]) -> list[FailedRequirement]:
    """Return each requirement that some node fails."""
    rules = {rule[:3]: rule for cause in causes for rule in cause.failed}
    return [rules[key] for key in sorted(rules)]


def _found_rows(unmet: FailedRequirement, evidence: Evidence) -> Iterator[Row]:
    """Yield the labels that come closest to a rule, and why nodes that meet it do not help."""
    nodes = evidence.cluster.nodes
    meant = correction_of(unmet, nodes.values())
    if meant is None or meant.value is not None:
        yield from value_rows(unmet, evidence)
    else:
        where = named_or_counted([n for n in nodes if meant.key in nodes[n].labels], evidence)
        successor = ", which has replaced that label," if meant.renamed else ""
        yield Row(Label.FOUND, f"{meant.key}{successor} on {where}")
    for group in without_nodes(evidence.funnel.excluded, evidence.nodes_failing(unmet))[:1]:
        if group.stage is not FunnelStage.PINNED:
            meets = inflect(len(group.nodes), "meets", "meet")
            text = f"{meets} the rule, but {describe_rejection(group, evidence)}"
            yield Row(Label.NODES, f"{named_or_counted(group.nodes, evidence)} {text}")


def _rows_on_unreplayed_message(evidence: Evidence) -> Iterator[Row]:
    """Yield the scheduler's message if the input is a text, and the message has another reason.

    No fix is replayed for a text, so nothing else would show the reason of an earlier filter.
    """
    message = quoted_reason(evidence.pod) if evidence.snapshot.unknown else ""
    if message and not re.search(SELECTOR_REASON, message):
        yield Row.of(Label.REPORTED, Statement(message, recorded_origin(evidence)))


def unmet_requirements(evidence: Evidence) -> list[FailedRequirement]:
    """Return the label requirements that no node meets."""
    causes = mismatches(evidence)
    selector = evidence.pod.spec.node_selector
    if not causes:
        return []
    several = next(iter(causes.values())).alternatives > 1
    return [each for each in unmet_everywhere(causes) if not several or each.key in selector]


def _meets(rule: FailedRequirement, has: str = "has", meets: str = "meets") -> str:
    """Return words such as "has the label disk=ssd" or "meets its rule cores > 8"."""
    if rule.operator in ("In", "Exists"):
        return f"{has} the label {describe_requirement(rule)}"
    return f"{meets} its rule {describe_requirement(rule)}"


def _no_node(unmet: Iterable[FailedRequirement], evidence: Evidence) -> str:
    """Return "no node", or "no node that it may use" if another may meet a requirement."""
    count = len(evidence.cluster.nodes)
    everywhere = all(len(evidence.nodes_failing(failure)) == count for failure in unmet)
    return "no node" if everywhere else "no node that it may use"


def _similar_key(key: str, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark that suggests a similar label key if no node has the label `key`."""
    if any(key in node.labels for node in cluster.nodes.values()):
        return
    keys = {label for node in cluster.nodes.values() for label in node.labels}
    for similar in closest_names(key, sorted(keys), 1):
        nodes = [node for node in cluster.nodes.values() if similar in node.labels]
        names = join_names([node.name for node in nodes])
        yield make_remark(
            "label-key-unknown",
            f"no node has label {key}, but {names} {inflect(len(nodes), 'has', 'have')} {similar}",
            *(node.node for node in nodes),
            key=key,
            nearest_key=similar,
            node_count=len(nodes),
        )


class NoNodes(Diagnosis):
    """The cluster has no nodes: its node pools are empty, or no kubelet has registered."""

    code = "no-nodes"
    helps = "Add a node pool or scale one up. If machines exist, read their kubelet's log."
    fixed_reason = "the cluster has no nodes"

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return cls() if evidence.situation is Situation.NO_NODES else None

    def outlook(self, evidence: Evidence) -> Outlook | None:
        found = super().outlook(evidence)
        return waiting_outlook("a node joins the cluster") if found == STAYS else found


_NODE_PLACES: Final = r"nodeSelector/kubernetes.io~1hostname|nodeSelectorTerms/.*/values/\d+"


class NamedNodeMissing(Diagnosis):
    """The pod's selector or node affinity names a node that the cluster does not have."""

    code = "named-node-missing"
    helps = (
        "Correct a misspelled name. Remove the workload if its node is gone for good. "
        "Otherwise bring the node back, or change the rule."
    )
    fixed_shared_reason = "it is tied to a node that does not exist"

    names: tuple[str, ...]
    by_label: bool
    """Whether the pod selects the node by its hostname label, rather than by metadata.name."""
    left_over: bool = False
    """Whether the pod's controller made it for that node alone, as a DaemonSet does."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes = evidence.cluster.nodes
        allowed = evidence.attempt.narrowed_to
        if allowed and "NodeAffinity" in evidence.attempt.narrowed_by:
            if any(name in nodes for name in allowed):
                return None
            left_over = len(allowed) == 1 and _pins_its_pods(evidence.pod)
            return cls(tuple(sorted(allowed)), by_label=False, left_over=left_over)
        causes = {} if evidence.funnel.excluded else mismatches(evidence)
        if not causes or next(iter(causes.values())).alternatives > 1:
            return None
        for unmet in unmet_everywhere(causes):
            named = unmet.key == HOSTNAME and unmet.operator == "In"
            if named and nodes.keys().isdisjoint(unmet.values):
                return cls(unmet.values, by_label=True, left_over=is_one_per_node(evidence.pod))
        return None

    def reason(self, evidence: Evidence) -> str:
        exist = inflect(len(self.names), "does not exist", "do not exist")
        return f"it may only run on node {join_few_names(self.names, 'or')}, which {exist}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.left_over:
            kind, name = workload_kind_and_name(evidence.pod, evidence.snapshot)
            yield Row(Label.WHY, f"{kind.partition('.')[0]} {name} made the pod for that node")
            return
        rule = f"the label {HOSTNAME}" if self.by_label else "metadata.name in its node affinity"
        yield Row(Label.NEEDS, f"{join_few_names(self.names, 'or')}, by {rule}").as_detail()
        yield Row(Label.FOUND, join_names(nearest_first(self.names[0], evidence.cluster.nodes)))

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if self.left_over:
            return
        for name in self.names:
            if meant := likely_intended_node(name, evidence.cluster, by_label=self.by_label):
                yield MeantValue("node", name, meant, _NODE_PLACES)


def _pins_its_pods(pod: Pod) -> bool:
    """Return whether the pod's controller creates each pod for one node, as a DaemonSet does.

    A custom controller is assumed to do so, unless the pod has a PersistentVolumeClaim.
    """
    owner = pod.metadata.controller
    custom = owner is not None and all(owner.kind != kind.kind_name for kind in WORKLOADS)
    # A pod with a claim may have been tied to the node because its data is there.
    stateless = not any(volume.persistent_volume_claim for volume in pod.spec.volumes)
    return is_one_per_node(pod) or (custom and stateless)
