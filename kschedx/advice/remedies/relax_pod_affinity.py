"""Widen or drop a required pod affinity, or let replicas with an anti-affinity share a node."""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from kschedx.advice.edits.anti_affinity import PreferAntiAffinity
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.placement import CountOwnRevision, DropPodAffinity, WidenPodAffinity
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.stop_old_pod_first import strategies_without_surge
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.placement import HOSTNAME, REGION, ZONE
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    NoPodToBeNear,
    PodToBeApartFrom,
)

_WIDER_KEYS: Final = {HOSTNAME: (ZONE,), ZONE: (REGION,), REGION: ()}
"""For each topology key, the keys of larger domains, such as the region for the zone.

A rule for one node is not widened to the region, which would leave nothing of it.
Smaller domains come first. For a key that is not listed, zone and region are used.
"""


def _for_missing_neighbour(cause: NoPodToBeNear, on: PodAndRejectingNode) -> Iterator[Edit]:
    for wider in _WIDER_KEYS.get(cause.topology_key, (ZONE, REGION)):
        if wider in on.node.labels:
            yield WidenPodAffinity(cause.topology_key, wider, cause.selector)
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=False)


def _for_repelling_pod(cause: PodToBeApartFrom, on: PodAndRejectingNode) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=True)


def _for_missing_label(cause: AffinityLabelMissing, _: PodAndRejectingNode) -> Iterator[Edit]:
    yield DropPodAffinity(cause.topology_key, cause.selector, anti=False)


def _for_own_replicas(incident: Incident) -> Iterator[Proposal]:
    """Yield the edits for a pod that other pods of its workload keep from a node.

    Scheduling one pod does not find them, because the running replicas still repel that pod.
    """
    item = incident.workload
    evidence = incident.evidence
    if not (isinstance(item, Rollable) and evidence) or evidence.gets_new_node:
        return
    if incident.facts.is_cluster_assumed:
        return  # the real cluster may well have a node for each replica
    if not any(isinstance(group.cause, PodToBeApartFrom) for group in evidence.left):
        return

    if incident.facts.waits_for_old_pods:
        yield _apart_within_revision(item)
    if not incident.has_fix(DropPodAffinity.code):
        for edits in with_preferred_anti_affinity(item):
            yield edits
            if incident.has_fix(PreferAntiAffinity.code):
                return


def _apart_within_revision(item: Rollable) -> Edits:
    """Return the edits with which a new pod avoids only the other new pods."""
    affinity = item.template.spec.affinity
    apart = affinity.pod_anti_affinity if affinity else None
    label = item.revision_label
    terms = [term for term in apart.required if label not in term.match_label_keys] if apart else []
    edits = (CountOwnRevision(term.topology_key, label, apart=True) for term in terms)
    return tuple(dict.fromkeys(edits))


def with_preferred_anti_affinity(item: Rollable) -> Iterator[Edits]:
    """Yield the edits that let replicas share a node or a zone.

    The old pods keep their rule and repel the new ones, so they may have to stop first.
    """
    if edits := PreferAntiAffinity.for_all(item.template):
        yield edits
        yield from ((*edits, each) for each in islice(strategies_without_surge(item), 1))


REMEDY: Final = Remedy(
    propose=_for_own_replicas,
    against_rejection={
        NoPodToBeNear: _for_missing_neighbour,
        PodToBeApartFrom: _for_repelling_pod,
        AffinityLabelMissing: _for_missing_label,
    },
)
