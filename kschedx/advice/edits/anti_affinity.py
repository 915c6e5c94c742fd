"""The edits that let pods with an anti-affinity share a node or a zone."""

from typing import ClassVar, Self

from kschedx.advice.edits.edit import Wording
from kschedx.advice.edits.placement import POD_ANTI_AFFINITY, AffinityEdit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelectorRequirement
from kschedx.model.api.pod import Affinity, PodAffinityTerm, PodTemplate, WeightedPodAffinityTerm
from kschedx.model.api.selectors import may_match
from kschedx.model.cluster.names import topology_word


class PreferAntiAffinity(AffinityEdit):
    """An edit that turns a required anti-affinity into a preferred one."""

    code: ClassVar[str] = "prefer-anti-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    needs_diff: ClassVar[bool] = True
    topology_key: str

    @classmethod
    def for_all(cls, template: PodTemplate) -> tuple[Self, ...]:
        """Return the edits for the terms that keep the template's own pods apart."""
        apart = template.spec.affinity and template.spec.affinity.pod_anti_affinity
        terms = apart.required if apart else ()
        own = (t for t in terms if may_match(t.label_selector, template.metadata.labels))
        return tuple(map(cls, dict.fromkeys(term.topology_key for term in own)))

    @property
    def rule(self) -> tuple[str, ...]:
        return (POD_ANTI_AFFINITY, self.topology_key)

    @property
    def message(self) -> str:
        return f"make the anti-affinity by {self.topology_key} preferred instead of required"

    def describe(self, wording: Wording) -> str:
        return f"make the anti-affinity of {wording.workload} preferred"

    @property
    def drawback(self) -> str:
        return f"replicas may share a {topology_word(self.topology_key)}, and fail together"

    def loosen(self, affinity: Affinity) -> Affinity:
        if (apart := affinity.pod_anti_affinity) is None:
            return affinity
        moved = [term for term in apart.required if term.topology_key == self.topology_key]
        required = tuple(term for term in apart.required if term not in moved)
        preferred = *apart.preferred, *(WeightedPodAffinityTerm(100, term) for term in moved)
        return replace(
            affinity, pod_anti_affinity=replace(apart, required=required, preferred=preferred)
        )


class NarrowAntiAffinity(AffinityEdit):
    """An edit that takes another workload out of a required anti-affinity."""

    code: ClassVar[str] = "narrow-anti-affinity"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    proviso: ClassVar[str] = "if they may run side by side"

    workload: str
    labels: tuple[tuple[str, str], ...]
    """The labels of its pods."""
    key: str
    """The one of them that tells its pods from those that have the rule."""

    @property
    def message(self) -> str:
        return f"narrow the selector of its anti-affinity to leave out {self.workload}"

    def loosen(self, affinity: Affinity) -> Affinity:
        if (apart := affinity.pod_anti_affinity) is None:
            return affinity
        required = tuple(map(self._narrow, apart.required))
        return replace(affinity, pod_anti_affinity=replace(apart, required=required))

    def _narrow(self, term: PodAffinityTerm) -> PodAffinityTerm:
        selector = term.label_selector
        labels = dict(self.labels)
        if selector is None or not may_match(selector, labels):
            return term
        rule = LabelSelectorRequirement(self.key, "NotIn", (labels[self.key],))
        narrower = replace(selector, match_expressions=(*selector.match_expressions, rule))
        return replace(term, label_selector=narrower)
