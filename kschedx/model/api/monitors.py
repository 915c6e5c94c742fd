"""API types for the ServiceMonitor and the PodMonitor of the Prometheus Operator.

Only the fields with which a monitor finds its targets are declared.

Upstream: prometheus-operator pkg/apis/monitoring/v1 (v0.86).
"""

from kschedx.model.api.meta import IntOrString, LabelSelector, Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.struct import Struct


class MonitoredNamespaces(Struct, frozen=True):
    any: bool = False
    match_names: tuple[str, ...] = ()


class MonitorEndpoint(Struct, frozen=True):
    port: str = ""
    """The name of a Service's port, or in a PodMonitor that of a container's port."""
    port_number: Int32 = 0
    """The number of a container's port. Only a PodMonitor has it."""
    target_port: IntOrString | None = None
    """The name or number of a container's port. It counts only if the other two are not set."""


class MonitorSpec(Struct, frozen=True):
    selector: LabelSelector = LabelSelector()
    namespace_selector: MonitoredNamespaces = MonitoredNamespaces()
    endpoints: tuple[MonitorEndpoint, ...] = ()
    """The endpoints of a ServiceMonitor."""
    pod_metrics_endpoints: tuple[MonitorEndpoint, ...] = ()
    """The endpoints of a PodMonitor."""


class Monitor(Object, frozen=True, kw_only=True):
    """Base class of the monitors."""

    spec: MonitorSpec = MonitorSpec()

    def looks_in(self, namespace: str) -> bool:
        """Return whether the monitor looks for targets in a namespace; by default in its own."""
        selector = self.spec.namespace_selector
        return selector.any or namespace in (selector.match_names or (self.namespace,))


class ServiceMonitor(Monitor, frozen=True, kw_only=True):
    kind_name = "ServiceMonitor.monitoring.coreos.com"


class PodMonitor(Monitor, frozen=True, kw_only=True):
    kind_name = "PodMonitor.monitoring.coreos.com"
