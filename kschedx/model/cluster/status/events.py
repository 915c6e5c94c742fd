"""Reads the Events of pods and other objects, and quotes their messages for the user.

An event such as FailedMount often names the reason why a pod does not start. `ReportedMessage`
wraps such a message: it finds the known error phrases in the text, and shortens the text to a
readable quote.

A missing event proves little: events expire after an hour, are rate-limited, and may not have been
fetched. Base decisions on `ReportedMessage.reason` and `ReportedMessage.meaning`, because a
snapshot that was saved to a file keeps only the known phrases of a message.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final, Self

from kschedx.base.caching import cached_for_last
from kschedx.base.credentials import without_credentials
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Condition, Object
from kschedx.model.api.storage import StorageClass
from kschedx.model.cluster.clock import Calendar, age_of, format_roughly
from kschedx.model.cluster.wording.statements import Origin, Statement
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
"""The length above which a quote loses its middle. The end stays, as it has the root cause."""
_MAX_HEAD: Final = 80
"""The number of characters that a shortened quote keeps before the part that is left out."""
_MAX_GIST: Final = 50
STALE_SECONDS: Final = 1800
"""The age above which an event no longer describes the present.

A component that keeps failing repeats its event sooner, even though events are rate-limited.
"""
_BOILERPLATE: Final = lazy_compile(
    r"\(combined from similar events\): |rpc error: code = \w+ |desc = "
    r'|Failed to create pod sandbox: |failed to setup network for sandbox "\w*": '
    r"|[Pp]od didn't trigger scale-up[^:]*: "
    r"|Failed to schedule pod, |daemonset overhead=\{[^}]*\}, "
)
"""Matches boilerplate around the real error in an event, such as "rpc error: code = Unknown"."""
_UID: Final = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_POD_UID: Final = lazy_compile(rf'(?<=\w)\({_UID}\)| \(UID: "{_UID}"\)|_{_UID}_\d+\b')
"""Matches the UID that a kubelet or a runtime appends to a pod's name."""
_REQUEST_ID: Final = lazy_compile(
    r"(?i),?\s*\b(?:(?:request|correlation|trace)[ _-]?id|encoded authorization failure message)"
    r"""["']?[:=] ?["']?[\w+/=-]{8,}["']?"""
)
"""Matches what a cloud's API adds to an error to identify one request, with its label."""
_DENIAL: Final = lazy_compile(
    r"User: \S+ is not authorized to perform: [\w:*-]+"  # AWS
    r"|The client '[^']*' with object id '[^']*' does not have authorization to perform action \S+"
    r"|Required '[\w.]+' permission for '[^']*'"  # Google Cloud
    r"|User '[^']*' cannot \w+ resource '[^']*'"  # Kubernetes
)
"""Matches the words in which AWS, Azure, Google Cloud or RBAC say what is denied to whom."""
_GO_VALUE: Final = lazy_compile(r"(?<![^\s:,({])[&*\w.\[\]]*[.\]]\w+\{[^{}]*\}")
"""Matches the innermost Go value in an error message, such as `net.IP{0xa, 0x28}`."""
_LONG_VALUE: Final = lazy_compile(r"\{[^{}]{80,}\}")
"""Matches a long text in braces."""
_REDUNDANT_MESSAGE: Final = lazy_compile(
    r'Error: \w+|Back-off (pulling image "\S+"|restarting failed .*)'
)
"""Matches the kubelet's messages that add nothing to the reason in a container's status."""
_GROWING_GROUP: Final = lazy_compile(r"\{(\S+) \d+->\d+")
"""Matches a node group in a TriggeredScaleUp event, such as the "{pool-a 3->4" part."""
_CLAUSE: Final = lazy_compile(r"[^\s:;,.].*?(?=[:;,.] | : |$)")
"""Matches one clause of a message, up to the next punctuation that a space follows."""


class ReportedMessage(Record):
    """An event, or the reason and message in the status of a pod or container."""

    reason: str
    """The reason, such as "ProvisioningFailed"."""
    known_phrases: tuple[Phrase, ...]
    """The error phrases that kschedx recognizes in the message, the most specific first."""
    text: str
    """The message without credentials. A saved snapshot keeps only its known phrases."""
    component: str = ""
    """The component that sent the event, such as "cluster-autoscaler"; empty if unknown."""
    occurrence_count: int = 1
    """How often the event has occurred."""
    seen_at: str = ""
    """Timestamp of the last occurrence; empty if unknown."""
    first_seen_at: str = ""
    is_warning: bool = False
    """Whether this is an event of the type Warning."""
    source: Origin | None = None
    """The object and field that the message was read from."""
    event_reason: str = ""
    """The reason of the event that `occurrence_count` counts.

    It is set if `reason` is that of a container's status.
    """

    @classmethod
    def of(cls, reason: str, message: str, source: Origin | None = None) -> Self:
        """Build one from a reason and a message, removing credentials from the message."""
        return cls(reason, phrases_in(message), without_credentials(message), source=source)

    @classmethod
    def of_event(cls, event: Event) -> Self:
        return replace(
            cls.of(event.reason, event.message, Origin.of(event, "message")),
            component=event.component,
            occurrence_count=event.occurrences,
            seen_at=event.last_seen_at,
            first_seen_at=event.metadata.creation_timestamp or event.last_seen_at,
            is_warning=event.type == "Warning",
        )

    @classmethod
    def of_condition(cls, item: Object, condition: Condition) -> Self:
        source = Origin.of(item, f"status.conditions[{condition.type}]")
        return cls.of(condition.reason, condition.message, source)

    @property
    def meaning(self) -> Meaning | None:
        """The most specific kind of problem in the message, such as MISSING_SECRET; else None."""
        return self.known_phrases[0].meaning if self.known_phrases else None

    def find_phrase(self, *meanings: Meaning) -> Phrase | None:
        """Return the most specific phrase in the message with one of these meanings, or None."""
        return next((phrase for phrase in self.known_phrases if phrase.meaning in meanings), None)

    @property
    def nominee(self) -> str:
        """The NodeClaim or node that Karpenter's Nominated event names; "" for other events."""
        phrase = self.find_phrase(Meaning.NOMINATED) if self.reason == NOMINATED else None
        return phrase.object_names[0] if phrase and phrase.object_names else ""

    @property
    def nominated_node(self) -> str:
        """The node that a Nominated event names besides its NodeClaim; otherwise `nominee`."""
        phrase = self.find_phrase(Meaning.NOMINATED)
        return phrase.object_names[-1] if phrase and self.nominee else ""

    @property
    def is_verbatim(self) -> bool:
        """Whether the full message is available. A saved snapshot keeps only known phrases."""
        # A text that does not change when it is reduced to its phrases counts as reduced already.
        return self.text != without_credentials(only_phrases(self.text))

    @property
    def quote_suffix(self) -> str:
        """The end of a sentence that quotes the message, such as `: "..."`, or nothing."""
        if not self.quote:
            return ""
        return f': "{self.quote}"' if self.is_verbatim else f', with the words "{self.quote}"'

    @property
    def is_fully_quoted(self) -> bool:
        """Whether `quote` shows the whole message, so that the user need not look up the event."""
        return self.is_verbatim and len(self._cleaned_text) <= _MAX_QUOTE

    @property
    def _cleaned_text(self) -> str:
        """The message on one line, without boilerplate, UIDs, Go values and double quotes."""
        text = _without_go_values(_POD_UID.sub("", _BOILERPLATE.sub("", self.text)))
        return " ".join(text.replace('"', "'").split()).rstrip(". ")

    @property
    def quote(self) -> str:
        """The message without boilerplate. A long one keeps its known phrase and its end.

        If it says what is denied to whom, it keeps that instead of its end.

        A saved snapshot lacks the full message. The quote is then the most specific error phrase
        that kschedx recognized, such as "no space left on device".
        """
        if self.known_phrases and not self.is_verbatim:
            return quota_figures(self.text) or self.known_phrases[0].text.replace('"', "'")
        text = self._cleaned_text
        if len(text) > _MAX_QUOTE:
            text = without_request_ids(_LONG_VALUE.sub(_elide_data, text))
        if len(text) <= _MAX_QUOTE:
            return text
        denial = _DENIAL.search(text)
        if denial and len(denial[0]) <= _MAX_QUOTE:
            return self._quote_of_denial(text, denial)

        # Keep a head and a tail. The head starts at the clause with the known phrase, unless that
        # clause is in the tail anyway.
        tail_start = len(text) - (_MAX_QUOTE - _MAX_HEAD)
        clause = self._find_main_clause(text)
        head_start = clause.start() if clause and clause.start() < tail_start else 0
        if tail_start <= head_start + _MAX_HEAD:  # Nothing lies between the head and the tail.
            return f"... {text[head_start:]}"
        # Drop the words that the cuts go through.
        head = text[head_start : head_start + _MAX_HEAD].rpartition(" ")[0]
        tail = text[tail_start:].partition(" ")[2] or text[tail_start:]
        parts = ("..." if head_start else "", head, "...", tail)
        return " ".join(filter(None, parts))

    def _quote_of_denial(self, text: str, denial: re.Match[str]) -> str:
        """Return the denial in `text`, after a short clause with the known phrase, if any."""
        before = text[: denial.start()]
        parts = []
        clause = self._find_main_clause(before)
        if clause and len(clause[0]) <= _MAX_GIST:
            parts += ["..." if clause.start() else "", clause[0]]
        parts += ["..." if before else "", denial[0], "..." if denial.end() < len(text) else ""]
        return " ".join(filter(None, parts))

    @property
    def _main_phrase(self) -> str:
        """The most specific known phrase other than a general network failure; "" if none."""
        for phrase in self.known_phrases:
            if phrase.meaning is not Meaning.NETWORK_FAILED:
                return phrase.text.replace('"', "'")  # The same replacement as in a quote.
        return ""

    def _find_main_clause(self, text: str) -> re.Match[str] | None:
        """Return the last clause of `text` that contains `_main_phrase`, or None."""
        phrase = self._main_phrase.lower()
        if not phrase:
            return None
        clauses = [clause for clause in _CLAUSE.finditer(text) if phrase in clause[0].lower()]
        return clauses[-1] if clauses else None

    @property
    def short_excerpt(self) -> str:
        """A few words of the message around its most specific known phrase; "" if it has none."""
        match = self._find_main_clause(self._cleaned_text) if self.is_verbatim else None
        clause = match[0] if match else ""
        # A clause that was cut out of a quotation or a list would read badly.
        is_self_contained = clause.count("'") % 2 == 0 and "[" not in clause
        if 0 < len(clause) <= _MAX_GIST and is_self_contained:
            return clause
        return self._main_phrase.rstrip(":,")

    def age_seconds(self, calendar: Calendar) -> int | None:
        """Return the seconds since the last occurrence; None if that is unknown."""
        return age_of(self.seen_at, calendar)

    def is_stale(self, calendar: Calendar) -> bool:
        """Return whether the last occurrence is known to be too old to describe the present."""
        return (self.age_seconds(calendar) or 0) > STALE_SECONDS

    def describe_occurrences(self, calendar: Calendar) -> str:
        """Return words such as "FailedMount 5 times, last 20s ago"."""
        age = self.age_seconds(calendar)
        reason = self.event_reason or self.reason
        ago = f" {format_roughly(age)} ago" if age else ""
        if self.occurrence_count == 1:
            return f"{reason}{ago}"
        last_time = f", last{ago}" if ago else ""
        return f"{reason} {self.occurrence_count} times{last_time}"

    def summary(self, calendar: Calendar) -> Statement:
        """Return words such as `FailedMount 5 times, last 20s ago: "..."`, with their source."""
        return Statement(f"{self.describe_occurrences(calendar)}{self.quote_suffix}", self.source)

    def statement(self, who: str, calendar: Calendar) -> Statement:
        """Return `summary` as a full sentence, whose subject `who` is the reporting component."""
        if self.occurrence_count > 1:
            verb = "has reported"
        elif self.age_seconds(calendar):  # once, at a known time in the past
            verb = "reported"
        else:
            verb = "reports"
        return Statement(
            f"{who} {verb} {self.describe_occurrences(calendar)}{self.quote_suffix}.", self.source
        )


def without_request_ids(text: str) -> str:
    """Return a message without the ids that differ each time a cloud's API gives the same error."""
    return _REQUEST_ID.sub("", text)


def _elide_data(match: re.Match[str]) -> str:
    """Return "{...}" for a text in braces that is only data, such as a list of paths.

    A text with a colon may contain an error message, and is returned unchanged.
    """
    text = match[0]
    may_contain_error = ": " in text or "':" in text
    return text if may_contain_error else "{...}"


def _without_go_values(text: str) -> str:
    """Shorten an error message by replacing Go values, such as `net.IP{0xa, 0x28}`, with "...".

    If the message then ends in something like "config: ...", that ending is removed.
    """
    shorter, count = _GO_VALUE.subn("...", text)
    if not count:
        return text
    # Values can be nested, so repeat until none is left.
    return re.sub(r"( /)? \w+: \.\.\.$", "", _without_go_values(shorter))


def events_of(
    snapshot: Snapshot, item: Object, *reasons: str, with_earlier: bool = False
) -> tuple[ReportedMessage, ...]:
    """Return the events of an object, newest first, optionally only those with these reasons.

    Events from before the object's creation are about an earlier object of the same name. They are
    left out unless `with_earlier` is set.
    """
    events = _group_by_object(snapshot.all(Event)).get(
        (item.kind_name, item.namespace, item.name), ()
    )
    return tuple(
        ReportedMessage.of_event(event)
        for event in events
        if (not reasons or event.reason in reasons)
        if with_earlier or not predates(event, item, snapshot)
    )


def node_group_failures(snapshot: Snapshot) -> list[ReportedMessage]:
    """Return the failures of node groups that Cluster Autoscaler reports, the newest first.

    It reports them as Warning events on its status ConfigMap.
    """
    failures: list[ReportedMessage] = []
    for (_, _, name), events in _group_by_object(snapshot.all(Event)).items():
        if name == STATUS_CONFIG_MAP:
            failures += [
                ReportedMessage.of_event(event) for event in events if event.type == "Warning"
            ]
    return failures


def later_node_group_failures(
    trigger: ReportedMessage, snapshot: Snapshot
) -> Iterator[ReportedMessage]:
    """Yield the later failures of the node groups that a pod's TriggeredScaleUp event names."""
    groups = set(_GROWING_GROUP.findall(trigger.text))
    if not groups:
        return
    for failure in node_group_failures(snapshot):
        if failure.seen_at > trigger.seen_at and names_any_group(failure, groups):
            yield failure


def names_any_group(failure: ReportedMessage, groups: set[str]) -> bool:
    """Return whether a failure of Cluster Autoscaler names one of these node groups."""
    return not groups.isdisjoint(re.split(r"[\s,]|: ", failure.text))


def repeats_container_status(report: ReportedMessage) -> bool:
    """Return whether a kubelet's message only repeats the reason in a container's status."""
    return _REDUNDANT_MESSAGE.fullmatch(report.text) is not None


def is_refuted(report: ReportedMessage, item: Object, snapshot: Snapshot) -> bool:
    """Return whether a report about `item` misses a ConfigMap or a StorageClass that exists."""
    if missing_class := report.find_phrase(Meaning.MISSING_CLASS):
        return any(name in snapshot.all(StorageClass) for name in missing_class.object_names)
    phrase = report.find_phrase(Meaning.MISSING_CONFIG_MAP)
    names = phrase.object_names if phrase else ()
    # `other_config_maps` lists the ConfigMaps in the input files whose data kschedx ignores.
    return any(f"{item.namespace}/{name}" in snapshot.other_config_maps for name in names)


def latest_event(snapshot: Snapshot, item: Object, *reasons: str) -> ReportedMessage | None:
    """Return the newest event of an object, or None. With `reasons`, only those reasons count."""
    return next(iter(events_of(snapshot, item, *reasons)), None)


@cached_for_last
def _group_by_object(events: Mapping[str, Event]) -> dict[tuple[str, str, str], list[Event]]:
    """Group events by the (kind, namespace, name) of their object, the newest first."""
    groups: dict[tuple[str, str, str], list[Event]] = {}
    newest_first = sorted(
        events.values(), key=lambda event: (event.last_seen_at, event.name), reverse=True
    )
    for event in newest_first:
        subject = event.involved_object
        groups.setdefault((subject.kind, subject.namespace, subject.name), []).append(event)
    return groups
