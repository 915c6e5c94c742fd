"""The diagnosis for a pod that fits once terminating pods are gone."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.pod import Pod
from kschedx.api.words import agree, best_names
from kschedx.cluster.clock import format_duration
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.waiting.leaving import leaving_pods, seconds_overdue, tell_obstacle
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import (
    name_pods,
)
from kschedx.fixes.edits.manual import ManualStep


class WaitsForTermination(Diagnosis):
    """The pod will fit once some terminating pods are gone, such as those that it has preempted."""

    code: ClassVar[str] = "waits-for-termination"
    helps: ClassVar[str] = "Wait until their grace period is over."

    nodes: tuple[str, ...]
    """The nodes that the pod would get."""
    pods: tuple[str, ...]
    """The terminating pods, as "namespace/name"."""
    nominated: bool
    """Whether the scheduler has nominated the node for the pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        nodes, pods = leaving_pods(evidence)
        nominated = nodes == (evidence.pod.status.nominated_node_name,)
        return cls(nodes, tuple(pod.key for pod in pods), nominated) if pods else None

    def reason(self, evidence: Evidence) -> str:
        have = agree(len(self.pods), "has", "have")
        pods = name_pods(self.pods, evidence)
        return f"it fits {best_names(self.nodes)} once {pods} {have} terminated"

    def shared_reason(self, evidence: Evidence) -> str:
        return "waits for other pods to terminate"

    def story(self, evidence: Evidence) -> Iterator[str]:
        if self.nominated:
            yield f"The scheduler has nominated {self.nodes[0]} for it, and keeps the room there."
        yield from tell_obstacle(self.nodes[0], evidence)
        yield "A terminating pod still counts until it is gone."

    def needs_funnel(self, evidence: Evidence) -> bool:
        return False

    def outlook(self, evidence: Evidence) -> Iterator[str]:
        pods = [evidence.snapshot.all(Pod)[key] for key in self.pods]
        left = -min(seconds_overdue(pods, evidence).values())
        if evidence.snapshot.taken_at and left > 0:
            yield f"Waiting should help: the grace period ends in {format_duration(left)}."
        else:
            yield "Waiting should help."
        yield f"No {'further ' if self.nominated else ''}preemption is needed."

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield ManualStep("Wait.", changes=False)
