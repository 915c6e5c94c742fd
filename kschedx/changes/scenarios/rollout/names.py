"""What the answer about a rollout calls its pods, and the pods that compete with them."""

from kschedx.base.record import Record
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.scenarios.rollout.report import NewPod
from kschedx.model.cluster.names import name_owner, relative_name
from kschedx.model.cluster.ownership import workload_kind
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout


class PodNames(Record):
    """The names of a simulated rollout's pods. Generated names mean nothing to the reader."""

    rollout: SimulatedRollout
    new_pod: NewPod | None

    def own(self, live: LivePod) -> str:
        """Name a pod of the workload, such as "pod db-0" or "the new pod"."""
        rollout = self.rollout
        first = rollout.world.initial.store.pods.get(live.key)
        existed = first is not None and first.uid == live.uid
        if rollout.item.has_ordinals:
            return f"{'pod' if existed or first is None else 'the new'} {live.pod.name}"
        is_new = live in rollout.new
        if existed and not (is_new and rollout.old):
            is_old = live.node and not is_new
            return f"the old pod on {live.node}" if is_old else f"pod {live.pod.name}"
        return "the new pod"

    def has_name(self, live: LivePod) -> bool:
        """Return whether the reader knows the pod, as it has an ordinal or exists already."""
        return self.rollout.item.has_ordinals or self.rollout.world.initial.has(live)

    def old(self, live: LivePod) -> str:
        """Name a pod that the rollout has deleted."""
        return live.pod.name if self.rollout.item.has_ordinals else "an old pod"

    def other(self, key: str) -> str:
        """Name a pod of another workload."""
        world, namespace = self.rollout.world, self.rollout.owner.namespace
        if self.new_pod is not None and key == self.new_pod.pod:
            return f"a new pod of {name_owner(self.new_pod.owner, namespace)}"
        live = world.store.pods.get(key)
        if live and live.owner and workload_kind(live.owner.kind).has_anonymous_pods:
            return name_pods([live], world, namespace)
        return f"pod {relative_name(key, namespace)}"
