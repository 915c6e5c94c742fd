"""The annotations that describe a snapshot file, which is a Kubernetes List, as a whole."""

from typing import Final

VERSION: Final = "kschedx.io/kubernetes-version"
"""The Kubernetes version of the cluster."""
TAKEN_AT: Final = "kschedx.io/taken-at"
"""The time at which the snapshot was taken."""
COMPLETE: Final = "kschedx.io/complete"
"""Is "true" if the snapshot has all objects of the cluster."""
UNREAD: Final = "kschedx.io/unread"
"""The kinds that could not be read."""
ASKED: Final = "kschedx.io/asked"
"""The kinds of `kinds.ADD_ONS` that were looked for.

So a kind that is newer than the file does not count as absent from the cluster.
"""
LACKS_WARNINGS: Final = "kschedx.io/lacks-warnings"
"""Stores `Snapshot.lacks_warning_events`."""
LACKS_PODS: Final = "kschedx.io/lacks-pods"
"""Stores `Snapshot.lacks_pods`."""
SWITCHES: Final = "kschedx.io/switches"
"""Is "true" if the annotations that configure sidecar injectors were saved."""
HISTORY: Final = "kschedx.io/history"
"""Is "true" if the times and the earlier values of recent changes were saved."""
REDACTED: Final = "kschedx.io/redacted"
"""Is "true" if names and other strings are replaced by pseudonyms."""

LIST_ANNOTATIONS: Final = (
    VERSION,
    TAKEN_AT,
    COMPLETE,
    UNREAD,
    ASKED,
    REDACTED,
    LACKS_WARNINGS,
    LACKS_PODS,
    SWITCHES,
    HISTORY,
)
