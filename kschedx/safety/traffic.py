"""The Services that a change separates from their pods."""

from collections.abc import Iterator, Sequence

from kschedx.api.core import Service
from kschedx.api.pod import Pod
from kschedx.cluster.references import ObjectName
from kschedx.cluster.webhooks import selects
from kschedx.risks.origin import RiskOrigin
from kschedx.risks.risk import Doubt, DoubtCode
from kschedx.safety import suspects
from kschedx.simulate.world import World
from kschedx.snapshot.snapshot import Snapshot


def lost_traffic(before: Snapshot, world: World, coming: Sequence[Pod] = ()) -> Iterator[Doubt]:
    """Yield a doubt for each Service that had pods, and selects none of the running or `coming`."""
    for key in sorted(before.changed_keys(Service, world.snapshot)):
        old, new = before.get(Service, key), world.snapshot.get(Service, key)
        if old is None:
            continue
        now = [live.pod for live in world.store.pods.in_namespace(old.namespace) if live.active]
        # A Service that goes together with its pods is not missed.
        were = before.in_namespace(Pod, old.namespace).values() if new else now
        has_pods = new is not None and any(selects(new, pod) for pod in (*now, *coming))
        if any(selects(old, pod) for pod in were) and not has_pods:
            name = ObjectName.of(old)
            clause = f"{name} no longer leads to its pods, and traffic is not simulated"
            origin = RiskOrigin(
                name, clause, suspects=suspects.at("spec.selector"), about="traffic"
            )
            yield Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
