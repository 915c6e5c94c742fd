"""The diagnosis for a topology spread constraint that allows only nodes that reject the pod."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.api.selectors import parse
from kschedx.api.words import agree, few_names, format_count
from kschedx.cluster.ownership import revision_label_of
from kschedx.cluster.placement import HOSTNAME
from kschedx.engine.causes.neighbours import SkewTooLarge
from kschedx.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import (
    GROUPS_TOLD,
    alone_on,
    domain_noun,
    groups_of,
    is_sibling,
)
from kschedx.explain.diagnoses.neighbours.spread_counts import emptiest_domain, pods_by_domain
from kschedx.explain.evidence import Evidence
from kschedx.explain.funnel import NodeGroup, Stage
from kschedx.explain.funnel_rows import node_sentences, phrase
from kschedx.explain.remark import Remark
from kschedx.fixes.edits.placement import is_hard


class SpreadBlocked(Diagnosis):
    """A topology spread constraint allows only the emptiest zones or nodes, but those reject the pod.

    The emptiest are those with the fewest matching pods. By default, they include nodes that are
    tainted, cordoned or full.
    """

    code: ClassVar[str] = "spread-blocked"
    helps: ClassVar[str] = (
        "Make a node in the emptiest zone usable, or leave tainted nodes out of the count with "
        "nodeTaintsPolicy: Honor. A higher maxSkew only helps for a while."
    )

    topology_key: str
    max_skew: int
    domains: tuple[str, ...]
    """The topology domains, such as zones, in which the spread constraint allows the pod."""
    nodes: tuple[str, ...]
    """The nodes in the topology domains that the spread constraint allows."""
    minimum: int
    """The number of matching pods in the emptiest domain."""
    others: tuple[int, ...]
    """The numbers of matching pods in the zones or nodes that the spread constraint excludes.

    Each number appears once, in ascending order.
    """

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        skew = next(iter(alone_on(SkewTooLarge, evidence).values()), None)
        if skew is None:
            return None
        key = skew.topology_key
        refused = {
            cause.domain: cause.count
            for _, cause in evidence.causes.on_nodes(SkewTooLarge)
            if cause.topology_key == key
        }
        nodes = _allowed_nodes(skew, set(refused), evidence)
        domains = sorted({evidence.cluster.nodes[node].labels[key] for node in nodes})
        if not nodes:
            return None
        counts = tuple(sorted(set(refused.values())))
        return cls(key, skew.max_skew, tuple(domains), nodes, skew.minimum, counts)

    @property
    def _by_node(self) -> bool:
        return self.topology_key == HOSTNAME

    @property
    def _places(self) -> str:
        """The allowed domains in words, such as "cp-1" or "zone b"."""
        if self._by_node:
            return few_names(self.nodes)
        noun = domain_noun(self.topology_key)
        return f"{agree(len(self.domains), noun, f'{noun}s')} {few_names(self.domains)}"

    def reason(self, evidence: Evidence) -> str:
        state = _state(groups_of(self.nodes, evidence), len(self.nodes), evidence)
        if self._by_node:
            return f"its spread rule only allows {agree(len(self.nodes), 'a node', 'nodes')} that {state}"
        nodes = agree(len(self.nodes), f"whose only node {self.nodes[0]}", "whose nodes")
        return f"its spread rule only allows {self._places}, {nodes} {state}"

    def shared_reason(self, evidence: Evidence) -> str:
        state = _state(groups_of(self.nodes, evidence), 2, evidence)
        return f"its spread rule only allows nodes that {state}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        word, groups = domain_noun(self.topology_key), groups_of(self.nodes, evidence)
        who = "Its pods must be spread"
        if evidence.pod.metadata.controller is not None:
            who = f"{evidence.workload_of(evidence.pod)} must spread its pods"
        yield f"{who} evenly over all {word}s (maxSkew {self.max_skew})."
        control_plane = all(group.is_control_plane for group in groups)
        yield self._on_counts("worker" if control_plane and self._by_node else f"other {word}")
        if control_plane and self._by_node:
            places = few_names(self.nodes, "or")
            yield f"So the next pod may only go to {places}, whose control-plane taint keeps it out."
        elif len(groups) == 1 and groups[0].stage is Stage.STATE:
            yield f"So the next pod may only go to {few_names(self.nodes, 'or')}."
        else:
            yield node_sentences(groups[-1], evidence)[0]
        if old := _old_pods(evidence):
            yield f"The count includes {format_count(old, 'pod')} of another revision."

    def _on_counts(self, other: str) -> str:
        low = self.others[0]
        pods = f"{'at least ' if len(self.others) > 1 else ''}{'one pod' if low == 1 else f'{low} pods'}"
        fewer = str(self.minimum or "none")
        if self.max_skew > 1 and len(self.domains) > 1:
            fewer = "fewer"
        has = agree(len(self.domains), "has", "have")
        return f"Each {other} has {pods}, and {self._places} {has} {fewer}."

    def needs_funnel(self, evidence: Evidence) -> bool:
        return len(evidence.funnel.groups) > GROUPS_TOLD

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod, cluster = evidence.attempt.pod, evidence.cluster
        skews: dict[str, SkewTooLarge] = {}
        for cause in evidence.causes.examples(SkewTooLarge):
            skews.setdefault(cause.topology_key, cause)
        for key, skew in skews.items():
            if skew.domains >= skew.min_domains:
                yield from emptiest_domain(pod, cluster, evidence.causes, skew)
            yield from pods_by_domain(pod, cluster, key)


def _allowed_nodes(skew: SkewTooLarge, refused: set[str], evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes on which the topology spread constraint would allow the pod.

    Nodes that the constraint ignores, because of nodeAffinityPolicy or nodeTaintsPolicy, are left
    out.
    """
    rule = next(
        (
            c
            for c in evidence.pod.spec.topology_spread_constraints
            if c.topology_key == skew.topology_key
        ),
        None,
    )
    uncounted: list[type] = []
    if rule is None or rule.node_affinity_policy != "Ignore":
        uncounted.append(NodeAffinityMismatch)
    if rule is not None and rule.node_taints_policy == "Honor":
        uncounted.append(UntoleratedTaint)
    by_node = evidence.causes.by_node
    return tuple(
        name
        for name, node in evidence.cluster.nodes.items()
        if (domain := node.labels.get(skew.topology_key)) is not None
        and domain not in refused
        and (name in by_node or domain == skew.minimum_domain)
        and not any(type(cause) in uncounted for cause in by_node.get(name, ()))
    )


def _state(groups: Sequence[NodeGroup], count: int, evidence: Evidence) -> str:
    """Say briefly why these nodes reject the pod, such as "is tainted" or "are too full"."""
    stages, are = {group.stage for group in groups}, agree(count, "is", "are")
    if stages == {Stage.TAINTS}:
        return f"{are} tainted"
    if stages == {Stage.CAPACITY}:
        return f"{are} too full"
    if stages == {Stage.VOLUMES}:
        return "cannot reach its volume"
    if stages == {Stage.STATE}:
        state = phrase(groups[0], evidence).partition(" ")[2]
        is_plain = len(groups) == 1 and phrase(groups[0], evidence).startswith(("is ", "are "))
        return f"{are} {state if is_plain else 'unavailable'}"
    return "cannot take it"


def _old_pods(evidence: Evidence) -> int:
    """Count the pods from other revisions of the Deployment that affect this pod's spreading.

    These are the pods that match one of its DoNotSchedule topology spread constraints.
    """
    pod = evidence.pod
    label = revision_label_of(pod)
    revision, rules = pod.labels.get(label), pod.spec.topology_spread_constraints
    if revision is None or any(label in rule.match_label_keys for rule in rules):
        return 0
    selectors = [parse(rule.label_selector) for rule in rules if is_hard(rule)]
    return sum(
        other.labels.get(label, revision) != revision
        and not other.terminating
        and any(selector.matches(other.labels) for selector in selectors)
        and is_sibling(other.pod, evidence)
        for pods in evidence.cluster.pods_in_namespace(pod.namespace).values()
        for other in pods
    )
