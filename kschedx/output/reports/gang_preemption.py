"""The part of the report of `kschedx preempt` that is about a gang of Volcano.

A gang is the pods of a PodGroup, which start together or not at all. Volcano evicts for the whole
gang, with one of two "actions": preempt within its queue, and reclaim from other queues. The fields
appear in JSON, except for the `Hidden` ones.
"""

import enum

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.topic import TopicParagraph
from kschedx.output.markers import Hidden


class GangResult(enum.StrEnum):
    """What evictions do for a gang."""

    NOT_WAITING = "not-waiting"
    """No pod of the gang waits for a node."""
    FITS = "fits"
    """The gang starts without an eviction."""
    UNDER_WAY = "under-way"
    """The pods in the gang's way are terminating already."""
    STARTS = "starts"
    """Volcano evicts pods, and the gang starts once they are gone."""
    EVICTS_IN_VAIN = "evicts-in-vain"
    """Volcano evicts pods, but the gang does not start once they are gone."""
    EVICTS_NOTHING = "evicts-nothing"
    """The gang waits, and Volcano evicts no pod for it."""
    NOT_CHECKED = "not-checked"
    """The answer depends on something that is not known, or is not replayed."""


class BrokenGang(Record):
    """A gang that the evictions leave with fewer pods than it needs."""

    pod_group: str
    """The PodGroup, as "namespace/name"."""
    min_member: int
    remaining: int
    """The number of its pods that keep running."""
    name: Hidden[str]
    """The gang as users know it, such as "Volcano Job train"."""


class GangPreemption(Record):
    """Whether Volcano evicts pods for a gang, and what comes of that."""

    pod_group: str
    """The PodGroup, as "namespace/name"."""
    result: GangResult
    subject: Hidden[str]
    """The gang as users know it, such as "Volcano Job ml/train"."""
    reason: str = ""
    """Why nothing is evicted, why the evictions are in vain, or what is not known; or empty."""
    reason_code: str = ""
    """The code of what forbids evictions, such as "group-at-minimum"; empty if nothing does."""
    actions: tuple[str, ...] = ()
    """The actions that evict for the gang: "preempt", "reclaim", both or none."""
    waiting_count: int = 0
    """The number of the gang's pods that wait for a node."""
    placed_count: int = 0
    """The number of those that get a node, once the victims are gone."""
    broken_gangs: tuple[BrokenGang, ...] = ()
    is_in_doubt: Hidden[bool] = False
    """Whether the result may differ by a feature that is not replayed, or by unread settings."""
    is_refused: Hidden[bool] = False
    """Whether the real Volcano has had minutes to evict as replayed, and finds no room."""
    paragraphs: Hidden[tuple[TopicParagraph, ...]] = ()
    """The details: which pods may be evicted, and what protects the others."""

    @property
    def is_solved(self) -> bool:
        """Whether the gang runs, now or after the evictions."""
        blocked = GangResult.EVICTS_IN_VAIN, GangResult.EVICTS_NOTHING, GangResult.NOT_CHECKED
        return self.result not in blocked and not self.is_refused

    def verdict(self, victim_count: int, assumption: str) -> str:
        """Return the opening answer. `assumption` is words such as "with class x", or ""."""
        assumed = f", {assumption}" if assumption else ""
        subject = self.subject
        evicts = f"Volcano would evict {format_count(victim_count, 'pod')}"
        if self.is_refused:
            return f"Probably not: in the replay, {evicts} for {subject}, but the real one has not."
        match self.result:
            case GangResult.NOT_WAITING:
                return f"Not needed: no pod of {subject} waits for a node."
            case GangResult.NOT_CHECKED:
                return f"Not known: {self.reason}."
            case GangResult.FITS:
                answer = "Perhaps not needed" if self.is_in_doubt else "Not needed"
                return f"{answer}{assumed}: {self._progress} without an eviction."
            case GangResult.UNDER_WAY:
                return f"Not needed: the pods in the way of {subject} are terminating already."
            case GangResult.EVICTS_NOTHING:
                answer = "Probably not" if self.is_in_doubt else "No"
                nothing = f"Volcano would evict nothing for {subject}"
                return f"{answer}{assumed}: {nothing}, as {self.reason}."
            case GangResult.EVICTS_IN_VAIN:
                answer = "Probably not" if self.is_in_doubt else "No"
                in_vain = f"{evicts} for it, but then {self.reason}"
                return f"{answer}{assumed}: {subject} would not start. {in_vain}."
        answer = "Perhaps" if self.is_in_doubt else "Yes"
        action = f"{inflect(len(self.actions), 'action', 'actions')} {join_names(self.actions)}"
        return f"{answer}{assumed}: {evicts} by its {action}, and {self._progress}.{self._harm}"

    @property
    def _progress(self) -> str:
        """The clause on how many of the waiting pods get a node."""
        if self.placed_count < self.waiting_count:
            pods = f"{self.placed_count} of its {self.waiting_count} waiting pods"
            return f"{self.subject} would start with {pods}"
        if self.waiting_count > 1:
            return f"all {self.waiting_count} waiting pods of {self.subject} would start"
        return f"{self.subject} would start"

    @property
    def _harm(self) -> str:
        """The sentence on the gangs that lose pods they need, after a space; empty if none does."""
        names = [gang.name for gang in self.broken_gangs]
        if not names:
            return ""
        return (
            f" That breaks the {inflect(len(names), 'gang', 'gangs')} of {join_few_names(names)}."
        )
