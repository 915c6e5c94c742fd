"""Diagnoses for a pod that is Pending because of a rule that its current template does not have.

A *rule* here is an entry of the nodeSelector or an expression of the required node affinity. The
user would search the manifest for it in vain: either admission has added it to the pod, as a
RuntimeClass does, or the template has changed since the pod was created. `evidence` holds the
result of replaying the scheduler for the pod. Each `recognize` returns None unless its diagnosis
applies.
"""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import inflect
from kschedx.diagnosis.blame import gets_further, repair_without_selector
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.foreign_rules import (
    ForeignRule,
    annotation_adding_selector,
    foreign_rules,
    gets_openshift_default,
)
from kschedx.diagnosis.diagnoses.nodes.labels import (
    failing_nodes_phrase,
    has_requirement,
    is_in_node_selector,
    label_mismatches,
    required_expressions,
    rows_on_label,
    unmet_everywhere,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.node_rows import rejection_rows
from kschedx.diagnosis.rejections.predicates import describe_requirement
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.api.workloads.workload import Templated
from kschedx.model.cluster.workloads.ownership import controller_chain
from kschedx.model.cluster.workloads.template_differences import NODE_RULES
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.engine.causes.placement import FailedRequirement
from kschedx.rows.row import Label, Row


class AddedNodeRule(Diagnosis):
    """No node matches a nodeSelector or node affinity that was added when the pod was admitted.

    The rule comes from an annotation of the namespace, from OpenShift's default node selector,
    from a RuntimeClass, or from a webhook.
    """

    code = "added-node-rule"
    helps = (
        "Change the rule at its source, and then recreate the pod. The template cannot remove it."
    )

    requirement: str
    key: str
    annotation: str = ""
    """The annotation of the pod's namespace that adds the rule, if one does."""
    runtime_class: str = ""
    """The RuntimeClass that adds the rule, if one does."""
    cluster_default: bool = False
    """Whether the rule is probably OpenShift's cluster-wide defaultNodeSelector."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = label_mismatches(evidence)
        if not causes:
            return None
        pod = evidence.pod
        owner = next(iter(controller_chain(pod, evidence.snapshot)), None)
        # An added rule can also do harm if some nodes meet it, but not those that the pod's own
        # rules select. Such a rule is the only one that these nodes fail.
        unmet_on_all_nodes = unmet_everywhere(causes)
        suspects = unmet_on_all_nodes or _distinct_sole_obstacles(evidence)
        for unmet in suspects:
            if owner is not None and has_requirement(unmet, owner.template.spec):
                continue  # the user has written this rule
            if _is_added_by_controller(unmet, evidence) or not has_requirement(unmet, pod.spec):
                continue
            annotation = _annotation_that_adds(unmet, evidence)
            runtime_class = _runtime_class_that_adds(unmet, evidence)
            has_known_source = bool(annotation or runtime_class)
            if not has_known_source and not _is_changed_at_admission(owner, evidence):
                continue
            # Blame a rule that some node meets only if a replay without it gets the pod further.
            if unmet_on_all_nodes or gets_further(repair_without_selector(unmet.key), evidence):
                cluster_default = (
                    not has_known_source
                    and is_in_node_selector(unmet, pod.spec)
                    and gets_openshift_default(evidence)
                )
                requirement = describe_requirement(unmet)
                return cls(requirement, unmet.key, annotation, runtime_class, cluster_default)
        return None

    def _describe_source(self, evidence: Evidence) -> str:
        """Return what has added the rule, as the subject of a sentence."""
        if self.annotation:
            return f"namespace {evidence.pod.namespace}"
        return f"RuntimeClass {self.runtime_class}" if self.runtime_class else "admission"

    def reason(self, evidence: Evidence) -> str:
        clause = failing_nodes_phrase(evidence)
        if nodes := self.selected_nodes(evidence):
            clause = inflect(len(nodes), f"which its node {nodes[0]} fails", "which its nodes fail")
        return f"{self._describe_source(evidence)} adds the rule {self.requirement}, {clause}"

    def selected_nodes(self, evidence: Evidence) -> list[str]:
        """Return the nodes that the pod's own rules select, but that fail the added rule.

        The list is empty if there is a rule that no node at all meets.
        """
        if unmet_everywhere(label_mismatches(evidence)):
            return []
        return [name for name, rule in _sole_obstacles(evidence).items() if rule.key == self.key]

    def shared_reason(self, evidence: Evidence) -> str:
        source = self._describe_source(evidence)
        return f"{source} adds the rule {self.requirement}, which excludes its nodes"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        source = f"which the template of {evidence.own_workload} does not have"
        if self.annotation:
            source = f"from the namespace's annotation {self.annotation}"
        elif self.runtime_class:
            source = "from the nodeSelector of its RuntimeClass"
        yield Row(Label.NEEDS, f"{self.requirement}, {source}")
        yield from rows_on_label(self.key, evidence)

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        """Return another difference from the template. `rows` already shows the node rule."""
        for difference in foreign_rules(evidence):
            if difference.rule.kind not in NODE_RULES:
                return difference
        return None


def _sole_obstacles(evidence: Evidence) -> dict[str, FailedRequirement]:
    """Map each node that fails just one rule, an entry of the nodeSelector, to that rule."""
    return {
        name: cause.failed[0]
        for name, cause in label_mismatches(evidence).items()
        if len(cause.failed) == 1 and is_in_node_selector(cause.failed[0], evidence.pod.spec)
    }


def _distinct_sole_obstacles(evidence: Evidence) -> list[FailedRequirement]:
    """Return the entries of the nodeSelector that are the only rule that some node fails."""
    rule_by_key = {rule.key: rule for rule in _sole_obstacles(evidence).values()}
    return list(rule_by_key.values())


def _is_added_by_controller(unmet: FailedRequirement, evidence: Evidence) -> bool:
    """Return whether the workload's controller adds a rule for this label to its pods.

    LeaderWorkerSet does that to keep the workers next to their leader.
    """
    return any(
        rule.key == unmet.key for rule in evidence.template_differences.controller_rule_reasons
    )


def _is_changed_at_admission(owner: Templated | None, evidence: Evidence) -> bool:
    """Return whether only admission can explain that the pod differs from its owner's template.

    The other explanation would be that the template has changed since the pod was created.
    """
    if owner is None:
        return False
    if not owner.may_have_changed_since(evidence.pod):
        return True
    differences = evidence.template_differences
    return bool(differences.added_rules) and not differences.template_may_be_newer


def _annotation_that_adds(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return the namespace annotation that adds the unmet label requirement; empty if none does."""
    if not is_in_node_selector(unmet, evidence.pod.spec):
        return ""  # such an annotation adds only to the nodeSelector
    return annotation_adding_selector(f"{unmet.key}={unmet.values[0]}", evidence)


def _runtime_class_that_adds(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return the name of the pod's RuntimeClass if it adds the unmet label requirement, else ""."""
    runtime_class = evidence.snapshot.get(RuntimeClass, evidence.pod.spec.runtime_class_name or "")
    if runtime_class is None or runtime_class.scheduling is None:
        return ""
    value = runtime_class.scheduling.node_selector.get(unmet.key)
    return runtime_class.name if unmet.values == (value,) else ""


class OutdatedNodeRule(Diagnosis):
    """No node matches the pod's nodeSelector or node affinity, and that rule is probably outdated.

    The owner's template, or the owner's other pods, do not have the rule. An existing pod keeps its
    rules, and many controllers do not replace a Pending pod.
    """

    code = "outdated-node-rule"
    helps = "Delete the pod, so that its owner creates it from the present settings."
    fixed_shared_reason = "it keeps the rule {requirement}, which its owner does not have"

    requirement: str
    by_template: bool
    """True if the owner's template lacks the rule, and False if the owner's other pods lack it."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        causes = label_mismatches(evidence)
        reference = pod.metadata.controller
        if (
            not causes or reference is None or evidence.is_from_unapplied_manifest
        ):  # a new pod has no old rules
            return None
        owner = next(iter(controller_chain(pod, evidence.snapshot)), None)
        for unmet in unmet_everywhere(causes):
            if _is_added_by_controller(unmet, evidence) or not has_requirement(unmet, pod.spec):
                continue
            if owner is not None:
                if owner.may_have_changed_since(pod) and not has_requirement(
                    unmet, owner.template.spec
                ):
                    return cls(describe_requirement(unmet), by_template=True)
            elif reference.kind not in WORKLOADS_BY_NAME and _siblings_lack_rule(unmet, evidence):
                # A custom controller has no template that kschedx can read, so its other pods
                # are the only sign of its present settings.
                return cls(describe_requirement(unmet), by_template=False)
        return None

    def reason(self, evidence: Evidence) -> str:
        return f"it still has the rule {self.requirement}, {failing_nodes_phrase(evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        owner = evidence.own_workload
        if self.by_template:
            yield Row(Label.FOUND, f"no such rule in the template of {owner}")
        else:
            yield Row(Label.FOUND, f"no rule for that label in the other pods of {owner}")

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        return None  # `rows` already shows how the pod differs from its template


def _siblings_lack_rule(unmet: FailedRequirement, evidence: Evidence) -> bool:
    """Return whether the pod's controller has other pods on nodes, and none requires this label.

    Return False for a pod that runs to completion, because deleting it may fail its workflow.
    """
    pod = evidence.pod
    if pod.spec.restart_policy not in ("", "Always"):
        return False
    sibling_specs = [
        other.pod.spec
        for pods in evidence.cluster.pods_in_namespace(pod.namespace).values()
        for other in pods
        if other.pod.metadata.controller == pod.metadata.controller
    ]
    for spec in sibling_specs:
        if unmet.key in spec.node_selector:
            return False
        if any(expression.key == unmet.key for expression in required_expressions(spec)):
            return False
    return bool(sibling_specs)


class OutdatedRevision(Diagnosis):
    """The pod has an old revision of its StatefulSet, and the current revision would fit.

    A StatefulSet's rollout waits for the pod to be Ready before it replaces it. It also never
    updates pods whose ordinal is below `partition`.
    """

    code = "outdated-revision"
    helps = "Delete the pod. If a partition keeps it, lower the partition first."
    fixed_shared_reason = "it has an old revision that its StatefulSet does not replace"

    revision: str
    current_revision: str
    partition: int
    nodes: tuple[str, ...]
    """The nodes that the recreated pod would get."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        outdated = evidence.what_if.outdated
        if outdated is None or evidence.situation is not Situation.ROLLOUT_DEADLOCK:
            return None
        return cls(
            outdated.revision, outdated.current_revision, outdated.partition, tuple(outdated.nodes)
        )

    def reason(self, evidence: Evidence) -> str:
        if self.partition:
            return f"partition {self.partition} keeps it at an old revision that fits no node"
        return "it still has an old revision, and its StatefulSet does not replace it"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(Label.FOUND, f"a newer template in {evidence.own_workload}, which fits a node")
        yield from rejection_rows(evidence.funnel.remaining_nodes, evidence)
        owner = evidence.template_owner
        if self.partition:
            text = f"pods below partition {self.partition} keep their revision, even if deleted"
        elif owner is not None and not owner.replaces_pods:
            text = "with OnDelete, a pod gets the new template only when it is deleted"
        else:
            text = "the rollout replaces this pod only once it is Ready or deleted"
        yield Row(Label.STRATEGY, text)
