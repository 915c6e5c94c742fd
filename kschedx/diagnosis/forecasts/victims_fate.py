"""Predicts what becomes of the pods that a Pending pod would evict with a higher priority.

A higher priority is a poor fix if it only leaves other pods Pending. So this module computes where
the scheduler would put the replacement of each victim.
"""

import enum
from typing import Final

from kschedx.base.record import Record
from kschedx.diagnosis.forecasts.higher_priority import chosen_preemption
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import owner_of
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.simulate.control_plane import ControlPlane

_MAX_VICTIMS: Final = 5
"""With more victims, their fate stays unknown, because each costs one scheduling attempt."""


class Fate(enum.Enum):
    """What becomes of an evicted pod right after the preemption. Worse fates are listed first."""

    NOT_RECREATED = enum.auto()
    """The pod has no controller."""
    NO_NODE = enum.auto()
    PREEMPTS = enum.auto()
    """The pod's replacement evicts other pods in turn."""
    FITS = enum.auto()
    UNKNOWN = enum.auto()


class VictimsFate(Record):
    """The worst fate among the victims."""

    fate: Fate
    count: int = 0
    """The number of victims that have this fate."""


def fate_of_victims(
    pod: PodView, chosen: PreemptionCandidate, cluster: ClusterView, control_plane: ControlPlane
) -> VictimsFate:
    """Return the worst fate among the victims that `pod` evicts on the `chosen` node.

    The replacements are scheduled once `pod` has that node, and all terminating pods are gone.
    """
    victims = [victim.pod for victim in chosen.victims]
    has_unknown_fields = cluster.snapshot.coverage.has_excerpts
    if has_unknown_fields or len(victims) > _MAX_VICTIMS:
        return VictimsFate(Fate.UNKNOWN)
    if bare_pod_count := sum(owner_of(victim.metadata) is None for victim in victims):
        return VictimsFate(Fate.NOT_RECREATED, bare_pod_count)
    removed_keys = [other.key for other in (*chosen.victims, *cluster.terminating)]
    cluster = cluster.without_pods(removed_keys).with_pod_on(pod, chosen.node)
    fates = []
    for victim in victims:
        replacement, cluster = cluster.with_replacement(victim)
        attempt = control_plane.scheduler_for(victim).attempt(replacement, cluster)
        # The scheduler skips the replacement, fails, or has a plugin that kschedx does not model.
        if attempt.pre_enqueue_rejection or attempt.error or attempt.unmodelled_filters:
            return VictimsFate(Fate.UNKNOWN)
        if attempt.best_nodes:
            cluster = cluster.with_pod_on(replacement, attempt.best_nodes[0])
            fates.append(Fate.FITS)
        else:
            fates.append(Fate.PREEMPTS if chosen_preemption(attempt) else Fate.NO_NODE)
    worst = next((fate for fate in Fate if fate in fates), Fate.UNKNOWN)
    return VictimsFate(worst, fates.count(worst))
