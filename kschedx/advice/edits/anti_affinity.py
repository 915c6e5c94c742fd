"""Edits that loosen a required pod anti-affinity, so that pods may share a node or a zone.

A typical case is a Deployment with four replicas that must not share a node, in a cluster of three
nodes.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from typing import ClassVar, Self

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.placement import POD_ANTI_AFFINITY, AffinityEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelectorRequirement
from kschedx.model.api.pod import Affinity, PodAffinityTerm, PodTemplate, WeightedPodAffinityTerm
from kschedx.model.api.selectors import may_match
from kschedx.model.cluster.wording.names import topology_word


class PreferAntiAffinity(AffinityEdit):
    """An edit that turns a required anti-affinity into a preferred one."""

    code: ClassVar[str] = "prefer-anti-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    needs_diff: ClassVar[bool] = True
    topology_key: str

    @classmethod
    def for_each_topology_key(cls, template: PodTemplate) -> tuple[Self, ...]:
        """Return one edit for each topology key by which the template's own pods are kept apart."""
        anti_affinity = template.spec.affinity and template.spec.affinity.pod_anti_affinity
        if not anti_affinity:
            return ()
        topology_keys = (
            term.topology_key
            for term in anti_affinity.required
            if may_match(term.label_selector, template.metadata.labels)
        )
        return tuple(map(cls, dict.fromkeys(topology_keys)))

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_ANTI_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        return f"make the anti-affinity by {self.topology_key} preferred instead of required"

    def describe(self, scope: FixScope) -> str:
        return f"make the anti-affinity of {scope.workload_text} preferred"

    @property
    def drawback(self) -> str:
        return f"replicas may share a {topology_word(self.topology_key)}, and fail together"

    def loosen(self, affinity: Affinity) -> Affinity:
        if (anti_affinity := affinity.pod_anti_affinity) is None:
            return affinity
        moved = [term for term in anti_affinity.required if term.topology_key == self.topology_key]
        required = tuple(term for term in anti_affinity.required if term not in moved)
        # 100 is the highest weight that the API allows.
        preferred = (
            *anti_affinity.preferred,
            *(WeightedPodAffinityTerm(100, term) for term in moved),
        )
        return replace(
            affinity,
            pod_anti_affinity=replace(anti_affinity, required=required, preferred=preferred),
        )


class NarrowAntiAffinity(AffinityEdit):
    """An edit that narrows a required anti-affinity, so that it stops matching another workload."""

    code: ClassVar[str] = "narrow-anti-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    proviso: ClassVar[str] = "if they may run side by side"

    workload: str
    """The other workload, as the message names it."""
    labels: tuple[tuple[str, str], ...]
    """The labels of the other workload's pods."""
    key: str
    """The key of a label in `labels` that tells those pods from the pods with the anti-affinity."""

    @property
    def message(self) -> str:
        return f"narrow the selector of its anti-affinity to leave out {self.workload}"

    def loosen(self, affinity: Affinity) -> Affinity:
        if (anti_affinity := affinity.pod_anti_affinity) is None:
            return affinity
        required = tuple(map(self._narrow, anti_affinity.required))
        return replace(affinity, pod_anti_affinity=replace(anti_affinity, required=required))

    def _narrow(self, term: PodAffinityTerm) -> PodAffinityTerm:
        selector = term.label_selector
        labels = dict(self.labels)
        if selector is None or not may_match(selector, labels):
            return term
        rule = LabelSelectorRequirement(self.key, "NotIn", (labels[self.key],))
        narrower = replace(selector, match_expressions=(*selector.match_expressions, rule))
        return replace(term, label_selector=narrower)
