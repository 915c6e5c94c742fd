"""The life cycle of the hooks of Helm and Argo CD: when each is created, and when it is deleted.

A deploy can get stuck at a hook, for example if the pod of a pre-upgrade migration Job does not
fit, or if its ServiceAccount is a hook that comes later. `HookRules` reads the annotations of a
manifest, and `steps_of` puts hooks into the order of their creations and deletions. A script
carries these steps out. For manifests, `LifeCycle` tells from the same steps what exists when.

Upstream: Helm pkg/action/hooks.go (v4.2.0); Argo CD's gitops-engine pkg/sync (3.6.0), which prefers
its own annotation to Helm's for each object.
Differences: for manifests, a hook that keeps running, such as a Deployment, is simulated together
with the ordinary ones.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import groupby
from typing import Final

from kschedx.base.record import Record
from kschedx.input.files.manifest import ManifestKey
from kschedx.input.files.sources import Document
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload, runs_to_completion
from kschedx.model.ecosystem.deploy_tools import ARGO_CD, UNKNOWN_TOOL, DeployTool
from kschedx.model.ecosystem.tool_options import ARGO_CD_WAVE, HELM_HOOK, ToolOption

SYNC_WAVE: Final = ARGO_CD_WAVE.key

# Hook events, by when they occur relative to the apply of the ordinary manifests. Helm's are in
# lower case, and Argo CD's are capitalized.
_EVENTS_BEFORE: Final = frozenset({"pre-install", "pre-upgrade", "PreSync"})
_EVENTS_AFTER: Final = frozenset({"post-install", "post-upgrade", "PostSync"})
_EVENTS_BEFORE_OR_AFTER: Final = _EVENTS_BEFORE | _EVENTS_AFTER
_EVENTS_DURING: Final = frozenset({"Sync", "crd-install"})
_INSTALL_EVENTS: Final = frozenset({"pre-install", "post-install"})
_UPGRADE_EVENTS: Final = frozenset({"pre-upgrade", "post-upgrade"})

APPLY_PHASE: Final = 0
"""The phase of the ordinary manifests. The hooks before and after them have -1 and 1."""
_LATER_UPGRADE: Final = 3
"""What is added to the phase of an upgrade hook if the release is installed first."""

_DELETED_FIRST: Final = frozenset({"before-hook-creation", "BeforeHookCreation"})
_DELETED_ON_SUCCESS: Final = frozenset({"hook-succeeded", "HookSucceeded"})
_DELETED_ON_FAILURE: Final = frozenset({"hook-failed", "HookFailed"})
_POLICIES_OF_ARGO_CD: Final = _DELETED_FIRST | _DELETED_ON_SUCCESS | _DELETED_ON_FAILURE
"""The delete policies that Argo CD understands."""

_KINDS_THAT_RUN: Final = ("Pod", "Job")
"""The kinds of hooks that the tools wait for. Among equals, they follow all that pods need."""


class Hook(Record):
    """One run of a hook of any kind: its place in the deploy, and when the tool deletes it."""

    key: ManifestKey
    item: Object
    """The object. It may have only its metadata."""
    event: str
    """The event that triggers the hook, such as "pre-upgrade"."""
    phase: int
    """The place of the event in time, relative to `APPLY_PHASE`."""
    order: int
    """The hook's weight in Helm, or its sync wave in Argo CD. Lower numbers run first."""
    is_run_by_helm: bool
    """Whether Helm runs the hooks one by one. Argo CD runs those of one sync wave together."""
    is_deleted_first: bool
    """Whether the object from an earlier run is deleted before this one is created."""
    is_deleted_on_success: bool
    is_deleted_on_failure: bool

    @property
    def runs_before(self) -> bool:
        """Whether the hook runs before the ordinary manifests of its install, upgrade or sync."""
        return self.event in _EVENTS_BEFORE

    @property
    def is_in_later_upgrade(self) -> bool:
        """Whether the deploy is an install, and the hook runs only in an upgrade after it."""
        return self.phase >= _LATER_UPGRADE - 1

    @property
    def is_awaited(self) -> bool:
        """Whether the hook is a Job or a pod, whose end the tool waits for."""
        return self.key[0] in _KINDS_THAT_RUN

    @property
    def is_never_deleted(self) -> bool:
        """Whether each run meets the object of the last successful one."""
        return not (self.is_deleted_first or self.is_deleted_on_success)

    @property
    def sort_key(self) -> tuple[int, int, str, bool]:
        """The sort key for the order of hooks. Hooks with equal keys run at the same time."""
        _, _, name = self.key
        return self.phase, self.order, name if self.is_run_by_helm else "", self.is_awaited

    def is_refused_if_left(self, *, server_side: bool | None) -> bool | None:
        """Return whether the hook fails if its object exists already; None if that is not known.

        Client-side, Helm creates a hook. Server-side it applies the hook, as Argo CD always does.

        Upstream: Helm pkg/kube/client.go makeCreateApplyFunc.
        """
        if self.is_deleted_first or not self.is_run_by_helm:
            return False
        return None if server_side is None else not server_side

    def is_left_by(self, earlier_rules: HookRules, earlier: Object | None) -> bool | None:
        """Return whether the last deploy has left the object; None if that is not known.

        `earlier` is the manifest that the last deploy had under this name, if it had one.
        """
        events = set(earlier_rules.trigger_events(earlier)) if earlier else set()
        if earlier is None or events.isdisjoint(_EVENTS_BEFORE_OR_AFTER):
            return False
        if earlier_rules.hook(self.key, earlier, self.event).is_deleted_on_success:
            return False
        if not self.is_run_by_helm:
            return True
        # It is not known whether the last deploy was an install or an upgrade.
        return True if events & _INSTALL_EVENTS and events & _UPGRADE_EVENTS else None


class EarlierHook(Record):
    """A hook Job or pod that Helm runs, although a later manifest of its chart has its name."""

    key: ManifestKey
    later_namesakes: int
    """The number of manifests with this name that follow it in the chart's output."""
    document: Document
    """The rendered manifest."""


def never_meet(hooks: Sequence[Object], key: ManifestKey) -> bool:
    """Return whether Helm deletes each of several hooks named `key` before it creates the next."""
    rules = HookRules()
    if not all(map(rules.trigger_events, hooks)):
        return False
    runs = [rules.hook(key, item, event) for item in hooks for event in rules.trigger_events(item)]
    if not all(run.is_awaited and run.is_run_by_helm for run in runs):
        return False
    # Helm deletes a hook that has succeeded only at the end of its event.
    are_events_distinct = len({run.event for run in runs}) == len(runs)
    if are_events_distinct and all(run.is_deleted_on_success for run in runs):
        return True
    return all(run.is_deleted_first for run in runs)


def run_has_succeeded(stored: Object | None) -> bool | None:
    """Return whether a stored Job or pod has succeeded or failed; None if it has not ended.

    An apply does not run such an object again, so the tool finds the old result.
    """
    if isinstance(stored, Pod):
        return stored.status.phase == "Succeeded" if stored.terminal else None
    if not isinstance(stored, Workload) or not stored.runs_to_completion:
        return None
    counts = stored.run_counts
    if counts.active or not (counts.succeeded or counts.failed):
        return None
    return bool(counts.succeeded)


class HookStep(Record):
    """The creation or the deletion of a hook's object."""

    hook: Hook
    creates: bool


def steps_of(hooks: Iterable[Hook]) -> list[HookStep]:
    """Return the creations and deletions of a deploy in which all these hooks succeed, in order.

    Helm deletes hooks as soon as all of their event have run. Argo CD does so after the whole sync,
    which is later than all steps.
    """
    steps: list[HookStep] = []
    in_order = sorted(hooks, key=lambda hook: hook.sort_key)
    for _, group in groupby(in_order, key=lambda hook: hook.phase):
        of_event = list(group)
        for hook in of_event:
            if hook.is_deleted_first:
                steps.append(HookStep(hook, creates=False))
            steps.append(HookStep(hook, creates=True))
        for hook in reversed(of_event):
            if hook.is_deleted_on_success and hook.is_run_by_helm:
                steps.append(HookStep(hook, creates=False))
    return steps


def deleted_after_failure(steps: Sequence[HookStep]) -> Iterator[Hook]:
    """Yield the hooks that Helm deletes if the wait for the last of an event's `steps` fails."""
    *succeeded, failed = (step.hook for step in steps if step.creates)
    if failed.is_deleted_on_failure:
        yield failed
    yield from (hook for hook in succeeded if hook.is_deleted_on_success)


class LifeCycle(Record, dict=True):
    """The hooks of one release or application, and which of them exist at each moment."""

    hooks: Sequence[Hook] = ()
    ordinary_keys: Collection[ManifestKey] = ()
    """The objects with an ordinary manifest. A chart may have such an object as a hook too."""

    @cached_property
    def _steps(self) -> list[HookStep]:
        return steps_of(self.hooks)

    def last_steps(self, running: Hook | None) -> dict[ManifestKey, HookStep]:
        """Return the last step for each object by the time that the hook `running` starts.

        None stands for the ordinary manifests. An object without an entry is as it was before, or
        as its ordinary manifest has left it.
        """
        last: dict[ManifestKey, HookStep] = {}
        for step in self._steps:
            hook = step.hook
            if running is None and hook.phase > APPLY_PHASE:
                break
            if running is not None and hook.sort_key >= running.sort_key:
                break
            last[hook.key] = step
        return {
            key: step for key, step in last.items() if not self._is_applied_since(step, running)
        }

    def _is_applied_since(self, step: HookStep, running: Hook | None) -> bool:
        """Return whether a step's object is applied as an ordinary manifest before `running`."""
        if step.hook.key not in self.ordinary_keys:
            return False
        applies = APPLY_PHASE, APPLY_PHASE + _LATER_UPGRADE
        return running is None or any(step.hook.phase < at < running.phase for at in applies)

    def is_only_hook(self, key: ManifestKey) -> bool:
        """Return whether an object is a hook, and has no ordinary manifest besides."""
        return key in self.first_runs and key not in self.ordinary_keys

    def final_deleter(self, key: ManifestKey) -> Hook | None:
        """Return the run after which an object is deleted for good; None if the object stays."""
        if key in self.ordinary_keys:
            return self.deleted_after_apply(key)
        runs = [step.hook for step in self._steps if step.hook.key == key]
        return runs[-1] if runs and runs[-1].is_deleted_on_success else None

    @cached_property
    def first_runs(self) -> dict[ManifestKey, Hook]:
        """The first run of each object, in order."""
        runs: dict[ManifestKey, Hook] = {}
        for step in self._steps:
            runs.setdefault(step.hook.key, step.hook)
        return runs

    def deleted_after_apply(self, key: ManifestKey) -> Hook | None:
        """Return the run for which Helm deletes an object just after the ordinary manifests."""
        deleted = (step.hook for step in self._steps if not step.creates)
        just_after = (hook for hook in deleted if hook.phase == APPLY_PHASE + 1)
        return next((hook for hook in just_after if hook.key == key and hook.is_run_by_helm), None)

    def is_absent_at_apply(self, key: ManifestKey) -> bool:
        """Return whether an object is a hook that is gone, or still to come, at `APPLY_PHASE`."""
        step = self.last_steps(None).get(key)
        return self.is_only_hook(key) and not (step and step.creates)


def runs_to_simulate(cycles: Iterable[LifeCycle]) -> tuple[Hook, ...]:
    """Return the first run of each Job and pod before, and after, the other manifests, in order."""
    hooks = (hook for cycle in cycles for hook in cycle.hooks)
    runs: dict[tuple[ManifestKey, bool], Hook] = {}
    for hook in sorted(hooks, key=lambda hook: hook.sort_key):
        if runs_to_completion(hook.item) and hook.phase != APPLY_PHASE:
            runs.setdefault((hook.key, hook.runs_before), hook)
    return tuple(runs.values())


class HookRules(Record):
    """The rules by which a deploy tool runs hooks."""

    deploy_tool: DeployTool = UNKNOWN_TOOL
    is_upgrade: bool = False
    """Whether the Helm release is known to be installed already.

    If False, its install hooks are assumed to run, and then its upgrade hooks.
    """
    may_be_helm: bool = True
    """False for manifests that Helm does not deploy, such as those of a kustomization."""

    def trigger_events(self, item: Object) -> tuple[str, ...]:
        """Return the events that trigger the hook; empty if the object is not a hook."""
        option = self._hook_annotation(item)
        return tuple(option.values_in(item.metadata)) if option else ()

    def _hook_annotation(self, item: Object) -> ToolOption | None:
        """Return the annotation that makes the object a hook for this tool; None if it has none."""
        for hook_options in self.deploy_tool.hooks:
            if hook_options.events.key in item.metadata.annotations:
                return hook_options.events
        return None

    def _is_run_by_helm(self, item: Object) -> bool:
        may_be_helm = self.may_be_helm and self.deploy_tool is not ARGO_CD
        return may_be_helm and self._hook_annotation(item) == HELM_HOOK

    def _events_in_deploy(self, item: Object) -> list[str]:
        """Return the hook's events, such as "pre-upgrade", that occur in the current deploy.

        Install events do not occur in an upgrade. The exception is Argo CD, which treats installs
        and upgrades alike.
        """
        skips_install = self.is_upgrade and self.deploy_tool is not ARGO_CD
        skipped = _INSTALL_EVENTS if skips_install else frozenset()
        return [event for event in self.trigger_events(item) if event not in skipped]

    def hook(self, key: ManifestKey, item: Object, event: str) -> Hook:
        """Return the run of the hook `item` at one of its events."""
        is_run_by_helm = self._is_run_by_helm(item)
        phase = APPLY_PHASE
        if event not in _EVENTS_DURING:
            phase = -1 if event in _EVENTS_BEFORE else 1
        if is_run_by_helm and not self.is_upgrade and event in _UPGRADE_EVENTS:
            phase += _LATER_UPGRADE
        policies = self._delete_policies(item)
        if is_run_by_helm and key[0] == "CustomResourceDefinition":  # Helm never deletes one
            policies = frozenset()
        elif not is_run_by_helm and self._hook_annotation(item) == HELM_HOOK:
            policies -= _DELETED_ON_SUCCESS  # the unknown tool may be one that has no hooks
        return Hook(
            key,
            item,
            event,
            phase,
            self.weight_or_wave(item),
            is_run_by_helm,
            is_deleted_first=bool(policies & _DELETED_FIRST),
            is_deleted_on_success=bool(policies & _DELETED_ON_SUCCESS),
            is_deleted_on_failure=bool(policies & _DELETED_ON_FAILURE),
        )

    def runs_of(self, key: ManifestKey, item: Object) -> list[Hook]:
        """Return the runs of an object as a hook in the current deploy, one for each phase."""
        by_phase: dict[int, Hook] = {}
        for event in self._events_in_deploy(item):
            if event in _EVENTS_BEFORE_OR_AFTER or event in _EVENTS_DURING:
                hook = self.hook(key, item, event)
                by_phase.setdefault(hook.phase, hook)
        return [by_phase[phase] for phase in sorted(by_phase)]

    def phase(self, item: Object) -> int:
        """Return -1 for a hook before the other manifests, 1 for one after them, and else 0."""
        events = self._events_in_deploy(item)
        if not events or _EVENTS_DURING.intersection(events):
            return APPLY_PHASE
        return -1 if _EVENTS_BEFORE.intersection(events) else 1

    def weight_or_wave(self, item: Object) -> int:
        """Return the weight or the sync wave that orders the objects of a phase; 0 if unset."""
        for hook_options in self.deploy_tool.hooks:
            for text in hook_options.order.values_in(item.metadata):
                if (order := parse_integer(text)) is not None:
                    return order
        return 0

    def _delete_policies(self, item: Object) -> frozenset[str]:
        """Return a hook's delete policies, such as "hook-succeeded", or else the default one."""
        policies: set[str] = set()
        for hook_options in self.deploy_tool.hooks:
            policies.update(hook_options.deletion.values_in(item.metadata))
        if self.deploy_tool is ARGO_CD:  # Argo CD ignores the policies that it does not know.
            policies &= _POLICIES_OF_ARGO_CD
        return frozenset(policies or _DELETED_FIRST)

    def is_deployed(self, item: Object) -> bool:
        """Return whether deploying the manifests creates the object, as a hook or otherwise."""
        if self.is_applied_normally(item):
            return True
        return any(event in _EVENTS_BEFORE_OR_AFTER for event in self._events_in_deploy(item))

    def is_applied_normally(self, item: Object) -> bool:
        """Return whether the object is simulated together with the ordinary manifests.

        This is False for a Job or pod that runs before or after them, and for a hook that does not
        run at all. `LifeCycle` tells whether a hook of another kind exists when pods need it.
        """
        events = self._events_in_deploy(item)
        is_hook = bool(self.trigger_events(item))
        if not is_hook or _EVENTS_DURING.intersection(events):
            return True
        if runs_to_completion(item):
            return False
        return any(event in _EVENTS_BEFORE_OR_AFTER for event in events)
