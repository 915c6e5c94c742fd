"""Detects the faults that wait in a cluster which nobody changes, as `kschedx check --all` does.

All pods may run, and yet the next restart, rollout or scale-up fails. Such a fault counts only in
an audit. The detector `blocks_drain` tests the disruption budgets of an audit too.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import starmap
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
    Verdict,
)
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject

if TYPE_CHECKING:
    from kschedx.changes.detection.links.link import BrokenLink, Link, LinkKind


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the risks and doubts of the audited objects; nothing for any other change."""
    scope = change.options.audit
    if scope is None:
        return
    # Imported here, because only an audit needs them.
    from kschedx.changes.detection.audit.broken_links import broken_links
    from kschedx.changes.detection.audit.next_pods import failing_next_pods, failing_workloads
    from kschedx.changes.detection.audit.rollouts import Rollouts
    from kschedx.changes.detection.audit.unread_input import doubts_about_input

    risks = [
        replace(Risk.of(RiskCode.NO_RESTART, topic, origin), workload=origin.object)
        for topic, origin in failing_next_pods(change)
    ]
    explained = {risk.workload for risk in risks}
    for origin in failing_workloads(change):
        if origin.object not in explained:
            risks.append(Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.ALREADY_FAILING, origin))
    yield from risks

    rollouts = Rollouts(change, {name for risk in risks for name in risk.objects})
    for found in rollouts.stuck_restarts():
        yield found if isinstance(found, Doubt) else _risk_of_rollout(found)
    for found in rollouts.unreachable_maximums():
        if isinstance(found, Doubt):
            yield found
        else:
            yield Risk.of(RiskCode.NO_SCALE_UP, RiskTopic.MAXIMUM_OUT_OF_REACH, found)
    if scope.objects is None:  # a question about single objects is only about their pods
        yield from starmap(_risk_of_link, broken_links(change))
        yield from doubts_about_input(change.before, scope)


def _risk_of_rollout(origin: RiskOrigin) -> Risk:
    assert isinstance(origin.facts, AssessedRollout)
    is_certain = origin.facts.result.worst_rollout.outcome is ChangeOutcome.STUCK
    return replace(Risk.of(RiskCode.NO_ROLLOUT, RiskTopic.MAY_STOP, origin), is_certain=is_certain)


def _risk_of_link(broken: BrokenLink, kind: LinkKind, link: Link) -> Risk:
    source = broken.source
    target = broken.target and broken.target.object
    origin = RiskOrigin(
        source.object,
        broken.clause,
        broken.cause,
        broken.rows,
        facts=broken,
        about=" ".join(str(part) for part in (kind.code, source.value, target) if part),
    )
    return replace(
        Risk.of(RiskCode.BROKEN_LINK, RiskTopic.BROKEN_LINK, origin),
        workload=None,
        affected_objects=(source.object,),
        subject=RiskSubject.of(Aspect.LINK, kind.code, link.key),
        is_mild=kind.verdict is Verdict.CAUTION,
    )
