"""Two kinds of labelled lines ("rows") for answers on why a workload lacks pods.

One says that a rollout waits because of `maxUnavailable`. The other is for an answer that has found
no reason: it tells the user where kschedx has looked, and what it could not read.
"""

from collections.abc import Iterator

from kschedx.base.words import join_names
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.rows.row import Label, Row


def max_unavailable_row(limit: int) -> Row:
    """Return the row for a rollout that already has as many unavailable pods as it may."""
    text = f"maxUnavailable {limit} lets no more old pods stop until another new one is Ready"
    return Row(Label.STRATEGY, text)


def rows_on_what_was_read(item: Object, snapshot: Snapshot) -> Iterator[Row]:
    """Yield rows on where kschedx has looked for the reason why a workload lacks pods."""
    # A workload that exists only in a manifest has no status and no events.
    is_stored = snapshot.get(type(item), key_of(item)) is not None
    places = {
        "its status": is_stored,
        "its events": is_stored and snapshot.was_read(Event),
        "the ResourceQuotas": snapshot.was_read(ResourceQuota),
        "the LimitRanges": snapshot.was_read(LimitRange),
    }
    if read := [name for name, is_read in places.items() if is_read]:
        yield Row(Label.FOUND, f"no refusal in {join_names(read, 'or')}")
    if unread := [name for name, is_read in places.items() if not is_read]:
        yield Row(Label.UNSURE, f"kschedx has not read {join_names(unread, 'or')}")
