"""The formats that the API server requires of strings, such as that of a DNS label.

Upstream: apimachinery pkg/util/validation (v0.35.4); github.com/robfig/cron (v3) for schedules.
Differences: an address or a time zone needs only the right shape.
"""

import re
from collections.abc import Callable
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import label_key_error, label_value_error


class StringFormat(Record):
    """A set of strings."""

    words: str
    """What follows "must be" in a refusal."""
    accepts: Callable[[str], object]


def _matching(words: str, pattern: str) -> StringFormat:
    return StringFormat(words, lambda text: re.fullmatch(pattern, text, re.DOTALL))


_LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_DOMAIN: Final = rf"(?=.{{1,253}}$){_LABEL}(\.{_LABEL})*"
_PORT_NAME: Final = rf"(?=.{{1,15}}$)(?=.*[a-z])(?!.*--){_LABEL}"
_NO_PARENT: Final = r"(?!(.*/)?\.\.(/.*)?$)"
_ADDRESS: Final = r"[0-9]+(\.[0-9]+){3}|[0-9a-fA-F.:]*:[0-9a-fA-F.:]*"
_OF_METADATA: Final = r"metadata\.(name|namespace|uid|(labels|annotations)\['.*'\])"
_ENDS: Final = "that begin and end with a letter or digit"

DNS_LABEL: Final = _matching(
    f"at most 63 lower-case letters, digits and - {_ENDS}", f"(?=.{{1,63}}$){_LABEL}"
)
SERVICE_NAME: Final = _matching(
    "at most 63 lower-case letters, digits and - that begin with a letter and do not end with -",
    f"(?=[a-z].{{0,62}}$){_LABEL}",
)
DNS_SUBDOMAIN: Final = _matching(f"lower-case letters, digits, - and . {_ENDS}", _DOMAIN)
NAME_PREFIX: Final = _matching(DNS_SUBDOMAIN.words, r"[a-z0-9][-a-z0-9.]*")
HOST: Final = _matching(
    "a host name in lower case, which may begin with *.", rf"(?![0-9.]+$)(\*\.)?{_DOMAIN}"
)
TLS_HOST: Final = _matching(HOST.words, rf"(\*\.)?{_DOMAIN}")
EXTERNAL_NAME: Final = _matching("a host name in lower case", rf"{_DOMAIN}\.?")
PATH_SEGMENT: Final = _matching("a name without / and %", r"(?!\.\.?$)[^/%]*")
LABEL_KEY: Final = StringFormat(
    f"at most 63 letters, digits, -, _ and . {_ENDS}, after an optional DOMAIN/",
    lambda text: not label_key_error(text),
)
ANNOTATION_KEY: Final = StringFormat(
    LABEL_KEY.words, lambda text: not label_key_error(text.lower())
)
LABEL_VALUE: Final = StringFormat(
    f"at most 63 letters, digits, -, _ and . {_ENDS}", lambda text: not label_value_error(text)
)
PORT_NAME: Final = _matching(
    "at most 15 lower-case letters, digits and - with at least one letter", _PORT_NAME
)
NAMED_PORT: Final = _matching(f"a number without quotes, or {PORT_NAME.words}", _PORT_NAME)
PERCENTAGE: Final = _matching("a number without quotes, or a percentage such as 25%", "[0-9]+%")
SHARE: Final = _matching(
    "a number without quotes, or a percentage of at most 100%", "0*([0-9]{1,2}|100)%"
)
DATA_KEY: Final = _matching(
    "at most 253 letters, digits, -, _ and .", r"(?!\.$|\.\.)[-._a-zA-Z0-9]{1,253}"
)
VARIABLE_NAME: Final = _matching("printable ASCII without =", "[ -<>-~]+")
OLD_VARIABLE_NAME: Final = _matching(
    "letters, digits, -, _ and . that do not begin with a digit", "[-._a-zA-Z][-._a-zA-Z0-9]*"
)
HEADER_NAME: Final = _matching("letters, digits and -", "[-A-Za-z0-9]+")
TRIMMED: Final = StringFormat("without spaces at its ends", lambda text: text == text.strip())
WITH_GROUP: Final = _matching("a group and a version, such as apps/v1", "[^/]+/[^/]*")
RELATIVE_PATH: Final = _matching("a relative path without ..", f"{_NO_PARENT}[^/].*")
PATH_WITHOUT_PARENT: Final = _matching("a path without ..", f"{_NO_PARENT}.*")
ABSOLUTE_PATH: Final = _matching("a path that begins with /", "/.*")
IP_ADDRESS: Final = _matching("an IP address", _ADDRESS)
CLUSTER_IP: Final = _matching("an IP address or None", f"None|{_ADDRESS}")
NETWORK: Final = _matching("a network such as 10.0.0.0/8", rf"\s*({_ADDRESS})/[0-9]{{1,3}}\s*")
RESOURCE_NAME: Final = _matching(
    "cpu, memory, ephemeral-storage, hugepages-SIZE or DOMAIN/NAME",
    "cpu|memory|ephemeral-storage|hugepages-.+|.+/.+",
)
RESOURCE_FIELD: Final = _matching(
    "requests. or limits. followed by cpu, memory, ephemeral-storage or hugepages-SIZE",
    r"(requests|limits)\.(cpu|memory|ephemeral-storage|hugepages-.*)",
)
FIELD_OF_VARIABLE: Final = _matching(
    "a field such as metadata.name, metadata.namespace, spec.nodeName or status.podIP",
    rf"{_OF_METADATA}|spec\.(nodeName|host|serviceAccountName)|status\.(host|pod)IPs?",
)
FIELD_OF_FILE: Final = _matching(
    "metadata.name, metadata.namespace, metadata.uid, metadata.labels or metadata.annotations",
    rf"{_OF_METADATA}|metadata\.(labels|annotations)",
)
SYSCTL: Final = _matching(
    "a name such as net.core.somaxconn", r"([a-z0-9]([-_a-z0-9]*[a-z0-9])?([./](?=.)|$))+"
)
TIME_ZONE: Final = _matching(
    "a time zone such as Europe/Berlin",
    r"(?!Local$)(posix/|right/)?[A-Z][-+\w]{1,13}(/[A-Z][-+\w]{1,30})*",
)
SECURITY_VERSION: Final = _matching(
    "latest or a version such as v1.30", r"latest|v1\.(0|[1-9][0-9]*)"
)

_SHORTCUT: Final = r"@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)"
_PARTS_OF_SCHEDULE: Final = (
    (range(60), ""),
    (range(24), ""),
    (range(1, 32), ""),
    (range(1, 13), "jan feb mar apr may jun jul aug sep oct nov dec"),
    (range(7), "sun mon tue wed thu fri sat"),
)


def _is_schedule(text: str) -> bool:
    if re.fullmatch(_SHORTCUT, text) or "TZ=" in text:  # older objects may keep a zone here
        return True
    parts = text.lower().split()
    return len(parts) == len(_PARTS_OF_SCHEDULE) and all(
        _is_span(span, numbers, names.split())
        for part, (numbers, names) in zip(parts, _PARTS_OF_SCHEDULE, strict=True)
        for span in filter(None, part.split(","))
    )


def _is_span(text: str, numbers: range, names: list[str]) -> bool:
    """Return whether a text such as "1-5/2" is valid in one part of a schedule."""
    span, slash, step = text.partition("/")
    if slash and not re.fullmatch(r"\+?0*[1-9][0-9]*", step):
        return False
    ends = span.split("-")
    return ends[0] in ("*", "?") or all(
        end in names or (re.fullmatch(r"\+?[0-9]{1,9}", end) and int(end) in numbers)
        for end in ends
    )


SCHEDULE: Final = StringFormat('a schedule of five parts, such as "0 3 * * *"', _is_schedule)
NAMES: Final = {
    "service-name": SERVICE_NAME,
    "dns-label": DNS_LABEL,
    "dns-subdomain": DNS_SUBDOMAIN,
    "path-segment": PATH_SEGMENT,
}
"""The formats of objects' names, the narrowest first."""
