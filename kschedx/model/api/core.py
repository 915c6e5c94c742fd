"""API types for ConfigMap, Namespace, ServiceAccount and Service.

These kinds of the core group are too small for a module each, as only the fields that kschedx reads
are declared. ConfigMaps are read for the settings of Volcano and Kueue, and for the status of
Cluster Autoscaler.

Upstream: api/core/v1 (v1.35.4).
"""

from typing import Final, Self

import msgspec

from kschedx.model.api.meta import Object, ObjectMeta, StringMap
from kschedx.model.api.numbers import Int32
from kschedx.model.api.other_object import GenericStatus
from kschedx.model.api.struct import Struct


class ConfigMap(Object, frozen=True, kw_only=True):
    data: StringMap = {}


class Namespace(Object, frozen=True, kw_only=True):
    status: GenericStatus = GenericStatus()


class ServiceAccount(Object, frozen=True, kw_only=True):
    """A ServiceAccount. Only its name is read, and not which Secrets it refers to."""

    @classmethod
    def named(cls, name: str, namespace: str) -> Self:
        return cls(metadata=ObjectMeta(name, namespace))


HEADLESS: Final = "None"
"""The clusterIP of a Service without an address."""


class ServicePort(Struct, frozen=True):
    name: str = ""
    port: Int32 = 0
    protocol: str = ""
    node_port: Int32 = 0
    target_port: Int32 | str = 0


class ServiceSpec(Struct, frozen=True):
    selector: StringMap = {}
    type: str = ""
    """The type of the Service, such as "ClusterIP".

    The API server always fills it in. It is empty in snapshot files that older versions of kschedx
    have saved, which have only `selector`.
    """
    cluster_ip: str = msgspec.field(name="clusterIP", default="")
    external_ips: tuple[str, ...] = msgspec.field(name="externalIPs", default=())
    ip_families: tuple[str, ...] = ()
    ports: tuple[ServicePort, ...] = ()
    external_traffic_policy: str = ""
    health_check_node_port: Int32 = 0
    load_balancer_class: str | None = None

    @property
    def has_node_ports(self) -> bool:
        return self.type in ("NodePort", "LoadBalancer")

    @property
    def node_ports(self) -> frozenset[int]:
        return frozenset(port.node_port for port in self.ports if port.node_port)


class Service(Object, frozen=True, kw_only=True):
    spec: ServiceSpec = ServiceSpec()

    @property
    def is_headless(self) -> bool:
        """Whether the Service has no address, so that clients connect to the pods themselves."""
        return self.spec.cluster_ip == HEADLESS

    @property
    def has_endpoints(self) -> bool:
        """Whether Kubernetes keeps the endpoints of the Service up to date."""
        return bool(self.spec.selector) and self.spec.type != "ExternalName"
