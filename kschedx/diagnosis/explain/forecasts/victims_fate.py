"""Where the pods go that one pod would evict with a higher priority."""

import enum
from typing import Final

from kschedx.base.record import Record
from kschedx.diagnosis.explain.forecasts.higher_priority import chosen_in
from kschedx.model.cluster.ownership import owner_of
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.simulate.control_plane import ControlPlane

_MAX_VICTIMS: Final = 5
"""Each victim takes a replay, so the fate of more stays unknown."""


class Fate(enum.Enum):
    """What becomes of evicted pods right after the preemption."""

    NOT_RECREATED = enum.auto()
    NO_NODE = enum.auto()
    PREEMPTS = enum.auto()
    FITS = enum.auto()
    UNKNOWN = enum.auto()


class VictimsFate(Record):
    """The worst fate among the victims."""

    fate: Fate
    count: int = 0
    """The number of victims that have it."""


def fate_of(
    pod: PodView, chosen: PreemptionCandidate, cluster: ClusterView, plane: ControlPlane
) -> VictimsFate:
    """Replay the victims' replacements, once the pod has its node and stopping pods are gone."""
    victims = [each.pod for each in chosen.victims]
    if cluster.snapshot.unknown or len(victims) > _MAX_VICTIMS:
        return VictimsFate(Fate.UNKNOWN)
    if bare := sum(owner_of(each.metadata) is None for each in victims):
        return VictimsFate(Fate.NOT_RECREATED, bare)
    gone = [each.key for each in (*chosen.victims, *cluster.terminating)]
    cluster = cluster.without_pods(gone).with_pod_on(pod, chosen.node)
    fates = []
    for victim in victims:
        new, cluster = cluster.with_replacement(victim)
        attempt = plane.scheduler_for(victim).attempt(new, cluster)
        if attempt.held or attempt.error or attempt.may_reject:
            return VictimsFate(Fate.UNKNOWN)
        if attempt.winners:
            cluster = cluster.with_pod_on(new, attempt.winners[0])
            fates.append(Fate.FITS)
        else:
            fates.append(Fate.PREEMPTS if chosen_in(attempt) else Fate.NO_NODE)
    worst = next((each for each in Fate if each in fates), Fate.UNKNOWN)
    return VictimsFate(worst, fates.count(worst))
