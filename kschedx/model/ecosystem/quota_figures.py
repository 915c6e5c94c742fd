"""The name and the amounts of an exceeded quota, in the message of the API server or of a cloud.

A snapshot stores them, so each part has a narrow shape that leaves no room for free text.
"""

import re
from typing import Final

from kschedx.base.credentials import AZURE_QUOTA, GOOGLE_QUOTA, without_credentials
from kschedx.base.lazy_regex import lazy_compile

_AMOUNT: Final = r"[a-z\d][\w./-]{0,252}=\d{1,19}(?:\.\d{1,9})?(?:e\d\d?|[KMGTPE]i|[numkMGTPE])?"
_AMOUNTS: Final = rf"({_AMOUNT}(?:,{_AMOUNT}){{0,19}})"
_RESOURCE_QUOTA: Final = lazy_compile(
    rf"exceeded quota: ([a-z\d.-]{{1,253}}), requested: {_AMOUNTS}, used: {_AMOUNTS}, "
    rf"limited: {_AMOUNTS}(?![\w=])",
    re.ASCII,
)
_PUBLIC_RESOURCE: Final = lazy_compile(
    r"(?:(?:requests|limits)\.)?(?:cpu|memory|storage|ephemeral-storage|pods)="
)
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
"""The errors of Google Cloud and of Azure. Their groups are kept."""


def quota_figures(message: str, *, with_names: bool = True) -> str:
    """Return the words of a message with a quota's name and amounts; empty if it has none.

    Without `with_names`, only the amounts of a ResourceQuota's common resources remain.
    """
    text = without_credentials(message) if "uota" in message else ""
    if found := _RESOURCE_QUOTA.search(text):
        if with_names:
            return found[0]
        requested, used, limited = map(_public_amounts, found.groups()[1:])
        words = f"exceeded quota: ..., requested: {requested}, used: {used}, limited: {limited}"
        return words if requested and used and limited else ""
    matches = (pattern.search(text) for pattern in _CLOUD_QUOTAS if with_names)
    return next(("".join(match.groups("")) for match in matches if match), "")


def _public_amounts(amounts: str) -> str:
    return ",".join(filter(_PUBLIC_RESOURCE.match, amounts.split(",")))
