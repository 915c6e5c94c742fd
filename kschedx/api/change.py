"""Helpers to copy, hash and convert immutable API values."""

from __future__ import annotations

import hashlib
from typing import Any

import msgspec

from kschedx.api.meta import Struct


def fingerprint(item: Struct) -> str:
    """Return a short hash of the value.

    Fields that are set to their default do not affect the hash.
    """
    return hashlib.sha256(msgspec.json.encode(item, order="sorted")).hexdigest()[:10]


def to_plain_values(value: msgspec.Struct) -> dict[str, Any]:
    """Convert the value to its JSON form: dicts, lists and scalars."""
    decoded: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(value))
    return decoded
