"""What the diagnoses about nodes share: why a node is unavailable, and words for verdicts."""

import enum
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_all_nodes, inflect, join_few_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.storage.claims import VolumeLocation, place_row
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.rejections.blockers import is_cordon
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, only_nodes, stage_of
from kschedx.diagnosis.explain.rejections.node_rows import named_or_counted, node_rows
from kschedx.diagnosis.explain.resources.rows import use_rows
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Row
from kschedx.model.api.node import NO_NETWORK_PLUGIN, Node, NodeCondition
from kschedx.model.ecosystem.taints import LEAVING, NOT_READY, TROUBLES, is_startup_taint
from kschedx.replay.engine.causes.claims import VolumeOutOfReach
from kschedx.replay.engine.causes.placement import UntoleratedTaint


def all_left(evidence: Evidence) -> str:
    """Describe the pod's usable nodes, as in "all 3 nodes" or "both nodes that it may use"."""
    nodes = evidence.funnel.remaining_nodes
    name = f", {nodes[0]}," if len(nodes) == 1 else ""
    return f"{format_all_nodes(len(nodes))}{evidence.node_scope_text}{name}"


def clause_on(nodes: Sequence[str], words: str, evidence: Evidence) -> str:
    """Return what is wrong with some nodes, such as "n1 is cordoned, and no other node has room".

    The other nodes are not counted here. The Nodes rows do that.
    """
    funnel = evidence.funnel
    usable = {*funnel.remaining_nodes, *funnel.unavailable}
    others = only_nodes(funnel.groups, usable.difference(nodes))
    if not others:
        return f"{all_left(evidence)} {words}"
    is_full = all(group.stage is FunnelStage.CAPACITY for group in others)
    rest = f"no other node{evidence.node_scope_text} {'has room' if is_full else 'can take it'}"
    return f"{named_or_counted(nodes, evidence)} {words}, and {rest}"


_SOLVES_ITSELF: Final = (Situation.PREEMPTION_WILL_HELP, Situation.WAITING_FOR_TERMINATING)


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
    left = evidence.left
    nodes = [node for group in left if group.stage is FunnelStage.STATE for node in group.nodes]
    if all(group.stage is FunnelStage.STATE for group in left):
        return nodes
    return [] if evidence.situation in _SOLVES_ITSELF else nodes


def nodes_in(state: State, evidence: Evidence) -> tuple[str, ...]:
    """Return the nodes that keep the pod waiting by being in this state, such as CORDONED."""
    return tuple(n for n in unavailable_nodes(evidence) if _state_of(n, evidence) is state)


def taint_keys(name: str, evidence: Evidence) -> list[str]:
    """Return the keys of the node's taints that the pod does not tolerate."""
    return [c.key for c in evidence.causes.by_node[name] if isinstance(c, UntoleratedTaint)]


def _state_of(name: str, evidence: Evidence) -> State | None:
    """Return the main reason why the node is unavailable."""
    keys = taint_keys(name, evidence)
    troubles = TROUBLES.keys() & keys
    if not LEAVING.keys().isdisjoint(keys):
        return State.LEAVING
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
    return next((each for each in node.status.conditions if each.type == kind), None)


def node_age(nodes: Sequence[str], evidence: Evidence) -> int | None:
    """Return the seconds since the newest of the nodes joined; None if that is unknown."""
    created = [evidence.cluster.nodes[name].node.metadata.creation_timestamp for name in nodes]
    return evidence.seconds_since(max(filter(None, created), default=None))


class NodeStateDiagnosis(Diagnosis):
    """Base class of the diagnoses about temporarily unavailable nodes, such as cordoned ones."""

    nodes: tuple[str, ...]

    @property
    def names(self) -> str:
        """The names of the nodes as a short text, such as "n1 and n2"."""
        return join_few_names(self.nodes)

    def agree(self, singular: str, plural: str) -> str:
        """Return `singular` if the diagnosis is about one node, and otherwise `plural`."""
        return inflect(len(self.nodes), singular, plural)

    def node_state(self, evidence: Evidence) -> str:
        """Return what the nodes are, such as "cordoned"."""
        raise NotImplementedError

    def state_rows(self, evidence: Evidence) -> Iterable[Row]:
        """Yield what shows that the nodes are in this state."""
        return ()

    def recovery(self, evidence: Evidence) -> str:
        """Return what ends the state, such as "n1 is uncordoned"; empty if it does not pass."""
        return ""

    def reason(self, evidence: Evidence) -> str:
        words = f"{self.agree('is', 'are')} {self.node_state(evidence)}"
        return clause_on(self.nodes, words, evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if cause := next(iter(evidence.causes.all(VolumeOutOfReach)), None):
            yield place_row(VolumeLocation.of(cause, evidence.snapshot), cause.claim, evidence)
        yield from self.state_rows(evidence)
        yield from node_rows(evidence, covered=self.nodes)
        yield from use_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        found = super().outlook(evidence)
        event = self.recovery(evidence)
        is_enough = any(
            node in evidence.what_if.recoverable
            or max(map(stage_of, evidence.causes.by_node[node])) is FunnelStage.STATE
            for node in self.nodes
        )
        return waiting_outlook(event) if found == STAYS and event and is_enough else found

    @property
    def any_node(self) -> str:
        """The subject of an event on any of the nodes: "n1 or n2", or "one of the 5 nodes"."""
        if self.nodes[2:]:
            return f"one of the {len(self.nodes)} nodes"
        return join_few_names(self.nodes, "or")
