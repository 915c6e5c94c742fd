"""The rule unschedulable: replicas that no node can take."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.base.similar import nearest_first
from kschedx.base.words import join_names
from kschedx.check import suspects
from kschedx.check.applied import Applied
from kschedx.check.findings import Finding, Severity
from kschedx.check.new_pods import NewPods
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.cluster.needs import NeedKind
from kschedx.rows.row import Label, Row
from kschedx.simulate import kubelet

if TYPE_CHECKING:
    from kschedx.check.volcano_jobs import JobOutcome


class Unschedulable(CheckRule):
    """Reports new pods and Volcano jobs that no node can run."""

    code = "unschedulable"
    of_several = "would have pods without a node"
    severity = Severity.ERROR
    summary = "Replicas that no node can take"
    description = "replicas that no node can run, together with everything else in the manifests"
    scope = RuleScope.PLACEMENT
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        judged = context.kueue.judged if context.kueue else ()
        rejected = (
            p for p in context.new_pods.pending if p.rejected and p.target.shown not in judged
        )
        pending = (p for p in rejected if not p.first.blocked_by_volumes)
        yield from context.new_pods.no_node_findings(self.code, pending)
        if context.kueue is not None:
            yield from context.kueue.without_nodes(self.code)
        yield from self._too_many_pods(context.new_pods)
        yield from self._pods_with_node_name(context.new_pods)
        yield from self._pods_without_volume(context.new_pods.applied)
        yield from self._waiting_jobs(context.volcano_jobs)

    def _too_many_pods(self, new_pods: NewPods) -> Iterator[Finding]:
        """Report workloads with more pods than the nodes could hold even if they were empty."""
        for workload in new_pods.partly_simulated:
            if (excess := workload.wanted - workload.capacity) > 0:
                name, wanted = workload.target.shown, workload.wanted
                yield Finding(
                    self.code,
                    name,
                    f"at least {excess} of the {wanted} pods of {name} would not get a node",
                    f"even empty nodes would hold only {workload.capacity}",
                    suspects=suspects.replicas(wanted),
                    amount=excess,
                )

    def _pods_with_node_name(self, new_pods: NewPods) -> Iterator[Finding]:
        """Report pods that cannot start on the node named in their spec.nodeName.

        Either the node does not exist, or its kubelet rejects the pod.
        """
        applied, nodes = new_pods.applied, new_pods.applied.world.cluster.nodes
        for target in applied.new_or_scaled:
            for live in applied.pods(target):
                if not live.node or live.ready or live.terminal:
                    continue
                why, rows = f"node {live.node} does not exist", list[Row]()
                if live.node in nodes:
                    refusal = kubelet.admission_failure(live, nodes[live.node])
                    if refusal is None:
                        continue
                    why = f"the kubelet of {live.node} refuses it: {refusal[1]}"
                elif nodes:
                    rows.append(Row(Label.FOUND, join_names(nearest_first(live.node, nodes))))
                pod = "" if target.is_bare_pod else "a pod of "
                headline = f"{pod}{target.shown} would not start on the node that it names"
                field = suspects.in_pod("nodeName")
                found = Finding(
                    self.code, target.shown, headline, why, tuple(rows), suspects=(field,)
                )
                yield replace(found, fixes=new_pods.node_name_fixes(target, live))
                break

    def _pods_without_volume(self, applied: Applied) -> Iterator[Finding]:
        """Report pods that stay Pending because the provisioner of their claim is broken."""
        for target in applied.new_or_scaled:
            lacks = filter(
                None, (applied.world.cannot_start.get(p.uid) for p in applied.pods(target))
            )
            if why := next((why for kind, why in lacks if kind is NeedKind.VOLUME), ""):
                headline = (
                    f"{'' if target.is_bare_pod else 'a pod of '}{target.shown} would stay Pending"
                )
                yield Finding(self.code, target.shown, headline, why, about="provisioner")

    def _waiting_jobs(self, jobs: Sequence[JobOutcome]) -> Iterator[Finding]:
        for job in jobs:
            if (group := job.group) is not None and group.state.finding:
                members = (Row(Label.NODES, f"{pods}: {why}") for pods, why in group.members())
                yield Finding(
                    self.code,
                    job.name,
                    f"{job.name} would wait",
                    group.reason,
                    (*group.rows, *map(Row.as_detail, members)),
                    suspects=suspects.of_gang(cause.code for cause in group.causes),
                    amount=max(group.min_member, 1),
                )
