"""Chooses which pod a simulated controller deletes first when several rank equally.

Controllers leave this order open: a ReplicaSet sorts such pods unstably or by uid, and a DaemonSet
iterates over a Go map. The order matters only if it changes which pending pods fit. For example, a
rollout may get stuck if it first frees the one node that another workload's pod is waiting for. So
the pods are grouped by the effect of their deletion, and `World.choose` picks a group. The
simulation can then be repeated with the other choices.

Upstream: none; every order chosen here is one that the real controllers allow.
Differences: only requests, taints and required node affinity are evaluated, except for a
replacement that fits nowhere else, in a choice that compares all pods.
"""

from collections.abc import Iterable, Sequence
from functools import cached_property
from itertools import compress, islice, pairwise, starmap
from typing import Final, NamedTuple

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import TieOrder
from kschedx.replay.simulate.placing import find_node_with_alternatives, have_same_room_and_labels
from kschedx.replay.simulate.world import World

MAX_EQUAL_PODS: Final = 32
"""Maximum number of equally ranked pods that are compared after a controller's first deletion.

The first choice compares all. It is the one that can block a rollout which frees room, and a pod
that blocks any other rollout does so whenever its turn comes.
"""
MAX_WAITING_PODS: Final = 256
"""Maximum number of pending pods that are considered when choosing a pod to delete."""
MAX_POD_SHAPES: Final = 16
"""Maximum number of shapes of pending pods that are checked against a node.

A pod's shape is its requests, tolerations and required node affinity.
"""


class _FitsAfterDeletion(NamedTuple):
    """Which pods would fit a node after one pod is deleted from it."""

    others: tuple[bool, ...]
    """Whether the pending pods of other workloads would fit, with one flag for each shape."""
    replacement: bool
    """Whether the deleted pod's replacement would fit; True if it gets no replacement."""
    room_may_return: bool
    """Whether a pending pod that would fit is to replace a pod on this node, which frees room."""


class DeletionOrder:
    """Chooses which pod to delete first when a controller ranks several pods equally.

    An instance is valid only until the cluster changes.
    """

    def __init__(self, world: World, replacement: PodView | None, *, beside: bool = False) -> None:
        """Prepare to choose which of a workload's pods is deleted first.

        `replacement` is the pod that the workload creates in its place, if any. `beside` means that
        the replacement is created before the old pod is deleted.
        """
        self._world = world
        self._replacement = _Shape.of(replacement) if replacement is not None else None
        self._beside = beside
        self._other_pending: list[_Shape] | None = None
        """The shapes of the pending pods of other workloads; None until they are needed."""
        self._cache: dict[str, _FitsAfterDeletion] = {}
        """The effect of each pod's deletion, by pod key."""

    def choose_next(self, equals: Sequence[LivePod]) -> LivePod:
        """Return the pod to delete next from `equals`, which the controller ranks equally.

        If the choice does not affect which pending pods fit, the first pod is returned.
        """
        cluster = self._world.cluster
        choices = self._world.choices
        if choices.varies_preemption or choices.tie_order is TieOrder.SHUFFLED:
            # Such a sample finds what the groups hide: who is preempted, and effects that add up.
            return equals[self._world.choose(len(equals))]
        # Without a replacement or a pending pod, nothing could use the freed room.
        if len(equals) < 2 or not (self._replacement or cluster.waiting):
            return equals[0]
        pod_by_effect = self._group_by_effect(equals)
        if len(pod_by_effect) < 2:
            return equals[0]
        # The least favourable first: the most other pending pods fit, and the replacement does not.
        options = sorted(
            pod_by_effect,
            key=lambda fits: (
                -sum(fits.others),
                fits.replacement,
                fits.room_may_return,
                pod_by_effect[fits].key,
            ),
        )
        return pod_by_effect[options[self._world.choose(len(options))]]

    def _group_by_effect(self, equals: Sequence[LivePod]) -> dict[_FitsAfterDeletion, LivePod]:
        """Return one pod for each effect of a deletion, and note if a deletion may be in vain."""
        pod_by_effect: dict[_FitsAfterDeletion, LivePod] = {}
        is_first = equals[0].owner not in self._world.have_chosen_deletion
        self._world.have_chosen_deletion.add(equals[0].owner)
        compares_all = is_first or len(equals) <= MAX_EQUAL_PODS
        rules = self._rules_if_no_node_fits if compares_all else None
        compared = equals if compares_all else equals[:MAX_EQUAL_PODS]
        for live in compared:
            if node := self._world.cluster.nodes.get(live.node):
                effect = self._cache.get(live.key) or self._fits_after_deletion(live)
                if rules and effect.replacement and not rules.fits(node, removed=(live.view,)):
                    effect = effect._replace(replacement=False)
                pod_by_effect.setdefault(effect, live)
        may_be_in_vain = any(any(fits.others) or not fits.replacement for fits in pod_by_effect)
        if may_be_in_vain and (len(pod_by_effect) > 1 or self._have_unlike_nodes(compared)):
            self._world.may_delete_in_vain.add(equals[0].owner)
        # A pod that was not compared may give a rival the only room that the replacement could use.
        if not compares_all and self._other_pending and self._rules_if_no_node_fits:
            self._world.has_left_out_choices |= self._have_unlike_nodes(equals)
        return pod_by_effect

    def _have_unlike_nodes(self, pods: Sequence[LivePod]) -> bool:
        """Return whether the pods' nodes differ in their room, or in labels but the hostname."""
        nodes = filter(None, (self._world.cache.node(live.node) for live in pods))
        return not all(starmap(have_same_room_and_labels, pairwise(nodes)))

    @cached_property
    def _rules_if_no_node_fits(self) -> Rules | None:
        """The scheduler's rules for the replacement, if it fits only where an old pod has left."""
        scheduler, cluster = self._world.scheduler, self._world.cluster
        can_filter = Ability.FILTER_NODE in scheduler.abilities
        if self._replacement is None or self._beside or not can_filter:
            return None
        pod = self._replacement.pod
        if find_node_with_alternatives(pod, cluster, scheduler, others=0):
            return None
        return scheduler.rules_if_tried(pod, cluster)

    def _fits_after_deletion(self, live: LivePod) -> _FitsAfterDeletion:
        """Work out which pods would fit the node of `live` without that pod, and cache it."""
        if self._other_pending is None:
            self._other_pending = _other_pending_shapes(self._world, live)
        shapes = self._other_pending
        node = self._world.cluster.nodes[live.node]
        # The requests of a pod that has ended are already free.
        freed = {} if live.terminal else live.view.requests
        replacement_fits = self._replacement is None or self._replacement.fits(
            node, {} if self._beside else freed
        )
        others_fit = tuple([shape.fits(node, freed) for shape in shapes])
        room_may_return = any(others_fit) and self._has_pod_to_be_replaced(
            compress(shapes, others_fit), node
        )
        effect = _FitsAfterDeletion(others_fit, replacement_fits, room_may_return)
        self._cache[live.key] = effect
        return effect

    def _has_pod_to_be_replaced(self, shapes: Iterable[_Shape], node: NodeView) -> bool:
        """Return whether the node has a pod that one of these pending pods is to replace.

        That is a pod of the same workload, such as a Deployment, but of another ReplicaSet.
        """
        store = self._world.store
        pending = filter(None, (store.pods.get(shape.pod.key) for shape in shapes))
        owners = {(store.workload_of(live), live.owner) for live in pending if live.owner}
        for workload, replica_set in owners:
            if workload is None or workload == replica_set:
                continue  # the workload owns its pods directly, so it has no other ReplicaSet
            for live in store.pods_of_workload(workload):
                if live.node == node.name and live.owner != replica_set:
                    return True
        return False


class _Shape(Record):
    """A pod's requests and rules for nodes, for a quick check whether it fits a node."""

    pod: PodView
    affinity: RequiredNodeAffinity

    @classmethod
    def of(cls, pod: PodView) -> _Shape:
        return cls(pod, RequiredNodeAffinity.of(pod.pod))

    def fits(self, node: NodeView, freed: Amounts) -> bool:
        """Return whether the pod fits the node after a pod with the requests `freed` has left."""
        allocatable = node.allocatable
        used = node.requested
        for name, wanted in self.pod.requests.items():
            if wanted <= 0:
                continue
            if name not in allocatable:
                return False
            if wanted > allocatable[name] - used.get(name, 0) + freed.get(name, 0):
                return False
        spec = node.node.spec
        taints = (*spec.taints, UNSCHEDULABLE) if spec.unschedulable else spec.taints
        if taints and untolerated_taints(taints, self.pod.pod.spec.tolerations):
            return False
        return self.affinity.matches(node)


def _other_pending_shapes(world: World, live: LivePod) -> list[_Shape]:
    """Return the distinct shapes of the pending pods that are not of the workload of `live`."""
    store = world.store
    workload = store.workload_of(live)
    is_same_workload = LazyDict[Owner, bool](lambda owner: store.top_owner(owner) == workload)
    shapes: dict[str, PodView] = {}
    for key, view in islice(world.cache.pending_pods.items(), MAX_WAITING_PODS):
        waiting = store.pods.get(key)
        if waiting is not None and waiting.owner is not None and is_same_workload[waiting.owner]:
            continue
        spec = view.pod.spec
        # The parts of a shape contain dicts, so their text serves as the key.
        shape_key = repr((view.requests, spec.node_selector, spec.node_affinity, spec.tolerations))
        shapes.setdefault(shape_key, view)
        if len(shapes) > MAX_POD_SHAPES:
            break
    if len(shapes) > MAX_POD_SHAPES or len(world.cache.pending_pods) > MAX_WAITING_PODS:
        world.has_left_out_choices = True
    return [_Shape.of(view) for view in islice(shapes.values(), MAX_POD_SHAPES)]
