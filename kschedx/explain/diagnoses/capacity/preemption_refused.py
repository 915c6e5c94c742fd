"""The diagnosis for a pod that would fit if lower-priority pods were evicted, but they are not."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.words import agree
from kschedx.explain.diagnoses.capacity.lacks_room import LacksRoom
from kschedx.explain.diagnoses.capacity.sentences import tell_request, tell_shortage
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import (
    default_outlook,
    name_pods,
    wait_steps,
    why_by_hand,
    why_no_preemption,
)
from kschedx.explain.preemption_summary import PreemptionVerdict
from kschedx.explain.shortage import Shortage
from kschedx.explain.situation import Situation


class PreemptionRefused(LacksRoom):
    """The nodes are full of lower-priority pods, but the scheduler does not evict them.

    The pod has preemptionPolicy Never, or preemption is disabled, or the scheduler's trial run of
    preemption finds no node.
    """

    code: ClassVar[str] = "preemption-refused"
    helps: ClassVar[str] = "Allow preemption, move the other pods by hand, or add a node."

    node: str
    pods: tuple[str, ...]
    """The pods that would have to be deleted for this pod to fit, as "namespace/name"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage, by_hand = evidence.shortage, evidence.what_if.by_hand
        if shortage is None or by_hand is None or by_hand.nodes[0] not in shortage.nodes:
            return None
        if any(wait_steps(evidence)) or evidence.situation is not Situation.PREEMPTION_BY_HAND:
            return None
        if evidence.preemption and evidence.preemption.verdict is PreemptionVerdict.NOT_CHECKED:
            return None
        return cls(shortage.resource, by_hand.nodes[0], by_hand.pods)

    def lack(self, evidence: Evidence) -> str:
        pods, them = name_pods(self.pods, evidence), agree(len(self.pods), "that pod", "them")
        return f"it would fit {self.node} without {pods}, but the scheduler does not evict {them}"

    def shared_reason(self, evidence: Evidence) -> str:
        return "needs the room of less important pods, which are not evicted"

    def sentences(self, shortage: Shortage, evidence: Evidence) -> Iterator[str]:
        assert evidence.what_if.by_hand is not None
        yield from tell_shortage(shortage, evidence)
        yield f"Preemption fails: {why_by_hand(evidence.what_if.by_hand, evidence)}."
        yield from tell_request(self.resource, evidence)

    def outlook(self, evidence: Evidence) -> Iterator[str]:
        told = why_no_preemption(evidence)
        for sentence in default_outlook(evidence):
            yield "Preemption cannot help." if sentence == told else sentence
