"""Service. Upstream: api/core/v1 (v1.35.4)."""

from __future__ import annotations

from kschedx.api.meta import Object, StringMap, Struct


class ServiceSpec(Struct, frozen=True):
    selector: StringMap = {}


class Service(Object, frozen=True, kw_only=True):
    spec: ServiceSpec = ServiceSpec()
