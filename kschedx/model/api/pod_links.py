"""What a pod spec says about its links to other objects, without the value of any variable.

A Service's targetPort may be a port that only an argument names, and a variable may hold the
address of a Service. A typed `PodSpec` has neither variables nor arguments, so `PodLinks` keeps
what they say. The ports of probes are in `StartSettings`, and the declared ports in `PodSpec`.
"""

from typing import Literal

from kschedx.model.api.struct import Struct

AddressForm = Literal["full", "url", "short"]
"""How clearly a text names a Service.

"full" ends in .svc, as in cache.shop.svc, and can be nothing else. "url" is a shorter name after a
scheme, as in redis://cache:6379, and "short" is one without a scheme, as in cache:6379. Those two
may be hosts outside the cluster, and a short one may also be an image or a user with a password.
"""


class ServiceAddress(Struct, frozen=True):
    """A Service that a variable or an argument of a container names."""

    service: str
    namespace: str = ""
    """The Service's namespace; empty for that of the pod."""
    port: int = 0
    """The port; 0 if the text does not show it."""
    is_port_implied: bool = False
    """Whether `port` is only the default of the URL's scheme. Another variable may override it."""
    is_of_one_pod: bool = False
    """Whether the name is that of one pod behind the Service, as in cache-0.cache."""
    form: AddressForm = "full"
    container: str = ""
    field: Literal["env", "args", "command"] = "env"
    variable: str = ""
    """The name of the variable; empty for an argument, and in a snapshot file."""
    may_be_replaced: bool = False
    """Whether an edit of a workload from a snapshot file may have overwritten the address."""
    config_map: str = ""
    """The ConfigMap from which the variable has its value; empty if the pod states it."""
    key: str = ""
    """The key in that ConfigMap; empty in a snapshot file."""

    @property
    def target(self) -> tuple[str, str, int]:
        """The namespace, the Service and the port."""
        return self.namespace, self.service, self.port


class VariableSource(Struct, frozen=True):
    """A ConfigMap from which a container takes one variable, or all that it has."""

    container: str
    config_map: str
    key: str = ""
    """The only key that is taken; empty for `envFrom`."""
    variable: str = ""
    """The name of the variable, or for `envFrom` the prefix of the names."""
    overridden: tuple[str, ...] = ()
    """The variables that the container states itself, which outrank those of `envFrom`."""


class PodLinks(Struct, frozen=True):
    """The mounts, the mentioned ports and the addresses of one pod spec."""

    mounted_volumes: tuple[str, ...] = ()
    """The volumes that any container has in volumeMounts or volumeDevices."""
    addresses: tuple[ServiceAddress, ...] = ()
    """The addresses. One that is not "full" counts only if there is such a Service."""
    variable_sources: tuple[VariableSource, ...] = ()
    """The ConfigMaps that may have further addresses. A snapshot file has those addresses."""
    numbers: tuple[int, ...] = ()
    """The possible ports in variables, arguments, commands and annotations.

    Any of them may be a secret, such as a PIN. Ask `mentions`, and never print them.
    """
    searched_ports: tuple[int, ...] | None = None
    """The only ports for which `numbers` is complete, as in a snapshot file; None for all."""
    has_unread_settings: bool = False
    """Whether a ConfigMap or a Secret could name a port too, through a variable or a mount."""

    def mentions(self, port: int) -> bool | None:
        """Return whether anything but probes and declared ports has this number; None if unknown.

        False does not cover the ConfigMaps and Secrets of `has_unread_settings`.
        """
        if port in self.numbers:
            return True
        is_searched = self.searched_ports is None or port in self.searched_ports
        return False if is_searched else None
