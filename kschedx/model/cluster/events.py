"""Reads the events of a Pending pod or of its PersistentVolumeClaims.

A missing event proves little: events expire after an hour, are rate-limited, and may not have been
fetched. Base decisions on `Reported.reason` and `Reported.meaning`, because a saved snapshot does
not keep the full message.

A quoted message of more than 240 characters loses its middle.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final, Self

from kschedx.base.caching import cached_for_last
from kschedx.base.credentials import without_credentials
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import STATUS_MAP
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Condition, Object
from kschedx.model.cluster.clock import Calendar, age_of, format_roughly
from kschedx.model.cluster.statements import Origin, Statement
from kschedx.model.ecosystem.event_phrases import (
    NOMINATED,
    Meaning,
    Phrase,
    only_phrases,
    phrases_in,
)
from kschedx.model.ecosystem.quota_figures import quota_figures
from kschedx.model.snapshot.events import predates
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_QUOTE: Final = 240
"""A longer message loses its middle, because an error ends with its root cause."""
_MAX_HEAD: Final = 80
_MAX_GIST: Final = 50
STALE_SECONDS: Final = 1800
"""A program that keeps failing repeats its event sooner, although events are rate-limited."""
_WRAPPING: Final = lazy_compile(
    r"\(combined from similar events\): |rpc error: code = \w+ |desc = "
    r'|Failed to create pod sandbox: |failed to setup network for sandbox "\w*": '
    r"|[Pp]od didn't trigger scale-up[^:]*: "
    r"|Failed to schedule pod, |daemonset overhead=\{[^}]*\}, "
)
"""Matches boilerplate around the real error in an event, such as "rpc error: code = Unknown"."""
_UID: Final = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_POD_UID: Final = lazy_compile(rf'(?<=\w)\({_UID}\)| \(UID: "{_UID}"\)|_{_UID}_\d+\b')
"""Matches the UID that a kubelet or a runtime appends to a pod's name."""
_GO_VALUE: Final = lazy_compile(r"(?<![^\s:,({])[&*\w.\[\]]*[.\]]\w+\{[^{}]*\}")
"""Matches the innermost Go value in an error message, such as `net.IP{0xa, 0x28}`."""
_LONG_VALUE: Final = lazy_compile(r"\{[^{}]{80,}\}")
_ECHO: Final = lazy_compile(r'Error: \w+|Back-off (pulling image "\S+"|restarting failed .*)')
_GROWING_GROUP: Final = lazy_compile(r"\{(\S+) \d+->\d+")
_CLAUSE: Final = lazy_compile(r"[^\s:;,.].*?(?=[:;,.] | : |$)")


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
    first_seen_at: str = ""
    warning: bool = False
    source: Origin | None = None
    event_reason: str = ""
    """The reason of the event that `times` counts, if `reason` is that of a container's status."""

    @classmethod
    def of(cls, reason: str, message: str, source: Origin | None = None) -> Self:
        """Build a Reported from a reason and a message, removing credentials from the message."""
        return cls(reason, phrases_in(message), without_credentials(message), source=source)

    @classmethod
    def of_event(cls, event: Event) -> Self:
        return replace(
            cls.of(event.reason, event.message, Origin.of(event, "message")),
            component=event.component,
            times=event.times,
            seen_at=event.seen_at,
            first_seen_at=event.metadata.creation_timestamp or event.seen_at,
            warning=event.type == "Warning",
        )

    @classmethod
    def of_condition(cls, item: Object, condition: Condition) -> Self:
        source = Origin.of(item, f"status.conditions[{condition.type}]")
        return cls.of(condition.reason, condition.message, source)

    @property
    def meaning(self) -> Meaning | None:
        """The most specific kind of problem in the message, such as MISSING_SECRET; else None."""
        return self.phrases[0].meaning if self.phrases else None

    def phrase(self, *meanings: Meaning) -> Phrase | None:
        """Return the most specific phrase in the message with one of these meanings, or None."""
        return next((phrase for phrase in self.phrases if phrase.meaning in meanings), None)

    @property
    def nominee(self) -> str:
        """The NodeClaim or node on which Karpenter's event expects the pod; else empty."""
        phrase = self.phrase(Meaning.NOMINATED) if self.reason == NOMINATED else None
        return phrase.names[0] if phrase and phrase.names else ""

    @property
    def nominated_node(self) -> str:
        """The node that Karpenter's event names beside the NodeClaim; else the `nominee`."""
        phrase = self.phrase(Meaning.NOMINATED)
        return phrase.names[-1] if phrase and self.nominee else ""

    @property
    def is_verbatim(self) -> bool:
        """Whether the full message is available. A saved snapshot keeps only known phrases."""
        return self.text != without_credentials(only_phrases(self.text))

    @property
    def with_words(self) -> str:
        """The end of a sentence that quotes the message, such as `: "..."`, or nothing."""
        if not self.quote:
            return ""
        return f': "{self.quote}"' if self.is_verbatim else f', with the words "{self.quote}"'

    @property
    def is_whole(self) -> bool:
        """Whether `quote` has all that the cluster says, so that nobody needs to look it up."""
        return self.is_verbatim and len(self._plain) <= _MAX_QUOTE

    @property
    def _plain(self) -> str:
        text = _without_go_values(_POD_UID.sub("", _WRAPPING.sub("", self.text)))
        return " ".join(text.replace('"', "'").split()).rstrip(". ")

    @property
    def quote(self) -> str:
        """The message without boilerplate. A long one keeps its known phrase and its end.

        A saved snapshot lacks the full message. The quote is then the most specific error phrase
        that kschedx recognized, such as "no space left on device".
        """
        if self.phrases and not self.is_verbatim:
            return quota_figures(self.text) or self.phrases[0].text.replace('"', "'")
        text = self._plain
        if len(text) > _MAX_QUOTE:
            text = _LONG_VALUE.sub(_shorter_value, text)
        if len(text) <= _MAX_QUOTE:
            return text
        clause = self._clause_in(text)
        start = clause.start() if clause else 0
        cut = len(text) + _MAX_HEAD - _MAX_QUOTE
        start = start if start < cut else 0
        if cut <= start + _MAX_HEAD:
            return f"... {text[start:]}"
        head = text[start : start + _MAX_HEAD].rpartition(" ")[0]
        tail = text[cut:].partition(" ")[2] or text[cut:]
        return " ".join(filter(None, ("..." if start else "", head, "...", tail)))

    @property
    def _known_words(self) -> str:
        """The most specific phrase as it stands in a quote; empty if there is none."""
        known = (each for each in self.phrases if each.meaning is not Meaning.NETWORK_FAILED)
        return next((each.text.replace('"', "'") for each in known), "")

    def _clause_in(self, text: str) -> re.Match[str] | None:
        """Return the last clause of the text that has the most specific phrase."""
        words = self._known_words.lower()
        clauses = [each for each in _CLAUSE.finditer(text) if words and words in each[0].lower()]
        return clauses[-1] if clauses else None

    @property
    def gist(self) -> str:
        """The few words of the message around its most specific phrase; empty if it has none."""
        found = self._clause_in(self._plain) if self.is_verbatim else None
        clause = found[0] if found else ""
        if 0 < len(clause) <= _MAX_GIST and not clause.count("'") % 2 and "[" not in clause:
            return clause
        return self._known_words.rstrip(":,")

    def age(self, calendar: Calendar) -> int | None:
        """Return the seconds since the last occurrence; None if that is unknown."""
        return age_of(self.seen_at, calendar)

    def is_stale(self, calendar: Calendar) -> bool:
        return (self.age(calendar) or 0) > STALE_SECONDS

    def occurrences(self, calendar: Calendar) -> str:
        """Return words such as "FailedMount 5 times, last 20s ago"."""
        age = self.age(calendar)
        reason = self.event_reason or self.reason
        ago = f" {format_roughly(age)} ago" if age else ""
        if self.times == 1:
            return f"{reason}{ago}"
        return f"{reason} {self.times} times{f', last{ago}' if ago else ''}"

    def summary(self, calendar: Calendar) -> Statement:
        """Return the reason, the count, the age and the quote."""
        return Statement(f"{self.occurrences(calendar)}{self.with_words}", self.source)

    def statement(self, who: str, calendar: Calendar) -> Statement:
        """Return a sentence with the reason, the count, the age and the quote."""
        verb = "has reported" if self.times > 1 else "reported" if self.age(calendar) else "reports"
        return Statement(
            f"{who} {verb} {self.occurrences(calendar)}{self.with_words}.", self.source
        )


def _shorter_value(value: re.Match[str]) -> str:
    """Drop a value in braces that is only data, such as a list of paths.

    One with an error stays.
    """
    return value[0] if ": " in value[0] or "':" in value[0] else "{...}"


def _without_go_values(text: str) -> str:
    """Shorten an error message by replacing Go values, such as `net.IP{0xa, 0x28}`, with "...".

    If the message then ends in something like "config: ...", that ending is removed.
    """
    shorter, count = _GO_VALUE.subn("...", text)
    if not count:
        return text
    return re.sub(r"( /)? \w+: \.\.\.$", "", _without_go_values(shorter))


def events_of(
    snapshot: Snapshot, item: Object, *reasons: str, with_earlier: bool = False
) -> tuple[Reported, ...]:
    """Return the events of an object, newest first, optionally only those with these reasons.

    Only `with_earlier` adds those from before its creation, which are about a namesake.
    """
    events = _by_object(snapshot.all(Event)).get((item.kind_name, item.namespace, item.name), ())
    return tuple(
        Reported.of_event(event)
        for event in events
        if (not reasons or event.reason in reasons)
        if with_earlier or not predates(event, item, snapshot)
    )


def group_failures(snapshot: Snapshot) -> list[Reported]:
    """Return the Warnings that Cluster Autoscaler has put on its status, the newest first."""
    about = _by_object(snapshot.all(Event)).items()
    events = (each for (_, _, name), events in about if name == STATUS_MAP for each in events)
    return [Reported.of_event(event) for event in events if event.type == "Warning"]


def later_group_failures(trigger: Reported, snapshot: Snapshot) -> Iterator[Reported]:
    """Yield the failures of the node groups that a pod's TriggeredScaleUp names, since then."""
    groups = set(_GROWING_GROUP.findall(trigger.text))
    for failure in group_failures(snapshot) if groups else ():
        if failure.seen_at > trigger.seen_at and names_any(failure, groups):
            yield failure


def names_any(failure: Reported, groups: set[str]) -> bool:
    """Return whether a failure of Cluster Autoscaler names one of these node groups."""
    return not groups.isdisjoint(re.split(r"[\s,]|: ", failure.text))


def is_echo(report: Reported) -> bool:
    """Return whether a kubelet's message only repeats the reason in a container's status."""
    return _ECHO.fullmatch(report.text) is not None


def is_refuted(report: Reported, item: Object, snapshot: Snapshot) -> bool:
    """Return whether a report calls a ConfigMap missing that the input has."""
    phrase = report.phrase(Meaning.MISSING_CONFIG_MAP)
    names = phrase.names if phrase else ()
    return any(f"{item.namespace}/{name}" in snapshot.other_config_maps for name in names)


def latest_event(snapshot: Snapshot, item: Object, *reasons: str) -> Reported | None:
    """Return the newest event of a pod or claim that has one of these reasons, or None."""
    return next(iter(events_of(snapshot, item, *reasons)), None)


@cached_for_last
def _by_object(events: Mapping[str, Event]) -> dict[tuple[str, str, str], list[Event]]:
    found: dict[tuple[str, str, str], list[Event]] = {}
    for event in sorted(
        events.values(), key=lambda event: (event.seen_at, event.name), reverse=True
    ):
        about = event.involved_object
        found.setdefault((about.kind, about.namespace, about.name), []).append(event)
    return found
