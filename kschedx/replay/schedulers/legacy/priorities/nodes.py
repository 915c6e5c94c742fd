"""The priorities that score a node by its images, labels, annotations and taints.

Upstream: pkg/scheduler/algorithm/priorities (v1.11.10), image_locality.go, node_affinity.go,
node_label.go, node_prefer_avoid_pods.go, taint_toleration.go; core/generic_scheduler.go,
EqualPriorityMap, which is used if a policy names no priority.
Differences: a term of node affinity that the API server would reject gets a generic error message.
A term's `matchFields` are ignored, as they are upstream.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import go_quote, label_value_error
from kschedx.model.api.node import PREFER_NO_SCHEDULE, reported_name, short_name
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Toleration
from kschedx.model.api.selectors import (
    GREATER_THAN,
    LESS_THAN,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    NodeTerm,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.plugin import CycleError, default_normalize
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction


class Equal(PriorityFunction):
    """The priority that gives every node the same score."""

    name: ClassVar[str] = "EqualPriority"

    def score(self, state: Any, node: NodeView) -> int:
        return 1


_MIN_IMAGE_BYTES: Final = 23 * 1024 * 1024
_MAX_IMAGE_BYTES: Final = 1000 * 1024 * 1024


class ImageLocality(PriorityFunction):
    """The priority that prefers nodes which already have the pod's images."""

    name: ClassVar[str] = "ImageLocalityPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[str]:
        return [reported_name(container.image) for container in pod.pod.spec.containers]

    def score(self, state: Sequence[str], node: NodeView) -> int:
        sizes = {
            name: image.size_bytes for image in node.node.status.images for name in image.names
        }
        there = sum(sizes.get(name, sizes.get(short_name(name), 0)) for name in state)
        if there < _MIN_IMAGE_BYTES:
            return 0
        if there >= _MAX_IMAGE_BYTES:
            return MAX_PRIORITY
        return (
            MAX_PRIORITY * (there - _MIN_IMAGE_BYTES) // (_MAX_IMAGE_BYTES - _MIN_IMAGE_BYTES) + 1
        )


WeightedTerms = Sequence[tuple[int, NodeTerm]]


class NodeAffinity(PriorityFunction):
    """The priority that scores nodes by the pod's preferred node affinity."""

    name: ClassVar[str] = "NodeAffinityPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> WeightedTerms:
        """Return the pod's preferred terms with their weights.

        Raises CycleError for a term that cannot be parsed.
        """
        rules = pod.pod.spec.node_affinity
        terms = []
        for preferred in rules.preferred if rules is not None else ():
            expressions = preferred.preference.match_expressions
            if not preferred.weight or not expressions:
                continue
            term = NodeTerm(NodeSelectorTerm(match_expressions=expressions))
            if not term.valid:
                raise CycleError(_error_in(expressions))
            terms.append((preferred.weight, term))
        return terms

    def score(self, state: WeightedTerms, node: NodeView) -> int:
        return sum(weight for weight, term in state if term.matches(node.name, node.labels))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False, highest=MAX_PRIORITY)


def _error_in(expressions: Sequence[NodeSelectorRequirement]) -> str:
    """Return the error for the first invalid value in a term. Upstream: labels.NewRequirement."""
    for expression in expressions:
        for value in expression.values:
            if expression.operator in (GREATER_THAN, LESS_THAN) and parse_integer(value) is None:
                return "for 'Gt', 'Lt' operators, the value must be an integer"
            if complaint := label_value_error(value, minor=11):
                return f"invalid label value: {go_quote(value)}: {complaint}"
    return "a preferred node affinity term cannot be parsed"


class NodeLabel(Record, PriorityFunction):
    """The priority for a policy's labelPreference, which prefers nodes with or without a label."""

    name: ClassVar[str] = "NodeLabelPriority"
    label: str
    presence: bool

    def score(self, state: Any, node: NodeView) -> int:
        return MAX_PRIORITY if (self.label in node.labels) is self.presence else 0


ANNOTATION: Final = "scheduler.alpha.kubernetes.io/preferAvoidPods"
Signature = tuple[str, str] | tuple[()]
"""The kind and UID of the pod's ReplicaSet or ReplicationController; else empty."""

_KINDS: Final = ("ReplicationController", "ReplicaSet")


class NodePreferAvoidPods(PriorityFunction):
    """The priority that avoids nodes whose preferAvoidPods annotation names the pod's owner."""

    name: ClassVar[str] = "NodePreferAvoidPodsPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Signature:
        owner = pod.pod.metadata.controller
        return (owner.kind, owner.uid) if owner is not None and owner.kind in _KINDS else ()

    def score(self, state: Signature, node: NodeView) -> int:
        written = node.node.metadata.annotations.get(ANNOTATION)
        return 0 if state and written and state in _avoided_controllers(written) else MAX_PRIORITY


def _avoided_controllers(annotation: str) -> list[tuple[str, str]]:
    """Return (kind, UID) of each controller in a preferAvoidPods annotation; [] if invalid."""
    try:
        entries: Any = json.loads(annotation)["preferAvoidPods"]
        controllers = [entry["podSignature"]["podController"] for entry in entries]
        return [(controller["kind"], controller["uid"]) for controller in controllers]
    except (ValueError, LookupError, TypeError, RecursionError):
        return []


class TaintToleration(PriorityFunction):
    """The priority that prefers nodes with few untolerated PreferNoSchedule taints."""

    name: ClassVar[str] = "TaintTolerationPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[Toleration]:
        return pod.pod.spec.tolerations

    def score(self, state: Sequence[Toleration], node: NodeView) -> int:
        return len(untolerated_taints(node.node.spec.taints, state, (PREFER_NO_SCHEDULE,)))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=True, highest=MAX_PRIORITY)
