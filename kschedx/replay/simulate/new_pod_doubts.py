"""The doubts on new pods that only the end of a simulation shows."""

from collections.abc import Iterable

from kschedx.model.cluster.missing_facts import missing_fact
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.world import World


def doubt_new_pods(world: World, workloads: Iterable[Owner | None]) -> None:
    """Mark workloads as not checked if their real pods may fare worse than simulated ones."""
    created = {event.workload: event.pod for event in world.events if event.code == "created"}
    for owner in filter(None, dict.fromkeys(workloads)):
        live, item = created.get(owner), world.store.workloads.get(owner)
        missing = missing_fact(live.pod, item or live.pod, world.snapshot) if live else ""
        if why := missing or world.actors.doubt(owner):
            world.not_checked[str(owner)] = why
    for live, served in world.webhooks.doubted:
        why = Unknown.WEBHOOK_ADMITS_ITSELF.of(served.webhook.name)
        world.not_checked[str(world.store.workload_of(live) or live.key)] = why
