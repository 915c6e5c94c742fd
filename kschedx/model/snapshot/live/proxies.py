"""Choice of the proxy for an API server, by the rules of Go programs such as kubectl.

Upstream: golang.org/x/net/http/httpproxy/proxy.go. Python's own rules differ: they prefer lower
case, read ALL_PROXY, and know neither "*.domain" nor default ports.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from typing import Final
from urllib.parse import SplitResult

from kschedx.base.lazy_regex import lazy_compile

PORTS: Final = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
"""The schemes that a proxy can have, with their default ports."""
_HOST_AND_PORT: Final = lazy_compile(r"\[([^\[\]]*)\]:([^:]*)|([^:\[\]]*):([^:]*)")


def proxy_for(server: SplitResult, environment: Mapping[str, str]) -> str:
    """Return the proxy URL that the environment variables set for the server, or ""."""

    def variable(name: str) -> str:
        return environment.get(name.upper()) or environment.get(name, "")

    proxy = variable(f"{server.scheme}_proxy")
    host = server.hostname or ""
    port = str(server.port or PORTS[server.scheme])
    address = _ip(host)
    if not proxy or host == "localhost" or (address is not None and address.is_loopback):
        return ""
    entries = (entry.strip().lower() for entry in variable("no_proxy").split(","))
    if any(_excludes(entry, host, port) for entry in entries):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _excludes(entry: str, host: str, port: str) -> bool:
    """Return whether one entry of NO_PROXY names the server."""
    address = _ip(host)
    if entry == "*":
        return True
    if "/" in entry and address is not None:
        with suppress(ValueError):
            return address in ip_network(entry, strict=False)
    match = _HOST_AND_PORT.fullmatch(entry)
    name, only_port = (match[1] or match[3], match[2] or match[4]) if match else (entry, "")
    if not name or only_port not in (None, "", port):
        return False
    if address is not None or _ip(name) is not None:
        return address == _ip(name)
    if name.startswith((".", "*.")):
        return host.endswith(name.removeprefix("*"))
    return host == name or host.endswith(f".{name}")


def _ip(text: str) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(text)
    except ValueError:
        return None
