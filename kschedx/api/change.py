"""Helpers to copy, hash and convert immutable API values."""

from __future__ import annotations

import hashlib
from typing import Any, TypeVar

import msgspec

from kschedx.api.meta import Struct

T = TypeVar("T", bound=Struct)


def replaced(item: T, **changes: Any) -> T:
    """Return a copy with these fields changed. Raises TypeError for an unknown field."""
    return msgspec.structs.replace(item, **changes)


def fingerprint(item: Struct) -> str:
    """Return a short hash of the value, ignoring fields that have their default."""
    return hashlib.sha256(msgspec.json.encode(item, order="sorted")).hexdigest()[:10]


def plain(value: msgspec.Struct) -> dict[str, Any]:
    """Convert the value to its JSON form: dicts, lists and scalars."""
    decoded: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(value))
    return decoded
