"""Judges the pods that have a node but are not Ready when a simulation starts.

The result of a rollout or a drain depends on whether such a pod will become Ready, and whether its
replacement would. A snapshot of the cluster cannot show that, so this module estimates it from
errors, restarts and ages. For example, a pod in CrashLoopBackOff counts as failing, but a pod that
got its node ten seconds ago and shows no error does not.
"""

import enum
from collections.abc import Callable, Iterable, Mapping

from kschedx.model.api.pod import PodSpec
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.status.readiness import why_not_ready
from kschedx.model.cluster.storage.attachments import VolumeAttachmentState, attached_elsewhere
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore

Revision = tuple[Owner | None, str]
"""A pod's controller and revision label. Pods with the same revision have the same template."""


class Recovery(enum.Enum):
    """What a simulation assumes about the pods that are not Ready. No snapshot can show it."""

    NONE = "none"
    """The failing pods stay not Ready, and the pods that replace them fail too."""
    BY_RESTART = "by-restart"
    """The failing pods stay not Ready, but the pods that replace them become Ready."""
    FULL = "full"
    """Replacements become Ready, and so do the pods that have only just started."""


def _images(spec: PodSpec) -> set[str]:
    return {container.image for container in (*spec.init_containers, *spec.containers)}


class UnreadyPods:
    """The pods that are failing at the start, and predictions for the pods that replace them."""

    def __init__(
        self,
        pods: Iterable[LivePod],
        store: ObjectStore,
        cluster: ClusterView,
        attached: Callable[[], Mapping[str, VolumeAttachmentState]],
    ) -> None:
        """Classify `pods`, which have a node and are not Ready or are being deleted.

        `attached` returns where volumes are attached. It is called only if a pod is Pending.
        """
        self._store = store
        self._cluster = cluster
        self._attached = attached
        self.failing: dict[str, LivePod] = {}
        """By key, the pods that show an error, have long been unready, or are in `just_started`."""
        self.just_started: set[str] = set()
        """The keys of the pods that have just started, and whose revision has no Ready pod yet."""
        self._failing_images: dict[str, set[str]] = {}
        """By the key of a pod, the image that cannot be pulled, or all if it is unknown which."""
        self._missing_objects: dict[str, RequiredObject] = {}
        """By the key of a pod, the ConfigMap, Secret or key for which its kubelet waits."""
        for live in pods:
            if live.active:
                self._classify(live)

        # A pod that fails because of its node says nothing about its template.
        at_fault = [live for live in self.failing.values() if not self._is_fault_of_node(live)]
        self._by_workload: dict[Owner | None, list[LivePod]] = {}
        for live in at_fault:
            self._by_workload.setdefault(store.workload_of(live), []).append(live)
        self._failing_revisions = {(live.owner, live.revision) for live in at_fault}
        self.broken_revisions = {
            (owner, label)
            for owner, label in self._failing_revisions
            if owner and not self._has_ready_pod((owner, label))
        }
        """The revisions that have a failing pod, and no Ready one."""
        not_young = (live for live in at_fault if live.key not in self.just_started)
        self._long_broken = self.broken_revisions & {
            (live.owner, live.revision) for live in not_young
        }
        """Those of `broken_revisions` that have a failing pod which has not only just started."""

    def _classify(self, live: LivePod) -> None:
        """Add the pod to `failing`, and perhaps `just_started`, unless it is starting normally."""
        cluster = self._cluster
        status = live.pod.status
        progress = StartProgress.of(live.pod, cluster.snapshot, cluster.calendar)
        restarts = progress.restarts or any(
            container.restart_count for container in status.container_statuses
        )
        # The pod's time on its node may be unknown, or only a lower bound.
        may_be_new = (progress.seconds_on_node or 0) < RETRY_SECONDS
        is_surely_new = (
            may_be_new and progress.is_time_exact and progress.seconds_on_node is not None
        )
        if progress.error is not None and progress.error.reason in IMAGE_ERRORS:
            container = progress.container
            images = {container.image} if container else _images(live.pod.spec)
            self._failing_images[live.key] = images
        if (missing := progress.missing_object) is not None:
            self._missing_objects[live.key] = missing

        if status.phase in ("", "Pending"):
            # The wait for a volume on another node is no fault: the simulation attaches volumes.
            awaits_volume = any(attached_elsewhere(live.pod, cluster.snapshot, self._attached()))
            is_stalled = not may_be_new or (
                progress.setup_failure is not None and not progress.is_starting_normally
            )
            if progress.error is not None or restarts or (is_stalled and not awaits_volume):
                self.failing[live.key] = live
        elif progress.error or restarts or not is_surely_new:
            # Past the phase Pending, only a new pod without errors or restarts may be starting.
            self.failing[live.key] = live
        elif not self._has_ready_pod((live.owner, live.revision)):
            # The pod has just started, but no other pod proves that its template works.
            self.failing[live.key] = live
            self.just_started.add(live.key)

    def _is_fault_of_node(self, live: LivePod) -> bool:
        """Return whether the pod's node is not Ready, so that its replacement may do better."""
        node = self._cluster.nodes[live.node].node
        # The replacement of a DaemonSet's pod would get the same node.
        return why_not_ready(node) is not None and not is_one_per_node(live.pod)

    def _has_ready_pod(self, revision: Revision) -> bool:
        owner, label = revision
        if not owner:
            return False
        pods = self._store.active_pods_of(owner)
        return any(live.ready and live.revision == label for live in pods)

    def failing_pods_of(self, workload: Owner | None) -> list[LivePod]:
        """Return the failing pods of a workload, unless their nodes are at fault."""
        return self._by_workload.get(workload, [])

    def pods_unblocked_in(self, cluster: Snapshot) -> list[LivePod]:
        """Return the failing pods that wait for an object or key which a change has written."""
        supplied = []
        for key, missing in self._missing_objects.items():
            live = self.failing.get(key)
            written = live and cluster.written_config(
                missing.kind, live.pod.namespace, missing.name
            )
            has_key = written and (not missing.key or written.presence_by_key.get(missing.key))
            if live and written and written.exists and has_key:
                supplied.append(live)
        return supplied

    def has_permanent_fault(self, workload: Owner) -> bool:
        """Return whether a workload has a failing pod, with evidence of how long it has failed.

        The evidence is the time of the snapshot, a time in the pod's conditions, or a restart.
        """
        pods = [live.pod for live in self.failing_pods_of(workload)]
        return any(
            self._cluster.calendar.has_known_start
            or any(condition.last_transition_time for condition in pod.status.conditions)
            or any(status.restart_count for status in pod.status.container_statuses)
            for pod in pods
        )

    def is_bound_to_fail(self, live: LivePod, cluster: Snapshot) -> bool:
        """Return whether a new pod has a revision that has long had no Ready pod.

        That does not count if `cluster`, the simulation's present state, has what those pods lack.
        """
        revision = live.owner, live.revision
        return revision in self._long_broken and not any(
            (old.owner, old.revision) == revision for old in self.pods_unblocked_in(cluster)
        )

    def inherits_fault(self, live: LivePod, store: ObjectStore, cluster: Snapshot) -> bool:
        """Return whether the new pod `live` fails like the pods before it, with `Recovery.NONE`.

        `store` has the pods at this moment of the simulation, and `cluster` the other objects.
        """
        revision = live.owner, live.revision
        supplied = self.pods_unblocked_in(cluster)
        failing = [
            old
            for old in self.failing_pods_of(store.workload_of(live))
            if self.fault_may_recur(old, live.pod.spec) and old not in supplied
        ]
        if not failing or live.owner is None:
            return False
        # The pods of the same revision are the best evidence. If the snapshot shows neither failing
        # nor Ready ones, the failing pods of the workload's other revisions decide.
        if revision in self._failing_revisions:
            failing = [old for old in failing if (old.owner, old.revision) == revision]
        elif self._has_ready_pod(revision):
            return False
        if any((old.owner, old.revision) in self.broken_revisions for old in failing):
            return True

        # Only some pods fail. The fault stays with the node of a DaemonSet's pod, and with the
        # name of a StatefulSet's pod.
        if is_one_per_node(live.pod):
            return any(old.node == live.node for old in failing)
        workload = store.workloads.get(store.top_owner(live.owner))
        if workload is not None and workload.has_ordinals:
            return any(old.key == live.key for old in failing)

        # In other workloads, new pods fail until as many pods are not Ready as at the start.
        siblings = (
            pod for pod in store.active_pods_of(live.owner) if pod.revision == live.revision
        )
        started = (
            pod for pod in siblings if pod.key in self.failing or pod.pod.status.phase == "Running"
        )
        return sum(not pod.ready for pod in started) < len(failing)

    def stays_pending(self, live: LivePod, store: ObjectStore) -> bool:
        """Return whether a new pod that is not Ready should count as being in phase Pending.

        It does if all the failing pods whose fault it may share are Pending.
        """
        failing = self.failing_pods_of(store.workload_of(live))
        phases = {
            old.pod.status.phase for old in failing if self.fault_may_recur(old, live.pod.spec)
        }
        return not live.ready and phases == {"Pending"}

    def fault_may_recur(self, old: LivePod, new: PodSpec) -> bool:
        """Return whether the fault of the pod `old` may also affect a pod with the spec `new`.

        Only an image error can be ruled out: if `new` no longer uses that image.
        """
        return self._failing_images.get(old.key, set()) <= _images(new)
