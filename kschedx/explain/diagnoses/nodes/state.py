"""What the diagnoses about nodes share: why a node is unavailable, and words for headlines."""

import enum
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.api.node import NO_NETWORK_PLUGIN, Node, NodeCondition
from kschedx.api.words import agree, all_nodes, few_names
from kschedx.ecosystem.taints import LEAVING, NOT_READY, TROUBLES, is_startup_taint
from kschedx.engine.causes.placement import UntoleratedTaint
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.evidence import Evidence
from kschedx.explain.rejections.blockers import is_cordon
from kschedx.explain.rejections.funnel import NodeGroup, Stage, without_nodes
from kschedx.explain.rejections.funnel_rows import node_sentences, phrase
from kschedx.explain.situation import Situation

_MAX_NAMES = 2
"""The maximum number of node names in a headline. For more nodes, it gives their number."""


def named_or_counted(nodes: Sequence[str]) -> str:
    """Return "n1", "n1 and n2", or "5 nodes"."""
    return few_names(nodes) if len(nodes) <= _MAX_NAMES else f"{len(nodes)} nodes"


def all_left(evidence: Evidence) -> str:
    """Describe the pod's usable nodes, as in "all 3 nodes" or "both nodes that it may use"."""
    nodes = evidence.funnel.left_nodes
    name = f", {nodes[0]}," if len(nodes) == 1 else ""
    return f"{all_nodes(len(nodes))}{evidence.scope}{name}"


def other_groups(nodes: Collection[str], evidence: Evidence) -> list[NodeGroup]:
    """Return the nodes that the pod may use, except `nodes`, grouped by why they reject it."""
    return without_nodes(evidence.funnel.left, set(nodes))


def clause_on(groups: Sequence[NodeGroup], evidence: Evidence) -> str:
    """Return one clause on why these nodes reject the pod, such as "3 others are too full"."""
    nodes = [node for group in groups for node in group.nodes]
    subject = nodes[0] if len(nodes) == 1 else f"{len(nodes)} others"
    if len(groups) == 1:
        return f"{subject} {phrase(groups[0], evidence)}"
    full = all(group.stage is Stage.CAPACITY for group in groups)
    return f"{subject} {'are too full' if full else 'cannot take it either'}"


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
    nodes = [node for group in left if group.stage is Stage.STATE for node in group.nodes]
    if all(group.stage is Stage.STATE for group in left):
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
        return few_names(self.nodes)

    def agree(self, singular: str, plural: str) -> str:
        """Return `singular` if the diagnosis is about one node, and otherwise `plural`."""
        return agree(len(self.nodes), singular, plural)

    def node_state(self, evidence: Evidence) -> str:
        """Return what the nodes are, such as "cordoned"."""
        raise NotImplementedError

    def main_clause(self, evidence: Evidence) -> str:
        has_others = other_groups(self.nodes, evidence)
        nodes = named_or_counted(self.nodes) if has_others else all_left(evidence)
        return f"{nodes} {self.agree('is', 'are')} {self.node_state(evidence)}"

    def reason(self, evidence: Evidence) -> str:
        main, rest = self.main_clause(evidence), other_groups(self.nodes, evidence)
        return f"{main}, and {clause_on(rest, evidence)}" if rest else main

    def names_node_cause(self, evidence: Evidence) -> bool:
        return all(group.stage is Stage.STATE for group in evidence.funnel.left)

    def needs_funnel(self, evidence: Evidence) -> bool:
        return bool(evidence.funnel.excluded) or len(other_groups(self.nodes, evidence)) > 1

    def on_other_nodes(self, evidence: Evidence) -> Iterator[str]:
        """Yield a sentence on how little is free on the available nodes, if all are too full."""
        rest = other_groups(self.nodes, evidence)
        if len(rest) == 1 and rest[0].stage is Stage.CAPACITY and rest[0].lacks_amount:
            count = len(rest[0].nodes)
            listed = count > 1 and self.needs_funnel(evidence)
            yield node_sentences(rest[0], evidence, f"The {count} others" if listed else "")[0]
