"""Hooks of Helm and Argo CD: Jobs and pods that run before or after the other manifests.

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
    UNKNOWN,
    DeployTool,
)
from kschedx.model.ecosystem.tool_options import ARGO_CD_WAVE, HELM_HOOK, ToolOption

SYNC_WAVE: Final = ARGO_CD_WAVE.key
_BEFORE: Final = frozenset({"pre-install", "pre-upgrade", "PreSync"})
_AFTER: Final = frozenset({"post-install", "post-upgrade", "PostSync"})
_BESIDE: Final = frozenset({"Sync", "crd-install"})
_INSTALL: Final = frozenset({"pre-install", "post-install"})
BEFORE_CREATION: Final = "before-hook-creation"
"""The delete policy of a hook that states none."""
_DELETED_FIRST: Final = frozenset({BEFORE_CREATION, "BeforeHookCreation"})
_POLICIES_OF_ARGO_CD: Final = _DELETED_FIRST | {
    "HookSucceeded",
    "HookFailed",
    "hook-succeeded",
    "hook-failed",
}


class Hook(Record):
    """A Helm or Argo CD hook: a Job or pod that runs to completion before or after an apply."""

    item: Object
    event: str
    """The event that triggers the hook, such as "pre-upgrade"."""
    before: bool
    """Whether the hook runs before the other manifests are applied, rather than after."""
    order: int
    alone: bool
    """Whether no other hook runs at the same time.

    Helm runs hooks one by one. Argo CD runs the hooks of one sync wave together.
    """
    keeps_earlier_run: bool = False
    """Whether the hook's object from an earlier run is kept. By default it is deleted first."""

    @property
    def group(self) -> tuple[bool, int, str]:
        """Sort key for the order of hooks. Hooks with equal keys run at the same time."""
        name = f"{self.item.kind_name} {self.item.namespace}/{self.item.name}"
        return not self.before, self.order, name if self.alone else ""


class HookRules(Record):
    """The rules by which a deploy tool runs hooks."""

    deploy_tool: DeployTool = UNKNOWN
    upgrades: bool = False
    """Whether the Helm release is known to be installed already.

    If False, both its install hooks and its upgrade hooks are assumed to run.
    """

    def events(self, item: Object) -> tuple[str, ...]:
        """Return the events that trigger the hook; empty if the object is not a hook."""
        option = self._annotation(item)
        return tuple(option.words(item.metadata)) if option else ()

    def _annotation(self, item: Object) -> ToolOption | None:
        options = (each.events for each in self.deploy_tool.hooks)
        return next((each for each in options if each.key in item.metadata.annotations), None)

    def _due(self, item: Object) -> list[str]:
        """Return the hook's events, such as "pre-upgrade", that occur in the current deploy.

        Install events do not occur in an upgrade. The exception is Argo CD, which treats installs
        and upgrades alike.
        """
        past = _INSTALL if self.upgrades and self.deploy_tool is not ARGO_CD else frozenset()
        return [event for event in self.events(item) if event not in past]

    def hooks(self, items: Iterable[Object]) -> list[Hook]:
        """Return the hooks among `items` that run in the current deploy, in order of execution."""
        hooks = []
        for item in items:
            for before, moment in ((True, _BEFORE), (False, _AFTER)):
                event = next((event for event in self._due(item) if event in moment), "")
                if event and runs_to_completion(item):
                    alone = self._annotation(item) == HELM_HOOK
                    keeps = not self.deletes_first(item)
                    hooks.append(Hook(item, event, before, self.order(item), alone, keeps))
        return sorted(hooks, key=lambda hook: hook.group)

    def phase(self, item: Object) -> int:
        """Return -1 for a hook before the other manifests, 1 for one after them, and else 0."""
        due = self._due(item)
        if not due or not _BESIDE.isdisjoint(due):
            return 0
        return 1 if _BEFORE.isdisjoint(due) else -1

    def order(self, item: Object) -> int:
        """Return the weight or the sync wave, by which the objects of a phase are ordered."""
        stated = (
            text for each in self.deploy_tool.hooks for text in each.order.words(item.metadata)
        )
        return next((order for text in stated if (order := parse_integer(text)) is not None), 0)

    def deletes_first(self, item: Object) -> bool:
        """Return whether the object is a hook whose previous instance is deleted before it runs."""
        return bool(self._due(item)) and not _DELETED_FIRST.isdisjoint(self.delete_policies(item))

    def delete_policies(self, item: Object) -> list[str]:
        """Return when the tool deletes a hook."""
        options = (each.deletion for each in self.deploy_tool.hooks)
        words = [word for option in options for word in option.words(item.metadata)]
        if self.deploy_tool is ARGO_CD:  # it drops the words that it does not know
            words = [word for word in words if word in _POLICIES_OF_ARGO_CD]
        return words or [BEFORE_CREATION]

    def runs(self, item: Object) -> bool:
        """Return whether deploying the manifests creates the object, as a hook or otherwise."""
        return self.stays(item) or not (_BEFORE | _AFTER).isdisjoint(self._due(item))

    def stays(self, item: Object) -> bool:
        """Return whether the object is applied with the ordinary manifests.

        This is False for a hook that runs before or after them, or that does not run at all.
        """
        due = self._due(item)
        if not self.events(item) or not _BESIDE.isdisjoint(due):
            return True
        return not runs_to_completion(item) and not (_BEFORE | _AFTER).isdisjoint(due)
