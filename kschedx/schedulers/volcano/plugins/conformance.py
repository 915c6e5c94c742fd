"""conformance: pods in kube-system and pods with a system priority class are never evicted.

Upstream: pkg/scheduler/plugins/conformance/conformance.go (v1.15).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.api.scheduling import SYSTEM_PRIORITIES
from kschedx.schedulers.volcano.jobs import Task
from kschedx.schedulers.volcano.plugin import VolcanoPlugin

_SYSTEM: Final = "kube-system"


class Conformance(VolcanoPlugin):
    """The plugin that protects system pods from preemption and reclaim."""

    name: ClassVar[str] = "conformance"

    def preemptable(self, preemptor: Task, candidates: Sequence[Task]) -> list[Task]:
        return [
            victim
            for victim in candidates
            if victim.view.namespace != _SYSTEM
            and victim.view.pod.spec.priority_class_name not in SYSTEM_PRIORITIES
        ]

    def reclaimable(self, reclaimer: Task, candidates: Sequence[Task]) -> list[Task]:
        return self.preemptable(reclaimer, candidates)
