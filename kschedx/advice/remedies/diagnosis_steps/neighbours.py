"""The fixes for a pod whose place depends on other pods."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.commands.stopping import with_removal
from kschedx.advice.edits.anti_affinity import NarrowAntiAffinity, PreferAntiAffinity
from kschedx.advice.edits.corrections import CorrectValue, LookInNamespace
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, RemoveOwnWorkload, reading_step
from kschedx.advice.edits.placement import DropPodAffinity, LowerMinDomains, WidenPodAffinity
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import with_node_label
from kschedx.advice.remedies.diagnosis_steps.own_spec import edit_diff, spec_diff, template_of
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.new_nodes.manual import more_addresses_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.neighbours.affinity import (
    NoPartner,
    PartnerMisplaced,
    PartnerPending,
    in_other_namespace,
    known_advice,
    misspelling,
    placed_partners,
)
from kschedx.diagnosis.explain.diagnoses.neighbours.anti_affinity import (
    HostPortInUse,
    KeptApart,
    MoreReplicasThanDomains,
    Repelled,
)
from kschedx.diagnosis.explain.diagnoses.neighbours.scope import (
    groups_of,
    is_sibling,
    matches,
    owners,
    pods_named,
    topology_noun,
)
from kschedx.diagnosis.explain.diagnoses.neighbours.spread import (
    TooFewDomains,
    TopologyLabelMissing,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.printed_commands import kschedx, kubectl
from kschedx.model.cluster.programs import lasting_programs
from kschedx.model.ecosystem.service_pods import (
    BUNDLED_SERVICES,
    K3S_SETTINGS,
    OTHER_LOAD_BALANCERS,
    service_of,
)
from kschedx.replay.engine.causes.room import HostPortTaken

# The fixes for a pod that must run next to other pods.


def partner_pending_steps(found: PartnerPending, evidence: Evidence) -> Iterator[ManualStep]:
    if found.mutual:
        action = "Remove the pod affinity from one of the two"
        drop = DropPodAffinity(found.topology_key, found.selector, anti=False)
        yield ManualStep(
            action,
            result="that one can start first",
            remedy=RemedyKind.RELAX_RULE,
            diff=edit_diff(evidence, drop),
        )
    else:
        action = f"Find out why {found.workloads(evidence)[0]} is Pending"
        yield reading_step(action, kschedx("why", found.partners[0]))


class NoPartnerProposer(Proposer):
    diagnosis: NoPartner

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        if typo := misspelling(evidence):
            yield (CorrectValue.of(typo),)
        elif self.diagnosis.term_count == 1 and (other := in_other_namespace(evidence)):
            yield (LookInNamespace(other.partition("/")[0]),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not misspelling(evidence):
            action = "Start the workload that it must run next to, or correct the rule"
            yield ManualStep(
                action, result="the rule matches a pod", remedy=RemedyKind.CREATE_MISSING
            ).with_check(
                checks.get(
                    "pods",
                    checks.EVERYWHERE,
                    "--show-labels",
                    look_for=f"labels like {self.diagnosis.selector}",
                )
            )


_ON_NODE: Final = {HOSTNAME: "SUITABLE_NODE"}


_TEKTON_SELECTOR: Final = "spec.taskRunTemplate.podTemplate.nodeSelector"


_BOTH_FIT: Final = "both pods get a node"


class PartnerMisplacedProposer(Proposer):
    diagnosis: PartnerMisplaced

    def allows(self, edits: Edits) -> bool:
        loosens = any(isinstance(edit, DropPodAffinity | WidenPodAffinity) for edit in edits)
        return not (self.diagnosis.remedy and loosens)  # the rule is in no template of the user's

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        pods = pods_named(found.partners, evidence)
        if found.lacks_addresses:
            yield more_addresses_step(evidence.cluster.nodes[found.lacks_addresses], evidence)
        if found.remedy:
            action, cause, note = known_advice(
                placed_partners(evidence.attempt.pod, evidence.cluster)[0]
            )
            rows = Row(Label.NOTE, cause).as_detail(), Row(Label.NOTE, note)
            fitting = (evidence.cluster.nodes[name].labels for name in found.otherwise)
            node = next(({HOSTNAME: n[HOSTNAME]} for n in fitting if HOSTNAME in n), _ON_NODE)
            diff = diff_of("The PipelineRun", {}, node, _TEKTON_SELECTOR)
            step = ManualStep(
                action,
                rows,
                result=_BOTH_FIT,
                remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
                diff=diff,
            )
            yield step.with_check(checks.node_labels("a node that suits all its tasks"))
        elif self._lacks_only_room(evidence) and all(
            pod.metadata.controller and not pod.terminating for pod in pods
        ):
            yield ManualStep(
                f"Move {join_few_names(owners(pods, evidence))} "
                "to a node with room for this pod too",
                (Row(Label.HARM, f"restarts {name_pods(found.partners, evidence)}"),),
                result=_BOTH_FIT,
                diff=diff_of(template_of(pods[0], evidence), {}, _ON_NODE, "spec.nodeSelector"),
                remedy=RemedyKind.MOVE_POD,
            ).with_check(
                Check(kubectl("describe", "nodes"), "room for both, under Allocated resources")
            )

    def _lacks_only_room(self, evidence: Evidence) -> bool:
        """Return whether the pod's own rules would not keep it from its partners anywhere else."""
        stages = {group.stage for group in groups_of(self.diagnosis.nodes, evidence)}
        return stages.isdisjoint((FunnelStage.PINNED, FunnelStage.NEIGHBOURS))


# The fixes for a pod that anti-affinity or a host port keeps away from other pods.


def _preferred_diff(evidence: Evidence) -> Diff:
    """Return the change that makes the anti-affinity preferred. TERM stands for each term."""
    field = "{}DuringSchedulingIgnoredDuringExecution".format
    lines = (
        f"- {field('required')}: [TERM]",
        f"+ {field('preferred')}: [{{weight: 100, podAffinityTerm: TERM}}]",
    )
    return replace(spec_diff(evidence, {}, {}, "affinity.podAntiAffinity"), lines=lines)


class MoreReplicasThanDomainsProposer(Proposer):
    diagnosis: MoreReplicasThanDomains

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise a preferred rule, if the running replicas keep its rollout from completing."""
        is_offered = any(isinstance(e, DropPodAffinity | PreferAntiAffinity) for e in offered)
        if evidence.gets_new_node or is_offered:
            return
        word = topology_noun(self.diagnosis.topology_key)
        yield ManualStep(
            f"Make the anti-affinity preferred, if replicas may share a {word} and fail together",
            (
                Row(
                    Label.HARM,
                    "running replicas keep the old rule, so you may have to delete them in turn",
                ),
            ),
            result=f"replicas can share a {word}",
            remedy=RemedyKind.RELAX_RULE,
            in_template=True,
            prefers_anti_affinity=True,
            diff=_preferred_diff(evidence),
        )


class KeptApartProposer(Proposer):
    diagnosis: KeptApart

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        other = self._also_matched(evidence)
        if other and (key := _distinct_label(other, evidence.pod)):
            labels = tuple(sorted(other.labels.items()))
            yield (NarrowAntiAffinity(evidence.workload_of(other), labels, key),)

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise a change of the other workload, if a narrower rule in this one will not do."""
        other = self._also_matched(evidence)
        if other is None or any(isinstance(edit, NarrowAntiAffinity) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        name = evidence.workload_of(other)
        cluster = evidence.cluster
        terms = cluster.view(other).affinity.required_anti
        repels = any(matches(term, evidence.attempt.pod, cluster) for term in terms)
        own_rule = " and remove its own anti-affinity" if repels else ""
        yield ManualStep(
            f"Relabel {name}{own_rule}, if they may run side by side",
            (Row(Label.HARM, f"the pods of {name} must be recreated"),),
            result=f"no rule keeps the pod apart from {name}",
            remedy=RemedyKind.CORRECT_VALUE,
            diff=_relabelling_diff(other, evidence, repels=repels),
        )

    def _also_matched(self, evidence: Evidence) -> Pod | None:
        """Return a pod of the one other workload that a rule for replicas matches."""
        found = self.diagnosis
        pods = pods_named(found.pods, evidence) if found.too_wide(evidence) else ()
        return next((p for p in pods if evidence.workload_of(p) == found.workloads[0]), None)


_SELECTOR: Final = (
    "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[*].labelSelector"
)


_NAMING_LABELS: Final = ("app.kubernetes.io/name", "app", "app.kubernetes.io/component")


def _relabelling_diff(other: Pod, evidence: Evidence, *, repels: bool) -> Diff:
    """Return the change that takes another pod's template out of the anti-affinity."""
    terms = evidence.attempt.pod.affinity.required_anti
    keys = [key for term in terms for key, _ in term.selector.exact]
    keys += (each.key for term in terms for each in term.selector.requirements or ())
    key = next(filter(other.labels.__contains__, keys), "LABEL")
    lines = [
        f"- metadata.labels.{key}: {other.labels.get(key, 'VALUE')}",
        f"+ metadata.labels.{key}: NEW_VALUE",
    ]
    if repels:
        lines.append("- spec.affinity.podAntiAffinity: RULE")
    return Diff(template_of(other, evidence), "", tuple(lines))


def _distinct_label(excluded: Pod, holder: Pod) -> str:
    """Return a lasting label of the excluded pod that the holder does not share; else ""."""
    own = excluded.metadata.labels
    other = holder.metadata.labels
    lasting = (key for key in sorted(own) if not re.search("hash|uid|index|pod-?name", key))
    keys = (key for key in (*_NAMING_LABELS, *lasting) if key in own and own[key] != other.get(key))
    return next(keys, "")


def _exclusion(excluded: Pod, holder: Pod) -> dict[str, object]:
    """Return what the selector of the holder's rule needs to match the other pod no longer."""
    key = _distinct_label(excluded, holder) or "NEW_LABEL"
    rule = {"key": key, "operator": "NotIn", "values": [excluded.labels.get(key, "ITS_VALUE")]}
    return {"matchExpressions": [rule]}


def repelled_steps(found: Repelled, evidence: Evidence) -> Iterator[ManualStep]:
    pods = pods_named(found.pods, evidence)
    if not any(is_sibling(pod, evidence) for pod in pods):
        yield ManualStep(
            f"Narrow the rule in {join_few_names(owners(pods, evidence))}, "
            "if it is not meant for this pod",
            (Row(Label.HARM, "the pods that have the rule must be recreated"),),
            result="they no longer repel this pod",
            repairs_cause=True,
            remedy=RemedyKind.RELAX_RULE,
            diff=diff_of(
                template_of(pods[0], evidence),
                {},
                _exclusion(evidence.pod, pods[0]),
                f"spec.{_SELECTOR}",
            ),
        )


def _other_load_balancer(evidence: Evidence) -> str:
    """Return the name of a running product that serves LoadBalancer Services; empty if none."""
    running = (p for p in lasting_programs(evidence.snapshot) if any(pod.ready for pod in p.pods))
    names = " ".join(name for program in running for name in program.names)
    found = (name for name, pattern in OTHER_LOAD_BALANCERS.items() if re.search(pattern, names))
    return next(found, "")


def _turn_off_service_lb(balancer: str) -> ManualStep:
    step = ManualStep(
        f"Start every k3s server with --disable=servicelb, if {balancer} serves your Services",
        (Row(Label.HARM, "clients can no longer reach these ports at the addresses of the nodes"),),
        result="k3s removes the pods of its own load balancer, and their host ports are free",
        diff=field_diff(K3S_SETTINGS, "disable", None, ["servicelb"]),
        remedy=RemedyKind.REPAIR_COMPONENT,
    )
    look_for = f"an EXTERNAL-IP from {balancer} for each of the type LoadBalancer"
    return step.with_check(checks.get("services", checks.EVERYWHERE, look_for=look_for))


def _ports_diff(owner: str, ports: Sequence[int]) -> Diff:
    """Return the change that gives a Service a free port in place of each of these."""
    before = [{"port": port} for port in ports]
    after = [{"port": f"FREE_PORT_FOR_{port}" if ports[1:] else "FREE_PORT"} for port in ports]
    return diff_of(owner, {"ports": before}, {"ports": after}, "spec")


def host_port_in_use_steps(found: HostPortInUse, evidence: Evidence) -> Iterator[ManualStep]:
    pods = pods_named(found.holders, evidence)
    service = service_of(evidence.pod)
    other = found.service(evidence)
    remedy = RemedyKind.CORRECT_VALUE if service else RemedyKind.STOP_OTHER
    if found.own_replicas:
        return
    if (service or other) and (balancer := _other_load_balancer(evidence)):
        yield _turn_off_service_lb(balancer)
    if other in BUNDLED_SERVICES:
        yield ManualStep(
            BUNDLED_SERVICES[other],
            (Row(Label.HARM, "the Ingresses that it serves stop working"),),
            result="its host ports are free",
            diff=field_diff(K3S_SETTINGS, "disable", None, [other.partition("/")[2]]),
            remedy=remedy,
        ).with_check(checks.get("ingresses", checks.EVERYWHERE, look_for="those that it serves"))
    if service or other:
        ports = sorted({cause.port for cause in evidence.causes.all(HostPortTaken)})
        taken = noun_and_names("port", [str(port) for port in ports])
        yield ManualStep(
            f"Change {taken} of Service {evidence.name(service or other)}, "
            "or give it another type than LoadBalancer",
            (Row(Label.HARM, "its clients must use the new address"),),
            result="the host ports no longer clash",
            diff=_ports_diff(f"Service {evidence.name(service or other)}", ports),
            remedy=remedy,
        ).with_check(
            checks.get("services", checks.EVERYWHERE, look_for="the ports of the type LoadBalancer")
        )
    elif is_one_per_node(evidence.pod) and all(map(is_one_per_node, pods)):
        step = RemoveOwnWorkload(
            f"Remove {evidence.own_workload}, if {found.workloads[0]} already does the same job",
            result="none of its pods is left Pending",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(
            checks.get("daemonsets", checks.EVERYWHERE, "-o", "wide", look_for="the images of both")
        )
        yield with_removal(step, evidence.template_owner, evidence.snapshot)


# The fixes for a pod whose rule to spread cannot be met.


def topology_label_missing_steps(
    found: TopologyLabelMissing, evidence: Evidence
) -> Iterator[ManualStep]:
    if found.nowhere(evidence) and not found.meant(evidence):
        step = ManualStep(
            (f"Give each node the label {found.topology_key}, or use a topologyKey that they have"),
            result=f"its {found.rule} no longer excludes the nodes",
            remedy=RemedyKind.OPEN_NODE,
            is_guess=is_one_computer(evidence.cluster),
        ).with_check(checks.node_labels("a label that tells the nodes apart"))
        yield with_node_label(step, found.topology_key)


class TooFewDomainsProposer(Proposer):
    diagnosis: TooFewDomains

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield (
            LowerMinDomains(
                self.diagnosis.topology_key,
                self.diagnosis.min_domains,
                max(1, self.diagnosis.domain_count),
            ),
        )
