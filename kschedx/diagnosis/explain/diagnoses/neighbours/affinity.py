"""The diagnoses for a pod that must run next to other pods."""

from collections.abc import Iterator
from typing import Self

from kschedx.base.published import Hidden
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import as_sentence, inflect, join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import (
    alone_on,
    groups_of,
    matches,
    on_all_available,
    owners,
    pods_named,
    selector_of,
    topology_noun,
    with_labels,
    workload_rows,
)
from kschedx.diagnosis.explain.diagnoses.nodes.labels import correction_of, unmet_labels
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.explain.meant_values import MeantValue
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_obstacle
from kschedx.diagnosis.explain.rejections.node_rows import named_or_counted, rows_beside_obstacle
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.node_kinds import has_addresses_for
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.printed_commands import kschedx
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_selectors import PARTNER_REMEDIES
from kschedx.replay.engine.causes.neighbours import NoPodToBeNear
from kschedx.replay.engine.causes.room import TooManyPods


class PartnerPending(Diagnosis):
    """The pod's affinity requires it to run next to another pod, which is Pending too."""

    code = "partner-pending"
    helps = "Ask why the other pod is Pending, and fix that."

    topology_key: str
    selector: str
    partners: tuple[str, ...]
    mutual: bool
    """Whether the first of `partners` has an affinity to this pod too, so that each waits."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = unmatched_affinity(evidence)
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        partners = cluster.waiting_partners(pod) if cause is not None else ()
        if cause is None or not partners:
            return None
        partner = cluster.waiting[partners[0]]
        terms = partner.affinity.required
        mutual = bool(terms) and all(
            matches(term, pod, cluster) and not matches(term, partner, cluster) for term in terms
        )
        return cls(cause.topology_key, cause.selector, partners, mutual)

    def workloads(self, evidence: Evidence) -> list[str]:
        return owners([evidence.cluster.waiting[key].pod for key in self.partners], evidence)

    def reason(self, evidence: Evidence) -> str:
        names = self.workloads(evidence)
        are = inflect(len(names), "is", "are")
        return f"it must run next to {join_few_names(names, 'or')}, which {are} Pending too"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield _needs_row(self.topology_key, self.selector, evidence)
        yield Row(Label.FOUND, f"only {name_pods(self.partners, evidence)}, without a node")
        if self.mutual:
            partner = self.workloads(evidence)[0]
            yield Row(Label.WHY, f"{partner} must run next to it in turn, so neither can be first")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        found = super().outlook(evidence)
        return (
            waiting_outlook("such a pod has a node")
            if found == STAYS and not self.mutual
            else found
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        cluster = evidence.cluster
        rejected = evidence.causes.on_nodes(NoPodToBeNear)
        if waiting := cluster.waiting_partners(evidence.attempt.pod) if rejected else ():
            yield make_remark(
                "partner-waits",
                f"{kschedx('why', waiting[0])} explains why that pod has no node",
                *(cluster.waiting[key].pod for key in waiting),
                partners=list(waiting),
            )


class NoPartner(Diagnosis):
    """The pod's affinity requires it to run next to another pod, and no such pod exists."""

    code = "no-partner"
    helps = (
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
        none = "there is none" if evidence.snapshot.complete else "none was read"
        labels = _with_labels(self.selector, evidence)
        return f"it must run next to a pod {labels}, and {none} in {self.namespaces}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.term_count > 1:
            terms = [str(term.selector) for term in evidence.attempt.pod.affinity.required]
            yield Row(
                Label.NEEDS, f"one pod that matches all of {join_names(terms)} (pod affinity)"
            )
        else:
            yield _needs_row(self.topology_key, self.selector, evidence)
        if typo := misspelling(evidence):
            yield Row(Label.FOUND, f"a pod that matches with {typo.right} instead of {typo.wrong}")
        elif other := in_other_namespace(evidence):
            owner = evidence.workload_of(pods_named([other], evidence)[0])
            yield Row(Label.FOUND, f"{owner}, which has these labels in another namespace")

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if typo := misspelling(evidence):
            yield typo


def _needs_row(topology_key: str, selector: str, evidence: Evidence) -> Row:
    domain = topology_noun(topology_key)
    labels = _with_labels(selector, evidence)
    return Row(Label.NEEDS, f"the same {domain} as a pod {labels} (pod affinity)")


def _with_labels(selector: str, evidence: Evidence) -> str:
    return with_labels(selector_of(selector, evidence.attempt.pod))


def unmatched_affinity(evidence: Evidence) -> NoPodToBeNear | None:
    """Return why the pod is rejected, if its required pod affinity matches no pod at all."""
    left = evidence.left
    if not left or left[0].stage.permanent or not evidence.causes.examples(NoPodToBeNear):
        return None
    for group in left:
        for cause in evidence.causes.by_node[group.nodes[0]]:
            if isinstance(cause, NoPodToBeNear) and not cause.elsewhere:
                return cause
    return None


def in_other_namespace(evidence: Evidence) -> str:
    """Return a pod that has the labels that the affinity selects, but is in the wrong namespace."""
    term = evidence.attempt.pod.affinity.required[0]
    cluster = evidence.cluster
    pods = (pod for node in cluster.nodes.values() for pod in node.select(term.selector))
    return next((pod.key for pod in pods if not matches(term, pod, cluster)), "")


def misspelling(evidence: Evidence) -> MeantValue | None:
    """Return the correction of a label or namespace with which the affinity would find a pod."""
    pod = evidence.pod
    cluster = evidence.cluster
    placed = [view.pod for node in cluster.nodes.values() for view in node.pods]
    namespaces = {neighbour.namespace for neighbour in placed}
    pairs = list[tuple[str, str, str]]()
    near = pod.spec.affinity and pod.spec.affinity.pod_affinity
    for term in near.required if near else ():
        for name in term.namespaces:
            pairs.append(("namespace", name, likely_intended_name(name, namespaces - {name})))
        there = [
            neighbour
            for neighbour in placed
            if neighbour.namespace in (term.namespaces or [pod.namespace])
        ]
        for unmet in unmet_labels(term.label_selector, {}):
            if meant := correction_of(unmet, there):
                wrong = (
                    likely_intended_name(meant.value, unmet.values) if meant.value else unmet.key
                )
                pairs.append(("label", wrong, meant.value or meant.key))
    place = r"podAffinity/required\w+/\d+/(labelSelector|namespaces)/.*"
    typos = (
        MeantValue(f"pod affinity's {noun}", wrong, right, place)
        for noun, wrong, right in pairs
        if wrong and right
    )
    finding = (
        typo for typo in typos if placed_partners(cluster.view(typo.apply_to_pod(pod)), cluster)
    )
    return next(finding, None)


class PartnerMisplaced(Diagnosis):
    """The pod's affinity requires it to run next to another pod, but no node there can take it.

    The scheduler placed the other pod without regard to this one, and never moves it.
    """

    code = "partner-misplaced"
    helps = "Make room there, move the other pod, or widen the rule to the zone."
    fixed_shared_reason = "it must run next to a pod whose node cannot take it"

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
        cause = next(iter(causes.values()), None)
        cluster = evidence.cluster
        partners = placed_partners(evidence.attempt.pod, cluster) if cause is not None else []
        if cause is None or not partners:
            return None
        key = cause.topology_key
        hosts = (cluster.nodes[pod.pod.spec.node_name] for pod in partners)
        domains = {node.labels[key] for node in hosts if key in node.labels}
        nodes = tuple(n.name for n in cluster.nodes.values() if n.labels.get(key) in domains)
        if not nodes:
            return None
        advice = known_advice(partners[0])
        remedy = tuple(map(as_sentence, advice))
        keys = tuple(pod.key for pod in partners)
        full = _without_slot(evidence)
        limited = next((n.name for n in full if not has_addresses_for(len(n.pods) + 1, n)), "")
        return cls(key, cause.selector, keys, nodes, tuple(alone), remedy, limited)

    def reason(self, evidence: Evidence) -> str:
        why = describe_obstacle(groups_of(self.nodes, evidence), evidence)
        if self.topology_key == HOSTNAME:
            return (
                f"its pod affinity ties it to {join_few_names(self.nodes, 'or')}, "
                f"which {why or 'cannot take it'}"
            )
        labels = (evidence.cluster.nodes[node].labels[self.topology_key] for node in self.nodes)
        domains = f"{topology_noun(self.topology_key)} {join_few_names(sorted(set(labels)), 'or')}"
        if why:
            nodes = inflect(len(self.nodes), "only node", "nodes")
            return f"its pod affinity ties it to {domains}, whose {nodes} {why}"
        return f"its pod affinity ties it to {domains}, where no node can take it"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield _needs_row(self.topology_key, self.selector, evidence)
        pod, *others = pods = pods_named(self.partners, evidence)
        if others or not workload_kind(pod.metadata.controller).has_ordinals:
            yield from workload_rows(pods, evidence, self.topology_key)
        else:  # its name has no hash, and says which replica it is
            yield Row(Label.FOUND, f"pod {evidence.name(pod.key)} on {pod.spec.node_name}")
        yield from rows_beside_obstacle(self.nodes, evidence)
        if self.otherwise:
            nodes = named_or_counted(self.otherwise, evidence)
            yield Row(Label.NODES, f"{nodes} could take it without that rule", is_replayed=True)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if the pod's affinity selects its own replicas, and one has a node."""
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        if not evidence.causes.on_nodes(NoPodToBeNear):
            return
        itself = all(matches(term, pod, cluster) for term in pod.affinity.required)
        if others := placed_partners(pod, cluster) if itself else []:
            names = [
                f"{other.key} on {other.pod.spec.node_name}"
                f"{' (being deleted)' if other.terminating else ''}"
                for other in others
            ]
            yield make_remark(
                "not-the-first-of-its-kind",
                (
                    "the pod matches its own affinity rule, "
                    f"but must now run next to {join_names(names)}"
                ),
                *(other.pod for other in others),
                pod_count=len(others),
                terminating_count=sum(other.terminating for other in others),
            )


def _without_slot(evidence: Evidence) -> list[NodeView]:
    """Return the nodes that lack nothing but a free pod slot."""
    return [evidence.cluster.nodes[name] for name in alone_on(TooManyPods, evidence)]


def known_advice(partner: PodView) -> tuple[str, ...]:
    """Return an action, a cause and a note, if a known product has made the partner."""
    labels = partner.labels.items()
    return next((advice for label, advice in PARTNER_REMEDIES.items() if label in labels), ())


def placed_partners(pod: PodView, cluster: ClusterView) -> list[PodView]:
    """Return the pods on nodes that match all required affinity terms of the pod."""
    terms = pod.affinity.required
    return [
        other
        for node in (cluster.nodes.values() if terms else ())
        for other in node.select(terms[0].selector)
        if all(matches(term, other, cluster) for term in terms)
    ]
