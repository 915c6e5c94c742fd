"""Tells which pod templates have proved that their pods can start.

The Ready pods of a workload may all be of an earlier revision, as when the API server refuses the
new ones. They then say nothing about a ConfigMap that only the present template needs. A pod's
*source* is the object that has the probes and references of its template: the workload, or that
earlier revision.
"""

from collections.abc import Iterable

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import SUCCEEDED, Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.revisions import is_of_revision, revisions_for
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.snapshot import Snapshot


def has_started(pod: Pod) -> bool:
    """Return whether the pod's containers have run, so that it had all it needs to start."""
    has_restarted = any(status.restart_count for status in pod.status.container_statuses)
    return pod.ready or pod.status.phase in ("Running", SUCCEEDED) or has_restarted


def sources_of(pods: Iterable[Pod], workload: Workload, snapshot: Snapshot) -> list[Object]:
    """Return the sources of some pods of a stored workload, each once, the newest first.

    The workload stands in for a revision whose references the input does not show.
    """
    remaining = list(pods)
    revisions = revisions_for(remaining, workload, snapshot)
    # Only a paused workload can have a template that is newer than its newest revision.
    is_paused = isinstance(workload, Rollable) and workload.paused
    earlier: list[Object] = []
    for revision in revisions if is_paused else revisions[1:]:
        others = [pod for pod in remaining if not is_of_revision(pod, revision)]
        if len(others) < len(remaining) and requirements_of(revision, snapshot) is not None:
            earlier.append(revision)
            remaining = others
    return [workload, *earlier] if remaining else earlier
