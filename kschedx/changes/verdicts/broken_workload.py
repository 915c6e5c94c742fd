"""What becomes of a workload that is broken before a change, as a part of the answer of `try`."""

from kschedx.base.record import Record
from kschedx.base.words import as_sentence_keeping_names
from kschedx.model.cluster.wording.references import ObjectName


class BrokenWorkload(Record):
    """A workload that is stuck or lacks pods before the commands, and its state after them."""

    workload: ObjectName
    recovers: bool
    """Whether it gets all its pods in every simulated order of events."""
    reason: str
    """How the workload recovers, or why it stays stuck."""
    depends_on_timing: bool = False
    """Whether it recovers in some orders of events, and stays stuck in others."""

    @property
    def message(self) -> str:
        """The workload's state after the commands, in one or two sentences."""
        return self.describe(str(self.workload))

    def describe(self, subject: str) -> str:
        """Return `message` with another subject, such as "It"."""
        if self.recovers:
            return f"{subject} recovers: {self.reason}."
        state = "may stay stuck, depending on timing" if self.depends_on_timing else "stays stuck"
        return f"{subject} {state}. {as_sentence_keeping_names(self.reason)}"
