"""`Record`, the base class of kschedx's own immutable data classes.

This module also exports the helpers that go with it. `astuple`, `field` and `replace` work like
their namesakes in `dataclasses`. `asdict` returns the fields of a record by name, without
converting their values.
"""

from typing import dataclass_transform

import msgspec
from msgspec import field as field
from msgspec.structs import asdict as asdict
from msgspec.structs import astuple as astuple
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
