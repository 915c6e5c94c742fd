"""Chooses one unit, such as Mi, for all amounts of a resource in an explanation.

"It needs 2Gi, and 1946Mi are free" is hard to compare, so an answer says "2048Mi" and "1946Mi".
`Unit.of` picks the unit for a set of amounts, and `Unit.format_number` formats each of them.
Amounts are integers: millicores for cpu, and bytes or items for other resources.
"""

from collections.abc import Collection, Iterable
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.quantity import CPU, format_exact, unit

_CORE: Final = 1000
"""The millicores in one core."""
_KI: Final = 1 << 10
_MI: Final = 1 << 20
_GI: Final = 1 << 30
_MIN_BYTES_FOR_DECIMALS: Final = 10 * _GI
"""Requests of at least this size are shown in Gi, even if that needs a decimal."""
_MIN_MILLI_FOR_DECIMALS: Final = 10_000
"""Millicores from which a cpu request is shown in cores, even if that needs a decimal.

This applies only if the request is over twice as large as each amount that it is compared with.
"""
_MIN_WHOLE_CORES_MILLI: Final = 5000
"""Millicores from which a request of whole cores is shown in cores.

This does not apply to a request that exceeds all other amounts. Such a request is compared with a
node's size, which kubectl shows in millicores.
"""


def _is_many_gi(value: int) -> bool:
    """Return whether an amount is many whole Gi, which its author would not know as 49152Mi."""
    return value >= _MIN_BYTES_FOR_DECIMALS and value % _GI == 0


class Unit(Record):
    """The unit for one resource, such as Mi for memory, so that amounts can be compared."""

    resource: str
    size: int = 1
    """The size of the unit in millicores, bytes or items, such as 1048576 for Mi."""
    suffix: str = ""
    more_decimals: int = 0
    """The number of extra decimals that are needed to tell the compared amounts apart."""

    @classmethod
    def of(
        cls, resource: str, request: int, others: Iterable[int], parts: Iterable[int] = ()
    ) -> Self:
        """Choose the unit for a pod's request and the other amounts that it is compared with.

        `parts` are amounts that make up the request, such as a small sidecar's. They are shown too,
        but need not be told apart from the request.
        """
        compared = set(others) - {request}
        amounts = {request, *compared, *parts}
        if resource == CPU:
            are_whole_cores = all(amount % _CORE == 0 for amount in amounts)
            largest_other = max(amounts - {request}, default=0)
            is_far_larger = request >= _MIN_MILLI_FOR_DECIMALS and request > 2 * largest_other
            is_many_cores = (
                request % _CORE == 0 and _MIN_WHOLE_CORES_MILLI <= request <= largest_other
            )
            if are_whole_cores or is_far_larger or is_many_cores:
                return cls(resource, _CORE)
            return cls(resource, 1, "m")
        if unit(resource) != "bytes":
            return cls(resource)
        # Gi has one decimal, which shows a difference well only if that is more than 0.2Gi.
        gap = min((abs(request - amount) for amount in compared), default=_GI)
        is_large = _is_many_gi(request) or (request >= _MIN_BYTES_FOR_DECIMALS and gap > _GI // 5)
        if is_large or all(amount % _GI == 0 for amount in amounts):
            return cls(resource, _GI, "Gi")._with_enough_decimals(request, compared)
        small_unit = cls(resource, _MI, "Mi") if request >= _MI else cls(resource, _KI, "Ki")
        return small_unit._with_enough_decimals(request, compared)

    @classmethod
    def of_quota(cls, resource: str, request: int, used: int, hard: int) -> Self:
        """Choose the unit for a request that a ResourceQuota refuses, given its usage and limit.

        A limit of whole cores or whole Gi keeps that unit, unless the request is small.
        """
        if resource == CPU and request >= _CORE and hard % _CORE == 0:
            return cls(resource, _CORE)
        if unit(resource) != "bytes":
            return cls.of(resource, request, (used, hard))
        if _is_many_gi(hard) or (request >= _GI and hard % _GI == 0):
            chosen = cls(resource, _GI, "Gi")._with_enough_decimals(request, [hard])
        else:
            chosen = cls.of(resource, request, (used, hard))
        return chosen._with_enough_decimals(used, [hard])

    def _with_enough_decimals(self, needed: int, others: Collection[int]) -> Self:
        """Return a unit with enough decimals that all `others` above `needed` print as larger."""
        shown = self._rounded(needed, up=True)
        if all(self._rounded(other, up=False) > shown for other in others if other > needed):
            return self
        return replace(self, more_decimals=self.more_decimals + 1)._with_enough_decimals(
            needed, others
        )

    @property
    def _decimals(self) -> int:
        usual_decimals = 1 if self.size == _GI else 0
        return usual_decimals + self.more_decimals

    def _rounded(self, value: int, *, up: bool) -> int:
        """Return an amount as a count of the last decimal, such as 15 for 1.5Gi."""
        steps, rest = divmod(value * int(10**self._decimals), self.size)
        return steps + 1 if up and rest else steps

    @property
    def is_gpu(self) -> bool:
        return self.resource.endswith("/gpu")

    @property
    def noun(self) -> str:
        """The resource's name in a sentence, such as "cpu" or "GPUs"."""
        return "GPUs" if self.is_gpu else self.resource

    def noun_for(self, value: int) -> str:
        """Return the resource's name after an amount, such as "GPU" for 1."""
        return "GPU" if self.is_gpu and value == 1 else self.noun

    def format_number(self, value: int, *, needed: bool = False) -> str:
        """Format an amount without the resource's name, such as "1500m".

        A `needed` amount is rounded up and any other down, so a shortfall never disappears.
        """
        if self.resource == CPU and not self.suffix:  # the unit is cores, and nothing is rounded
            cores, milli = divmod(value, 1000)
            return f"{cores}.{milli:03}".rstrip("0").rstrip(".")
        if self.suffix and self.resource != CPU and _is_many_gi(value):
            return f"{value // _GI}Gi"
        rounded = self._rounded(value, up=needed)
        whole, fraction = divmod(rounded, 10**self._decimals)
        decimals = f".{fraction:0{self._decimals}}".rstrip("0") if fraction else ""
        return f"{whole}{decimals}{self.suffix if rounded else ''}"  # zero has no unit

    def format_request_part(self, value: int) -> str:
        """Format a part of a request. A small one stays exact: "128Mi", and not "0.2Gi"."""
        is_small = self.size == _GI and value < _GI
        return (Unit.of(self.resource, value, ()) if is_small else self).format_number(
            value, needed=True
        )

    def format_with_noun(self, value: int, *, needed: bool = False) -> str:
        """Format an amount with the resource's name, such as "1500m cpu" or "1 GPU"."""
        return f"{self.format_number(value, needed=needed)} {self.noun_for(value)}"


def format_at_most(resource: str, value: int) -> str:
    """Format an amount briefly, such as "900m", "5.2" or "6.5Gi", and never as more than it is."""
    if resource == CPU and value >= _CORE:
        return _format_tenths(value, _CORE)
    if unit(resource) == "bytes" and value >= _GI:
        return f"{_format_tenths(value, _GI)}Gi"
    if unit(resource) == "bytes" and value >= _MI:
        return f"{value // _MI}Mi"
    return format_exact(resource, value)


def _format_tenths(value: int, size: int) -> str:
    whole, tenths = divmod(10 * value // size, 10)
    return f"{whole}.{tenths}" if tenths else str(whole)
