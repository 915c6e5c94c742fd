"""Doubts a change whose pods wait for a ResourceQuota that another workload waits for too.

A controller whose pods a quota refuses tries again after a pause of up to 1000 seconds, and the
cluster does not show when that pause ends. The simulation lets such a controller rest if the change
does not touch it. But it may take the share that an old pod frees before the replacement does.
"""

from collections.abc import Iterator

from kschedx.base.words import join_few_names
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.events import workloads_lacking_pods
from kschedx.replay.simulate.world import World


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each workload that gets its pods only if no rival is faster."""
    world = change.world
    waits = {
        event.workload: event.facts["refusal"]
        for event in world.events[world.events_at_start :]
        if event.workload and isinstance(event.facts.get("refusal"), QuotaRefusal)
    }
    for owner, refusal in sorted(waits.items()):
        if world.refusal_of(owner):
            continue  # it is stuck without any rival
        if rivals := sorted(set(map(str, _resting_rivals(owner, refusal, world)))):
            quota = refusal.quota.partition("/")[2]
            names = join_few_names(rivals)
            origin = RiskOrigin(
                ObjectName(*owner),
                f"{owner} may lose its share of ResourceQuota {quota}",
                f"it frees quota before it can create a pod, and {names} may take that first",
                about="quota rivals",
            )
            yield Doubt.of(origin, is_about_outcome=False)


def _resting_rivals(owner: Owner, wait: QuotaRefusal, world: World) -> Iterator[Owner]:
    """Yield the workloads that lack pods, and would fit into the share of the workload `owner`."""
    store = world.store
    share = wait.requested_amount * len(store.pods_of_workload(owner))
    for item in workloads_lacking_pods(world.initial.snapshot):
        rival = store.top_owner(Owner.of(item))
        is_simulated = rival in world.target_workloads or world.refusal_of(rival)
        if item.namespace != owner.namespace or rival == owner or is_simulated:
            continue
        pod = world.cluster.view(next_pod_of(item, world.admission.rules))
        refusal = world.admission.quota_refusal(pod)
        if not refusal or (refusal.quota, refusal.resource) != (wait.quota, wait.resource):
            continue
        if 0 < refusal.requested_amount <= refusal.hard - refusal.used + share:
            yield rival
