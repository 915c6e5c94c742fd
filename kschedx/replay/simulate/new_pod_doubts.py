"""The doubts on new pods that only the end of a simulation shows."""

from collections.abc import Iterable

from kschedx.model.cluster.missing_facts import MissingFact, missing_fact
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.world import World


def missing_facts_of(world: World, workloads: Iterable[Owner]) -> dict[Owner, MissingFact]:
    """Return what the input lacks about the new pods of each workload, if anything."""
    created = {event.workload: event.pod for event in world.events if event.code == "created"}
    found = {}
    for owner in workloads:
        live = created.get(owner)
        item = world.store.workloads.get(owner)
        if live and (fact := missing_fact(live.pod, item or live.pod, world.snapshot)):
            found[owner] = fact
    return found


def doubt_new_pods(world: World, workloads: Iterable[Owner | None]) -> None:
    """Mark workloads as not checked if their real pods may fare worse than simulated ones."""
    owners = list(filter(None, dict.fromkeys(workloads)))
    missing = missing_facts_of(world, owners)
    for owner in owners:
        if why := missing[owner].clause if owner in missing else world.actors.doubt(owner):
            world.not_checked[str(owner)] = why
    for live, served in world.webhooks.doubted:
        why = Unknown.WEBHOOK_ADMITS_ITSELF.of(served.webhook.name)
        world.not_checked[str(world.store.workload_of(live) or live.key)] = why
