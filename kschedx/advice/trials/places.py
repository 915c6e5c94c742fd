"""Tells whether a further fix could still get a place on the card, which is the short answer.

A card shows at most three fixes, and at most two with the same side: the side is what a fix
changes, namely the workload, the cluster or other pods. The searches ask here before they spend a
simulation on a fix that nobody would see.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind, Side

MAX_SHOWN: Final = 3
"""The most fixes on a card."""


MAX_PER_SIDE: Final = 2
"""The most fixes on a card that have the same side, so that the user has a real choice."""


def would_be_shown(kind: RemedyKind, known: Sequence[Fix]) -> bool:
    """Return whether a fix of this kind could get a place on a card, beside the `known` fixes."""
    # Only a complete fix without losses, of an equal or more preferred kind, is sure to come first.
    allowed_fixes = (fix for fix in known if fix.solves_problem and not any(fix.count_losses()))
    count_by_side = Counter(
        fix.remedy_kind.side for fix in allowed_fixes if fix.remedy_kind <= kind
    )
    # The first fix of the cluster is always worth finding: scripts read how many nodes it takes.
    if kind.side is Side.CLUSTER and not count_by_side[Side.CLUSTER]:
        return True
    places_taken = sum(min(count, MAX_PER_SIDE) for count in count_by_side.values())
    return places_taken < MAX_SHOWN and count_by_side[kind.side] < MAX_PER_SIDE
