"""Find the cause behind a scheduler's message, from an input that has no nodes.

Without nodes, kschedx cannot replay the scheduler, and mostly quotes its recorded message. But the
other pods and the events can show more. For example, the message says that no node is ready, and
the pod list has no network plugin. Most functions yield at most one `ShownState`: a headline and
rows for something that the input shows directly.
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import find_kept_pods
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.workloads.keeping_apart import reported_rule_between
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.cluster.workloads.template_differences import PlacementRule
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.event_phrases import NOMINATED
from kschedx.model.ecosystem.scheduler_advice import (
    PORT_CONFLICT_REASON,
    TROUBLE_REASON,
)
from kschedx.model.ecosystem.taints import NOT_READY
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.rows.row import Label, Row

_API_SERVER_PREFIX: Final = "kube-apiserver-"
"""The prefix of the API server's pod.

If users can see that pod, they run the control plane themselves, as with kubeadm.
"""
_DEPLOYMENT_POD_NAME: Final = re.compile(r"(?P<deployment>.+)-(?P<hash>[bcdf4-9]{8,10})-\w{5}")
"""Pattern of the name of a Deployment's pod. The template's hash has only these characters."""


def deployment_in_name(pod: Pod) -> str:
    """Return the Deployment that a pod's name shows, as "web" in web-5d8f7c9b4d-x7k2p; else ""."""
    match = _DEPLOYMENT_POD_NAME.fullmatch(pod.name)
    return match["deployment"] if match else ""


class SelfBlock(NamedTuple):
    """A rollout that keeps the old pods which keep its new pod away."""

    workload: Rollable
    old_pods: list[Pod]
    rule: PlacementRule


def find_self_block(evidence: Evidence) -> SelfBlock | None:
    """Return how a rollout blocks itself, by the pods' own rules and the scheduler's message."""
    kept = find_kept_pods(evidence.attempt.pod, evidence.cluster)
    if kept is None:
        return None
    rules = [reported_rule_between(evidence.pod, old) for old in kept.pods]
    old_pods = [old for old, rule in zip(kept.pods, rules, strict=True) if rule]
    rule = next(filter(None, rules), None)
    return SelfBlock(kept.workload, old_pods, rule) if rule else None


def old_pods_with_port(evidence: Evidence) -> list[Pod]:
    """Return the pods of older revisions that may hold the host port which a rollout's pod needs.

    The result is empty unless the scheduler reports a conflict of ports. It is empty too if the
    input shows that the rollout stops an old pod by itself. Unlike `find_self_block`, this needs
    only the pods' names, as in pasted text.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    recorded = evidence.recorded_message
    if recorded is None or all(reason.text != PORT_CONFLICT_REASON for reason in recorded.reasons):
        return []
    name = deployment_in_name(pod)
    deployment = snapshot.get(Deployment, f"{pod.namespace}/{name}")
    if not name or (
        deployment and (deployment.recreates or deployment.rollout_limits.max_unavailable)
    ):
        return []
    replica_set = pod.name.rpartition("-")[0]
    created = pod.metadata.creation_timestamp
    old_pods = []
    for other in pods_in_namespace(snapshot, pod.namespace):
        if deployment_in_name(other) != name or other.name.startswith(f"{replica_set}-"):
            continue
        is_newer = created and (other.metadata.creation_timestamp or "") > created
        if is_newer or other.terminating:
            return []
        are_ports_unknown = unknown.CONTAINERS in snapshot.unknown_fields_of(other)
        may_hold_port = are_ports_unknown or evidence.cluster.view(other).host_ports
        if other.spec.node_name and not other.terminal and may_hold_port:
            old_pods.append(other)
    return old_pods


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
        shows_scheduler_message=True,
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
        shows_scheduler_message=True,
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
    plugin_name_pattern = known_actor(NeedKind.NETWORK, "").workload_name_pattern
    if not api_server or any(re.search(plugin_name_pattern, pod.name) for pod in pods):
        return
    yield ShownState(
        "no node is ready, and the input has no pod of a well-known network plugin",
        (Row(Label.FOUND, f"{api_server} runs, so its kubelet and container runtime work"),),
        StateKind.NO_NETWORK_PLUGIN,
        shows_scheduler_message=True,
    )
