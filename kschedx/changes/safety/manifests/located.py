"""Gives a risk or a doubt of a simulation the written object that it is reported for."""

from typing import Any

from kschedx.base.record import replace
from kschedx.changes.risks.origin import RiskOrigin
from kschedx.changes.risks.risk import Concern, Doubt, RiskTopic
from kschedx.diagnosis.fixes.fix import Fix
from kschedx.model.cluster.references import ObjectName


def located(concern: Concern, name: ObjectName, fixes: tuple[Fix, ...] = ()) -> Concern:
    """Return it with an origin in its own words. A doubt then leaves the outcome as it is."""
    if isinstance(concern, Doubt):
        origin = RiskOrigin(name, concern.message, rows=concern.rows, about="safety")
        return replace(concern, is_about_outcome=False).with_origin(concern.origin or origin)
    origin = RiskOrigin(name, concern.clause, concern.cause, concern.rows, fixes=fixes)
    return concern.caused_by(RiskTopic.OTHER, replace(origin, about=concern.code))


def origin_of(concern: Concern) -> RiskOrigin:
    """Return the origin of a risk or a doubt that is known to have one."""
    assert concern.origin is not None
    return concern.origin


def restated(concern: Concern, **changes: Any) -> Concern:
    """Return a risk or a doubt whose origin has these other fields."""
    return concern.with_origin(replace(origin_of(concern), **changes))
