"""Raises a doubt if the cluster's objects contradict a feature gate that is assumed to be off.

The gates of a cluster are not read, so kschedx takes the release's defaults. But the API server
stores a StatefulSet's maxUnavailable only while the gate MaxUnavailableStatefulSet is on, and keeps
it afterwards. With the gate, a rollout may stop all pods at once instead of one after the other.

Upstream: pkg/registry/apps/statefulset/strategy.go dropStatefulSetDisabledFields.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_GATE: Final = "MaxUnavailableStatefulSet"


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each rollout that would stop more pods at once if the gate were on."""
    server = change.world.server
    if server.enabled(_GATE) or _GATE in server.overrides:
        return
    for target in change.targets:
        count = target.rollable.stops_at_once_with_gate if target.rollable else 0
        if target.difference == CHANGED and count > 1 and _shows_gate(change.before):
            name = target.shown_name
            origin = RiskOrigin(
                name,
                f"the rollout of {name} may stop {count} replicas at once",
                f"a stored maxUnavailable shows that the feature gate {_GATE} is or was on",
                (Row(Label.CHECK, f"add --feature-gate {_GATE}=true, or =false if it is off"),),
                about="feature gate",
            )
            yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False, details=count)


def _shows_gate(cluster: Snapshot) -> bool:
    """Return whether an API server has stored the maxUnavailable of any StatefulSet."""
    stored = (item for item in cluster.all(StatefulSet).values() if item.metadata.uid)
    updates = (item.spec.update_strategy.rolling_update for item in stored)
    return any(update and update.max_unavailable is not None for update in updates)
