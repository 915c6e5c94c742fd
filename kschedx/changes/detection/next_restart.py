"""The next restart: would a pod that keeps running be replaced, in the state that a change leaves?

No kind of change has a rule of its own. A pod is taken away, and its replacement must be admitted,
get a node and start.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import stop_if_out_of_work
from kschedx.changes.detection.failed_starts import doubt_code
from kschedx.changes.detection.next_pod import NextPod, ScaleUps
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import bound_volumes, named_claims
from kschedx.model.cluster.named_objects import NO_SERVICE_ACCOUNT, names_in
from kschedx.model.cluster.ownership import Owner, templates_of, workload_kind
from kschedx.model.cluster.pod_starts import PodStart
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.required_objects import worst_lack
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, traits_of
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims
from kschedx.replay.simulate.controllers.statefulset_claims import claims_of
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.world import World

_OF_NAMESPACE: Final = (LimitRange, Namespace, ResourceQuota, ServiceAccount)


class Restart(NextPod):
    """The replacement of one running pod, in one state of the cluster."""

    old: LivePod

    @cached_property
    def source(self) -> Object:
        return self.world.store.source_of(self.old)

    @cached_property
    def pod(self) -> PodView:
        """The new pod. It has the name and the claims of the old one, and a DaemonSet's node."""
        world = self.world
        item = self.source
        old = self.old.pod
        new = old.as_replacement()
        if isinstance(item, Workload) and len(item.templates) == 1 and not item.members:
            made = world.admission.next_pod_of(item).spec
            if isinstance(item, Rollable) and not (item.replaces_pods or item.one_per_node):
                new = replace(new, spec=replace(made, volumes=old.spec.volumes))
            new = new.with_spec(containers=made.containers, init_containers=made.init_containers)
        return world.cluster.view(new)

    @property
    def gone(self) -> Collection[str]:
        return (self.old.key,)

    @property
    def usual_node(self) -> str:
        return self.old.node

    @cached_property
    def cluster(self) -> ClusterView:
        """The cluster without the old pod. Its deleted claims have gone with it."""
        world = self.world
        cluster = world.cluster.without_pods([self.old.key])
        made = (
            claims_of(self.source, self.old.pod.name) if isinstance(self.source, Workload) else {}
        )
        for key in _claim_keys(self.old):
            claim = world.snapshot.get(PersistentVolumeClaim, key)
            if claim is not None and claim.metadata.deletion_timestamp:
                snapshot = cluster.snapshot.without_object(PersistentVolumeClaim, key)
                if claim.name in made.values():
                    metadata = ObjectMeta(name=claim.name, namespace=claim.namespace)
                    empty = PersistentVolumeClaim(
                        metadata=metadata, spec=replace(claim.spec, volume_name="")
                    )
                    new = world.admission.admit_claim(empty, world.timestamp())
                    snapshot = snapshot.with_objects(
                        bind_immediate_claims([new], snapshot, world.server)
                    )
                cluster = cluster.with_snapshot(snapshot)
        return self.with_ephemeral_claims(cluster)

    @cached_property
    def lack(self) -> StartObstacle | None:
        """The worst obstacle to its start. A template that is not rolled out may have a new one."""
        item = self.source
        world = self.world
        stored = world.initial.snapshot.get(type(item), key_of(item))
        if stored is not None and templates_of(stored) != templates_of(item):
            start = PodStart(item, self.pod.pod.spec, stored, world.snapshot)
            return next(iter(start.obstacles()), None)
        return worst_lack(item, world.snapshot)


class _NodeChange(NamedTuple):
    labels: frozenset[tuple[str, str]]
    """The labels that the node has gained or lost."""
    taints: frozenset[Taint]
    """Its new taints, which include that of a cordon."""
    has_other_capacity: bool


class NextRestarts(Record, dict=True):
    """The replacements of the pods whose node, namespace or references a change has touched."""

    world: World
    plane: ControlPlane
    before: Snapshot
    left_out: Collection[Owner] = ()

    @cached_property
    def failing(self) -> dict[Owner, Restart]:
        """One restart of each workload that fails now, and did not before the change."""
        found: dict[Owner, Restart] = {}
        for owner, restart in self._restarts:
            stop_if_out_of_work()
            if owner not in found and restart.fails:
                earlier = self._before(owner, restart)
                if earlier is None or not earlier.fails:
                    found[owner] = restart
        return found

    def is_unknown(self, owner: Owner) -> bool:
        """Return whether it is not known if the replacements of a workload get nodes."""
        return any(each.gets_node is None for other, each in self._restarts if other == owner)

    def doubts(self) -> Iterator[Doubt]:
        """Yield one doubt for all workloads whose restart is unknown for the same reason."""
        names: dict[tuple[str, DoubtCode], dict[ObjectName, None]] = {}
        for owner, restart in self._restarts:
            is_said = owner in self.failing or owner in self.world.starts.doubts
            if not is_said and (why := self._why_unknown(owner, restart)):
                code = doubt_code(restart.lack) if restart.lack else DoubtCode.NOT_READ
                names.setdefault((why, code), {})[ObjectName(*owner)] = None
        for (why, code), owners in names.items():
            message = (
                f"{join_few_names(list(map(str, owners)))} may be unable to start a new pod: {why}"
            )
            yield Doubt(message, is_about_outcome=False, code=code, objects=tuple(owners))

    def _why_unknown(self, owner: Owner, restart: Restart) -> str:
        now = self.world.snapshot
        item = restart.source
        namespace = owner.namespace
        if restart.lack:
            return restart.lack.clause
        taken = self._taken_kinds.get(namespace, set())
        if not taken.isdisjoint(CONFIG_KINDS) and requirements_of(item, now) is None:
            return "the input lacks the names of the required ConfigMaps and Secrets"
        account = names_in(restart.old.pod.spec, item, now)[NO_SERVICE_ACCOUNT]
        if ServiceAccount.kind_name in taken and account is None:
            return "the input lacks the name of the ServiceAccount"
        level, earlier_level = (
            SecurityLevel.of(namespace, each, self.world.server) for each in (now, self.before)
        )
        if level and level != earlier_level and traits_of(item, now) is None:
            return "the input lacks the settings that Pod Security reads"
        if restart.gets_node is None:
            earlier = self._before(owner, restart)
            node = self.world.cluster.nodes[restart.old.node]
            is_closed = node.node.spec.unschedulable or not may_run_on(restart.pod, node)
            if (earlier and earlier.gets_node) or (is_closed and node.name in self._node_changes):
                return "it is not known whether one gets a node"
        return ""

    def _before(self, owner: Owner, restart: Restart) -> Restart | None:
        """Return the same restart before the change; None if the workload had no running pod."""
        world = self._first_world
        same = world.store.pods.get(restart.old.key)
        pods = [same] if same else active_pods_of(owner, world.store)
        running = (live for live in pods if live.node in world.cluster.nodes)
        return next((Restart(world, self.plane, ScaleUps(world), live) for live in running), None)

    @cached_property
    def _first_world(self) -> World:
        return World(self.plane, self.before, self.world.timing)

    @cached_property
    def _restarts(self) -> list[tuple[Owner, Restart]]:
        """One restart for all pods that are alike."""
        world = self.world
        alike = dict[object, tuple[Owner, Restart]]()
        scale_ups = ScaleUps(world)
        for live in sorted(self._touched_pods(), key=lambda each: each.key):
            owner = world.store.workload_of(live)
            if (
                owner is None
                or owner in self.left_out
                or not (live.active and live.ready and world.cache.node(live.node))
            ):
                continue
            if owner.kind != "Node" and not workload_kind(owner.kind).runs_to_completion:
                key = live.owner, _claim_keys(live), self._node_changes.get(live.node)
                alike.setdefault(key, (owner, Restart(world, self.plane, scale_ups, live)))
        return list(alike.values())

    def _touched_pods(self) -> Iterator[LivePod]:
        world = self.world
        pods = self.world.store.pods
        if any(world.webhooks.without_endpoint()):
            yield from pods.values()
            return
        yield from filter(self._feels_node_change, pods.on_nodes(self._node_changes.keys()))
        if any(change.taints for change in self._node_changes.values()):
            yield from pods.on_nodes(set(world.cluster.cordoned))  # these need another node anyway
        changed = (key for kind in _OF_NAMESPACE for key in self._changed(kind))
        for namespace in {*(key.partition("/")[0] for key in changed), *self._taken_kinds}:
            yield from pods.in_namespace(namespace)
        for key in self._changed(PersistentVolumeClaim):
            claim = world.snapshot.get(PersistentVolumeClaim, key)
            if claim is not None and claim.metadata.deletion_timestamp:
                yield from (p for p in pods.in_namespace(claim.namespace) if key in _claim_keys(p))
        for name in self._changed(PersistentVolume):
            volume = self.before.get(PersistentVolume, name)
            if volume and (user := volume.spec.claim_ref):
                key = f"{user.namespace}/{user.name}"
                yield from (p for p in pods.in_namespace(user.namespace) if key in _claim_keys(p))
        if drivers := self._changed(CSINode):
            yield from filter(_claim_keys, pods.on_nodes(set(drivers)))
        if any(self.before.get(Namespace, name) for name in self._changed(Namespace)):
            selecting = (key for key, pod in pods.objects().items() if _selects_namespaces(pod))
            yield from map(pods.__getitem__, selecting)
        yield from self._with_changed_classes()

    def _with_changed_classes(self) -> Iterator[LivePod]:
        """Yield the pods whose PriorityClass or RuntimeClass has changed."""
        pods = self.world.store.pods
        if classes := {*self._changed(PriorityClass), *self._changed(RuntimeClass)}:
            for key, pod in pods.objects().items():
                if {pod.spec.priority_class_name, pod.spec.runtime_class_name} & classes:
                    yield pods[key]

    def _feels_node_change(self, live: LivePod) -> bool:
        """Return False if its node has only changed labels that neither it nor a volume reads."""
        change = self._node_changes[live.node]
        spec = live.pod.spec
        if change.taints or change.has_other_capacity:
            return True
        rules = repr((spec.node_selector, spec.affinity, spec.topology_spread_constraints))
        has_volume = any(bound_volumes(live.pod, self.world.snapshot))  # it may need any label
        return has_volume or any(repr(key) in rules for key, _ in change.labels)

    def _changed(self, kind: type[Object]) -> list[str]:
        return self.before.changed_keys(kind, self.world.snapshot)

    @cached_property
    def _taken_kinds(self) -> Mapping[str, set[str]]:
        """For each namespace, the kinds of the objects or keys that the change may take away."""
        taken: dict[str, set[str]] = {}
        for address, contents in self.world.snapshot.rewritten.items():
            kind, namespace, _ = address
            # The pods that come after a script are a change of their own, and take nothing away.
            if contents.may_lack_any and contents != self.before.rewritten.get(address):
                taken.setdefault(namespace, set()).add(kind)
        for key in (*self._changed(ServiceAccount), *self.world.starts.created_accounts):
            if self.world.snapshot.get(ServiceAccount, key) is None:
                taken.setdefault(key.partition("/")[0], set()).add(ServiceAccount.kind_name)
        return taken

    @cached_property
    def _node_changes(self) -> Mapping[str, _NodeChange]:
        """How each changed node differs. Nodes that have changed alike have equal values."""
        changes = {}
        for name in self._changed(Node):
            old = self.before.get(Node, name)
            new = self.world.snapshot.get(Node, name)
            if old is not None and new is not None and old != new:
                labels = frozenset(old.labels.items() ^ new.labels.items())
                taints = frozenset(new.spec.taints).difference(old.spec.taints)
                changes[name] = _NodeChange(
                    labels, taints, old.status.allocatable != new.status.allocatable
                )
        return changes


def _selects_namespaces(pod: Pod) -> bool:
    both = pod.spec.affinity
    sides = filter(None, (both.pod_affinity, both.pod_anti_affinity)) if both else ()
    return any(term.namespace_selector for side in sides for term in side.required)


def _claim_keys(live: LivePod) -> tuple[str, ...]:
    return tuple(f"{live.pod.namespace}/{name}" for name in named_claims(live.pod.spec))


def weight_of(pods: Sequence[LivePod]) -> tuple[int, int]:
    """Return how much a workload matters: its priority, and then whether it has volumes."""
    return (pods[0].view.priority, bool(named_claims(pods[0].pod.spec))) if pods else (0, False)
