"""Says in words what the autoscaler does about the pods that wait in a simulation.

If a simulated rollout or drain leaves a pod Pending, the user wants to know why no node was added
for it. The `World` is the state of the simulated cluster, and a `LivePod` is one of its pods.
"""

from collections.abc import Iterable

from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.simulate.autoscaler import scale_up, unknown_scale_up
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def simulated_scale_up(world: World, pod: Pod) -> ScaleUpReport | None:
    """Return the autoscaler's decision for a pod that fits no node; None without an autoscaler."""
    forecast = scale_up(world, pod)
    return ScaleUpReport(forecast) if forecast else None


def why_no_new_node(world: World, pods: Iterable[LivePod]) -> str:
    """Return why the autoscaler adds no node for the first of these pods that has no node.

    Return "" if all pods have a node, if there is no autoscaler, or if it does add a node.
    """
    pending = next((pod for pod in pods if not pod.node), None)
    report = simulated_scale_up(world, pending.pod) if pending is not None else None
    return "" if report is None or report.adds else report.headline


def why_scale_up_is_unknown(world: World, pod: PodView) -> str:
    """Return why it is unknown whether the pod gets a new node.

    Return "" if the autoscaler's decision is known, or if the pod does not wait for a new node.
    """
    forecast = unknown_scale_up(world, pod)
    return f"it fits no node, and {ScaleUpReport(forecast).headline}" if forecast else ""


def describe_not_checked(world: World) -> dict[str, str]:
    """Return why the simulation cannot decide about some pods or workloads, by their keys.

    This is `world.not_checked`, with a full reason wherever the autoscaler's decision is unknown.
    """
    unknown = {
        key: f"it fits no node, and {ScaleUpReport(forecast).headline}"
        for key, forecast in world.unknown_scale_ups.items()
        if key in world.not_checked
    }
    return world.not_checked | unknown
