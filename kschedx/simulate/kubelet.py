"""The simulated kubelet, which admits, starts and stops the pods that are bound to its node.

Upstream: pkg/kubelet/lifecycle/predicate.go (v1.35.4), generalFilter.
Differences: no node pressure, no device and topology managers, no preemption for critical pods.
"""

from kschedx.api.node import NO_EXECUTE
from kschedx.api.quantity import show_each
from kschedx.cluster.host_ports import ports_overlap
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.explain.needs import Need, NeedKind
from kschedx.simulate.controllers.persistent_volumes import provisioners_of
from kschedx.simulate.events import ATTACHED, GONE, STARTED, STOPPED
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World


def admission_failure(live: LivePod, node: NodeView) -> tuple[str, str] | None:
    """Return the reason and message with which the kubelet rejects the pod; None if it is admitted.

    `node` must already contain the pod.
    """
    others = node.without((live.view,))
    for name, wanted in sorted(live.view.requests.items()):
        capacity = others.allocatable.get(name, 0)
        used = others.requested.get(name, 0)
        is_checked = name in others.allocatable or "/" not in name
        if wanted > 0 and is_checked and wanted > capacity - used:
            need, in_use, total = show_each(name, wanted, used, capacity)
            return f"OutOf{name}", f"it requests {need} of {name}, {in_use} of {total} are in use"
    if len(others.pods) + 1 > others.allocatable.get("pods", 0):
        return "OutOfpods", f"the node already has {len(others.pods)} pods"
    if not RequiredNodeAffinity.of(live.pod).matches(node):
        return "NodeAffinity", "its node affinity does not match the node"
    # Not others.host_ports: the scheduler's set forgets a port that one of two holders gives up.
    if any(
        ports_overlap(wanted, taken)
        for wanted in live.view.host_ports
        for pod in others.pods
        for taken in pod.host_ports
    ):
        return "NodePorts", "its host port is in use"
    if untolerated_taints(node.node.spec.taints, live.pod.spec.tolerations, (NO_EXECUTE,)):
        return "TaintToleration", "it does not tolerate a NoExecute taint"
    return None


def admit(world: World, live: LivePod) -> None:
    """Run kubelet admission for a pod that was just bound, and start or reject the pod."""
    refused = admission_failure(live, world.cluster.nodes[live.node])
    if refused is not None:
        world.reject_on_kubelet(live, *refused)
    else:
        start(world, live)


def start(world: World, live: LivePod) -> None:
    """Start the containers, unless its node, a provisioner or a volume in use prevents that."""
    if obstacle := _obstacle(world, live):
        world.cannot_start[live.uid] = obstacle
        world.record("cannot-start", live, sentence=obstacle[1])
        return
    missing = world.attachments.attach(live.pod, world.snapshot)
    if not missing:
        world.event_queue.add(world.now + world.timing.start_seconds, STARTED, live.key, live.uid)
        return
    sentence = missing[0].sentence(live.pod.namespace)
    world.record("volume-in-use", live, sentence=sentence)
    if missing[0].driver:
        world.not_checked[live.key] = sentence


def _obstacle(world: World, live: LivePod) -> tuple[NeedKind, str] | None:
    """Return what the pod never gets in this cluster, with a clause on why; None if it starts."""
    if world.is_dead(live.node):
        return NeedKind.NODE, world.initial.why_dead(live.node)
    if world.cluster.nodes[live.node].node.lacks_network and not live.pod.spec.host_network:
        return NeedKind.NETWORK, f"{live.node} has no network plugin"
    for driver in provisioners_of(live.pod, world.snapshot):
        if failure := world.actors.failure(Need(NeedKind.VOLUME, driver), live.pod):
            why = f"it needs a volume, and {failure.message}"
            if failure.is_certain:
                return NeedKind.VOLUME, why
            world.doubt(live, why)
    return None


def handle_event(world: World, code: str, key: str, uid: str) -> None:
    """Handle a due kubelet event by starting, stopping or removing the pod."""
    live = world.store.pods.get(key)
    if live is None or live.uid != uid:
        return
    if code == ATTACHED and live.active and not live.ready:
        start(world, live)
    elif code == STARTED and live.active and not live.ready:
        world.make_ready(live)
    elif code == STOPPED and not live.terminal:
        world.stop(live)
    elif code == GONE:
        world.remove(key)
