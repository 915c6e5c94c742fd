"""The risks of the hooks of Helm and Argo CD, which run before or after the other manifests."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.phases import hook_groups, phase_of_hooks
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import HookBeforeClaim
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.phases import issues_of_phase
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Issue, Risk, RiskTopic, origin_of, restated
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.files.hooks import Hook
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def hook_issues(analysis: NewPodAnalysis) -> Iterator[Issue]:
    """Test the pods of each group of hooks in the cluster as it is when that group starts."""
    plan = analysis.applied.plan
    for hooks in hook_groups(plan):
        if not hooks[0].before:
            yield from _after_manifests(analysis, hooks)
            continue
        by_name = {ObjectName.of(hook.item): hook for hook in hooks}
        for issue in _of_group(analysis, plan.before, hooks):
            yield _if_claim_comes_later(issue, by_name[origin_of(issue).object], plan)


def _if_claim_comes_later(issue: Issue, hook: Hook, plan: ApplyPlan) -> Issue:
    """Blame the order, if the hook lacks a claim that is applied with the other manifests."""
    manifests = plan.manifests
    namespace = hook.item.namespace
    names = (name for each in templates_of(hook.item) for name in named_claims(each.spec))
    written = (manifests.objects.get(PersistentVolumeClaim, f"{namespace}/{n}") for n in names)
    later = [
        claim
        for claim in filter(None, written)
        if not manifests.hook_rules.events(claim)
        and plan.before.get(PersistentVolumeClaim, key_of(claim)) is None
    ]
    if issue.topic is not RiskTopic.UNUSABLE_CLAIM or not later:
        return issue
    origin = replace(
        origin_of(issue),
        label=f"its claim {later[0].name} is only created after the hook",
        facts=HookBeforeClaim(hook.event),
        suspects=tuple(suspects.claim_name(later[0].name)),
        cause=(),
    )
    is_install = "pre-install" in manifests.hook_rules.events(hook.item)
    if is_install or plan.base is not None or not plan.before.assumed_nodes:
        return issue.with_origin(origin)
    doubt = Row(Label.UNSURE, "whether an earlier deploy has created the claim: use --base")
    return _only_if(issue, replace(origin, rows=(*origin.rows, doubt)), "the claim is new")


def _only_if(issue: Issue, origin: RiskOrigin, condition: str) -> Issue:
    assert isinstance(issue, Risk)
    origin = replace(origin, headline=f"{origin.headline} if {condition}", cause=())
    return replace(issue.with_origin(origin), topic=RiskTopic.MAY_STOP, is_certain=False)


def _after_manifests(analysis: NewPodAnalysis, hooks: Sequence[Hook]) -> Iterator[Issue]:
    """Argo CD and helm --wait start such hooks after the rollouts. Otherwise they start at once."""
    applied = analysis.applied
    at_once = late = _of_group(analysis, applied.rolled_out.after, hooks)
    if late and applied.rolled_out is not applied and hooks[0].alone:
        at_once = _of_group(analysis, applied.after, hooks)
    unplaced = {origin_of(each).object for each in at_once if each.topic is RiskTopic.NO_NODE}
    for issue in late:
        if issue.topic is RiskTopic.NO_NODE and origin_of(issue).object not in unplaced:
            yield _only_if(
                issue, origin_of(issue), "it starts after the rollouts, as with helm --wait"
            )
        else:
            yield issue


def _of_group(analysis: NewPodAnalysis, start: Snapshot, hooks: Sequence[Hook]) -> list[Issue]:
    events = {ObjectName.of(hook.item): hook.event for hook in hooks}
    phase = phase_of_hooks(hooks, analysis.applied.plan, start)
    found = ((each, origin_of(each)) for each in issues_of_phase(phase, analysis))
    return [
        restated(each, headline=f"as a {events[origin.object]} hook, {origin.headline}")
        for each, origin in found
    ]
