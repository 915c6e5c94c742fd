"""After a change, could a pod that keeps running still be replaced when it next restarts?

Deleting a Secret, lowering a quota or removing a node label stops no running pod. The harm shows
only when the pod has to be replaced. One test covers all such changes: the pod is taken away, and
its replacement must be admitted, get a node and start. A failure is reported only if the same test
passes in the cluster before the change.

A `World` is the state of the simulated cluster, and a `LivePod` is a pod in it.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import stop_if_out_of_work
from kschedx.changes.detection.failed_starts import doubt_code, obstacle_details
from kschedx.changes.detection.next_pod import NextPod, ScaleUps
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object, ObjectMeta, with_facts
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import CSINode, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.vertical_autoscaler import VPA_UPDATES, VerticalPodAutoscaler
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.injected_security import why_security_is_unknown
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT, names_by_refusal_code
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.vertical import autoscaler_of
from kschedx.model.cluster.nodes.daemon_pods import why_excluded
from kschedx.model.cluster.startup.pod_starts import PodStart
from kschedx.model.cluster.startup.required_objects import (
    missing_requirement,
    worst_lost_requirement,
)
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.storage.claims import bound_volumes, named_claims
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, templates_of, workload_kind
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, traits_of
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, requirements_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of, with_annotation
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims
from kschedx.replay.simulate.controllers.statefulset_claims import claim_names_of
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.detection.audit.scope import AuditScope

_NAMESPACE_WIDE_KINDS: Final = (LimitRange, Namespace, ResourceQuota, ServiceAccount)
"""The kinds whose changes may affect every new pod of their namespace."""


class Restart(NextPod):
    """The replacement of one running pod, in one state of the cluster."""

    old_pod: LivePod
    counts_without_change: bool = False
    """Whether a fault counts that no change has caused, such as a Secret that was missing."""

    @cached_property
    def source(self) -> Object:
        """The object from whose template the new pod is made."""
        return self.world.store.workload_or_pod_of(self.old_pod)

    @cached_property
    def pod(self) -> PodView:
        """The new pod. It has the name and the claims of the old one, and a DaemonSet's node."""
        world = self.world
        source = self.source
        old = self.old_pod.pod
        new = old.as_replacement()
        # An operator's workload has `direct_pod_owners`, and no template that is valid for all its
        # pods.
        if (
            isinstance(source, Workload)
            and len(source.templates) == 1
            and not source.direct_pod_owners
        ):
            next_pod = world.admission.next_pod_of(source)
            admitted = next_pod.spec
            if isinstance(source, Rollable) and not (source.replaces_pods or source.one_per_node):
                # With the strategy OnDelete, the whole template may be newer than the old pod.
                new = replace(new, spec=replace(admitted, volumes=old.spec.volumes))
            new = new.with_spec(
                containers=admitted.containers,
                init_containers=admitted.init_containers,
                scheduler_name=new.spec.scheduler_name or admitted.scheduler_name,
            )
            # Only the containers are taken over, so the added placement rules are left out.
            additions = tuple(each for each in additions_of(next_pod) if each.container)
            new = with_facts(new, additions=additions)
            if updates := next_pod.metadata.annotations.get(VPA_UPDATES):
                new = with_annotation(new, VPA_UPDATES, updates)
        return world.cluster.view(new)

    @property
    def gone(self) -> Collection[str]:
        """The keys of the pods that have stopped when the new pod is created: only the old one."""
        return (self.old_pod.key,)

    @property
    def usual_node(self) -> str:
        return self.old_pod.node

    @cached_property
    def cluster(self) -> ClusterView:
        """The cluster without the old pod, and without its claims that are being deleted."""
        world = self.world
        cluster = world.cluster.without_pods([self.old_pod.key])
        source = self.source
        from_templates = (
            claim_names_of(source, self.old_pod.pod.name) if isinstance(source, Workload) else {}
        )
        for key in _claim_keys(self.old_pod):
            claim = world.snapshot.get(PersistentVolumeClaim, key)
            if claim is None or not claim.metadata.deletion_timestamp:
                continue
            # A deleted claim only stays as long as a pod uses it.
            snapshot = cluster.snapshot.without_object(PersistentVolumeClaim, key)
            if claim.name in from_templates.values():
                # A StatefulSet creates the claim again, without its old volume.
                metadata = ObjectMeta(name=claim.name, namespace=claim.namespace)
                unbound = PersistentVolumeClaim(
                    metadata=metadata, spec=replace(claim.spec, volume_name="")
                )
                admitted = world.admission.admit_claim(unbound, world.timestamp())
                snapshot = snapshot.with_objects(
                    bind_immediate_claims([admitted], snapshot, world.server)
                )
            cluster = cluster.with_snapshot(snapshot)
        return self.with_ephemeral_claims(cluster)

    @cached_property
    def lack(self) -> StartObstacle | None:
        """The worst obstacle to the new pod's start; None if there is none."""
        item = self.source
        world = self.world
        if self.counts_without_change:
            return missing_requirement(item, world.snapshot)
        stored = world.initial.snapshot.get(type(item), key_of(item))
        if stored is not None and templates_of(stored) != templates_of(item):
            # The template has changed without replacing this pod, and may have a fault of its own.
            start = PodStart(item, self.pod.pod.spec, stored, world.snapshot)
            return next(iter(start.obstacles()), None)
        return worst_lost_requirement(item, world.snapshot)

    def why_no_node(self) -> Summary:
        summary = super().why_no_node()
        node = self.cluster.nodes.get(self.old_pod.node)
        if node is None or not isinstance(self.source, DaemonSet):
            return summary
        # The DaemonSet controller checks a node's taints and labels itself, and creates no pod for
        # a node that they rule out. Upstream: NodeShouldRunDaemonPod.
        exclusion = why_excluded(self.source, node)
        if exclusion is None:
            return summary
        reason, _ = exclusion
        symptom = f"no new pod would be created on {node.name}"
        return replace(summary, symptom=symptom, cause=f"the DaemonSet {reason}")


class _NodeChange(NamedTuple):
    """How a change alters one node."""

    labels: frozenset[tuple[str, str]]
    """The labels that the node has gained or lost."""
    taints: frozenset[Taint]
    """The node's new taints, including that of a cordon."""
    has_other_capacity: bool


class NextRestarts(Record, dict=True):
    """Tests the replacements of the pods whose node, namespace or references a change touches."""

    world: World
    """The cluster after the change."""
    control_plane: ControlPlane
    before: Snapshot
    left_out: Collection[Owner] = ()
    """The workloads that are not tested here, because their new pods are tested elsewhere."""
    audit: AuditScope | None = None
    """The workloads that are all tested, and whose failures count without a change; or None."""
    written_with_surge: Collection[Owner] = ()
    """The written workloads whose whole next rollout is tested if their autoscaler changes."""

    @cached_property
    def newly_failing(self) -> dict[Owner, Restart]:
        """For each workload whose restart fails only after the change, one such restart."""
        failing: dict[Owner, Restart] = {}
        for owner, restart in self._restarts:
            stop_if_out_of_work()
            if owner not in failing and restart.fails:
                earlier = None if self.audit else self._restart_before_change(owner, restart)
                if earlier is None or not earlier.fails:
                    failing[owner] = restart
        return failing

    def fails_without_change(self, owner: Owner) -> bool:
        """Return whether none of a workload's running pods could be replaced before the change."""
        world = self._world_before_change
        scale_ups = ScaleUps(world)
        pods = [
            live for live in active_pods_of(owner, world.store) if live.node in world.cluster.nodes
        ]
        return bool(pods) and all(
            Restart(world, self.control_plane, scale_ups, live).fails for live in pods
        )

    def is_unknown(self, owner: Owner) -> bool:
        """Return whether it is unknown if the replacements of a workload's pods get nodes."""
        restarts = (restart for workload, restart in self._restarts if workload == owner)
        return any(restart.gets_node is None for restart in restarts)

    def doubts(self) -> Iterator[Doubt]:
        """Yield the restarts that could not be checked, as one doubt for each reason."""
        # Each workload comes with what its pod may lack, if that is the reason.
        workloads_by_reason: dict[tuple[str, DoubtCode], dict[ObjectName, Hashable]] = {}
        for owner, restart in self._restarts:
            # `starts.doubts` has the workloads whose start the simulation itself already doubts.
            is_reported = owner in self.newly_failing or owner in self.world.starts.doubts
            if not is_reported and (why := self._why_unknown(owner, restart)):
                code = doubt_code(restart.lack) if restart.lack else DoubtCode.NOT_READ
                lack = obstacle_details(restart.lack) if restart.lack else None
                workloads_by_reason.setdefault((why, code), {})[ObjectName(*owner)] = lack
        for (why, code), workloads in workloads_by_reason.items():
            names = join_few_names(list(map(str, workloads)))
            message = f"{names} may be unable to start a new pod: {why}"
            yield Doubt(
                message,
                is_about_outcome=False,
                code=code,
                objects=tuple(workloads),
                subject=Uncertainty.NEXT_RESTART.of(*workloads.values()),
            )

    def _why_unknown(self, owner: Owner, restart: Restart) -> str:
        """Return why it is unknown whether the change breaks a restart; empty if it is known."""
        after = self.world.snapshot
        source = restart.source
        namespace = owner.namespace
        if restart.lack:  # something such as a Secret may be missing
            return restart.lack.clause
        removed_kinds = self._removed_kinds.get(namespace, set())
        if not removed_kinds.isdisjoint(CONFIG_KINDS) and requirements_of(source, after) is None:
            return "the input lacks the names of the required ConfigMaps and Secrets"
        account = names_by_refusal_code(restart.old_pod.pod.spec, source, after)[NO_SERVICE_ACCOUNT]
        # An audit has another doubt if the accounts themselves were not read.
        is_audited = self.audit and isinstance(source, Workload) and after.all(ServiceAccount)
        if (ServiceAccount.kind_name in removed_kinds or is_audited) and account is None:
            return "the input lacks the name of the ServiceAccount"
        if why := self._why_security_is_unknown(restart):
            return why
        if restart.gets_node is None and self.audit:
            # Without the rest of the cluster, the doubt `room` says so for all workloads.
            return "" if after.lacks_rest_of_cluster else "it is not known whether one gets a node"
        if restart.gets_node is None:
            # That counts only if the pod was sure of a node before, or if its changed node bars it.
            earlier = self._restart_before_change(owner, restart)
            node = self.world.cluster.nodes[restart.old_pod.node]
            is_barred = node.node.spec.unschedulable or not may_run_on(restart.pod, node)
            if (earlier and earlier.gets_node) or (is_barred and node.name in self._node_changes):
                return "it is not known whether one gets a node"
        return ""

    def _why_security_is_unknown(self, restart: Restart) -> str:
        """Return why Pod Security may refuse a pod in its changed namespace; else empty."""
        after = self.world.snapshot
        server = self.world.server
        namespace = restart.old_pod.pod.namespace
        level = SecurityLevel.of(namespace, after, server)
        if level is None or self.before.get(Namespace, namespace) == after.get(
            Namespace, namespace
        ):
            return ""
        earlier_level = SecurityLevel.of(namespace, self.before, server)
        if level != earlier_level and traits_of(restart.source, after) is None:
            return "the input lacks the settings that Pod Security reads"
        return why_security_is_unknown(restart.pod.pod, after, self.before, server)

    def _restart_before_change(self, owner: Owner, restart: Restart) -> Restart | None:
        """Return the same restart before the change; None if the workload had no running pod.

        If the pod did not exist then, another pod of its workload is used.
        """
        world = self._world_before_change
        same_pod = world.store.pods.get(restart.old_pod.key)
        pods = [same_pod] if same_pod else active_pods_of(owner, world.store)
        for live in pods:
            if live.node in world.cluster.nodes:
                return Restart(world, self.control_plane, ScaleUps(world), live)
        return None

    @cached_property
    def _world_before_change(self) -> World:
        return World(self.control_plane, self.before, self.world.timing)

    @cached_property
    def _restarts(self) -> list[tuple[Owner, Restart]]:
        """The restarts to test, each with its workload.

        One pod stands for all that have the same controller, claims and change of their node.
        """
        world = self.world
        restart_by_group = dict[object, tuple[Owner, Restart]]()
        scale_ups = ScaleUps(world)
        for live in sorted(self._touched_pods(), key=lambda pod: pod.key):
            owner = world.store.workload_of(live)
            if owner is None or owner in self.left_out:
                continue
            if not (live.active and live.ready and world.cache.node(live.node)):
                continue
            # A pod that a Node owns is a static pod, which the kubelet starts by itself.
            if owner.kind != "Node" and not workload_kind(owner.kind).runs_to_completion:
                group = (live.owner, _claim_keys(live), self._state_of_node(live))
                restart = Restart(world, self.control_plane, scale_ups, live, bool(self.audit))
                restart_by_group.setdefault(group, (owner, restart))
        return list(restart_by_group.values())

    def _state_of_node(self, live: LivePod) -> Hashable:
        """Return what a pod's node has in common with those on which a restart ends alike."""
        if self.audit is None:
            return self._node_changes.get(live.node)
        node = self.world.cluster.nodes[live.node]
        return node.node.spec.unschedulable, may_run_on(live.view, node)

    def _touched_pods(self) -> Iterator[LivePod]:
        """Yield the pods whose replacements the change may affect, some of them several times."""
        world = self.world
        pods = world.store.pods
        if self.audit is not None:
            for live in pods.values():
                owner = world.store.workload_of(live)
                if owner is not None and self.audit.covers(owner):
                    yield live
            return
        if any(world.webhooks.without_endpoint()):  # a webhook that is down may refuse any new pod
            yield from pods.values()
            return
        yield from filter(
            self._is_affected_by_node_change, pods.on_nodes(self._node_changes.keys())
        )
        if any(change.taints for change in self._node_changes.values()):
            # The pods of cordoned nodes need another node, which a new taint may take from them.
            yield from pods.on_nodes(set(world.cluster.cordoned_nodes))
        changed_keys = (key for kind in _NAMESPACE_WIDE_KINDS for key in self._changed_keys(kind))
        changed_namespaces = (key.partition("/")[0] for key in changed_keys)
        for namespace in {*changed_namespaces, *self._removed_kinds}:
            yield from pods.in_namespace(namespace)
        yield from self._pods_with_changed_storage()
        if any(self.before.get(Namespace, name) for name in self._changed_keys(Namespace)):
            # A namespace's labels decide which pods an affinity with a namespaceSelector sees.
            yield from (
                pods[key] for key, pod in pods.objects().items() if _selects_namespaces(pod)
            )
        yield from self._pods_with_changed_classes()
        yield from self._pods_with_changed_autoscalers()

    def _pods_with_changed_autoscalers(self) -> Iterator[LivePod]:
        """Yield the pods of the workloads whose VerticalPodAutoscaler is new, changed or gone."""
        world = self.world
        changed_keys = set(self._changed_keys(VerticalPodAutoscaler))
        for namespace in {key.partition("/")[0] for key in changed_keys}:
            for live in world.store.pods.in_namespace(namespace):
                owner = world.store.workload_of(live)
                if owner in self.written_with_surge:
                    continue
                autoscalers = (
                    autoscaler_of(owner, state) for state in (self.before, world.snapshot)
                )
                if any(item and key_of(item) in changed_keys for item in autoscalers):
                    yield live

    def _pods_with_changed_storage(self) -> Iterator[LivePod]:
        """Yield the pods whose claim is being deleted, or whose volume or CSINode has changed."""
        pods = self.world.store.pods
        for key in self._changed_keys(PersistentVolumeClaim):
            claim = self.world.snapshot.get(PersistentVolumeClaim, key)
            if claim is not None and claim.metadata.deletion_timestamp:
                in_namespace = pods.in_namespace(claim.namespace)
                yield from (live for live in in_namespace if key in _claim_keys(live))
        for name in self._changed_keys(PersistentVolume):
            volume = self.before.get(PersistentVolume, name)
            if volume and (claim_ref := volume.spec.claim_ref):
                key = f"{claim_ref.namespace}/{claim_ref.name}"
                in_namespace = pods.in_namespace(claim_ref.namespace)
                yield from (live for live in in_namespace if key in _claim_keys(live))
        if node_names := self._changed_keys(CSINode):
            yield from (live for live in pods.on_nodes(set(node_names)) if _claim_keys(live))

    def _pods_with_changed_classes(self) -> Iterator[LivePod]:
        """Yield the pods whose PriorityClass or RuntimeClass has changed."""
        pods = self.world.store.pods
        if classes := {*self._changed_keys(PriorityClass), *self._changed_keys(RuntimeClass)}:
            for key, pod in pods.objects().items():
                if {pod.spec.priority_class_name, pod.spec.runtime_class_name} & classes:
                    yield pods[key]

    def _is_affected_by_node_change(self, live: LivePod) -> bool:
        """Return whether the change of a pod's node may matter to the pod's replacement.

        It does not if only labels have changed that neither the pod nor a volume can depend on.
        """
        change = self._node_changes[live.node]
        spec = live.pod.spec
        if change.taints or change.has_other_capacity:
            return True
        # Searching the rules' text for a label key is a cheap test, which errs on the safe side.
        rules_text = repr((spec.node_selector, spec.affinity, spec.topology_spread_constraints))
        has_volume = any(bound_volumes(live.pod, self.world.snapshot))  # it may need any label
        return has_volume or any(repr(key) in rules_text for key, _ in change.labels)

    def _changed_keys(self, kind: type[Object]) -> list[str]:
        """Return the keys of the objects of one kind that the change creates, alters or deletes."""
        return self.before.changed_keys(kind, self.world.snapshot)

    @cached_property
    def _removed_kinds(self) -> Mapping[str, set[str]]:
        """For each namespace, the kinds of which the change may remove an object or a key.

        These can be "ConfigMap", "Secret" and "ServiceAccount".
        """
        kinds_by_namespace: dict[str, set[str]] = {}
        for address, contents in self.world.snapshot.written_configs.items():
            kind, namespace, _ = address
            # When the later pods of a script are checked, `before` has the script's own removals.
            if contents.may_lack_any and contents != self.before.written_configs.get(address):
                kinds_by_namespace.setdefault(namespace, set()).add(kind)
        for key in (*self._changed_keys(ServiceAccount), *self.world.starts.created_accounts):
            if self.world.snapshot.get(ServiceAccount, key) is None:
                kinds_by_namespace.setdefault(key.partition("/")[0], set()).add(
                    ServiceAccount.kind_name
                )
        return kinds_by_namespace

    @cached_property
    def _node_changes(self) -> Mapping[str, _NodeChange]:
        """How each changed node differs. Nodes that have changed alike have equal values."""
        changes = {}
        for name in self._changed_keys(Node):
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
    """Return whether a required pod affinity or anti-affinity has a namespaceSelector."""
    affinity = pod.spec.affinity
    if not affinity:
        return False
    rules = filter(None, (affinity.pod_affinity, affinity.pod_anti_affinity))
    return any(term.namespace_selector for rule in rules for term in rule.required)


def _claim_keys(live: LivePod) -> tuple[str, ...]:
    return tuple(f"{live.pod.namespace}/{name}" for name in named_claims(live.pod.spec))


def importance_of(pods: Sequence[LivePod]) -> tuple[int, int]:
    """Return a sort key for how much the workload with these pods matters.

    The key is the first pod's priority, and then whether that pod has volume claims.
    """
    if not pods:
        return 0, False
    first = pods[0]
    return first.view.priority, bool(named_claims(first.pod.spec))
