"""The states that an input shows without a replay, which say more than the scheduler does."""

import enum
import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import recorded_message
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.start_progress import node_readiness
from kschedx.model.cluster.statements import Origin
from kschedx.model.ecosystem.scheduler_advice import OWN_NODES, rank_of
from kschedx.model.snapshot import unknown_fields as unknown


class StateKind(enum.Enum):
    """What an input can show without a replay."""

    NOMINATED = enum.auto()
    GATED = enum.auto()
    UNTRIED = enum.auto()
    NODE_NOT_READY = enum.auto()
    NODE_TAINTED = enum.auto()
    REPLICA_ON_EVERY_NODE = enum.auto()
    NODES_IN_VAIN = enum.auto()
    NO_NETWORK_PLUGIN = enum.auto()
    WAITS_FOR_PROVISIONER = enum.auto()
    NO_CLASS = enum.auto()
    NO_VOLUME = enum.auto()
    CLASS_MISSING = enum.auto()
    CLASS_NOT_SHOWN = enum.auto()


class ShownState(NamedTuple):
    """One state, with what to say about it."""

    reason: str
    """The clause for the headline; empty if the scheduler's message stays there."""
    rows: Sequence[Row]
    kind: StateKind
    origin: Origin | None = None
    keeps_message: bool = False
    """Whether the rows on the scheduler's message stay beside `rows`."""
    node: str = ""
    claim: PersistentVolumeClaim | None = None
    name: str = ""
    """The key of the node's taint, or the claim's provisioner or StorageClass."""


def nominated(evidence: Evidence) -> Iterator[ShownState]:
    """Yield the node that the scheduler has nominated for the pod."""
    pod = evidence.pod
    if not (node := pod.status.nominated_node_name) or pod.spec.node_name:
        return
    # Since 1.35, a pod that only waits for its volumes or a permit is nominated too.
    is_preempting = recorded_message(pod) is not None
    why = f"preemption is making room on {node}" if is_preempting else f"it is nominated for {node}"
    rows = (Row(Label.UNSURE, f"whether it then fits {node} was not checked"),)
    yield ShownState(why, rows, StateKind.NOMINATED, Origin.of(pod, unknown.NOMINATED), node=node)


def gated(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if a scheduling gate holds the pod."""
    condition = evidence.pod.condition("PodScheduled")
    if condition is not None and condition.reason == "SchedulingGated":
        origin = Origin.of(evidence.pod, unknown.CONDITIONS)
        yield ShownState("a scheduling gate holds it", (), StateKind.GATED, origin)


def untried(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if no scheduler has tried the pod."""
    pod = evidence.pod
    lacks = evidence.snapshot.unknown_fields_of(evidence.pod)
    if pod.spec.node_name or pod.status.conditions or not lacks or unknown.CONDITIONS in lacks:
        return
    rows = (
        Row(Label.FOUND, "neither the condition PodScheduled nor an event, which a try leaves"),
    )
    yield ShownState(
        "no scheduler has tried it", rows, StateKind.UNTRIED, Origin.of(pod, unknown.CONDITIONS)
    )


def unready_nodes(evidence: Evidence) -> Iterator[ShownState]:
    """Yield the pod's own node, or those that a taint or their state rules out."""
    pod = evidence.pod
    nodes = evidence.cluster.nodes
    recorded = evidence.recorded
    reasons = [reason.text for reason in recorded.reasons] if recorded else []
    is_hidden = any(re.search(r"taint\(s\)|had taints", reason) for reason in reasons)
    is_named = any(re.search("not.ready|unreachable", reason) for reason in reasons)
    names = [pod.spec.node_name] if pod.spec.node_name else list(nodes)
    down = [n for n in names if node_readiness(n, evidence.snapshot) in ("False", "Unknown")]
    if not down or not (pod.spec.node_name or is_hidden or is_named or not reasons):
        return
    first = nodes[down[0]].node
    origin = Origin.of(first, "status.conditions[Ready]")
    state = f"{noun_and_names('node', down)} {inflect(len(down), 'is', 'are')} not Ready"
    shown = partial(ShownState, kind=StateKind.NODE_NOT_READY, node=first.name)
    ready = next(condition for condition in first.status.conditions if condition.type == "Ready")
    report = Reported.of_condition(first, ready)
    quote = Row(
        Label.REPORTED, f"{first.name} has {report.reason}{report.with_words}", source=origin
    )
    rows = (quote,) if ready.message else ()
    if pod.spec.node_name or (recorded is not None and len(down) >= recorded.node_count):
        yield shown(f"its {state}" if pod.spec.node_name else state, rows, origin=origin)
    elif recorded is None and len(down) == len(nodes):
        yield shown(f"{state}, and the input has no other", rows, origin=origin)
    else:
        yield shown("", (Row(Label.NODES, state, source=origin), *rows))


def selected_nodes(evidence: Evidence) -> Iterator[ShownState]:
    """Yield the taint of the nodes that meet the nodeSelector, if each of them has one."""
    pod = evidence.pod
    recorded = evidence.recorded
    wanted = pod.spec.node_selector.items()
    selected = evidence.target_pools.access.selected
    nodes = [n.node for n in evidence.cluster.nodes.values() if wanted and n.name in selected]
    taints = [untolerated_taints(node.spec.taints, pod.spec.tolerations) for node in nodes]
    if pod.spec.node_name or recorded is None or not (nodes and all(taints)):
        return
    # With a reason such as "Insufficient cpu", the pod has passed the taints of some other node.
    passes = any(rank_of(reason.text, 0, 1) == OWN_NODES for reason in recorded.reasons)
    name = nodes[0].name
    key = taints[0][0].key
    if passes or (
        unknown.TOLERATIONS in evidence.snapshot.unknown_fields_of(pod) and key not in recorded.text
    ):
        return
    state = "is cordoned" if key == UNSCHEDULABLE.key else f"has the taint {key}"
    labels = join_few_names([f"{label}={value}" for label, value in wanted])
    yield ShownState(
        f"node {name} meets its nodeSelector, but {state}",
        (Row(Label.NEEDS, f"a node with {labels}"),),
        StateKind.NODE_TAINTED,
        Origin.of(nodes[0], unknown.TAINTS),
        node=name,
        name=key,
    )
