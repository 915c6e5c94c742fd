"""The diagnoses for a pod whose rules are not those of its current template."""

from collections.abc import Iterator
from typing import Self

from kschedx.base.words import inflect
from kschedx.diagnosis.explain.blame import gets_further, without_selector
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.foreign_rules import (
    ForeignRule,
    annotation_adding,
    foreign_rules,
    gets_openshift_default,
)
from kschedx.diagnosis.explain.diagnoses.nodes.labels import (
    in_selector,
    mismatches,
    required_expressions,
    requires,
    rows_on_label,
    unmet_everywhere,
    who_fails,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_requirement
from kschedx.diagnosis.explain.rejections.node_rows import rejection_rows
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.cluster.ownership import controller_chain
from kschedx.model.cluster.template_differences import NODE_RULES
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.engine.causes.placement import FailedRequirement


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
        causes = mismatches(evidence)
        owner = (
            next(iter(controller_chain(evidence.pod, evidence.snapshot)), None) if causes else None
        )
        everywhere = unmet_everywhere(causes) if causes else []
        suspects = everywhere or {r.key: r for r in _sole_obstacles(evidence).values()}.values()
        for unmet in suspects:
            if owner is not None and requires(unmet, owner.template.spec):
                continue
            annotation = _annotation(unmet, evidence)
            runtime_class = _class(unmet, evidence)
            differences = evidence.template_differences
            if any(rule.key == unmet.key for rule in differences.generated):
                continue
            by_webhook = owner is not None and (
                not owner.may_have_changed_since(evidence.pod)
                or (bool(differences.added) and not differences.template_may_be_newer)
            )
            if not (
                requires(unmet, evidence.pod.spec) and (annotation or runtime_class or by_webhook)
            ):
                continue
            if everywhere or gets_further(without_selector(unmet.key), evidence):
                is_open = in_selector(unmet, evidence.pod.spec) and not annotation
                default = is_open and not runtime_class and gets_openshift_default(evidence)
                return cls(
                    describe_requirement(unmet), unmet.key, annotation, runtime_class, default
                )
        return None

    def _source(self, evidence: Evidence) -> str:
        if self.annotation:
            return f"namespace {evidence.pod.namespace}"
        return f"RuntimeClass {self.runtime_class}" if self.runtime_class else "admission"

    def reason(self, evidence: Evidence) -> str:
        which = who_fails(evidence)
        if nodes := self.selected_nodes(evidence):
            which = inflect(len(nodes), f"which its node {nodes[0]} fails", "which its nodes fail")
        return f"{self._source(evidence)} adds the rule {self.requirement}, {which}"

    def selected_nodes(self, evidence: Evidence) -> list[str]:
        """Return the nodes that the pod's own rules select, if only other nodes meet this one."""
        if unmet_everywhere(mismatches(evidence)):
            return []
        return [name for name, rule in _sole_obstacles(evidence).items() if rule.key == self.key]

    def shared_reason(self, evidence: Evidence) -> str:
        source = self._source(evidence)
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
        return next((r for r in foreign_rules(evidence) if r.rule.kind not in NODE_RULES), None)


def _sole_obstacles(evidence: Evidence) -> dict[str, FailedRequirement]:
    """Return the entry of the nodeSelector that a node fails, if it meets all other such rules."""
    return {
        name: cause.failed[0]
        for name, cause in mismatches(evidence).items()
        if len(cause.failed) == 1 and in_selector(cause.failed[0], evidence.pod.spec)
    }


def _annotation(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return the namespace annotation that adds the unmet label requirement; empty if none does."""
    selected = in_selector(unmet, evidence.pod.spec)
    return annotation_adding(f"{unmet.key}={unmet.values[0]}", evidence) if selected else ""


def _class(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return the name of the pod's RuntimeClass if it adds the unmet label requirement, else ""."""
    item = evidence.snapshot.get(RuntimeClass, evidence.pod.spec.runtime_class_name or "")
    if item is None or item.scheduling is None:
        return ""
    return item.name if (item.scheduling.node_selector.get(unmet.key),) == unmet.values else ""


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
        causes = mismatches(evidence)
        reference = pod.metadata.controller
        if not causes or reference is None or evidence.planned:  # a new pod has no old rules
            return None
        owner = next(iter(controller_chain(pod, evidence.snapshot)), None)
        for unmet in unmet_everywhere(causes):
            generated = evidence.template_differences.generated
            if not requires(unmet, pod.spec) or any(rule.key == unmet.key for rule in generated):
                continue
            if owner is not None:
                if owner.may_have_changed_since(pod) and not requires(unmet, owner.template.spec):
                    return cls(describe_requirement(unmet), by_template=True)
            elif reference.kind not in WORKLOADS_BY_NAME and _siblings_lack(unmet, evidence):
                return cls(describe_requirement(unmet), by_template=False)
        return None

    def reason(self, evidence: Evidence) -> str:
        return f"it still has the rule {self.requirement}, {who_fails(evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        owner = evidence.own_workload
        if self.by_template:
            yield Row(Label.FOUND, f"no such rule in the template of {owner}")
        else:
            yield Row(Label.FOUND, f"no rule for that label in the other pods of {owner}")

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        return None  # its own row says that


def _siblings_lack(unmet: FailedRequirement, evidence: Evidence) -> bool:
    """Return whether the pod's controller has other pods on nodes, and none requires this label.

    Return False for a pod that runs to completion, because deleting it may fail its workflow.
    """
    pod = evidence.pod
    if pod.spec.restart_policy not in ("", "Always"):
        return False
    siblings = [
        other.pod.spec
        for pods in evidence.cluster.pods_in_namespace(pod.namespace).values()
        for other in pods
        if other.pod.metadata.controller == pod.metadata.controller
    ]
    return bool(siblings) and not any(
        unmet.key in spec.node_selector
        or any(each.key == unmet.key for each in required_expressions(spec))
        for spec in siblings
    )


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
        old = evidence.what_if.outdated
        if old is None or evidence.situation is not Situation.ROLLOUT_DEADLOCK:
            return None
        return cls(old.revision, old.current_revision, old.partition, tuple(old.nodes))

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
