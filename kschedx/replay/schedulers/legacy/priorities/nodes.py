"""The priorities of kube-scheduler 1.11 that read a node's images, labels, annotations or taints.

A "priority" scores the nodes that a pod fits, from 0 to 10. In each class, `prepare_score` runs
once for the pod, and `score` receives its result as `state`. Where the scores are relative to the
other nodes, `normalize` then scales them to that range.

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
from kschedx.model.api.node import PREFER_NO_SCHEDULE, normalize_image_name, shorten_image_digest
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Toleration
from kschedx.model.api.selectors import (
    GREATER_THAN,
    LESS_THAN,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    NodeTerm,
)
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.plugin import CycleError, default_normalize
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction


class Equal(PriorityFunction):
    """The priority that gives every node the same score."""

    name: ClassVar[str] = "EqualPriority"

    def score(self, state: Any, node: NodeView) -> int:
        return 1


# Upstream's bounds. Below the first, images score nothing. From the second on, they score 10.
_MIN_IMAGE_BYTES: Final = 23 * 1024 * 1024
_MAX_IMAGE_BYTES: Final = 1000 * 1024 * 1024


class ImageLocality(PriorityFunction):
    """The priority that prefers nodes which already have the pod's images."""

    name: ClassVar[str] = "ImageLocalityPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[str]:
        return [normalize_image_name(container.image) for container in pod.pod.spec.containers]

    def score(self, state: Sequence[str], node: NodeView) -> int:
        sizes = {
            name: image.size_bytes for image in node.node.status.images for name in image.names
        }
        # A large snapshot may list an image under a name with a shortened digest.
        bytes_on_node = sum(
            sizes.get(name, sizes.get(shorten_image_digest(name), 0)) for name in state
        )
        if bytes_on_node < _MIN_IMAGE_BYTES:
            return 0
        if bytes_on_node >= _MAX_IMAGE_BYTES:
            return MAX_PRIORITY
        scored_range = _MAX_IMAGE_BYTES - _MIN_IMAGE_BYTES
        return MAX_PRIORITY * (bytes_on_node - _MIN_IMAGE_BYTES) // scored_range + 1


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
        affinity = pod.pod.spec.node_affinity
        if affinity is None:
            return []
        terms = []
        for preferred in affinity.preferred:
            expressions = preferred.preference.match_expressions
            if not preferred.weight or not expressions:
                continue  # such a term adds nothing to any node's score
            term = NodeTerm(NodeSelectorTerm(match_expressions=expressions))
            if not term.valid:
                raise CycleError(_describe_invalid_term(expressions))
            terms.append((preferred.weight, term))
        return terms

    def score(self, state: WeightedTerms, node: NodeView) -> int:
        return sum(weight for weight, term in state if term.matches(node.name, node.labels))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False, highest=MAX_PRIORITY)


def _describe_invalid_term(expressions: Sequence[NodeSelectorRequirement]) -> str:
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
    """True to prefer the nodes that have the label, and False to prefer those that lack it."""

    def score(self, state: Any, node: NodeView) -> int:
        return MAX_PRIORITY if (self.label in node.labels) is self.presence else 0


PREFER_AVOID_PODS_ANNOTATION: Final = "scheduler.alpha.kubernetes.io/preferAvoidPods"
OwnerSignature = tuple[str, str] | tuple[()]
"""The kind and UID of the pod's ReplicaSet or ReplicationController; else empty."""

_AVOIDABLE_OWNER_KINDS: Final = ("ReplicationController", "ReplicaSet")
"""The only kinds of owner for which upstream reads the annotation."""


class NodePreferAvoidPods(PriorityFunction):
    """The priority that avoids nodes whose preferAvoidPods annotation names the pod's owner."""

    name: ClassVar[str] = "NodePreferAvoidPodsPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> OwnerSignature:
        owner = pod.pod.metadata.controller
        if owner is None or owner.kind not in _AVOIDABLE_OWNER_KINDS:
            return ()
        return (owner.kind, owner.uid)

    def score(self, state: OwnerSignature, node: NodeView) -> int:
        annotation = node.node.metadata.annotations.get(PREFER_AVOID_PODS_ANNOTATION)
        if state and annotation and state in _avoided_controllers(annotation):
            return 0
        return MAX_PRIORITY


def _avoided_controllers(annotation: str) -> list[tuple[str, str]]:
    """Return (kind, UID) of each controller in a preferAvoidPods annotation; [] if invalid."""
    try:
        entries: Any = json.loads(annotation)["preferAvoidPods"]
        controllers = [entry["podSignature"]["podController"] for entry in entries]
        return [(controller["kind"], controller["uid"]) for controller in controllers]
    except ValueError, LookupError, TypeError, RecursionError:
        return []


class TaintToleration(PriorityFunction):
    """The priority that prefers nodes with few untolerated PreferNoSchedule taints."""

    name: ClassVar[str] = "TaintTolerationPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[Toleration]:
        return pod.pod.spec.tolerations

    def score(self, state: Sequence[Toleration], node: NodeView) -> int:
        """Count the untolerated taints. `normalize` gives the best score to the lowest count."""
        return len(untolerated_taints(node.node.spec.taints, state, (PREFER_NO_SCHEDULE,)))

    def normalize(self, state: Any, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=True, highest=MAX_PRIORITY)
