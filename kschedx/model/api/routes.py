"""API types for the objects that lead requests to Services: Ingress, HTTPRoute and GRPCRoute.

Only the backends are declared. Hosts, paths, headers and filters are not read.

Upstream: api/networking/v1 (v0.35.4); gateway-api apis/v1 (v1.4).
"""

from collections.abc import Iterator

from kschedx.base.nested_values import Address
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct


class ServiceBackendPort(Struct, frozen=True):
    """A port of a Service. Only one of the two fields is set."""

    name: str = ""
    number: Int32 = 0


class IngressServiceBackend(Struct, frozen=True):
    name: str = ""
    port: ServiceBackendPort = ServiceBackendPort()


class IngressResourceBackend(Struct, frozen=True):
    """A backend that is no Service, such as a storage bucket."""

    kind: str = ""
    name: str = ""


class IngressBackend(Struct, frozen=True):
    service: IngressServiceBackend | None = None
    resource: IngressResourceBackend | None = None


class IngressPath(Struct, frozen=True):
    backend: IngressBackend = IngressBackend()


class IngressHttpRule(Struct, frozen=True):
    paths: tuple[IngressPath, ...] = ()


class IngressRule(Struct, frozen=True):
    http: IngressHttpRule = IngressHttpRule()


class IngressTls(Struct, frozen=True):
    secret_name: str = ""


class IngressSpec(Struct, frozen=True):
    ingress_class_name: str = ""
    default_backend: IngressBackend | None = None
    rules: tuple[IngressRule, ...] = ()
    tls: tuple[IngressTls, ...] = ()


class Ingress(Object, frozen=True, kw_only=True):
    spec: IngressSpec = IngressSpec()

    def backends(self) -> Iterator[tuple[Address, IngressBackend]]:
        """Yield each backend, after the path of its field."""
        if self.spec.default_backend is not None:
            yield ("spec", "defaultBackend"), self.spec.default_backend
        for rule_index, rule in enumerate(self.spec.rules):
            for index, path in enumerate(rule.http.paths):
                yield ("spec", "rules", rule_index, "http", "paths", index, "backend"), path.backend


class BackendRef(Struct, frozen=True):
    group: str = ""
    kind: str = "Service"
    namespace: str = ""
    """The backend's namespace; empty for that of the route."""
    name: str = ""
    port: Int32 = 0
    weight: Int32 = 1
    """The backend's share of the requests. With 0, it gets none."""

    @property
    def is_service(self) -> bool:
        return self.group == "" and self.kind == "Service"


class RouteRule(Struct, frozen=True):
    backend_refs: tuple[BackendRef, ...] = ()


class RouteSpec(Struct, frozen=True):
    rules: tuple[RouteRule, ...] = ()


class GatewayRoute(Object, frozen=True, kw_only=True):
    """Base class of the routes of the Gateway API."""

    spec: RouteSpec = RouteSpec()

    def backends(self) -> Iterator[tuple[Address, BackendRef]]:
        """Yield each backend, after the path of its field."""
        for rule_index, rule in enumerate(self.spec.rules):
            for index, backend in enumerate(rule.backend_refs):
                yield ("spec", "rules", rule_index, "backendRefs", index), backend


class HTTPRoute(GatewayRoute, frozen=True, kw_only=True):
    kind_name = "HTTPRoute.gateway.networking.k8s.io"


class GRPCRoute(GatewayRoute, frozen=True, kw_only=True):
    kind_name = "GRPCRoute.gateway.networking.k8s.io"
