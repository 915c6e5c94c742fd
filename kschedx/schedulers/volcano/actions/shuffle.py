"""The shuffle action, which evicts pods that plugins want to move to other nodes.

Upstream: pkg/scheduler/actions/shuffle/shuffle.go (v1.15).
Differences: none. Only plugins that are not replayed (tdm, rescheduling) name such pods.
"""

from kschedx.schedulers.volcano.session import Session


def shuffle(session: Session) -> None:
    """Do nothing, because no modelled plugin selects victims for the shuffle action."""
