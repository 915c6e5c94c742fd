"""Edits that let Volcano evict pods that it has to spare today.

An edit is one change that a fix proposes; `Edit` in `edit.py` documents the methods. The settings
of the scheduler are one text in a ConfigMap, which a patch could only replace as a whole. So their
edits show the line to change, and have no command.
"""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.queues import QueueEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.model.api.optional import VOLCANO_CONFIG_MAP
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.rows.row import Label, Row


class SettingsEdit(Edit):
    """Base class of the edits of the configuration of Volcano's scheduler."""

    cost: ClassVar[Cost] = Cost.OTHER_POD
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    approver: ClassVar[str] = "whoever runs Volcano"

    def apply_to_scheduler(self, scheduler: Scheduler) -> Scheduler:
        raise NotImplementedError

    @property
    def diff_lines(self) -> tuple[str, ...]:
        """The change of the configuration's text."""
        raise NotImplementedError

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        yield Row(Label.IN_GIT, f"change ConfigMap {VOLCANO_CONFIG_MAP}:", self.diff_lines)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message)


class EnableAction(SettingsEdit):
    """An edit that adds the action preempt or reclaim to the end of Volcano's actions."""

    code: ClassVar[str] = "enable-action"
    action: str
    actions: tuple[str, ...]
    """The actions that are enabled today."""

    @property
    def message(self) -> str:
        return f"add {self.action} to the actions of Volcano"

    @property
    def drawback(self) -> str:
        return f"from then on, Volcano may {self.action} for any gang"

    @property
    def diff_lines(self) -> tuple[str, ...]:
        before = ", ".join(self.actions)
        return f'- actions: "{before}"', f'+ actions: "{before}, {self.action}"'

    def apply_to_scheduler(self, scheduler: Scheduler) -> Scheduler:
        return scheduler.with_action(self.action)


class StopProtecting(SettingsEdit):
    """An edit that keeps a plugin, such as gang, from having a say in the victims of one action."""

    code: ClassVar[str] = "stop-protecting"
    plugin: str
    switch: str
    """The plugin's setting for that action, such as "enablePreemptable"."""

    @property
    def message(self) -> str:
        return f"set {self.switch} to false for Volcano's {self.plugin} plugin"

    @property
    def drawback(self) -> str:
        if self.plugin == "gang":
            return "from then on, any gang may lose pods that it needs"
        return f"from then on, {self.plugin} protects no gang"

    @property
    def diff_lines(self) -> tuple[str, ...]:
        return f"  - name: {self.plugin}", f"+   {self.switch}: false"

    def apply_to_scheduler(self, scheduler: Scheduler) -> Scheduler:
        return scheduler.with_switch_off(self.plugin, self.switch)


class MakeReclaimable(QueueEdit):
    """An edit that lets other queues take back what a queue holds beyond its share."""

    code: ClassVar[str] = "make-reclaimable"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.PRIORITY
    cost: ClassVar[Cost] = Cost.OTHER_POD

    @property
    def message(self) -> str:
        return f"set reclaimable to true in queue {self.queue}"

    def spec(self) -> Mapping[str, Any]:
        return {"reclaimable": True}
