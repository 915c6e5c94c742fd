"""The topics of a report's paragraphs, each with a heading for people and a code for programs.

A detailed report consists of paragraphs such as "Nominated: n1". Each is a pair of a `Topic` and a
text. People read the heading, such as "Waits for", and programs get the code, such as "waits-for".
"""

import enum


class Topic(enum.StrEnum):
    """The subject of a paragraph. The value is its heading, and may be reworded."""

    ALSO = "Also"
    ASSUMED = "Assumed"
    BUDGETS = "Budgets"
    COULD_GO = "Could go"
    DECIDED_BY = "Decided by"
    DETAILS = "Details"
    DIFFERS = "Differs"
    LEAD = "Clue"
    DRIFT = "Drift"
    ERROR = "Error"
    FIRST = "First"
    IGNORED = "Ignored"
    KUBELET = "Kubelet"
    NODE = "Node"
    NOMINATED = "Nominated"
    NOT_CHECKED = "Not checked"
    NOT_COMPARED = "Not compared"
    NOT_KNOWN = "Not known"
    NOT_REPLAYED = "Not replayed"
    NO_HELP = "No help"
    NO_VICTIMS = "No victims"
    OPEN = "Open"
    PHASE = "Phase"
    PREEMPTION = "Preemption"
    RESERVED = "Reserved"
    RETRY = "Retry"
    ROLLOUT = "Rollout"
    ROOM = "Room"
    SCHEDULER = "Scheduler"
    SHORTLIST = "Shortlist"
    SKIPPED = "Skipped"
    STAYS = "Stays"
    STILL_REJECTED = "Still rejected"
    THEN = "Then"
    TIE = "Tie"
    TRIED = "Tried"
    VICTIM = "Victim"
    WAITS_FOR = "Waits for"

    @property
    def code(self) -> str:
        """The member's name in kebab-case. Programs rely on it, so never rename a member."""
        return self.name.lower().replace("_", "-")


TopicParagraph = tuple[Topic, str]
"""A paragraph whose heading is a topic."""
