"""Extracts the name and the numbers of an exceeded quota from a cloud's error message.

If an autoscaler fails to add a node, its event quotes a long error of Azure or Google Cloud. The
user needs only a part, such as "Quota 'N2_CPUS' exceeded. Limit: 24.0 in region europe-west1". In
this module, a `failure` is such an event, or the same error in the autoscaler's status.
"""

import re
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.cluster.status.events import ReportedMessage

_QUOTA_NAME: Final = lazy_compile(r"approved\s+([\w ]+?)\s+[Cc]ores\s+quota|Quota '(\w+)' exceeded")
"""Matches the name of an exceeded quota in the errors of Azure and of Google Cloud."""
_QUOTA_NUMBERS: Final = lazy_compile(
    r"Current Limit: \d+(, [\w ()]+: \d+)+"
    r"|Quota '\w+' exceeded\. Limit: [\d.]*\d( in region \S*\w)?"
)
"""Matches Azure's "Current Limit: 340, Current Usage: 336", or Google's quota with its limit."""
_NEEDED_LIMIT: Final = lazy_compile(r"Cores\s+quota.*New\s+Limit\s+Required:\s+(\d+)", re.DOTALL)
"""Matches the number in Azure's "New Limit Required: 352", if it is about a quota of cores."""


def quota_name(failure: ReportedMessage | None) -> str:
    """Return the name of the quota that a failed scale-up has exceeded; empty if it names none."""
    match = _QUOTA_NAME.search(failure.text) if failure is not None else None
    return (match[1] or match[2]) if match else ""


def needed_limit(failure: ReportedMessage | None) -> str:
    """Return the number of vCPUs that Azure's quota must allow; empty if it is not reported."""
    match = _NEEDED_LIMIT.search(failure.text) if failure is not None else None
    return match[1] if match else ""


def error_excerpt(failure: ReportedMessage) -> str:
    """Return the part of the message to quote: a quota's numbers, or else the usual excerpt."""
    match = _QUOTA_NUMBERS.search(" ".join(failure.text.split()))
    return match[0] if match else failure.quote
