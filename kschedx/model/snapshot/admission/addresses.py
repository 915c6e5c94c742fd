"""Finds the names of Services in the variables and arguments of a container.

For example, "redis://cache.shop.svc:6379/0" names port 6379 of Service cache in namespace shop. A
name with fewer parts can be read in two ways: cache.shop may also be the pod cache behind Service
shop. Both readings are returned, and the Services that exist decide between them.

Upstream: the DNS specification of Kubernetes (kubernetes/dns, docs/specification.md), and the
search path of pkg/kubelet/network/dns/dns.go (v1.35.4).
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import items_at, value_at
from kschedx.base.record import replace
from kschedx.model.api.pod_links import AddressForm, ServiceAddress
from kschedx.model.api.schema import Value

MAX_PORT: Final = 65535
_MAX_EXPANDED_LENGTH: Final = 100_000
"""Variables that refer to each other can double their length at each step."""
_OWN_NAMESPACE: Final = "\x00"
"""Stands for the value of a variable that the downward API fills with the pod's namespace."""
_UNKNOWN: Final = "\x01"
"""Stands for a part of a text that a shell, a template or the kubelet still fills in."""

_REFERENCE: Final = lazy_compile(r"\$\$|\$\(([\w.-]+)\)")
_PLACEHOLDER: Final = lazy_compile(r"""\$?\{\{?[^{}"']*\}+|\$\([^()]*\)|\$\w+|<[\w-]+>|%[sd]|\*""")
_WORD: Final = lazy_compile(r"""[^\s"'`]+""")
_USER: Final = lazy_compile(r"(://|^|[=,;])(?:(?!://).){0,500}@")
"""Matches a user and a password, which may contain any character, up to their "@"."""
_LIST_ITEM: Final = lazy_compile(r"[^,;|]+")
_HOST_AND_PORT: Final = r"(?P<host>[\w.\x00\x01-]+)(?::(?P<port>[\w.\x01-]+))?"
_URL: Final = lazy_compile(r"(?<![a-zA-Z0-9+])(?P<scheme>[a-zA-Z0-9+]+):/{2,3}" + _HOST_AND_PORT)
_PLAIN_HOST: Final = lazy_compile(r"(?P<scheme>)(?<![\w.:/\x00\x01-])" + _HOST_AND_PORT)
"""Matches a host without a scheme, but no part of a path."""
_DNS_LABEL: Final = lazy_compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
_NOT_FOR_CONNECTIONS: Final = lazy_compile(
    r"no[_-]?proxy|nonproxy|allowed|trusted|origins?\b|issuer|audience|dns[_-]?names"
    r"|alt[_-]?names|(\b|_)sans?\b",
    re.IGNORECASE,
)
"""Matches the names of variables and options that list hosts to which nothing connects."""
_DEFAULT_PORTS: Final = frozendict() | {
    "amqp": 5672,
    "http": 80,
    "https": 443,
    "mongodb": 27017,
    "mysql": 3306,
    "nats": 4222,
    "postgres": 5432,
    "postgresql": 5432,
    "redis": 6379,
    "ws": 80,
    "wss": 443,
}
"""The port of a URL that states none, by scheme."""
_CLUSTER_DOMAINS: Final = ("", "cluster", "cluster.local")
_OTHER_CLUSTERS: Final = "clusterset.local"
"""The domain of the Multi-Cluster Services API, whose Services may be in any cluster."""


def addresses_in(container: Value) -> Iterator[ServiceAddress]:
    """Yield the addresses in the variables, the command and the arguments of a container."""
    name = str(container.get("name"))
    values = _variable_values(container)
    for variable, value in values.items():
        if is_for_connections(variable):
            for address in addresses_in_text(value):
                yield replace(address, container=name, variable=variable)
    for field in ("command", "args"):
        for argument in arguments_in(container, field):
            option = argument.partition("=")[0] if argument.startswith("-") else ""
            if is_for_connections(option):
                for address in addresses_in_text(_expanded(argument, values)):
                    yield replace(address, container=name, field=field)


def is_for_connections(name: str) -> bool:
    """Return False if a variable or an option of this name only lists hosts, as NO_PROXY does."""
    return not _NOT_FOR_CONNECTIONS.search(name)


def arguments_in(container: Value, field: str) -> list[str]:
    """Return the items of a container's "command" or "args"."""
    arguments = container.get(field)
    return list(map(str, arguments)) if isinstance(arguments, list) else []


def _variable_values(container: Value) -> dict[str, str]:
    """Return the variables that a container states, with references to earlier ones expanded."""
    values: dict[str, str] = {}
    for entry in items_at(container, "env"):
        name = str(entry.get("name"))
        if not entry.get("valueFrom"):
            values[name] = _expanded(str(entry.get("value") or ""), values)
        elif value_at(entry, "valueFrom.fieldRef.fieldPath") == "metadata.namespace":
            values[name] = _OWN_NAMESPACE
        else:
            values[name] = _UNKNOWN
    return values


def _expanded(text: str, values: Mapping[str, str]) -> str:
    """Replace each $(NAME) that is in `values`, as the kubelet does. $$ is an escaped $."""
    if "$" not in text:
        return text

    def value_of(match: re.Match[str]) -> str:
        return values.get(match[1], _UNKNOWN) if match[1] else "$"

    length = sum(len(value_of(match)) for match in _REFERENCE.finditer(text))
    return _REFERENCE.sub(value_of, text) if length <= _MAX_EXPANDED_LENGTH else _UNKNOWN


def addresses_in_text(text: str) -> Iterator[ServiceAddress]:
    """Yield each way in which a host in a text can be read as a Service."""
    if "." not in text and ":" not in text:
        return  # a bare word
    for match in _hosts_in(text):
        scheme = match["scheme"].lower()
        host = match["host"].lower().removesuffix(".")
        is_bare_word = not scheme and "." not in host
        if is_bare_word and not match["port"]:
            continue
        has_ordinal = host.partition(".")[0].rpartition("-")[2].isdigit()
        for address in _readings(host, "url" if scheme else "short"):
            with_port = _with_port(address, match["port"], scheme)
            # Without a port, backup.db is more likely a file than the pod backup of Service db.
            is_like_file = address.form == "short" and address.is_of_one_pod and not has_ordinal
            if with_port.port or not (is_bare_word or is_like_file):
                yield with_port


def _hosts_in(text: str) -> Iterator[re.Match[str]]:
    """Yield the scheme, host and port of all that may be a host. A URL's path is left out."""
    for word in _WORD.findall(_PLACEHOLDER.sub(_UNKNOWN, text)):
        without_user = _USER.sub(r"\1", word) if "@" in word else word
        for item in _LIST_ITEM.findall(without_user):
            if "://" not in item:
                yield from _PLAIN_HOST.finditer(item)
            elif url := _URL.search(item):
                yield url


def _with_port(address: ServiceAddress, port: str | None, scheme: str) -> ServiceAddress:
    if port is None:
        default = _DEFAULT_PORTS.get(scheme, 0)
        return replace(address, port=default, is_port_implied=bool(default))
    is_number = port.isascii() and port.isdigit() and len(port) <= len(str(MAX_PORT))
    return replace(address, port=int(port)) if is_number and int(port) <= MAX_PORT else address


def _readings(host: str, form: AddressForm) -> Iterator[ServiceAddress]:
    """Yield the Services that a host name can stand for. `form` is that of a name without .svc."""
    labels = host.split(".")
    # Each reading has the labels before the Service's name, that name, and the namespace.
    if "svc" in labels[2:]:
        end = labels.index("svc", 2)
        domain = ".".join(labels[end + 1 :])
        if domain == _OTHER_CLUSTERS:
            return
        # Another domain may be the cluster's own, or that of any host outside.
        form = "full" if domain in _CLUSTER_DOMAINS else form
        readings = [(labels[: end - 2], labels[end - 2], labels[end - 1])]
    else:
        readings = [(labels[:-1], labels[-1], _OWN_NAMESPACE)]
        if len(labels) > 1:
            readings.insert(0, (labels[:-2], labels[-2], labels[-1]))
    for pod, service, namespace in readings:
        is_own = namespace == _OWN_NAMESPACE
        is_valid = _DNS_LABEL.fullmatch(service) and (is_own or _DNS_LABEL.fullmatch(namespace))
        if not is_valid or service.isdigit() or service == "localhost" or len(pod) > 1:
            continue
        if pod == [""]:
            continue  # a domain, as in .cache.shop.svc
        if (service, namespace) == ("kubernetes", "default"):
            continue  # the API server makes this Service itself
        yield ServiceAddress(
            service, "" if is_own else namespace, is_of_one_pod=bool(pod), form=form
        )
