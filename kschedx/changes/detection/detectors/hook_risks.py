"""Builds the risks that follow from the time at which a hook is created or deleted.

For example, a Deployment needs a ServiceAccount that is a hook. It is stuck if the hook is gone
before its pods are created. If the hook goes afterwards, its next pod does not start.
"""

from kschedx.base.record import replace
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic


def risk_of_hook_order(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk that the deploy stops, or that its pods do not start."""
    return Risk.of(RiskCode.STUCK, topic, origin)


def risk_of_deleted_hook(topic: RiskTopic, origin: RiskOrigin) -> Risk:
    """Return the risk of a workload whose later pods need a hook that the deploy deletes."""
    return Risk.of(RiskCode.NO_RESTART, topic, replace(origin, about=NEXT_ROLLOUT))
