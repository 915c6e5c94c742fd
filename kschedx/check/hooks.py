"""Checks the hooks of Helm and Argo CD, which run before or after the other manifests.

An earlier run of a hook is deleted first, unless its delete policy keeps it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Final

from kschedx.api.meta import Object
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.base.record import replace
from kschedx.check import suspects
from kschedx.check.applied import apply
from kschedx.check.delivery import Delivery, delete_objects
from kschedx.check.findings import Finding, manual_fixes
from kschedx.check.rules.claim_unusable import ClaimUnusable
from kschedx.check.rules.rollout_at_risk import RolloutAtRisk
from kschedx.check.rules.rule import CheckContext, RuleScope
from kschedx.check.rules.unschedulable import Unschedulable
from kschedx.check.sync import Sync
from kschedx.check.targets import WITH_PODS, targets
from kschedx.cluster.ownership import templates_of
from kschedx.cluster.references import ObjectName
from kschedx.ecosystem.deploy_tools import UNKNOWN
from kschedx.rows.row import Label, Row
from kschedx.snapshot.files.hooks import Hook, HookRules
from kschedx.snapshot.files.manifests import Manifests
from kschedx.snapshot.snapshot import Snapshot, key_of

if TYPE_CHECKING:
    from kschedx.check.resource_change import ResourceChange

_NO_HOOKS: Final = HookRules(replace(UNKNOWN, hooks=()))


def check_hooks(context: CheckContext) -> Iterator[Finding]:
    """Check the pods of each group of Helm or Argo CD hooks.

    Each group is checked against the cluster as it is when that group starts.
    """
    delivery = context.applied.delivery
    for _, group in groupby(delivery.manifests.hooks, key=lambda hook: hook.group):
        hooks = [hook for hook in group if delivery.earlier_run(hook) is None]
        if hooks and hooks[0].before:
            by_name = {ObjectName.of(hook.item): hook for hook in hooks}
            for finding in _check_group(context, delivery.before, hooks):
                yield _if_claim_comes_later(finding, by_name[finding.object], delivery)
        elif hooks:
            yield from _check_post_hooks(context, hooks)


def _if_claim_comes_later(finding: Finding, hook: Hook, delivery: Delivery) -> Finding:
    """Blame the order, if the hook lacks a claim that is applied with the other manifests."""
    manifests, namespace = delivery.manifests, hook.item.namespace
    volumes = (volume for template in templates_of(hook.item) for volume in template.spec.volumes)
    names = (v.persistent_volume_claim.claim_name for v in volumes if v.persistent_volume_claim)
    written = (manifests.objects.get(PersistentVolumeClaim, f"{namespace}/{n}") for n in names)
    later = [
        claim
        for claim in filter(None, written)
        if not manifests.hook_rules.events(claim)
        and delivery.before.get(PersistentVolumeClaim, key_of(claim)) is None
    ]
    if finding.rule != ClaimUnusable.code or not later:
        return finding
    action = "Run the hook at post-install and pre-upgrade"
    if hook.event == "PreSync":
        action = "Make it a Sync hook, in the claim's sync wave"
    finding = replace(
        finding,
        label=f"its claim {later[0].name} is only created after the hook",
        fixes=manual_fixes(action, "the claim exists when the hook starts"),
        suspects=tuple(suspects.claim_name(later[0].name)),
        cause=(),
    )
    is_install = "pre-install" in manifests.hook_rules.events(hook.item)
    if is_install or delivery.base is not None or not delivery.before.assumed_nodes:
        return finding
    doubt = Row(Label.UNSURE, "whether an earlier deploy has created the claim: use --base")
    headline = f"{finding.headline} if the claim is new"
    return replace(finding, rule=RolloutAtRisk.code, headline=headline, rows=(*finding.rows, doubt))


def _check_post_hooks(context: CheckContext, hooks: Sequence[Hook]) -> Iterator[Finding]:
    """Check hooks that start after the manifests are applied.

    Argo CD and helm --wait start them after the rollouts. Otherwise they start at once.
    """
    applied = context.applied
    late = _check_group(context, applied.rolled_out.after, hooks)
    at_once = late
    if late and applied.rolled_out is not applied and hooks[0].alone:
        at_once = _check_group(context, applied.after, hooks)
    keys = {finding.key for finding in at_once}
    for finding in late:
        if finding.key in keys or finding.rule != Unschedulable.code:
            yield finding
        else:
            headline = f"{finding.headline} if it starts after the rollouts, as with helm --wait"
            yield replace(finding, rule=RolloutAtRisk.code, headline=headline, cause=())


def _check_group(context: CheckContext, start: Snapshot, hooks: Sequence[Hook]) -> list[Finding]:
    """Create the hooks in the cluster `start`, and return the findings about their pods."""
    applied = context.applied
    earlier = (start.get(type(hook.item), key_of(hook.item)) for hook in hooks)
    start = delete_objects(start, [item for item in earlier if item is not None])
    manifests = _manifests_of_hooks(applied.delivery.manifests, hooks)
    events = {ObjectName.of(hook.item): hook.event for hook in hooks}
    findings = check_alone(context, start, manifests)
    return [f.as_hook(events[f.object]) for f in findings if f.object in events]


def check_alone(
    context: CheckContext, start: Snapshot, manifests: Manifests, *resources: ResourceChange
) -> Iterator[Finding]:
    """Apply only these objects to the cluster `start`, and run the rules about new pods."""
    plane = context.applied.control_plane
    sync = Sync(start, manifests, plane.server)
    all_targets = targets(sync, filter(None, (change.target for change in resources)))
    delivery = Delivery(start, manifests, sync, all_targets, resources=resources)
    applied = apply(delivery, plane, with_fixes=context.applied.with_fixes)
    scopes = RuleScope.POD_CREATION, RuleScope.PLACEMENT
    rules = [rule for rule in context.rules if rule.scope in scopes]
    return CheckContext(applied, context.simulate, rules).findings()


def _manifests_of_hooks(manifests: Manifests, hooks: Sequence[Hook]) -> Manifests:
    """Return manifests that contain only the given hooks and the objects that they may need.

    Every hook that creates no pods counts as such an object. An example is a PersistentVolumeClaim
    that is marked as a hook.
    """
    objects: dict[type[Object], dict[str, Object]] = {
        kind: {key: item for key, item in items.items() if manifests.hook_rules.events(item)}
        for kind, items in manifests.objects.objects.items()
        if kind not in WITH_PODS
    }
    for hook in hooks:
        objects.setdefault(type(hook.item), {})[key_of(hook.item)] = hook.item
    names = (ObjectName.of(item).parts for items in objects.values() for item in items.values())
    return Manifests(
        Snapshot(objects, sources=manifests.written.sources),
        hook_rules=_NO_HOOKS,
        documents={
            name: manifests.documents[name] for name in names if name in manifests.documents
        },
    )
