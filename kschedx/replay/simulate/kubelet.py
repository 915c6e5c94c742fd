"""The simulated kubelet, which admits, starts and stops the pods that are bound to its node.

A pod that gets a node may still not run: the kubelet can reject it, or it can lack a ConfigMap, a
network or a volume. The functions here decide that, and plan the events in which a pod becomes
Ready, stops and is removed. `World` is the state of the simulated cluster, and a `LivePod` is one
of its pods. A pod is `active` unless it has finished (is `terminal`) or is being deleted.
Upstream: pkg/kubelet/lifecycle/predicate.go (v1.35.4), generalFilter.
Differences: no node pressure, no device and topology managers, no preemption for critical pods.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.node import NO_EXECUTE
from kschedx.model.api.pod import FAILED, SUCCEEDED
from kschedx.model.api.quantity import format_amounts
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.scheduling.host_ports import ports_overlap
from kschedx.model.cluster.scheduling.placement import (
    HOSTNAME,
    RequiredNodeAffinity,
    untolerated_taints,
)
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.simulation import CannotStart, KubeletRejects, Unknown
from kschedx.replay.simulate.actors import ActorFailure
from kschedx.replay.simulate.controllers.persistent_volumes import provisioners_of
from kschedx.replay.simulate.events import ARRIVES, ATTACHED, GONE, STARTED, STOPPED
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.stopped_actors import unresolved_actor_failure
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import World

MAX_FREED_SLOTS: Final = 32
"""Maximum number of stopped pods for which `World.freed` keeps the state of the cluster."""


def admission_failure(live: LivePod, node: NodeView) -> tuple[str, str] | None:
    """Return the reason and message with which the kubelet rejects the pod; None if it is admitted.

    `node` must already contain the pod.
    """
    node_without_pod = node.without_pods((live.view,))
    for name, wanted in sorted(live.view.requests.items()):
        capacity = node_without_pod.allocatable.get(name, 0)
        used = node_without_pod.requested.get(name, 0)
        # The kubelet ignores an extended resource ("vendor/name") that the node does not list.
        is_checked = name in node_without_pod.allocatable or "/" not in name
        if wanted > 0 and is_checked and wanted > capacity - used:
            need, in_use, total = format_amounts(name, wanted, used, capacity)
            return f"OutOf{name}", KubeletRejects.RESOURCE.of(need, name, in_use, total)
    if len(node_without_pod.pods) + 1 > node_without_pod.allocatable.get("pods", 0):
        return "OutOfpods", KubeletRejects.PODS.of(len(node_without_pod.pods))
    if not RequiredNodeAffinity.of(live.pod).matches(node):
        return "NodeAffinity", KubeletRejects.NODE_AFFINITY.of()
    # Look at each pod, and not at the node's `host_ports`. Like the scheduler's own set, that one
    # forgets a port as soon as one of two pods that use it has left.
    if any(
        ports_overlap(wanted, taken)
        for wanted in live.view.host_ports
        for pod in node_without_pod.pods
        for taken in pod.host_ports
    ):
        return "NodePorts", KubeletRejects.HOST_PORT.of()
    if untolerated_taints(node.node.spec.taints, live.pod.spec.tolerations, (NO_EXECUTE,)):
        return "TaintToleration", KubeletRejects.TAINT.of()
    return None


def admit(world: World, live: LivePod) -> None:
    """Run kubelet admission for a pod that was just bound, and start or reject the pod."""
    if world.snapshot.lacks_rest_of_cluster and (claim := _contested_claim(world, live)):
        world.not_checked[live.key] = Unknown.CLAIM_FOR_ONE_NODE.of(claim)
    if world.snapshot.has_unread_nodes:  # the real node is one that admits the pod
        start(world, live)
        return
    failure = admission_failure(live, world.cluster.nodes[live.node])
    if failure is not None:
        _reject(world, live, *failure)
    else:
        start(world, live)


def _contested_claim(world: World, live: LivePod) -> str:
    """Return a ReadWriteOnce claim of the pod that another pod uses too; "" if there is none.

    Only the unread volume shows whether the pod would have to wait for it on another node.
    """
    snapshot = world.snapshot
    if snapshot.was_read(PersistentVolume) and not snapshot.has_unread_nodes:
        return ""
    spec = live.pod.spec
    affinity = spec.affinity and spec.affinity.pod_affinity
    if HOSTNAME in spec.node_selector or (affinity and affinity.required):
        return ""  # the pods are meant to share a node
    namespace = live.pod.namespace
    for name in named_claims(spec):
        claim = snapshot.get(PersistentVolumeClaim, f"{namespace}/{name}")
        if claim is None or set(claim.spec.access_modes) != {"ReadWriteOnce"}:
            continue
        others = (other for other in world.store.pods.values() if other.key != live.key)
        users = [
            other
            for other in others
            if other.active
            and other.node
            and other.pod.namespace == namespace
            and name in named_claims(other.pod.spec)
        ]
        # Ready pods on two real nodes prove that the volume allows that.
        real_nodes = {user.node for user in users if user.ready and world.initial.has_pod(user)}
        if users and len(real_nodes) <= 1:
            return name
    return ""


def _reject(world: World, live: LivePod, reason: str, sentence: str) -> None:
    """Mark a pod as Failed because its kubelet does not admit it."""
    if live.owner is not None:
        world.kubelet_rejections[live.owner, live.node, world.now] += 1
    world.record_event("refused", live, sentence=sentence)
    world.set_terminal_phase(live, FAILED, reason)


def stays_unready(world: World, live: LivePod) -> bool:
    """Return whether a pod of the snapshot is assumed not to become Ready by itself."""
    unready = world.initial.unready_pods
    has_just_started = live.key in unready.just_started
    # A pod that has only just started counts as failing, except under the most hopeful assumption.
    may_recover = world.recovery is Recovery.FULL and has_just_started
    return live.key in unready.failing and not may_recover


def start(world: World, live: LivePod) -> None:
    """Plan the start of a pod's containers, or record what prevents it."""
    if _record_if_blocked(world, live):
        return
    busy_volumes = world.attachments.attach(live.pod, world.snapshot)
    if not busy_volumes:
        seconds = world.timing.start_seconds + world.starts.probe_delay_of(live)
        world.event_queue.add(world.now + seconds, STARTED, live.key, live.uid)
        return
    sentence = busy_volumes[0].sentence(live.pod.namespace)
    world.record_event("volume-in-use", live, sentence=sentence)
    # `driver` is set if it is unknown whether the CSI driver limits the volume to one node.
    if busy_volumes[0].driver:
        world.not_checked[live.key] = sentence


def retry_starts(world: World, need: NeedKind = NeedKind.OBJECT) -> None:
    """Try again to start the pods that lack one kind of thing, by default a ConfigMap or Secret."""
    old_obstacles = {
        uid: obstacle for uid, obstacle in world.cannot_start.items() if obstacle.need_kind is need
    }
    world.starts.drop_settled_doubts(world.snapshot)
    if need is NeedKind.OBJECT:
        for live in world.initial.unready_pods.pods_unblocked_in(world.snapshot):
            # An unchanged object shows that the simulation has not started or deleted the pod.
            if world.store.pods.get(live.key) is live and live.uid not in old_obstacles:
                start(world, live)
    if not old_obstacles:
        return
    for live in list(world.store.pods.unready_or_terminating()):
        if not live.active or live.uid not in old_obstacles:
            continue
        if _find_obstacle(world, live) != old_obstacles[live.uid]:
            del world.cannot_start[live.uid]
            start(world, live)


def _record_if_blocked(world: World, live: LivePod) -> bool:
    """Record what keeps the pod from starting, and return whether anything does."""
    if obstacle := _find_obstacle(world, live):
        world.cannot_start[live.uid] = obstacle
        world.record_event("cannot-start", live, sentence=obstacle.clause)
    return obstacle is not None


def _find_obstacle(world: World, live: LivePod) -> StartObstacle | None:
    """Return what keeps the pod from starting in this cluster; None if it starts.

    An obstacle that is not certain lets the pod start, and is recorded as a doubt.
    """
    if world.is_node_dead(live.node):
        return StartObstacle(world.initial.why_node_is_dead(live.node), NeedKind.NODE)
    node = world.cluster.nodes[live.node].node
    if node.lacks_network and not live.pod.spec.host_network:
        return StartObstacle(CannotStart.NO_NETWORK.of(live.node), NeedKind.NETWORK)
    if obstacle := world.starts.obstacle_of(live, node, world.snapshot):
        return obstacle
    for kind, failure, why in _failing_components(world, live):
        if failure.is_certain:
            return StartObstacle(why, kind)
        world.record_start_doubt(live, why)
    return None


def _failing_components(
    world: World, live: LivePod
) -> Iterator[tuple[NeedKind, ActorFailure, str]]:
    """Yield the failures of the network plugin and volume provisioners that the pod depends on.

    Each item is (what the pod needs, the failure, a clause for the user).
    """
    needs_plugin = not (live.pod.spec.host_network or live.node in world.new_nodes)
    is_node_known = not world.snapshot.has_unread_nodes
    if needs_plugin and is_node_known and (failure := world.actors.network_failure(live.node)):
        yield NeedKind.NETWORK, failure, CannotStart.NEEDS_NETWORK.of(live.node, failure.message)
    for driver in provisioners_of(live.pod, world.snapshot):
        if failure := unresolved_actor_failure(world, Need(NeedKind.VOLUME, driver), live.pod):
            yield NeedKind.VOLUME, failure, CannotStart.NEEDS_VOLUME.of(failure.message)


def _stop(world: World, live: LivePod) -> None:
    """Mark a deleted pod as stopped, and plan the removal of its object."""
    world.record_event("stopped", live)
    world.event_queue.add(world.now + world.timing.removal_seconds, GONE, live.key, live.uid)
    world.set_terminal_phase(live, SUCCEEDED)
    # For the workloads under test (`watched`), remember the room that the pod has left.
    if world.store.workload_of(live) in world.watched and len(world.freed) < MAX_FREED_SLOTS:
        world.freed.append((live, world.cluster))
    # A what-if test may ask for an extra pod to be created at the moment when this one stops.
    arriving = world.extra_pods_by_trigger.pop(live.key, None)
    if arriving is None:
        return
    # The extra pod is created either just after the scheduler tries the waiting pods, or before.
    if world.queue.has_work and world.choose(2) == 1:
        world.event_queue.add(world.now, ARRIVES, arriving)
    else:
        world.create_bare_pod(arriving)


def handle_event(world: World, code: str, key: str, uid: str) -> None:
    """Handle a due kubelet event by starting, stopping or removing the pod."""
    live = world.store.pods.get(key)
    if live is None or live.uid != uid:  # the pod is gone, or another one has its name
        return
    if code == ATTACHED and live.active and not live.ready:
        start(world, live)
    elif code == STARTED and live.active and not live.ready:
        # An object that was deleted while the pod started, such as a ConfigMap, may have been gone
        # before the kubelet read it.
        if world.starts.required_objects_changed(world.snapshot) and _record_if_blocked(
            world, live
        ):
            return
        world.make_ready(live)
        retry_starts(world, NeedKind.VOLUME)  # this pod may be the provisioner that others need
    elif code == STOPPED and not live.terminal:
        _stop(world, live)
    elif code == GONE:
        world.remove_pod(key)
