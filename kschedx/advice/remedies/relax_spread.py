"""Proposes to loosen a topology spread constraint that keeps a pod Pending.

The mildest edits change what the constraint counts: no nodes whose taints the pod does not tolerate
(`nodeTaintsPolicy`), or only the pods of its own revision (`matchLabelKeys`). The others raise
`maxSkew`, or make the constraint a preference. A later step simulates the edits, and offers those
that work as fixes.
"""

from collections.abc import Iterator
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import CountEdit, Edit, FixScope
from kschedx.advice.edits.placement import CountOwnRevision, HonorTaints, SpreadEdit
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.pod import Pod, TopologySpreadConstraint
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import is_hard_spread
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.cluster.workloads.ownership import revision_label_of
from kschedx.replay.engine.causes.neighbours import SkewTooLarge, SpreadLabelMissing
from kschedx.rows.row import Label, Row

_SCHEDULE_ANYWAY: Final = "ScheduleAnyway"


class RaiseMaxSkew(SpreadEdit, CountEdit):
    """An edit that raises the maxSkew of a spread constraint."""

    code: ClassVar[str] = "raise-max-skew"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    before: int
    after: int

    def for_more_pods(self, pods: int) -> Self:
        return replace(self, after=self.after + pods)

    @property
    def message(self) -> str:
        return f"raise maxSkew over {self.topology_key} from {self.before} to {self.after}"

    def describe(self, scope: FixScope) -> str:
        has_several_rules = sum(map(is_hard_spread, scope.pod.spec.topology_spread_constraints)) > 1
        which_rule = f" for each {topology_word(self.topology_key)}" if has_several_rules else ""
        return f"raise maxSkew{which_rule} from {self.before} to {self.after}"

    @property
    def drawback(self) -> str:
        return (
            f"one {topology_word(self.topology_key)} may have {self.after} pods more than another"
        )

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        yield Row(Label.NOTE, "with more replicas, pods can be Pending again")

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        return replace(constraint, max_skew=max(constraint.max_skew, self.after))


class SpreadIfPossible(SpreadEdit):
    """An edit that changes a spread constraint from DoNotSchedule to ScheduleAnyway."""

    code: ClassVar[str] = "spread-if-possible"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    removes_placement_rule: ClassVar[bool] = True

    @property
    def message(self) -> str:
        return f"set whenUnsatisfiable: {_SCHEDULE_ANYWAY} in the spread over {self.topology_key}"

    def describe(self, scope: FixScope) -> str:
        return f"make the spread rule a preference ({_SCHEDULE_ANYWAY})"

    @property
    def drawback(self) -> str:
        return f"the pods may share one {topology_word(self.topology_key)}, and fail together"

    def apply_to_constraint(self, constraint: TopologySpreadConstraint) -> TopologySpreadConstraint:
        # The API server allows minDomains only with DoNotSchedule.
        return replace(constraint, when_unsatisfiable=_SCHEDULE_ANYWAY, min_domains=None)

    def apply_to_pod(self, pod: Pod) -> Pod:
        constraints = pod.spec.topology_spread_constraints
        has_preference = any(
            constraint.topology_key == self.topology_key and not is_hard_spread(constraint)
            for constraint in constraints
        )
        # The API server rejects two constraints with the same topologyKey and whenUnsatisfiable.
        # So if the pod has the preference already, the required constraint is only removed.
        if has_preference:
            kept = tuple(constraint for constraint in constraints if not self._concerns(constraint))
            return pod.with_spec(topology_spread_constraints=kept)
        return SpreadEdit.apply_to_pod(self, pod)


def _edits_for_skew(cause: SkewTooLarge, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    yield HonorTaints(cause.topology_key)
    if label := revision_label_of(rejected.pod.pod):
        yield CountOwnRevision(cause.topology_key, label)
    yield RaiseMaxSkew(cause.topology_key, cause.max_skew, cause.skew)


def _edits_for_missing_label(cause: SpreadLabelMissing, _: PodAndRejectingNode) -> Iterator[Edit]:
    yield SpreadIfPossible(cause.topology_key)


def _loosen_all_constraints(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the edits of all constraints at once, as each may stop another pod of the workload."""
    workload = search.problem.workload
    if not (isinstance(workload, Rollable) and search.is_rejected_for(SkewTooLarge)):
        return
    spec = workload.template.spec
    if search.problem.waits_for_old_pods:
        # The pods of the old revision count towards the skew, unless matchLabelKeys excludes them.
        label = workload.revision_label
        edits = (
            CountOwnRevision(rule.topology_key, label)
            for rule in spec.topology_spread_constraints
            if is_hard_spread(rule) and label not in rule.match_label_keys
        )
        yield tuple(dict.fromkeys(edits))
    yield HonorTaints.for_each_topology_key(spec)


REMEDY: Final[Remedy] = Remedy(
    propose=_loosen_all_constraints,
    propose_by_rejection={
        SkewTooLarge: _edits_for_skew,
        SpreadLabelMissing: _edits_for_missing_label,
    },
)
