"""Hooks of Helm and Argo CD: Jobs and pods that run before or after the other manifests.

Upstream: Helm pkg/action/hooks.go (v4.2.0); Argo CD's gitops-engine pkg/sync/hook, which prefers
its own annotation to Helm's for each object.
Differences: a hook that is a workload which stays, such as a Deployment, is applied with the others.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from kschedx.api.meta import Object
from kschedx.api.numbers import parse_integer
from kschedx.api.record import Record
from kschedx.api.workloads.workload import runs_to_completion
from kschedx.ecosystem.deliverers import (
    ARGO_CD,
    ARGO_CD_HOOK,
    HELM_HOOK,
    UNKNOWN,
    Deliverer,
    words_of,
)

_ORDERS: Final = {HELM_HOOK: "helm.sh/hook-weight", ARGO_CD_HOOK: "argocd.argoproj.io/sync-wave"}
_BEFORE: Final = frozenset({"pre-install", "pre-upgrade", "PreSync"})
_AFTER: Final = frozenset({"post-install", "post-upgrade", "PostSync"})
_BESIDE: Final = frozenset({"Sync", "crd-install"})
_INSTALL: Final = frozenset({"pre-install", "post-install"})
_DELETED_FIRST: Final = frozenset({"before-hook-creation", "BeforeHookCreation"})


class Hook(Record):
    """A Job or pod that runs to its end at one moment."""

    item: Object
    event: str
    """Such as "pre-upgrade"."""
    before: bool
    """Whether it runs before the other manifests are applied, or after."""
    order: int
    alone: bool
    """Helm runs one hook at a time, Argo CD all hooks of one order."""
    keeps_earlier_run: bool = False
    """The object of an earlier run is not deleted first, as it is by default."""

    @property
    def group(self) -> tuple[bool, int, str]:
        """Hooks of one group run at the same time, the groups one after the other."""
        name = f"{type(self.item).__name__} {self.item.namespace}/{self.item.name}"
        return not self.before, self.order, name if self.alone else ""


class HookRules(Record):
    """How a deliverer treats hooks."""

    deliverer: Deliverer = UNKNOWN
    upgrades: bool = False
    """The release is installed already. Otherwise the hooks of its first upgrade count too."""

    def events(self, item: Object) -> tuple[str, ...]:
        """The events at which a hook runs; none for any other object."""
        return words_of(item, self._annotation(item))

    def _annotation(self, item: Object) -> str:
        return next((key for key in self.deliverer.hooks if key in item.metadata.annotations), "")

    def _due(self, item: Object) -> list[str]:
        """The events that happen now. Argo CD does not tell an upgrade from an installation."""
        past = _INSTALL if self.upgrades and self.deliverer is not ARGO_CD else frozenset()
        return [event for event in self.events(item) if event not in past]

    def hooks(self, items: Iterable[Object]) -> list[Hook]:
        """The hooks that run, in order."""
        hooks = []
        for item in items:
            for before, moment in ((True, _BEFORE), (False, _AFTER)):
                event = next((event for event in self._due(item) if event in moment), "")
                if event and runs_to_completion(item):
                    alone = self._annotation(item) == HELM_HOOK and self.deliverer is not ARGO_CD
                    keeps = not self.deletes_first(item)
                    hooks.append(Hook(item, event, before, self._order(item), alone, keeps))
        return sorted(hooks, key=lambda hook: hook.group)

    def _order(self, item: Object) -> int:
        stated = (item.metadata.annotations.get(_ORDERS[key], "") for key in self.deliverer.hooks)
        return next((order for text in stated if (order := parse_integer(text)) is not None), 0)

    def deletes_first(self, item: Object) -> bool:
        """Whether the object is a hook whose earlier object is deleted before it is created."""
        policies = [
            w for key in self.deliverer.hooks for w in words_of(item, f"{key}-delete-policy")
        ]
        return bool(self._due(item)) and (not policies or not _DELETED_FIRST.isdisjoint(policies))

    def runs(self, item: Object) -> bool:
        """Whether the object is created at any moment."""
        return self.stays(item) or not (_BEFORE | _AFTER).isdisjoint(self._due(item))

    def stays(self, item: Object) -> bool:
        """Whether the object is applied with the other manifests."""
        due = self._due(item)
        if not self.events(item) or not _BESIDE.isdisjoint(due):
            return True
        return not runs_to_completion(item) and not (_BEFORE | _AFTER).isdisjoint(due)
