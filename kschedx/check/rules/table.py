"""The table of all rules. SARIF, the settings and docs/ci.md take their lists from it."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from kschedx.check.findings import CheckOutcome, Finding, Severity
from kschedx.check.next_rollout import NEXT_ROLLOUT
from kschedx.check.rules.already_failing import AlreadyFailing
from kschedx.check.rules.api_not_served import ApiNotServed
from kschedx.check.rules.blocks_drain import BlocksDrain
from kschedx.check.rules.can_never_roll import CanNeverRoll
from kschedx.check.rules.cannot_lose_a_node import CannotLoseANode
from kschedx.check.rules.claim_deleted import ClaimDeleted
from kschedx.check.rules.claim_unusable import ClaimUnusable
from kschedx.check.rules.field_conflict import FieldConflict
from kschedx.check.rules.immutable_field import ImmutableField
from kschedx.check.rules.invalid_manifest import InvalidManifest
from kschedx.check.rules.never_admitted import NeverAdmitted
from kschedx.check.rules.never_starts import NeverStarts
from kschedx.check.rules.not_checked import NotChecked
from kschedx.check.rules.not_created import PodsNotCreated
from kschedx.check.rules.not_rendered import NotRendered
from kschedx.check.rules.preempts import Preempts
from kschedx.check.rules.replicas_reset import ReplicasReset
from kschedx.check.rules.risk import OtherRisk
from kschedx.check.rules.rollout_at_risk import RolloutAtRisk
from kschedx.check.rules.rollout_deadlock import RolloutDeadlock
from kschedx.check.rules.rule import CheckRule
from kschedx.check.rules.steals_slot import StealsSlot
from kschedx.check.rules.unknown_field import UnknownField
from kschedx.check.rules.unschedulable import Unschedulable
from kschedx.risks.assessment import Assessment
from kschedx.risks.risk import Doubt, Risk, RiskCode
from kschedx.simulate.effect import BARE_POD
from kschedx.snapshot.kinds import WORKLOADS_BY_NAME

RULES: Final[tuple[CheckRule, ...]] = (
    Unschedulable(),
    PodsNotCreated(),
    NeverStarts(),
    NeverAdmitted(),
    InvalidManifest(),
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
    OtherRisk(),
    NotChecked(),
)
"""All rules, in the order in which SARIF and the docs list them."""
RULE: Final[Mapping[str, CheckRule]] = MappingProxyType({rule.code: rule for rule in RULES})


def is_error(finding: Finding) -> bool:
    """Return whether the finding's rule is an error by default."""
    return RULE[finding.rule].severity is Severity.ERROR


def assessment_of(finding: Finding) -> Assessment:
    """Return the risks or the doubt that a finding stands for."""
    rule = RULE[finding.rule]
    if rule.leaves_unchecked:
        return Assessment(doubts=(Doubt(finding.message),))
    code = RiskCode.NO_ROLLOUT if finding.about == NEXT_ROLLOUT else rule.risk
    is_workload = (
        finding.object.kind in (*WORKLOADS_BY_NAME, BARE_POD) and code is not RiskCode.BLOCKS_DRAIN
    )
    workload = finding.object if is_workload or code is RiskCode.STUCK else None
    risk = Risk(code, workload, finding.headline, finding.label, is_certain=not rule.puts_at_risk)
    return Assessment.of(finding.risks or [risk])


def outcome_of(finding: Finding) -> CheckOutcome:
    """Return what the finding says about this change, as opposed to later rollouts and drains."""
    if finding.about == NEXT_ROLLOUT:
        return CheckOutcome.PASSES
    if RULE[finding.rule].leaves_unchecked:
        return CheckOutcome.NOT_CHECKED
    if RULE[finding.rule].puts_at_risk:
        return CheckOutcome.AT_RISK
    return CheckOutcome.FAILS if is_error(finding) else CheckOutcome.PASSES
