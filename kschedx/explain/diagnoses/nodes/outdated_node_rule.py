"""The diagnosis for a pod with a node selector or affinity that its owner no longer has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.cluster.ownership import controllers
from kschedx.engine.causes.placement import FailedRequirement
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.nodes.labels import (
    mismatches,
    required_expressions,
    requires,
    unmet_everywhere,
    who_fails,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.foreign_rules import ForeignRule
from kschedx.explain.funnel_rows import requirement_words
from kschedx.fixes.commands import delete_command
from kschedx.fixes.edits.edit import Edits, PodEdit
from kschedx.fixes.edits.manual import ManualStep
from kschedx.snapshot.kinds import WORKLOADS_BY_NAME


class OutdatedNodeRule(Diagnosis):
    """No node matches the pod's nodeSelector or node affinity, and that rule is probably outdated.

    The owner's template, or the owner's other pods, do not have the rule. An existing pod keeps its
    rules, and many controllers do not replace a Pending pod.
    """

    code: ClassVar[str] = "outdated-node-rule"
    helps: ClassVar[str] = "Delete the pod, so that its owner creates it from the present settings."

    requirement: str
    by_template: bool
    """True if the owner's template lacks the rule, and False if the owner's other pods lack it."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod, causes = evidence.pod, mismatches(evidence)
        reference = pod.metadata.controller
        if not causes or reference is None:
            return None
        owner = next(iter(controllers(pod, evidence.snapshot)), None)
        for unmet in unmet_everywhere(causes):
            generated = evidence.template_differences.generated
            if not requires(unmet, pod.spec) or any(rule.key == unmet.key for rule in generated):
                continue
            if owner is not None:
                if owner.may_have_changed_since(pod) and not requires(unmet, owner.template.spec):
                    return cls(requirement_words(unmet), by_template=True)
            elif reference.kind not in WORKLOADS_BY_NAME and _siblings_lack(unmet, evidence):
                return cls(requirement_words(unmet), by_template=False)
        return None

    def reason(self, evidence: Evidence) -> str:
        return f"it has the rule {self.requirement}, {who_fails(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"keeps the rule {self.requirement}, which is probably outdated"

    def story(self, evidence: Evidence) -> Iterator[str]:
        owner = evidence.workload_of(evidence.pod)
        if self.by_template:
            yield f"The template of {owner} has no such rule, so it was probably corrected."
        else:
            yield f"The other pods of {owner} have no rule for that label, so it may be outdated."
        yield "A pod keeps the rules with which it was created."

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        return None  # the story tells it

    def needs_funnel(self, evidence: Evidence) -> bool:
        return False

    def allows(self, edits: Edits) -> bool:
        return not (self.by_template and any(isinstance(edit, PodEdit) for edit in edits))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        owner = evidence.workload_of(evidence.pod)
        source = "a webhook adds it" if self.by_template else f"change it in {owner}"
        if not self.by_template and evidence.template_differences.not_in_resource:
            source = "a webhook or its operator adds it"
        yield ManualStep(
            f"Delete the pod, so that {owner} recreates it.",
            (f"If the new pod has the rule too, {source}.",),
            delete_command([evidence.pod.key]),
        )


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
