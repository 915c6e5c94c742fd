"""The pods that have a node and are not Ready in the snapshot, and what may become of them."""

import enum
from collections.abc import Callable, Iterable, Mapping

from kschedx.model.api.pod import PodSpec
from kschedx.model.cluster.attachments import Attached, attached_elsewhere
from kschedx.model.cluster.needs import RETRY_SECONDS
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.model.cluster.readiness import why_not_ready
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore

Revision = tuple[Owner | None, str]
"""A pod's controller and revision label. Pods with the same pair have the same template."""


class Recovery(enum.Enum):
    """What a simulation assumes about the pods that are not Ready. No snapshot can show it."""

    NONE = "none"
    """They stay so, and the pods that replace them do not become Ready either."""
    BY_RESTART = "by-restart"
    """They stay so, but the pods that replace them become Ready."""
    FULL = "full"
    """Those pods become Ready, and so do the pods that have only just started."""


class UnreadyPods:
    """Sorts the pods that are not Ready by how likely they are to become Ready."""

    def __init__(
        self,
        pods: Iterable[LivePod],
        store: ObjectStore,
        cluster: ClusterView,
        attached: Callable[[], Mapping[str, Attached]],
    ) -> None:
        self._store = store
        self._cluster = cluster
        self._attached = attached
        self.failing: dict[str, LivePod] = {}
        """The pods that show an error or have long been not Ready, and those in `young`."""
        self.young: set[str] = set()
        """The pods that have just started, and whose revision has no Ready pod yet."""
        self._without_image: set[str] = set()
        for live in pods:
            if live.active:
                self._classify(live)
        at_fault = [live for live in self.failing.values() if not self._is_fault_of_node(live)]
        self._by_workload: dict[Owner | None, list[LivePod]] = {}
        for live in at_fault:
            self._by_workload.setdefault(store.workload_of(live), []).append(live)
        self._revisions = {(live.owner, live.revision) for live in at_fault}
        self.broken = {
            revision
            for revision in self._revisions
            if revision[0] and not self._has_ready_pod(revision)
        }
        """The revisions that have a failing pod, and no Ready one."""
        lasting = (live for live in at_fault if live.key not in self.young)
        self._long_broken = self.broken & {(live.owner, live.revision) for live in lasting}

    def _classify(self, live: LivePod) -> None:
        cluster = self._cluster
        status = live.pod.status
        progress = StartProgress.of(live.pod, cluster.snapshot, cluster.calendar)
        restarts = progress.restarts or any(
            container.restart_count for container in status.container_statuses
        )
        is_new = (progress.seconds or 0) < RETRY_SECONDS
        is_known_new = is_new and progress.exact and progress.seconds is not None
        if progress.error is not None and progress.error.reason in IMAGE_ERRORS:
            self._without_image.add(live.key)
        if status.phase in ("", "Pending"):
            waits = any(attached_elsewhere(live.pod, cluster.snapshot, self._attached()))
            is_held = not is_new or (
                progress.setback is not None and not progress.is_starting_normally
            )
            if progress.error is not None or restarts or (is_held and not waits):
                self.failing[live.key] = live
        elif progress.error or restarts or not is_known_new:
            self.failing[live.key] = live
        elif not self._has_ready_pod((live.owner, live.revision)):
            self.failing[live.key] = live
            self.young.add(live.key)

    def _is_fault_of_node(self, live: LivePod) -> bool:
        """Return whether the pod's node is not Ready, so that its replacement may do better."""
        node = self._cluster.nodes[live.node].node
        return why_not_ready(node) is not None and not is_one_per_node(live.pod)

    def _has_ready_pod(self, revision: Revision) -> bool:
        pods = self._store.active_pods_of(revision[0]) if revision[0] else ()
        return any(live.ready and live.revision == revision[1] for live in pods)

    def of(self, workload: Owner | None) -> list[LivePod]:
        """Return the failing pods of a workload, unless their nodes are at fault."""
        return self._by_workload.get(workload, [])

    def has_lasting_fault(self, workload: Owner) -> bool:
        """Return whether a workload has a failing pod with a history: times, or restarts."""
        pods = [live.pod for live in self.of(workload)]
        return any(
            self._cluster.calendar.known
            or any(condition.last_transition_time for condition in pod.status.conditions)
            or any(status.restart_count for status in pod.status.container_statuses)
            for pod in pods
        )

    def is_bound_to_fail(self, live: LivePod) -> bool:
        """Return whether a new pod has a revision that has long had no Ready pod."""
        return (live.owner, live.revision) in self._long_broken

    def inherits_fault(self, live: LivePod, store: ObjectStore) -> bool:
        """Return whether a new pod stays not Ready, if no failing pod recovers by a restart."""
        revision = live.owner, live.revision
        failing = [
            pod for pod in self.of(store.workload_of(live)) if self.may_recur(pod, live.pod.spec)
        ]
        if not failing or live.owner is None:
            return False
        if revision in self._revisions:
            failing = [pod for pod in failing if (pod.owner, pod.revision) == revision]
        elif self._has_ready_pod(revision):
            return False
        if any((pod.owner, pod.revision) in self.broken for pod in failing):
            return True
        if is_one_per_node(live.pod):
            return any(pod.node == live.node for pod in failing)
        item = store.workloads.get(store.top_owner(live.owner))
        if item is not None and item.has_ordinals:
            return any(pod.key == live.key for pod in failing)
        siblings = (
            pod for pod in store.active_pods_of(live.owner) if pod.revision == live.revision
        )
        started = (
            pod for pod in siblings if pod.key in self.failing or pod.pod.status.phase == "Running"
        )
        return sum(not pod.ready for pod in started) < len(failing)

    def stays_pending(self, live: LivePod, store: ObjectStore) -> bool:
        """Return whether a failing new pod is in phase Pending, as the pods it takes after are."""
        failing = self.of(store.workload_of(live))
        phases = {old.pod.status.phase for old in failing if self.may_recur(old, live.pod.spec)}
        return not live.ready and phases == {"Pending"}

    def may_recur(self, old: LivePod, new: PodSpec) -> bool:
        """Return False if the old pod cannot pull an image, and the new one has other images."""
        was, now = (
            {c.image for c in (*spec.init_containers, *spec.containers)}
            for spec in (old.pod.spec, new)
        )
        return old.key not in self._without_image or was <= now
