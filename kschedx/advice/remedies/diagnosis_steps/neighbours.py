"""The fixes for a pod that is Pending because of its rules about other pods, or theirs about it.

That covers pod affinity, anti-affinity, host ports and topology spread constraints. A "partner" is
a pod that the pod's affinity requires it to run next to. Each `*_steps` function or `Proposer`
class serves one type of diagnosis. It suggests edits, which a simulation then tests, or manual
steps, which cannot be simulated. Words in capitals in diffs are placeholders for the user to fill
in.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.commands.stopping import with_delete_command
from kschedx.advice.edits.anti_affinity import NarrowAntiAffinity, PreferAntiAffinity
from kschedx.advice.edits.corrections import CorrectValue, LookInNamespace
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, RemoveOwnWorkload, reading_step
from kschedx.advice.edits.placement import DropPodAffinity, LowerMinDomains, WidenPodAffinity
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import with_node_label
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    diff_of_edits,
    spec_diff,
    template_diff_heading,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.new_nodes.manual import more_addresses_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.neighbours.affinity import (
    NoPartner,
    PartnerMisplaced,
    PartnerPending,
    advice_for_known_partner,
    find_affinity_typo,
    partner_in_other_namespace,
    placed_partners,
)
from kschedx.diagnosis.diagnoses.neighbours.anti_affinity import (
    HostPortInUse,
    KeptApart,
    MoreReplicasThanDomains,
    Repelled,
)
from kschedx.diagnosis.diagnoses.neighbours.scope import (
    distinct_workloads,
    is_sibling,
    look_up_pods,
    rejection_groups_of,
    term_selects_pod,
    topology_noun,
)
from kschedx.diagnosis.diagnoses.neighbours.spread import (
    TooFewDomains,
    TopologyLabelMissing,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.status.programs import long_running_programs
from kschedx.model.cluster.wording.printed_commands import kschedx, kubectl
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import is_one_per_node, pods_of, rollable_owner
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.ecosystem.service_pods import (
    BUNDLED_SERVICES,
    K3S_SETTINGS,
    OTHER_LOAD_BALANCERS,
    service_of,
)
from kschedx.replay.engine.causes.room import HostPortTaken
from kschedx.rows.row import Label, Row

# The fixes for a pod that must run next to other pods.


def partner_pending_steps(diagnosis: PartnerPending, evidence: Evidence) -> Iterator[ManualStep]:
    if diagnosis.mutual:  # each of the two pods waits for the other
        action = "Remove the pod affinity from one of the two"
        drop = DropPodAffinity(diagnosis.topology_key, diagnosis.selector, is_anti_affinity=False)
        yield ManualStep(
            action,
            expected_result="that one can start first",
            remedy=RemedyKind.RELAX_RULE,
            diff=diff_of_edits(evidence, drop),
        )
    else:
        action = f"Find out why {diagnosis.workloads(evidence)[0]} is Pending"
        yield reading_step(action, kschedx("why", diagnosis.partners[0]))


class NoPartnerProposer(Proposer):
    """The fixes for a pod whose affinity matches no pod at all."""

    diagnosis: NoPartner

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        if typo := find_affinity_typo(evidence):
            yield (CorrectValue.of(typo),)
        # `LookInNamespace` changes only the affinity's first term, so there must be no other.
        elif self.diagnosis.term_count == 1 and (
            partner_key := partner_in_other_namespace(evidence)
        ):
            namespace = partner_key.partition("/")[0]
            yield (LookInNamespace(namespace),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if find_affinity_typo(evidence):
            return
        look_for = f"labels like {self.diagnosis.selector}"
        yield ManualStep(
            "Start the workload that it must run next to, or correct the rule",
            expected_result="the rule matches a pod",
            remedy=RemedyKind.CREATE_MISSING,
        ).with_check(
            checks.get("pods", checks.ALL_NAMESPACES_FLAG, "--show-labels", look_for=look_for)
        )


_PLACEHOLDER_SELECTOR: Final = {HOSTNAME: "SUITABLE_NODE"}


_TEKTON_SELECTOR_PATH: Final = "spec.taskRunTemplate.podTemplate.nodeSelector"


_BOTH_FIT: Final = "both pods get a node"


class PartnerMisplacedProposer(Proposer):
    """The fixes for a pod whose partners run where no node can take the pod.

    `diagnosis.remedy` is set if a known product, such as Tekton, has added the affinity.
    """

    diagnosis: PartnerMisplaced

    def allows(self, edits: Edits) -> bool:
        """Veto loosening an affinity that a product has added, as the user's template lacks it."""
        loosens = any(isinstance(edit, DropPodAffinity | WidenPodAffinity) for edit in edits)
        return not (self.diagnosis.remedy and loosens)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        partners = look_up_pods(diagnosis.partners, evidence)
        if diagnosis.lacks_addresses:  # the name of a node whose IP addresses limit its pods
            yield more_addresses_step(evidence.cluster.nodes[diagnosis.lacks_addresses], evidence)
        if diagnosis.remedy:
            yield self._tekton_step(evidence)
            return

        are_movable = all(pod.metadata.controller and not pod.terminating for pod in partners)
        if self._lacks_only_room(evidence) and are_movable:
            heading = template_diff_heading(partners[0], evidence)
            yield ManualStep(
                f"Move {join_few_names(distinct_workloads(partners, evidence))} "
                "to a node with room for this pod too",
                (Row(Label.HARM, f"restarts {name_pods(diagnosis.partners, evidence)}"),),
                expected_result=_BOTH_FIT,
                diff=diff_of(heading, {}, _PLACEHOLDER_SELECTOR, "spec.nodeSelector"),
                remedy=RemedyKind.MOVE_POD,
            ).with_check(
                Check(kubectl("describe", "nodes"), "room for both, under Allocated resources")
            )

    def _tekton_step(self, evidence: Evidence) -> ManualStep:
        """Return the advice to give a PipelineRun a nodeSelector for a node that the pod fits."""
        partner = placed_partners(evidence.attempt.pod, evidence.cluster)[0]
        action, cause, note = advice_for_known_partner(partner)
        node_selector = _PLACEHOLDER_SELECTOR
        for name in self.diagnosis.otherwise:  # the nodes that the pod fits without its affinity
            labels = evidence.cluster.nodes[name].labels
            if HOSTNAME in labels:
                node_selector = {HOSTNAME: labels[HOSTNAME]}
                break
        return ManualStep(
            action,
            (Row(Label.NOTE, cause).as_detail(), Row(Label.NOTE, note)),
            expected_result=_BOTH_FIT,
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
            diff=diff_of("The PipelineRun", {}, node_selector, _TEKTON_SELECTOR_PATH),
        ).with_check(checks.node_labels("a node that suits all its tasks"))

    def _lacks_only_room(self, evidence: Evidence) -> bool:
        """Return whether moving the partners to another node could help.

        It cannot if the pod is tied to certain nodes, or if a rule about other pods is what rejects
        it on the partners' nodes.
        """
        stages = {group.stage for group in rejection_groups_of(self.diagnosis.nodes, evidence)}
        return stages.isdisjoint((FunnelStage.PINNED, FunnelStage.NEIGHBOURS))


# The fixes for a pod that anti-affinity or a host port keeps away from other pods.


def _preferred_diff(evidence: Evidence) -> Diff:
    """Return the change that makes the anti-affinity preferred. TERM stands for each term."""
    lines = (
        "- requiredDuringSchedulingIgnoredDuringExecution: [TERM]",
        "+ preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: TERM}]",
    )
    empty_diff = spec_diff(evidence, {}, {}, "affinity.podAntiAffinity")  # has only the heading
    return replace(empty_diff, lines=lines)


class MoreReplicasThanDomainsProposer(Proposer):
    """The fixes for a workload that allows one replica per node or zone, when all are taken."""

    diagnosis: MoreReplicasThanDomains

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise making the anti-affinity preferred, unless a tested fix already loosens it.

        Such a fix can fail in the simulation, because the running replicas keep the old rule and so
        block the rollout.
        """
        is_offered = any(isinstance(e, DropPodAffinity | PreferAntiAffinity) for e in offered)
        if evidence.gets_new_node or is_offered:
            return
        domain = topology_noun(self.diagnosis.topology_key)
        step = ManualStep(
            f"Make the anti-affinity preferred, if replicas may share a {domain} and fail together",
            (
                Row(
                    Label.HARM,
                    "running replicas keep the old rule, so you may have to delete them in turn",
                ),
            ),
            expected_result=f"replicas can share a {domain}",
            remedy=RemedyKind.RELAX_RULE,
            changes_template=True,
            prefers_anti_affinity=True,
            diff=_preferred_diff(evidence),
        )
        yield _with_deletion_of_replica(step, evidence)


def _with_deletion_of_replica(step: ManualStep, evidence: Evidence) -> ManualStep:
    """Give the step its edits: the preferred rule, and the deletion of one running replica.

    That replica's node then takes the new pods, so that the rollout can go on. The step stays as it
    is for an operator's pods, and for a ReplicaSet's, which would come back with the old rule.
    """
    snapshot = evidence.snapshot
    workload = rollable_owner(evidence.pod, snapshot)
    if not (workload and workload.has_ordinals) or operator_of_pod(evidence.pod, snapshot):
        return step
    preferences = PreferAntiAffinity.for_each_topology_key(workload.template)
    pods = active_pods(pods_of(snapshot, workload))
    running = [pod for pod in pods if pod.spec.node_name]
    if not (preferences and running):
        return step
    # A StatefulSet's rollout would replace the pod with the highest ordinal first, too.
    replica = max(running, key=lambda pod: (len(pod.name), pod.name))
    note = Row(Label.NOTE, f"also deletes pod {replica.name}, whose old rule keeps new pods away")
    # A waiting pod with the old rule would take that node. For a workload that never replaces its
    # waiting pods, every edit of the template deletes them anyway.
    waiting = [pod.key for pod in pods if workload.replaces_waiting_pods and not pod.spec.node_name]
    deletion = RecreatePods((*sorted(waiting), replica.key))
    return replace(step, notes=(note,), edits=(*preferences, deletion))


class KeptApartProposer(Proposer):
    """The fixes for a pod whose own anti-affinity excludes every node that it may use.

    They address a selector that is meant for the pod's replicas, but matches another workload too.
    """

    diagnosis: KeptApart

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        other_pod = self._find_accidental_match(evidence)
        if other_pod and (key := _distinct_label(other_pod, evidence.pod)):
            labels = tuple(sorted(other_pod.labels.items()))
            yield (NarrowAntiAffinity(evidence.workload_of(other_pod), labels, key),)

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise relabelling the other workload, if narrowing the pod's own rule does not work."""
        other_pod = self._find_accidental_match(evidence)
        if other_pod is None or any(isinstance(edit, NarrowAntiAffinity) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        name = evidence.workload_of(other_pod)
        cluster = evidence.cluster
        # Anti-affinity works in both directions, so the other pod's rule may block this pod too.
        other_terms = cluster.view(other_pod).affinity.required_anti
        repels = any(term_selects_pod(term, evidence.attempt.pod, cluster) for term in other_terms)
        and_remove_rule = " and remove its own anti-affinity" if repels else ""
        yield ManualStep(
            f"Relabel {name}{and_remove_rule}, if they may run side by side",
            (Row(Label.HARM, f"the pods of {name} must be recreated"),),
            expected_result=f"no rule keeps the pod apart from {name}",
            remedy=RemedyKind.CORRECT_VALUE,
            diff=_relabelling_diff(other_pod, evidence, repels=repels),
        )

    def _find_accidental_match(self, evidence: Evidence) -> Pod | None:
        """Return a pod of another workload that the anti-affinity seems to match by accident.

        Return None unless the selector matches the pod's own replicas and just one other workload.
        """
        if not self.diagnosis.is_selector_too_wide(evidence):
            return None
        for pod in look_up_pods(self.diagnosis.pods, evidence):
            if evidence.workload_of(pod) == self.diagnosis.workloads[0]:
                return pod
        return None


_ANTI_AFFINITY_SELECTOR_PATH: Final = (
    "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[*].labelSelector"
)


_NAMING_LABELS: Final = ("app.kubernetes.io/name", "app", "app.kubernetes.io/component")
"""The labels that usually name an application, and so tell two workloads apart best."""


def _relabelling_diff(other_pod: Pod, evidence: Evidence, *, repels: bool) -> Diff:
    """Return a change of another pod's labels, so that the pod's anti-affinity does not match it.

    If `repels`, the other pod's own anti-affinity matches the pod, and the diff removes that too.
    """
    terms = evidence.attempt.pod.affinity.required_anti
    selected_keys = [key for term in terms for key, _ in term.selector.exact]
    for term in terms:
        selected_keys += (requirement.key for requirement in term.selector.requirements or ())
    key = next((key for key in selected_keys if key in other_pod.labels), "LABEL")
    lines = [
        f"- metadata.labels.{key}: {other_pod.labels.get(key, 'VALUE')}",
        f"+ metadata.labels.{key}: NEW_VALUE",
    ]
    if repels:
        lines.append("- spec.affinity.podAntiAffinity: RULE")
    return Diff(template_diff_heading(other_pod, evidence), "", tuple(lines))


def _distinct_label(matched_pod: Pod, pod_with_rule: Pod) -> str:
    """Return the key of a label that tells `matched_pod` from `pod_with_rule`; "" if none does."""
    labels = matched_pod.metadata.labels
    # Controllers generate labels such as pod-template-hash, which differ between pods or revisions.
    stable_keys = (key for key in sorted(labels) if not re.search("hash|uid|index|pod-?name", key))
    for key in (*_NAMING_LABELS, *stable_keys):
        if key in labels and labels[key] != pod_with_rule.metadata.labels.get(key):
            return key
    return ""


def _selector_excluding(matched_pod: Pod, pod_with_rule: Pod) -> dict[str, object]:
    """Return the addition to an anti-affinity's selector that makes it skip `matched_pod`."""
    key = _distinct_label(matched_pod, pod_with_rule) or "NEW_LABEL"
    rule = {"key": key, "operator": "NotIn", "values": [matched_pod.labels.get(key, "ITS_VALUE")]}
    return {"matchExpressions": [rule]}


def repelled_steps(diagnosis: Repelled, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to narrow the anti-affinity of other workloads that matches this pod."""
    repelling_pods = look_up_pods(diagnosis.pods, evidence)
    if not any(is_sibling(pod, evidence) for pod in repelling_pods):
        yield ManualStep(
            f"Narrow the rule in {join_few_names(distinct_workloads(repelling_pods, evidence))}, "
            "if it is not meant for this pod",
            (Row(Label.HARM, "the pods that have the rule must be recreated"),),
            expected_result="they no longer repel this pod",
            repairs_cause=True,
            remedy=RemedyKind.RELAX_RULE,
            diff=diff_of(
                template_diff_heading(repelling_pods[0], evidence),
                {},
                _selector_excluding(evidence.pod, repelling_pods[0]),
                f"spec.{_ANTI_AFFINITY_SELECTOR_PATH}",
            ),
        )


def _other_load_balancer(evidence: Evidence) -> str:
    """Return a running alternative to the load balancer of k3s, such as "MetalLB"; or else ""."""
    running_names: list[str] = []
    for program in long_running_programs(evidence.snapshot):
        if any(pod.ready for pod in program.pods):
            running_names += program.names
    all_names = " ".join(running_names)
    for product, pattern in OTHER_LOAD_BALANCERS.items():
        if re.search(pattern, all_names):
            return product
    return ""


def _disable_service_lb_step(balancer: str) -> ManualStep:
    step = ManualStep(
        f"Start every k3s server with --disable=servicelb, if {balancer} serves your Services",
        (Row(Label.HARM, "clients can no longer reach these ports at the addresses of the nodes"),),
        expected_result=(
            "k3s removes the pods of its own load balancer, and their host ports are free"
        ),
        diff=field_diff(K3S_SETTINGS, "disable", None, ["servicelb"]),
        remedy=RemedyKind.REPAIR_COMPONENT,
    )
    look_for = f"an EXTERNAL-IP from {balancer} for each of the type LoadBalancer"
    return step.with_check(checks.get("services", checks.ALL_NAMESPACES_FLAG, look_for=look_for))


def _ports_diff(service_title: str, ports: Sequence[int]) -> Diff:
    """Return the change that replaces each of these ports of a Service with a placeholder."""
    before = [{"port": port} for port in ports]
    after = [{"port": f"FREE_PORT_FOR_{port}" if len(ports) > 1 else "FREE_PORT"} for port in ports]
    return diff_of(service_title, {"ports": before}, {"ports": after}, "spec")


def host_port_in_use_steps(diagnosis: HostPortInUse, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a host port that a Service on k3s or a second DaemonSet competes for.

    For each Service of the type LoadBalancer, k3s generates pods that use the Service's ports as
    host ports. Such pods cannot be edited, so the fix is to change a Service or k3s itself.
    """
    if diagnosis.own_replicas:
        return  # the pod's own replicas hold the port, which is neither of these cases
    port_holders = look_up_pods(diagnosis.holders, evidence)
    # The Services ("namespace/name") for which k3s has generated this pod, and the holders; or "".
    own_service = service_of(evidence.pod)
    holders_service = diagnosis.holding_service(evidence)
    service = own_service or holders_service
    remedy = RemedyKind.CORRECT_VALUE if own_service else RemedyKind.STOP_OTHER

    if service and (balancer := _other_load_balancer(evidence)):
        yield _disable_service_lb_step(balancer)
    if holders_service in BUNDLED_SERVICES:  # it comes with k3s, as Traefik does
        yield ManualStep(
            BUNDLED_SERVICES[holders_service],
            (Row(Label.HARM, "the Ingresses that it serves stop working"),),
            expected_result="its host ports are free",
            diff=field_diff(K3S_SETTINGS, "disable", None, [holders_service.partition("/")[2]]),
            remedy=remedy,
        ).with_check(
            checks.get("ingresses", checks.ALL_NAMESPACES_FLAG, look_for="those that it serves")
        )
    if service:
        ports = sorted({cause.port for cause in evidence.causes.all(HostPortTaken)})
        port_names = noun_and_names("port", [str(port) for port in ports])
        yield ManualStep(
            f"Change {port_names} of Service {evidence.relative_name(service)}, "
            "or give it another type than LoadBalancer",
            (Row(Label.HARM, "its clients must use the new address"),),
            expected_result="the host ports no longer clash",
            diff=_ports_diff(f"Service {evidence.relative_name(service)}", ports),
            remedy=remedy,
        ).with_check(
            checks.get(
                "services",
                checks.ALL_NAMESPACES_FLAG,
                look_for="the ports of the type LoadBalancer",
            )
        )
    elif is_one_per_node(evidence.pod) and all(map(is_one_per_node, port_holders)):
        # Two DaemonSets with the same host port may be two installations of the same agent.
        step = RemoveOwnWorkload(
            f"Remove {evidence.own_workload}, "
            f"if {diagnosis.workloads[0]} already does the same job",
            expected_result="none of its pods is left Pending",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(
            checks.get(
                "daemonsets",
                checks.ALL_NAMESPACES_FLAG,
                "-o",
                "wide",
                look_for="the images of both",
            )
        )
        yield with_delete_command(step, evidence.template_owner, evidence.snapshot)


# The fixes for a pod whose rule to spread cannot be met.


def topology_label_missing_steps(
    diagnosis: TopologyLabelMissing, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to label the nodes, if none has the topologyKey or a label like it."""
    key = diagnosis.topology_key
    if diagnosis.is_on_no_node(evidence) and not diagnosis.intended_key(evidence):
        step = ManualStep(
            f"Give each node the label {key}, or use a topologyKey that they have",
            expected_result=f"its {diagnosis.rule} no longer excludes the nodes",
            remedy=RemedyKind.OPEN_NODE,
            is_guess=is_one_computer(evidence.cluster),  # such a cluster has no real zones
        ).with_check(checks.node_labels("a label that tells the nodes apart"))
        yield with_node_label(step, key)


class TooFewDomainsProposer(Proposer):
    """The fix for a spread constraint whose minDomains exceeds the number of zones or nodes."""

    diagnosis: TooFewDomains

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        diagnosis = self.diagnosis
        new_min_domains = max(1, diagnosis.domain_count)  # the API does not allow 0
        yield (LowerMinDomains(diagnosis.topology_key, diagnosis.min_domains, new_min_domains),)
