"""Namespace. Upstream: api/core/v1 (v1.35.4)."""

from __future__ import annotations

from kschedx.api.meta import Object


class Namespace(Object, frozen=True, kw_only=True):
    pass
