"""The diagnosis for a pod that must run next to another pod, but fits no node there."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import ClassVar, Final, Self

from kschedx.api.published import Hidden
from kschedx.api.words import agree, few_names, join_names
from kschedx.cluster.node_kinds import has_addresses_for
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import is_one_per_node, workload_kind
from kschedx.cluster.placement import HOSTNAME
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.node_selectors import PARTNER_REMEDIES
from kschedx.engine.causes.neighbours import NoPodToBeNear
from kschedx.engine.causes.room import TooManyPods
from kschedx.explain.diagnoses.capacity.no_pod_slot import more_addresses_step
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import (
    GROUPS_TOLD,
    alone_on,
    domain_noun,
    groups_of,
    matches,
    on_all_available,
    owners,
    pods_named,
    with_labels,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.funnel_rows import node_sentences, obstacle
from kschedx.explain.remark import Remark, remark
from kschedx.fixes.edits.deletions import DeletePods
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.placement import DropPodAffinity, WidenPodAffinity

_MAX_MOVES: Final = 3


class PartnerMisplaced(Diagnosis):
    """The pod's affinity requires it to run next to another pod, but no node there can take it.

    The scheduler placed the other pod without regard to this one, and never moves it.
    """

    code: ClassVar[str] = "partner-misplaced"
    helps: ClassVar[str] = "Make room there, move the other pod, or widen the rule to the zone."

    topology_key: str
    selector: str
    partners: tuple[str, ...]
    nodes: tuple[str, ...]
    """The nodes that the affinity allows."""
    otherwise: tuple[str, ...]
    """The nodes that the pod would fit without its pod affinity."""
    remedy: tuple[str, ...] = ()
    """Advice for a pod affinity that a known product, such as Tekton, added; otherwise empty."""
    lacks_addresses: Hidden[str] = ""
    """An allowed node that only lacks a pod slot, and whose IP addresses set that limit."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        alone = alone_on(NoPodToBeNear, evidence)
        causes = alone or on_all_available(NoPodToBeNear, evidence)
        cause, cluster = next(iter(causes.values()), None), evidence.cluster
        partners = _partners(evidence.attempt.pod, cluster) if cause is not None else []
        if cause is None or not partners:
            return None
        key = cause.topology_key
        domains = {cluster.nodes[pod.pod.spec.node_name].labels.get(key) for pod in partners} - {
            None
        }
        nodes = tuple(n.name for n in cluster.nodes.values() if n.labels.get(key) in domains)
        labels = partners[0].labels.items()
        remedy = next((steps for label, steps in PARTNER_REMEDIES.items() if label in labels), ())
        keys = tuple(pod.key for pod in partners)
        full = _without_slot(evidence)
        limited = next((n.name for n in full if not has_addresses_for(len(n.pods) + 1, n)), "")
        return (
            cls(key, cause.selector, keys, nodes, tuple(alone), remedy, limited) if nodes else None
        )

    def reason(self, evidence: Evidence) -> str:
        why = obstacle(groups_of(self.nodes, evidence), evidence)
        if self.topology_key == HOSTNAME:
            return f"its pod affinity ties it to {few_names(self.nodes, 'or')}, which {why or 'cannot take it'}"
        labels = (evidence.cluster.nodes[node].labels[self.topology_key] for node in self.nodes)
        domains = f"{domain_noun(self.topology_key)} {few_names(sorted(set(labels)), 'or')}"
        if why:
            nodes = agree(len(self.nodes), "only node", "nodes")
            return f"its pod affinity ties it to {domains}, whose {nodes} {why}"
        return f"its pod affinity ties it to {domains}, where no node can take it"

    def shared_reason(self, evidence: Evidence) -> str:
        return "must run next to a pod whose node cannot take it"

    def story(self, evidence: Evidence) -> Iterator[str]:
        pods = pods_named(self.partners, evidence)
        if len(pods) == 1:
            deleted = " and is being deleted" if pods[0].terminating else ""
            yield f"It must run next to pod {evidence.name(pods[0].key)}, which is there{deleted}."
        else:
            yield f"It must run next to a pod {with_labels(self.selector)}, and all {len(pods)} are there."
        yield node_sentences(groups_of(self.nodes, evidence)[-1], evidence)[0]
        if self.otherwise:
            yield f"Without that rule, it would fit {few_names(self.otherwise, 'or')}."

    def needs_funnel(self, evidence: Evidence) -> bool:
        return len(evidence.funnel.groups) > GROUPS_TOLD

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        moves = (
            (DeletePods(node.name, (pod.key,)),)
            for node in _without_slot(evidence)
            for pod in _unrelated(node, evidence)
        )
        return islice(moves, _MAX_MOVES)

    def allows(self, edits: Edits) -> bool:
        if self.lacks_addresses and any(isinstance(edit, DropPodAffinity) for edit in edits):
            return False  # it would push the way to more slots off the screen
        loosens = any(isinstance(edit, DropPodAffinity | WidenPodAffinity) for edit in edits)
        return not (self.remedy and loosens)  # the rule is in no template of the user's

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        pods = pods_named(self.partners, evidence)
        if self.lacks_addresses:
            yield more_addresses_step(evidence.cluster.nodes[self.lacks_addresses])
        if self.remedy:
            yield ManualStep(self.remedy[0], self.remedy[1:])
        elif all(pod.metadata.controller and not pod.terminating for pod in pods):
            yield ManualStep(
                f"Move {few_names(owners(pods, evidence))} to a node with room for both.",
                (f"This restarts {agree(len(pods), 'that pod', 'those pods')}.",),
                first=False,
            )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if the pod's affinity selects its own replicas, and one has a node."""
        pod, cluster = evidence.attempt.pod, evidence.cluster
        if not evidence.causes.on_nodes(NoPodToBeNear):
            return
        itself = all(matches(term, pod, cluster) for term in pod.affinity.required)
        if others := _partners(pod, cluster) if itself else []:
            names = [
                f"{other.key} on {other.pod.spec.node_name}"
                f"{' (being deleted)' if other.terminating else ''}"
                for other in others
            ]
            yield remark(
                "not-the-first-of-its-kind",
                f"the pod matches its own affinity rule, but must now run next to {join_names(names)}",
                *(other.pod for other in others),
                pod_count=len(others),
                terminating_count=sum(other.terminating for other in others),
            )


def _without_slot(evidence: Evidence) -> list[NodeView]:
    """Return the nodes that lack nothing but a free pod slot."""
    return [evidence.cluster.nodes[name] for name in alone_on(TooManyPods, evidence)]


def _unrelated(node: NodeView, evidence: Evidence) -> Iterator[PodView]:
    """Yield the node's pods that a controller would recreate, and that no pod affinity concerns."""
    waiting = evidence.attempt.pod
    terms = [term for pod in (waiting, *node.pods) for term in pod.affinity.required]
    for pod in sorted(node.pods, key=lambda pod: pod.key):
        owner = workload_kind(pod.pod.metadata.controller)
        if not owner.recreates_deleted_pods or is_one_per_node(pod.pod) or pod.terminating:
            continue
        tied = pod.affinity.required or any(matches(term, pod, evidence.cluster) for term in terms)
        if not tied and pod.priority <= waiting.priority:
            yield pod


def _partners(pod: PodView, cluster: ClusterView) -> list[PodView]:
    """Return the pods on nodes that match all required affinity terms of the pod."""
    terms = pod.affinity.required
    return [
        other
        for node in (cluster.nodes.values() if terms else ())
        for other in node.select(terms[0].selector)
        if all(matches(term, other, cluster) for term in terms)
    ]
