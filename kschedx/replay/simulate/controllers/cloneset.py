"""Simulates OpenKruise's CloneSet controller, which scales and updates pods with generated names.

A CloneSet is like a Deployment without ReplicaSets. It can update a pod in place, and can keep some
pods (the `partition`) at the old revision. Each sync first works out a `CloneSetPlan`, and then
creates, deletes or updates pods. An old pod that cannot be updated in place becomes *condemned*: a
later sync deletes it when the limits allow that, and another creates its replacement.
In `Revisions`, `update_revision` is the newest revision, and `current_revision` the one that old
pods have.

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
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.controller import cap_pods_to_create, resync_when_available
from kschedx.replay.simulate.controllers.deletion_order import DeletionOrder
from kschedx.replay.simulate.controllers.facts import Basis, OutsideWait
from kschedx.replay.simulate.controllers.kruise import (
    blocking_hook_state,
    hook_wait,
    kruise_assumptions,
    lifecycle_state,
    update_in_place_or_request_deletion,
)
from kschedx.replay.simulate.controllers.revisions import RevisionController, Revisions
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claim_names_of,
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
"""The pod label that asks OpenKruise to delete this particular pod."""


class CountedPod(Record):
    """What the CloneSet controller counts about one active pod."""

    new: bool
    """Whether the pod has the newest revision."""
    available: bool
    condemned: bool = False
    """Whether the pod is marked for deletion, which happens as soon as the limits allow it."""
    leaving: bool = False
    """Whether the pod is in the state PreparingDelete, in which it awaits the preDelete hook.

    Such a pod counts as neither available nor condemned.
    """


class CloneSetPlan(Record, kw_only=True):
    """The numbers of pods that one sync of a CloneSet may create, delete and update."""

    missing: int
    """The number of pods below the wanted total, including the surge."""
    create: int
    """How many of the missing pods `scaleStrategy.maxUnavailable` allows now."""
    missing_old: int
    """How many pods of the old revision are missing, as when one below the partition is lost."""
    surplus: int
    """The number of pods above the wanted total, without the condemned ones."""
    surplus_old: int
    """The number of old pods above the number that should keep the old revision."""
    delete_ready: int
    """The maximum number of Ready pods to delete."""
    update: int
    """The number of old pods that still have to be updated."""
    max_unavailable: int
    """How many of the existing pods may be unavailable. Surge pods raise this limit."""


def plan_sync(item: CloneSet, pods: Sequence[CountedPod]) -> CloneSetPlan:
    """Return what a sync may do with these pods. Upstream: calculateDiffsWithExpectation."""
    replicas = item.replicas
    partition = item.partition
    limits = item.rollout_limits

    # Count the pods. A leaving pod still fills its place, unless a label of the CloneSet asks to
    # replace such pods at once.
    staying = [pod for pod in pods if not pod.leaving]
    staying_old = sum(not pod.new for pod in staying)
    staying_new = len(staying) - staying_old
    replaces_early = item.metadata.labels.get(REPLACES_EARLY_LABEL) == "true"
    present = staying if replaces_early else pods
    present_old = [pod for pod in present if not pod.new]
    condemned = sum(pod.condemned for pod in pods)
    condemned_old = sum(pod.condemned for pod in present_old)
    condemned_new = condemned - condemned_old
    unavailable = sum(not pod.available and not pod.condemned for pod in pods)

    # The update goes on while there are both too many old pods and too few new ones.
    to_update = max(min(staying_old - partition, replicas - partition - staying_new), 0)

    # A condemned pod that maxUnavailable does not cover gets its replacement first, as a surge pod.
    replaced_first = min(max(unavailable + condemned - limits.max_unavailable, 0), condemned)
    surge = min(limits.max_surge, max(replaced_first, to_update))
    # Surge pods get the old revision only if they replace old pods, and do not serve the update.
    surge_old = max(replaced_first - condemned_new, 0) if replaced_first >= to_update else 0
    wanted = replicas + surge
    wanted_old = partition + min(surge, surge_old)
    missing = max(wanted - len(present), 0)

    # `scaleStrategy.maxUnavailable` paces a scale-up. The default is high enough to be no limit.
    scale_limit = scaled_value(
        item.spec.scale_strategy.max_unavailable,
        replicas,
        default=missing + unavailable,
        round_up=True,
    )
    max_unavailable = limits.max_unavailable + len(pods) - replicas
    return CloneSetPlan(
        missing=missing,
        create=min(missing, max(scale_limit - unavailable, 0)),
        missing_old=max(wanted_old - len(present_old), 0),
        surplus=max(len(present) - condemned - wanted, 0),
        surplus_old=max(len(present_old) - condemned_old - wanted_old, 0),
        delete_ready=max(max_unavailable - unavailable, 0),
        update=to_update,
        max_unavailable=max_unavailable,
    )


def count_updates(plan: CloneSetPlan, pods: Sequence[CountedPod]) -> int:
    """Return how many of the old pods, in the given order, are updated now.

    Upstream: limitUpdateIndexes.
    """
    unavailable = sum(not pod.available for pod in pods)
    unavailable_new = sum(pod.new and not pod.available for pod in pods)
    max_updates = min(plan.update, plan.max_unavailable - unavailable_new)
    count = 0
    for pod in pods:
        if pod.new or pod.leaving:
            continue
        # The update of a pod that is unavailable anyway costs no availability.
        if count >= max_updates or (pod.available and unavailable >= plan.max_unavailable):
            break
        if pod.available:
            unavailable += 1
        count += 1
    return count


class CloneSetController(RevisionController[CloneSet]):
    """Keeps as many pods as a CloneSet has replicas, and updates them, if possible in place."""

    model_basis = Basis.COMPARED

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        self._condemned: set[str] = set()
        """The keys of the old pods that the update has marked for deletion."""
        initial_pods = world.initial.store.pods_of(owner)
        self._claims = {
            live.pod.name: self._claims_from_templates(live.pod) for live in initial_pods
        }
        """For each pod name, the names of the pod's PersistentVolumeClaims by volume name.

        The claims outlive a pod that somebody else deletes, and a new pod then reuses them.
        """

    def _claims_from_templates(self, pod: Pod) -> dict[str, str]:
        """Return the pod's claims that come from volumeClaimTemplates, by volume name."""
        names = {template.metadata.name for template in self.item.claim_templates}
        return {
            volume.name: volume.persistent_volume_claim.claim_name
            for volume in pod.spec.volumes
            if volume.persistent_volume_claim is not None and volume.name in names
        }

    def revision_of(self, live: LivePod) -> str:
        label = super().revision_of(live)
        if self.revisions is None:
            return label
        # With the gate CloneSetShortHash, the label has only the end of the revision's name.
        return next(
            (name for name in self.revisions.templates if name.endswith(f"-{label}")), label
        )

    def sync(self) -> None:
        world = self.world
        item = self.item
        revisions = self.record_revision(f"{item.name}-{template_hash(item.template)}")
        if item.metadata.deletion_timestamp is not None:
            return
        pods = [live for live in world.store.pods_of(self.owner) if live.active]
        updated = {live.key for live in self.updated_pods(pods)}
        counted = {live.key: self._classify(live, new=live.key in updated) for live in pods}
        plan = plan_sync(item, list(counted.values()))
        if len(updated) == len(pods) == item.replicas:
            self.revisions = revisions.with_update_completed()
        if plan.missing:
            has_scaled = self._create_missing(plan, len(pods))
        else:
            has_scaled = self._delete_unwanted(plan, pods, counted)
        # A sync that has created or deleted pods leaves the update to the next sync.
        if not has_scaled and item.replaces_pods and not item.paused:
            self._update(plan, pods, counted, revisions)
        resync_when_available(world, self.owner, item.min_ready_seconds, pods)

    def _classify(self, live: LivePod, *, new: bool) -> CountedPod:
        """Classify a pod for `plan_sync`. `new` says whether it has the newest revision."""
        if lifecycle_state(self.world, live) == PREPARING_DELETE:
            return CountedPod(new, available=False, leaving=True)
        condemned = (
            live.key in self._condemned
            or _SPECIFIED_DELETE in live.pod.labels
            or live.pod.name in self.item.spec.scale_strategy.pods_to_delete
        )
        available = live.available(self.item.min_ready_seconds, self.world.now)
        return CountedPod(new, available and not blocking_hook_state(self.world, live), condemned)

    def _create_missing(self, plan: CloneSetPlan, existing: int) -> bool:
        """Add the missing pods to the `existing` ones, and return whether any was created."""
        assert self.revisions is not None
        revisions = self.revisions
        names = self._names_for_new_pods()
        created = False
        for number in range(cap_pods_to_create(self.world, self.owner, existing, plan.create)):
            revision = (
                revisions.current_revision
                if number < plan.missing_old
                else revisions.update_revision
            )
            name = next(names)
            if f"{self.owner.namespace}/{name}" in self.world.store.pods:
                continue  # the name's last pod is still terminating
            if not self._create(name, revision, revisions):
                break
            created = True
        return created

    def _names_for_new_pods(self) -> Iterator[str]:
        """Yield names for new pods, without end.

        The names of former pods whose claims still exist come first, so that the claims are reused.
        """
        item = self.item
        pods = self.world.store.pods
        reuses_claims = not item.spec.scale_strategy.disable_pvc_reuse
        for name, claims in sorted(self._claims.items()):
            live = pods.get(f"{item.namespace}/{name}")
            is_in_use = live is not None and live.active
            if claims and reuses_claims and not is_in_use:
                yield name
        while True:
            yield f"{item.name}-{pod_suffix(self.world.admission.next_serial())}"

    def _create(self, name: str, revision: str, revisions: Revisions) -> bool:
        """Create a pod of this revision, with its claims. Return False if it is refused."""
        world = self.world
        item = self.item
        template = revisions.templates.get(revision)
        if template is None:
            world.not_checked[str(self.owner)] = Unknown.NOT_READ.of("revision", revision)
            template = item.template
        if not self._claims.get(name):
            ensure_claims(world, item, name)
            self._claims[name] = claim_names_of(item, name)
        pod = pod_from_template(template, item, name, {REVISION_LABEL: revision}, world.timestamp())
        pod = world.admission.admit_pod(with_claims(pod, self._claims[name]))
        return world.create_pod(pod, self.owner)

    def _delete_unwanted(
        self, plan: CloneSetPlan, pods: Sequence[LivePod], counted: Mapping[str, CountedPod]
    ) -> bool:
        """Delete leaving, or else condemned or surplus pods. Return whether any was deleted."""
        leaving = [live for live in pods if counted[live.key].leaving]
        past_their_hook = [live for live in leaving if not blocking_hook_state(self.world, live)]
        if past_their_hook:
            for live in past_their_hook:
                self._delete(live, "its preDelete hook has passed")
            return True

        candidates = [live for live in pods if counted[live.key].condemned]
        why = "its revision is old" if candidates else "one too many"
        if not candidates and not leaving:
            candidates = self._choose_surplus(plan, pods, counted)
        # maxUnavailable limits only the deletion of Ready pods.
        unready = [live for live in candidates if not live.ready]
        ready = [live for live in candidates if live.ready]
        victims = unready + ready[: plan.delete_ready]
        for live in victims:
            self._delete(live, why)
        return bool(victims)

    def _choose_surplus(
        self, plan: CloneSetPlan, pods: Sequence[LivePod], counted: Mapping[str, CountedPod]
    ) -> list[LivePod]:
        """Choose the pods that a scale-in deletes: old ones beyond the partition, then new ones."""
        surplus_old = min(plan.surplus_old, plan.surplus)
        surplus_new = plan.surplus - surplus_old
        chosen: list[LivePod] = []
        if surplus_old:
            old_pods = [live for live in pods if not counted[live.key].new]
            chosen += self.pods_to_delete(old_pods, surplus_old)
        if surplus_new:
            new_pods = [live for live in pods if counted[live.key].new]
            chosen += self.pods_to_delete(new_pods, surplus_new)
        return chosen

    def _delete(self, live: LivePod, why: str) -> None:
        """Delete a pod and, as OpenKruise does, the claims that were made for it."""
        world = self.world
        claim_names = self._claims.pop(live.pod.name, {}).values()
        if claim_names:
            why += "; its claims go with it"
            self.warning = "each new pod starts with empty volumes: OpenKruise deletes the claims"
            # The claims are only marked here. They disappear when the pod is gone.
            deleted_claims = []
            for name in claim_names:
                claim = world.snapshot.get(PersistentVolumeClaim, f"{live.pod.namespace}/{name}")
                if claim is not None:
                    metadata = replace(claim.metadata, deletion_timestamp=world.timestamp())
                    deleted_claims.append(replace(claim, metadata=metadata))
            world.set_objects(deleted_claims)
        self._condemned.discard(live.key)
        world.delete(live.key, why=why)

    def _update(
        self,
        plan: CloneSetPlan,
        pods: Sequence[LivePod],
        counted: Mapping[str, CountedPod],
        revisions: Revisions,
    ) -> None:
        """Update as many old pods as the plan allows: in place, or else by condemning them."""
        world = self.world
        item = self.item
        exempt = {key: pod for key, pod in counted.items() if pod.new or pod.leaving}
        old_pods = sorted((live for live in pods if live.key not in exempt), key=self._update_rank)
        count = count_updates(plan, [*exempt.values(), *(counted[live.key] for live in old_pods)])
        tie_breaker = self._deletion_order()
        for _ in range(count):
            lowest_rank = self._update_rank(old_pods[0])
            tied = [old for old in old_pods if self._update_rank(old) == lowest_rank]
            live = tie_breaker.choose_next(tied)
            old_pods.remove(live)
            if live.key in self._condemned:
                continue
            # This call also makes the update in place, if that is possible.
            if update_in_place_or_request_deletion(
                world, live, item.pod_update_policy, revisions, self.revision_of(live)
            ):
                self._condemned.add(live.key)
                world.dirty[self.owner] = None  # ask for another sync, which can delete the pod

    def _update_rank(self, live: LivePod) -> tuple[Seconds, ...]:
        """Return the pod's sort key for updates, lowest first. Upstream: ActivePods.Less."""
        strategy = self.item.spec.update_strategy
        update_has_begun = lifecycle_state(self.world, live) == PREPARING_UPDATE
        rank = (not update_has_begun, *_health_rank(live), live.key not in self._condemned)
        # These strategies are not modelled. Without the ages, pods tie, and any order is possible.
        if strategy.priority_strategy is not None or strategy.scatter_strategy:
            return rank
        return (*rank, *_age_rank(live))

    def stated_assumptions(self) -> Iterator[str]:
        world = self.world
        item = self.item
        revisions = self.revisions
        yield from kruise_assumptions(world, item)
        # The following feature gates matter only during an update with a partition.
        if (
            not item.partition
            or revisions is None
            or revisions.current_revision == revisions.update_revision
        ):
            return
        pods = [live for live in world.store.pods_of(self.owner) if live.active]
        if len(pods) - len(self.updated_pods(pods)) < item.partition:
            yield "a higher partition rolls no pod back (CloneSetPartitionRollback is off)"
        initial_pods = world.initial.store.pods_of(self.owner)
        if any(lifecycle_state(world, live) == PREPARING_UPDATE for live in initial_pods):
            yield "a pod in PreparingUpdate counts as old (PreparingUpdateAsUpdate is off)"

    def outside_wait(self) -> OutsideWait | None:
        return hook_wait(self.world, self.owner)

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        item = self.item
        if healthy and item.paused:
            return "the CloneSet is paused"
        if healthy and item.replaces_pods and len(old) <= item.partition:
            return f"its update strategy has partition {item.spec.update_strategy.partition}"
        return super().why_update_is_held(old, healthy=healthy)

    def pods_to_delete(self, active: Sequence[LivePod], count: int) -> Sequence[LivePod]:
        """Choose the pods that a scale-in deletes. Upstream: choosePodsToDelete."""
        if count >= len(active):
            return active
        tie_breaker = self._deletion_order()
        spread_rules = self.item.template.spec.topology_spread_constraints
        topology_keys = [rule.topology_key for rule in spread_rules]
        # Pods are ranked by health and deletion cost, then by their node, and then by age.
        remaining = {
            live.key: ((*_health_rank(live), live.deletion_cost), _age_rank(live))
            for live in active
        }
        pods = self.world.store.pods
        chosen: list[LivePod] = []
        for _ in range(count):
            # The ranks of the nodes change with each pod that is chosen.
            pods_per_node = Counter(pods[key].node for key in remaining)
            node_ranks = _node_ranks(self.world, topology_keys, pods_per_node)
            ranks = {
                key: (health_and_cost, node_ranks[pods[key].node], age)
                for key, (health_and_cost, age) in remaining.items()
            }
            lowest_rank = min(ranks.values())
            tied = [pods[key] for key in remaining if ranks[key] == lowest_rank]
            victim = tie_breaker.choose_next(tied)
            chosen.append(victim)
            del remaining[victim.key]
        return chosen

    def _deletion_order(self) -> DeletionOrder:
        """Return the object that chooses among pods that the controller ranks equally."""
        replacement = self.world.admission.next_pod_of(self.item)
        return DeletionOrder(self.world, self.world.cluster.view(replacement))


def _node_ranks(
    world: World, topology_keys: list[str], pods_per_node: Counter[str]
) -> dict[str, tuple[float, int]]:
    """Return a sort key for each node, by name. A scale-in takes a pod from the lowest first.

    That is the node with the most pods, within the domains (such as zones) with the most pods.
    Upstream: NewSameNodeRanker and NewSpreadConstraintsRanker.
    """
    # A domain is a pair of a topology key and its value.
    domains_of_node: dict[str, tuple[tuple[str, str], ...]] = {}
    for name in pods_per_node:
        node = world.cache.node(name)
        labels = node.labels if node else {}
        domains_of_node[name] = tuple((key, labels[key]) for key in topology_keys if key in labels)
    pods_per_domain = Counter(
        domain for name in pods_per_node.elements() for domain in domains_of_node[name]
    )
    domains_per_key = Counter(key for key, _ in pods_per_domain)
    # The fullest node comes last, so its count remains for all nodes with the same domains.
    most_pods_on_a_node = {
        domains_of_node[name]: count for name, count in reversed(pods_per_node.most_common())
    }

    ranks = {}
    for name, domains in domains_of_node.items():
        # A topology key with more domains has more weight.
        crowding = sum(
            pods_per_domain[key, value] * log(domains_per_key[key] + 2) for key, value in domains
        )
        ranks[name] = (-crowding, most_pods_on_a_node[domains] - pods_per_node[name])
    return ranks


def _health_rank(live: LivePod) -> tuple[bool, ...]:
    """Return a sort key that puts pods without a node first, then Pending, then unready ones."""
    return bool(live.node), live.pod.status.phase in ("", "Running"), live.ready


def _age_rank(live: LivePod) -> tuple[Seconds, ...]:
    """Return a sort key: first the pod that became Ready last, restarted most, or is newest."""
    return -(live.ready_since or 0), -live.restarts, -live.created_at
