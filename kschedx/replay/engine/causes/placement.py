"""Causes that restrict the nodes on which a pod may run: node names, labels and taints.

Each class is one reason why the scheduler rejects a node for a pod, whatever else runs there.
`sentence` words the reason in full, `short_label` labels it in a table of nodes, and `detail`
is shown below that label. `Cause` in cause.py documents these methods.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

from kschedx.model.api.node import Taint
from kschedx.model.api.selectors import NodeSelectorRequirement, show_requirement
from kschedx.replay.engine.causes.cause import Cause


class UntoleratedTaint(Cause):
    """The node has a NoSchedule or NoExecute taint that the pod does not tolerate."""

    code = "untolerated-taint"
    has_detail = False
    key: str
    value: str
    effect: str
    reported: tuple[str, str]
    """The key and value of the first taint on the node that the pod does not tolerate.

    In Kubernetes 1.33 and older, the scheduler's message names only this taint.
    """

    def sentence(self) -> str:
        return f"does not tolerate taint {Taint(self.key, self.value, self.effect)}"

    def short_label(self) -> str:
        return f"untolerated taint {Taint(self.key, self.value, self.effect)}"

    def generic_label(self) -> str:
        return f"untolerated taint {Taint(self.key, '...', self.effect)}"


class NodeCordoned(Cause):
    """The node is cordoned: its spec.unschedulable is set."""

    code = "node-cordoned"
    fixed_sentence = "the node is cordoned"
    has_detail = False

    def short_label(self) -> str:
        return "cordoned"


class OtherNodeNamed(Cause):
    """The pod's spec.nodeName names a different node."""

    code = "other-node-named"
    fixed_sentence = "requires node/{node_name} (spec.nodeName)"
    node_name: str

    def short_label(self) -> str:
        return f"requires node/{self.node_name}"


class FeatureNotDeclared(Cause):
    """The pod needs kubelet features that the node does not declare in its status."""

    code = "feature-not-declared"
    features: tuple[str, ...]

    def sentence(self) -> str:
        return f"needs {', '.join(self.features)}, which the node's kubelet does not declare"

    def short_label(self) -> str:
        return f"feature {', '.join(self.features)} not declared"


class FailedRequirement(NamedTuple):
    """One node selector requirement that a node does not meet."""

    key: str
    operator: str
    values: tuple[str, ...]
    found: str | None
    """The node's value for the label; None if the node lacks the label."""

    def describe_requirement(self) -> str:
        return show_requirement(NodeSelectorRequirement(self.key, self.operator, self.values))

    def describe_node_label(self) -> str:
        return f"no label {self.key}" if self.found is None else f"{self.key}={self.found}"


@lru_cache(maxsize=1024)  # most nodes fail the same requirements
def _describe_requirements(failed: tuple[FailedRequirement, ...]) -> str:
    if not failed:
        return "has no valid node affinity term"
    return f"requires {' and '.join(requirement.describe_requirement() for requirement in failed)}"


def _describe_node_labels(failed: Sequence[FailedRequirement]) -> str:
    labels = ", ".join(dict.fromkeys(requirement.describe_node_label() for requirement in failed))
    return f"node has {labels}" if labels else ""


def _describe_mismatch(failed: tuple[FailedRequirement, ...], alternatives: int) -> str:
    """Say what the pod requires and what the node has. `alternatives` is the number of terms."""
    if not failed:
        return f"{_describe_requirements(failed)}, so no node can match"
    closest = f" (closest of {alternatives} terms)" if alternatives > 1 else ""
    return f"{_describe_requirements(failed)}{closest}, {_describe_node_labels(failed)}"


class NodeAffinityMismatch(Cause):
    """The node does not match the pod's nodeSelector or required node affinity."""

    code = "node-affinity-mismatch"
    failed: tuple[FailedRequirement, ...]
    """The `nodeSelector` and node affinity requirements that the node does not meet.

    If the node affinity has several terms, only the term that comes closest to matching is
    considered.
    """
    alternatives: int = 0
    """The number of node affinity terms; a node has to match one of them."""

    def sentence(self) -> str:
        return _describe_mismatch(self.failed, self.alternatives)

    def short_label(self) -> str:
        return _describe_requirements(self.failed)

    def detail(self) -> str:
        return _describe_node_labels(self.failed)


class EnforcedAffinityMismatch(Cause):
    """The node does not match the addedAffinity in the scheduler's configuration."""

    code = "enforced-affinity-mismatch"
    failed: tuple[FailedRequirement, ...]
    """The requirements that the node does not meet, in the term that comes closest to matching."""
    alternatives: int = 0
    """The number of terms in the addedAffinity; a node has to match one of them."""

    def sentence(self) -> str:
        return f"the scheduler's addedAffinity {_describe_mismatch(self.failed, self.alternatives)}"

    def short_label(self) -> str:
        return f"the scheduler's addedAffinity {_describe_requirements(self.failed)}"

    def detail(self) -> str:
        return _describe_node_labels(self.failed)


class AffinityTermsConflict(Cause):
    """No node can match the pod's node affinity.

    Each of its terms requires the node to have two different names at once.
    """

    code = "affinity-terms-conflict"
    fixed_sentence = "node affinity requires several nodes by name at the same time"


class ExcludedByPreFilter(Cause):
    """PreFilter plugins limit the pod to a set of nodes that does not include this node."""

    code = "narrowed-out"
    has_detail = False
    plugins: tuple[str, ...]
    simultaneously: bool = False
    """Whether the PreFilter plugins contradict each other, so that no node remains.

    For example, one plugin allows only node a, and another allows only node b.
    """

    def sentence(self) -> str:
        return f"excluded by {' and '.join(self.plugins)} before the scheduler checks any node"

    def short_label(self) -> str:
        return f"excluded by {' and '.join(self.plugins)}"
