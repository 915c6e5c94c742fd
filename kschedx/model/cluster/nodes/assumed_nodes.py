"""Makes up nodes for a simulation, if there is no cluster or its nodes may not be read.

An assumed node has practically unlimited room, and the labels that its pods ask for. Each distinct
node selection of the pods gets its own group of nodes, called a pool.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from kschedx.model.api.meta import LabelSelector, ObjectMeta, StringMap
from kschedx.model.api.node import Node, NodeStatus
from kschedx.model.api.pod import Affinity, Pod, PodSpec
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.selectors import (
    IN,
    NodeSelectorTerm,
    Requirement,
    SelectorError,
)
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.scheduling.kubelet_features import features_needed_by_any
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE
from kschedx.model.snapshot.snapshot import Snapshot

USUAL_LABELS: Final[Mapping[str, tuple[str, ...]]] = {
    ZONE: ("zone-a", "zone-b", "zone-c"),
    "kubernetes.io/os": ("linux",),
    "kubernetes.io/arch": ("amd64",),
}
"""The node labels that every cluster is assumed to have, with their values."""
_NODE_CAPACITY: Final = {"cpu": "100k", "memory": "1Pi", "ephemeral-storage": "1Pi", "pods": "100k"}
"""The capacity of an assumed node, which is so large that it never runs out."""
_Rule = tuple[str, str, tuple[str, ...]]
"""The key, operator and values of a selector's requirement."""
LabelChoices = Mapping[str, Sequence[str]]
"""For each label key, the values that the label may have. This also describes a pool."""


def shown_node(name: str, snapshot: Snapshot) -> str:
    """Return a node's name for a sentence about a pod: "its node" if the nodes were not read."""
    return "its node" if name and snapshot.has_unread_nodes else name


def pools_selected_by(pods: Iterable[Pod]) -> list[LabelChoices]:
    """Return the distinct sets of node labels that the pods select."""
    pools = (pool for pod in pods for pool in _selected_labels(pod.spec))
    return list({frozenset(pool.items()): pool for pool in pools}.values())


def make_nodes(pods: Sequence[Pod], pools: Sequence[LabelChoices], count: int) -> list[Node]:
    """Return `count` nodes for each pool, with each resource, topology label and feature of `pods`.

    A pool that selects nodes by name gets exactly the named nodes instead.
    """
    capacity: dict[str, Quantity] = {}
    for pod in pods:
        for container in containers_of(pod.spec):
            for resource in (*container.resources.requests, *container.resources.limits):
                capacity[resource] = "1Pi"
    capacity.update(_NODE_CAPACITY)
    # For a topology key such as a rack, every node is a domain of its own.
    other_topology_keys = {key for pod in pods for key in topology_keys(pod.spec)} - set(
        USUAL_LABELS
    )

    features = features_needed_by_any([pod.spec for pod in pods])
    status = NodeStatus(capacity, capacity, declared_features=features)

    nodes: dict[str, Node] = {}
    for pool in pools or [USUAL_LABELS]:
        node_count = len(pool.get(HOSTNAME, ())) or count
        for index in range(node_count):
            # The nodes take turns with the values of a label, such as the zones.
            pool_labels = {key: values[index % len(values)] for key, values in pool.items()}
            name = pool_labels.get(HOSTNAME, f"node-{len(nodes) + 1}")
            labels = dict.fromkeys((HOSTNAME, *sorted(other_topology_keys)), name) | pool_labels
            if name in nodes:
                labels |= nodes[name].labels  # several pools name this node
            nodes[name] = Node(metadata=ObjectMeta(name, labels=labels), status=status)
    return list(nodes.values())


def _selected_labels(spec: PodSpec) -> Iterator[LabelChoices]:
    """Yield the node labels that the pod asks for, once for each term of its node affinity."""
    affinity = (spec.affinity or Affinity()).node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    node_selector = spec.node_selector | ({HOSTNAME: spec.node_name} if spec.node_name else {})
    for term in terms or (NodeSelectorTerm(),):
        rules: list[_Rule] = [(key, IN, (value,)) for key, value in node_selector.items()]
        rules += [
            (requirement.key, requirement.operator, requirement.values)
            for requirement in term.match_expressions
        ]
        # matchFields can only test a node's name, which is also the value of its hostname label.
        rules += [
            (HOSTNAME, requirement.operator, requirement.values)
            for requirement in term.match_fields
        ]
        yield _labels_that_meet(rules, USUAL_LABELS)


def _labels_that_meet(rules: Sequence[_Rule], defaults: LabelChoices) -> LabelChoices:
    """Return labels that meet all `rules`, starting from the labels in `defaults`.

    A key is left out if no value meets its rules. A key that is not in `defaults` is also left out
    if its rules are met without the label, as with NotIn.
    """
    choices = dict(defaults)
    with suppress(SelectorError):  # an invalid selector matches nothing, in any cluster
        for key in dict.fromkeys(key for key, _, _ in rules):
            requirements = [
                Requirement(key, operator, values)
                for rule_key, operator, values in rules
                if rule_key == key
            ]
            default_values = choices.pop(key, ())
            if not default_values and all(requirement.matches({}) for requirement in requirements):
                continue
            if matching_values := _values_that_match(key, requirements, default_values):
                choices[key] = matching_values
    return choices


def _values_that_match(
    key: str, requirements: Sequence[Requirement], default_values: Sequence[str]
) -> tuple[str, ...]:
    """Return values of the label `key` that meet all its requirements; empty if none is found."""
    named_values = sorted({value for requirement in requirements for value in requirement.values})
    # Gt and Lt are met by the number just above or below their bound.
    near_bounds: list[str] = []
    for requirement in requirements:
        if requirement.bound is not None:
            near_bounds += [str(requirement.bound + 1), str(requirement.bound - 1)]

    def matches(value: str) -> bool:
        return all(requirement.matches({key: value}) for requirement in requirements)

    # The last candidate is for Exists, which any value meets.
    for candidates in (default_values, named_values, near_bounds, ["true"]):
        if matching_values := tuple(filter(matches, candidates)):
            return matching_values
    return ()


def topology_keys(spec: PodSpec) -> Iterator[str]:
    """Yield the topology keys of the pod's required (anti-)affinity and spread constraints."""
    affinity = spec.affinity or Affinity()
    for pod_affinity in filter(None, (affinity.pod_affinity, affinity.pod_anti_affinity)):
        yield from (term.topology_key for term in pod_affinity.required)
    yield from (constraint.topology_key for constraint in spec.topology_spread_constraints)


def labels_for(selectors: Sequence[LabelSelector]) -> StringMap:
    """Return labels that all the selectors match, as far as that is possible."""
    rules: list[_Rule] = []
    for selector in selectors:
        rules += [(key, IN, (value,)) for key, value in selector.match_labels.items()]
    for selector in selectors:
        rules += [(e.key, e.operator, e.values) for e in selector.match_expressions]
    return {key: values[0] for key, values in _labels_that_meet(rules, {}).items()}
