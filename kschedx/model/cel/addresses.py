"""CEL functions for IP addresses, networks, URLs and named formats.

Upstream: apiserver pkg/cel/library/ip.go, cidr.go, urls.go, format.go (v0.35.4).
Differences: errors do not say why a string is invalid. Unusual URLs are not evaluated. Only formats
for names, such as dns1123Label, are evaluated, and only for valid names.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_interface
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.values import Format, Optional, Url, is_valid

_Address = IPv4Address | IPv6Address
_Network = IPv4Network | IPv6Network
_URL: Final = lazy_compile(
    r"([a-zA-Z][a-zA-Z0-9+.-]*)://([a-zA-Z0-9.-]*)(?::([0-9]*))?((?:/[a-zA-Z0-9._~/-]*)?)"
)
_LABEL: Final = r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
_FORMATS: Final = {
    "dns1123Label": _LABEL,
    "dns1123Subdomain": (
        r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
    ),
    "dns1035Label": rf"(?=[a-z]){_LABEL}",
    "labelValue": r"(?:[A-Za-z0-9](?:[-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?",
    "uuid": r"(?i:[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12})",
}
_OTHER_FORMATS: Final = [
    "qualifiedName",
    "dns1123LabelPrefix",
    "dns1123SubdomainPrefix",
    "dns1035LabelPrefix",
    "uri",
    "byte",
    "date",
    "datetime",
]


def _ip(text: str) -> _Address:
    try:
        address = ip_address(text)
    except ValueError:
        address = None
    if address is None or "%" in text or (address.version == 6 and address.ipv4_mapped):  # noqa: PLR2004
        problem = "parse error during conversion from string"
        raise EvaluationError(f"IP Address {go_quote(text)} {problem}")
    return address


def _network(text: str) -> _Network:
    address, slash, length = text.partition("/")
    try:
        plain = length.isascii() and length.isdecimal() and str(int(length)) == length
        network = ip_interface(text).network if slash and plain else None
        _ip(address)
    except (ValueError, EvaluationError):
        network = None
    if network is None:
        raise EvaluationError("network address parse error during conversion from string")
    return network


def _has_ip(network: _Network, address: str | _Address) -> bool:
    return (_ip(address) if isinstance(address, str) else address) in network


def _has_network(network: _Network, other: str | _Network) -> bool:
    other = _network(other) if isinstance(other, str) else other
    return (
        other.version == network.version
        and other.prefixlen >= network.prefixlen
        and other.network_address in network
    )


def _url(text: str) -> Url:
    match = _URL.fullmatch(text)
    if match is None:
        raise NotEvaluatedError(f"kschedx does not evaluate the URL {text[:60]!r}")
    scheme, host, port, path = match.groups()
    return Url(scheme.lower(), host, port or "", path)


def _validate(form: Format, text: str) -> Optional:
    if form.name not in _FORMATS or not re.fullmatch(_FORMATS[form.name], text):
        raise NotEvaluatedError(f"kschedx does not evaluate why {text[:60]!r} is no {form.name}")
    return Optional()


def _format(name: str) -> Callable[[], Format]:
    return lambda: Format(name)


_IP: Final = "net.IP"
_CIDR: Final = "net.CIDR"
_URL_TYPE: Final = "kubernetes.URL"
_FORMAT: Final = "kubernetes.NamedFormat"
FUNCTIONS: Final[tuple[tuple[str, Callable[..., object] | None], ...]] = (
    (f"ip(string) {_IP}", _ip),
    ("isIP(string) bool", is_valid(_ip)),
    ("ip.isCanonical(string) bool", lambda text: str(_ip(text)) == text),
    (f"family({_IP};) int", lambda address: address.version),
    (f"isUnspecified({_IP};) bool", lambda address: address.is_unspecified),
    (f"isLoopback({_IP};) bool", lambda address: address.is_loopback),
    (f"isLinkLocalMulticast({_IP};) bool | isLinkLocalUnicast({_IP};) bool", None),
    (f"isGlobalUnicast({_IP};) bool", None),
    (f"string({_IP}) string", str),
    (f"cidr(string) {_CIDR}", _network),
    ("isCIDR(string) bool", is_valid(_network)),
    (f"containsIP({_CIDR}; string) bool | containsIP({_CIDR}; {_IP}) bool", _has_ip),
    (f"containsCIDR({_CIDR}; string) bool | containsCIDR({_CIDR}; {_CIDR}) bool", _has_network),
    (f"ip({_CIDR};) {_IP} | masked({_CIDR};) {_CIDR} | string({_CIDR}) string", None),
    (f"prefixLength({_CIDR};) int", lambda network: network.prefixlen),
    (f"url(string) {_URL_TYPE}", _url),
    ("isURL(string) bool", lambda text: bool(_url(text))),
    (f"getScheme({_URL_TYPE};) string", lambda url: url.scheme),
    (f"getHost({_URL_TYPE};) string", lambda url: f"{url.host}:{url.port}".removesuffix(":")),
    (f"getHostname({_URL_TYPE};) string", lambda url: url.host),
    (f"getPort({_URL_TYPE};) string", lambda url: url.port),
    (f"getEscapedPath({_URL_TYPE};) string", lambda url: url.path),
    (f"getQuery({_URL_TYPE};) map(string, list(string))", None),
    *((f"format.{name}() {_FORMAT}", _format(name)) for name in (*_FORMATS, *_OTHER_FORMATS)),
    (f"format.named(string) optional_type({_FORMAT})", None),
    (f"validate({_FORMAT}; string) optional_type(list(string))", _validate),
)
