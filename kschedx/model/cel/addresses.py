"""CEL functions for IP addresses, networks, URLs and named formats.

A device selector can call them, as in `cidr('10.0.0.0/8').containsIP('10.1.2.3')`. The table
`FUNCTIONS` at the end maps their signatures to the implementations here. An EvaluationError means
that Kubernetes would fail too, and a NotEvaluatedError that kschedx cannot tell the result.

Upstream: apiserver pkg/cel/library/ip.go, cidr.go, urls.go, format.go (v0.35.4).
Differences: errors do not say why a string is invalid. Unusual URLs are not evaluated. Only formats
for names, such as dns1123Label, are evaluated, and only for valid names.
"""

import re
from collections.abc import Callable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_interface
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.values import Format, Optional, Url, make_validity_test

_Address = IPv4Address | IPv6Address
_Network = IPv4Network | IPv6Network
_SIMPLE_URL: Final = lazy_compile(
    r"([a-zA-Z][a-zA-Z0-9+.-]*)://([a-zA-Z0-9.-]*)(?::([0-9]*))?((?:/[a-zA-Z0-9._~/-]*)?)"
)
"""The URLs that are evaluated: scheme://host:port/path, with no user, query or escapes."""
_DNS_LABEL: Final = r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
_FORMAT_PATTERNS: Final = frozendict() | {
    "dns1123Label": _DNS_LABEL,
    "dns1123Subdomain": (
        r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
    ),
    "dns1035Label": rf"(?=[a-z]){_DNS_LABEL}",
    "labelValue": r"(?:[A-Za-z0-9](?:[-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?",
    "uuid": r"(?i:[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12})",
}
"""A regular expression for the valid strings of each named format that is evaluated."""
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
"""The other named formats. An expression may use them, but they are not evaluated."""


def _parse_ip(text: str) -> _Address:
    try:
        address = ip_address(text)
    except ValueError:
        address = None
    # Unlike Python, Kubernetes rejects a zone ("fe80::1%eth0") and an IPv4-mapped IPv6 address.
    is_mapped = isinstance(address, IPv6Address) and address.ipv4_mapped is not None
    if address is None or "%" in text or is_mapped:
        raise EvaluationError(
            f"IP Address {go_quote(text)} parse error during conversion from string"
        )
    return address


def _parse_network(text: str) -> _Network:
    address, slash, length = text.partition("/")
    try:
        # Go accepts only a plain number after the slash. Python also accepts "08" or a netmask.
        is_plain_number = length.isascii() and length.isdecimal() and str(int(length)) == length
        network = ip_interface(text).network if slash and is_plain_number else None
        _parse_ip(address)  # raises for the addresses that only Kubernetes rejects
    except ValueError, EvaluationError:
        network = None
    if network is None:
        raise EvaluationError("network address parse error during conversion from string")
    return network


def _contains_ip(network: _Network, address: str | _Address) -> bool:
    if isinstance(address, str):
        address = _parse_ip(address)
    return address in network


def _contains_network(network: _Network, other: str | _Network) -> bool:
    other = _parse_network(other) if isinstance(other, str) else other
    return (
        other.version == network.version
        and other.prefixlen >= network.prefixlen
        and other.network_address in network
    )


def _parse_url(text: str) -> Url:
    match = _SIMPLE_URL.fullmatch(text)
    if match is None:
        raise NotEvaluatedError(f"kschedx does not evaluate the URL {text[:60]!r}")
    scheme, host, port, path = match.groups()
    return Url(scheme.lower(), host, port or "", path)


def _validate_format(named_format: Format, text: str) -> Optional:
    """Implement `format.validate(text)`, which gives an empty optional for a valid string.

    For an invalid string, Kubernetes gives a list of messages, which kschedx does not reproduce.
    """
    if named_format.name not in _FORMAT_PATTERNS or not re.fullmatch(
        _FORMAT_PATTERNS[named_format.name], text
    ):
        raise NotEvaluatedError(
            f"kschedx does not evaluate why {text[:60]!r} is no {named_format.name}"
        )
    return Optional()


def _format_function(name: str) -> Callable[[], Format]:
    """Return the implementation of a function such as `format.dns1123Label()`."""
    return lambda: Format(name)


# The names of the CEL types.
_IP: Final = "net.IP"
_CIDR: Final = "net.CIDR"
_URL_TYPE: Final = "kubernetes.URL"
_FORMAT: Final = "kubernetes.NamedFormat"

# Each row has signatures, separated by " | ", and their implementation. A semicolon follows the
# receiver of a method: "family(net.IP;) int" describes `address.family()`. A function whose
# implementation is None is type-checked, but not evaluated.
FUNCTIONS: Final[tuple[tuple[str, Callable[..., object] | None], ...]] = (
    (f"ip(string) {_IP}", _parse_ip),
    ("isIP(string) bool", make_validity_test(_parse_ip)),
    ("ip.isCanonical(string) bool", lambda text: str(_parse_ip(text)) == text),
    (f"family({_IP};) int", lambda address: address.version),
    (f"isUnspecified({_IP};) bool", lambda address: address.is_unspecified),
    (f"isLoopback({_IP};) bool", lambda address: address.is_loopback),
    (f"isLinkLocalMulticast({_IP};) bool | isLinkLocalUnicast({_IP};) bool", None),
    (f"isGlobalUnicast({_IP};) bool", None),
    (f"string({_IP}) string", str),
    (f"cidr(string) {_CIDR}", _parse_network),
    ("isCIDR(string) bool", make_validity_test(_parse_network)),
    (f"containsIP({_CIDR}; string) bool | containsIP({_CIDR}; {_IP}) bool", _contains_ip),
    (
        f"containsCIDR({_CIDR}; string) bool | containsCIDR({_CIDR}; {_CIDR}) bool",
        _contains_network,
    ),
    (f"ip({_CIDR};) {_IP} | masked({_CIDR};) {_CIDR} | string({_CIDR}) string", None),
    (f"prefixLength({_CIDR};) int", lambda network: network.prefixlen),
    (f"url(string) {_URL_TYPE}", _parse_url),
    # isURL() is never false here: a text that is no simple URL raises NotEvaluatedError.
    ("isURL(string) bool", lambda text: bool(_parse_url(text))),
    (f"getScheme({_URL_TYPE};) string", lambda url: url.scheme),
    (f"getHost({_URL_TYPE};) string", lambda url: f"{url.host}:{url.port}".removesuffix(":")),
    (f"getHostname({_URL_TYPE};) string", lambda url: url.host),
    (f"getPort({_URL_TYPE};) string", lambda url: url.port),
    (f"getEscapedPath({_URL_TYPE};) string", lambda url: url.path),
    (f"getQuery({_URL_TYPE};) map(string, list(string))", None),
    *(
        (f"format.{name}() {_FORMAT}", _format_function(name))
        for name in (*_FORMAT_PATTERNS, *_OTHER_FORMATS)
    ),
    (f"format.named(string) optional_type({_FORMAT})", None),
    (f"validate({_FORMAT}; string) optional_type(list(string))", _validate_format),
)
