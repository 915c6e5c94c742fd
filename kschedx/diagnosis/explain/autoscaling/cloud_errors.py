"""The parts of a cloud's error message that decide: the name of a quota, and its numbers."""

import re
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.cluster.events import Reported

_QUOTA_NAME: Final = lazy_compile(r"approved\s+([\w ]+?)\s+[Cc]ores\s+quota|Quota '(\w+)' exceeded")
"""Matches the name of an exceeded quota in the errors of Azure and of Google Cloud."""
_QUOTA_NUMBERS: Final = lazy_compile(
    r"Current Limit: \d+(, [\w ()]+: \d+)+"
    r"|Quota '\w+' exceeded\. Limit: [\d.]*\d( in region \S*\w)?"
)
_NEEDED_LIMIT: Final = lazy_compile(r"Cores\s+quota.*New\s+Limit\s+Required:\s+(\d+)", re.DOTALL)


def quota_name(failure: Reported | None) -> str:
    """Return the name of the quota that a failed scale-up has exceeded; empty if it names none."""
    found = _QUOTA_NAME.search(failure.text) if failure is not None else None
    return (found[1] or found[2]) if found else ""


def needed_limit(failure: Reported | None) -> str:
    """Return the number of vCPUs that Azure's quota must allow; empty if it is not reported."""
    found = _NEEDED_LIMIT.search(failure.text) if failure is not None else None
    return found[1] if found else ""


def deciding_words(failure: Reported) -> str:
    """Return the numbers of an exceeded quota, or else the usual quote of the message."""
    found = _QUOTA_NUMBERS.search(" ".join(failure.text.split()))
    return found[0] if found else failure.quote
