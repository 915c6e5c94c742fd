"""The first two lines of an answer, with the pod's state and the most important causes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.quantity import show_shortfall
from kschedx.api.scheduling import PREEMPT_NEVER
from kschedx.api.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.cause import SnapshotLacks
from kschedx.engine.causes.claims import (
    ClaimBeingDeleted,
)
from kschedx.engine.causes.devices import NoDevices
from kschedx.engine.causes.neighbours import (
    AffinityLabelMissing,
    SpreadLabelMissing,
)
from kschedx.engine.causes.placement import (
    NodesNotSatisfying,
)
from kschedx.engine.causes.room import InsufficientResource
from kschedx.explain.blockers import Blocker, ReportedCause
from kschedx.explain.evidence import Evidence
from kschedx.explain.placement import Nomination, Placement
from kschedx.explain.recorded import describe_other_scheduler, quoted_reason
from kschedx.explain.situation import CAPACITY_CODES, FITS_NO_NODE, Situation
from kschedx.explain.summary_phrases import conflicting_volumes, describe_blocker
from kschedx.explain.volume_remarks import (
    loses_data,
    users_of_deleted,
)

_MAX_CAUSES: Final = 3
_NO_LABEL: Final = (SpreadLabelMissing.code, AffinityLabelMissing.code)


def state(situation: Situation, pod: Pod, *, has_what_if_changes: bool) -> str:
    """Return the pod's state for the first line of an explanation, such as "is Pending".

    `has_what_if_changes` means that the user changed the snapshot to ask "what if".
    """
    match situation:
        case Situation.FINISHED:
            return f"has {pod.status.phase.lower()}: there is nothing left to schedule"
        case Situation.VOLUME_ELSEWHERE:
            return f"cannot start on {pod.spec.node_name}"
        case Situation.ALREADY_PLACED:
            return f"is on {pod.spec.node_name} ({pod.status.phase or 'phase unknown'})"
        case Situation.FITS_NOW:
            if not pod.metadata.uid:
                return "fits"
            return "is Pending but would fit" if has_what_if_changes else "is Pending but fits now"
        case Situation.NOT_CHECKED if not pod.metadata.uid:
            return "may be Pending"
        case _:
            return "is Pending" if pod.metadata.uid else "would be Pending"


def predicate(
    situation: Situation,
    attempt: Attempt,
    blockers: Sequence[Blocker],
    rejection: Sequence[ReportedCause],
    nomination: Nomination | None,
) -> str:
    """Return the reason for the pod's state, such as "it fits none of 12 nodes".

    It is shown in the first line of an explanation.
    """
    match situation:
        case Situation.SCHEDULER_NOT_SERVED if quoted_reason(attempt.pod.pod):
            return describe_other_scheduler(attempt.pod.pod)
        case (
            Situation.HELD_BY_GATES
            | Situation.REJECTED_BEFORE_NODES
            | Situation.SCHEDULER_NOT_SERVED
        ):
            return "; ".join(cause.message for cause in rejection)
        case Situation.SCHEDULER_ERROR:
            if attempt.error_cause is not None:
                why = attempt.error_cause.sentence()
                return f"{why}; so the scheduler gives up, even if other nodes fit"
            return f"the scheduler fails with an internal error: {attempt.error}"
        case Situation.NOT_CHECKED:
            return f"not checked, because {_describe_undecided(attempt, blockers, rejection)}"
        case Situation.BEING_DELETED:
            since = attempt.pod.pod.metadata.deletion_timestamp
            return f"it is being deleted since {since}, so the scheduler ignores it"
        case Situation.WAITING_FOR_TERMINATING if nomination is not None:
            victims = format_count(len(nomination.victims), "pod")
            return (
                f"it is nominated to {nomination.node} and waits for {victims} there to terminate"
            )
        case Situation.FITS_NOW:
            return f"the scheduler would choose {join_names(attempt.winners, 'or')}"
        case Situation.NO_NODES:
            return "the cluster has no nodes"
        case _:
            return _no_node(attempt) if situation in FITS_NO_NODE else ""


def _no_node(attempt: Attempt) -> str:
    allowed = sorted(attempt.narrowed_to or ())
    if 0 < len(allowed) <= MAX_NAMES_LISTED and len(allowed) < attempt.node_count:
        owner = attempt.pod.pod.metadata.controller
        why = f" (DaemonSet {owner.name})" if owner and owner.kind == "DaemonSet" else ""
        only = f"of {attempt.node_count} nodes it may only use {join_names(allowed)}{why}"
        return f"{only}, and it does not fit there"
    if attempt.node_count == 1:
        return "it does not fit the only node"
    return f"it fits none of {attempt.node_count} nodes"


def _describe_undecided(
    attempt: Attempt, blockers: Sequence[Blocker], rejection: Sequence[ReportedCause]
) -> str:
    if attempt.winners:
        winners, plugins = join_names(attempt.winners, "or"), join_names(attempt.may_reject)
        said = quoted_reason(attempt.pod.pod)
        reported = f"; its scheduler reports {said}" if said else ""
        return f"it fits {winners}, but {plugins} may reject it, which is not replayed{reported}"
    unchecked = [*rejection, *(blocker.cause for blocker in blockers if not blocker.checked)]
    kinds = sorted({c.facts["kind"] for c in unchecked if c.code == SnapshotLacks.code})
    reasons = [f"the snapshot contains no {join_names(kinds, 'and no')} objects"] if kinds else []
    reasons += [cause.message for cause in unchecked if cause.code != SnapshotLacks.code]
    return "; ".join(dict.fromkeys(reasons))


def placed_summary(situation: Situation, pod: Pod, placement: Placement | None) -> str:
    """Return why a scheduled pod is not running, or "" if there is no known reason."""
    waits = placement.waits if placement is not None and not placement.volumes else ()
    if not waits or pod.status.phase not in ("Pending", "Failed"):
        return ""
    refused = situation is Situation.FINISHED and pod.status.reason
    if refused and not pod.status.container_statuses:
        return f"not a scheduling problem: {pod.spec.node_name} rejected it, {waits[0]}"
    return f"not a scheduling problem: {waits[0]}"


def summary(situation: Situation, evidence: Evidence) -> str:
    """Return the line below the headline with the main causes, or "" if the headline suffices."""
    nomination = evidence.nomination
    if nomination is not None and nomination.then:
        causes = "; ".join(map(_with_shortfall, nomination.then))
        problem = (
            f"it is nominated to {nomination.node}, but will not fit even after pods there have "
            f"terminated: {causes}"
        )
        return "; ".join([*_evictions(evidence), problem])
    if situation is Situation.REJECTED_BEFORE_NODES:
        also = evidence.also_blocked
        parts = [*_data_at_risk(evidence), "the scheduler checks no node"]
        return "; ".join([*parts, *([also.message] if also is not None else [])])
    if nomination is not None and nomination.victims:
        return ""
    if situation in _SOLUTIONS:
        return "; ".join(
            [*_SOLUTIONS[situation](evidence), *_causes(situation, evidence, max_causes=1)]
        )
    if situation not in _PROBLEMS:
        return ""
    apart = conflicting_volumes(evidence)
    if apart:
        return apart
    causes = "; ".join(_causes(situation, evidence, max_causes=_MAX_CAUSES)) or _missing_nodes(
        evidence
    )
    first = evidence.blockers[0] if evidence.blockers else None
    if (
        first is not None
        and first.cause.code in _NO_LABEL
        and len(first.nodes) == evidence.attempt.node_count
    ):
        return causes  # the first cause already mentions that it affects every node
    problem = _PROBLEMS[situation]
    if situation is Situation.PLACEMENT_EXCLUDES_ALL and all(
        blocker.cause.code == NoDevices.code for blocker in evidence.blockers
    ):
        problem = "no suitable devices"
    return f"{problem}: {causes}" if causes else ""


def _data_at_risk(evidence: Evidence) -> Iterator[str]:
    """Yield a warning for each volume claim whose data is about to be lost.

    Such a claim is being deleted. Its volume is deleted too, once the last pod stops using it.
    """
    prefilter, cluster = evidence.attempt.prefilter, evidence.cluster
    for cause in prefilter.causes if prefilter is not None else ():
        users = [pod.key for pod in users_of_deleted(cause, cluster)]
        if isinstance(cause, ClaimBeingDeleted) and users and loses_data(cause.claim, cluster):
            verb = "ends" if len(users) == 1 else "end"
            yield f"copy its data before {join_names(users)} {verb}, or it is lost"


_PROBLEMS: Final = {
    Situation.PLACEMENT_EXCLUDES_ALL: "placement rules exclude every node",
    Situation.FULL_NOW: "no room right now",
    Situation.TOO_SMALL: "too large even for an empty node",
}


def _with_shortfall(cause: ReportedCause) -> str:
    """Return the cause's message. If a resource is insufficient, add the missing amount."""
    if cause.code != InsufficientResource.code:
        return cause.message
    facts = cause.facts
    missing = facts["requested"] - (facts["allocatable"] - facts["used"])
    return f"{cause.message} (short by {show_shortfall(facts['resource'], missing, facts['allocatable'])})"


def _missing_nodes(evidence: Evidence) -> str:
    """Return a phrase such as "it may only run on n9, which does not exist".

    Return "" unless the pod is restricted to named nodes and none of them exists.
    """
    allowed = sorted(evidence.attempt.narrowed_to or ())
    if allowed and not any(name in evidence.cluster.nodes for name in allowed):
        return f"it may only run on {join_names(allowed, 'or')}, which does not exist"
    return ""


def _terminating(evidence: Evidence) -> Iterator[str]:
    after = evidence.what_if.after_terminating
    if after is not None:
        pods = join_names([pod.pod.key for pod in after.pods])
        verb = "has" if len(after.pods) == 1 else "have"
        yield f"it will fit {join_names(after.nodes, 'or')} once {pods} {verb} terminated"


def _rollout(evidence: Evidence) -> Iterator[str]:
    stuck = evidence.what_if.outdated or evidence.what_if.deadlock
    if stuck is not None:
        yield f"its rollout is stuck: {stuck.message}"


def _evictions(evidence: Evidence) -> Iterator[str]:
    preemption = evidence.preemption
    if preemption is not None and preemption.nodes:
        victims = join_names([victim.pod.key for victim in preemption.victims])
        where = f"{preemption.nodes[0]}{preemption.or_equals}"
        yield f"the scheduler can make room by evicting {victims} on {where}"


def _by_hand(evidence: Evidence) -> Iterator[str]:
    by_hand = evidence.what_if.by_hand
    if by_hand is not None:
        them = "that pod" if len(by_hand.pods) == 1 else "them"
        yield (
            f"it would fit {join_names(by_hand.nodes, 'or')} without {join_names(by_hand.pods)}, but the "
            f"scheduler does not evict {them}: {_why_no_eviction(evidence)}"
        )


def _why_no_eviction(evidence: Evidence) -> str:
    """Return why the scheduler does not preempt, although deleting pods by hand would work."""
    preemption, by_hand = evidence.preemption, evidence.what_if.by_hand
    if preemption is not None and preemption.why_not:
        spec = evidence.attempt.pod.pod.spec
        named = spec.priority_class_name if spec.preemption_policy == PREEMPT_NEVER else ""
        return f"{preemption.why_not} (PriorityClass {named})" if named else preemption.why_not
    if by_hand is not None and by_hand.near:
        return (
            "its dry run first removes all pods of lower priority, including "
            f"{join_names(by_hand.near)}, which this pod must run next to"
        )
    if any(blocker.cause.code == NoDevices.code for blocker in evidence.blockers):
        return "it never takes devices from running pods"
    if preemption is not None and preemption.still_rejected:
        subjects = join_names(list(preemption.still_rejected))
        return f"even without all pods of lower priority the pod is rejected: {subjects}"
    return "it only looks for victims on the node itself"


_SOLUTIONS: Final[Mapping[Situation, Callable[[Evidence], Iterator[str]]]] = {
    Situation.PREEMPTION_WILL_HELP: _evictions,
    Situation.PREEMPTION_BY_HAND: _by_hand,
    Situation.WAITING_FOR_TERMINATING: _terminating,
    Situation.ROLLOUT_DEADLOCK: _rollout,
}


def _causes(situation: Situation, evidence: Evidence, *, max_causes: int) -> Iterator[str]:
    blockers = [b for b in evidence.blockers if b.cause.code != NodesNotSatisfying.code]
    if situation in (Situation.FULL_NOW, Situation.TOO_SMALL):
        blockers.sort(key=lambda blocker: blocker.cause.code not in CAPACITY_CODES)
    for blocker in blockers[:max_causes]:
        yield describe_blocker(blocker, evidence)
    if len(blockers) > max_causes > 1:
        yield f"and {format_count(len(blockers) - max_causes, 'more cause')}"
