"""Detects the links between objects that a change breaks.

For example, a release moves its port, and the Service keeps the old number. All pods are then
Ready, and none gets a request. `links/table.py` lists the kinds of links.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.links.relevance import may_touch_links
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.service_doubts import ABOUT_TRAFFIC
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
lazy from kschedx.changes.detection.audit.broken_links import broken_links
lazy from kschedx.changes.detection.links.change import LinkedChange
lazy from kschedx.changes.detection.links.link import BrokenLink, Link, LinkKind, LostEndpoints
lazy from kschedx.changes.detection.links.resolver import links_broken_by
lazy from kschedx.changes.detection.links.unchecked import doubts_about_traffic
lazy from kschedx.model.cluster.wording.references import ObjectName


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield a risk for each link that the change breaks, and each broken one that is asked for."""
    if scope := change.options.also_tested_links:
        for broken, kind, link in broken_links(change, scope):
            if isinstance(broken, Doubt):
                yield broken
            else:
                yield _as_risk(broken, kind, link, broken.source.object)
    if not may_touch_links(change):
        return
    linked = LinkedChange.of(change)
    yield from doubts_about_traffic(linked)
    for kind, link, explanation in links_broken_by(linked):
        if isinstance(explanation, Doubt):
            yield explanation
        elif isinstance(explanation, LostEndpoints):
            yield endpoints_risk(explanation, linked)
        else:
            yield _as_risk(explanation, kind, link, _blamed_object(explanation, kind, linked))


def _blamed_object(broken: BrokenLink, kind: LinkKind, change: LinkedChange) -> ObjectName:
    """Return the end that stayed behind if the change writes that, and else the other."""
    ends = filter(None, (broken.stayed_behind, broken.source, broken.target))
    written = [end.object for end in ends if end.object in change.written]
    touching = (name for name, changed in change.changed.items() if kind.is_touched_by(changed))
    return written[0] if written else next(touching)


def _as_risk(broken: BrokenLink, kind: LinkKind, link: Link, reported_at: ObjectName) -> Risk:
    """Return the risk of a broken link, which concerns the object that has the link's field."""
    ends = filter(None, (broken.stayed_behind, broken.source, broken.target))
    fields = (
        replace(field, object=end.object)
        for end in ends
        for field in filter(None, (end.field, end.default_from))
    )
    source = broken.source
    target = broken.target and broken.target.object
    origin = RiskOrigin(
        reported_at,
        broken.clause,
        broken.cause,
        broken.rows,
        broken.outlook,
        facts=broken,
        suspect_fields=tuple(dict.fromkeys(fields)),
        about=" ".join(
            str(part) for part in (kind.code, source.object, source.value, target) if part
        ),
    )
    verdict = broken.verdict or kind.verdict
    return replace(
        Risk.of(RiskCode.BROKEN_LINK, RiskTopic.BROKEN_LINK, origin),
        workload=None,
        affected_objects=(source.object,),
        subject=RiskSubject.of(Aspect.LINK, kind.code, link.key),
        is_certain=broken.is_certain,
        is_mild=verdict is Verdict.CAUTION,
        outcome_override=ChangeOutcome.STUCK if verdict is Verdict.STUCK else None,
    )


def endpoints_risk(lost: LostEndpoints, change: LinkedChange) -> Risk:
    """Return the risk that a Service loses its endpoints.

    It is reported at the Service's manifest if the change writes that, and else at the workload's.
    """
    service = lost.origin.object
    if service in change.written:
        origin = replace(lost.origin, about=ABOUT_TRAFFIC)
    else:
        origin = replace(lost.origin, object=lost.workload, about=str(service))
    risk = Risk.of(RiskCode.NO_ENDPOINTS, RiskTopic.NO_ENDPOINTS, origin)
    phases = () if lost.phase == "now" else (lost.phase,)
    subject = RiskSubject.of(Aspect.SERVICE, service, *phases)
    return replace(risk, workload=None, affected_objects=(service,), subject=subject)
