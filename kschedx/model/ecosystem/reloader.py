"""Decides whether Stakater's Reloader restarts a workload when a ConfigMap or Secret changes.

Reloader is a controller that is configured by annotations, such as `reloader.stakater.com/auto:
"true"` on a Deployment. In a cluster that runs it, a change of configuration alone can start a
rollout.

Upstream: stakater/Reloader pkg/common/common.go, ShouldReload.
Differences: Reloader's own options, such as --auto-reload-all, are not read.
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.ecosystem.tool_options import (
    RELOADER_AUTO,
    RELOADER_AUTO_FOR,
    RELOADER_EXCLUDED,
    RELOADER_IGNORE,
    RELOADER_MATCH,
    RELOADER_PATTERNS,
    RELOADER_SEARCH,
)

RELOADER_BOOLEAN_ANNOTATIONS: Final = tuple(
    option.key for option in (RELOADER_AUTO, RELOADER_SEARCH, *RELOADER_AUTO_FOR.values())
)
"""The keys of Reloader's annotations on a workload whose value is true or false."""
RELOADER_LIST_ANNOTATIONS: Final = tuple(
    option.key for option in (*RELOADER_PATTERNS.values(), *RELOADER_EXCLUDED.values())
)
"""The keys of Reloader's annotations whose value is a list of names, separated by commas."""


class RestartRule(Record):
    """The conditions on which a changed ConfigMap or Secret restarts a workload.

    One condition is enough. With the defaults, the workload is not restarted.
    """

    if_used: bool = False
    """Whether the workload restarts if its pods refer to the changed object."""
    patterns: tuple[str, ...] = ()
    """The workload restarts if one of these regular expressions (Go syntax) matches the name."""


def is_reloader_image(repository: str) -> bool:
    """Return whether an image, given without its tag, is that of Reloader."""
    name = repository.rpartition("/")[2]
    if name in ("reloader", "reloader-fips"):
        return True
    # Mirrors and rebuilds have names such as stakater-reloader-fips. The word "reloader" alone is
    # not enough, as other programs have it too, such as prometheus-config-reloader.
    return "reloader" in name and "stakater" in repository


def restart_rule(item: Rollable, kind: str, name: str, changed: ObjectMeta) -> RestartRule:
    """Return the conditions on which a changed ConfigMap or Secret restarts the workload `item`.

    `kind`, `name` and the metadata `changed` are those of the ConfigMap or Secret.
    """
    if RELOADER_IGNORE.is_enabled_in(changed) or name in RELOADER_EXCLUDED[kind].values_in(
        item.metadata
    ):
        return RestartRule()
    auto_for_kind = RELOADER_AUTO_FOR[kind]
    name_patterns = RELOADER_PATTERNS[kind]
    options = RELOADER_AUTO, RELOADER_SEARCH, auto_for_kind, name_patterns
    # Reloader reads the pod template only if the workload itself has none of these annotations.
    is_annotated = any(option.key in item.metadata.annotations for option in options)
    metadata = item.metadata if is_annotated else item.template.metadata
    is_search_match = RELOADER_SEARCH.is_enabled_in(metadata) and RELOADER_MATCH.is_enabled_in(
        changed
    )
    return RestartRule(
        if_used=RELOADER_AUTO.is_enabled_in(metadata)
        or auto_for_kind.is_enabled_in(metadata)
        or is_search_match,
        patterns=tuple(f"^{pattern}$" for pattern in name_patterns.values_in(metadata)),
    )
