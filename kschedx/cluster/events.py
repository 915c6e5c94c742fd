"""Reads the events of a Pending pod or of its PersistentVolumeClaims.

A missing event proves little: events expire after an hour, are rate-limited, and may not have been
fetched. Base decisions on `Reported.reason` and `Reported.meaning`, because a saved snapshot does
not keep the full message.
"""

import re
from collections.abc import Mapping
from typing import Final, Self

from kschedx.api.caching import cached_for_last
from kschedx.api.credentials import without_credentials
from kschedx.api.event import Event
from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.meta import Object
from kschedx.api.record import Record, replace
from kschedx.ecosystem.event_phrases import Meaning, Phrase, only_phrases, phrases_in
from kschedx.snapshot.snapshot import Snapshot

_MAX_QUOTED_WORDS: Final = 16
_MAX_QUOTED_CHARACTERS: Final = 160
_WRAPPING: Final = lazy_compile(
    r"\(combined from similar events\): |rpc error: code = \w+ |desc = "
    r'|Failed to create pod sandbox: |failed to setup network for sandbox "\w*": '
    r"|[Pp]od didn't trigger scale-up[^:]*: |Failed to schedule pod, |daemonset overhead=\{[^}]*\}, "
)
"""Matches boilerplate around the real error in an event, such as "rpc error: code = Unknown"."""
_GO_VALUE: Final = lazy_compile(r"(?<![^\s:,({])[&*\w.\[\]]*[.\]]\w+\{[^{}]*\}")
"""Matches the innermost Go value in an error message, such as `net.IP{0xa, 0x28}`."""


class Reported(Record):
    """An event, or the reason and message in the status of a pod or container."""

    reason: str
    """The reason, such as "ProvisioningFailed"."""
    phrases: tuple[Phrase, ...]
    """The error phrases that kschedx recognizes in the message, the most specific first."""
    text: str
    """The message without credentials. A saved snapshot keeps only its known phrases."""
    component: str = ""
    """The component that sent the event, such as "cluster-autoscaler"; empty if unknown."""
    times: int = 1
    seen_at: str = ""
    """Timestamp of the last occurrence; empty if unknown."""
    warning: bool = False

    @classmethod
    def of(cls, reason: str, message: str) -> Self:
        """Build a Reported from a reason and a message, removing credentials from the message."""
        return cls(reason, phrases_in(message), without_credentials(message))

    @classmethod
    def of_event(cls, event: Event) -> Self:
        own = cls.of(event.reason, event.message)
        return replace(
            own,
            component=event.component,
            times=event.times,
            seen_at=event.seen_at,
            warning=event.type == "Warning",
        )

    @property
    def meaning(self) -> Meaning | None:
        """The most specific kind of problem in the message, such as MISSING_SECRET; else None."""
        return self.phrases[0].meaning if self.phrases else None

    def phrase(self, *meanings: Meaning) -> Phrase | None:
        """Return the most specific phrase in the message with one of these meanings, or None."""
        return next((own for own in self.phrases if own.meaning in meanings), None)

    @property
    def is_verbatim(self) -> bool:
        """Whether the full message is available. A saved snapshot keeps only known phrases."""
        return self.text != without_credentials(only_phrases(self.text))

    @property
    def with_words(self) -> str:
        """The end of a sentence that quotes the message: `, with the words "..."`, or nothing."""
        quote = self.quote.replace('"', "'")
        return f', with the words "{quote}"' if quote else ""

    @property
    def quote(self) -> str:
        """A short excerpt of the message that states the cause, for quoting in the output.

        A saved snapshot lacks the full message. The excerpt is then the most specific error phrase
        that kschedx recognized, such as "no space left on device".
        """
        if self.phrases and not self.is_verbatim:
            return self.phrases[0].text
        text = _without_go_values(_WRAPPING.sub("", self.text)).rstrip(". ")
        # An error ends with its root cause, unless a known phrase shows that advice follows it.
        known = (own.text for own in self.phrases if own.meaning is not Meaning.NETWORK_FAILED)
        at = text.lower().rfind(next(known, "\n").lower())
        clauses = [0, *(match.end() for match in re.finditer(r"[:;.] ", text))]
        start = next((own for own in clauses if _is_short(text[own:])), clauses[-1])
        if 0 <= at < start or (at >= 0 and not _is_short(text[start:])):
            start = max(own for own in clauses if own <= at)
            start = start if _is_short(text[start:at], share=2) else at
        words = text[start:].split()
        kept = words[:_MAX_QUOTED_WORDS]
        while not _is_short(" ".join(kept)):
            kept.pop()
        return " ".join(kept + ["..."] * (0 < len(kept) < len(words)))


def _without_go_values(text: str) -> str:
    """Shorten an error message by replacing Go values, such as `net.IP{0xa, 0x28}`, with "...".

    If the message then ends in something like "config: ...", that ending is removed.
    """
    shorter, count = _GO_VALUE.subn("...", text)
    if not count:
        return text
    return re.sub(r"( /)? \w+: \.\.\.$", "", _without_go_values(shorter))


def _is_short(text: str, share: int = 1) -> bool:
    """Return whether the text is within the limits of a quote, divided by `share`."""
    words, characters = len(text.split()) * share, len(text) * share
    return words <= _MAX_QUOTED_WORDS and characters <= _MAX_QUOTED_CHARACTERS


def events_of(snapshot: Snapshot, item: Object, *reasons: str) -> tuple[Reported, ...]:
    """Return the events of an object, newest first, optionally only those with these reasons."""
    events = _by_object(snapshot.all(Event)).get((item.kind_name, item.namespace, item.name), ())
    return tuple(Reported.of_event(own) for own in events if not reasons or own.reason in reasons)


def latest_event(snapshot: Snapshot, item: Object, *reasons: str) -> Reported | None:
    """Return the newest event of a pod or claim that has one of these reasons, or None."""
    return next(iter(events_of(snapshot, item, *reasons)), None)


@cached_for_last
def _by_object(events: Mapping[str, Event]) -> dict[tuple[str, str, str], list[Event]]:
    found: dict[tuple[str, str, str], list[Event]] = {}
    for event in sorted(events.values(), key=lambda own: (own.seen_at, own.name), reverse=True):
        about = event.involved_object
        found.setdefault((about.kind, about.namespace, about.name), []).append(event)
    return found
