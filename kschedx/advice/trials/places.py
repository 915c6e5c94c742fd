"""The places of a card: how many there are, and whether a further fix could still get one."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.remedy_kinds import RemedyKind, Side

MAX_SHOWN: Final = 3


MAX_PER_SIDE: Final = 2


def would_be_shown(kind: RemedyKind, known: Sequence[Candidate]) -> bool:
    """Return whether a fix of this kind could get a place beside the `known` ones of a card.

    The first on the cluster's side is always worth finding: scripts read how many nodes it takes.
    """
    harmless = (each for each in known if each.complete and not any(each.losses()))
    sides = Counter(each.remedy_kind.side for each in harmless if each.remedy_kind <= kind)
    taken = sum(min(count, MAX_PER_SIDE) for count in sides.values())
    is_first_of_cluster = kind.side is Side.CLUSTER and not sides[Side.CLUSTER]
    return is_first_of_cluster or (taken < MAX_SHOWN and sides[kind.side] < MAX_PER_SIDE)
