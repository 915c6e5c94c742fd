"""ConfigMap. Only the settings of Volcano and the status of Cluster Autoscaler are read from one."""

from __future__ import annotations

from kschedx.api.meta import Object, StringMap


class ConfigMap(Object, frozen=True, kw_only=True):
    data: StringMap = {}
