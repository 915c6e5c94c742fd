"""The words in which each kind of report publishes a `ChangeOutcome`, from worst to best.

The schemas list these words, so a new value of `ChangeOutcome` changes no schema. Instead, the type
checker asks for its word in each `of`. That also has words for outcomes that cannot occur there.
"""

from enum import StrEnum
from typing import assert_never

from kschedx.changes.verdicts.risk import ChangeOutcome as Inner


class RolloutOutcome(StrEnum):
    """The outcome of a rollout."""

    DEADLOCK = "deadlock"
    AT_RISK = "at-risk"
    NOT_CHECKED = "not-checked"
    HELD = "held"
    COMPLETES = "completes"

    @classmethod
    def of(cls, outcome: Inner) -> RolloutOutcome:
        match outcome:
            case Inner.REFUSED | Inner.STUCK | Inner.FAILS:
                return cls.DEADLOCK
            case Inner.AT_RISK:
                return cls.AT_RISK
            case Inner.NOT_CHECKED:
                return cls.NOT_CHECKED
            case Inner.HELD:
                return cls.HELD
            case Inner.BY_FORCE | Inner.COMPLETES | Inner.SURVIVES | Inner.NO_EFFECT:
                return cls.COMPLETES
            case _:
                assert_never(outcome)


class DrainOutcome(StrEnum):
    """The outcome of a drain or a node upgrade."""

    STUCK = "stuck"
    AT_RISK = "at-risk"
    NOT_CHECKED = "not-checked"
    BY_FORCE = "by-force"
    COMPLETES = "completes"

    @classmethod
    def of(cls, outcome: Inner) -> DrainOutcome:
        match outcome:
            case Inner.REFUSED | Inner.STUCK | Inner.FAILS:
                return cls.STUCK
            case Inner.AT_RISK:
                return cls.AT_RISK
            case Inner.NOT_CHECKED | Inner.HELD:
                return cls.NOT_CHECKED
            case Inner.BY_FORCE:
                return cls.BY_FORCE
            case Inner.COMPLETES | Inner.SURVIVES | Inner.NO_EFFECT:
                return cls.COMPLETES
            case _:
                assert_never(outcome)


class CheckOutcome(StrEnum):
    """What would become of the manifests that `check` has read."""

    FAILS = "fails"
    AT_RISK = "at-risk"
    NOT_CHECKED = "not-checked"
    PASSES = "passes"

    @classmethod
    def of(cls, outcome: Inner) -> CheckOutcome:
        match outcome:
            case Inner.REFUSED | Inner.STUCK | Inner.FAILS:
                return cls.FAILS
            case Inner.AT_RISK:
                return cls.AT_RISK
            case Inner.NOT_CHECKED:
                return cls.NOT_CHECKED
            case Inner.HELD | Inner.BY_FORCE | Inner.COMPLETES | Inner.SURVIVES | Inner.NO_EFFECT:
                return cls.PASSES
            case _:
                assert_never(outcome)


class WhatIfOutcome(StrEnum):
    """The outcome of a script, one of its commands, a failure, or a search for a maximum."""

    REFUSED = "refused"
    STUCK = "stuck"
    FAILS = "fails"
    AT_RISK = "at-risk"
    NOT_CHECKED = "not-checked"
    HELD = "held"
    COMPLETES = "completes"
    SURVIVES = "survives"
    NO_EFFECT = "no-effect"

    @classmethod
    def of(cls, outcome: Inner) -> WhatIfOutcome:
        match outcome:
            case Inner.REFUSED:
                return cls.REFUSED
            case Inner.STUCK:
                return cls.STUCK
            case Inner.FAILS:
                return cls.FAILS
            case Inner.AT_RISK:
                return cls.AT_RISK
            case Inner.NOT_CHECKED:
                return cls.NOT_CHECKED
            case Inner.HELD:
                return cls.HELD
            case Inner.BY_FORCE | Inner.COMPLETES:
                return cls.COMPLETES
            case Inner.SURVIVES:
                return cls.SURVIVES
            case Inner.NO_EFFECT:
                return cls.NO_EFFECT
            case _:
                assert_never(outcome)
