"""Lease. Upstream: api/coordination/v1 (v1.35.4)."""

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int32

NODE_LEASES = "kube-node-lease"
"""The namespace of the kubelets' heartbeats. All other Leases elect a leader."""


class LeaseSpec(Struct, frozen=True):
    holder_identity: str = ""
    lease_duration_seconds: Int32 = 0
    renew_time: str | None = None


class Lease(Object, frozen=True, kw_only=True):
    spec: LeaseSpec = LeaseSpec()
