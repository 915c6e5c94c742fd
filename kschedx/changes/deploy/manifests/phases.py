"""Makes a separate `ApplyPlan` for each part of a deployment that runs by itself, such as a hook.

Helm and Argo CD wait for a hook, such as a migration Job, before they go on. So the hook's pods
have to fit into the cluster as it is at that moment, and not together with all other new pods. The
same is true of each stage of a run, such as an Argo Workflow. Such a part is called a phase. An
earlier run of a hook is deleted first, unless its delete policy keeps it.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan, delete_objects
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.manifests.targets import find_targets
from kschedx.changes.deploy.target import KINDS_WITH_PODS
from kschedx.input.files.hooks import Hook, HookRules
from kschedx.input.files.manifest import ManifestKey
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import ResourcePurpose, purpose_of
from kschedx.model.ecosystem.deploy_tools import UNKNOWN_TOOL
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
lazy from kschedx.changes.deploy.operated.resource_change import ResourceChange

_NO_HOOKS: Final = HookRules(replace(UNKNOWN_TOOL, hooks=()))
"""Rules under which no object is a hook, so that a phase applies its hooks like other objects."""
_KINDS_THAT_START_PODS: Final = (CronJob, HorizontalPodAutoscaler)
"""The kinds that start pods of other workloads, which are no part of a hook's phase."""


def hook_groups(plan: ApplyPlan) -> Iterator[list[Hook]]:
    """Yield each group of hooks that run at the same time, in the order in which the groups run.

    A hook is left out if the finished Job or pod of its earlier run is kept.
    """
    for _, group in groupby(plan.manifests.hooks, key=lambda hook: hook.sort_key):
        if hooks := [hook for hook in group if plan.earlier_result_of(hook) is None]:
            yield hooks


def phase_of_hooks(hooks: Sequence[Hook], plan: ApplyPlan, start: Snapshot) -> ApplyPlan:
    """Return the plan for one group of the hooks of `plan`, which begins in the cluster `start`."""
    earlier_runs = (start.get(type(hook.item), key_of(hook.item)) for hook in hooks)
    start = delete_objects(start, [item for item in earlier_runs if item is not None])
    sync = Sync(start, _manifests_of_hooks(plan, hooks), plan.sync.release)
    return ApplyPlan(start, sync.manifests, sync, find_targets(sync))


def phase_of_stage(stage: ResourceChange, plan: ApplyPlan, start: Snapshot) -> ApplyPlan:
    """Return the plan that creates only the pods of one stage, in the cluster `start`."""
    assert stage.target is not None
    sync = Sync(start, Manifests(Snapshot()), plan.sync.release)
    return ApplyPlan(start, sync.manifests, sync, (stage.target,), resource_changes=(stage,))


def meets_ordinary_manifests(hook: Hook, plan: ApplyPlan) -> bool:
    """Return whether the ordinary manifests have been applied when a hook starts."""
    # A pre-upgrade hook of a release that is yet to be installed runs only in a later deploy.
    # Without a cluster, the release may be installed already.
    is_install = plan.base is None and not plan.before.is_invented
    return not hook.runs_before or (hook.is_in_later_upgrade and is_install)


def _manifests_of_hooks(plan: ApplyPlan, hooks: Sequence[Hook]) -> Manifests:
    """Return manifests with only these hooks, and the objects that the deploy has made for them."""
    manifests = plan.manifests
    keys = {key for hook in hooks for key in _created_before(hook, plan)}
    objects: dict[type[Object], dict[str, Object]] = {}
    for kind, items in manifests.all_objects.objects.items():
        if kind not in KINDS_WITH_PODS and kind not in _KINDS_THAT_START_PODS:
            objects[kind] = {
                key: item for key, item in items.items() if ObjectName.of(item).as_tuple in keys
            }
    for hook in hooks:
        objects.setdefault(type(hook.item), {})[key_of(hook.item)] = hook.item
    sent = {ObjectName.of(item).as_tuple for items in objects.values() for item in items.values()}
    sent.update(key for key in keys if key[0] in (*CONFIG_KINDS, ServiceAccount.kind_name))
    # An operator may make a Secret for a resource such as an ExternalSecret.
    sent.update(key for key in keys if _makes_secret(key))
    return Manifests(
        Snapshot(objects, sources=manifests.all_objects.sources),
        hook_rules=_NO_HOOKS,
        service_accounts=tuple(
            account
            for account in manifests.service_accounts
            if ObjectName.of(account).as_tuple in keys
        ),
        documents={key: manifest for key, manifest in manifests.documents.items() if key in sent},
    )


def _makes_secret(key: ManifestKey) -> bool:
    kind, _, group = key[0].partition(".")
    return purpose_of(group, kind) is ResourcePurpose.MAKES_SECRET


def _created_before(hook: Hook, plan: ApplyPlan) -> Iterator[ManifestKey]:
    """Yield the objects that the deploy has created when a hook starts, and its cluster may lack.

    A hook that runs after the ordinary manifests begins in a cluster that has those already.
    """
    manifests = plan.manifests
    own_cycle = manifests.life_cycle_of(hook.key)
    yield from (key for key, step in own_cycle.last_steps(hook).items() if step.creates)
    if not hook.runs_before:
        return
    yield from manifests.defined_twice
    # The order of releases is not known, so the others may have been deployed first.
    for cycle in manifests.life_cycles.values():
        if cycle is not own_cycle:
            yield from (other.key for other in cycle.hooks if not other.is_deleted_on_success)
    if meets_ordinary_manifests(hook, plan):
        yield from own_cycle.ordinary_keys
