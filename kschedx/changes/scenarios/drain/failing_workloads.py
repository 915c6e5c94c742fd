"""Recognizes the workloads that were failing before a simulated change, such as a drain.

Their new pods may never become Ready, whatever the change does. `World` is the simulated cluster,
and `world.initial` its state at the start.
"""

from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import has_failure_on_record
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def already_failing_workloads(world: World) -> set[Owner]:
    """Return the workloads that get a new Ready pod, although they were failing at the start."""
    initial = world.initial
    with_new_ready_pod = {event.workload for event in world.events if event.code == "ready"}

    def was_failing(owner: Owner) -> bool:
        pods = [live for live in initial.store.pods_of_workload(owner) if live.active]
        # A pod in `just_started` has only just started, so it is too early to say that it fails.
        if any(
            not live.ready and live.key not in initial.unready_pods.just_started for live in pods
        ):
            return True
        workload = initial.store.workloads.get(owner)
        if workload is None or len(pods) >= workload.desired_pods:
            return False
        return has_failure_on_record(initial.snapshot, workload)

    return set(filter(was_failing, world.watched & with_new_ready_pod))


def is_bound_to_fail(world: World, live: LivePod) -> bool:
    """Return whether a new pod is of an unchanged revision that has long had no Ready pod."""
    is_changed = world.store.workload_of(live) in world.target_workloads
    return not is_changed and world.initial.unready_pods.is_bound_to_fail(live, world.snapshot)
