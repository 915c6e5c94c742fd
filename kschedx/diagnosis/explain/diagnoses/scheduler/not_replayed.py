"""The diagnoses that rest on the recorded message, because the input lacks nodes or fields."""

import re
from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.words import join_few_names, join_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import (
    recorded_origin,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.hidden_causes import (
    no_network_plugin,
    nodes_in_vain,
    replica_on_every_node,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import (
    CLAIM_REASON,
    beyond_every_node,
    recorded_preemption_rows,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.shown_states import (
    ShownState,
    gated,
    nominated,
    selected_nodes,
    unready_nodes,
    untried,
)
from kschedx.diagnosis.explain.diagnoses.storage.shown_claims import shown_claims
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import Outlook
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage, recorded_message
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.daemon_pods import target_node_of
from kschedx.model.cluster.events import Reported, events_of
from kschedx.model.cluster.host_ports import ports_overlap
from kschedx.model.cluster.statements import Origin
from kschedx.model.cluster.units import Unit
from kschedx.model.ecosystem.scheduler_advice import (
    CACHE_REASON,
    CONTROL_PLANE_REASON,
    SELECTOR_REASON,
)
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.model.snapshot import unknown_fields as unknown

_MAX_REASONS: Final = 3
_NO_PORTS: Final = "node(s) didn't have free ports for the requested pod ports"
_IN_TEXTS: Final = (
    *(nominated, gated, untried, shown_claims, unready_nodes, selected_nodes),
    *(replica_on_every_node, no_network_plugin, nodes_in_vain),
)


class NotReplayed(Diagnosis):
    """Base class of the diagnoses that rest on the recorded message."""

    reasons: tuple[str, ...]
    """The reasons in the scheduler's own words, starting with the one for the most nodes."""

    def state(self, evidence: Evidence) -> str:
        is_open = unknown.PHASE in evidence.snapshot.unknown_fields_of(evidence.pod)
        return "may be Pending" if is_open else super().state(evidence)

    def has_reason(self, pattern: str) -> bool:
        return any(re.search(pattern, reason) for reason in self.reasons)

    def origin(self, evidence: Evidence) -> Origin | None:
        if (shown := shown_state(evidence)) and shown.reason:
            return shown.origin
        warning = _best_warning(evidence) if evidence.pod.pending else None
        return warning.source if warning else recorded_origin(evidence)

    def known_reason(self, evidence: Evidence) -> str:
        """Return the state that the input shows, or else the scheduler's words; else nothing."""
        shown = shown_state(evidence)
        recorded = evidence.recorded
        if shown and shown.reason:
            return shown.reason
        return f"its scheduler reports {recorded.summary}" if recorded and recorded.reasons else ""

    def translation(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the reasons in plain words, and the fields and states that they are about."""
        shown = shown_state(evidence)
        recorded = evidence.recorded
        is_replaced = shown is not None and shown.reason and shown.rows and not shown.keeps_message
        if recorded is not None and not is_replaced:
            yield from recorded.rows(_MAX_REASONS, recorded_origin(evidence))
            yield from (*_amounts(recorded, evidence), *self._own_fields(evidence))
        yield from shown.rows if shown else ()
        yield from recorded_preemption_rows(evidence)

    def _own_fields(self, evidence: Evidence) -> Iterator[Row]:
        pod = evidence.pod
        lacks = evidence.snapshot.unknown_fields_of(evidence.pod)
        labels = join_few_names([f"{key}={value}" for key, value in pod.spec.node_selector.items()])
        if self.has_reason(SELECTOR_REASON) and labels:
            yield Row(Label.NEEDS, f"a node with {labels}")
        elif self.has_reason(SELECTOR_REASON) and unknown.NODE_SELECTOR not in lacks:
            yield Row(Label.FOUND, "it has no nodeSelector")
        if len(self.reasons) == 1 and (taint := re.search(CONTROL_PLANE_REASON, self.reasons[0])):
            tolerated = {toleration.key for toleration in pod.spec.tolerations}
            for key in tolerated & {*CONTROL_PLANE} - {taint[1]}:
                yield Row(Label.FOUND, f"it tolerates {key}, but that is another key")
        claims = named_claims(pod.spec)
        if claims and self.has_reason(CLAIM_REASON):
            yield Row(Label.NEEDS, noun_and_names("claim", claims))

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
        if evidence.replayed:
            return None
        reasons = _reasons(evidence.pod)
        holders = tuple(_port_holders(evidence)) if _NO_PORTS in reasons else ()
        return cls(reasons, Node.__name__ in evidence.snapshot.unread, holders)

    def reason(self, evidence: Evidence) -> str:
        if self.forbidden:
            return self.known_reason(evidence) or "its scheduler has recorded no reason"
        nothing = "neither nodes nor a message of the scheduler were read"
        return self.known_reason(evidence) or nothing

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.translation(evidence)
        if self.port_holders:
            key, (port, node) = next(iter(_port_holders(evidence).items()))
            yield Row(Label.USED_BY, f"pod {evidence.name(key)} holds host port {port} on {node}")
        why = "you may not list nodes" if self.forbidden else "the input has no nodes"
        is_shown = shown_state(evidence) or self.has_reason(CACHE_REASON)
        what = "nothing else was" if is_shown else "the cause was not"
        yield Row(Label.UNSURE, f"{why}, so {what} checked")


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
        return None if evidence.gap is None else cls(_reasons(evidence.pod), evidence.gap.lacking)

    def state(self, evidence: Evidence) -> str:
        if evidence.pod.pending:
            return super().state(evidence)
        return "may be Pending" if evidence.pod.status.phase == "Unknown" else "has a node"

    def reason(self, evidence: Evidence) -> str:
        if (
            evidence.pod.pending
            and (warning := _best_warning(evidence))
            and not shown_state(evidence)
        ):
            return f"it has the Warning {warning.reason}"
        what = "why" if evidence.pod.pending else "whether it runs"
        return self.known_reason(evidence) or f"the input does not show {what}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from self.translation(evidence)
        if not (self.reasons or evidence.pod.spec.node_name or shown_state(evidence)):
            yield Row(Label.FOUND, "no message of a scheduler about it")
        if warning := _best_warning(evidence):
            yield Row.of(Label.REPORTED, warning.summary(evidence.cluster.calendar))
        if (gap := evidence.gap) is not None:
            yield Row(Label.UNSURE, gap.consequence)
        if gap is not None and gap.obstacle:
            yield Row(Label.FOUND, f"one obstacle in the replay: {gap.obstacle}", is_replayed=True)


def shown_state(evidence: Evidence) -> ShownState | None:
    """Return the first state that the input shows about a Pending pod."""
    finders = _IN_TEXTS if evidence.snapshot.unknown else (replica_on_every_node,)
    states = (state for find in finders if evidence.pod.pending for state in find(evidence))
    return next(states, None)


def _best_warning(evidence: Evidence) -> Reported | None:
    """Return the latest Warning of a pod on a node, in the wording that names a known error."""
    events = events_of(evidence.snapshot, evidence.pod) if evidence.pod.spec.node_name else ()
    warnings = [event for event in events if event.warning and event.reason != "FailedScheduling"]
    named = (event for event in warnings if event.meaning)
    same = (event for event in named if warnings[0].reason in (event.reason, "BackOff"))
    return next(same, next(iter(warnings), None))


def _reasons(pod: Pod) -> tuple[str, ...]:
    recorded = recorded_message(pod)
    return tuple(reason.text for reason in recorded.reasons) if recorded else ()


def _amounts(recorded: RecordedMessage, evidence: Evidence) -> Iterator[Row]:
    """Yield what the pod requests of the resources that are short, and what the nodes have."""
    pod = evidence.pod
    requests = evidence.attempt.pod.spec_requests
    lacks = evidence.snapshot.unknown_fields_of(pod)
    short = sorted({*recorded.short_resources} - {PODS})
    stated = ((name, requests[name]) for name in short if requests.get(name))
    if asked := [
        Unit.of(name, requested, ()).amount(requested, needed=True) for name, requested in stated
    ]:
        is_cut = lacks & {unknown.CONTAINERS, unknown.INIT_CONTAINERS, "spec.resources"}
        is_least = is_cut or (lacks and pod.spec.init_containers)
        yield Row(Label.NEEDS, f"{'at least ' if is_least else ''}{join_names(asked)}")
    if beyond := [name for name in beyond_every_node(recorded, evidence) if "/" not in name]:
        yield Row(Label.NEEDS, f"more {join_names(beyond)} than each of these nodes has in all")
    elif len(evidence.cluster.nodes) == 1 and not pod.status.nominated_node_name:
        (node,) = evidence.cluster.nodes.values()
        for name in (resource for resource in short if node.requested.get(resource)):
            free = max(0, node.free(name))
            if free < (requests.get(name) or node.requested[name]):
                unit = Unit.of(name, requests.get(name) or node.requested[name], (free,))
                yield Row(Label.FREE, f"at most {unit.amount(free, needed=True)} on {node.name}")


def _port_holders(evidence: Evidence) -> dict[str, tuple[int, str]]:
    """Map each pod that holds a host port of the pod, on one of its nodes, to port and node."""
    pinned = target_node_of(evidence.pod)
    return {
        key: (port[2], pod.spec.node_name)
        for key, pod in sorted(evidence.snapshot.all(Pod).items())
        if pod.spec.node_name and not pod.terminal and pinned in ("", pod.spec.node_name)
        for port in evidence.cluster.view(pod).host_ports
        if any(ports_overlap(port, wanted) for wanted in evidence.attempt.pod.host_ports)
    }
