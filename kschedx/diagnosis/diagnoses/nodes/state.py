"""The base class and helpers of the diagnoses about temporarily unavailable nodes.

They find the nodes that a Pending pod waits for and the `State` of each, and word headlines such as
"n1 is cordoned, and no other node has room".

`evidence` holds the result of replaying the scheduler for the pod. `evidence.funnel` groups the
nodes by the main cause for which each rejects the pod. Its `remaining_groups` has the nodes that
the pod *may use*, because nothing permanent, such as a label, rules them out. `FunnelStage.STATE`
marks the groups of unavailable nodes.
"""

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_all_nodes, inflect, join_few_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.storage.claims import VolumeLocation, volume_location_row
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.rejections.blockers import is_cordon
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup, only_nodes, stage_of
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes, node_rows
from kschedx.diagnosis.resources.rows import use_rows
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import NO_NETWORK_PLUGIN, Node, NodeCondition
from kschedx.model.ecosystem.taints import LEAVING, NOT_READY, TROUBLES, is_startup_taint
from kschedx.replay.engine.causes.claims import VolumeOutOfReach
from kschedx.replay.engine.causes.placement import UntoleratedTaint
from kschedx.rows.row import Row


def describe_usable_nodes(evidence: Evidence) -> str:
    """Describe all nodes that the pod may use, as in "all 3 nodes" or "the only node, n1,"."""
    nodes = evidence.funnel.remaining_nodes
    name = f", {nodes[0]}," if len(nodes) == 1 else ""
    return f"{format_all_nodes(len(nodes))}{evidence.node_scope_text}{name}"


def _other_usable_groups(nodes: Sequence[str], evidence: Evidence) -> Sequence[RejectionGroup]:
    """Return the groups of the nodes that the pod may use, besides `nodes`."""
    funnel = evidence.funnel
    usable = {*funnel.remaining_nodes, *funnel.ignored_unavailable_nodes}
    return only_nodes(funnel.groups, usable.difference(nodes))


def describe_node_problem(nodes: Sequence[str], problem: str, evidence: Evidence) -> str:
    """Return what is wrong with some nodes, such as "n1 is cordoned, and no other node has room".

    `problem` is the part that follows the nodes, such as "is cordoned". The clause does not say how
    many other nodes there are, because the rows below the headline do.
    """
    other_groups = _other_usable_groups(nodes, evidence)
    if not other_groups:
        return f"{describe_usable_nodes(evidence)} {problem}"
    are_others_full = all(group.stage is FunnelStage.CAPACITY for group in other_groups)
    return (
        f"{name_or_count_nodes(nodes, evidence)} {problem}, "
        f"and no other node{evidence.node_scope_text} "
        f"{'has room' if are_others_full else 'can take it'}"
    )


_SELF_RESOLVING_SITUATIONS: Final = (
    Situation.PREEMPTION_WILL_HELP,
    Situation.WAITING_FOR_TERMINATING,
)
"""The situations in which the pod gets room by waiting, and so needs no unavailable node."""
_MAX_NAMED_NODES: Final = 2


class State(enum.Enum):
    """The reason why a node is temporarily unavailable for pods."""

    LEAVING = enum.auto()
    STARTING = enum.auto()
    NO_NETWORK = enum.auto()
    UNHEALTHY = enum.auto()
    CORDONED = enum.auto()


def unavailable_nodes(evidence: Evidence) -> list[str]:
    """Return the cordoned, unhealthy or otherwise unavailable nodes that the pod is waiting for.

    A node counts if the pod would fit there once the node is available. If every node that the pod
    may use is unavailable, they all count, even those that the pod would not fit.
    """
    usable_groups = evidence.remaining_groups
    nodes = [
        node for group in usable_groups if group.stage is FunnelStage.STATE for node in group.nodes
    ]
    if all(group.stage is FunnelStage.STATE for group in usable_groups):
        return nodes
    return [] if evidence.situation in _SELF_RESOLVING_SITUATIONS else nodes


def nodes_in_state(state: State, evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes that keep the pod waiting by being in this state, such as CORDONED."""
    return tuple(node for node in unavailable_nodes(evidence) if _state_of(node, evidence) is state)


def untolerated_taint_keys(name: str, evidence: Evidence) -> list[str]:
    """Return the keys of the node's taints that the pod does not tolerate."""
    return [
        cause.key for cause in evidence.causes.by_node[name] if isinstance(cause, UntoleratedTaint)
    ]


def _state_of(name: str, evidence: Evidence) -> State | None:
    """Return the main reason why the named node is unavailable; None if it is no known `State`."""
    keys = untolerated_taint_keys(name, evidence)
    # `TROUBLES` has the taints of unhealthy nodes, and `LEAVING` those of nodes being removed.
    troubles = TROUBLES.keys() & keys
    if not LEAVING.keys().isdisjoint(keys):
        return State.LEAVING
    # These two taints are to be expected on a node that is starting or lacks its network plugin.
    if troubles <= {NOT_READY, "node.kubernetes.io/network-unavailable"}:
        if any(map(is_startup_taint, keys)):
            return State.STARTING
        ready = condition_of(evidence.cluster.nodes[name].node, "Ready")
        if troubles and ready is not None and ready.message == NO_NETWORK_PLUGIN:
            return State.NO_NETWORK
    if troubles:
        return State.UNHEALTHY
    return State.CORDONED if any(map(is_cordon, evidence.causes.by_node[name])) else None


def condition_of(node: Node, kind: str) -> NodeCondition | None:
    """Return the node's condition of this type; None if it has none."""
    return next((condition for condition in node.status.conditions if condition.type == kind), None)


def newest_node_age(nodes: Sequence[str], evidence: Evidence) -> int | None:
    """Return the seconds since the newest of the nodes joined; None if that is unknown."""
    created = [evidence.cluster.nodes[name].node.metadata.creation_timestamp for name in nodes]
    return evidence.seconds_since(max(filter(None, created), default=None))


def _takes_pod_once_available(node: str, evidence: Evidence) -> bool:
    """Return whether an unavailable node would take the pod after its recovery."""
    if node in evidence.what_if.recoverable_nodes:
        return True
    # The stages after STATE are further obstacles, such as a lack of capacity.
    return max(map(stage_of, evidence.causes.by_node[node])) is FunnelStage.STATE


class NodeStateDiagnosis(Diagnosis):
    """Base class of the diagnoses about temporarily unavailable nodes, such as cordoned ones."""

    nodes: tuple[str, ...]

    @property
    def node_names_text(self) -> str:
        """The names of the nodes as a short text, such as "n1 and n2"."""
        return join_few_names(self.nodes)

    def singular_or_plural(self, singular: str, plural: str) -> str:
        """Return `singular` if the diagnosis is about one node, and otherwise `plural`."""
        return inflect(len(self.nodes), singular, plural)

    def is_only_counted(self, evidence: Evidence) -> bool:
        """Return whether the reason has words such as "both nodes", and not their names."""
        return len(self.nodes) > 1 and not _other_usable_groups(self.nodes, evidence)

    def node_state(self, evidence: Evidence) -> str:
        """Return the state of the nodes as the words after "is" or "are", such as "cordoned"."""
        raise NotImplementedError

    def state_rows(self, evidence: Evidence) -> Iterable[Row]:
        """Yield the facts that show that the nodes are in this state, such as their taint."""
        return ()

    def recovery(self, evidence: Evidence) -> str:
        """Return the event that ends the state, such as "n1 is uncordoned"; "" if none is due."""
        return ""

    def reason(self, evidence: Evidence) -> str:
        problem = f"{self.singular_or_plural('is', 'are')} {self.node_state(evidence)}"
        return describe_node_problem(self.nodes, problem, evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        # If a volume ties the pod to these nodes, that explains why no other node will do.
        if cause := next(iter(evidence.causes.all(VolumeOutOfReach)), None):
            yield volume_location_row(
                VolumeLocation.of(cause, evidence.snapshot), cause.claim, evidence
            )
        yield from self.state_rows(evidence)
        yield from node_rows(evidence, covered=self.nodes)
        yield from use_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        event = self.recovery(evidence)
        would_recovery_help = any(_takes_pod_once_available(node, evidence) for node in self.nodes)
        # Replace STAYS, "it will not fix itself", if the state may end and the pod then fits.
        if outlook == STAYS and event and would_recovery_help:
            return waiting_outlook(event)
        return outlook

    @property
    def any_node(self) -> str:
        """Words for any one of the nodes, such as "n1 or n2" or "one of the 5 nodes"."""
        if len(self.nodes) > _MAX_NAMED_NODES:
            return f"one of the {len(self.nodes)} nodes"
        return join_few_names(self.nodes, "or")
