"""Diagnoses for a pod whose nodeSelector or required node affinity matches no node.

For example, the pod selects `disktype=sdd`, and the nodes have `disktype=ssd`. `evidence` holds the
result of replaying the scheduler for the pod. Each node that does not match has a
`NodeAffinityMismatch`, which lists the `FailedRequirement`s (also called *rules*) that the node
fails. Its `alternatives` is the number of node affinity terms, of which one must match.
`funnel.excluded_groups` has the nodes that an earlier check, such as that of volumes, has ruled
out.

The functions at the top find and describe these rules, and guess what a misspelt one means. The
diagnoses follow. Each `recognize` returns None unless its diagnosis applies.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.similar import closest_names, likely_intended_name, nearest_first
from kschedx.base.words import inflect, join_all, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.diagnoses.scheduler.decision import recorded_origin
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.meant_values import MeantLabel, MeantValue
from kschedx.diagnosis.rejections.funnel import FunnelStage, without_nodes
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes
from kschedx.diagnosis.rejections.predicates import describe_rejection, describe_requirement
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.repairs import Repair, repair_by_correction
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import (
    IN,
    NodeSelectorRequirement,
    Requirement,
    SelectorError,
    parse_label_selector,
)
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.statements import Statement
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.model.ecosystem.node_selectors import RENAMED_LABELS
from kschedx.model.ecosystem.scheduler_advice import SELECTOR_REASON
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.replay.engine.causes.placement import (
    FailedRequirement,
    NodeAffinityMismatch,
    UntoleratedTaint,
)
from kschedx.rows.row import Label, Row


def label_mismatches(evidence: Evidence) -> dict[str, NodeAffinityMismatch]:
    """Return how each node fails the pod's nodeSelector or node affinity, by node name.

    Nodes that an earlier check has excluded, such as the volume check, are left out. The result is
    empty if any of the remaining nodes matches.
    """
    return evidence.common_causes(NodeAffinityMismatch)


def unmet_everywhere(causes: dict[str, NodeAffinityMismatch]) -> list[FailedRequirement]:
    """Return the label requirements that fail on all of these nodes. `causes` must not be empty."""
    first_cause = next(iter(causes.values()))
    # `rule[:3]` is (key, operator, values). The fourth field is the node's own value of the label.
    failed_sets = {frozenset(rule[:3] for rule in cause.failed) for cause in causes.values()}
    unmet = []
    for rule in first_cause.failed:
        if all(rule[:3] in failed for failed in failed_sets):
            unmet.append(rule)
    return unmet


def failing_nodes_phrase(evidence: Evidence) -> str:
    """Return the clause that follows an unmet rule, such as "which no node meets".

    If something else, such as a volume, ties the pod to certain nodes, the clause is about those.
    """
    nodes = evidence.funnel.remaining_nodes
    if not evidence.funnel.excluded_groups:
        return "which no node meets"
    return f"which its node {nodes[0]} fails" if len(nodes) == 1 else "which its nodes fail"


def required_expressions(spec: PodSpec) -> Iterator[NodeSelectorRequirement]:
    """Yield the label expressions of all terms of the required node affinity."""
    required = spec.required_node_affinity
    if required is None:
        return
    for term in required.node_selector_terms:
        yield from term.match_expressions


def is_in_node_selector(requirement: FailedRequirement, spec: PodSpec) -> bool:
    """Return whether the requirement is an entry of the nodeSelector."""
    return requirement.values == (spec.node_selector.get(requirement.key),)


def has_requirement(requirement: FailedRequirement, spec: PodSpec) -> bool:
    """Return whether the nodeSelector or the required node affinity has this requirement."""
    if is_in_node_selector(requirement, spec):
        return True
    return any(
        expression.key == requirement.key
        and expression.operator == requirement.operator
        and set(expression.values) == set(requirement.values)
        for expression in required_expressions(spec)
    )


def rule_row(requirements: Iterable[FailedRequirement], spec: PodSpec) -> Row:
    """Return a Needs row that lists rules by their field, as in "disk=ssd (nodeSelector)"."""
    descriptions_by_field: dict[str, list[str]] = {}
    for requirement in requirements:
        field = "nodeSelector" if is_in_node_selector(requirement, spec) else "node affinity"
        descriptions_by_field.setdefault(field, []).append(describe_requirement(requirement))
    rules = [
        f"{join_names(descriptions)} ({field})"
        for field, descriptions in descriptions_by_field.items()
    ]
    return Row(Label.NEEDS, join_all(rules))


def label_value_rows(rule: FailedRequirement, evidence: Evidence) -> Iterator[Row]:
    """Yield a row with the values that the nodes have for a rule's label, the most similar first.

    Only the nodes that no earlier check has excluded count.
    """
    value_by_node = {}
    for name in evidence.funnel.remaining_nodes:
        labels = evidence.cluster.nodes[name].labels
        if rule.key in labels:
            value_by_node[name] = labels[rule.key] or '""'
    if value_by_node:
        wanted_value = rule.values[0] if rule.values else ""
        values = join_names(nearest_first(wanted_value, set(value_by_node.values())), "or")
        nodes = name_or_count_nodes(list(value_by_node), evidence)
        yield Row(Label.FOUND, f"{rule.key}={values} on {nodes}")
    elif any(rule.values):
        restriction = " that it may use" if evidence.funnel.excluded_groups else ""
        yield Row(Label.FOUND, f"no label with the key {rule.key} on any node{restriction}")


def rows_on_label(key: str, evidence: Evidence) -> Iterator[Row]:
    """Yield a row with the nodes' values for a label, if the pod has an unmet rule about it."""
    for cause in label_mismatches(evidence).values():
        for rule in cause.failed:
            if rule.key == key:
                yield from label_value_rows(rule, evidence)
                return


class LabelCorrection(Record):
    """A suggested replacement for a misspelled or outdated label in a selector."""

    key: str
    value: str | None
    """The corrected value; None if only the key is wrong."""
    renamed: bool = False
    """Whether the old key is deprecated, and not misspelled."""


def find_label_correction(
    requirement: FailedRequirement, among: Iterable[NodeView | Pod | PersistentVolume]
) -> LabelCorrection | None:
    """Return the label of the objects in `among` that an unmet requirement probably meant.

    Return None if no label is similar enough.
    """
    key = requirement.key
    wanted_values = requirement.values
    if requirement.operator not in ("In", "Exists"):
        return None
    labels = {label for item in among for label in item.labels.items()}

    # If some object has the key, only the value can be wrong.
    actual_values = sorted(value for label_key, value in labels if label_key == key)
    if actual_values:
        if not wanted_values or set(wanted_values) & set(actual_values):
            return None  # some object has the label, so it is no typo
        for wanted in wanted_values:
            if intended_value := likely_intended_name(wanted, actual_values):
                return LabelCorrection(key, intended_value)
        return None

    # Otherwise look for another key under which the requirement would be met.
    keys = sorted({name for name, value in labels if not wanted_values or value in wanted_values})
    if RENAMED_LABELS.get(key) in keys:
        return LabelCorrection(RENAMED_LABELS[key], None, renamed=True)
    similar_key = likely_intended_name(key, keys)
    return LabelCorrection(similar_key, None) if similar_key else None


def unmet_labels(
    selector: LabelSelector | None, labels: Mapping[str, str]
) -> list[FailedRequirement]:
    """Return the requirements of a selector that these labels do not meet; [] if it is invalid."""
    try:
        parsed = parse_label_selector(selector)
    except SelectorError:
        return []
    rules = [Requirement(key, IN, (value,)) for key, value in sorted(parsed.exact)]
    rules.extend(parsed.requirements or ())
    return [
        FailedRequirement(rule.key, rule.operator, tuple(sorted(rule.values)), labels.get(rule.key))
        for rule in rules
        if not rule.matches(labels)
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
        return cls(*invalid) if invalid is not None and label_mismatches(evidence) else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from rows_on_label(self.key, evidence)
        yield Row(Label.WHY, f"{self.operator} compares integers, and {self.value} is not one")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        if evidence.was_replayed and not evidence.pod.spec.node_name:
            for key, operator, value in _invalid_comparisons(evidence.pod):
                yield make_remark(
                    "value-not-an-integer",
                    f"the pod's rule {key} {operator} {value} matches no node: {operator} compares "
                    f"integers, and {value} is not an integer",
                    key=key,
                    value=value,
                    operator=operator,
                )

        # A valid comparison fails too if the node's label is not an integer.
        invalid_labels = set()
        for name, cause in evidence.causes.on_nodes(NodeAffinityMismatch):
            for rule in cause.failed:
                if rule.operator not in _COMPARISONS or rule.found is None:
                    continue
                if parse_integer(rule.found) is None:
                    invalid_labels.add((name, rule.key, rule.operator, rule.found))
        for name, key, operator, label in sorted(invalid_labels):
            yield make_remark(
                "label-not-an-integer",
                f"{name}: label {key}={label} is not an integer, so {operator} never matches",
                evidence.cluster.nodes[name].node,
                key=key,
                value=label,
                operator=operator,
            )


def _invalid_comparisons(pod: Pod) -> Iterator[tuple[str, str, str]]:
    """Yield (key, operator, value) for each Gt or Lt whose value is not an integer."""
    for expression in required_expressions(pod.spec):
        if expression.operator not in _COMPARISONS:
            continue
        for value in expression.values:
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
    """The node that fails the fewest requirements.

    If the input lacks the pod's node affinity, this and `unmet` are empty.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = label_mismatches(evidence)
        if not causes:
            # With an `input_gap`, the input lacks the pod's affinity, as the output of
            # `kubectl describe` does. This diagnosis is then tried only if the scheduler's message
            # proves it.
            return cls((), "") if evidence.input_gap else None
        tainted = {node for node, _ in evidence.causes.on_nodes(UntoleratedTaint)}
        closest = min(causes, key=lambda node: (len(causes[node].failed), node in tainted))
        return cls(tuple(map(describe_requirement, unmet_requirements(evidence))), closest)

    def reason(self, evidence: Evidence) -> str:
        if evidence.input_gap:
            return "its scheduler reports that no node matches its node affinity"
        unmet = unmet_requirements(evidence)
        nodes = evidence.funnel.remaining_nodes
        restriction = _describe_restriction(evidence)
        if not unmet:
            return f"no node{restriction} meets {self._describe_combination(evidence)}"
        if restriction and len(nodes) == 1:
            failure = _describe_rule_with_verb(unmet[0], label_verb="lacks", rule_verb="fails")
            return f"its only possible node, {nodes[0]}, {failure}"
        reason = f"no node{restriction} {_describe_rule_with_verb(unmet[0])}"
        scale_up = evidence.scale_up
        if scale_up is not None and scale_up.adds and not restriction:
            return f"{reason} yet, but {scale_up.autoscaler} {scale_up.verb} one"
        return reason

    def _describe_combination(self, evidence: Evidence) -> str:
        """Name the rules that no node meets together, although some node meets each of them."""
        causes = label_mismatches(evidence)
        match _all_failed_rules(causes.values()):
            # With several affinity terms, the two rules could be alternatives.
            case [first, second] if causes[self.closest].alternatives <= 1:
                return f"both {describe_requirement(first)} and {describe_requirement(second)}"
        return "all of its rules for node labels"

    def shared_reason(self, evidence: Evidence) -> str:
        if not self.unmet:
            return "no node meets all of its rules for node labels"
        first = unmet_requirements(evidence)[0]
        return f"{_no_node_phrase([first], evidence)} {_describe_rule_with_verb(first)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if evidence.input_gap:
            yield Row(Label.UNSURE, evidence.input_gap.consequence)
        elif unmet := unmet_requirements(evidence):
            yield rule_row(unmet, evidence.pod.spec)
            yield from _found_rows(unmet[0], evidence)
            yield from _rows_on_unreplayed_message(evidence)
        else:
            yield from self._rows_on_combination(evidence)

    def _rows_on_combination(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the rows for a pod whose rules exclude all nodes only when taken together."""
        causes = label_mismatches(evidence)
        closest = causes[self.closest]
        if not closest.failed:
            yield Row(Label.WHY, "its required node affinity has no valid term")
            return
        if closest.alternatives > 1:
            row = rule_row(closest.failed, evidence.pod.spec)
            text = f"{row.text}, or another of its {closest.alternatives} terms"
            yield Row(Label.NEEDS, text)
        else:
            yield rule_row(_all_failed_rules(causes.values()), evidence.pod.spec)
        actual_labels = join_names(
            list(dict.fromkeys(rule.describe_node_label() for rule in closest.failed))
        )
        yield Row(Label.FOUND, f"{actual_labels} on {self.closest}, and no node comes closer")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        causes = evidence.causes.on_nodes(NodeAffinityMismatch)
        for key in sorted({rule.key for _, cause in causes for rule in cause.failed}):
            yield from _remark_on_similar_key(key, evidence.cluster)

    def repair(self, evidence: Evidence) -> Repair | None:
        unmet = unmet_requirements(evidence)
        if unmet and (
            correction := find_label_correction(unmet[0], evidence.cluster.nodes.values())
        ):
            return repair_by_correction(
                MeantLabel(unmet[0].key, correction.key, correction.value).apply_to_pod
            )
        return super().repair(evidence)


def _describe_restriction(evidence: Evidence) -> str:
    """Return the words after "no node" if an earlier check has excluded some nodes; else "".

    An example is " in zone a that can reach its volume".
    """
    funnel = evidence.funnel
    if not funnel.excluded_groups:
        return ""
    if not any(group.stage is FunnelStage.VOLUMES for group in funnel.excluded_groups):
        return evidence.node_scope_text
    zones = {evidence.cluster.nodes[name].labels.get(ZONE, "") for name in funnel.remaining_nodes}
    only_zone = zones.pop() if len(zones) == 1 else ""
    place = f" in zone {only_zone}" if only_zone else ""
    return f"{place} that can reach its volume"


def _all_failed_rules(causes: Iterable[NodeAffinityMismatch]) -> list[FailedRequirement]:
    """Return each requirement that some node fails, sorted by key, operator and values."""
    rules = {rule[:3]: rule for cause in causes for rule in cause.failed}
    return [rules[key] for key in sorted(rules)]


def _found_rows(unmet: FailedRequirement, evidence: Evidence) -> Iterator[Row]:
    """Yield the labels that come closest to a rule, and why nodes that meet it do not help."""
    nodes = evidence.cluster.nodes
    correction = find_label_correction(unmet, nodes.values())
    if correction is None or correction.value is not None:
        yield from label_value_rows(unmet, evidence)
    else:  # the key is wrong
        labelled = [name for name, node in nodes.items() if correction.key in node.labels]
        note = ", which has replaced that label," if correction.renamed else ""
        yield Row(
            Label.FOUND, f"{correction.key}{note} on {name_or_count_nodes(labelled, evidence)}"
        )

    matching_groups = without_nodes(evidence.funnel.excluded_groups, evidence.nodes_failing(unmet))
    # PINNED means that the pod is tied to other nodes by name, which needs no explanation.
    if matching_groups and matching_groups[0].stage is not FunnelStage.PINNED:
        group = matching_groups[0]
        yield Row(
            Label.NODES,
            f"{name_or_count_nodes(group.nodes, evidence)} "
            f"{inflect(len(group.nodes), 'meets', 'meet')} the rule, "
            f"but {describe_rejection(group, evidence)}",
        )


def _rows_on_unreplayed_message(evidence: Evidence) -> Iterator[Row]:
    """Quote the real scheduler's message if it does not mention the selector or node affinity.

    This is only for a text input, such as the output of `kubectl describe`. No fix is replayed for
    a text, so nothing else would show the reason of an earlier filter.
    """
    message = quoted_reason(evidence.pod) if evidence.snapshot.coverage.has_excerpts else ""
    if message and not re.search(SELECTOR_REASON, message):
        yield Row.of(Label.REPORTED, Statement(message, recorded_origin(evidence)))


def unmet_requirements(evidence: Evidence) -> list[FailedRequirement]:
    """Return the label requirements that the pod cannot do without, and that no node meets."""
    causes = label_mismatches(evidence)
    if not causes:
        return []
    unmet = unmet_everywhere(causes)
    if next(iter(causes.values())).alternatives > 1:
        # Affinity terms are alternatives, so only the nodeSelector has to be met in any case.
        return [rule for rule in unmet if rule.key in evidence.pod.spec.node_selector]
    return unmet


def _describe_rule_with_verb(
    rule: FailedRequirement, label_verb: str = "has", rule_verb: str = "meets"
) -> str:
    """Return words such as "has the label disk=ssd" or "meets its rule cores > 8"."""
    if rule.operator in ("In", "Exists"):
        return f"{label_verb} the label {describe_requirement(rule)}"
    return f"{rule_verb} its rule {describe_requirement(rule)}"


def _no_node_phrase(unmet: Iterable[FailedRequirement], evidence: Evidence) -> str:
    """Return "no node", or "no node that it may use" if an excluded node may meet the rules."""
    count = len(evidence.cluster.nodes)
    everywhere = all(len(evidence.nodes_failing(failure)) == count for failure in unmet)
    return "no node" if everywhere else "no node that it may use"


def _remark_on_similar_key(key: str, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark that suggests a similar label key if no node has the label `key`."""
    if any(key in node.labels for node in cluster.nodes.values()):
        return
    keys = {label for node in cluster.nodes.values() for label in node.labels}
    suggestions = closest_names(key, sorted(keys), count=1)
    if not suggestions:
        return
    similar = suggestions[0]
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
        outlook = super().outlook(evidence)
        return waiting_outlook("a node joins the cluster") if outlook == STAYS else outlook


_NODE_NAME_POINTERS: Final = r"nodeSelector/kubernetes.io~1hostname|nodeSelectorTerms/.*/values/\d+"
"""Matches the JSON pointers at which a nodeSelector or node affinity can name a node."""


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
        # If a node affinity selects by metadata.name, the scheduler checks only the named nodes.
        allowed = evidence.attempt.prefilter_node_names
        if allowed and "NodeAffinity" in evidence.attempt.narrowing_plugins:
            if any(name in nodes for name in allowed):
                return None
            left_over = len(allowed) == 1 and _pins_its_pods(evidence.pod)
            return cls(tuple(sorted(allowed)), by_label=False, left_over=left_over)

        # Otherwise the pod may name its node through the hostname label.
        causes = {} if evidence.funnel.excluded_groups else label_mismatches(evidence)
        if not causes or next(iter(causes.values())).alternatives > 1:
            return None
        for unmet in unmet_everywhere(causes):
            selects_hostname = unmet.key == HOSTNAME and unmet.operator == "In"
            if selects_hostname and nodes.keys().isdisjoint(unmet.values):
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
            if intended_name := likely_intended_node(
                name, evidence.cluster, by_label=self.by_label
            ):
                yield MeantValue("node", name, intended_name, _NODE_NAME_POINTERS)


def _pins_its_pods(pod: Pod) -> bool:
    """Return whether the pod's controller creates each pod for one node, as a DaemonSet does.

    A custom controller is assumed to do so, unless the pod has a PersistentVolumeClaim.
    """
    owner = pod.metadata.controller
    has_custom_owner = owner is not None and all(owner.kind != kind.kind_name for kind in WORKLOADS)
    # A pod with a claim may have been tied to the node because its data is there.
    is_stateless = not any(volume.persistent_volume_claim for volume in pod.spec.volumes)
    return is_one_per_node(pod) or (has_custom_owner and is_stateless)
