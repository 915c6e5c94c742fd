"""Diagnoses for a pod whose scheduling kschedx cannot replay, because the input lacks too much.

The input may have no nodes, or be pasted output of `kubectl describe`, which leaves out fields. The
answer then rests on the message that the real scheduler has *recorded* on the pod, such as "0/3
nodes are available: 3 Insufficient cpu", put into plain words.

A `ShownState` is something that the input shows directly and that says more than that message, such
as a scheduling gate or a node that is not Ready. It makes the headline unless its `reason` is
empty. Its `rows` then replace those on the message, unless it says `shows_scheduler_message`.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.words import inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.autoscaler_message import (
    find_autoscaler_message,
)
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    recorded_origin,
)
from kschedx.diagnosis.diagnoses.scheduler.hidden_causes import (
    find_self_block,
    no_network_plugin,
    nominated_in_vain,
    old_pods_with_port,
    replica_on_every_node,
)
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import (
    CLAIM_REASON,
    recorded_preemption_rows,
    resources_exceeding_every_node,
)
from kschedx.diagnosis.diagnoses.scheduler.shown_states import (
    ShownState,
    StateKind,
    find_cordoned_nodes,
    find_gate,
    find_nomination,
    find_tainted_selected_nodes,
    find_unready_nodes,
    find_untried_pod,
)
from kschedx.diagnosis.diagnoses.storage.shown_claims import pending_claim_states
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook
from kschedx.diagnosis.reported.recorded import RecordedMessage, recorded_message
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.scheduling.host_ports import ports_overlap
from kschedx.model.cluster.status.events import ReportedMessage, events_of
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.ecosystem.scheduler_advice import (
    CACHE_REASON,
    CONTROL_PLANE_REASON,
    PORT_CONFLICT_REASON,
    SELECTOR_REASON,
)
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.rows.row import Label, Row

_MAX_REASONS: Final = 3
"""The number of the scheduler's reasons that are shown without --details."""
_STATE_FINDERS_FOR_TEXT: Final = (
    find_nomination,
    find_gate,
    find_untried_pod,
    pending_claim_states,
    find_unready_nodes,
    find_cordoned_nodes,
    find_tainted_selected_nodes,
    replica_on_every_node,
    no_network_plugin,
    nominated_in_vain,
    find_autoscaler_message,
)
"""The functions that look for a `ShownState` in pasted output of kubectl. The first find wins."""


class NotReplayed(Diagnosis):
    """Base class of the diagnoses that rest on the recorded message."""

    reasons: tuple[str, ...]
    """The reasons in the scheduler's own words, starting with the one for the most nodes."""

    def state(self, evidence: Evidence) -> str:
        is_phase_unknown = unknown.PHASE in evidence.snapshot.unknown_fields_of(evidence.pod)
        return "may be Pending" if is_phase_unknown else super().state(evidence)

    def has_reason(self, pattern: str) -> bool:
        """Return whether any of the scheduler's reasons matches a regular expression."""
        return any(re.search(pattern, reason) for reason in self.reasons)

    def origin(self, evidence: Evidence) -> Origin | None:
        if (shown := shown_state(evidence)) and shown.reason:
            return shown.origin
        warning = _best_warning(evidence) if evidence.pod.pending else None
        return warning.source if warning else recorded_origin(evidence)

    def known_reason(self, evidence: Evidence) -> str:
        """Return the headline's clause from a `ShownState` or the scheduler's message; or ""."""
        shown = shown_state(evidence)
        recorded = evidence.recorded_message
        if shown and shown.reason:
            return shown.reason
        return f"its scheduler reports {recorded.summary}" if recorded and recorded.reasons else ""

    def shared_reason(self, evidence: Evidence) -> str:
        recorded = evidence.recorded_message
        shown = shown_state(evidence)
        is_about_message = recorded and recorded.reasons and not (shown and shown.reason)
        if recorded is None or not is_about_message or evidence.pod.spec.node_name:
            return super().shared_reason(evidence)
        own_node = " for its own node" if recorded.is_pinned else ""
        return f"its scheduler reports {recorded.shared_summary}{own_node}"

    def message_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield rows with the scheduler's reasons in plain words, and the facts behind them."""
        shown = shown_state(evidence)
        recorded = evidence.recorded_message
        replaces_message = (
            shown is not None and shown.reason and shown.rows and not shown.shows_scheduler_message
        )
        if recorded is not None and not replaces_message:
            yield from recorded.rows(_MAX_REASONS, recorded_origin(evidence))
            yield from _resource_rows(recorded, evidence)
            yield from self._pod_field_rows(evidence)
        if shown:
            yield from shown.rows
        yield from recorded_preemption_rows(evidence)

    def _pod_field_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the pod's selector, tolerations, claims or old replica, if a reason is about it."""
        pod = evidence.pod
        if self.has_reason(SELECTOR_REASON):
            labels = [f"{key}={value}" for key, value in pod.spec.node_selector.items()]
            if labels:
                yield Row(Label.NEEDS, f"a node with {join_few_names(labels)}")
            elif unknown.NODE_SELECTOR not in evidence.snapshot.unknown_fields_of(pod):
                yield Row(Label.FOUND, "it has no nodeSelector")

        # The control-plane taint has an old and a new key, and the pod may tolerate the wrong one.
        if len(self.reasons) == 1 and (match := re.search(CONTROL_PLANE_REASON, self.reasons[0])):
            tolerated_keys = {toleration.key for toleration in pod.spec.tolerations}
            for key in CONTROL_PLANE:
                if key != match[1] and key in tolerated_keys:
                    yield Row(Label.FOUND, f"it tolerates {key}, but that is another key")

        claims = named_claims(pod.spec)
        if claims and self.has_reason(CLAIM_REASON):
            yield Row(Label.NEEDS, noun_and_names("claim", claims))

        if block := find_self_block(evidence):
            old = inflect(len(block.old_pods), "old pod keeps", "old pods keep")
            text = f"its own {old} it away by the {block.rule.description}"
            yield Row(Label.FOUND, f"{text}, and the rollout stops no old pod before it runs")
        elif old_pods := old_pods_with_port(evidence):
            name = evidence.relative_name(old_pods[0].key)
            yield Row(Label.FOUND, f"pod {name} is of an older revision, and may hold the port")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None


class NodesNotRead(NotReplayed):
    """kschedx could not read the nodes, so it only translates the scheduler's recorded message.

    Either the files contain no nodes, or the user may not list them.
    """

    code = "nodes-not-read"
    helps = (
        "Add the nodes and the pods of all namespaces to the files, or ask for the rights that "
        "`kschedx rbac` prints."
    )

    forbidden: bool
    """Whether the nodes are missing because the user may not list them."""
    port_holders: tuple[str, ...] = ()
    """The pods in the files that hold a host port of the pod, if a conflict is reported."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.was_replayed or evidence.attempt.prefilter_rejection:
            return None
        reasons = _recorded_reasons(evidence.pod)
        holders = tuple(_port_holders(evidence)) if PORT_CONFLICT_REASON in reasons else ()
        return cls(reasons, evidence.snapshot.coverage.is_unreadable(Node.__name__), holders)

    def reason(self, evidence: Evidence) -> str:
        if known_reason := self.known_reason(evidence):
            return known_reason
        if self.forbidden:
            return "its scheduler has recorded no reason"
        return "neither nodes nor a message of the scheduler were read"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.message_rows(evidence)
        if self.port_holders:
            key, (port, node) = next(iter(_port_holders(evidence).items()))
            yield Row(
                Label.USED_BY, f"pod {evidence.relative_name(key)} holds host port {port} on {node}"
            )
        limitation = "you may not list nodes" if self.forbidden else "the input has no nodes"
        # An error about the scheduler's cache names the cause by itself, as a shown state does.
        if shown_state(evidence) or self.has_reason(CACHE_REASON):
            yield Row(Label.UNSURE, f"{limitation}, so nothing else was checked")
        else:
            yield Row(Label.UNSURE, f"{limitation}, so the cause was not checked")


class FieldsNotRead(NotReplayed):
    """The answer depends on fields that the input leaves out, so the recorded message decides.

    For example, `kubectl describe` does not print a pod's affinity.
    """

    code = "fields-not-read"
    helps = "Save the objects with `kubectl get -o json`, and read them with another `-f`."

    lacking: tuple[str, ...]
    """What the input lacks, in words."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # `input_gap` says which of the fields that a replay needs are missing from the input.
        return (
            None
            if evidence.input_gap is None
            else cls(_recorded_reasons(evidence.pod), evidence.input_gap.lacking)
        )

    def state(self, evidence: Evidence) -> str:
        if evidence.pod.pending:
            return super().state(evidence)
        return "may be Pending" if evidence.pod.status.phase == "Unknown" else "has a node"

    def reason(self, evidence: Evidence) -> str:
        if not evidence.pod.pending:
            return self.known_reason(evidence) or "the input does not show whether it runs"
        warning = _best_warning(evidence)
        if warning and not shown_state(evidence):
            return f"it has the Warning {warning.reason}"
        return self.known_reason(evidence) or "the input does not show why"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.message_rows(evidence)
        if not (self.reasons or evidence.pod.spec.node_name or shown_state(evidence)):
            yield Row(Label.FOUND, "no message of a scheduler about it")
        if warning := _best_warning(evidence):
            yield Row.of(Label.REPORTED, warning.summary(evidence.cluster.calendar))
        if (gap := evidence.input_gap) is not None:
            yield Row(Label.UNSURE, gap.consequence)
        shown = shown_state(evidence)
        names_cordon = shown is not None and shown.kind is StateKind.NODES_CORDONED
        if gap is not None and gap.obstacle_clause and not names_cordon:
            yield Row(
                Label.FOUND,
                f"one obstacle in the replay: {gap.obstacle_clause}",
                is_from_simulation=True,
            )


def shown_state(evidence: Evidence) -> ShownState | None:
    """Return the first state that the input shows directly about a Pending pod; None if none."""
    if not evidence.pod.pending:
        return None
    is_pasted_text = bool(
        evidence.snapshot.coverage.has_excerpts
    )  # some fields of its objects are unknown
    finders = _STATE_FINDERS_FOR_TEXT if is_pasted_text else (replica_on_every_node,)
    for find_states in finders:
        for state in find_states(evidence):
            return state
    return None


def _best_warning(evidence: Evidence) -> ReportedMessage | None:
    """Return the Warning that best explains a pod on a node; None without a node or a Warning.

    This is the newest Warning, unless an older one about the same problem names a known error.
    """
    if not evidence.pod.spec.node_name:
        return None
    events = events_of(evidence.snapshot, evidence.pod)
    warnings = [
        event for event in events if event.is_warning and event.reason != "FailedScheduling"
    ]
    if not warnings:
        return None
    newest = warnings[0]
    for warning in warnings:
        # A BackOff only says that the kubelet pauses after some earlier failure.
        if warning.meaning and newest.reason in (warning.reason, "BackOff"):
            return warning
    return newest


def _recorded_reasons(pod: Pod) -> tuple[str, ...]:
    recorded = recorded_message(pod)
    return tuple(reason.text for reason in recorded.reasons) if recorded else ()


def _resource_rows(recorded: RecordedMessage, evidence: Evidence) -> Iterator[Row]:
    """Yield what the pod requests of the resources that are short, and what the nodes have."""
    short_resources = sorted(set(recorded.short_resources) - {PODS})
    yield from _request_rows(short_resources, evidence)
    # Extended resources, whose names have a slash, are left out.
    oversized = [
        name for name in resources_exceeding_every_node(recorded, evidence) if "/" not in name
    ]
    if oversized:
        yield Row(Label.NEEDS, f"more {join_names(oversized)} than each of these nodes has in all")
    elif len(evidence.cluster.nodes) == 1 and not evidence.pod.status.nominated_node_name:
        yield from _free_rows_of_only_node(short_resources, evidence)


def _request_rows(resources: Iterable[str], evidence: Evidence) -> Iterator[Row]:
    """Yield a row with the pod's requests of these resources, if the input shows any."""
    requests = evidence.attempt.pod.spec_requests
    amounts = []
    for resource in resources:
        if request := requests.get(resource):
            amounts.append(Unit.of(resource, request, ()).format_with_noun(request, needed=True))
    if not amounts:
        return
    # If the input does not fully show the containers, the real request may be higher.
    pod = evidence.pod
    unknown_fields = evidence.snapshot.unknown_fields_of(pod)
    lacks_requests = unknown_fields & {
        unknown.CONTAINERS,
        unknown.INIT_CONTAINERS,
        "spec.resources",
    }
    is_lower_bound = lacks_requests or (unknown_fields and pod.spec.init_containers)
    prefix = "at least " if is_lower_bound else ""
    yield Row(Label.NEEDS, f"{prefix}{join_names(amounts)}")


def _free_rows_of_only_node(resources: Iterable[str], evidence: Evidence) -> Iterator[Row]:
    """Yield a row for each of these resources of which the input's only node has too little."""
    (node,) = evidence.cluster.nodes.values()
    requests = evidence.attempt.pod.spec_requests
    for resource in resources:
        if not node.requested.get(resource):
            continue
        free = max(0, node.free(resource))
        # If the pod's request is unknown, the amount in use on the node serves as the yardstick.
        yardstick = requests.get(resource) or node.requested[resource]
        if free < yardstick:
            unit = Unit.of(resource, yardstick, (free,))
            yield Row(
                Label.FREE, f"at most {unit.format_with_noun(free, needed=True)} on {node.name}"
            )


def _port_holders(evidence: Evidence) -> dict[str, tuple[int, str]]:
    """Return the pods that hold a host port that this pod needs, each with (port, node).

    If this pod is tied to one node, as the pod of a DaemonSet is, only that node counts.
    """
    target_node = target_node_of(evidence.pod)
    holders = {}
    for key, pod in sorted(evidence.snapshot.all(Pod).items()):
        node = pod.spec.node_name
        is_on_usable_node = target_node in ("", node)  # "" if the Pending pod is tied to no node
        if not node or pod.terminal or not is_on_usable_node:
            continue
        for port in evidence.cluster.view(pod).host_ports:
            if any(ports_overlap(port, wanted) for wanted in evidence.attempt.pod.host_ports):
                _ip, _protocol, number = port
                holders[key] = (number, node)
    return holders
