"""The diagnoses for a pod whose rule to spread cannot be met."""

from collections import Counter
from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import (
    format_count,
    format_range,
    inflect,
    join_few_names,
    join_names,
    noun_and_names,
)
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import (
    alone_on,
    groups_of,
    is_sibling,
    topology_noun,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.meant_values import MeantValue
from kschedx.diagnosis.explain.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.explain.rejections.funnel_rows import cordon_clause, describe_obstacle
from kschedx.diagnosis.explain.rejections.node_rows import (
    named_or_counted,
    rejection_rows,
    rows_beside_obstacle,
)
from kschedx.diagnosis.explain.remark import Causes, Remark, make_remark
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.pod import Pod, TopologySpreadConstraint
from kschedx.model.api.selectors import parse
from kschedx.model.cluster.ownership import revision_label_of
from kschedx.model.cluster.placement import HOSTNAME, is_hard
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_selectors import RENAMED_LABELS
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    SkewTooLarge,
    SpreadLabelMissing,
)
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource


class TopologyLabelMissing(Diagnosis):
    """The nodes lack the label that is the topologyKey of the pod's spread constraint or affinity.

    This is common with zone labels in clusters that do not run in a cloud.
    """

    code = "topology-label-missing"
    helps = "Label the nodes, use another topologyKey, or make the rule optional."

    topology_key: str
    rule: str
    """The kind of rule that has the topologyKey: "spread rule" or "pod affinity"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        left = evidence.left
        if not left:
            return None
        # Nodes that only this label excludes say more than tainted nodes that have it.
        groups = evidence.funnel.groups if left[0].stage is FunnelStage.TAINTS else left
        for group in groups:
            cause = group.cause
            if isinstance(cause, SpreadLabelMissing | AffinityLabelMissing):
                rule = "spread rule" if isinstance(cause, SpreadLabelMissing) else "pod affinity"
                return cls(cause.topology_key, rule)
        return None

    def nowhere(self, evidence: Evidence) -> bool:
        return not any(self.topology_key in n.labels for n in evidence.cluster.nodes.values())

    def reason(self, evidence: Evidence) -> str:
        allowed = "" if self.nowhere(evidence) else " that it may use"
        return f"no node{allowed} has the label {self.topology_key}, which its {self.rule} needs"

    def meant(self, evidence: Evidence) -> str:
        keys = sorted({key for node in evidence.cluster.nodes.values() for key in node.labels})
        successor = RENAMED_LABELS.get(self.topology_key, "")
        meant = successor if successor in keys else likely_intended_name(self.topology_key, keys)
        return meant if self.nowhere(evidence) else ""

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        key = self.meant(evidence) or self.topology_key
        nodes = evidence.cluster.nodes
        labelled = [name for name, node in nodes.items() if key in node.labels]
        if labelled:
            yield Row(Label.NEEDS, f"{self.topology_key} (topologyKey)")
            yield Row(Label.FOUND, f"{key} on {named_or_counted(labelled, evidence)}")
        if key == self.topology_key:
            yield from rejection_rows(labelled, evidence)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if meant := self.meant(evidence):
            yield MeantValue("topologyKey", self.topology_key, meant)


_MAX_DOMAINS: Final = 12


def _rules(pod: Pod, key: str) -> Iterator[TopologySpreadConstraint]:
    return (
        constraint
        for constraint in pod.spec.topology_spread_constraints
        if constraint.topology_key == key
    )


def emptiest_domain(
    pod: PodView, cluster: ClusterView, causes: Causes, skew: SkewTooLarge
) -> Iterator[Remark]:
    """Yield a remark if the emptiest topology domain, such as a zone, cannot take the pod.

    The emptiest domain is the one with the fewest matching pods. Because of `maxSkew`, it then
    limits the number of pods in all other domains.
    """
    nodes = cluster.index.by_labels((skew.topology_key,)).get((skew.minimum_domain,), ())
    by_node = causes.by_node
    others = [
        [cause for cause in on_node if not isinstance(cause, SkewTooLarge)]
        for on_node in (by_node.get(node.name, ()) for node in nodes)
    ]
    if not nodes or not all(others):
        return
    policies = {
        constraint.node_taints_policy or "Ignore"
        for constraint in _rules(pod.pod, skew.topology_key)
    }
    cordoned = all(any(map(is_cordon, on_node)) for on_node in others)
    tainted = all(any(isinstance(c, UntoleratedTaint) for c in on_node) for on_node in others)
    maximum = skew.minimum + skew.max_skew
    message = (
        f"{join_names([node.name for node in nodes])} cannot take the pod "
        f"({join_names([cause.subject() for cause in others[0] if not is_cordon_taint(cause)])}) "
        f"but {inflect(len(nodes), 'counts', 'count')} as the domain with the fewest matching pods "
        f"({skew.minimum}), so no domain may have more than {maximum}"
    )
    if tainted and "Ignore" in policies:
        message += "; it counts because nodeTaintsPolicy is Ignore"
    elif cordoned and not tainted:
        message += f"; it lacks taint {UNSCHEDULABLE.key}, so nodeTaintsPolicy cannot exclude it"
    if cordoned:
        message += "; this ends once the node is uncordoned or deleted"
    yield make_remark(
        "minimum-held-by-closed-node",
        message,
        *(node.node for node in nodes),
        topology_key=skew.topology_key,
        domain=skew.minimum_domain,
        minimum=skew.minimum,
        most_per_domain=maximum,
        node_count=len(nodes),
        closed_by=[cause.code for cause in others[0]],
        node_taints_policies=sorted(policies),
    )


def pods_by_domain(pod: PodView, cluster: ClusterView, key: str) -> Iterator[Remark]:
    """Yield a remark that shows how the pods are spread over the topology key `key`.

    It counts the pods in each domain that match the pod's topology spread constraint. Each count is
    broken down by the `pod-template-hash` label.
    """
    selector = next(
        (
            constraint.label_selector
            for constraint in _rules(pod.pod, key)
            if constraint.label_selector
        ),
        None,
    )
    values = [value for (value,) in cluster.index.by_labels((key,)) if value is not None]
    if selector is None or not 0 < len(values) <= _MAX_DOMAINS:
        return
    domains = {value: Counter[str]() for value in sorted(values)}
    for name, pods in cluster.select(pod.namespace, parse(selector)).items():
        if (domain := cluster.nodes[name].labels.get(key)) is not None:
            running = (other.pod for other in pods if not other.terminating)
            domains[domain].update(
                replica.labels.get(revision_label_of(replica), "") for replica in running
            )
    revisions = {
        domain: {revision: n for revision, n in sorted(pods.items()) if revision}
        for domain, pods in domains.items()
    }
    counts = []
    for domain, total in domains.items():
        parts = ", ".join(f"{n} of {revision}" for revision, n in revisions[domain].items())
        counts.append(f"{domain} {total.total()}{f' ({parts})' if parts else ''}")
    yield make_remark(
        "spread-counts",
        f"matching pods by {key}: {', '.join(counts)}",
        topology_key=key,
        pods_by_domain={domain: pods.total() for domain, pods in domains.items()},
        pods_by_revision={domain: pods for domain, pods in revisions.items() if pods},
    )


class TooFewDomains(Diagnosis):
    """A topology spread constraint of the pod has a minDomains above the number of zones or nodes.

    Until there are that many, each zone or node may have at most maxSkew matching pods.
    """

    code = "too-few-domains"
    helps = "Add a node in a new zone, or lower minDomains."

    topology_key: str
    domain_count: int
    min_domains: int
    max_skew: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for skew in alone_on(SkewTooLarge, evidence).values():
            if skew.domains < skew.min_domains:
                return cls(skew.topology_key, skew.domains, skew.min_domains, skew.max_skew)
        return None

    def reason(self, evidence: Evidence) -> str:
        wanted = format_count(self.min_domains, topology_noun(self.topology_key))
        exist = f"{inflect(self.domain_count, 'is', 'are')} only {self.domain_count}"
        return f"its spread rule asks for {wanted}, and there {exist}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        word = topology_noun(self.topology_key)
        most = format_count(self.max_skew, "pod")
        wanted = f"{format_count(self.min_domains, word)} (minDomains)"
        yield Row(Label.NEEDS, f"{wanted}, to have more than {most} (maxSkew) in a {word}")
        skews = evidence.funnel.causes(SkewTooLarge).values()
        names = sorted({each.domain for each in skews if each.topology_key == self.topology_key})
        if len(names) == self.domain_count:
            yield Row(Label.FOUND, noun_and_names(word, names))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        skews = {cause.topology_key: cause for cause in evidence.causes.examples(SkewTooLarge)}
        for key, skew in skews.items():
            if skew.domains < skew.min_domains:
                yield make_remark(
                    "too-few-domains",
                    f"the nodes have {format_count(skew.domains, 'domain')} of {key}, but "
                    f"minDomains is {skew.min_domains}, so the minimum counts as 0; a node in "
                    "another domain would change that",
                    topology_key=key,
                    domain_count=skew.domains,
                    min_domains=skew.min_domains,
                )


class SpreadBlocked(Diagnosis):
    """A topology spread constraint allows only the emptiest zones or nodes, which reject the pod.

    The emptiest are those with the fewest matching pods. By default, they include nodes that are
    tainted, cordoned or full.
    """

    code = "spread-blocked"
    may_need_nodes = True
    helps = (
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
    """The distinct numbers of matching pods in the excluded zones or nodes, in ascending order."""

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

    def _places(self, evidence: Evidence) -> str:
        """Return the allowed domains in words, such as "cp-1" or "zone b"."""
        if self._by_node:
            return named_or_counted(self.nodes, evidence)
        return noun_and_names(topology_noun(self.topology_key), self.domains)

    def reason(self, evidence: Evidence) -> str:
        why = describe_obstacle(groups_of(self.nodes, evidence), evidence)
        if not (why or self._by_node) and (cordons := cordon_clause(self.nodes, evidence)):
            return f"its spread rule only allows {self._places(evidence)}, where {cordons}"
        why = why or "cannot take it"
        which = inflect(len(self.nodes), f"whose only node {self.nodes[0]}", "whose nodes")
        which = "which" if self._by_node else which
        return f"its spread rule only allows {self._places(evidence)}, {which} {why}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        word = topology_noun(self.topology_key)
        yield Row(Label.NEEDS, f"an even spread of its pods over {word}s (maxSkew {self.max_skew})")
        yield self._counts_row(evidence)
        if old := _old_pods(evidence):
            yield Row(Label.FOUND, f"{format_count(old, 'pod')} of another revision among them")
        yield from rows_beside_obstacle(self.nodes, evidence)
        yield from _rows_on_room(groups_of(self.nodes, evidence)[-1], evidence)

    def _counts_row(self, evidence: Evidence) -> Row:
        pods = format_count(self.minimum, "pod")
        if self.domains[1:] and self.max_skew > 1:  # the allowed domains may differ
            pods = f"fewer than {format_count(self.others[0], 'pod')} each"
        elif self.domains[1:] and self.minimum:
            pods = f"{pods} each"
        others = format_range(self.others[0], self.others[-1])
        at = "on" if self._by_node else "in"
        word = topology_noun(self.topology_key)
        places = self._places(evidence)
        return Row(Label.FOUND, f"{pods} {at} {places}, and {others} {at} each other {word}")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        skews: dict[str, SkewTooLarge] = {}
        for cause in evidence.causes.examples(SkewTooLarge):
            skews.setdefault(cause.topology_key, cause)
        for key, skew in skews.items():
            if skew.domains >= skew.min_domains:
                yield from emptiest_domain(pod, cluster, evidence.causes, skew)
            yield from pods_by_domain(pod, cluster, key)


def _rows_on_room(group: RejectionGroup, evidence: Evidence) -> Iterator[Row]:
    """Yield what the allowed nodes all lack as well, if another spread rule rejects them."""
    causes = (evidence.causes.by_node[node] for node in group.nodes)
    short = ({c.resource for c in each if isinstance(c, InsufficientResource)} for each in causes)
    if isinstance(group.cause, SkewTooLarge) and (resources := sorted(set.intersection(*short))):
        nodes = named_or_counted(group.nodes, evidence)
        have = inflect(len(group.nodes), "has", "have")
        yield Row(Label.NODES, f"{nodes} also {have} too little free {join_few_names(resources)}")


def empty_tainted_nodes(skew: SkewTooLarge, evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes of the empty domains, if their taints keep the pod off all of them."""
    if skew.minimum or skew.max_skew > 1 or skew.domains < skew.min_domains:
        return ()
    skews = (cause for _, cause in evidence.causes.on_nodes(SkewTooLarge))
    refused = {each.domain for each in skews if each.topology_key == skew.topology_key}
    nodes = _allowed_nodes(skew, refused, evidence)
    return nodes if all(g.stage is FunnelStage.TAINTS for g in groups_of(nodes, evidence)) else ()


def _allowed_nodes(skew: SkewTooLarge, refused: set[str], evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes on which the topology spread constraint would allow the pod.

    Nodes that the constraint ignores, because of nodeAffinityPolicy or nodeTaintsPolicy, are left
    out.
    """
    rule = next(_rules(evidence.pod, skew.topology_key), None)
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


def _old_pods(evidence: Evidence) -> int:
    """Count the pods from other revisions of the Deployment that affect this pod's spreading."""
    pod = evidence.pod
    label = revision_label_of(pod)
    revision = pod.labels.get(label)
    rules = pod.spec.topology_spread_constraints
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
