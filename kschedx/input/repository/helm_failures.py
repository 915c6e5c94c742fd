"""Ends a command with an error if helm could not read the cluster for a passing reason.

A forbidden release is a lasting doubt, with which a pipeline may go on. But if the server is busy,
the next attempt may show that the upgrade is Stuck. helm prints no status, so its words decide.

Upstream: apimachinery pkg/api/errors/errors.go (NewGenericServerResponse) (v0.35.4).
"""

import re
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.input.repository.masking import safe_message

_PASSING_FAILURES: Final = (
    # client-go's words for a 429, 503, 504, 408 and any other 5xx that has no Status
    "too many requests",
    "unable to handle the request",
    "unable to return a response in the time allotted",
    "responded with the status code 408",
    "an error on the server ",
    # The API server's own words
    "internal error occurred: ",
    "etcdserver: ",
    "rpc error: ",
    "timeout: request did not complete",
    "apiserver is shutting down",
    r"storage is \(re\)initializing",
    # Go's words for a connection that fails
    "dial tcp",
    "connection (refused|reset)",
    "(i/o|handshake) timeout",
    "deadline exceeded",
    "timeout exceeded while",
    "http2: |stream error: ",
    "[: ] ?EOF$",
)
_FAILED_STORAGE: Final = r"query: failed to query|get: failed to get|list: failed to list"
"""Pattern for the words that Helm puts before an error from reading its stored releases."""
_LASTING_REFUSAL: Final = r"forbidden|denied|unauthorized|credentials|\((get|list) \w+.*\)$"
"""Pattern for a 401 or a 403. The last form ends each error whose response had no Status."""


def require_helm_read(program: str, errors: str) -> None:
    """Raise KschedxError if the standard error of a failed helm shows a passing reason."""
    text = errors[max(errors.find("Error: "), 0) :].strip()  # warnings and logs come first

    def says(pattern: str) -> bool:
        return bool(re.search(pattern, text, re.IGNORECASE | re.MULTILINE))

    # The Status of a 5xx can have any message, so a read of releases counts unless it was refused.
    if any(map(says, _PASSING_FAILURES)) or (says(_FAILED_STORAGE) and not says(_LASTING_REFUSAL)):
        raise KschedxError(
            "read-failed",
            "a read of the cluster has failed, and could show a risk: "
            f"{safe_message(program, errors, ())}",
            hint="try again later",
        )
