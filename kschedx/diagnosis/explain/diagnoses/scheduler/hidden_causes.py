"""Find the cause behind a scheduler's message, from an input that has no nodes.

Without nodes, kschedx cannot replay the scheduler, and mostly quotes its recorded message. But the
other pods and the events can show more. For example, the message says that no node is ready, and
the pod list has no network plugin. Each function yields at most one `ShownState`: a headline and
rows for something that the input shows directly.
"""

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

_API_SERVER_PREFIX: Final = "kube-apiserver-"
"""The prefix of the API server's pod.

If users can see that pod, they run the control plane themselves, as with kubeadm.
"""


def replica_on_every_node(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if the pod's anti-affinity excludes as many nodes as the scheduler counts."""
    recorded = evidence.recorded_message
    anti_affinity = evidence.attempt.pod.affinity.required_anti
    terms = [term for term in anti_affinity if term.topology_key == HOSTNAME]
    if recorded is None or not terms or evidence.cluster.nodes:
        return
    avoided_pods = []
    for _, pod in sorted(evidence.snapshot.all(Pod).items()):
        if not pod.spec.node_name or pod.terminal or pod.terminating:
            continue
        if any(
            pod.namespace in term.namespaces and term.selector.matches(pod.labels) for term in terms
        ):
            avoided_pods.append(pod)
    node_count = len({pod.spec.node_name for pod in avoided_pods})
    if not node_count or node_count != recorded.node_count:
        return
    nodes = inflect(node_count, "the only node", f"each of the {node_count} nodes")
    names = evidence.join_short_names(pod.key for pod in avoided_pods)
    yield ShownState(
        f"its anti-affinity excludes {nodes}",
        (Row(Label.FOUND, f"a pod that its anti-affinity selects on {nodes}: {names}"),),
        StateKind.REPLICA_ON_EVERY_NODE,
        keeps_message=True,
    )


def nominated_in_vain(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if Karpenter has expected the pod on one node after another, in vain.

    Karpenter sends a Nominated event that names the node or NodeClaim that it plans for a pod.
    """
    pod = evidence.pod
    # Events come newest first.
    events = [event for event in events_of(evidence.snapshot, pod, NOMINATED) if event.nominee]
    nominees = list(dict.fromkeys(event.nominee for event in reversed(events)))
    if pod.spec.node_name or len(nominees) <= 1:
        return
    rows = [
        Row(Label.AUTOSCALER, f"has nominated {join_few_names(nominees)}", source=events[0].source)
    ]
    # The newest failure is shown anyway. An earlier one may show that a node was unhealthy.
    earlier_failures = events_of(evidence.snapshot, pod, "FailedScheduling")[1:]
    for event in earlier_failures:
        if re.search(TROUBLE_REASON, event.text):
            rows.append(Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar)))
            break
    nodes = format_count(len(nominees), "node")
    yield ShownState(
        f"Karpenter has expected it on {nodes} in turn, and none has taken it",
        rows,
        StateKind.NODES_IN_VAIN,
        events[0].source,
        keeps_message=True,
    )


def no_network_plugin(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if no node is ready, and the input has the API server but no network plugin.

    This is the state of a new kubeadm cluster until a network plugin is installed.
    """
    recorded = evidence.recorded_message
    pods = evidence.snapshot.all(Pod).values()
    if recorded is None or not all(NOT_READY in reason.text for reason in recorded.reasons):
        return
    running_names = (pod.name for pod in pods if pod.status.phase == "Running")
    api_server = next((name for name in running_names if name.startswith(_API_SERVER_PREFIX)), "")
    plugin_name_pattern = known_actor(NeedKind.NETWORK, "").pods
    if not api_server or any(re.search(plugin_name_pattern, pod.name) for pod in pods):
        return
    yield ShownState(
        "no node is ready, and the input has no pod of a well-known network plugin",
        (Row(Label.FOUND, f"{api_server} runs, so its kubelet and container runtime work"),),
        StateKind.NO_NETWORK_PLUGIN,
        keeps_message=True,
    )
