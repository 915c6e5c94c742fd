"""Marks a simulated result as unknown if the real new pods may fare worse than simulated ones.

A simulation builds new pods from a workload's template and from the objects that were read. If the
ResourceQuotas could not be read, or a webhook changes the real pods, a successful simulation proves
little. These checks run when a simulation has ended. They write their reasons to
`World.not_checked`, and the answer then says "not checked" instead of promising success.
"""

from collections.abc import Iterable

from kschedx.model.cluster.status.missing_facts import MissingFact, missing_fact
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.world import World


def missing_facts_of(world: World, workloads: Iterable[Owner]) -> dict[Owner, MissingFact]:
    """Return for each workload what the input does not show about its new pods.

    A workload is left out if nothing is missing, or if the simulation has created no pod for it.
    """
    last_created = {event.workload: event.pod for event in world.events if event.code == "created"}
    missing_facts = {}
    for owner in workloads:
        live = last_created.get(owner)
        workload = world.store.workloads.get(owner)
        if live and (fact := missing_fact(live.pod, workload or live.pod, world.snapshot)):
            missing_facts[owner] = fact
    return missing_facts


def mark_uncertain_new_pods(world: World, workloads: Iterable[Owner | None]) -> None:
    """Mark workloads as not checked if their real pods may fare worse than simulated ones."""
    owners = list(filter(None, dict.fromkeys(workloads)))
    missing_facts = missing_facts_of(world, owners)
    for owner in owners:
        fact = missing_facts.get(owner)
        why = world.actors.why_pods_may_differ(owner) if fact is None else fact.clause
        if why:
            world.not_checked[str(owner)] = why
    # A webhook may have to admit its own replacement while its last pod is already stopping.
    for live, served in world.webhooks.possibly_refused:
        why = Unknown.WEBHOOK_ADMITS_ITSELF.of(served.webhook.name)
        world.not_checked[str(world.store.workload_of(live) or live.key)] = why
