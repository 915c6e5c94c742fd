"""The rule not-checked: objects for which the check could not reach a verdict."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from kschedx.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.base.record import replace
from kschedx.base.words import agree, join_names
from kschedx.check import suspects
from kschedx.check.additions import under_new_policies
from kschedx.check.applied import Applied
from kschedx.check.delivery import MUST_BE_RENDERED, UncheckedInput
from kschedx.check.findings import Finding, Severity, manual_fixes
from kschedx.check.new_pods import NewPods
from kschedx.check.refusals import refused_fields
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.check.targets import CHANGED, CheckTarget
from kschedx.cluster.missing_facts import missing_fact
from kschedx.cluster.mutations.new_pod import next_pod_of
from kschedx.cluster.references import ObjectName
from kschedx.fixes.commands import check_output_of
from kschedx.rows.row import Label, Row
from kschedx.scenarios.rollout.report import RolloutOutcome
from kschedx.snapshot.admission.admit import Admission

if TYPE_CHECKING:
    from kschedx.check.volcano_jobs import JobOutcome


_CREATED_BY_OPERATOR: Final = "only an operator knows the pods of a custom resource"
_NOT_EXPANDED: Final = {"ApplicationSet": "the Applications that it generates are not rendered"}
_CLASS_FIELDS: Final = {"PriorityClass": "priorityClassName", "RuntimeClass": "runtimeClassName"}


class NotChecked(CheckRule):
    """Reports everything that the other rules could not decide, with the reason."""

    code = "not-checked"
    of_several = "are not checked"
    severity = Severity.NOTE
    summary = "What could not be decided"
    description = "something that could not be checked, and why"
    scope = RuleScope.PLACEMENT
    leaves_unchecked = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        def is_open(finding: Finding) -> bool:
            judged = context.kueue.judged if context.kueue else ()
            return finding.about != "custom resource" or finding.object not in judged

        missing = dict(_missing_facts(context))
        yield from (self._shared_finding(name, why, "input") for name, why in missing.items())
        for name in context.applied.delivery.without_namespace:
            why = f"the cluster has no namespace {name.namespace}, and its deploy tool creates none"
            yield self._shared_finding(name, why, "namespace")
        yield from self._new_pods(context.new_pods)
        yield from filter(is_open, self._report_unmodelled(context.new_pods.applied))
        for shown, why in context.applied.delivery.unknown_fields:
            finding = self._shared_finding(shown, why, "unknown fields")
            yield replace(finding, headline=f"{shown} is only partly checked")
        for name, why in under_new_policies(context.applied):
            finding = self._shared_finding(name, why, "mutating policy")
            yield replace(finding, headline=f"{name} is only partly checked")
        rollouts = self._rollouts(context)
        yield from (each for each in rollouts if each.about == "wait" or each.object not in missing)
        for name, refused in refused_fields(context.applied.delivery, certain=False):
            headline, fields = f"the API server may refuse {name}", suspects.of_invalid(refused)
            finding = self._shared_finding(name, refused.message, refused.field)
            yield replace(finding, headline=headline, suspects=fields)
        for name, refused in context.unserved(certain=False):
            yield replace(
                self._shared_finding(name, refused.why, "apiVersion"),
                headline=f"the API server may refuse {name}",
                fixes=manual_fixes(
                    "Name the cluster's release with --k8s-version", "the API version is checked"
                ),
                suspects=suspects.at("apiVersion"),
            )
        yield from self._volcano_jobs(context.volcano_jobs)
        if context.kueue is not None:
            yield from context.kueue.not_checked(self.code)
        documents = context.applied.delivery.manifests.documents
        misspelt = {documents[name.parts].source for name, _ in context.unserved(certain=True)}
        for finding in filter(is_open, self._input(context.unchecked_input)):
            if finding.place not in misspelt:
                yield finding

    def _new_pods(self, new_pods: NewPods) -> Iterator[Finding]:
        for pending in new_pods.pending:
            name = pending.target.shown
            if reason := pending.unknown_reason:
                yield self._shared_finding(name, reason, "placing")
            elif reason := pending.held_reason:
                headline, fields = f"{name} is not checked", pending.first.suspects
                yield Finding(self.code, name, headline, reason, suspects=fields, about="held")
        for target, why in new_pods.doubted:
            yield self._shared_finding(target.shown, why, "starting")
        for workload in new_pods.partly_simulated:
            if workload.wanted <= workload.capacity:
                message = f"only {workload.simulated} of its {workload.wanted} pods were simulated"
                name, fields = workload.target.shown, suspects.replicas(workload.wanted)
                headline = f"{name} is only partly checked"
                yield Finding(self.code, name, headline, message, suspects=fields, about="placing")
        for blocked in new_pods.blocked_volumes:
            if blocked.volume.driver:
                yield blocked.finding(self.code)

    def _report_unmodelled(self, applied: Applied) -> Iterator[Finding]:
        """Report workloads that kschedx cannot simulate reliably."""
        for change in applied.delivery.resources:
            if change.unchecked:
                finding = self._shared_finding(change.shown, change.unchecked, "custom resource")
                yield replace(finding, headline=change.unchecked_headline)
        for target in applied.targets:
            if reason := target.why_not_simulated:
                yield self._shared_finding(target.shown, reason, "controller")
            if target.change != CHANGED and (refusal := applied.doubts.get(target.shown)):
                yield self._shared_finding(target.shown, refusal.doubt, "refusal")
            pod = applied.world.admission.next_pod_of(target.item)
            scheduler = applied.control_plane.scheduler_for(pod)
            if plugins := scheduler.not_modelled(applied.world.cluster.view(pod)):
                verb = agree(len(plugins), "affects", "affect")
                message = f"{join_names(plugins)} {verb} placement but cannot be replayed"
                yield self._shared_finding(target.shown, message, "not-modelled")
            for kind, name in _unread_classes(applied, target):
                message = f"no {kind} objects were read, so {name} is unknown"
                finding = self._shared_finding(target.shown, message, f"{kind} {name}")
                yield replace(finding, suspects=(suspects.in_pod(_CLASS_FIELDS[kind]),))
        if not applied.world.settled:
            for target in applied.new_or_scaled:
                message = "the simulation of its pods never settles"
                yield self._shared_finding(target.shown, message, "endless")

    def _rollouts(self, context: CheckContext) -> Iterator[Finding]:
        for problem in context.rollouts:
            name, result = problem.target.shown, problem.result
            if result.waits_outside:
                yield Finding(
                    self.code,
                    name,
                    f"the rollout of {name} would be held",
                    result.cause,
                    result.rows,
                    f"{result.outlook} Whether that happens is not checked.",
                    fixes=result.fixes,
                    about="wait",
                    has_assumptions=True,
                )
            elif result.outcome is RolloutOutcome.NOT_CHECKED:
                yield Finding(
                    self.code,
                    name,
                    f"the rollout of {name} is not checked",
                    result.cause,
                    (*result.rows, Row(Label.WHY, result.worst.reason, is_detail=True)),
                    result.outlook,
                    about="rollout",
                    has_assumptions=True,
                )
        for later in context.next_rollouts:
            if later.outcome is RolloutOutcome.NOT_CHECKED:
                yield later.finding(
                    self.code, f"the next rollout of {later.target.shown} is not checked"
                )

    def _volcano_jobs(self, jobs: Sequence[JobOutcome]) -> Iterator[Finding]:
        for job in jobs:
            if job.group is None:
                yield self._shared_finding(job.name, job.unknown_reason, "placing")
            elif job.group.may_refuse and not job.group.state.finding:
                plugins = join_names(job.group.may_refuse)
                message = f"{plugins} may keep it waiting and cannot be replayed"
                yield self._shared_finding(job.name, message, "not-modelled")

    def _input(self, unchecked: UncheckedInput) -> Iterator[Finding]:
        """Report the parts of the input that could not be checked."""
        for skipped in unchecked.skipped:
            name = ObjectName(skipped.kind, skipped.namespace, skipped.name)
            finding = self._shared_finding(name, skipped.why, "skipped")
            command = check_output_of(skipped.arguments) if skipped.arguments else ""
            yield replace(finding, place=skipped.source, command=command, about_input=True)
        for item in unchecked.custom_resources:
            name = ObjectName(item.kind, item.namespace, item.name)
            message = _NOT_EXPANDED.get(item.kind, _CREATED_BY_OPERATOR)
            message = MUST_BE_RENDERED if item.renderer else message
            command = check_output_of(item.renderer) if item.renderer else ""
            finding = self._shared_finding(name, message, "custom resource")
            yield replace(finding, place=item.source, command=command, about_input=True)

    def _shared_finding(self, name: ObjectName, message: str, about: str) -> Finding:
        """Return a finding that the report groups with others that have the same message."""
        return Finding(
            self.code, name, f"{name} is not checked", message, about=about, cause=(message,)
        )


def _missing_facts(context: CheckContext) -> Iterator[tuple[ObjectName, str]]:
    """Yield the workloads whose new pods only seem to run, each with what the input lacks."""
    applied = context.applied
    stuck = {pending.target.shown for pending in context.new_pods.pending}
    stuck.update(each.target.shown for each in context.rollouts if each.result.outcome.finding)
    admission = Admission(applied.with_non_workloads, applied.control_plane.server)
    for target in (*applied.new_or_scaled, *applied.changed):
        if (
            target.shown not in stuck
            and applied.pods(target)
            and not any(_unread_classes(applied, target))
        ):
            pod = next_pod_of(target.item, admission)
            if why := missing_fact(pod, target.item, applied.with_non_workloads):
                yield target.shown, why


def _unread_classes(applied: Applied, target: CheckTarget) -> Iterator[tuple[str, str]]:
    snapshot, spec = applied.with_non_workloads, target.template.spec
    name = spec.priority_class_name
    unknown = name and name not in SYSTEM_PRIORITIES and not snapshot.get(PriorityClass, name)
    if unknown and not snapshot.read(PriorityClass):
        yield "PriorityClass", name
    runtime = spec.runtime_class_name
    if runtime and not snapshot.get(RuntimeClass, runtime) and not snapshot.read(RuntimeClass):
        yield "RuntimeClass", runtime
