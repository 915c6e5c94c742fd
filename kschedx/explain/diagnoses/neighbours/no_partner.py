"""The diagnosis for a pod affinity that no running pod satisfies."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.engine.causes.neighbours import NoPodToBeNear
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import domain_noun, matches, with_labels
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import default_outlook
from kschedx.fixes.edits.manual import ManualStep


class NoPartner(Diagnosis):
    """The pod's affinity requires it to run next to another pod, and no such pod exists."""

    code: ClassVar[str] = "no-partner"
    helps: ClassVar[str] = (
        "Start the other workload first, or correct the selector and the namespaces of the rule."
    )

    topology_key: str
    selector: str
    namespaces: str
    """A phrase that names the namespaces in which the pod affinity looks for pods."""
    term_count: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = unmatched_affinity(evidence)
        if cause is None:
            return None
        return cls(cause.topology_key, cause.selector, cause.where, cause.terms)

    def reason(self, evidence: Evidence) -> str:
        if self.term_count > 1:
            return "no running pod matches every term of its pod affinity"
        none = "there is none" if evidence.snapshot.complete else "the snapshot has none"
        return f"it must run next to a pod {with_labels(self.selector)}, and {none}"

    def shared_reason(self, evidence: Evidence) -> str:
        return self.reason(evidence).removeprefix("it ")

    def story(self, evidence: Evidence) -> Iterator[str]:
        word = domain_noun(self.topology_key)
        yield f"Its pod affinity looks for {self.selector} in {self.namespaces}, and requires the same {word}."
        if self.term_count > 1:
            yield "One and the same pod has to match all terms."
        elif other := _in_other_namespace(evidence):
            yield f"Pod {other} has these labels, but is in another namespace."

    def needs_funnel(self, evidence: Evidence) -> bool:
        return False

    def outlook(self, evidence: Evidence) -> Iterator[str]:
        return default_outlook(evidence, "It waits until such a pod has a node.")

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.term_count == 1 and (other := _in_other_namespace(evidence)):
            namespace = other.partition("/")[0]
            yield ManualStep(
                f"If it means that pod, add namespaces: [{namespace}] to the rule.",
                in_template=True,
            )
        else:
            yield ManualStep("Start the workload that it must run next to, or correct the rule.")


def unmatched_affinity(evidence: Evidence) -> NoPodToBeNear | None:
    """Return why the pod is rejected, if its required pod affinity matches no pod in the cluster.

    Return None if permanent causes, such as labels or taints, already exclude every node.
    """
    if evidence.attempt.winners or not evidence.causes.examples(NoPodToBeNear):
        return None
    left = evidence.funnel.left
    for group in () if not left or left[0].stage.permanent else left:
        for cause in evidence.causes.by_node[group.nodes[0]]:
            if isinstance(cause, NoPodToBeNear) and not cause.elsewhere:
                return cause
    return None


def _in_other_namespace(evidence: Evidence) -> str:
    """Return a pod that has the labels that the affinity selects, but is in the wrong namespace.

    The result is its "namespace/name", or "" if there is none.
    """
    term, cluster = evidence.attempt.pod.affinity.required[0], evidence.cluster
    pods = (pod for node in cluster.nodes.values() for pod in node.select(term.selector))
    return next((pod.key for pod in pods if not matches(term, pod, cluster)), "")
