"""The single remedies for a pod that blocks a drain, such as adding a node or loosening a budget.

`remedy.py` builds a fix by applying these remedies one after another, until the simulated drain
finishes. A `DrainEdits` is such a fix in the making. It has the edits so far, their instructions
for the user, and the `plan` that simulates the drain with them. If `plan.replacement` is set, the
drain is part of a node upgrade. Budgets are given as "namespace/name".

An operator "writes" a budget that it maintains. It also "governs" the budget if it changes what the
budget allows during a drain, such as by a switchover of a database.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.drains import (
    DISABLE_EVICTION,
    AddDrainOptions,
    AddInstance,
    AddReplicaForDrain,
    AllowOneEviction,
    BudgetEdit,
    NarrowBudget,
    OneNodeAtATime,
    OrderNodes,
    RestartElsewhere,
    SetOperatorField,
)
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, Step
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.placement import HonorTaints
from kschedx.advice.remedies.drains.database_replica import new_database_replica
from kschedx.advice.remedies.drains.edits import (
    CountBudgetInPods,
    DeleteBudget,
    EvictUnhealthyPods,
    InWorkload,
    RespectCordon,
)
from kschedx.advice.remedies.drains.operators import owner_without_replica_field
from kschedx.advice.remedies.drains.room import (
    competitors_for_new_node,
    find_looser_rules,
    prepare_room_search,
    with_node_edits,
)
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import Record, replace
from kschedx.changes.scenarios.drain.kubectl import (
    NEEDED_OPTION,
    BlockReason,
    DrainOptions,
    UnevictedPod,
)
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReplacement
from kschedx.changes.scenarios.drain.operators.operators import ManagedResource
from kschedx.changes.scenarios.drain.variants import stays_despite_room, without_budgets
from kschedx.changes.scenarios.rollout.change import with_replicas
from kschedx.model.api.node import NO_SCHEDULE, Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.budgets import never_allows_eviction
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import Owner, is_custom_workload
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.ecosystem.operator_budgets import UNSIMULATED_OPERATORS
from kschedx.model.ecosystem.taints import NOT_READY
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_SKIP_WAIT_SECONDS: Final = 60


class DrainEdits(ProposedEdits, kw_only=True):
    """The proposed edits for a blocked drain."""

    plan: Maintenance
    """The drain or upgrade to simulate, with the effects of the edits."""
    preferred: DrainRemedy
    """The remedy, such as adding a node, that is tried first whenever a pod blocks the drain."""
    used_preferred: bool = False
    """Whether the remedy `preferred`, such as adding a node, is already part of this fix."""
    steps: tuple[Step, ...] = ()
    allowed_edits: frozenset[object] | None = None
    """The `edit_identity` of each edit that the proposal may use; None allows all edits."""

    @property
    def is_allowed(self) -> bool:
        return self.allowed_edits is None or self.allowed_edits.issuperset(
            map(edit_identity, self.edits)
        )

    def with_edit(self, edit: Edit, plan: Maintenance, step: Step) -> DrainEdits:
        """Return a copy of this proposal with one more edit and its instruction, `step`.

        If the last instruction is a kubectl drain command, it stays last.
        """
        position = len(self.edits)
        if self.edits and isinstance(self.edits[-1], AddDrainOptions):
            position -= 1
        return replace(
            self,
            plan=plan,
            edits=(*self.edits[:position], edit, *self.edits[position:]),
            steps=(*self.steps[:position], step, *self.steps[position:]),
        )

    def without_edits(self, kind: type[Edit]) -> DrainEdits:
        """Return a copy of this proposal without the edits of type `kind`.

        Their instructions for the user are dropped too. Their effect on the simulated drain
        (`plan`) stays.
        """
        return replace(
            self,
            edits=tuple(edit for edit in self.edits if edit.code != kind.code),
            steps=tuple(step for step in self.steps if step.code != kind.code),
        )


def edit_identity(edit: Edit) -> object:
    """Return a key by which to recognize an edit in another proposal.

    The fields of `AddDrainOptions` and `OrderNodes` change as a proposal grows, so their code is
    the key.
    """
    return edit.code if isinstance(edit, AddDrainOptions | OrderNodes) else edit


def is_only_copy(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> bool:
    """Return whether the pod is its workload's only one, and a second would get an empty volume.

    An example is a StatefulSet with one replica and volumeClaimTemplates. The pods of operators do
    not count.
    """
    world = simulated.world
    owner = world.store.workload_of(blocked.pod)
    workload = world.initial.store.workloads.get(owner) if owner is not None else None
    if workload is None or operator_of_pod(blocked.pod.pod, world.snapshot):
        return False
    return workload.desired_pods == 1 and bool(workload.claim_templates)


class PodRemedies(Record):
    """The ways to let one blocked pod leave its node.

    Each public method is a remedy. It yields `proposed` with more edits, or nothing if it does not
    apply.
    """

    stuck: SimulatedMaintenance
    """The drain without any edit."""
    proposed: DrainEdits
    simulated: SimulatedMaintenance
    """The drain with the edits so far. The pod `blocked` stops it."""
    blocked: UnevictedPod
    room_cache: dict[object, list[Edits]]
    """The results of the searches for room so far. Most proposals ask for the same."""

    @property
    def plan(self) -> Maintenance:
        return self.proposed.plan

    @property
    def world(self) -> World:
        return self.simulated.world

    @property
    def node(self) -> str:
        return self.blocked.pod.node

    def add_needed_options(self) -> Iterator[DrainEdits]:
        """Add the kubectl drain options, such as --force, that the blocked pods require."""
        all_blocked = self.simulated.all_blocked_pods
        needed = {
            b.block_reason: NEEDED_OPTION[b.block_reason]
            for b in all_blocked
            if b.block_reason in NEEDED_OPTION
        }
        if self.blocked.block_reason not in needed:
            return
        options = self.plan.options.with_flags_for(needed)
        has_real_data = self.simulated.operators.has_local_data  # not just a proxy's scratch space
        with_empty_dir = (b.pod for b in all_blocked if b.block_reason is BlockReason.LOCAL_DATA)
        losing_data = tuple(live.key for live in with_empty_dir if has_real_data(live))
        yield self._with_options(options, tuple(sorted(needed.values())), losing_data)

    def _with_options(
        self, options: DrainOptions, added: tuple[str, ...], losing_data: tuple[str, ...] = ()
    ) -> DrainEdits:
        """Return the proposal with these drain options, merged with those that it has added before.

        `added` has the new flags, and `losing_data` the pods whose emptyDir data they delete.
        """
        plan = replace(self.plan, options=options)
        # In an upgrade, the next node is drained only once this one is back.
        drained = plan.nodes if plan.replacement is None else (self.node,)
        earlier = next((e for e in self.proposed.edits if isinstance(e, AddDrainOptions)), None)
        if earlier is not None:
            added = tuple(dict.fromkeys((*earlier.added_options, *added)))
            losing_data = (*earlier.pods_losing_data, *losing_data)
        edit = AddDrainOptions(drained, added, options.flags, losing_data)
        proposed = self.proposed.without_edits(AddDrainOptions)
        return proposed.with_edit(edit, plan, self._step_for(edit, plan))

    def wait_differently(self) -> Iterator[DrainEdits]:
        """Let kubectl drain wait without a timeout, or not wait for a pod that never stops."""
        options = self.plan.options
        blocked = self.blocked
        live = self.world.store.pods.get(blocked.pod.key) or blocked.pod
        if self.plan.replacement is not None and options.timeout_seconds:
            return  # the time limit is the managed service's own
        if (
            blocked.block_reason is BlockReason.TERMINATING
            and live.cannot_start_or_stop
            and not options.skip_wait_seconds
        ):
            skipping = replace(options, skip_wait_seconds=_SKIP_WAIT_SECONDS)
            skip_flag = skipping.flags[-1]  # --skip-wait-for-delete-timeout
            yield self._with_options(skipping, (skip_flag,))
        elif options.timeout_seconds and any(
            node.out_of_time for node in self.simulated.node_drains
        ):
            without_timeout = replace(options, timeout_seconds=0)
            yield self._with_options(without_timeout, ("--timeout=0s",))

    def respect_cordon(self) -> Iterator[DrainEdits]:
        """Narrow the tolerations of a pod whose replacement comes back to the cordoned node."""
        if self.blocked.block_reason is BlockReason.COMES_BACK and (
            workload := self._blocked_workload()
        ):
            taint_keys = {NOT_READY}  # a network plugin's pods must start before any node is Ready
            for node in self.plan.snapshot.all(Node).values():
                taint_keys.update(t.key for t in permanent_taints(node) if t.effect == NO_SCHEDULE)
            edit = RespectCordon(str(Owner.of(workload)), tuple(sorted(taint_keys)))
            if (changed := edit.apply_to_workload(workload)) != workload:
                yield self._with_workload_edit(edit, changed)

    def narrow_budget(self) -> Iterator[DrainEdits]:
        """Exclude from the budget, by a label, the pods whose owners have no replica count.

        Such pods, as those of a Job, can make a budget fail, so that it allows no eviction at all.
        """
        if not self.blocked.budgets:
            return
        key = self.blocked.budgets[0]
        uncountable = uncountable_pods(self.world, key)
        countable = [live for live in covered_pods(self.world, key) if live not in uncountable]
        if uncountable and countable:
            # Find the labels that all uncountable pods have, and no other. Try short ones first.
            labels = set.intersection(*(set(live.pod.labels) for live in uncountable))
            labels.difference_update(*(live.pod.labels for live in countable))
            for label in sorted(labels, key=lambda label: (len(label), label)):
                yield from self._with_budget_edit(NarrowBudget(key, label))

    def count_in_pods(self) -> Iterator[DrainEdits]:
        """Give a budget that cannot count its pods a plain minAvailable that lets one pod go."""
        budgets = self.blocked.budgets
        if budgets and uncountable_pods(self.world, budgets[0]):
            ready = sum(live.ready for live in self.world.initial.pods_of_budget(budgets[0]))
            yield from self._with_budget_edit(CountBudgetInPods(budgets[0], max(ready - 1, 0)))

    def restart(self) -> Iterator[DrainEdits]:
        """Restart the blocked pod's Deployment, so that its pods move without eviction."""
        workload = self._blocked_workload()
        if workload is None or Owner.of(workload) in self.simulated.broken_workloads:
            return  # the new pods of a broken workload would probably fail too
        if not self.blocked.budgets or operator_of_pod(self.blocked.pod.pod, self.plan.snapshot):
            return
        # The workload needs a rolling update with maxSurge, and a kind that kubectl can restart.
        can_restart = workload.replica_limits is not None and not is_custom_workload(workload.kind)
        is_edited = any(Owner.of(other) == Owner.of(workload) for other in self.plan.applied_first)
        if can_restart and not is_edited and self.plan.replacement is None:
            cordoned = self.plan.nodes_prepared_by(Owner.of(workload))
            edit = RestartElsewhere(workload.kind, key_of(workload), nodes_to_cordon=cordoned)
            yield self._with_workload_edit(edit, with_restart(workload))

    def evict_unhealthy(self) -> Iterator[DrainEdits]:
        if self.blocked.block_reason is BlockReason.BUDGET and not self.blocked.pod.ready:
            yield from self._with_budget_edit(EvictUnhealthyPods(self.blocked.budgets[0]))

    def honor_taints(self) -> Iterator[DrainEdits]:
        """Set nodeTaintsPolicy to Honor, so that topology spread ignores the cordoned node."""
        workload = self._blocked_workload()
        if workload is not None and self.blocked.block_reason is BlockReason.BUDGET:
            for edit in HonorTaints.for_each_topology_key(workload.template.spec):
                yield self._with_workload_edit(edit, edit.apply_to_workload(workload))

    def relax_rule(self) -> Iterator[DrainEdits]:
        """Relax the rule that keeps a Pending replica of the blocked pod off all other nodes."""
        workload = self._blocked_workload()
        pending = (*self.simulated.awaited_pods, *self.simulated.left_pending)
        if workload is None or self.blocked.block_reason is not BlockReason.BUDGET:
            return
        owner = Owner.of(workload)
        replicas = [live for live in pending if self.world.store.workload_of(live) == owner]
        if not replicas:
            return
        for edits in find_looser_rules(self.world, replicas[0], workload):
            proposed = self.proposed
            changed = workload
            for edit in edits:
                if not isinstance(edit, PodEdit):
                    continue
                changed = edit.apply_to_workload(changed)
                proposed = replace(self, proposed=proposed)._with_workload_edit(edit, changed)
                # Wrap the new edit, so that its text says which workload to change.
                wrapped = (InWorkload(str(owner), edit) if e is edit else e for e in proposed.edits)
                proposed = replace(proposed, edits=tuple(wrapped))
            yield proposed

    def scale_up(self) -> Iterator[DrainEdits]:
        """Add one replica to the blocked pod's workload, so that its budget allows an eviction.

        This applies only if the budget can never allow an eviction at the current size, such as
        minAvailable 1 with one replica. If a second replica is not enough, as with minAvailable
        80%, the budget is changed too.
        """
        workload = self._blocked_workload()
        if self.blocked.block_reason is not BlockReason.BUDGET or workload is None:
            return
        if self.simulated.operators.writer_of(self.blocked.budgets[0]):
            return  # the operator would adjust its budget
        if is_only_copy(self.simulated, self.blocked):
            return
        budget = self.world.snapshot.all(PodDisruptionBudget)[self.blocked.budgets[0]]
        pod_count = budget.status.expected_pods
        is_enough = not never_allows_eviction(budget.spec, pod_count + 1)
        if (
            pod_count
            and never_allows_eviction(budget.spec, pod_count)
            and (is_enough or pod_count == 1)
        ):
            before = workload.replicas
            nodes = self.plan.nodes_prepared_by(Owner.of(workload))
            cordoned = () if self.plan.replacement else nodes
            edit = AddReplicaForDrain(
                workload.kind, key_of(workload), before, before + 1, nodes_to_cordon=cordoned
            )
            owner = owner_without_replica_field(self.blocked.pod.pod, self.plan.snapshot)
            edit = replace(edit, unknown_owner=owner)
            scaled = self._with_workload_edit(edit, with_replicas(workload, before + 1))
            if is_enough:
                yield scaled
            else:
                yield from replace(self, proposed=scaled).allow_one_eviction()

    def reorder_nodes(self) -> Iterator[DrainEdits]:
        """Change the upgrade's order so that the blocked node is drained last."""
        plan = self.plan
        tried_orders = [edit.nodes for edit in self.proposed.edits if isinstance(edit, OrderNodes)]
        can_reorder = plan.replacement is not None and not plan.replacement.has_random_order
        if not can_reorder or self.node == plan.nodes[-1]:
            return  # no upgrade, one whose service picks the order, or the node is last already
        if self.blocked.block_reason is not BlockReason.BUDGET:
            return
        if self.simulated.budget_always_blocks(self.blocked.budgets[0], self.blocked.pod):
            return  # no order would help
        order = (*(name for name in plan.nodes if name != self.node), self.node)
        if order in tried_orders:
            return
        edit = OrderNodes(order)
        changed = replace(plan, nodes=order)
        proposed = self.proposed.without_edits(OrderNodes)
        yield proposed.with_edit(edit, changed, self._step_for(edit, changed))

    def add_node(self) -> Iterator[DrainEdits]:
        """Add or uncordon as many nodes as the Pending pods need.

        These are the replacements of evicted pods, and the "awaited" pods: those that were Pending
        before the drain, and that a budget waits for. If no node helps one group, the other gets
        its nodes. An uncordon for the awaited pods is also tried alone, as that may be all that was
        forgotten.
        """
        has_added = any(isinstance(edit, AddNode) for edit in self.proposed.edits)
        if self.blocked.block_reason is BlockReason.BUDGET and not has_added:
            yield from self._with_room(PodRemedies._find_nodes)

    def _find_nodes(self) -> list[Edits]:
        stuck = self.simulated
        room_for = prepare_room_search(stuck, self.plan)

        def all_pending(run: SimulatedMaintenance) -> list[LivePod]:
            return [*run.awaited_pods, *run.left_pending, *competitors_for_new_node(stuck, run)]

        if stuck.awaited_pods:
            for_all = room_for(all_pending).find_edits()
            for_awaited = room_for(lambda run: run.awaited_pods).find_edits()
            # A search that fails returns no edits, and `_with_room` skips such a result.
            if for_all and any(isinstance(edit, AddNode) for edit in for_awaited):
                return [for_all]  # the awaited pods need more than an uncordon
            if for_all or for_awaited:
                return [for_all, for_awaited]
        return [room_for(lambda run: run.left_pending).find_edits()]

    def move_pods(self) -> Iterator[DrainEdits]:
        """Move a few replicas between the other nodes, so that the evicted pods find room."""
        has_moved = any(isinstance(edit, MovePod) for edit in self.proposed.edits)
        if self.blocked.block_reason is BlockReason.BUDGET and not has_moved:
            yield from self._with_room(PodRemedies._find_moves)

    def _find_moves(self) -> list[Edits]:
        room_for = prepare_room_search(self.simulated, self.plan)
        search = room_for(lambda run: [*run.awaited_pods, *run.left_pending])
        return [search.find_moves(at_any_price=False)]

    def _with_room(self, find: Callable[[PodRemedies], list[Edits]]) -> Iterator[DrainEdits]:
        """Propose each set of edits that `find` returns, unless it adds nothing new."""
        # The id is a safe key, because the search keeps all its simulations alive.
        key = find, self.proposed.edits, id(self.simulated)
        if key not in self.room_cache:
            self.room_cache[key] = find(self)
        for edits in self.room_cache[key]:
            if new_edits := tuple(edit for edit in edits if edit not in self.proposed.edits):
                yield self._with_cluster_edits(new_edits)

    def _with_cluster_edits(self, edits: Edits) -> DrainEdits:
        proposed = self.proposed
        for edit in edits:
            changed = with_node_edits(proposed.plan, (edit,))
            proposed = proposed.with_edit(edit, changed, self._step_for(edit, self.plan))
        return proposed

    def bypass_budgets(self) -> Iterator[DrainEdits]:
        """Let kubectl drain delete the pods, which no budget prevents."""
        if self.blocked.budgets:
            yield self._with_options(
                replace(self.plan.options, disable_eviction=True), (DISABLE_EVICTION,)
            )

    def delete_extra_budget(self) -> Iterator[DrainEdits]:
        """Delete the most permissive of several budgets that cover the blocked pod."""
        if self.blocked.block_reason is not BlockReason.SEVERAL_BUDGETS:
            return
        budgets = self.world.snapshot.all(PodDisruptionBudget)
        by_allowed = sorted(
            self.blocked.budgets, key=lambda key: (budgets[key].status.disruptions_allowed, key)
        )
        # The budgets that an operator writes come first, so that another one is deleted.
        by_allowed.sort(key=lambda key: self.simulated.operators.writer_of(key) is None)
        *to_keep, to_delete = by_allowed
        yield from self._with_budget_edit(DeleteBudget(to_delete, tuple(to_keep)))

    def allow_one_eviction(self) -> Iterator[DrainEdits]:
        if self.blocked.block_reason is BlockReason.BUDGET:
            yield from self._with_budget_edit(AllowOneEviction(self.blocked.budgets[0]))

    def add_instance(self) -> Iterator[DrainEdits]:
        """Give an operator's database with one instance a replica, to which it can switch over."""
        plan = self.plan
        simulated = self.simulated
        pod = self.blocked.pod.pod
        for key, managed in self._operator_budgets():
            switchover = managed.rules.switchover
            if switchover is None or not simulated.operators.controls_budget(key):
                continue
            if not simulated.budget_always_blocks(key, self.blocked.pod):
                continue
            # Cordon the nodes first, so that the new instance is not evicted as well.
            cordoned = () if plan.replacement else plan.nodes
            nodes = [plan.snapshot.all(Node)[n].with_cordon(unschedulable=True) for n in cordoned]
            role_labels = [label for label in switchover.role_label_keys if label in pod.labels]
            roles = dict.fromkeys(role_labels, switchover.replica_label_value)
            new_objects = new_database_replica(pod, roles, simulated)
            snapshot = plan.snapshot.with_objects([*nodes, *new_objects])
            edit = AddInstance(*_resource_and_group(managed), managed.instances_field, 2, cordoned)
            yield from self._with_new_edit(edit, replace(plan, snapshot=snapshot))

    def one_at_a_time(self) -> Iterator[DrainEdits]:
        """Split a drain of several nodes, if a budget waits for a pod that needs one of them."""
        plan = self.plan
        blocked = self.blocked
        drains_several = plan.replacement is None and len(plan.nodes) > 1
        lacks_room = blocked.block_reason is BlockReason.BUDGET and not stays_despite_room(
            self.simulated, blocked
        )
        option_edits = [edit for edit in self.proposed.edits if isinstance(edit, AddDrainOptions)]
        has_other_edits = len(option_edits) < len(self.proposed.edits)
        if drains_several and lacks_room and not has_other_edits:
            # The default upgrade strategy drains and uncordons one node after the other.
            changed = replace(plan, replacement=NodeReplacement())
            for_first_node = [replace(edit, nodes=plan.nodes[:1]) for edit in option_edits]
            proposed = self.proposed.without_edits(AddDrainOptions)
            for new_edit in (OneNodeAtATime(), *for_first_node):
                proposed = proposed.with_edit(new_edit, changed, self._step_for(new_edit, plan))
            yield proposed

    def loosen_via_operator(self) -> Iterator[DrainEdits]:
        """Change a custom resource so that its operator allows one eviction, or has no budgets."""
        plan = self.plan
        simulated = self.simulated
        for key, managed in self._operator_budgets():
            rules = managed.rules
            budget = plan.snapshot.get(PodDisruptionBudget, key)
            # `rules.max_unavailable` is the path of the field for how many pods may be down, or "".
            if (
                rules.max_unavailable
                and budget
                and simulated.budget_always_blocks(key, self.blocked.pod)
            ):
                pod_count = len(self.world.initial.pod_keys_of_budget(key))
                spec = replace(budget.spec, min_available=pod_count - 1, max_unavailable=None)
                snapshot = plan.snapshot.with_objects([replace(budget, spec=spec)])
                edit = SetOperatorField(*_resource_and_group(managed), rules.max_unavailable, 1)
                yield from self._with_new_edit(edit, replace(plan, snapshot=snapshot))
            # Without its budgets, a drain that only waits for room would take more pods down.
            # So remove them only if it is the operator itself that holds back the eviction.
            if simulated.operators.controls_budget(key) and rules.off_switches:
                ((path, value),) = rules.off_switches[
                    0
                ].fields.items()  # a field that turns them off
                keys = map(key_of, simulated.operators.budgets_of(managed))
                edit = SetOperatorField(*_resource_and_group(managed), path, value)
                yield from self._with_new_edit(edit, without_budgets(plan, keys))

    def _operator_budgets(self) -> Iterator[tuple[str, ManagedResource]]:
        """Yield (budget, custom resource) for each of the pod's budgets that an operator writes."""
        for key in self.blocked.budgets:
            if managed := self.simulated.operators.writer_of(key):
                yield key, managed

    # Helpers that add an edit to the proposal.

    def _with_new_edit(self, edit: Edit, plan: Maintenance) -> Iterator[DrainEdits]:
        if edit not in self.proposed.edits:
            yield self.proposed.with_edit(edit, plan, self._step_for(edit, self.plan))

    def _with_budget_edit(self, edit: BudgetEdit) -> Iterator[DrainEdits]:
        """Yield the proposal with an edit of a budget, unless that is futile or changes nothing."""
        plan = self.plan
        if edit in self.proposed.edits or edit.budget not in plan.snapshot.all(PodDisruptionBudget):
            return
        if self.stuck.operators.writer_of(edit.budget):
            return  # the operator would revert it
        owner = self.stuck.operators.unknown_owner(edit.budget)
        if owner and owner.group in UNSIMULATED_OPERATORS:
            return  # it guards data, and its operator has a way of its own to lift it
        changed = edit.apply_to_cluster(plan.cluster).snapshot
        if changed.all(PodDisruptionBudget) != plan.cluster.snapshot.all(PodDisruptionBudget):
            yield from self._with_new_edit(edit, replace(plan, snapshot=changed))

    def _with_workload_edit(self, edit: Edit, changed: Rollable) -> DrainEdits:
        """Return the proposal plus an edit that changes a workload.

        The workload is changed before the first node is drained.
        """
        others = (
            other for other in self.plan.applied_first if Owner.of(other) != Owner.of(changed)
        )
        plan = replace(self.plan, applied_first=(*others, changed))
        step = self._step_for(edit, self.plan)
        if isinstance(edit, PodEdit):
            original = self.plan.snapshot.get(type(changed), key_of(changed))
            step = edit.workload_step(original or changed)
        return self.proposed.with_edit(edit, plan, step)

    def _step_for(self, edit: Edit, plan: Maintenance) -> Step:
        return edit.linked_step(self.stuck.blocked_pods[0].pod.pod, plan.cluster)

    def _blocked_workload(self) -> Rollable | None:
        """Return the blocked pod's workload as edited so far; None if no remedy can edit it.

        That takes a workload which can be both scaled and rolled out.
        """
        owner = self.world.store.workload_of(self.blocked.pod)
        # A script may change the workload before its drain, as with kubectl scale.
        world = self.stuck.world
        store = world.store if owner in world.target_workloads else world.initial.store
        workload = store.workloads.get(owner) if owner is not None else None
        edited_versions = (
            edited for edited in self.plan.applied_first if Owner.of(edited) == owner
        )
        workload = next(edited_versions, workload)
        return as_rollable(workload) if isinstance(workload, Scalable) else None


def _resource_and_group(managed: ManagedResource) -> tuple[ObjectIdentity, str]:
    """Return the custom resource and its API group, the first fields of an edit of it."""
    return ObjectIdentity(*managed.owner), managed.resource.group


DrainRemedy = Callable[[PodRemedies], Iterator[DrainEdits]]
"""One of the public methods of `PodRemedies`, such as `PodRemedies.add_node`."""
