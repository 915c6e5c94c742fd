"""Reads the Events that explain Pending pods from a live cluster.

These are the Events of the pods, of their claims, and of DaemonSets that they may wait for.

The API server does not cache Events. Even with a field selector, each list request reads all Events
of the namespace from etcd. So only namespaces with Pending pods are queried, each with at most a
few requests.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from multiprocessing.pool import ThreadPool
from typing import Final, NamedTuple

from kschedx.api.errors import KschedxError
from kschedx.api.event import Event
from kschedx.api.meta import Object
from kschedx.api.pod import MIRROR, Pod
from kschedx.api.record import replace
from kschedx.api.workloads.workload import Workload
from kschedx.snapshot.events import (
    FAILED_CREATE,
    event_subjects,
    short_workloads,
    with_relevant_events,
)
from kschedx.snapshot.kinds import BY_TYPE
from kschedx.snapshot.live.lister import FAILED, Lister, ListResult
from kschedx.snapshot.snapshot import Snapshot

_MAX_PARALLEL: Final = 6
"""Maximum number of requests at a time. It is lower than for other kinds, to spare etcd."""
_MAX_SELECTED: Final = 3
"""Maximum number of objects per namespace whose Events are requested one object at a time.

Such responses are much smaller. With more objects, one request lists the whole namespace.
"""
_MAX_SHORT_NAMESPACES: Final = 10
"""Maximum number of namespaces whose Events are read only because a workload there lacks pods."""
_MAX_NAME_PREFIX: Final = 40
"""Number of leading characters of a workload's name that are used to find its pods.

Generated pod names truncate a long workload name, but always keep this many characters.
"""


class EventScope(NamedTuple):
    """Selects the Pending pods whose Events are read. By default, it selects all of them."""

    namespace: str | None = None
    target: str | None = None
    """The pod or workload that the user has named, such as "prod/api-7" or "deploy/web"."""

    def pods(self, snapshot: Snapshot) -> list[Pod]:
        """Return the Pending pods that match `target`, or else those in `namespace`.

        A pod matches if its name begins with the target's. If a target matches no pod, return all
        Pending pods.
        """
        pods = snapshot.all(Pod)
        pending = (pod for pod in pods.values() if pod.pending)
        if self.target is None:
            return [pod for pod in pending if self.namespace in (None, pod.namespace)]
        # The names of a workload's pods begin with its own.
        start = "/" + self.target.rpartition("/")[2][:_MAX_NAME_PREFIX]
        return [pod for key, pod in pods.items() if start in key and pod.pending] or list(pending)

    def short_namespaces(self, snapshot: Snapshot) -> list[str]:
        """Return the namespaces whose Events may explain why a workload's pods were not created.

        This covers the workloads that the user asked about. It also covers DaemonSets in any
        namespace, because a Pending pod may wait for one. A pod may wait for a Deployment too, but
        a Deployment's status already has the reason.
        """
        name = (self.target or "").rpartition("/")[2][:_MAX_NAME_PREFIX]

        def is_asked(item: Workload) -> bool:
            return item.name.startswith(name) if name else self.namespace in (None, item.namespace)

        if not snapshot.read(Pod):
            return []
        short = short_workloads(snapshot, lambda item: item.one_per_node or is_asked(item))
        asked = (item.namespace for item in short if is_asked(item))
        agents = {item.namespace for item in short if item.one_per_node}
        others = sorted(agents) if agents and self.pods(snapshot) else []
        first = [own for own in others if own == "kube-system"]
        return list(dict.fromkeys((*first, *sorted(asked), *others)))[:_MAX_SHORT_NAMESPACES]


def with_events(snapshot: Snapshot, lister: Lister, scope: EventScope) -> Snapshot:
    """Read the Events of the pods in `scope`, and return the snapshot with them added.

    A failed request adds a note to the snapshot instead of raising an error.
    """

    def read(query: tuple[str, str]) -> ListResult:
        try:
            return lister.read_events(*query)
        except KschedxError:
            return ListResult(BY_TYPE[Event], None, FAILED)

    queries = list(_queries(list(event_subjects(scope.pods(snapshot), snapshot))))
    short = [own for own in scope.short_namespaces(snapshot) if (own, "") not in queries]
    queries += [(namespace, f"reason={FAILED_CREATE}") for namespace in short]
    if not queries:
        return snapshot
    events: dict[str, Object] = {}
    problems = set()
    with ThreadPool(min(_MAX_PARALLEL, len(queries))) as pool:
        for listed in pool.imap(read, queries):
            events.update(listed.objects or {})
            if listed.objects is None:
                problems.add(f"{listed.reason}: events")
    return with_relevant_events(
        replace(
            snapshot,
            objects={**snapshot.objects, Event: events},
            unread=snapshot.unread | {Event.__name__} if problems else snapshot.unread,
            notes=(*snapshot.notes, *sorted(problems)),
        )
    )


def _queries(subjects: Sequence[Object]) -> Iterator[tuple[str, str]]:
    """Yield (namespace, field selector) for each request that lists Events of `subjects`."""
    uids: dict[str, set[str]] = {}
    for item in subjects:
        # The events of a static pod have another uid than its mirror pod.
        uid = "" if MIRROR in item.metadata.annotations else item.metadata.uid
        uids.setdefault(item.namespace, set()).add(uid)
    for namespace, own in sorted(uids.items()):
        if len(own) > _MAX_SELECTED or "" in own:
            yield namespace, ""
        else:
            yield from ((namespace, f"involvedObject.uid={uid}") for uid in sorted(own))
