"""Blames the last revision if the cluster's own message agrees with it, and no replay can tell.

Somebody who may read only their namespace sees neither the nodes nor the PriorityClasses, so no
change can be undone in a replay. But the namespace has the last revision that ran, and the message
of the scheduler or the controller. "Insufficient cpu" agrees with a higher cpu request, and with
neither a new image nor a lower request. Such a culprit is likely, and is never called proved.
"""

import re
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.fits import may_lack_blocking_pods
from kschedx.diagnosis.diagnoses.workloads.daemons import SelectsNoNode
from kschedx.diagnosis.diagnoses.workloads.refusals import (
    PodSecurityViolated,
    Refused,
    recorded_refusal,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import Suspect
from kschedx.diagnosis.history.culprit import Culprit
from kschedx.diagnosis.history.template_words import describe_part
from kschedx.diagnosis.obstacles.in_cluster import ObstacleSearch
from kschedx.diagnosis.reported.recorded import RecordedMessage, RecordedReason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.admission.named_objects import names_by_refusal_code
from kschedx.model.cluster.admission.reported_refusals import refusal_in
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.template_differences import (
    NODE_RULES,
    PlacementRule,
    placement_rules,
)
from kschedx.model.cluster.workloads.template_parts import TemplateChange, TemplatePart
from kschedx.model.ecosystem.scheduler_advice import (
    MEANT_FOR_POD,
    SELECTOR_REASON,
    rank_of,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, traits_of, violations_in

_RULES_BY_REASON: Final = frozendict() | {
    "free ports": RuleKind.HOST_PORT,
    "match pod anti-affinity rules": RuleKind.ANTI_AFFINITY,
    "match pod affinity rules": RuleKind.POD_AFFINITY,
    "topology spread constraints": RuleKind.SPREAD,
}
"""For a pattern of a reason in the scheduler's message, the kind of new rule that can cause it."""
_TAINT_REASON: Final = r"had (?:untolerated )?taint(?: \{(?P<key>[^:}]+))?"
"""Matches the reason for a taint. Newer releases of the scheduler leave out its key."""


class _Difference(Record, dict=True):
    """What one part of a template's change does to the pods."""

    change: TemplateChange
    part: TemplatePart
    cluster: ClusterView

    @cached_property
    def _pods(self) -> tuple[Pod, Pod]:
        """The workload's next pod without the part, and with it."""
        admission = Admission(self.cluster.snapshot, Release())
        earlier = self.change.workload_without([self.part])
        return next_pod_of(earlier, admission), next_pod_of(self.change.workload, admission)

    def gained(self, *kinds: RuleKind) -> list[PlacementRule]:
        old, new = (set(placement_rules(pod)) for pod in self._pods)
        return [rule for rule in new - old if rule.kind in kinds]

    @property
    def lost_tolerations(self) -> set[str]:
        """The keys of the tolerations that are gone or different. An empty key is for all."""
        old, new = (set(placement_rules(pod)) for pod in self._pods)
        return {rule.key for rule in old - new if rule.kind is RuleKind.TOLERATION}

    @property
    def raised_requests(self) -> set[str]:
        old, new = (self.cluster.view(pod).requests for pod in self._pods)
        return {resource for resource, amount in new.items() if amount > old.get(resource, 0)}

    @property
    def closes_nodes(self) -> bool:
        """Whether labels or taints may keep the pods from nodes that they could use before."""
        return bool(self.gained(*NODE_RULES) or self.lost_tolerations)

    @property
    def narrows_placement(self) -> bool:
        """Whether the pods may no longer fit where they did, for any reason."""
        rules = self.gained(*_RULES_BY_REASON.values(), RuleKind.CLAIM)
        return bool(self.closes_nodes or self.raised_requests or rules)


def reported_culprit(search: ObstacleSearch) -> Culprit | None:
    """Return the changed parts of the template that the cluster's message agrees with, or None."""
    evidence = search.evidence
    agrees = _test_for(evidence, search.diagnosis)
    if agrees is None or search.own_change is None or (change := search.change) is None:
        return None
    differences = [_Difference(change, part, evidence.cluster) for part in change.parts]
    blamed = [difference.part for difference in differences if agrees(difference)]
    if not blamed:
        return None
    # A message has only the first obstacle on each node.
    untested = [
        difference.part
        for difference in differences
        if difference.part not in blamed and difference.narrows_placement
    ]
    suspect = Suspect(
        replace(search.own_change, action_text=_describe_parts(blamed, change)),
        earlier_revision=search.working_revision,
        is_own_workload=True,
    )
    return Culprit(
        (suspect,), reported_parts=tuple(blamed), untested_text=_describe_parts(untested, change)
    )


def _describe_parts(parts: Sequence[TemplatePart], change: TemplateChange) -> str:
    return join_all(list(dict.fromkeys(describe_part(part, change, None)[1] for part in parts)))


def _test_for(evidence: Evidence, diagnosis: Diagnosis) -> Callable[[_Difference], bool] | None:
    """Return the test of a part against the message; None without one, or if a replay can tell."""
    if evidence.subject is not None:
        if isinstance(diagnosis, SelectsNoNode) and evidence.cluster.lacks_nodes:
            return lambda difference: difference.closes_nodes
        if evidence.subject.state.has_certain_refusal or not isinstance(diagnosis, Refused):
            return None
        report = recorded_refusal(evidence)
        is_violation = isinstance(diagnosis, PodSecurityViolated)
        test = _causes_violation if is_violation else _names_missing_object
        return (lambda difference: test(difference, report)) if report else None

    recorded = evidence.recorded_message
    seems_to_fit = evidence.attempt.best_nodes and may_lack_blocking_pods(evidence)
    if recorded is None or not (evidence.situation is Situation.NOT_CHECKED or seems_to_fit):
        return None
    return lambda difference: any(
        _causes_reason(difference, reason, recorded) for reason in recorded.ranked_reasons
    )


def _causes_reason(
    difference: _Difference, reason: RecordedReason, recorded: RecordedMessage
) -> bool:
    """Return whether a part can have brought one reason into the scheduler's message."""
    if reason.text.startswith("Insufficient "):
        return reason.text.removeprefix("Insufficient ") in difference.raised_requests
    if claim := re.search(r'persistentvolumeclaim "(\S+)"', reason.text):
        key = f"{difference.change.workload.namespace}/{claim[1]}"
        exists_now = key in difference.cluster.snapshot.all(PersistentVolumeClaim)
        is_new = any(rule.key == claim[1] for rule in difference.gained(RuleKind.CLAIM))
        return is_new and not exists_now
    for pattern, kind in _RULES_BY_REASON.items():
        if re.search(pattern, reason.text):
            return bool(difference.gained(kind))

    if not _can_have_closed_own_nodes(reason, recorded, difference):
        return False
    if taint := re.search(_TAINT_REASON, reason.text):
        lost = difference.lost_tolerations
        return bool(lost & {taint["key"], ""} if taint["key"] else lost)
    return bool(re.search(SELECTOR_REASON, reason.text) and difference.gained(*NODE_RULES))


def _can_have_closed_own_nodes(
    reason: RecordedReason, recorded: RecordedMessage, difference: _Difference
) -> bool:
    """Return whether a reason about labels or taints can be about the workload's own nodes.

    Nearly every message has such reasons, for the nodes of other pools.
    """
    # The scheduler checks room last. So a node that lacks room has passed the selector and taints.
    if any(rank_of(other.text, 0, 0) == MEANT_FOR_POD for other in recorded.reasons):
        return False
    pods = pods_of(difference.cluster.snapshot, difference.change.workload)
    own_nodes = {pod.spec.node_name for pod in pods if pod.ready}
    return recorded.is_pinned or reason.nodes >= len(own_nodes)


def _names_missing_object(difference: _Difference, report: ReportedMessage) -> bool:
    """Return whether a part has brought in the name of an object that is reported missing."""
    snapshot = difference.cluster.snapshot
    now = difference.change.workload
    earlier = difference.change.workload_without([difference.part])
    refusal = refusal_in(report)
    old_name, new_name = (
        names_by_refusal_code(workload.template.spec, workload, snapshot).get(refusal.code)
        for workload in (earlier, now)
    )
    return bool(new_name) and old_name != new_name == refusal.object_name


def _causes_violation(difference: _Difference, report: ReportedMessage) -> bool:
    """Return whether a part has brought in a setting that Pod Security objects to."""
    # A snapshot file keeps neither the level nor the settings. Every level includes baseline.
    server = Release()
    level = SecurityLevel.reported_in(report.text, server) or SecurityLevel(
        "baseline", server.minor
    )
    change = difference.change
    versions = (change.workload_without(parts) for parts in (change.parts, [difference.part], []))
    working, old, new = (traits_of(each, difference.cluster.snapshot) for each in versions)
    if working is None or old is None or new is None:
        return False
    if level.rules_violated_by(working):
        return False  # the last revision would be refused too, so the level is what is new
    violated_before = level.rules_violated_by(old)
    added = [rule for rule in level.rules_violated_by(new) if rule not in violated_before]
    reported = violations_in(report.text)
    return any(not reported or rule.reason in reported for rule in added)
