"""What the autoscaler does about the pods that wait in a simulation, in words."""

from collections.abc import Iterable

from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.autoscaler import scale_up, unknown_scale_up
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def scale_up_in(world: World, pod: Pod) -> ScaleUpReport | None:
    """Return the autoscaler's decision for a pod that fits no node; None without an autoscaler."""
    forecast = scale_up(world, pod)
    return ScaleUpReport(forecast) if forecast else None


def why_no_node(world: World, pods: Iterable[LivePod]) -> str:
    """Return why the autoscaler adds no node for the first pending pod; empty if nothing says."""
    live = next((pod for pod in pods if not pod.node), None)
    answer = scale_up_in(world, live.pod) if live is not None else None
    return "" if answer is None or answer.adds else answer.headline


def why_scale_up_is_unknown(world: World, pod: PodView) -> str:
    """Return why it is unknown whether a pod gets a new node; empty if that is no question."""
    forecast = unknown_scale_up(world, pod)
    return f"it fits no node, and {ScaleUpReport(forecast).headline}" if forecast else ""


def not_checked_in(world: World) -> dict[str, str]:
    """Return `world.not_checked`, with what is unknown about the autoscaler spelled out."""
    unknown = {
        key: f"it fits no node, and {ScaleUpReport(forecast).headline}"
        for key, forecast in world.unknown_scale_ups.items()
        if key in world.not_checked
    }
    return world.not_checked | unknown
