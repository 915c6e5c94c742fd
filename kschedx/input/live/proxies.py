"""Choice of the proxy for an API server, by the rules of Go programs such as kubectl.

With HTTPS_PROXY and NO_PROXY set, kschedx must take the same route to the cluster as kubectl does.

Upstream: golang.org/x/net/http/httpproxy/proxy.go. Python's own rules differ: they prefer lower
case, read ALL_PROXY, and know neither "*.domain" nor default ports.
"""

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Final
from urllib.parse import SplitResult

from kschedx.base.lazy_regex import lazy_compile

DEFAULT_PORTS: Final = frozendict() | {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
"""The schemes that a proxy can have, with their default ports."""
_HOST_AND_PORT: Final = lazy_compile(r"\[([^\[\]]*)\]:([^:]*)|([^:\[\]]*):([^:]*)")
"""Pattern for "[IPv6]:port" in groups 1 and 2, or for "host:port" in groups 3 and 4."""


def proxy_for(server: SplitResult, environment: Mapping[str, str]) -> str:
    """Return the proxy URL that the environment sets for the server; "" to connect directly."""

    def variable(name: str) -> str:
        return environment.get(name.upper()) or environment.get(name, "")

    proxy = variable(f"{server.scheme}_proxy")
    host = server.hostname or ""
    port = str(server.port or DEFAULT_PORTS[server.scheme])
    address = _parse_ip(host)
    is_local = host == "localhost" or (address is not None and address.is_loopback)
    if not proxy or is_local:
        return ""
    entries = (entry.strip().lower() for entry in variable("no_proxy").split(","))
    if any(_no_proxy_entry_covers(entry, host, port) for entry in entries):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _no_proxy_entry_covers(entry: str, host: str, port: str) -> bool:
    """Return whether one entry of NO_PROXY covers the server at this host and port."""
    address = _parse_ip(host)
    if entry == "*":
        return True
    if "/" in entry and address is not None:  # a network such as 10.0.0.0/8
        with suppress(ValueError):
            return address in ip_network(entry, strict=False)
    entry_host = entry
    entry_port: str | None = ""
    if match := _HOST_AND_PORT.fullmatch(entry):
        entry_host = match[1] or match[3]
        entry_port = match[2] or match[4]
    if not entry_host or entry_port not in (None, "", port):
        return False
    if address is not None or _parse_ip(entry_host) is not None:
        return address == _parse_ip(entry_host)
    # ".example.com" and "*.example.com" cover only subdomains. "example.com" also covers itself.
    if entry_host.startswith((".", "*.")):
        return host.endswith(entry_host.removeprefix("*"))
    return host == entry_host or host.endswith(f".{entry_host}")


def _parse_ip(text: str) -> IPv4Address | IPv6Address | None:
    """Return the IP address that the text spells; None for a host name."""
    try:
        return ip_address(text)
    except ValueError:
        return None
