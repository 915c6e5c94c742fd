"""Hooks of Helm and Argo CD: Jobs and pods that run before or after the other manifests.

A deploy can get stuck at a hook, for example if the pod of a pre-upgrade migration Job does not
fit. `HookRules` reads the hook annotations of a manifest and tells whether and when it runs.

Upstream: Helm pkg/action/hooks.go (v4.2.0); Argo CD's gitops-engine pkg/sync/hook, which prefers
its own annotation to Helm's for each object.
Differences: a hook that keeps running, such as a Deployment, is applied together with the other
manifests.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.ecosystem.deploy_tools import (
    ARGO_CD,
    UNKNOWN_TOOL,
    DeployTool,
)
from kschedx.model.ecosystem.tool_options import ARGO_CD_WAVE, HELM_HOOK, ToolOption

SYNC_WAVE: Final = ARGO_CD_WAVE.key

# Hook events, by when they occur relative to the apply of the ordinary manifests. Helm's are in
# lower case, and Argo CD's are capitalized.
_EVENTS_BEFORE: Final = frozenset({"pre-install", "pre-upgrade", "PreSync"})
_EVENTS_AFTER: Final = frozenset({"post-install", "post-upgrade", "PostSync"})
_EVENTS_BEFORE_OR_AFTER: Final = _EVENTS_BEFORE | _EVENTS_AFTER
_EVENTS_DURING: Final = frozenset({"Sync", "crd-install"})
_INSTALL_EVENTS: Final = frozenset({"pre-install", "post-install"})

BEFORE_CREATION: Final = "before-hook-creation"
"""The delete policy of a hook that states none."""
_DELETED_FIRST: Final = frozenset({BEFORE_CREATION, "BeforeHookCreation"})
"""The delete policies with which a hook's object from an earlier run is deleted first."""
_POLICIES_OF_ARGO_CD: Final = _DELETED_FIRST | {
    "HookSucceeded",
    "HookFailed",
    "hook-succeeded",
    "hook-failed",
}
"""The delete policies that Argo CD understands."""


class Hook(Record):
    """A Helm or Argo CD hook: a Job or pod that runs to completion before or after an apply."""

    item: Object
    event: str
    """The event that triggers the hook, such as "pre-upgrade"."""
    runs_before: bool
    """Whether the hook runs before the other manifests are applied, rather than after."""
    order: int
    """The hook's weight in Helm, or its sync wave in Argo CD. Lower numbers run first."""
    runs_alone: bool
    """Whether no other hook runs at the same time.

    Helm runs hooks one by one. Argo CD runs the hooks of one sync wave together.
    """
    keeps_earlier_run: bool = False
    """Whether the hook's object from an earlier run is kept. By default it is deleted first."""

    @property
    def sort_key(self) -> tuple[bool, int, str]:
        """Sort key for the order of hooks. Hooks with equal keys run at the same time."""
        name = f"{self.item.kind_name} {self.item.namespace}/{self.item.name}"
        return not self.runs_before, self.order, name if self.runs_alone else ""


class HookRules(Record):
    """The rules by which a deploy tool runs hooks."""

    deploy_tool: DeployTool = UNKNOWN_TOOL
    is_upgrade: bool = False
    """Whether the Helm release is known to be installed already.

    If False, both its install hooks and its upgrade hooks are assumed to run.
    """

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

    def _events_in_deploy(self, item: Object) -> list[str]:
        """Return the hook's events, such as "pre-upgrade", that occur in the current deploy.

        Install events do not occur in an upgrade. The exception is Argo CD, which treats installs
        and upgrades alike.
        """
        skips_install = self.is_upgrade and self.deploy_tool is not ARGO_CD
        skipped = _INSTALL_EVENTS if skips_install else frozenset()
        return [event for event in self.trigger_events(item) if event not in skipped]

    def hooks(self, items: Iterable[Object]) -> list[Hook]:
        """Return the hooks among `items` that run in the current deploy, in order of execution."""
        hooks = []
        for item in items:
            # One object may run both before and after the other manifests.
            for runs_before, phase_events in ((True, _EVENTS_BEFORE), (False, _EVENTS_AFTER)):
                event = next(
                    (event for event in self._events_in_deploy(item) if event in phase_events), ""
                )
                if event and runs_to_completion(item):
                    runs_alone = self._hook_annotation(item) == HELM_HOOK
                    keeps_earlier_run = not self.deletes_first(item)
                    order = self.weight_or_wave(item)
                    hooks.append(
                        Hook(item, event, runs_before, order, runs_alone, keeps_earlier_run)
                    )
        return sorted(hooks, key=lambda hook: hook.sort_key)

    def phase(self, item: Object) -> int:
        """Return -1 for a hook before the other manifests, 1 for one after them, and else 0."""
        events = self._events_in_deploy(item)
        if not events or _EVENTS_DURING.intersection(events):
            return 0
        return -1 if _EVENTS_BEFORE.intersection(events) else 1

    def weight_or_wave(self, item: Object) -> int:
        """Return the weight or the sync wave that orders the objects of a phase; 0 if unset."""
        for hook_options in self.deploy_tool.hooks:
            for text in hook_options.order.values_in(item.metadata):
                if (order := parse_integer(text)) is not None:
                    return order
        return 0

    def deletes_first(self, item: Object) -> bool:
        """Return whether the object is a hook whose previous instance is deleted before it runs."""
        if not self._events_in_deploy(item):
            return False
        return any(policy in _DELETED_FIRST for policy in self.delete_policies(item))

    def delete_policies(self, item: Object) -> list[str]:
        """Return a hook's delete policies, such as "hook-succeeded", or else the default one."""
        policies: list[str] = []
        for hook_options in self.deploy_tool.hooks:
            policies += hook_options.deletion.values_in(item.metadata)
        if self.deploy_tool is ARGO_CD:  # Argo CD ignores the policies that it does not know.
            policies = [policy for policy in policies if policy in _POLICIES_OF_ARGO_CD]
        return policies or [BEFORE_CREATION]

    def is_deployed(self, item: Object) -> bool:
        """Return whether deploying the manifests creates the object, as a hook or otherwise."""
        if self.is_applied_normally(item):
            return True
        return any(event in _EVENTS_BEFORE_OR_AFTER for event in self._events_in_deploy(item))

    def is_applied_normally(self, item: Object) -> bool:
        """Return whether the object is applied with the ordinary manifests.

        This is False for a hook that runs before or after them, or that does not run at all.
        """
        events = self._events_in_deploy(item)
        is_hook = bool(self.trigger_events(item))
        if not is_hook or _EVENTS_DURING.intersection(events):
            return True
        # Only Jobs and pods are simulated as hooks. Other hooks count as ordinary manifests.
        if runs_to_completion(item):
            return False
        return any(event in _EVENTS_BEFORE_OR_AFTER for event in events)
