"""The causes that an input without nodes shows, although the scheduler's message names others."""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.event_phrases import NOMINATED
from kschedx.model.ecosystem.scheduler_advice import (
    TROUBLE_REASON,
)
from kschedx.model.ecosystem.taints import NOT_READY

_STATIC_POD: Final = "kube-apiserver-"
"""The start of the name of a pod which shows that its owner has set the cluster up by hand."""


def replica_on_every_node(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if the pod's anti-affinity excludes as many nodes as the scheduler counts."""
    recorded = evidence.recorded
    view = evidence.attempt.pod
    terms = [term for term in view.affinity.required_anti if term.topology_key == HOSTNAME]
    if recorded is None or not terms or evidence.cluster.nodes:
        return
    others = [
        pod
        for _, pod in sorted(evidence.snapshot.all(Pod).items())
        if pod.spec.node_name and not (pod.terminal or pod.terminating)
        if any(pod.namespace in t.namespaces and t.selector.matches(pod.labels) for t in terms)
    ]
    count = len({pod.spec.node_name for pod in others})
    if not count or count != recorded.node_count:
        return
    nodes = inflect(count, "the only node", f"each of the {count} nodes")
    names = evidence.names(pod.key for pod in others)
    yield ShownState(
        f"its anti-affinity excludes {nodes}",
        (Row(Label.FOUND, f"a pod that its anti-affinity selects on {nodes}: {names}"),),
        StateKind.REPLICA_ON_EVERY_NODE,
        keeps_message=True,
    )


def nodes_in_vain(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if Karpenter has expected the pod on one node after another."""
    pod = evidence.pod
    calendar = evidence.cluster.calendar
    events = [event for event in events_of(evidence.snapshot, pod, NOMINATED) if event.nominee]
    nominees = list(dict.fromkeys(event.nominee for event in reversed(events)))
    if pod.spec.node_name or not nominees[1:]:
        return
    rows = [
        Row(Label.AUTOSCALER, f"has nominated {join_few_names(nominees)}", source=events[0].source)
    ]
    failures = events_of(evidence.snapshot, pod, "FailedScheduling")
    troubled = (event for event in failures[1:] if re.search(TROUBLE_REASON, event.text))
    rows += [Row.of(Label.REPORTED, event.summary(calendar)) for event in troubled][:1]
    nodes = format_count(len(nominees), "node")
    yield ShownState(
        f"Karpenter has expected it on {nodes} in turn, and none has taken it",
        rows,
        StateKind.NODES_IN_VAIN,
        events[0].source,
        keeps_message=True,
    )


def no_network_plugin(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if no node is ready, while static pods run and no network plugin does."""
    recorded = evidence.recorded
    pods = evidence.snapshot.all(Pod).values()
    if recorded is None or not all(NOT_READY in reason.text for reason in recorded.reasons):
        return
    running = (pod.name for pod in pods if pod.status.phase == "Running")
    static = next((name for name in running if name.startswith(_STATIC_POD)), "")
    plugins = known_actor(NeedKind.NETWORK, "").pods
    if not static or any(re.search(plugins, pod.name) for pod in pods):
        return
    yield ShownState(
        "no node is ready, and the input has no pod of a well-known network plugin",
        (Row(Label.FOUND, f"{static} runs, so its kubelet and container runtime work"),),
        StateKind.NO_NETWORK_PLUGIN,
        keeps_message=True,
    )
