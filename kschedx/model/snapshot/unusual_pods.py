"""The few pods of a cluster that pass a test, such as those that are Pending.

Most answers ask for them. Each function returns them in the snapshot's order, and looks only at the
pods that differ from its last call, which under `kschedx shell` is that of an earlier question.
"""

from collections.abc import Callable

from kschedx.base.overlay import Findings
from kschedx.model.api.pod import SUCCEEDED, Pod
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.model.snapshot.snapshot import Snapshot

SELECTIONS: list[Callable[[Snapshot], list[Pod]]] = []
"""The functions that `pods_where` has made."""


def pods_where(test: Callable[[Pod], bool]) -> Callable[[Snapshot], list[Pod]]:
    """Return a function that selects pods. Call this once, when a module is imported."""
    findings = Findings[Pod, Pod](lambda pod: pod if test(pod) else None)

    def select(snapshot: Snapshot) -> list[Pod]:
        pods = snapshot.all(Pod)
        found = findings.in_values_of(pods)
        return [found[key] for key in filter(found.__contains__, pods if found else ())]

    SELECTIONS.append(select)
    return select


pending_pods = pods_where(lambda pod: pod.pending)
unready_pods = pods_where(lambda pod: not (pod.ready or pod.status.phase == SUCCEEDED))
pods_of_other_schedulers = pods_where(lambda pod: pod.spec.scheduler_name != DEFAULT_NAME)
