"""Finds the pod that took the place of one that was being replaced, as in a rollout."""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.claims import bound_volumes
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.names import top_workload, workload_name
from kschedx.model.cluster.ownership import rollable_owner, workload_kind
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.revisions import is_of_revision, previous_revision

TAKEN_PLACE: Final = "place-taken"
_MAX_GAP_SECONDS: Final = 15
"""How long a controller and the scheduler may take to react once the old pod has stopped."""
_MIN_WAIT_SECONDS: Final = 2
_MAX_REPLAYS: Final = 3
_DEFAULT_GRACE_SECONDS: Final = 30


def taken_place(evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if a waiting pod got a node just as this one was recreated, and blocks it."""
    pod, cluster = evidence.pod, evidence.cluster
    created = cluster.calendar.seconds(pod.metadata.creation_timestamp)
    if evidence.shortage is None or evidence.replay_in is None or created is None:
        return
    if evidence.gets_new_node or not _is_replacement(evidence, created):
        return
    suspects = (
        (name, waits)
        for name in evidence.funnel.left_nodes
        if (waits := dict(_waits(cluster.nodes[name].pods, evidence, created)))
    )
    for name, waits in islice(suspects, _MAX_REPLAYS):
        if name in evidence.replay_in(pod, cluster.without_pods(waits)).attempt.feasible:
            key = max(waits, key=waits.__getitem__)
            who = workload_name(cluster.snapshot.all(Pod)[key], cluster.snapshot, pod.namespace)
            why = f"{who} had been Pending for {format_roughly(waits[key])}, and got {name} first"
            yield Lead(
                TAKEN_PLACE,
                who,
                f"{who} took its place when it was replaced",
                Certainty.PROBABLE,
                rows=(Row(Label.WHY, why),),
                in_headline=True,
                key=key,
            )
            return


def _is_replacement(evidence: Evidence, created: float) -> bool:
    """Return whether the pod stands for one that has stopped: it has its claim, or updates it."""
    pod, snapshot, calendar = evidence.pod, evidence.snapshot, evidence.cluster.calendar
    item = rollable_owner(pod, snapshot)
    if item is not None and item.needs_spare_capacity:
        return False
    claims = (snapshot.all(PersistentVolumeClaim)[key] for key, _ in bound_volumes(pod, snapshot))
    times = (calendar.seconds(claim.metadata.creation_timestamp) for claim in claims)
    if pod.metadata.controller and any(
        t is not None and t < created - _MAX_GAP_SECONDS for t in times
    ):
        return True
    previous = previous_revision(item, snapshot) if item is not None else None
    return previous is not None and not is_of_revision(pod, previous)


def _waits(
    pods: Iterable[PodView], evidence: Evidence, created: float
) -> Iterator[tuple[str, int]]:
    """Yield the other pods whose wait ended when this one was `created`, with its seconds."""
    pod, snapshot, seconds = evidence.pod, evidence.snapshot, evidence.cluster.calendar.seconds
    latest = created + _MAX_GAP_SECONDS
    if workload_kind(pod.metadata.controller).has_anonymous_pods:  # the old pod was still stopping
        latest += pod.spec.termination_grace_period_seconds or _DEFAULT_GRACE_SECONDS
    for other in (view.pod for view in pods if not view.terminating):
        until = seconds(other.status.start_time)
        if until is None or not created - _MAX_GAP_SECONDS <= until <= latest:
            continue
        since = seconds(other.metadata.creation_timestamp)
        was_waiting = since is not None and since <= min(created, until - _MIN_WAIT_SECONDS)
        if was_waiting and top_workload(other, snapshot) != top_workload(pod, snapshot):
            yield other.key, int(until - (since or 0))
