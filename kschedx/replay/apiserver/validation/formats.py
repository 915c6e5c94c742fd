"""The formats that the API server requires of strings, such as that of a DNS label.

Each `StringFormat` has a test and a description for the user. `rule_table.py` says which field
needs which format, and a violation becomes a message such as "metadata.name must be at most 63
lower-case letters, digits and - ...".

Upstream: apimachinery pkg/util/validation (v0.35.4); github.com/robfig/cron (v3) for schedules.
Differences: an address or a time zone needs only the right shape.
"""

import re
from collections.abc import Callable
from ipaddress import ip_network
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import label_key_error, label_value_error


class StringFormat(Record):
    """A format that a string must have."""

    description: str
    """The description of the format, which follows "must be" in a refusal."""
    accepts: Callable[[str], object]
    """A function whose result is truthy if a string has the format."""


def _regex_format(description: str, pattern: str) -> StringFormat:
    return StringFormat(description, lambda text: re.fullmatch(pattern, text, re.DOTALL))


_LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_DOMAIN: Final = rf"(?=.{{1,253}}$){_LABEL}(\.{_LABEL})*"
_PORT_NAME: Final = rf"(?=.{{1,15}}$)(?=.*[a-z])(?!.*--){_LABEL}"
_NO_DOT_DOT: Final = r"(?!(.*/)?\.\.(/.*)?$)"
"""A lookahead that rejects a path with a segment ".."."""
_ADDRESS: Final = r"[0-9]+(\.[0-9]+){3}|[0-9a-fA-F.:]*:[0-9a-fA-F.:]*"
_METADATA_FIELD: Final = r"metadata\.(name|namespace|uid|(labels|annotations)\['.*'\])"
"""The metadata that the downward API offers both to variables and to files."""
_ALPHANUMERIC_ENDS: Final = "that begin and end with a letter or digit"

DNS_LABEL: Final = _regex_format(
    f"at most 63 lower-case letters, digits and - {_ALPHANUMERIC_ENDS}", f"(?=.{{1,63}}$){_LABEL}"
)
SERVICE_NAME: Final = _regex_format(
    "at most 63 lower-case letters, digits and - that begin with a letter and do not end with -",
    f"(?=[a-z].{{0,62}}$){_LABEL}",
)
DNS_SUBDOMAIN: Final = _regex_format(
    f"lower-case letters, digits, - and . {_ALPHANUMERIC_ENDS}", _DOMAIN
)
NAME_PREFIX: Final = _regex_format(DNS_SUBDOMAIN.description, r"[a-z0-9][-a-z0-9.]*")
"""Like a DNS subdomain, but it may end with a dash, as a prefix of a name may."""
HOST: Final = _regex_format(
    "a host name in lower case, which may begin with *.", rf"(?![0-9.]+$)(\*\.)?{_DOMAIN}"
)
TLS_HOST: Final = _regex_format(HOST.description, rf"(\*\.)?{_DOMAIN}")
EXTERNAL_NAME: Final = _regex_format("a host name in lower case", rf"{_DOMAIN}\.?")
PATH_SEGMENT: Final = _regex_format("a name without / and %", r"(?!\.\.?$)[^/%]*")
LABEL_KEY: Final = StringFormat(
    f"at most 63 letters, digits, -, _ and . {_ALPHANUMERIC_ENDS}, after an optional DOMAIN/",
    lambda text: not label_key_error(text),
)
ANNOTATION_KEY: Final = StringFormat(
    LABEL_KEY.description, lambda text: not label_key_error(text.lower())
)
LABEL_VALUE: Final = StringFormat(
    f"at most 63 letters, digits, -, _ and . {_ALPHANUMERIC_ENDS}",
    lambda text: not label_value_error(text),
)
PORT_NAME: Final = _regex_format(
    "at most 15 lower-case letters, digits and - with at least one letter", _PORT_NAME
)
NAMED_PORT: Final = _regex_format(
    f"a number without quotes, or {PORT_NAME.description}", _PORT_NAME
)
PERCENTAGE: Final = _regex_format("a number without quotes, or a percentage such as 25%", "[0-9]+%")
PERCENTAGE_UP_TO_100: Final = _regex_format(
    "a number without quotes, or a percentage of at most 100%", "0*([0-9]{1,2}|100)%"
)
"""A percentage from 0% to 100%."""
DATA_KEY: Final = _regex_format(
    "at most 253 letters, digits, -, _ and .", r"(?!\.$|\.\.)[-._a-zA-Z0-9]{1,253}"
)
VARIABLE_NAME: Final = _regex_format("printable ASCII without =", "[ -<>-~]+")
OLD_VARIABLE_NAME: Final = _regex_format(
    "letters, digits, -, _ and . that do not begin with a digit", "[-._a-zA-Z][-._a-zA-Z0-9]*"
)
"""The name of an environment variable up to Kubernetes 1.31."""
HEADER_NAME: Final = _regex_format("letters, digits and -", "[-A-Za-z0-9]+")
TRIMMED: Final = StringFormat("without spaces at its ends", lambda text: text == text.strip())
GROUP_AND_VERSION: Final = _regex_format("a group and a version, such as apps/v1", "[^/]+/[^/]*")
RELATIVE_PATH: Final = _regex_format("a relative path without ..", f"{_NO_DOT_DOT}[^/].*")
PATH_WITHOUT_PARENT: Final = _regex_format("a path without ..", f"{_NO_DOT_DOT}.*")
ABSOLUTE_PATH: Final = _regex_format("a path that begins with /", "/.*")
IP_ADDRESS: Final = _regex_format("an IP address", _ADDRESS)
CLUSTER_IP: Final = _regex_format("an IP address or None", f"None|{_ADDRESS}")
NETWORK: Final = _regex_format("a network such as 10.0.0.0/8", rf"\s*({_ADDRESS})/[0-9]{{1,3}}\s*")


def _is_strict_network(text: str) -> bool:
    try:
        return "/" in text and not getattr(ip_network(text).network_address, "ipv4_mapped", None)
    except ValueError:
        return False


STRICT_NETWORK: Final = StringFormat(
    "a network without bits of a host or leading zeros, such as 10.20.0.0/24", _is_strict_network
)
RESOURCE_NAME: Final = _regex_format(
    "cpu, memory, ephemeral-storage, hugepages-SIZE or DOMAIN/NAME",
    "cpu|memory|ephemeral-storage|hugepages-.+|.+/.+",
)
RESOURCE_FIELD: Final = _regex_format(
    "requests. or limits. followed by cpu, memory, ephemeral-storage or hugepages-SIZE",
    r"(requests|limits)\.(cpu|memory|ephemeral-storage|hugepages-.*)",
)
ENV_FIELD_PATH: Final = _regex_format(
    "a field such as metadata.name, metadata.namespace, spec.nodeName or status.podIP",
    rf"{_METADATA_FIELD}|spec\.(nodeName|host|serviceAccountName)|status\.(host|pod)IPs?",
)
"""The `fieldPath` of an environment variable that uses the downward API."""
VOLUME_FIELD_PATH: Final = _regex_format(
    "metadata.name, metadata.namespace, metadata.uid, metadata.labels or metadata.annotations",
    rf"{_METADATA_FIELD}|metadata\.(labels|annotations)",
)
"""The `fieldPath` of a file in a downwardAPI volume."""
SYSCTL: Final = _regex_format(
    "a name such as net.core.somaxconn", r"([a-z0-9]([-_a-z0-9]*[a-z0-9])?([./](?=.)|$))+"
)
TIME_ZONE: Final = _regex_format(
    "a time zone such as Europe/Berlin",
    r"(?!Local$)(posix/|right/)?[A-Z][-+\w]{1,13}(/[A-Z][-+\w]{1,30})*",
)
SECURITY_VERSION: Final = _regex_format(
    "latest or a version such as v1.30", r"latest|v1\.(0|[1-9][0-9]*)"
)
"""The version in a namespace's labels for Pod Security admission."""

_CRON_SHORTCUT: Final = r"@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)"
_CRON_FIELDS: Final = (
    (range(60), ""),
    (range(24), ""),
    (range(1, 32), ""),
    (range(1, 13), "jan feb mar apr may jun jul aug sep oct nov dec"),
    (range(7), "sun mon tue wed thu fri sat"),
)
"""The valid numbers and names for minute, hour, day of the month, month and day of the week."""


def _is_schedule(text: str) -> bool:
    """Return whether a text is a valid schedule of a CronJob."""
    # A new CronJob must not have a time zone in its schedule, but an older one may keep it.
    if re.fullmatch(_CRON_SHORTCUT, text) or "TZ=" in text:
        return True
    fields = text.lower().split()
    if len(fields) != len(_CRON_FIELDS):
        return False
    for field, (numbers, names) in zip(fields, _CRON_FIELDS, strict=True):
        ranges = filter(None, field.split(","))
        if not all(_is_cron_range(cron_range, numbers, names.split()) for cron_range in ranges):
            return False
    return True


def _is_cron_range(text: str, numbers: range, names: list[str]) -> bool:
    """Return whether a text such as "1-5/2" is valid in a field with these numbers and names."""
    span, slash, step = text.partition("/")
    if slash and not re.fullmatch(r"\+?0*[1-9][0-9]*", step):
        return False
    ends = span.split("-")
    return ends[0] in ("*", "?") or all(
        end in names or (re.fullmatch(r"\+?[0-9]{1,9}", end) and int(end) in numbers)
        for end in ends
    )


SCHEDULE: Final = StringFormat('a schedule of five parts, such as "0 3 * * *"', _is_schedule)
NAME_FORMATS: Final = frozendict() | {
    "service-name": SERVICE_NAME,
    "dns-label": DNS_LABEL,
    "dns-subdomain": DNS_SUBDOMAIN,
    "path-segment": PATH_SEGMENT,
}
"""The formats of objects' names, the narrowest first. `schema_rules.tsv` refers to the keys."""
