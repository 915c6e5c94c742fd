"""Diagnoses for a pod that is Pending because its pod affinity requires it to run next to others.

A *partner* is a pod that the required pod affinity selects. The partner may be Pending too, may not
exist, or may run where no node can take this pod. `evidence` holds the result of replaying the
scheduler for the pod, in which `PodAffinityNotMet` is the cause on each node that the affinity
rules out. Each `recognize` returns None unless its diagnosis applies.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import as_sentence, inflect, join_few_names, join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.neighbours.scope import (
    causes_on_all_available_nodes,
    describe_selected_labels,
    distinct_workloads,
    find_term_selector,
    look_up_pods,
    nodes_rejected_only_by,
    rejection_groups_of,
    term_selects_pod,
    topology_noun,
    workload_rows,
)
from kschedx.diagnosis.diagnoses.nodes.labels import find_label_correction, unmet_labels
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes, rows_beside_obstacle
from kschedx.diagnosis.rejections.predicates import describe_obstacle
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import has_addresses_for
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.node_selectors import PARTNER_REMEDIES
from kschedx.replay.engine.causes.neighbours import PodAffinityNotMet
from kschedx.replay.engine.causes.room import TooManyPods
from kschedx.rows.row import Label, Row


class PartnerPending(Diagnosis):
    """The pod's affinity requires it to run next to another pod, which is Pending too."""

    code = "partner-pending"
    helps = "Ask why the other pod is Pending, and fix that."

    topology_key: str
    selector: str
    partners: tuple[str, ...]
    mutual: bool
    """Whether the first of `partners` has an affinity to this pod too, so that both wait."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = unmatched_affinity(evidence)
        if cause is None:
            return None
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        partners = cluster.pending_affinity_targets(pod)
        if not partners:
            return None
        partner = cluster.waiting[partners[0]]
        terms = partner.affinity.required
        # A partner that matches its own affinity does not wait: the scheduler lets it go first.
        mutual = bool(terms) and all(
            term_selects_pod(term, pod, cluster) and not term_selects_pod(term, partner, cluster)
            for term in terms
        )
        return cls(cause.topology_key, cause.selector, partners, mutual)

    def workloads(self, evidence: Evidence) -> list[str]:
        """Return the workloads of the Pending partners, such as "Deployment cache"."""
        return distinct_workloads(
            [evidence.cluster.waiting[key].pod for key in self.partners], evidence
        )

    def reason(self, evidence: Evidence) -> str:
        names = self.workloads(evidence)
        verb = inflect(len(names), "is", "are")
        return f"it must run next to {join_few_names(names, 'or')}, which {verb} Pending too"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield _needs_row(self.topology_key, self.selector, evidence)
        yield Row(Label.FOUND, f"only {name_pods(self.partners, evidence)}, without a node")
        if self.mutual:
            partner = self.workloads(evidence)[0]
            yield Row(Label.WHY, f"{partner} must run next to it in turn, so neither can be first")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        # STAYS means "it will not fix itself", which is certain only if both wait for each other.
        if outlook == STAYS and not self.mutual:
            return waiting_outlook("such a pod has a node")
        return outlook

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        cluster = evidence.cluster
        if not evidence.causes.on_nodes(PodAffinityNotMet):
            return
        if waiting := cluster.pending_affinity_targets(evidence.attempt.pod):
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
        # An incomplete snapshot may lack a pod that exists in the cluster.
        absence = (
            "there is none"
            if evidence.snapshot.coverage.has_all(Pod.kind_name)
            else "none was read"
        )
        labels = _describe_own_selector(self.selector, evidence)
        return f"it must run next to a pod {labels}, and {absence} in {self.namespaces}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.term_count > 1:
            terms = [str(term.selector) for term in evidence.attempt.pod.affinity.required]
            yield Row(
                Label.NEEDS, f"one pod that matches all of {join_names(terms)} (pod affinity)"
            )
        else:
            yield _needs_row(self.topology_key, self.selector, evidence)
        if typo := find_affinity_typo(evidence):
            yield Row(Label.FOUND, f"a pod that matches with {typo.right} instead of {typo.wrong}")
        elif partner_key := partner_in_other_namespace(evidence):
            owner = evidence.workload_of(look_up_pods([partner_key], evidence)[0])
            yield Row(Label.FOUND, f"{owner}, which has these labels in another namespace")

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if typo := find_affinity_typo(evidence):
            yield typo


def _needs_row(topology_key: str, selector: str, evidence: Evidence) -> Row:
    """Return the row that states the pod affinity, as in "the same zone as a pod with app=db"."""
    domain = topology_noun(topology_key)
    labels = _describe_own_selector(selector, evidence)
    return Row(Label.NEEDS, f"the same {domain} as a pod {labels} (pod affinity)")


def _describe_own_selector(selector: str, evidence: Evidence) -> str:
    """Put the selector of one of the pod's affinity terms into words, such as "with app=db"."""
    return describe_selected_labels(find_term_selector(selector, evidence.attempt.pod))


def unmatched_affinity(evidence: Evidence) -> PodAffinityNotMet | None:
    """Return the cause on a node if the pod's affinity matches no pod anywhere; otherwise None."""
    groups = evidence.remaining_groups
    if not groups or groups[0].stage.is_permanent:
        return None  # the pod fits a node, or causes such as labels and taints exclude all nodes
    if not evidence.causes.distinct_causes(PodAffinityNotMet):
        return None
    for group in groups:
        for cause in evidence.causes.by_node[group.nodes[0]]:
            # `elsewhere` is set if a matching pod runs in another topology domain.
            if isinstance(cause, PodAffinityNotMet) and not cause.elsewhere:
                return cause
    return None


def partner_in_other_namespace(evidence: Evidence) -> str:
    """Return a pod that has the labels that the affinity selects, but is in the wrong namespace.

    The result is "namespace/name", or "" if there is no such pod. Only the first term is checked.
    """
    term = evidence.attempt.pod.affinity.required[0]
    cluster = evidence.cluster
    for node in cluster.nodes.values():
        for pod in node.select(term.selector):
            # The labels match. So if the term does not select the pod, its namespace is wrong.
            if not term_selects_pod(term, pod, cluster):
                return pod.key
    return ""


def find_affinity_typo(evidence: Evidence) -> MeantValue | None:
    """Return the correction of a label or namespace with which the affinity would find a partner.

    Return None if no single correction has that effect.
    """
    pod = evidence.pod
    cluster = evidence.cluster
    for noun, wrong, right in _possible_typos(pod, cluster):
        if not wrong or not right:
            continue
        typo = MeantValue(f"pod affinity's {noun}", wrong, right, _AFFINITY_TERM_FIELDS)
        corrected_pod = cluster.view(typo.apply_to_pod(pod))
        if placed_partners(corrected_pod, cluster):
            return typo
    return None


_AFFINITY_TERM_FIELDS: Final = r"podAffinity/required\w+/\d+/(labelSelector|namespaces)/.*"
"""Matches the JSON pointers of the labels and namespaces in a required pod affinity."""


def _possible_typos(pod: Pod, cluster: ClusterView) -> list[tuple[str, str, str]]:
    """Compare the namespaces and labels in the pod's affinity with those of the pods on nodes.

    Each result is ("namespace" or "label", the written name, the name that was probably meant).
    One of the two names is empty if nothing similar was found.
    """
    pod_affinity = pod.spec.affinity.pod_affinity if pod.spec.affinity else None
    if pod_affinity is None:
        return []
    placed_pods = [view.pod for node in cluster.nodes.values() for view in node.pods]
    namespaces = {placed.namespace for placed in placed_pods}
    typos: list[tuple[str, str, str]] = []
    for term in pod_affinity.required:
        for name in term.namespaces:
            typos.append(("namespace", name, likely_intended_name(name, namespaces - {name})))

        term_namespaces = term.namespaces or [pod.namespace]
        pods_in_scope = [placed for placed in placed_pods if placed.namespace in term_namespaces]
        # Against no labels at all, every requirement that asks for a label is unmet.
        for requirement in unmet_labels(term.label_selector, {}):
            correction = find_label_correction(requirement, pods_in_scope)
            if correction is None:
                continue
            if correction.value:  # the label's value is misspelt; otherwise its key is
                wrong_value = likely_intended_name(correction.value, requirement.values)
                typos.append(("label", wrong_value, correction.value))
            else:
                typos.append(("label", requirement.key, correction.key))
    return typos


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
    lacks_addresses: str = ""
    """A node that is only at its pod limit, and has no IP addresses for a higher one; or empty."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        rejected_only_by_affinity = nodes_rejected_only_by(PodAffinityNotMet, evidence)
        causes = rejected_only_by_affinity or causes_on_all_available_nodes(
            PodAffinityNotMet, evidence
        )
        cause = next(iter(causes.values()), None)
        if cause is None:
            return None
        cluster = evidence.cluster
        partners = placed_partners(evidence.attempt.pod, cluster)
        if not partners:
            return None

        key = cause.topology_key
        partner_nodes = (cluster.nodes[partner.pod.spec.node_name] for partner in partners)
        domains = {node.labels[key] for node in partner_nodes if key in node.labels}
        allowed_nodes = tuple(
            node.name for node in cluster.nodes.values() if node.labels.get(key) in domains
        )
        if not allowed_nodes:
            return None
        return cls(
            topology_key=key,
            selector=cause.selector,
            partners=tuple(partner.key for partner in partners),
            nodes=allowed_nodes,
            otherwise=tuple(rejected_only_by_affinity),
            remedy=tuple(map(as_sentence, advice_for_known_partner(partners[0]))),
            lacks_addresses=_node_without_addresses(evidence),
        )

    def reason(self, evidence: Evidence) -> str:
        obstacle = describe_obstacle(rejection_groups_of(self.nodes, evidence), evidence)
        if self.topology_key == HOSTNAME:
            return (
                f"its pod affinity ties it to {join_few_names(self.nodes, 'or')}, "
                f"which {obstacle or 'cannot take it'}"
            )
        labels = (evidence.cluster.nodes[node].labels[self.topology_key] for node in self.nodes)
        domains = f"{topology_noun(self.topology_key)} {join_few_names(sorted(set(labels)), 'or')}"
        if obstacle:
            nodes = inflect(len(self.nodes), "only node", "nodes")
            return f"its pod affinity ties it to {domains}, whose {nodes} {obstacle}"
        return f"its pod affinity ties it to {domains}, where no node can take it"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield _needs_row(self.topology_key, self.selector, evidence)
        partners = look_up_pods(self.partners, evidence)
        first = partners[0]
        if len(partners) == 1 and workload_kind(first.metadata.controller).has_ordinals:
            # A name such as db-0 has no hash and says which replica it is, so it is worth showing.
            yield Row(
                Label.FOUND, f"pod {evidence.relative_name(first.key)} on {first.spec.node_name}"
            )
        else:
            yield from workload_rows(partners, evidence, self.topology_key)
        yield from rows_beside_obstacle(self.nodes, evidence)
        if self.otherwise:
            nodes = name_or_count_nodes(self.otherwise, evidence)
            yield Row(
                Label.NODES, f"{nodes} could take it without that rule", is_from_simulation=True
            )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield a remark if the pod's affinity selects its own replicas, and one has a node.

        The scheduler lets the first such pod go anywhere. All later ones have to follow it.
        """
        pod = evidence.attempt.pod
        cluster = evidence.cluster
        if not evidence.causes.on_nodes(PodAffinityNotMet):
            return
        if not all(term_selects_pod(term, pod, cluster) for term in pod.affinity.required):
            return
        partners = placed_partners(pod, cluster)
        if not partners:
            return
        names = []
        for partner in partners:
            suffix = " (being deleted)" if partner.terminating else ""
            names.append(f"{partner.key} on {partner.pod.spec.node_name}{suffix}")
        yield make_remark(
            "not-the-first-of-its-kind",
            f"the pod matches its own affinity rule, but must now run next to {join_names(names)}",
            *(partner.pod for partner in partners),
            pod_count=len(partners),
            terminating_count=sum(partner.terminating for partner in partners),
        )


def _node_without_addresses(evidence: Evidence) -> str:
    """Return a node whose only obstacle is its pod limit, and that has no IP address to spare.

    Raising maxPods would not help on such a node. Return "" if there is none.
    """
    for name in nodes_rejected_only_by(TooManyPods, evidence):
        node = evidence.cluster.nodes[name]
        if not has_addresses_for(len(node.pods) + 1, node):
            return node.name
    return ""


def advice_for_known_partner(partner: PodView) -> tuple[str, ...]:
    """Return (action, cause, note) if a known product, such as Tekton, made the partner; or ()."""
    labels = partner.labels.items()
    return next((advice for label, advice in PARTNER_REMEDIES.items() if label in labels), ())


def placed_partners(pod: PodView, cluster: ClusterView) -> list[PodView]:
    """Return the pods on nodes that match all required affinity terms of the pod.

    The list is empty for a pod without a required pod affinity.
    """
    terms = pod.affinity.required
    if not terms:
        return []
    partners = []
    for node in cluster.nodes.values():
        for candidate in node.select(terms[0].selector):
            if all(term_selects_pod(term, candidate, cluster) for term in terms):
                partners.append(candidate)
    return partners
