"""A Volcano scheduling cycle, which runs the actions in a session and then closes it.

Upstream: pkg/scheduler/scheduler.go runOnce (v1.15).
Differences: gangpreempt and gangreclaim are not modelled.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from kschedx.schedulers.volcano.actions.allocate import allocate
from kschedx.schedulers.volcano.actions.backfill import backfill
from kschedx.schedulers.volcano.actions.enqueue import enqueue
from kschedx.schedulers.volcano.actions.preempt import preempt
from kschedx.schedulers.volcano.actions.reclaim import reclaim
from kschedx.schedulers.volcano.actions.shuffle import shuffle
from kschedx.schedulers.volcano.closing import Closing, close
from kschedx.schedulers.volcano.session import Session

ACTIONS: Final[dict[str, Callable[[Session], None]]] = {
    "enqueue": enqueue,
    "allocate": allocate,
    "backfill": backfill,
    "preempt": preempt,
    "reclaim": reclaim,
    "shuffle": shuffle,
}


def run(session: Session) -> Closing:
    """Run the configured actions in order, then close the session."""
    for name in session.configuration.actions:
        action = ACTIONS.get(name)
        if action is not None:
            action(session)
    return close(session)
