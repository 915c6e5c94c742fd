"""Tests the hooks of Helm and Argo CD, which run before or after the other manifests.

A hook's pods meet another cluster than the other pods do. For example, a pre-install Job cannot
mount a claim that the same chart creates later. So each group of hooks that run together is
simulated as an apply of its own. The `origin` of an issue holds the object and the words to report.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.phases import hook_groups, phase_of_hooks
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection.detectors.no_restart import risk_of_refused_next_hook
from kschedx.changes.detection.detectors.policies import risk_of_refused_pods
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.phases import issues_of_phase
from kschedx.changes.detection.new_pods.waves import wave_risks
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    Issue,
    Risk,
    RiskTopic,
    origin_of,
    with_origin_fields,
)
from kschedx.input.files.hooks import Hook
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.changes.detection.new_pods import hook_order


def hook_issues(analysis: NewPodAnalysis) -> Iterator[Issue]:
    """Yield the issues of each group of hooks, in the cluster as it is when that group starts."""
    plan = analysis.applied.plan
    if not plan.manifests.life_cycles:
        return
    yield from hook_order.issues_of_left_hooks(plan)
    yield from hook_order.issues_of_workloads(plan)
    stopped_by_waves = {origin_of(risk).object for risk in wave_risks(plan)}
    for group in hook_groups(plan):
        hooks = []
        for hook in group:
            if ObjectName.of(hook.item) in stopped_by_waves:
                continue
            if issue := _refusal_in_dry_run(hook, plan) or hook_order.issue_of_hook(hook, plan):
                yield issue
            if not isinstance(issue, Risk):
                hooks.append(hook)
        if not hooks:
            continue
        if not hooks[0].runs_before:
            yield from _issues_after_manifests(analysis, hooks)
            continue
        issues = _simulate_group(analysis, plan.before, hooks)
        yield from issues
        failing = {origin_of(issue).object for issue in issues if isinstance(issue, Risk)}
        running = [hook for hook in hooks if ObjectName.of(hook.item) not in failing]
        yield from _refusals_in_next_deploy(analysis, running)


def _refusal_in_dry_run(hook: Hook, plan: ApplyPlan) -> Risk | None:
    """Return a risk if the real API server refuses a hook's pod. Its group gets no dry run."""
    write = plan.sync.writes.get(ObjectName.of(hook.item))
    return risk_of_refused_pods(write) if write and write.dry_run.pod_refusal else None


def _refusals_in_next_deploy(analysis: NewPodAnalysis, hooks: Sequence[Hook]) -> Iterator[Risk]:
    """Yield a risk for each hook that runs before the manifests, and that they would then refuse.

    For example, a lower maximum of a LimitRange is applied only after the hook has run. So this
    deploy completes, and the next one stops at the hook.
    """
    applied = analysis.applied
    events_of = applied.plan.manifests.hook_rules.trigger_events
    recurring = [
        hook
        for hook in hooks
        if hook.event != "pre-install" or "pre-upgrade" in events_of(hook.item)
    ]
    if not recurring:
        return
    # The rollouts take time to simulate, and only a quota counts their pods.
    has_quota = any(
        applied.after.in_namespace(ResourceQuota, hook.item.namespace) for hook in recurring
    )
    deployed = applied.with_rollouts.after if has_quota else applied.after
    first_refusals: dict[ObjectName, RiskOrigin] = {}
    for issue in _simulate_group(analysis, deployed, recurring):
        if isinstance(issue, Risk) and issue.topic is RiskTopic.POD_REFUSED:
            first_refusals.setdefault(origin_of(issue).object, origin_of(issue))
    yield from map(risk_of_refused_next_hook, first_refusals.values())


def _as_conditional(issue: Issue, origin: RiskOrigin, condition: str) -> Issue:
    """Return the risk with the words of `origin`, as one that happens only if `condition` holds."""
    assert isinstance(issue, Risk)
    origin = replace(origin, headline=f"{origin.headline} if {condition}", cause=())
    return replace(issue.with_origin(origin), topic=RiskTopic.MAY_STOP, is_certain=False)


def _issues_after_manifests(analysis: NewPodAnalysis, hooks: Sequence[Hook]) -> Iterator[Issue]:
    """Yield the issues of a group of hooks that runs after the other manifests are applied.

    Argo CD and `helm --wait` start such hooks after the rollouts have ended. Without --wait, Helm
    starts them at once. So a lack of room that only the rollouts cause is not certain with Helm.
    """
    applied = analysis.applied
    issues_after_rollouts = _simulate_group(analysis, applied.with_rollouts.after, hooks)
    # The issues if the hooks start at once. They are simulated apart only if that can matter.
    issues_before_rollouts = issues_after_rollouts
    has_rollouts = applied.with_rollouts is not applied  # without any, it is the same object
    if issues_after_rollouts and has_rollouts and hooks[0].is_run_by_helm:
        issues_before_rollouts = _simulate_group(analysis, applied.after, hooks)
    unplaced_anyway = {
        origin_of(issue).object
        for issue in issues_before_rollouts
        if issue.topic is RiskTopic.NO_NODE
    }
    for issue in issues_after_rollouts:
        if issue.topic is RiskTopic.NO_NODE and origin_of(issue).object not in unplaced_anyway:
            yield _as_conditional(
                issue, origin_of(issue), "it starts after the rollouts, as with helm --wait"
            )
        else:
            yield issue


def _simulate_group(
    analysis: NewPodAnalysis, start: Snapshot, hooks: Sequence[Hook]
) -> list[Issue]:
    """Run hooks in the cluster `start`, and return their issues, each with its hook's event."""
    event_by_name = {ObjectName.of(hook.item): hook.event for hook in hooks}
    phase = phase_of_hooks(hooks, analysis.applied.plan, start)
    issues: list[Issue] = []
    for issue in issues_of_phase(phase, analysis):
        origin = origin_of(issue)
        headline = f"as a {event_by_name[origin.object]} hook, {origin.headline}"
        issues.append(with_origin_fields(issue, headline=headline))
    return issues
