"""Translates the scheduler's message in a pod's status into plain words.

The message, such as "0/5 nodes are available: 2 Insufficient cpu, 3 node(s) had untolerated taint",
is split into its reasons. Each gets an explanation, and those about the nodes that the pod is meant
for come first. This message is the only evidence if kschedx could not read the nodes.
"""

import re
from collections import Counter
from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import Paragraph, format_count, join_few_names, quoted
from kschedx.diagnosis.reported.agreement import parse_fit_error
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.scheduler_advice import (
    CORDON_REASON,
    FIRST_REASONS,
    NOT_MEANT_FOR_POD,
    PINNED_REASON,
    PRE_BIND_REASON,
    SELECTOR_REASON,
    rank_of,
)
from kschedx.model.ecosystem.scheduler_reasons import MEANINGS
from kschedx.rows.row import Label, Row

_MAX_SUMMARY_LENGTH: Final = 110
_NAMELESS_REASONS: Final = (
    r"Insufficient (?:cpu|memory|ephemeral-storage|hugepages-(?:2Mi|1Gi)|(?:nvidia|amd)\.com/gpu)",
    r"node\(s\) (?:were|had) (?:not ready|(?:memory|disk|pid) pressure|unavailable network)",
    r"node\(s\) didn't satisfy plugin\(s\) \[NodeAffinity\]",
    r"pod has unbound (?:immediate )?PersistentVolumeClaims",
    # The other known reasons count too, unless their pattern has a wildcard for a name.
    *(pattern for pattern, _, _ in MEANINGS if not re.search(r"\\[Sw]|\.[*+]", pattern)),
)
"""The patterns of the reasons that consist of fixed words, and so contain no private names."""
_ANY_TAINT: Final = "node(s) had untolerated taint(s)"
_NO_NODES: Final = "no nodes available to schedule pods"
_NOT_ELIGIBLE: Final = frozendict() | {
    "not eligible due to preemptionPolicy=Never": "the pod may not evict others (preemptionPolicy)",
    "not eligible due to a terminating pod on the nominated node": (
        "it waits for evicted pods to terminate"
    ),
}
"""The scheduler's reasons for not trying a preemption, each with its plain wording."""


class RecordedReason(Record):
    """One reason in a scheduler's message."""

    text: str
    """The reason as the scheduler words it."""
    message: str
    """The reason in plain words, or the scheduler's wording if kschedx does not know it."""
    look_at: str
    """A command or field to inspect next; may be empty."""
    nodes: int
    """The number of nodes that this reason excludes; all of them if none was evaluated."""


class RecordedMessage(Record):
    """The message that the cluster's scheduler recorded for a pod. kschedx has not verified it."""

    text: str
    """The scheduler's original message."""
    recorded_at: str
    """The time at which the pod was first marked unschedulable; empty if unknown."""
    node_count: int
    """The number of nodes according to the message; 0 if the message gives none."""
    reasons: tuple[RecordedReason, ...]
    """The reasons in the message, starting with the one that excludes the most nodes."""
    preemption: str
    """The message's part about preemption, in plain words; may be empty."""
    is_daemon: bool = False
    """Whether the pod belongs to a DaemonSet, which ties it to one node by its node affinity."""
    only_control_plane_is_cordoned: bool = False
    """Whether the input has the cordoned nodes, and all of them belong to the control plane."""

    def rank(self, reason: RecordedReason) -> int:
        """Return how unlikely it is that the pod is meant for the nodes with this reason.

        The reasons with the lowest rank matter most.
        """
        is_cordon = re.search(CORDON_REASON, reason.text) is not None
        if is_cordon and self.only_control_plane_is_cordoned and reason.nodes < self.node_count:
            return NOT_MEANT_FOR_POD
        return rank_of(reason.text, reason.nodes, self.node_count)

    @property
    def ranked_reasons(self) -> list[RecordedReason]:
        """The reasons, the most important first: volumes, and then by `rank`.

        Reasons that only say that the pod is pinned to another node are left out, unless there are
        no others.
        """
        pinning = f"{PINNED_REASON}|{SELECTOR_REASON}" if self.is_daemon else PINNED_REASON
        informative = [reason for reason in self.reasons if not re.search(pinning, reason.text)]
        return sorted(informative or self.reasons, key=self._importance)

    def _importance(self, reason: RecordedReason) -> tuple[bool, int]:
        return not re.search(FIRST_REASONS, reason.text), self.rank(reason)

    @property
    def main_reasons(self) -> tuple[str, ...]:
        """The texts of the reasons that matter most, sorted, and without their numbers of nodes.

        They are equal for pods that wait for the same cause, even if the cluster has grown between
        their messages.
        """
        ranked = self.ranked_reasons
        best = min(map(self._importance, ranked), default=None)
        return tuple(sorted(reason.text for reason in ranked if self._importance(reason) == best))

    @property
    def shared_summary(self) -> str:
        """The `main_reasons` in quotes, for all pods that have them."""
        return join_few_names([_quote_reason(text) for text in self.main_reasons])

    @property
    def is_pinned(self) -> bool:
        """Whether the pod may use only one node."""
        skipped_nodes = sum(
            reason.nodes for reason in self.reasons if re.search(PINNED_REASON, reason.text)
        )
        return self.is_daemon or 0 < skipped_nodes == self.node_count - 1

    @property
    def short_resources(self) -> list[str]:
        """The resources that the message calls "Insufficient", such as cpu."""
        matches = (re.fullmatch(r"Insufficient (\S+)", reason.text) for reason in self.reasons)
        return [match[1] for match in matches if match]

    @property
    def no_eviction_helps(self) -> bool:
        """Whether the scheduler has found that it would not help to evict any pod from any node."""
        return f": {self.node_count} Preemption is not helpful" in self.text

    @property
    def summary(self) -> str:
        """The reason that matters most, and the number of further reasons."""
        first, *others = self.ranked_reasons
        if self.is_pinned and first.nodes == 1 and not others:
            nodes = " for its own node"
        elif first.nodes:
            nodes = f" for {first.nodes} of {format_count(self.node_count, 'node')}"
        else:
            nodes = ""
        more = f", and {format_count(len(others), 'other reason')}" if others else ""
        return f"{_quote_reason(first.text)}{nodes}{more}"

    def rows(self, limit: int, source: Origin | None) -> Iterator[Row]:
        """Yield a row for each reason in plain words. Only --details shows those beyond `limit`."""
        for position, reason in enumerate(self.ranked_reasons):
            make_row = partial(Row, source=source, is_detail=position >= limit)
            text = f'"{reason.text}"' if reason.message == reason.text else reason.message
            if reason.nodes:
                yield make_row(Label.NODES, f"{format_count(reason.nodes, 'node')}: {text}")
            elif reason.message != reason.text:
                yield make_row(Label.WHY, text)

    @property
    def title(self) -> str:
        """The heading to show above the list of reasons."""
        since = f" (Pending since {self.recorded_at})" if self.recorded_at else ""
        return f"The scheduler's own message in plain words{since}:"

    def paragraphs(self) -> Iterator[Paragraph]:
        """Yield the paragraphs that quote the scheduler's recorded message."""
        if self.preemption:
            yield "Preemption", self.preemption
        yield "Scheduler", self.text


def _quote_reason(text: str) -> str:
    # Drop the prefix 'running PreBind plugin ...', which would leave no room for the cause.
    cause = re.sub(rf"^(?:error while )?{PRE_BIND_REASON}[^:]*: ", "", text)
    return quoted(cause, _MAX_SUMMARY_LENGTH)


def recorded_message(pod: Pod) -> RecordedMessage | None:
    """Parse the message of the pod's PodScheduled condition; return None if there is none."""
    condition = pod.condition("PodScheduled")
    if condition is None or condition.status != "False" or not condition.message:
        return None
    is_daemon = workload_kind(pod.metadata.controller).one_per_node
    recorded_at = condition.last_transition_time or ""
    return parse_message(condition.message, recorded_at, is_daemon=is_daemon)


def parse_message(text: str, recorded_at: str = "", *, is_daemon: bool = False) -> RecordedMessage:
    """Parse a scheduler's message on why a pod has no node."""
    parsed = parse_fit_error(text)
    if parsed is None:  # the whole message is one reason, without any number of nodes
        whole = _translate_reason(text.rstrip("."), nodes=0)
        return RecordedMessage(text, recorded_at, node_count=0, reasons=(whole,), preemption="")
    counts = parsed.node_count_by_reason or {parsed.prefilter: parsed.node_count}
    reasons = [
        _translate_reason(reason_text, nodes)
        for reason_text, nodes in counts.items()
        if reason_text
    ]
    reasons.sort(key=lambda reason: (-reason.nodes, reason.text))
    preemption = _translate_preemption(parsed.preemption_text)
    return RecordedMessage(
        text, recorded_at, parsed.node_count, tuple(reasons), preemption, is_daemon
    )


def quoted_reason(pod: Pod) -> str:
    """Return the pod's recorded scheduler message, shortened and quoted; empty if it has none."""
    condition = pod.condition("PodScheduled")
    if condition is None or condition.status != "False" or condition.reason == "SchedulingGated":
        return ""
    text = condition.message
    parsed = parse_fit_error(text)
    if parsed is not None and parsed.preemption_text:
        text = text.rpartition(parsed.preemption_text)[0]
    quote = ReportedMessage("", (), text).quote
    return f'"{quote}"' if quote else ""


def without_names(message: str) -> str:
    """Return a scheduler's message without any private names, for a redacted snapshot.

    Only numbers and fixed wordings are kept, and a taint loses its key and value. The result is
    empty if a reason has other words. If only the part on preemption has such words, that part is
    dropped.
    """
    parsed = parse_fit_error(message)
    if parsed is None:
        return message if message == _NO_NODES else ""
    counts = Counter[str]()
    original_counts = parsed.node_count_by_reason or {parsed.prefilter: 0}
    for text, nodes in original_counts.items():
        is_taint = re.match(r"node\(s\) had (untolerated )?taint", text)
        counts[_ANY_TAINT if is_taint else text] += nodes
    for text in counts:
        if not any(re.fullmatch(pattern, text) for pattern in _NAMELESS_REASONS):
            return ""
    reasons = ", ".join(
        sorted(f"{nodes} {text}" if nodes else text for text, nodes in counts.items())
    )
    # The part on preemption has the same form as the whole message.
    dry_run = parsed.preemption_text.partition("preemption: ")[2]
    tail = without_names(dry_run) if dry_run and "preemption: " not in dry_run else ""
    message = f"0/{parsed.node_count} nodes are available: {reasons}."
    return f"{message} preemption: {tail}" if tail else message


def _translate_reason(text: str, nodes: int) -> RecordedReason:
    """Return a reason with its plain wording, or with the scheduler's if kschedx knows none."""
    for pattern, meaning, look_at in MEANINGS:
        if match := re.fullmatch(pattern, text):
            return RecordedReason(text, match.expand(meaning), look_at, nodes)
    return RecordedReason(text, text, "", nodes)


def _translate_preemption(tail: str) -> str:
    """Translate the end of a scheduler's message, about preemption; empty if it is unknown."""
    text = tail.rpartition("preemption: ")[2]
    parsed = parse_fit_error(text)
    if parsed is None:
        return _NOT_ELIGIBLE.get(text, "")
    return "; ".join(
        f"{format_count(nodes, 'node')}: {_translate_reason(reason_text, nodes).message}"
        for reason_text, nodes in (parsed.node_count_by_reason or {}).items()
    )
