"""The edit for a pod that selects its node pool by name, and needs a new pool.

A new pool does not help a pod with a nodeSelector such as `cloud.google.com/gke-nodepool: general`.
So a fix that creates a pool also has this edit, which lets the pod select the new one.
"""

from typing import ClassVar

from kschedx.advice.edits.edit import FixScope, PodEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.pod import Affinity, NodeAffinity, Pod
from kschedx.model.api.selectors import IN, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm


class AcceptNewPool(PodEdit):
    """An edit that lets a pod's nodeSelector and node affinity accept a new pool."""

    code: ClassVar[str] = "accept-new-pool"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    key: str
    """The node label that has the name of a pool."""
    name: str
    """The name of the new pool."""
    keeps_old: bool
    """Whether the old pool must stay allowed. A nodeSelector then becomes a node affinity."""

    @property
    def message(self) -> str:
        return f"accept the nodes with {self.key}={self.name}"

    def describe(self, scope: FixScope) -> str:
        return f"let {scope.workload_text} also select the nodes with {self.key}={self.name}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        selector = dict(pod.spec.node_selector)
        affinity = pod.spec.affinity
        if self.key in selector and self.keeps_old:
            # A nodeSelector allows only one value, so it becomes an affinity that can have two.
            rule = NodeSelectorRequirement(self.key, IN, (selector.pop(self.key),))
            affinity = _with_node_requirement(affinity or Affinity(), rule)
        elif self.key in selector:
            selector[self.key] = self.name
        affinity = affinity and affinity.with_accepted_value(self.key, self.name)
        return pod.with_spec(node_selector=selector, affinity=affinity)


def _with_node_requirement(affinity: Affinity, rule: NodeSelectorRequirement) -> Affinity:
    """Add a requirement to every term of the required node affinity, as terms are alternatives."""
    node_affinity = affinity.node_affinity or NodeAffinity()
    required = node_affinity.required
    terms = required.node_selector_terms if required else (NodeSelectorTerm(),)
    terms = tuple(
        replace(term, match_expressions=(*term.match_expressions, rule)) for term in terms
    )
    return replace(affinity, node_affinity=replace(node_affinity, required=NodeSelector(terms)))
