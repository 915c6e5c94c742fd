"""Types and checks for the update strategies of Deployments, DaemonSets and StatefulSets.

`RolloutLimits` holds maxSurge and maxUnavailable as numbers of pods. A `StrategyChange` is a
proposal for a rollout that lacks room, such as "let the rollout stop each old pod first". The
`validate_...` functions yield the errors with which the API server would reject a strategy.

Upstream: pkg/apis/apps/validation/validation.go (v1.35.4).
"""

import json
from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.meta import IntOrString
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.validation import InvalidField, RefusalAdvice

ROLLING_UPDATE: Final = "RollingUpdate"
ON_DELETE: Final = "OnDelete"
RECREATE: Final = "Recreate"
_MAX_PERCENT: Final = 100


class RolloutLimits(Record):
    """How many pods may exist beyond the desired number, and how many may be unavailable."""

    max_surge: int
    max_unavailable: int


class StrategyChange(Record):
    """A change of a workload's update strategy, as a JSON patch and in words."""

    settings: tuple[str | int, ...]
    """The names of what it changes, with any amount. They are equal for the same change of two
    workloads, whose patches may differ.
    """
    action: str
    """The change as an instruction, such as "set dynamicStableScale"."""
    drawbacks: tuple[str, ...]
    """What the change costs, such as "new pods may share a node with stable ones"."""
    operations: tuple[str, ...]
    """The operations of the patch, each as JSON, so that the change can be hashed."""

    @classmethod
    def of(
        cls,
        settings: Iterable[str | int],
        action: str,
        drawbacks: Iterable[str],
        patch: Iterable[Operation],
    ) -> Self:
        return cls(tuple(settings), action, tuple(drawbacks), tuple(map(json.dumps, patch)))

    @property
    def patch(self) -> tuple[Operation, ...]:
        return tuple(map(json.loads, self.operations))


def validate_type(
    field: str, stated: str, *others: str, has_rolling: bool
) -> Iterator[InvalidField]:
    """Yield an error if the `type` of a workload's update strategy is invalid.

    The type in the manifest, `stated`, must be RollingUpdate or one of `others`, such as Recreate.
    Only RollingUpdate may have a `rollingUpdate` section; `has_rolling` says whether there is one.
    `field` is the strategy's path for error messages.
    """
    types = (ROLLING_UPDATE, *others)
    if stated not in types:
        yield InvalidField(f"{field}.type", f"must be {', '.join(types[:-1])} or {types[-1]}")
    elif stated in others and has_rolling:
        why = f"is not allowed beside type {stated}"
        remedy = RefusalAdvice("Remove rollingUpdate", values=(("rollingUpdate", None),))
        yield InvalidField(f"{field}.rollingUpdate", why, remedy)


def validate_limits(
    field: str, unavailable: IntOrString | None, surge: IntOrString | None
) -> Iterator[InvalidField]:
    """Yield an error if maxUnavailable and maxSurge are both 0, or if the former exceeds 100%.

    `field` is the strategy's path for error messages.
    """
    field = f"{field}.rollingUpdate.maxUnavailable"
    if not int_or_percent(unavailable) and not int_or_percent(surge):
        # Advise raising maxSurge, which keeps all pods available, if the strategy has that field.
        limit = "maxUnavailable" if surge is None else "maxSurge"
        remedy = RefusalAdvice(f"Set {limit} to 1", values=((limit, 1),))
        yield InvalidField(field, "cannot be 0 if maxSurge is 0", remedy)
    elif isinstance(unavailable, str) and int_or_percent(unavailable) > _MAX_PERCENT:
        yield InvalidField(field, "cannot be more than 100%")


def int_or_percent(value: IntOrString | None) -> int:
    """Return the number in a value such as 2 or "25%"; 0 for None or for invalid text.

    Upstream: getIntOrPercentValue.
    """
    number = parse_integer(value.removesuffix("%")) if isinstance(value, str) else value
    return number or 0
