"""The kinds of links between objects that a change can break.

Plain rules about links are mostly wrong, because much that looks broken works. So each row has a
narrow condition, which its `explain` function states. docs/development/recipes.md says how to add
one.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.detection.links import target_ports
from kschedx.changes.detection.links.link import LinkCode, LinkKind, Moment
from kschedx.changes.verdicts.risk import Verdict
from kschedx.model.api.core import Service

LINK_KINDS: Final[Sequence[LinkKind]] = (
    # A Service's numeric targetPort to a container. The port moves, and the target stays.
    LinkKind(
        code=LinkCode.MOVED_PORT,
        verdict=Verdict.UNSAFE,
        is_touched_by=target_ports.changes_container_ports,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_moved_port,
    ),
    # The target moves, and the port stays.
    LinkKind(
        code=LinkCode.MOVED_TARGET_PORT,
        verdict=Verdict.CAUTION,
        is_touched_by=target_ports.changes_service,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_moved_target,
    ),
    # Both move, which leaves the old pods behind.
    LinkKind(
        code=LinkCode.PORT_OF_OLD_PODS,
        verdict=Verdict.CAUTION,
        is_touched_by=target_ports.changes_container_ports,
        reads=(Service,),
        find=target_ports.find_links,
        explain=target_ports.explain_old_pods,
        moment=Moment.DURING,
    ),
)
"""All kinds of links. Of two risks with the same verdict, that of the earlier row comes first."""
