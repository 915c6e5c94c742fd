"""The ConfigMap type. It is read only for Volcano's settings and the autoscaler's status."""

from __future__ import annotations

from kschedx.api.meta import Object, StringMap


class ConfigMap(Object, frozen=True, kw_only=True):
    data: StringMap = {}
