"""The rule by which Reloader restarts a workload for a changed configuration.

Upstream: stakater/Reloader pkg/common/common.go, ShouldReload.
Differences: Reloader's own options, such as --auto-reload-all, are not read.
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.workloads.workload import Rollable
from kschedx.model.ecosystem.tool_options import (
    RELOADER_AUTO,
    RELOADER_AUTO_FOR,
    RELOADER_EXCLUDED,
    RELOADER_IGNORE,
    RELOADER_MATCH,
    RELOADER_PATTERNS,
    RELOADER_SEARCH,
)

SWITCHES: Final = tuple(
    each.key for each in (RELOADER_AUTO, RELOADER_SEARCH, *RELOADER_AUTO_FOR.values())
)
LISTS: Final = tuple(
    each.key for each in (*RELOADER_PATTERNS.values(), *RELOADER_EXCLUDED.values())
)
"""The annotations that have names, separated by commas."""


class RestartRule(Record):
    """The conditions on which a changed object restarts a workload. One is enough."""

    if_used: bool = False
    """Whether it does so if the pods refer to the object."""
    patterns: tuple[str, ...] = ()
    """Go's regular expressions for the object's name."""


def is_image(repository: str) -> bool:
    """Return whether an image, given without its tag, is Reloader.

    Mirrors and rebuilds have names such as stakater-reloader-fips. Other programs have the word
    too, such as prometheus-config-reloader.
    """
    name = repository.rpartition("/")[2]
    return name in ("reloader", "reloader-fips") or (
        "reloader" in name and "stakater" in repository
    )


def restart_rule(item: Rollable, kind: str, name: str, changed: ObjectMeta) -> RestartRule:
    """Return when a ConfigMap or Secret, whose metadata is `changed`, restarts a workload."""
    if RELOADER_IGNORE.is_in(changed) or name in RELOADER_EXCLUDED[kind].words(item.metadata):
        return RestartRule()
    auto = RELOADER_AUTO_FOR[kind]
    patterns = RELOADER_PATTERNS[kind]
    options = RELOADER_AUTO, RELOADER_SEARCH, auto, patterns
    has_own = any(each.key in item.metadata.annotations for each in options)
    asking = item.metadata if has_own else item.template.metadata
    is_match = RELOADER_SEARCH.is_in(asking) and RELOADER_MATCH.is_in(changed)
    return RestartRule(
        if_used=RELOADER_AUTO.is_in(asking) or auto.is_in(asking) or is_match,
        patterns=tuple(f"^{each}$" for each in patterns.words(asking)),
    )
