"""The API type Lease, which a kubelet or a leading controller renews while it is alive.

A Lease that has not been renewed in time shows that its holder has stopped working.

Upstream: api/coordination/v1 (v1.35.4).
"""

from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct

NODE_LEASE_NAMESPACE = "kube-node-lease"
"""The namespace of the kubelets' heartbeats. Any other Lease is treated as a leader election."""


class LeaseSpec(Struct, frozen=True):
    holder_identity: str = ""
    lease_duration_seconds: Int32 = 0
    renew_time: str | None = None


class Lease(Object, frozen=True, kw_only=True):
    spec: LeaseSpec = LeaseSpec()
