"""Finds the pods of the agent that a node waits for, such as its network plugin."""

from __future__ import annotations

import enum
from collections.abc import Iterator, Sequence

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.api.words import as_sentence
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.ownership import is_one_per_node
from kschedx.cluster.placement import RequiredNodeAffinity
from kschedx.ecosystem.taints import CHAINED_NETWORK_PLUGINS, NETWORK_PLUGIN, NO_AGENTS, Agent
from kschedx.explain.diagnoses.stalled_agent import (
    StalledAgent,
    broken_pod,
    is_ready,
    is_waiting,
    repair_step,
    stalled_agent,
)
from kschedx.explain.evidence import Evidence
from kschedx.fixes.edits.manual import ManualStep

_APP_LABELS = ("k8s-app", "app", "app.kubernetes.io/name")


class AgentState(enum.StrEnum):
    """The state of a node agent, such as a network plugin, judging by its pods in the snapshot."""

    PENDING = "pending"
    NOT_READY = "not-ready"
    READY = "ready"
    ELSEWHERE = "elsewhere"
    """The agent has pods, but none for the node."""
    ABSENT = "absent"
    UNKNOWN = "unknown"


class AgentFinding(Record):
    """The state of a node agent, such as Cilium, and the "namespace/name" of the pod that was checked."""

    state: AgentState
    pod: str = ""


def find_agent(agent: Agent, node: str, evidence: Evidence) -> AgentFinding:
    """Return the state of the pod that runs an agent, such as Cilium, for this node.

    The pod is recognized by its name or labels. If those are not known for the agent, any DaemonSet
    pod on the node that is not Ready is assumed to be the agent.
    """
    here = list(_pods_for(node, evidence)) if agent.per_node else list(_all_pods(agent, evidence))
    own = [pod for pod in here if _belongs_to(pod, agent)]
    suspects = own if agent.marks or not agent.per_node else here
    if not agent.per_node and any(map(is_ready, own)):
        suspects = []  # one Ready replica does the work
    for pod in suspects:
        if is_waiting(pod):
            return AgentFinding(AgentState.PENDING, pod.key)
        if not is_ready(pod):
            return AgentFinding(AgentState.NOT_READY, pod.key)
    if own:
        return AgentFinding(AgentState.READY, next(filter(is_ready, own)).key)
    if not agent.marks or not agent.per_node:
        return AgentFinding(AgentState.UNKNOWN)
    if (other := next(filter(is_one_per_node, _all_pods(agent, evidence)), None)) is not None:
        return AgentFinding(AgentState.ELSEWHERE, other.key)
    snapshot = evidence.snapshot
    all_read = snapshot.only_namespace is None and snapshot.read(Pod, "kube-system")
    installed = any(_belongs_to(item, agent) for item in snapshot.all(DaemonSet).values())
    known = all_read and not installed and not snapshot.redacted
    return AgentFinding(AgentState.ABSENT if known else AgentState.UNKNOWN)


def _pods_for(node: str, evidence: Evidence) -> Iterator[Pod]:
    """Yield the DaemonSet pods that run on the node or wait for it."""
    view = evidence.cluster.nodes[node]
    yield from (pod.pod for pod in view.pods if is_one_per_node(pod.pod))
    for pod in evidence.cluster.waiting.values():
        is_other = pod.key != evidence.pod.key and is_one_per_node(pod.pod)
        if is_other and RequiredNodeAffinity.of(pod.pod).matches(view):
            yield pod.pod


def _all_pods(agent: Agent, evidence: Evidence) -> Iterator[Pod]:
    for pod in evidence.snapshot.all(Pod).values() if agent.marks else ():
        if _belongs_to(pod, agent) and not pod.terminal and pod.key != evidence.pod.key:
            yield pod


def _belongs_to(item: Pod | Workload, agent: Agent) -> bool:
    names = " ".join([item.name, *(item.metadata.labels.get(key, "") for key in _APP_LABELS)])
    return any(mark in names for mark in agent.marks) and not any(n in names for n in NO_AGENTS)


def is_agent_itself(agent: Agent, evidence: Evidence) -> bool:
    """Return whether the pod to explain is itself the node agent, such as its node's Cilium pod."""
    return agent.per_node and is_one_per_node(evidence.pod) and _belongs_to(evidence.pod, agent)


def why_no_pod(found: AgentFinding, agent: Agent, evidence: Evidence) -> StalledAgent | None:
    """Return why a node agent, such as Cilium, is installed but has no pod for the node.

    Return None if it has a pod there, or if no reason is found.
    """
    if found.state not in (AgentState.UNKNOWN, AgentState.ELSEWHERE):
        return None
    stalled = stalled_agent(
        lambda item: (item.one_per_node or not agent.per_node) and _belongs_to(item, agent),
        evidence,
    )
    return stalled if stalled and (stalled.refused or not found.pod) else None


def on_agent(found: AgentFinding, agent: Agent, node: str, evidence: Evidence) -> Iterator[str]:
    """Yield a sentence on the pod of a node agent, such as "Its pod cilium-x on n1 is Ready".

    Yield nothing if neither a pod nor a reason for its absence was found.
    """
    pod, where = evidence.name(found.pod), f" on {node}" if agent.per_node else ""
    if stalled := why_no_pod(found, agent, evidence):
        yield from stalled.sentences
    elif found.state in (AgentState.PENDING, AgentState.NOT_READY):
        state = "is Pending" if found.state is AgentState.PENDING else "is not Ready"
        if agent.marks:
            yield f"Its pod {pod}{where} {state}."
        else:
            yield f"That is probably pod {pod}{where}, which {state}."
    elif found.state is AgentState.READY:
        yield f"Its pod {pod}{where} is Ready."
    elif found.state is AgentState.ELSEWHERE:
        workload = evidence.workload_of(evidence.snapshot.all(Pod)[found.pod])
        yield as_sentence(f"{workload} has pods on other nodes, but none for {node}")


def agent_steps(
    found: AgentFinding, agent: Agent, nodes: Sequence[str], evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield advice for a node agent whose pod is Pending, not Ready, or missing on the node."""
    if stalled := why_no_pod(found, agent, evidence):
        yield stalled.step
    elif found.state in (AgentState.PENDING, AgentState.NOT_READY):
        yield repair_step(evidence.snapshot.all(Pod)[found.pod], evidence)
    elif found.state is AgentState.ELSEWHERE:
        workload = evidence.workload_of(evidence.snapshot.all(Pod)[found.pod])
        yield ManualStep(
            f"Let {workload} run on {nodes[0]}.",
            ("Its selector or its tolerations probably exclude that node.",),
        )


def broken_network_plugin(evidence: Evidence, named: str = "") -> StalledAgent | None:
    """Return what is wrong with the network plugin on the node of the pod to explain, or None.

    `named` is the CNI plugin that an event mentions. If that is a chained plugin, such as Multus,
    its pods are checked too.
    """
    node, agent = evidence.pod.spec.node_name, NETWORK_PLUGIN
    if named.startswith(CHAINED_NETWORK_PLUGINS):
        agent = agent._replace(marks=(*agent.marks, *CHAINED_NETWORK_PLUGINS))
    if node not in evidence.cluster.nodes or is_agent_itself(agent, evidence):
        return None
    found = find_agent(agent, node, evidence)
    if found.state in (AgentState.PENDING, AgentState.NOT_READY):
        pod = evidence.snapshot.all(Pod)[found.pod]
        # A pod that has no sandbox either is another victim.
        waits = (own.state.waiting for own in pod.status.container_statuses)
        creating = any(own and own.reason == "ContainerCreating" for own in waits)
        if creating and not pod.spec.host_network:
            return None
        return broken_pod("network plugin", pod, evidence)
    step = next(agent_steps(found, agent, (node,), evidence), None)
    if step is None:
        return None
    return StalledAgent(tuple(on_agent(found, agent, node, evidence)), step)
