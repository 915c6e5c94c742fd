"""OpenKruise's CloneSet controller, which scales pods with generated names and updates them.

Upstream: openkruise/kruise pkg/controller/cloneset/sync (1.9).
Differences: the gates CloneSetPartitionRollback and PreparingUpdateAsUpdate are off, as they are by
default. With a priorityStrategy or scatterStrategy, any order of the pods counts as possible.
With several spread rules, only the first pod of a scale-in is ranked exactly.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from math import log
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.numbers import scaled_value
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.cloneset import CloneSet
from kschedx.model.api.workloads.kruise import (
    PREPARING_DELETE,
    PREPARING_UPDATE,
    REPLACES_EARLY_LABEL,
)
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.controller import cap_pods_to_create, resync_when_available
from kschedx.replay.simulate.controllers.deletion_order import DeletionOrder
from kschedx.replay.simulate.controllers.facts import Basis, OutsideWait
from kschedx.replay.simulate.controllers.kruise import (
    assumptions_of,
    blocked_state,
    hook_wait,
    lifecycle_state,
    needs_recreation,
)
from kschedx.replay.simulate.controllers.revisions import RevisionController, Revisions
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_of,
    ensure_claims,
    with_claims,
)
from kschedx.replay.simulate.controllers.templates import (
    pod_from_template,
    pod_suffix,
    template_hash,
)
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_SPECIFIED_DELETE: Final = "apps.kruise.io/specified-delete"


class CountedPod(Record):
    """What the CloneSet controller counts about one active pod."""

    new: bool
    available: bool
    condemned: bool = False
    """Whether the pod is marked for deletion, which happens as soon as the limits allow it."""
    leaving: bool = False
    """Whether its deletion has begun with the preDelete hook. It is then neither of the above."""


class CloneSetPlan(Record, kw_only=True):
    """The numbers of pods that one sync of a CloneSet may create, delete and update."""

    missing: int
    """The number of pods below the wanted total, including the surge."""
    create: int
    """How many of the missing pods `scaleStrategy.maxUnavailable` allows now."""
    missing_old: int
    surplus: int
    surplus_old: int
    delete_ready: int
    """The maximum number of Ready pods to delete."""
    update: int
    max_unavailable: int


def plan_of(item: CloneSet, pods: Sequence[CountedPod]) -> CloneSetPlan:
    """Return what a sync may do with these pods. Upstream: calculateDiffsWithExpectation."""
    replicas = item.replicas
    partition = item.partition
    limits = item.limits
    staying = [pod for pod in pods if not pod.leaving]
    outdated = sum(not pod.new for pod in staying)
    present = staying if item.metadata.labels.get(REPLACES_EARLY_LABEL) == "true" else pods
    old = [pod for pod in present if not pod.new]
    condemned, condemned_old = (sum(pod.condemned for pod in part) for part in (pods, old))
    unavailable = sum(not pod.available and not pod.condemned for pod in pods)
    update = max(min(outdated - partition, replicas - partition - (len(staying) - outdated)), 0)
    # A condemned pod that the limit does not cover gets its replacement first.
    replaced_first = min(max(unavailable + condemned - limits.max_unavailable, 0), condemned)
    surge = min(limits.max_surge, max(replaced_first, update))
    surge_old = (
        max(replaced_first - (condemned - condemned_old), 0) if replaced_first >= update else 0
    )
    wanted = replicas + surge
    wanted_old = partition + min(surge, surge_old)
    missing = max(wanted - len(present), 0)
    stated = item.spec.scale_strategy.max_unavailable
    pace = scaled_value(stated, replicas, default=missing + unavailable, round_up=True)
    limit = limits.max_unavailable + len(pods) - replicas
    return CloneSetPlan(
        missing=missing,
        create=min(missing, max(pace - unavailable, 0)),
        missing_old=max(wanted_old - len(old), 0),
        surplus=max(len(present) - condemned - wanted, 0),
        surplus_old=max(len(old) - condemned_old - wanted_old, 0),
        delete_ready=max(limit - unavailable, 0),
        update=update,
        max_unavailable=limit,
    )


def count_updates(plan: CloneSetPlan, pods: Sequence[CountedPod]) -> int:
    """Return how many of the old pods, in the given order, are updated now.

    Upstream: limitUpdateIndexes.
    """
    unavailable = sum(not pod.available for pod in pods)
    room = min(plan.update, plan.max_unavailable - sum(p.new and not p.available for p in pods))
    count = 0
    for pod in (pod for pod in pods if not (pod.new or pod.leaving)):
        if count >= room or (pod.available and unavailable >= plan.max_unavailable):
            break
        unavailable += pod.available
        count += 1
    return count


class CloneSetController(RevisionController[CloneSet]):
    """Keeps as many pods as a CloneSet has replicas, and updates them, if possible in place."""

    basis = Basis.COMPARED

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        self._condemned: set[str] = set()
        first = world.initial.store.pods_of(owner)
        self._claims = {live.pod.name: self._own_claims(live.pod) for live in first}
        """The claims of each pod, by volume. They outlive a pod that somebody else deletes."""

    def _own_claims(self, pod: Pod) -> dict[str, str]:
        names = {template.metadata.name for template in self.item.claim_templates}
        return {
            volume.name: volume.persistent_volume_claim.claim_name
            for volume in pod.spec.volumes
            if volume.persistent_volume_claim is not None and volume.name in names
        }

    def revision_of(self, live: LivePod) -> str:
        # With the gate CloneSetShortHash, the label has only the end of the revision's name.
        label = super().revision_of(live)
        names = self.revisions.templates if self.revisions is not None else ()
        return next((name for name in names if name.endswith(f"-{label}")), label)

    def sync(self) -> None:
        world = self.world
        item = self.item
        revisions = self.record_revision(f"{item.name}-{template_hash(item.template)}")
        if item.metadata.deletion_timestamp is not None:
            return
        pods = [live for live in world.store.pods_of(self.owner) if live.active]
        updated = {live.key for live in self.updated_pods(pods)}
        counted = {live.key: self._count(live, new=live.key in updated) for live in pods}
        plan = plan_of(item, list(counted.values()))
        if len(updated) == len(pods) == item.replicas:
            self.revisions = revisions.with_update_completed()
        scaled = self._grow(plan, len(pods)) if plan.missing else self._shrink(plan, pods, counted)
        if not scaled and item.replaces_pods and not item.paused:
            self._update(plan, pods, counted, revisions)
        resync_when_available(world, self.owner, pods, item.min_ready_seconds)

    def _count(self, live: LivePod, *, new: bool) -> CountedPod:
        if lifecycle_state(self.world, live) == PREPARING_DELETE:
            return CountedPod(new, available=False, leaving=True)
        condemned = (
            live.key in self._condemned
            or _SPECIFIED_DELETE in live.pod.labels
            or live.pod.name in self.item.spec.scale_strategy.pods_to_delete
        )
        available = live.available(self.item.min_ready_seconds, self.world.now)
        return CountedPod(new, available and not blocked_state(self.world, live), condemned)

    def _grow(self, plan: CloneSetPlan, existing: int) -> bool:
        """Create the missing pods, and return whether there are any new ones."""
        assert self.revisions is not None
        revisions = self.revisions
        names = self._names()
        created = False
        for number in range(cap_pods_to_create(self.world, self.owner, existing, plan.create)):
            revision = revisions.current if number < plan.missing_old else revisions.update
            name = next(names)
            if f"{self.owner.namespace}/{name}" in self.world.store.pods:
                continue  # the name's last pod is still terminating
            if not self._create(name, revision, revisions):
                break
            created = True
        return created

    def _names(self) -> Iterator[str]:
        """Yield names for new pods: first those of ended pods whose claims are left."""
        item = self.item
        pods = self.world.store.pods
        for name, claims in sorted(self._claims.items()):
            live = pods.get(f"{item.namespace}/{name}")
            if (
                claims
                and not item.spec.scale_strategy.disable_pvc_reuse
                and not (live and live.active)
            ):
                yield name
        while True:
            yield f"{item.name}-{pod_suffix(self.world.admission.next_serial())}"

    def _create(self, name: str, revision: str, revisions: Revisions) -> bool:
        world = self.world
        item = self.item
        template = revisions.templates.get(revision)
        if template is None:
            world.not_checked[str(self.owner)] = Unknown.NOT_READ.of("revision", revision)
            template = item.template
        if not self._claims.get(name):
            ensure_claims(world, item, name)
            self._claims[name] = claims_of(item, name)
        pod = pod_from_template(template, item, name, {REVISION_LABEL: revision}, world.timestamp())
        pod = world.admission.admit_pod(with_claims(pod, self._claims[name]))
        return world.create(pod, self.owner)

    def _shrink(
        self, plan: CloneSetPlan, pods: Sequence[LivePod], counted: Mapping[str, CountedPod]
    ) -> bool:
        """Delete condemned pods or else surplus ones, and return whether any was deleted."""
        chosen = [live for live in pods if counted[live.key].condemned]
        leaving = [live for live in pods if counted[live.key].leaving]
        why = "its revision is old" if chosen else "one too many"
        if released := [live for live in leaving if not blocked_state(self.world, live)]:
            for live in released:
                self._delete(live, "its preDelete hook has passed")
            return True
        if not chosen and not leaving:
            surplus_old = min(plan.surplus_old, plan.surplus)
            for new, count in ((False, surplus_old), (True, plan.surplus - surplus_old)):
                part = [live for live in pods if counted[live.key].new == new]
                chosen += self.pods_to_delete(part, count) if count else ()
        ready = [live for live in chosen if live.ready][: plan.delete_ready]
        chosen = [*(live for live in chosen if not live.ready), *ready]
        for live in chosen:
            self._delete(live, why)
        return bool(chosen)

    def _delete(self, live: LivePod, why: str) -> None:
        world = self.world
        names = self._claims.pop(live.pod.name, {}).values()
        claims = (
            world.snapshot.get(PersistentVolumeClaim, f"{live.pod.namespace}/{n}") for n in names
        )
        if names:
            why += "; its claims go with it"
            self.warning = "each new pod starts with empty volumes: OpenKruise deletes the claims"
            world.set_objects(
                replace(
                    claim, metadata=replace(claim.metadata, deletion_timestamp=world.timestamp())
                )
                for claim in claims
                if claim is not None
            )
        self._condemned.discard(live.key)
        world.delete(live.key, why=why)

    def _update(
        self,
        plan: CloneSetPlan,
        pods: Sequence[LivePod],
        counted: Mapping[str, CountedPod],
        revisions: Revisions,
    ) -> None:
        world = self.world
        item = self.item
        done = {key: each for key, each in counted.items() if each.new or each.leaving}
        old = sorted((live for live in pods if live.key not in done), key=self._rank)
        count = count_updates(plan, [*done.values(), *(counted[live.key] for live in old)])
        order = self._deletion_order()
        for _ in range(count):
            first = self._rank(old[0])
            live = order.choose_next([each for each in old if self._rank(each) == first])
            old.remove(live)
            if live.key not in self._condemned and needs_recreation(
                world, live, item.pod_update_policy, revisions, self.revision_of(live)
            ):
                self._condemned.add(live.key)
                world.dirty[self.owner] = None

    def _rank(self, live: LivePod) -> tuple[Seconds, ...]:
        """Return the pod's place in the order of updates. Upstream: ActivePods.Less."""
        strategy = self.item.spec.update_strategy
        later = lifecycle_state(self.world, live) != PREPARING_UPDATE
        state = (later, *_state(live), live.key not in self._condemned)
        is_open = strategy.priority_strategy is not None or strategy.scatter_strategy
        return state if is_open else (*state, *_youth(live))

    def stated_assumptions(self) -> Iterator[str]:
        world = self.world
        item = self.item
        revisions = self.revisions
        yield from assumptions_of(world, item)
        if not item.partition or revisions is None or revisions.current == revisions.update:
            return
        pods = [live for live in world.store.pods_of(self.owner) if live.active]
        if len(pods) - len(self.updated_pods(pods)) < item.partition:
            yield "a higher partition rolls no pod back (CloneSetPartitionRollback is off)"
        first = world.initial.store.pods_of(self.owner)
        if any(lifecycle_state(world, live) == PREPARING_UPDATE for live in first):
            yield "a pod in PreparingUpdate counts as old (PreparingUpdateAsUpdate is off)"

    def outside_wait(self) -> OutsideWait | None:
        return hook_wait(self.world, self.owner)

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        item = self.item
        if healthy and item.paused:
            return "the CloneSet is paused"
        if healthy and item.replaces_pods and len(old) <= item.partition:
            return f"partition {item.spec.update_strategy.partition} keeps the old revision"
        return super().held_by(old, healthy=healthy)

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        """Choose the pods that a scale-in deletes. Upstream: choosePodsToDelete."""
        if count >= len(active):
            return active
        order = self._deletion_order()
        keys = [rule.topology_key for rule in self.item.template.spec.topology_spread_constraints]
        left = {live.key: ((*_state(live), live.deletion_cost), _youth(live)) for live in active}
        pods = self.world.store.pods
        chosen = list[LivePod]()
        for _ in range(count):
            on_node = _node_ranks(self.world, keys, Counter(pods[key].node for key in left))
            ranks = {key: (one, on_node[pods[key].node], two) for key, (one, two) in left.items()}
            first = min(ranks.values())
            chosen.append(order.choose_next([pods[key] for key in left if ranks[key] == first]))
            del left[chosen[-1].key]
        return chosen

    def _deletion_order(self) -> DeletionOrder:
        new = self.world.admission.next_pod_of(self.item)
        return DeletionOrder(self.world, self.world.cluster.view(new))


def _node_ranks(world: World, keys: list[str], pods: Counter[str]) -> dict[str, tuple[float, int]]:
    """Rank nodes by `pods`: first the fullest one in the fullest domain of the spread `keys`.

    Upstream: NewSameNodeRanker and NewSpreadConstraintsRanker.
    """
    labels = {name: view.labels if (view := world.cache.node(name)) else {} for name in pods}
    domains = {
        name: tuple((k, node_labels[k]) for k in keys if k in node_labels)
        for name, node_labels in labels.items()
    }
    sizes = Counter(domain for name in pods.elements() for domain in domains[name])
    counts = Counter(key for key, _ in sizes)
    most = {domains[name]: count for name, count in reversed(pods.most_common())}
    return {
        name: (
            -sum(sizes[one] * log(counts[one[0]] + 2) for one in node_domains),
            most[node_domains] - pods[name],
        )
        for name, node_domains in domains.items()
    }


def _state(live: LivePod) -> tuple[bool, ...]:
    return bool(live.node), live.pod.status.phase in ("", "Running"), live.ready


def _youth(live: LivePod) -> tuple[Seconds, ...]:
    return -(live.ready_since or 0), -live.restarts, -live.created
