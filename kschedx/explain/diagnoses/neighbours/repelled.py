"""The diagnosis for a pod that the anti-affinity of running pods keeps away."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.words import agree, few_names
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.neighbours import RepelledByPod
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import (
    avoided,
    domain_noun,
    every,
    is_sibling,
    matches,
    on_all_available,
    owners,
    placed,
    pods_named,
    with_labels,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.remark import Remark, remark
from kschedx.fixes.edits.manual import ManualStep


class Repelled(Diagnosis):
    """The anti-affinity of running pods matches this pod, and keeps it off their nodes or zones.

    Anti-affinity works in both directions, so it also blocks a pod that has no such rule itself.
    """

    code: ClassVar[str] = "repelled"
    helps: ClassVar[str] = "Narrow the other pods' rule, change this pod's labels, or add a node."

    topology_key: str
    selector: str
    pods: tuple[str, ...]
    """For each node or zone, one pod there whose anti-affinity matches this pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        causes = list(on_all_available(RepelledByPod, evidence).values())
        if not causes:
            return None
        pods = tuple(dict.fromkeys(cause.pod for cause in causes))
        return cls(causes[0].topology_key, causes[0].selector, pods)

    def reason(self, evidence: Evidence) -> str:
        pods = pods_named(self.pods, evidence)
        names = owners(pods, evidence)
        whose = names[0] if len(names) == 1 else "running pods"
        if all(is_sibling(pod, evidence) for pod in pods):
            whose = "running replicas"
        return f"the anti-affinity of {whose} keeps it off {every(evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        return f"running pods have an anti-affinity to {avoided(self.selector)}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        pods, word = pods_named(self.pods, evidence), domain_noun(self.topology_key)
        forbid = agree(len(pods), "allows", "allow")
        their = agree(len(pods), "its", "their")
        where = f"{'on' if word == 'node' else 'in'} {their} {word}"
        yield f"{placed(pods, evidence)} {forbid} no pod {with_labels(self.selector)} {where}."
        if all(is_sibling(pod, evidence) for pod in pods):
            yield "Running pods keep that rule, even if their workload's template no longer has it."
        elif any(pod.namespace != evidence.pod.namespace for pod in pods):
            yield "That rule also applies to the namespace of this pod."

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        pods = pods_named(self.pods, evidence)
        if not any(is_sibling(pod, evidence) for pod in pods):
            yield ManualStep(
                f"If the rule is not meant for this pod, narrow it in {few_names(owners(pods, evidence))}.",
                ("The pods that have the rule must then be recreated.",),
                first=False,
                corrects=True,
            )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for _, cause in evidence.causes.on_nodes(RepelledByPod):
            yield from _other_namespace(evidence.attempt.pod, cause, evidence.cluster)


def _other_namespace(pod: PodView, cause: RepelledByPod, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the anti-affinity of a pod in another namespace blocks this pod.

    The remark says which namespaces that anti-affinity applies to.
    """
    other = None if cause.pod.startswith(f"{pod.namespace}/") else cluster.find(cause.pod)
    if other is None:
        return
    for term in other.affinity.required_anti:
        if term.topology_key == cause.topology_key and matches(term, pod, cluster):
            selector = str(term.namespace_selector)
            scope = f"namespaces that match {selector}"
            if pod.namespace in term.namespaces:
                scope = f"namespace {pod.namespace}"
            elif selector == "everything":
                scope = "all namespaces (namespaceSelector {})"
            yield remark(
                "repels-across-namespaces",
                f"{cause.pod} is in another namespace, but its anti-affinity applies to {scope}",
                other.pod,
                namespaces=sorted(term.namespaces),
                namespace_selector=selector,
            )
            return
