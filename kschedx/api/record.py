"""Record, the base class of kschedx's own immutable values."""

from typing import dataclass_transform

import msgspec
from msgspec import field as field
from msgspec.structs import replace as replace


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class _RecordType(msgspec.StructMeta):
    """Metaclass that tells type checkers that records are frozen."""


class Record(msgspec.Struct, metaclass=_RecordType, frozen=True):
    """An immutable value with named fields.

    It works like a frozen dataclass, but defining a subclass is 40 times as fast. That matters
    because a command imports hundreds of these classes. Pass `dict=True` in the class definition if
    the class has cached properties.
    """
