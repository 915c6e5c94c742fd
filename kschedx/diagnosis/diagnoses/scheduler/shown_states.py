"""Find what pasted output of kubectl shows directly about a Pending pod.

Such text lacks the fields that kschedx needs to replay the scheduler. It can still say more than
the scheduler's recorded message: that message may only mention "untolerated taint(s)", while the
node list shows that a node is not Ready. Each function looks for one such finding, and yields at
most one `ShownState`, which has the words for the answer.
"""

import enum
import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import RecordedMessage, recorded_message
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.startup.start_progress import node_readiness
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.autoscaler_advice import AutoscalerReason
from kschedx.model.ecosystem.scheduler_advice import MEANT_FOR_POD, rank_of
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.rows.row import Label, Row


class StateKind(enum.Enum):
    """What an input can show without a replay."""

    NOMINATED = enum.auto()
    GATED = enum.auto()
    UNTRIED = enum.auto()
    NODE_NOT_READY = enum.auto()
    NODES_CORDONED = enum.auto()
    NODE_TAINTED = enum.auto()
    REPLICA_ON_EVERY_NODE = enum.auto()
    NODES_IN_VAIN = enum.auto()
    NODE_ANNOUNCED = enum.auto()
    NO_NODE_ADDED = enum.auto()
    NO_NETWORK_PLUGIN = enum.auto()
    WAITS_FOR_PROVISIONER = enum.auto()
    NO_CLASS = enum.auto()
    NO_VOLUME = enum.auto()
    CLASS_MISSING = enum.auto()
    CLASS_NOT_SHOWN = enum.auto()


class ShownState(NamedTuple):
    """Something that the input shows directly about a Pending pod, in words for the answer."""

    reason: str
    """The clause for the headline; empty if the headline should quote the scheduler's message."""
    rows: Sequence[Row]
    kind: StateKind
    origin: Origin | None = None
    """The object and field that show the state; None if no single field does."""
    shows_scheduler_message: bool = False
    """Whether the rows about the scheduler's message are shown too, and not replaced by `rows`."""
    node: str = ""
    claim: PersistentVolumeClaim | None = None
    name: str = ""
    """The key of the node's taint, the claim's provisioner or StorageClass, or the autoscaler."""
    autoscaler_reasons: tuple[AutoscalerReason, ...] = ()
    """The known reasons for which the autoscaler adds no node, the most telling first."""


def find_nomination(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if the scheduler has nominated a node for the pod."""
    pod = evidence.pod
    node = pod.status.nominated_node_name
    if not node or pod.spec.node_name:
        return
    # Since 1.35, a pod that only waits for its volumes or a permit is nominated too. So it takes
    # the message of a failed attempt to show a preemption.
    if recorded_message(pod) is not None:
        reason = f"preemption is making room on {node}"
    else:
        reason = f"it is nominated for {node}"
    rows = (Row(Label.UNSURE, f"whether it then fits {node} was not checked"),)
    yield ShownState(
        reason, rows, StateKind.NOMINATED, Origin.of(pod, unknown.NOMINATED), node=node
    )


def find_gate(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if a scheduling gate holds the pod."""
    condition = evidence.pod.condition("PodScheduled")
    if condition is not None and condition.reason == "SchedulingGated":
        origin = Origin.of(evidence.pod, unknown.CONDITIONS)
        yield ShownState("a scheduling gate holds it", (), StateKind.GATED, origin)


def find_untried_pod(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if no scheduler has tried the pod."""
    pod = evidence.pod
    if pod.spec.node_name or pod.status.conditions:
        return
    # The pod must come from a text, and that text must be one that would show its conditions.
    unknown_fields = evidence.snapshot.unknown_fields_of(pod)
    if not unknown_fields or unknown.CONDITIONS in unknown_fields:
        return
    rows = (
        Row(Label.FOUND, "neither the condition PodScheduled nor an event, which a try leaves"),
    )
    yield ShownState(
        "no scheduler has tried it", rows, StateKind.UNTRIED, Origin.of(pod, unknown.CONDITIONS)
    )


def find_unready_nodes(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if the pod's own node is not Ready, or nodes that it may be waiting for."""
    nodes = evidence.cluster.nodes
    recorded = evidence.recorded_message
    own_node = evidence.pod.spec.node_name
    names = [own_node] if own_node else list(nodes)
    unready = [
        name for name in names if node_readiness(name, evidence.snapshot) in ("False", "Unknown")
    ]
    if not unready or not (own_node or _may_be_about_readiness(recorded)):
        return

    first = nodes[unready[0]].node
    origin = Origin.of(first, "status.conditions[Ready]")
    ready = next(condition for condition in first.status.conditions if condition.type == "Ready")
    rows: tuple[Row, ...] = ()
    if ready.message:
        report = ReportedMessage.of_condition(first, ready)
        text = f"{first.name} has {report.reason}{report.quote_suffix}"
        rows = (Row(Label.REPORTED, text, source=origin),)

    clause = f"{noun_and_names('node', unready)} {inflect(len(unready), 'is', 'are')} not Ready"
    make_state = partial(ShownState, kind=StateKind.NODE_NOT_READY, node=first.name)
    if own_node:
        yield make_state(f"its {clause}", rows, origin=origin)
    elif recorded is not None and len(unready) >= recorded.node_count:
        yield make_state(clause, rows, origin=origin)
    elif recorded is None and len(unready) == len(nodes):
        yield make_state(f"{clause}, and the input has no other", rows, origin=origin)
    else:
        # There are other nodes, so this is only a part of the cause, and not the headline.
        yield make_state("", (Row(Label.NODES, clause, source=origin), *rows))


def _may_be_about_readiness(recorded: RecordedMessage | None) -> bool:
    """Return whether the scheduler's message leaves room for unready nodes as a reason."""
    if recorded is None or not recorded.reasons:
        return True
    for reason in recorded.reasons:
        # Some versions of the scheduler do not say which taints the nodes have.
        has_unnamed_taint = re.search(r"taint\(s\)|had taints", reason.text)
        if has_unnamed_taint or re.search("not.ready|unreachable", reason.text):
            return True
    return False


def find_cordoned_nodes(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if all nodes are cordoned, and no message of a scheduler names a cause."""
    pod = evidence.pod
    nodes = [view.node for view in evidence.cluster.nodes.values()]
    recorded = evidence.recorded_message
    if pod.spec.node_name or (recorded is not None and recorded.reasons):
        return
    if not nodes or not all(node.spec.unschedulable for node in nodes):
        return
    # The pods of a DaemonSet tolerate a cordon, even if the input does not show that.
    is_kept_off = untolerated_taints((UNSCHEDULABLE,), pod.spec.tolerations)
    if is_one_per_node(pod) or not is_kept_off:
        return
    names = noun_and_names("node", [node.name for node in nodes])
    yield ShownState(
        f"{names} {inflect(len(nodes), 'is', 'are')} cordoned, and the input has no other",
        (),
        StateKind.NODES_CORDONED,
        Origin.of(nodes[0], "spec.unschedulable"),
        node=nodes[0].name,
    )


def find_tainted_selected_nodes(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if each node that meets the pod's nodeSelector has an untolerated taint."""
    pod = evidence.pod
    recorded = evidence.recorded_message
    selector = pod.spec.node_selector
    if pod.spec.node_name or recorded is None or not selector:
        return
    selected = evidence.target_pools.node_access.selected
    nodes = [view.node for view in evidence.cluster.nodes.values() if view.name in selected]
    taints_per_node = [untolerated_taints(node.spec.taints, pod.spec.tolerations) for node in nodes]
    if not nodes or not all(taints_per_node):
        return
    # With a reason such as "Insufficient cpu", the pod has passed the taints of some other node.
    # Such a reason has the rank MEANT_FOR_POD. The counts 0 and 1 make only its text matter.
    if any(rank_of(reason.text, nodes=0, total=1) == MEANT_FOR_POD for reason in recorded.reasons):
        return

    name = nodes[0].name
    taints = taints_per_node[0]
    key = taints[0].key
    # If the input does not show the pod's tolerations, only the scheduler can confirm the taint.
    are_tolerations_unknown = unknown.TOLERATIONS in evidence.snapshot.unknown_fields_of(pod)
    if are_tolerations_unknown and key not in recorded.text:
        return
    obstacle = "is cordoned" if key == UNSCHEDULABLE.key else f"has the taint {key}"
    labels = join_few_names([f"{label}={value}" for label, value in selector.items()])
    yield ShownState(
        f"node {name} meets its nodeSelector, but {obstacle}",
        (Row(Label.NEEDS, f"a node with {labels}"),),
        StateKind.NODE_TAINTED,
        Origin.of(nodes[0], unknown.TAINTS),
        node=name,
        name=key,
    )
