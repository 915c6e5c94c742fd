"""Proposes to loosen the required pod affinity or anti-affinity that keeps a pod Pending.

An affinity can be widened, as from "the same node" to "the same zone", or dropped. An anti-affinity
between the replicas of one workload can become a preference, or apply only within one revision. The
functions here only propose edits. A later step simulates them, and offers those that work as fixes.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.anti_affinity import PreferAntiAffinity
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.placement import CountOwnRevision, DropPodAffinity, WidenPodAffinity
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.scheduling.placement import HOSTNAME, REGION, ZONE
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    PodAffinityNotMet,
    PodAntiAffinityConflict,
)

_WIDER_KEYS: Final = frozendict() | {HOSTNAME: (ZONE,), ZONE: (REGION,), REGION: ()}
"""For each topology key, the keys of larger domains, such as the region for the zone.

A rule for one node is not widened to the region, since it would then hardly restrict anything.
Smaller domains come first. For a key that is not listed, zone and region are used.
"""


def _widen_or_drop_affinity(
    cause: PodAffinityNotMet, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    for wider_key in _WIDER_KEYS.get(cause.topology_key, (ZONE, REGION)):
        if wider_key in rejected.node.labels:
            yield WidenPodAffinity(cause.topology_key, wider_key, cause.selector)
    yield DropPodAffinity(cause.topology_key, cause.selector, is_anti_affinity=False)


def _drop_anti_affinity(cause: PodAntiAffinityConflict, _: PodAndRejectingNode) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, is_anti_affinity=True)


def _drop_affinity(cause: AffinityLabelMissing, _: PodAndRejectingNode) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, is_anti_affinity=False)


def _loosen_anti_affinity_of_replicas(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the edits for a pod that other pods of its workload keep from a node.

    Scheduling one pod does not find them, because the running replicas still repel that pod.
    """
    workload = search.problem.workload
    evidence = search.problem.evidence
    if not (isinstance(workload, Rollable) and evidence) or evidence.gets_new_node:
        return
    if search.problem.is_cluster_assumed:
        return  # the real cluster may well have a node for each replica
    if not any(
        isinstance(group.cause, PodAntiAffinityConflict) for group in evidence.remaining_groups
    ):
        return

    if search.problem.waits_for_old_pods:
        yield _limit_to_own_revision(workload)
    # The caller simulates each proposal before it resumes this generator, so `has_fix` also knows
    # whether the edits that were just yielded work. If they do, the next set is not needed.
    if not search.has_fix(DropPodAffinity.code):
        for edits in with_preferred_anti_affinity(workload):
            yield edits
            if search.has_fix(PreferAntiAffinity.code):
                return


def _limit_to_own_revision(workload: Rollable) -> Edits:
    """Return the edits with which a new pod avoids only the other pods of its own revision."""
    affinity = workload.template.spec.affinity
    anti_affinity = affinity.pod_anti_affinity if affinity else None
    label = workload.revision_label
    if not anti_affinity:
        return ()
    terms = [term for term in anti_affinity.required if label not in term.match_label_keys]
    edits = (CountOwnRevision(term.topology_key, label, in_anti_affinity=True) for term in terms)
    return tuple(dict.fromkeys(edits))


def with_preferred_anti_affinity(workload: Rollable) -> Iterator[Edits]:
    """Yield the edits that turn a required anti-affinity between replicas into a preference.

    The old pods keep the required rule and repel the new ones, so they may have to stop first. The
    second set of edits therefore adds a strategy with maxSurge 0.
    """
    edits = PreferAntiAffinity.for_each_topology_key(workload.template)
    if not edits:
        return
    yield edits
    strategy = next(strategies_without_surge(workload), None)
    if strategy is not None:
        yield (*edits, strategy)


REMEDY: Final[Remedy] = Remedy(
    propose=_loosen_anti_affinity_of_replicas,
    propose_by_rejection={
        PodAffinityNotMet: _widen_or_drop_affinity,
        PodAntiAffinityConflict: _drop_anti_affinity,
        AffinityLabelMissing: _drop_affinity,
    },
)
