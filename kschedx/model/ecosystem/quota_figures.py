"""Extracts the name and the amounts of an exceeded quota from an error message.

The message is that of the API server for a ResourceQuota, as in "exceeded quota: team, requested:
pods=1, used: pods=10, limited: pods=10", or that of Google Cloud or Azure. A saved snapshot must
not hold whole messages, as they can contain credentials. It stores only this extract, so the
patterns are narrow and leave no room for free text.
"""

import re
from typing import Final, NamedTuple

from kschedx.base.credentials import AZURE_QUOTA, GOOGLE_QUOTA, without_credentials
from kschedx.base.lazy_regex import lazy_compile

_AMOUNT: Final = r"[a-z\d][\w./-]{0,252}=\d{1,19}(?:\.\d{1,9})?(?:e\d\d?|[KMGTPE]i|[numkMGTPE])?"
"""Matches one resource with its quantity, such as "requests.cpu=500m"."""
_AMOUNTS: Final = rf"({_AMOUNT}(?:,{_AMOUNT}){{0,19}})"
_RESOURCE_QUOTA: Final = lazy_compile(
    rf"exceeded quota: ([a-z\d.-]{{1,253}}), requested: {_AMOUNTS}, used: {_AMOUNTS}, "
    rf"limited: {_AMOUNTS}(?![\w=])",
    re.ASCII,
)
_PUBLIC_RESOURCE: Final = lazy_compile(
    r"(?:(?:requests|limits)\.)?(?:cpu|memory|storage|ephemeral-storage|pods)="
)
"""Matches the amounts of standard resources, whose names reveal nothing about the user."""
_CLOUD_QUOTAS: Final = (
    lazy_compile(
        rf"(Quota '{GOOGLE_QUOTA}' exceeded)(\. Limit: \d{{1,12}}(?:\.\d)?"
        r"(?: in region [a-z]{2,15}-[a-z]{4,9}\d\d?\b| globally)?)?",
        re.ASCII,
    ),
    lazy_compile(
        rf"(approved {AZURE_QUOTA} Cores quota)(?:.{{0,200}}?( Current Limit: \d{{1,9}}(?:, "
        r"(?:Current Usage|Additional Required|\(Minimum\) New Limit Required): \d{1,9}){0,3}))?",
        re.ASCII,
    ),
)
"""The quota errors of Google Cloud and of Azure. Only the text in the capture groups is kept."""


def quota_figures(message: str, *, with_names: bool = True) -> str:
    """Return the part of `message` with a quota's name and amounts; empty if it has none.

    If `with_names` is false, only a ResourceQuota is reported, without its name and with only the
    amounts of standard resources.
    """
    # "uota" is a quick test for both "Quota" and "quota".
    text = without_credentials(message) if "uota" in message else ""
    if match := _RESOURCE_QUOTA.search(text):
        if with_names:
            return match[0]
        requested, used, limited = map(_public_amounts, match.groups()[1:])
        if not (requested and used and limited):
            return ""
        return f"exceeded quota: ..., requested: {requested}, used: {used}, limited: {limited}"
    if with_names:
        for pattern in _CLOUD_QUOTAS:
            if match := pattern.search(text):
                return "".join(match.groups(""))
    return ""


class ExceededLimit(NamedTuple):
    """One limit of a ResourceQuota that has refused an object, with the message's quantities."""

    resource: str
    requested: str
    used: str
    limited: str


def exceeded_limits(message: str) -> list[ExceededLimit]:
    """Return the limits that a ResourceQuota's refusal names; empty for any other message."""
    match = _RESOURCE_QUOTA.search(quota_figures(message))
    if match is None:
        return []
    requested, used, limited = (
        dict(amount.split("=") for amount in amounts.split(",")) for amounts in match.groups()[1:]
    )
    return [
        ExceededLimit(resource, requested[resource], used[resource], limited[resource])
        for resource in requested
        if resource in used and resource in limited
    ]


def _public_amounts(amounts: str) -> str:
    """Return only the standard resources of a list such as "cpu=1,example.com/fpga=2"."""
    return ",".join(filter(_PUBLIC_RESOURCE.match, amounts.split(",")))
