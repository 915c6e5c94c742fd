"""Summarizes what keeps a pod off the nodes, for the report on that pod.

kschedx replays the scheduler's attempt, and keeps the result of each filter plugin on each node.
This module groups those results by cause, as in "insufficient cpu on n1 and n2", and adds whether
preemption would help.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionSummary
from kschedx.diagnosis.rejections.blockers import (
    Blocker,
    Combination,
    blockers_of_all_nodes,
)
from kschedx.diagnosis.situation import Situation
from kschedx.replay.engine.traces import NodeTrace, PluginResult

NO_LONGER_TRIED: Final = (
    Situation.BEING_DELETED,
    Situation.ALREADY_PLACED,
    Situation.VOLUME_ELSEWHERE,
    Situation.FINISHED,
)
"""The situations in which no scheduler tries the pod any more."""


class Rejections(Record):
    """What keeps a pod off the nodes, and whether preemption would change that."""

    early_rejection: PluginResult | None = None
    """The result of a plugin that stops the pod before any node is checked; usually None."""
    blockers: tuple[Blocker, ...] = ()
    """Each cause, with the nodes on which it rejects the pod."""
    combinations: tuple[Combination, ...] = ()
    """The groups of nodes that reject the pod for the same set of several causes."""
    preemption: PreemptionSummary | None = None


def rejections_of(evidence: Evidence) -> Rejections | None:
    """Return what the scheduler finds against the pod; None if no scheduler tries it any more."""
    if evidence.situation in NO_LONGER_TRIED:
        return None
    rejection = evidence.attempt.pre_enqueue_rejection or evidence.attempt.prefilter_rejection
    traces, narrowing_plugins, node_names = filter_results(evidence)
    blockers, combinations = blockers_of_all_nodes(traces, narrowing_plugins, node_names)
    return Rejections(rejection, blockers, combinations, evidence.preemption)


def filter_results(
    evidence: Evidence,
) -> tuple[Mapping[str, NodeTrace], tuple[str, ...], Iterable[str]]:
    """Return (filter results by node, narrowing plugins, names of all nodes).

    A narrowing plugin has limited the search to certain nodes in PreFilter, as NodeAffinity does
    for the pod of a DaemonSet. The other nodes then have no filter results, but are among the
    names. There are no results and no names if the attempt ended before the nodes, or in an error.
    """
    attempt = evidence.attempt
    if (
        attempt.pre_enqueue_rejection is not None
        or attempt.prefilter_rejection is not None
        or attempt.error
    ):
        return {}, attempt.narrowing_plugins, ()
    names = attempt.traces if attempt.prefilter_node_names is None else evidence.cluster.nodes
    return attempt.traces, attempt.narrowing_plugins, names
