"""The table of all rules. SARIF, the settings and docs/ci.md take their lists from it."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from kschedx.gate.findings import CheckOutcome, Finding, Severity
from kschedx.gate.next_rollout import NEXT_ROLLOUT
from kschedx.gate.rules.already_failing import AlreadyFailing
from kschedx.gate.rules.api_not_served import ApiNotServed
from kschedx.gate.rules.blocks_drain import BlocksDrain
from kschedx.gate.rules.can_never_roll import CanNeverRoll
from kschedx.gate.rules.cannot_lose_a_node import CannotLoseANode
from kschedx.gate.rules.claim_deleted import ClaimDeleted
from kschedx.gate.rules.claim_unusable import ClaimUnusable
from kschedx.gate.rules.field_conflict import FieldConflict
from kschedx.gate.rules.immutable_field import ImmutableField
from kschedx.gate.rules.never_admitted import NeverAdmitted
from kschedx.gate.rules.never_starts import NeverStarts
from kschedx.gate.rules.not_checked import NotChecked
from kschedx.gate.rules.not_created import PodsNotCreated
from kschedx.gate.rules.not_rendered import NotRendered
from kschedx.gate.rules.preempts import Preempts
from kschedx.gate.rules.replicas_reset import ReplicasReset
from kschedx.gate.rules.rollout_at_risk import RolloutAtRisk
from kschedx.gate.rules.rollout_deadlock import RolloutDeadlock
from kschedx.gate.rules.rule import CheckRule
from kschedx.gate.rules.steals_slot import StealsSlot
from kschedx.gate.rules.unknown_field import UnknownField
from kschedx.gate.rules.unschedulable import Unschedulable

RULES: Final[tuple[CheckRule, ...]] = (
    Unschedulable(),
    PodsNotCreated(),
    NeverStarts(),
    NeverAdmitted(),
    ImmutableField(),
    ApiNotServed(),
    FieldConflict(),
    ClaimUnusable(),
    NotRendered(),
    RolloutDeadlock(),
    CanNeverRoll(),
    RolloutAtRisk(),
    AlreadyFailing(),
    Preempts(),
    BlocksDrain(),
    CannotLoseANode(),
    StealsSlot(),
    ClaimDeleted(),
    ReplicasReset(),
    UnknownField(),
    NotChecked(),
)
"""All rules, in the order in which SARIF and the docs list them."""
RULE: Final[Mapping[str, CheckRule]] = MappingProxyType({rule.code: rule for rule in RULES})


def is_error(finding: Finding) -> bool:
    """Return whether the finding's rule is an error by default."""
    return RULE[finding.rule].severity is Severity.ERROR


def outcome_of(finding: Finding) -> CheckOutcome:
    """Return what the finding says about this change, as opposed to later rollouts and drains."""
    if finding.about == NEXT_ROLLOUT:
        return CheckOutcome.PASSES
    if RULE[finding.rule].leaves_unchecked:
        return CheckOutcome.NOT_CHECKED
    if RULE[finding.rule].puts_at_risk:
        return CheckOutcome.AT_RISK
    return CheckOutcome.FAILS if is_error(finding) else CheckOutcome.PASSES
