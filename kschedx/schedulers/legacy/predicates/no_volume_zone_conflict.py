"""NoVolumeZoneConflict: a volume with a zone or region label needs a node with that label.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), VolumeZoneChecker.
Differences: all labels that differ are reported, not only the first. Problems with a claim itself
are reported by CheckVolumeBinding.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import ClassVar, Final

from kschedx.api.storage import PersistentVolume
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import BETA_REGION, BETA_ZONE, ZONE_SEPARATOR
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.claims import VolumeInOtherZone
from kschedx.engine.plugin import ClaimFilter, Prepared
from kschedx.schedulers.legacy.claims import claims_of

LABELS: Final = (BETA_ZONE, BETA_REGION)
"""The zone and region labels of 1.11, which knows only the beta ones."""

Place = tuple[str, str, str, tuple[str, ...]]
"""A volume's zone or region label, as (claim, volume, label, values allowed on the node)."""


class NoVolumeZoneConflict(ClaimFilter):
    """The predicate that rejects nodes outside the zone or region of the pod's volumes."""

    name: ClassVar[str] = "NoVolumeZoneConflict"

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        places: list[Place] = []
        for key, claim in claims_of(pod, cluster.snapshot):
            name = claim.spec.volume_name if claim is not None else ""
            volume = cluster.snapshot.get(PersistentVolume, name)
            if volume is None:
                continue
            for label in LABELS:
                zones = {
                    zone.strip() for zone in volume.labels.get(label, "").split(ZONE_SEPARATOR)
                }
                if "" not in zones:
                    places.append((key, volume.name, label, tuple(sorted(zones))))
        return Prepared(places, skip=not places)

    def filter(self, state: Sequence[Place], node: NodeView) -> Iterator[Cause]:
        if any(label in node.labels for label in LABELS):
            for key, volume, label, values in state:
                has = node.labels.get(label)
                if (has or "") not in values:
                    yield VolumeInOtherZone(key, volume, label, values, has)
