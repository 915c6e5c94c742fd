"""Matching of a pod's nodeSelector, node affinity and tolerations against nodes.

These functions answer "may this pod run on that node?" for the rules that depend only on the node's
name, labels and taints, and not on other pods. The module also names the well-known topology
labels.

Upstream: component-helpers scheduling/corev1/{helpers,nodeaffinity/nodeaffinity}.go,
api/core/v1/toleration.go (v0.35.4).
Differences: the feature-gated toleration operators Lt and Gt are ignored for topology spread and in
rollouts.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, Taint
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, Toleration, TopologySpreadConstraint
from kschedx.model.api.selectors import (
    IN,
    NodeSelectorTerm,
    NodeTerm,
    matches_any_term,
    parse_node_terms,
)
from kschedx.model.cluster.views.node_view import NodeView

HOSTNAME: Final = "kubernetes.io/hostname"
ZONE: Final = "topology.kubernetes.io/zone"
REGION: Final = "topology.kubernetes.io/region"
BETA_ZONE: Final = "failure-domain.beta.kubernetes.io/zone"
BETA_REGION: Final = "failure-domain.beta.kubernetes.io/region"
REPLACEMENT_LABELS: Final = frozendict() | {BETA_ZONE: ZONE, BETA_REGION: REGION}
"""The deprecated topology labels, each with the label that replaces it."""
ZONE_SEPARATOR: Final = "__"
"""Separator between zone names in the zone label of a volume that spans several zones."""


class RequiredNodeAffinity(Record):
    """A pod's nodeSelector and required node affinity, parsed once."""

    labels: tuple[tuple[str, str], ...] = ()
    """The labels in the pod's nodeSelector. A node must have all of them."""
    terms: tuple[NodeTerm, ...] | None = None
    """The required node affinity terms, one of which must match. None if the pod has none."""

    @classmethod
    def of(cls, pod: Pod) -> Self:
        required = pod.spec.required_node_affinity
        return cls(
            tuple(pod.spec.node_selector.items()),
            None if required is None else parse_node_terms(required),
        )

    @property
    def label_keys(self) -> frozenset[str] | None:
        """The keys of the node labels that these rules read.

        Nodes with equal values for these labels all match, or all do not. The result is None if a
        term has `matchFields`, because the node's name then matters too.
        """
        terms = [parsed.term for parsed in self.terms or ()]
        if any(term.match_fields for term in terms):
            return None
        selector_keys = (key for key, _ in self.labels)
        affinity_keys = (rule.key for term in terms for rule in term.match_expressions)
        return frozenset((*selector_keys, *affinity_keys))

    @property
    def names_nodes(self) -> bool:
        """Whether these rules admit only nodes that they list by name or by hostname."""
        if any(key == HOSTNAME for key, _ in self.labels):
            return True
        return bool(self.terms) and all(_lists_nodes(parsed.term) for parsed in self.terms or ())

    def matches(self, node: NodeView) -> bool:
        labels = node.labels
        for key, value in self.labels:
            if labels.get(key) != value:
                return False
        return self.terms is None or matches_any_term(self.terms, node.name, labels)


HARD_EFFECTS: Final = (NO_SCHEDULE, NO_EXECUTE)
"""The taint effects that keep a pod off a node. PreferNoSchedule only lowers a node's score."""
COMPARISON_GATE: Final = "TaintTolerationComparisonOperators"
"""The feature gate that enables the toleration operators Lt and Gt."""
_INTEGER: Final = lazy_compile(r"0|-?[1-9][0-9]*", re.ASCII)


def _lists_nodes(term: NodeSelectorTerm) -> bool:
    # The only field that `matchFields` accepts is the node's name.
    by_hostname = (rule for rule in term.match_expressions if rule.key == HOSTNAME)
    return any(rule.operator == IN for rule in (*term.match_fields, *by_hostname))


def tolerates(toleration: Toleration, taint: Taint, *, comparing: bool = False) -> bool:
    """Return whether the toleration matches the taint. Upstream: Toleration.ToleratesTaint.

    Set `comparing` if the feature gate TaintTolerationComparisonOperators is on.
    """
    # An empty effect or key matches every taint, and an empty operator means Equal.
    if toleration.effect and toleration.effect != taint.effect:
        return False
    if toleration.key and toleration.key != taint.key:
        return False
    if toleration.operator in ("", "Equal"):
        return toleration.value == taint.value
    if comparing and toleration.operator in ("Lt", "Gt"):
        bound = _parse_strict_integer(toleration.value)
        value = _parse_strict_integer(taint.value)
        if bound is None or value is None:
            return False
        return value < bound if toleration.operator == "Lt" else value > bound
    return toleration.operator == "Exists"


def _parse_strict_integer(text: str) -> int | None:
    """Parse a 64-bit integer without a plus sign or leading zeros, or return None."""
    return parse_integer(text) if _INTEGER.fullmatch(text) else None


def is_tolerated(
    taint: Taint, tolerations: Sequence[Toleration], *, comparing: bool = False
) -> bool:
    """Return whether any of the tolerations covers the taint."""
    return any(tolerates(toleration, taint, comparing=comparing) for toleration in tolerations)


def untolerated_taints(
    taints: Iterable[Taint],
    tolerations: Sequence[Toleration],
    effects: Sequence[str] = HARD_EFFECTS,
    *,
    comparing: bool = False,
) -> list[Taint]:
    """Return the taints with one of these effects that are not tolerated, in their order."""
    return [
        taint
        for taint in taints
        if taint.effect in effects and not is_tolerated(taint, tolerations, comparing=comparing)
    ]


def is_zone_label(key: str) -> bool:
    """Return whether the label `key` holds a zone, also under a storage driver's own prefix."""
    return key.endswith(("/zone", "/k8s-zone"))


def is_hard_spread(constraint: TopologySpreadConstraint) -> bool:
    """Return whether a topology spread constraint rejects nodes (DoNotSchedule)."""
    return constraint.when_unsatisfiable == "DoNotSchedule"
