"""Diagnoses for a pod that is Pending because of a topology spread constraint.

For example, maxSkew 1 allows the next replica only in zone b, whose only node is cordoned. Messages
call a constraint a "spread rule". A *domain* is one value of its topology key, such as one zone.
`evidence` holds the result of replaying the scheduler for the pod, in which `SkewTooLarge` is the
cause on each node that the constraint rules out. In that cause, `domains` is the number of domains,
and `minimum` the number of matching pods in the emptiest one, `minimum_domain`.

Each `recognize` returns None unless its diagnosis applies. *Remarks* are extra facts for
`--details`, which are collected even if the pod gets another diagnosis.
"""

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
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.neighbours.scope import (
    is_sibling,
    nodes_rejected_only_by,
    rejection_groups_of,
    topology_noun,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup
from kschedx.diagnosis.rejections.node_rows import (
    name_or_count_nodes,
    rejection_rows,
    rows_beside_obstacle,
)
from kschedx.diagnosis.rejections.predicates import cordon_clause, describe_obstacle
from kschedx.diagnosis.remark import CauseIndex, Remark, make_remark
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.pod import Pod, TopologySpreadConstraint
from kschedx.model.api.selectors import parse_label_selector
from kschedx.model.cluster.scheduling.placement import HOSTNAME, is_hard_spread
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import revision_label_of
from kschedx.model.ecosystem.node_selectors import RENAMED_LABELS
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    SkewTooLarge,
    SpreadLabelMissing,
)
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.rows.row import Label, Row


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
        groups = evidence.remaining_groups
        if not groups:
            return None
        if groups[0].stage is FunnelStage.TAINTS:
            # Taints exclude the nodes that come closest. If other nodes lack this label, that is
            # the more useful explanation, so look at all nodes.
            groups = evidence.funnel.groups
        for group in groups:
            cause = group.cause
            if isinstance(cause, SpreadLabelMissing | AffinityLabelMissing):
                rule = "spread rule" if isinstance(cause, SpreadLabelMissing) else "pod affinity"
                return cls(cause.topology_key, rule)
        return None

    def is_on_no_node(self, evidence: Evidence) -> bool:
        """Return whether no node in the whole cluster has the label."""
        return not any(self.topology_key in n.labels for n in evidence.cluster.nodes.values())

    def reason(self, evidence: Evidence) -> str:
        restriction = "" if self.is_on_no_node(evidence) else " that it may use"
        return (
            f"no node{restriction} has the label {self.topology_key}, which its {self.rule} needs"
        )

    def intended_key(self, evidence: Evidence) -> str:
        """Return the node label that a misspelt or deprecated topologyKey stands for; or ""."""
        if not self.is_on_no_node(evidence):
            return ""
        keys = sorted({key for node in evidence.cluster.nodes.values() for key in node.labels})
        successor = RENAMED_LABELS.get(self.topology_key, "")
        return successor if successor in keys else likely_intended_name(self.topology_key, keys)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        key = self.intended_key(evidence) or self.topology_key
        nodes = evidence.cluster.nodes
        labelled = [name for name, node in nodes.items() if key in node.labels]
        if labelled:
            yield Row(Label.NEEDS, f"{self.topology_key} (topologyKey)")
            yield Row(Label.FOUND, f"{key} on {name_or_count_nodes(labelled, evidence)}")
        if key == self.topology_key:  # the key is right, so say why its nodes reject the pod
            yield from rejection_rows(labelled, evidence)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if meant := self.intended_key(evidence):
            yield MeantValue("topologyKey", self.topology_key, meant)


_MAX_DOMAINS: Final = 12
"""The largest number of domains for which a remark lists the pods in each."""


def _constraints_with_key(pod: Pod, key: str) -> Iterator[TopologySpreadConstraint]:
    """Yield the pod's topology spread constraints that have this topology key."""
    return (
        constraint
        for constraint in pod.spec.topology_spread_constraints
        if constraint.topology_key == key
    )


def remark_on_emptiest_domain(
    pod: PodView, cluster: ClusterView, causes: CauseIndex, skew: SkewTooLarge
) -> Iterator[Remark]:
    """Yield a remark if the emptiest topology domain, such as a zone, cannot take the pod.

    The emptiest domain is the one with the fewest matching pods. Because of `maxSkew`, it then
    limits the number of pods in all other domains.
    """
    nodes = cluster.node_index.by_labels((skew.topology_key,)).get((skew.minimum_domain,), ())
    causes_by_node = causes.by_node
    other_causes = []  # for each node, its causes apart from the skew
    for node in nodes:
        node_causes = causes_by_node.get(node.name, ())
        other_causes.append([cause for cause in node_causes if not isinstance(cause, SkewTooLarge)])
    if not nodes or not all(other_causes):
        return  # the remark needs every node of the domain to reject the pod for another cause

    constraints = _constraints_with_key(pod.pod, skew.topology_key)
    taint_policies = {constraint.node_taints_policy or "Ignore" for constraint in constraints}
    are_cordoned = all(any(map(is_cordon, on_node)) for on_node in other_causes)
    are_tainted = all(any(map(_is_taint, on_node)) for on_node in other_causes)
    maximum = skew.minimum + skew.max_skew
    obstacles = [cause.short_label() for cause in other_causes[0] if not is_cordon_taint(cause)]
    message = (
        f"{join_names([node.name for node in nodes])} cannot take the pod "
        f"({join_names(obstacles)}) "
        f"but {inflect(len(nodes), 'counts', 'count')} as the domain with the fewest matching pods "
        f"({skew.minimum}), so no domain may have more than {maximum}"
    )
    if are_tainted and "Ignore" in taint_policies:
        message += "; it counts because nodeTaintsPolicy is Ignore"
    elif are_cordoned and not are_tainted:
        message += f"; it lacks taint {UNSCHEDULABLE.key}, so nodeTaintsPolicy cannot exclude it"
    if are_cordoned:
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
        closed_by=[cause.code for cause in other_causes[0]],
        node_taints_policies=sorted(taint_policies),
    )


def _is_taint(cause: Cause) -> bool:
    return isinstance(cause, UntoleratedTaint)


def remark_on_pods_per_domain(pod: PodView, cluster: ClusterView, key: str) -> Iterator[Remark]:
    """Yield a remark that shows how the pods are spread over the topology key `key`.

    It counts the pods in each domain that match the pod's topology spread constraint. Each count is
    broken down by revision, as in "a 3 (2 of 5d8f, 1 of 7c9b), b 0".
    """
    selectors = (constraint.label_selector for constraint in _constraints_with_key(pod.pod, key))
    selector = next(filter(None, selectors), None)
    domains = [value for (value,) in cluster.node_index.by_labels((key,)) if value is not None]
    if selector is None or not 0 < len(domains) <= _MAX_DOMAINS:
        return

    # For each domain, the number of pods of each revision. A pod without a revision counts as "".
    counters = {domain: Counter[str]() for domain in sorted(domains)}
    for node_name, pods in cluster.select_pods(
        pod.namespace, parse_label_selector(selector)
    ).items():
        domain = cluster.nodes[node_name].labels.get(key)
        if domain is None:
            continue
        for view in pods:
            if not view.terminating:  # the scheduler does not count terminating pods either
                counters[domain][view.pod.labels.get(revision_label_of(view.pod), "")] += 1

    pods_by_revision = {}
    descriptions = []
    for domain, counter in counters.items():
        description = f"{domain} {counter.total()}"
        revisions = {revision: count for revision, count in sorted(counter.items()) if revision}
        if revisions:
            pods_by_revision[domain] = revisions
            parts = ", ".join(f"{count} of {revision}" for revision, count in revisions.items())
            description += f" ({parts})"
        descriptions.append(description)
    yield make_remark(
        "spread-counts",
        f"matching pods by {key}: {', '.join(descriptions)}",
        topology_key=key,
        pods_by_domain={domain: counter.total() for domain, counter in counters.items()},
        pods_by_revision=pods_by_revision,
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
        for skew in nodes_rejected_only_by(SkewTooLarge, evidence).values():
            if skew.domains < skew.min_domains:
                return cls(skew.topology_key, skew.domains, skew.min_domains, skew.max_skew)
        return None

    def reason(self, evidence: Evidence) -> str:
        wanted = format_count(self.min_domains, topology_noun(self.topology_key))
        verb = inflect(self.domain_count, "is", "are")
        return f"its spread rule asks for {wanted}, and there {verb} only {self.domain_count}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        noun = topology_noun(self.topology_key)
        yield Row(
            Label.NEEDS,
            f"{format_count(self.min_domains, noun)} (minDomains), "
            f"to have more than {format_count(self.max_skew, 'pod')} (maxSkew) in a {noun}",
        )
        skews = evidence.funnel.main_causes(SkewTooLarge).values()
        domains = sorted({skew.domain for skew in skews if skew.topology_key == self.topology_key})
        if len(domains) == self.domain_count:  # a partial list would contradict the headline
            yield Row(Label.FOUND, noun_and_names(noun, domains))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        skews = {
            cause.topology_key: cause for cause in evidence.causes.distinct_causes(SkewTooLarge)
        }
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
        skew = next(iter(nodes_rejected_only_by(SkewTooLarge, evidence).values()), None)
        if skew is None:
            return None
        key = skew.topology_key
        pod_count_by_refused_domain = {
            cause.domain: cause.count
            for _, cause in evidence.causes.on_nodes(SkewTooLarge)
            if cause.topology_key == key
        }
        nodes = _allowed_nodes(skew, set(pod_count_by_refused_domain), evidence)
        if not nodes:
            return None
        domains = sorted({evidence.cluster.nodes[node].labels[key] for node in nodes})
        pod_counts = tuple(sorted(set(pod_count_by_refused_domain.values())))
        return cls(key, skew.max_skew, tuple(domains), nodes, skew.minimum, pod_counts)

    @property
    def _is_per_node(self) -> bool:
        """Whether each node is a domain of its own."""
        return self.topology_key == HOSTNAME

    def _describe_allowed_domains(self, evidence: Evidence) -> str:
        """Return the allowed domains in words, such as "cp-1" or "zone b"."""
        if self._is_per_node:
            return name_or_count_nodes(self.nodes, evidence)
        return noun_and_names(topology_noun(self.topology_key), self.domains)

    def reason(self, evidence: Evidence) -> str:
        places = self._describe_allowed_domains(evidence)
        obstacle = describe_obstacle(rejection_groups_of(self.nodes, evidence), evidence)
        if not obstacle and not self._is_per_node:
            # The nodes have no obstacle in common. If some are cordoned, say at least that.
            cordons = cordon_clause(self.nodes, evidence)
            if cordons:
                return f"its spread rule only allows {places}, where {cordons}"
        obstacle = obstacle or "cannot take it"
        if self._is_per_node:  # "only allows these nodes" would read like a node selector
            places = inflect(len(self.nodes), places, f"one of {places}")
            return f"its spread rule needs the next pod on {places}, which {obstacle}"
        subject = inflect(len(self.nodes), f"whose only node {self.nodes[0]}", "whose nodes")
        return f"its spread rule only allows {places}, {subject} {obstacle}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        noun = topology_noun(self.topology_key)
        yield Row(Label.NEEDS, f"an even spread of its pods over {noun}s (maxSkew {self.max_skew})")
        yield self._counts_row(evidence)
        if old_pod_count := _count_pods_of_other_revisions(evidence):
            yield Row(
                Label.FOUND, f"{format_count(old_pod_count, 'pod')} of another revision among them"
            )
        yield from rows_beside_obstacle(self.nodes, evidence)
        yield from _shortage_rows(rejection_groups_of(self.nodes, evidence)[-1], evidence)

    def _counts_row(self, evidence: Evidence) -> Row:
        """Return a row such as "0 pods in zone b, and 2 in each other zone"."""
        allowed_count = format_count(self.minimum, "pod")
        if len(self.domains) > 1 and self.max_skew > 1:
            # With such a maxSkew, the allowed domains may have different numbers of pods.
            allowed_count = f"fewer than {format_count(self.others[0], 'pod')} each"
        elif len(self.domains) > 1 and self.minimum:
            allowed_count = f"{allowed_count} each"
        other_counts = format_range(self.others[0], self.others[-1])
        preposition = "on" if self._is_per_node else "in"
        return Row(
            Label.FOUND,
            f"{allowed_count} {preposition} {self._describe_allowed_domains(evidence)}, "
            f"and {other_counts} {preposition} each other {topology_noun(self.topology_key)}",
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        skews: dict[str, SkewTooLarge] = {}
        for cause in evidence.causes.distinct_causes(SkewTooLarge):
            skews.setdefault(cause.topology_key, cause)
        for key, skew in skews.items():
            # With fewer domains than minDomains, the minimum is 0 whatever any domain holds.
            if skew.domains >= skew.min_domains:
                yield from remark_on_emptiest_domain(pod, cluster, evidence.causes, skew)
            yield from remark_on_pods_per_domain(pod, cluster, key)


def _shortage_rows(group: RejectionGroup, evidence: Evidence) -> Iterator[Row]:
    """Yield a row on the resources that all nodes of `group` lack, if their main cause is a skew.

    These nodes are allowed by one spread constraint and rejected by another. Without this row, it
    would seem that relaxing the other constraint is enough.
    """
    if not isinstance(group.cause, SkewTooLarge):
        return
    short_resources_per_node = []
    for node in group.nodes:
        causes = evidence.causes.by_node[node]
        short_resources_per_node.append(
            {cause.resource for cause in causes if isinstance(cause, InsufficientResource)}
        )
    if resources := sorted(set.intersection(*short_resources_per_node)):
        nodes = name_or_count_nodes(group.nodes, evidence)
        verb = inflect(len(group.nodes), "has", "have")
        yield Row(Label.NODES, f"{nodes} also {verb} too little free {join_few_names(resources)}")


def empty_tainted_nodes(skew: SkewTooLarge, evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes of the domains without matching pods, if taints keep the pod off them all.

    Return () if any of these nodes has another main cause, if the constraint also allows the pod in
    domains that are not empty, or if there are fewer domains than minDomains.
    """
    if skew.minimum or skew.max_skew > 1 or skew.domains < skew.min_domains:
        return ()
    refused_domains = {
        cause.domain
        for _, cause in evidence.causes.on_nodes(SkewTooLarge)
        if cause.topology_key == skew.topology_key
    }
    nodes = _allowed_nodes(skew, refused_domains, evidence)
    are_all_tainted = all(
        group.stage is FunnelStage.TAINTS for group in rejection_groups_of(nodes, evidence)
    )
    return nodes if are_all_tainted else ()


def _allowed_nodes(
    skew: SkewTooLarge, refused_domains: set[str], evidence: Evidence
) -> tuple[str, ...]:
    """Return the nodes on which the topology spread constraint behind `skew` would allow the pod.

    Nodes that the constraint ignores, because of nodeAffinityPolicy or nodeTaintsPolicy, are left
    out.
    """
    constraint = next(_constraints_with_key(evidence.pod, skew.topology_key), None)
    # By default, nodeAffinityPolicy is Honor and nodeTaintsPolicy is Ignore.
    excluding_causes: list[type] = []
    if constraint is None or constraint.node_affinity_policy != "Ignore":
        excluding_causes.append(NodeAffinityMismatch)
    if constraint is not None and constraint.node_taints_policy == "Honor":
        excluding_causes.append(UntoleratedTaint)

    causes_by_node = evidence.causes.by_node
    allowed = []
    for name, node in evidence.cluster.nodes.items():
        domain = node.labels.get(skew.topology_key)
        if domain is None or domain in refused_domains:
            continue
        # Of the nodes that the scheduler has not evaluated, only the emptiest domain is known to
        # be allowed.
        if name not in causes_by_node and domain != skew.minimum_domain:
            continue
        if not any(type(cause) in excluding_causes for cause in causes_by_node.get(name, ())):
            allowed.append(name)
    return tuple(allowed)


def _count_pods_of_other_revisions(evidence: Evidence) -> int:
    """Count the pods from other revisions of the pod's workload that its spread rules count."""
    pod = evidence.pod
    revision_label = revision_label_of(pod)
    revision = pod.labels.get(revision_label)
    constraints = pod.spec.topology_spread_constraints
    if revision is None:
        return 0
    if any(revision_label in constraint.match_label_keys for constraint in constraints):
        return 0  # with that label in matchLabelKeys, only the pod's own revision is counted
    selectors = [
        parse_label_selector(rule.label_selector) for rule in constraints if is_hard_spread(rule)
    ]
    count = 0
    for pods in evidence.cluster.pods_in_namespace(pod.namespace).values():
        for other in pods:
            if other.labels.get(revision_label, revision) == revision or other.terminating:
                continue
            is_selected = any(selector.matches(other.labels) for selector in selectors)
            if is_selected and is_sibling(other.pod, evidence):
                count += 1
    return count
