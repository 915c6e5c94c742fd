"""Makes a separate `ApplyPlan` for each part of a deployment that runs by itself, such as a hook.

Helm and Argo CD wait for a hook, such as a migration Job, before they go on. So the hook's pods
have to fit into the cluster as it is at that moment, and not together with all other new pods. The
same is true of each stage of a run, such as an Argo Workflow. Such a part is called a phase. An
earlier run of a hook is deleted first, unless its delete policy keeps it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan, delete_objects
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.manifests.targets import find_targets
from kschedx.changes.deploy.target import KINDS_WITH_PODS
from kschedx.input.files.hooks import Hook, HookRules
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import UNKNOWN_TOOL
from kschedx.model.snapshot.snapshot import Snapshot, key_of

if TYPE_CHECKING:
    from kschedx.changes.deploy.operated.resource_change import ResourceChange

_NO_HOOKS: Final = HookRules(replace(UNKNOWN_TOOL, hooks=()))
"""Rules under which no object is a hook, so that a phase applies its hooks like other objects."""


def hook_groups(plan: ApplyPlan) -> Iterator[list[Hook]]:
    """Yield each group of hooks that run at the same time, in the order in which the groups run.

    A hook is left out if the finished Job of its earlier run is kept.
    """
    for _, group in groupby(plan.manifests.hooks, key=lambda hook: hook.sort_key):
        if hooks := [hook for hook in group if plan.leftover_hook_job(hook) is None]:
            yield hooks


def phase_of_hooks(hooks: Sequence[Hook], plan: ApplyPlan, start: Snapshot) -> ApplyPlan:
    """Return the plan for one group of the hooks of `plan`, which begins in the cluster `start`."""
    earlier_runs = (start.get(type(hook.item), key_of(hook.item)) for hook in hooks)
    start = delete_objects(start, [item for item in earlier_runs if item is not None])
    sync = Sync(start, _manifests_of_hooks(plan.manifests, hooks), plan.sync.release)
    return ApplyPlan(start, sync.manifests, sync, find_targets(sync))


def phase_of_stage(stage: ResourceChange, plan: ApplyPlan, start: Snapshot) -> ApplyPlan:
    """Return the plan that creates only the pods of one stage, in the cluster `start`."""
    assert stage.target is not None
    sync = Sync(start, Manifests(Snapshot()), plan.sync.release)
    return ApplyPlan(start, sync.manifests, sync, (stage.target,), resource_changes=(stage,))


def _manifests_of_hooks(manifests: Manifests, hooks: Sequence[Hook]) -> Manifests:
    """Return manifests that contain only the given hooks and the objects that they may need.

    Every hook that creates no pods counts as such an object. An example is a PersistentVolumeClaim
    that is marked as a hook.
    """
    hook_events = manifests.hook_rules.trigger_events  # empty for an object that is not a hook
    objects: dict[type[Object], dict[str, Object]] = {}
    for kind, items in manifests.applied_objects.objects.items():
        if kind not in KINDS_WITH_PODS:
            objects[kind] = {key: item for key, item in items.items() if hook_events(item)}
    for hook in hooks:
        objects.setdefault(type(hook.item), {})[key_of(hook.item)] = hook.item
    names = (ObjectName.of(item).as_tuple for items in objects.values() for item in items.values())
    documents = {name: manifests.documents[name] for name in names if name in manifests.documents}
    return Manifests(
        Snapshot(objects, sources=manifests.all_objects.sources),
        hook_rules=_NO_HOOKS,
        documents=documents,
    )
