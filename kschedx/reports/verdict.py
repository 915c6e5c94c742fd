"""The verdict of a simulation: the answer, what is predicted, and why."""

import enum
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import as_sentence, begin_sentence

WOULD_COMPLETE: Final = "would complete"
"""The words for a rollout or a drain whose Outcome reaches its goal."""


class Answer(enum.StrEnum):
    """The answer to "Would it complete?"."""

    YES = "Yes"
    NOT_SAFELY = "Not safely"
    """It completes, but another workload ends with fewer Ready pods, or loses its data."""
    NO = "No"
    MAYBE_NOT = "Maybe not"
    NOT_CHECKED = "Not checked"


class Verdict(Record):
    """The parts of a verdict. `check` shows them without the answer."""

    answer: Answer
    prediction: str
    """A clause such as "the rollout of Deployment shop/web would deadlock at its first pod"."""
    reason: str = ""
    """A clause on why. If it completes, this is the harm that the reader would not expect."""
    outage: str = ""
    """A clause on the other workloads that lose all Ready pods before it stops."""

    @classmethod
    def completes(cls, subject: str, harm: str, *, is_unsafe: bool) -> "Verdict":
        answer = Answer.NOT_SAFELY if is_unsafe else Answer.YES
        return cls(answer, f"{subject} {WOULD_COMPLETE}", harm)

    @classmethod
    def not_checked(cls, subject: str, reason: str) -> "Verdict":
        return cls(Answer.NOT_CHECKED, f"{subject} may or may not complete", reason)

    @property
    def has_reservation(self) -> bool:
        """Whether the answer is "Yes, but"."""
        return self.answer is Answer.YES and bool(self.reason)

    @property
    def text(self) -> str:
        """The verdict in one or two sentences, which begin with the answer."""
        if self.has_reservation:
            return f"Yes, but {self.reason}. {as_sentence(self.prediction)}"
        if self.answer is Answer.NOT_SAFELY:
            return f"{self.answer}: {self.prediction}, but {self.reason}."
        first = f"{self.answer}: {', and '.join(filter(None, (self.outage, self.prediction)))}."
        # The diagnosis of a Pending pod may begin with the name of a node.
        sentence = as_sentence if self.answer is Answer.NOT_CHECKED else begin_sentence
        return f"{first} {sentence(self.reason)}" if self.reason else first
