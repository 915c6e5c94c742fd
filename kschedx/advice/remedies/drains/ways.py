"""The remedies for a pod that blocks a drain, and the candidate fix that grows by one at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.drains import (
    BYPASS,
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
from kschedx.advice.remedies.drains.edits import (
    CountBudgetInPods,
    DeleteBudget,
    EvictUnhealthyPods,
    InWorkload,
    RespectCordon,
)
from kschedx.advice.remedies.drains.room import (
    competitors_for_new_node,
    looser_rules,
    room_for_drain,
    with_node_edits,
)
from kschedx.advice.trials.search import Trial
from kschedx.base.record import Record, replace
from kschedx.changes.scenarios.drain.kubectl import (
    NEEDED_OPTION,
    BlockReason,
    DrainOptions,
    UnevictedPod,
)
from kschedx.changes.scenarios.drain.maintenance import (
    Maintenance,
    NodeReplacement,
    SimulatedMaintenance,
)
from kschedx.changes.scenarios.drain.operators.operators import Managed
from kschedx.changes.scenarios.drain.variants import never_leaves, without_budgets
from kschedx.changes.scenarios.rollout.change import with_replicas
from kschedx.model.api.meta import Object
from kschedx.model.api.node import NO_SCHEDULE, Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim, PersistentVolumeClaimStatus
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.budgets import never_allows
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import Owner, is_custom_workload
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.ecosystem.operator_budgets import UNSIMULATED
from kschedx.model.ecosystem.taints import NOT_READY
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims
from kschedx.replay.simulate.world import World

_SKIP_WAIT_SECONDS: Final = 60


class DrainTrial(Trial, kw_only=True):
    """A candidate fix for a blocked drain."""

    plan: Maintenance
    preferred: DrainRemedy
    """The remedy, such as adding a node, that is tried first whenever a pod blocks the drain."""
    used_preferred: bool = False
    """Whether the remedy `preferred`, such as adding a node, is already part of this fix."""
    steps: tuple[Step, ...] = ()
    only: frozenset[object] | None = None
    """The identities of the edits that may be used; None allows all."""

    @property
    def is_allowed(self) -> bool:
        return self.only is None or self.only.issuperset(map(edit_identity, self.edits))

    def with_edit(self, edit: Edit, plan: Maintenance, step: Step) -> DrainTrial:
        """Return a copy of this candidate fix with one more edit and its instruction, `step`.

        If the last instruction is a kubectl drain command, it stays last.
        """
        drains = bool(self.edits) and isinstance(self.edits[-1], AddDrainOptions)
        last = len(self.edits) - drains
        return replace(
            self,
            plan=plan,
            edits=(*self.edits[:last], edit, *self.edits[last:]),
            steps=(*self.steps[:last], step, *self.steps[last:]),
        )

    def without_edits(self, kind: type[Edit]) -> DrainTrial:
        """Return a copy of this candidate fix without the edits of type `kind`.

        Their instructions for the user are dropped too. Their effect on the simulated drain
        (`plan`) stays.
        """
        return replace(
            self,
            edits=tuple(edit for edit in self.edits if edit.code != kind.code),
            steps=tuple(step for step in self.steps if step.code != kind.code),
        )


def edit_identity(edit: Edit) -> object:
    """Return a key for an edit.

    Options and orders are one edit that changes as the search goes on.
    """
    return edit.code if isinstance(edit, AddDrainOptions | OrderNodes) else edit


def is_only_copy(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> bool:
    """Return whether the pod is its workload's only one, and a second would get an empty volume."""
    world = simulated.world
    owner = world.store.workload_of(blocked.pod)
    item = world.initial.store.workloads.get(owner) if owner is not None else None
    if item is None or operator_of_pod(blocked.pod.pod, world.snapshot):
        return False
    return item.desired_pods == 1 and bool(item.claim_templates)


class Remedies(Record):
    """The ways to let one blocked pod leave.

    Each yields the trial with one more edit, if it applies.
    """

    stuck: SimulatedMaintenance
    """The drain without any edit."""
    trial: DrainTrial
    simulated: SimulatedMaintenance
    """The drain with the edits so far, which the pod blocks."""
    blocked: UnevictedPod
    searched: dict[object, list[Edits]]
    """The results of the searches for room so far. Most trials ask for the same."""

    @property
    def plan(self) -> Maintenance:
        return self.trial.plan

    @property
    def world(self) -> World:
        return self.simulated.world

    @property
    def node(self) -> str:
        return self.blocked.pod.node

    def add_needed_options(self) -> Iterator[DrainTrial]:
        """Add the kubectl drain options, such as --force, that the blocked pods require."""
        here = self.simulated.all_blocked
        needed = {each.why: NEEDED_OPTION[each.why] for each in here if each.why in NEEDED_OPTION}
        if self.blocked.why not in needed:
            return
        options = self.plan.options.accepting(needed)
        refused = (each.pod for each in here if each.why is BlockReason.LOCAL_DATA)
        data = tuple(live.key for live in refused if self.simulated.operators.has_local_data(live))
        yield self._with_options(options, tuple(sorted(needed.values())), data)

    def _with_options(
        self, options: DrainOptions, added: tuple[str, ...], data: tuple[str, ...] = ()
    ) -> DrainTrial:
        plan = replace(self.plan, options=options)
        # In an upgrade, the next node is drained only once this one is back.
        drained = plan.nodes if plan.replacement is None else (self.node,)
        edit = AddDrainOptions(drained, added, options.flags, data)
        earlier = [other for other in self.trial.edits if isinstance(other, AddDrainOptions)]
        if earlier:
            edit = replace(
                edit,
                added=tuple(dict.fromkeys((*earlier[0].added, *added))),
                with_data=(*earlier[0].with_data, *data),
            )
        trial = self.trial.without_edits(AddDrainOptions)
        return trial.with_edit(edit, plan, self._step(edit, plan))

    def wait_differently(self) -> Iterator[DrainTrial]:
        """Let kubectl drain wait without a timeout, or not wait for a pod that never stops."""
        options = self.plan.options
        blocked = self.blocked
        live = self.world.store.pods.get(blocked.pod.key) or blocked.pod
        if self.plan.replacement is not None and options.timeout_seconds:
            return  # the time limit is the managed service's own
        if blocked.why is BlockReason.TERMINATING and live.stuck and not options.skip_wait_seconds:
            skipping = replace(options, skip_wait_seconds=_SKIP_WAIT_SECONDS)
            yield self._with_options(skipping, skipping.flags[-1:])
        elif options.timeout_seconds and any(node.out_of_time for node in self.simulated.drained):
            patient = replace(options, timeout_seconds=0)
            yield self._with_options(patient, ("--timeout=0s",))

    def respect_cordon(self) -> Iterator[DrainTrial]:
        """Narrow the tolerations of a pod that comes back to its node."""
        if self.blocked.why is BlockReason.COMES_BACK and (item := self._workload()):
            nodes = self.plan.snapshot.all(Node).values()
            keys = {t.key for n in nodes for t in permanent_taints(n) if t.effect == NO_SCHEDULE}
            # A network plugin's pods must start before any node is Ready.
            edit = RespectCordon(str(Owner.of(item)), tuple(sorted({*keys, NOT_READY})))
            if (changed := edit.apply_to_workload(item)) != item:
                yield self._with_workload_edit(edit, changed)

    def narrow_budget(self) -> Iterator[DrainTrial]:
        """Take the pods that the budget cannot count out of its selector, by a label."""
        for key in self.blocked.budgets[:1]:
            wrong = uncountable_pods(self.world, key)
            others = [live for live in covered_pods(self.world, key) if live not in wrong]
            if wrong and others:
                labels = set.intersection(*(set(live.pod.labels) for live in wrong))
                labels.difference_update(*(live.pod.labels for live in others))
                for label in sorted(labels, key=lambda label: (len(label), label)):
                    yield from self._with_budget_edit(NarrowBudget(key, label))

    def count_in_pods(self) -> Iterator[DrainTrial]:
        """Give a budget that cannot count its pods a number that lets one of them go."""
        for key in self.blocked.budgets[:1]:
            if uncountable_pods(self.world, key):
                ready = sum(live.ready for live in self.world.initial.covered_pods(key))
                yield from self._with_budget_edit(CountBudgetInPods(key, max(ready - 1, 0)))

    def restart(self) -> Iterator[DrainTrial]:
        """Restart the blocked pod's Deployment, so that its pods move without eviction."""
        item = self._workload()
        if (
            item is not None
            and Owner.of(item) not in self.simulated.broken_workloads
            and self.blocked.budgets
            and operator_of_pod(self.blocked.pod.pod, self.plan.snapshot) is None
            and self.plan.replacement is None
            and item.replica_limits is not None
            and not is_custom_workload(item.kind)  # kubectl cannot restart it
            and not any(Owner.of(other) == Owner.of(item) for other in self.plan.first)
        ):
            edit = RestartElsewhere(item.kind, key_of(item), nodes=self.plan.nodes)
            yield self._with_workload_edit(edit, with_restart_annotation(item))

    def evict_unhealthy(self) -> Iterator[DrainTrial]:
        if self.blocked.why is BlockReason.BUDGET and not self.blocked.pod.ready:
            yield from self._with_budget_edit(EvictUnhealthyPods(self.blocked.budgets[0]))

    def honor_taints(self) -> Iterator[DrainTrial]:
        """Set nodeTaintsPolicy to Honor, so that topology spread ignores the cordoned node."""
        item = self._workload()
        if item is not None and self.blocked.why is BlockReason.BUDGET:
            for edit in HonorTaints.for_all(item.template.spec):
                yield self._with_workload_edit(edit, edit.apply_to_workload(item))

    def relax_rule(self) -> Iterator[DrainTrial]:
        """Relax the rule that keeps a pod which the budget awaits from all other nodes."""
        item = self._workload()
        awaited = (*self.simulated.awaited, *self.simulated.left_pending)
        if item is None or self.blocked.why is not BlockReason.BUDGET:
            return
        own = [live for live in awaited if self.world.store.workload_of(live) == Owner.of(item)]
        if not own:
            return
        for edits in looser_rules(self.world, own[0], item):
            trial = self.trial
            changed = item
            for edit in (each for each in edits if isinstance(each, PodEdit)):
                changed = edit.apply_to_workload(changed)
                made = replace(self, trial=trial)._with_workload_edit(edit, changed)
                named = (
                    InWorkload(str(Owner.of(item)), edit) if e is edit else e for e in made.edits
                )
                trial = replace(made, edits=tuple(named))
            yield trial

    def scale_up(self) -> Iterator[DrainTrial]:
        """Add one replica to the blocked pod's workload, so that its budget allows an eviction.

        This applies only if the budget can never allow an eviction at the current size, such as
        minAvailable 1 with one replica. If a second replica is not enough, as with minAvailable
        80%, the budget is changed too.
        """
        item = self._workload()
        if self.blocked.why is not BlockReason.BUDGET or item is None:
            return
        if self.simulated.operators.writer_of(self.blocked.budgets[0]):
            return  # the operator would adjust its budget
        if is_only_copy(self.simulated, self.blocked):
            return
        budget = self.world.snapshot.all(PodDisruptionBudget)[self.blocked.budgets[0]]
        pods = budget.status.expected_pods
        more = item.replicas + 1
        enough = not never_allows(budget.spec, pods + 1)
        if pods and never_allows(budget.spec, pods) and (enough or pods == 1):
            cordoned = () if self.plan.replacement else self.plan.nodes
            edit = AddReplicaForDrain(item.kind, key_of(item), item.replicas, more, nodes=cordoned)
            scaled = self._with_workload_edit(edit, with_replicas(item, more))
            yield from [scaled] if enough else replace(self, trial=scaled).allow_one_eviction()

    def reorder_nodes(self) -> Iterator[DrainTrial]:
        """Change the upgrade's order so that the blocked node is drained last."""
        plan = self.plan
        tried = [edit.nodes for edit in self.trial.edits if isinstance(edit, OrderNodes)]
        if (
            plan.replacement is None
            or plan.replacement.any_order
            or self.node == plan.nodes[-1]
            or self.blocked.why is not BlockReason.BUDGET
        ):
            return
        if self.simulated.never_allows(self.blocked.budgets[0], self.blocked.pod):
            return  # in no order
        order = (*(name for name in plan.nodes if name != self.node), self.node)
        if order in tried:
            return
        edit = OrderNodes(order)
        changed = replace(plan, nodes=order)
        trial = self.trial.without_edits(OrderNodes)
        yield trial.with_edit(edit, changed, self._step(edit, changed))

    def add_node(self) -> Iterator[DrainTrial]:
        """Add or uncordon as many nodes as the evicted pods and those that a budget awaits need.

        If no node helps one of the two groups, the other gets its nodes. An uncordon for the
        awaited pods is also tried alone, as that may be all that was forgotten.
        """
        has_added = any(isinstance(edit, AddNode) for edit in self.trial.edits)
        if self.blocked.why is BlockReason.BUDGET and not has_added:
            yield from self._with_room(Remedies._find_nodes)

    def _find_nodes(self) -> list[Edits]:
        stuck = self.simulated
        plan = self.plan
        choices = list[Edits]()
        room_for = room_for_drain(stuck, plan)
        if stuck.awaited:
            for_all = room_for(
                lambda run: [
                    *run.awaited,
                    *run.left_pending,
                    *competitors_for_new_node(stuck, run),
                ],
            ).find()
            alone = room_for(lambda run: run.awaited).find()
            adds = any(isinstance(edit, AddNode) for edit in alone)
            choices = [for_all] if for_all and adds else [for_all, alone]
        return choices if any(choices) else [room_for(lambda run: run.left_pending).find()]

    def move_pods(self) -> Iterator[DrainTrial]:
        """Move a few replicas between the other nodes, so that the evicted pods find room."""
        has_moved = any(isinstance(edit, MovePod) for edit in self.trial.edits)
        if self.blocked.why is BlockReason.BUDGET and not has_moved:
            yield from self._with_room(Remedies._find_moves)

    def _find_moves(self) -> list[Edits]:
        room = room_for_drain(self.simulated, self.plan)(lambda r: [*r.awaited, *r.left_pending])
        return [room.find_moves(at_any_price=False)]

    def _with_room(self, find: Callable[[Remedies], list[Edits]]) -> Iterator[DrainTrial]:
        key = find, self.trial.edits, id(self.simulated)  # the search keeps all its simulations
        if key not in self.searched:
            self.searched[key] = find(self)
        new = (tuple(e for e in edits if e not in self.trial.edits) for edits in self.searched[key])
        return map(self._with_cluster_edits, filter(None, new))

    def _with_cluster_edits(self, edits: Edits) -> DrainTrial:
        trial = self.trial
        for edit in edits:
            changed = with_node_edits(trial.plan, (edit,))
            trial = trial.with_edit(edit, changed, self._step(edit, self.plan))
        return trial

    def bypass_budgets(self) -> Iterator[DrainTrial]:
        """Let kubectl drain delete the pods, which no budget prevents."""
        if self.blocked.budgets:
            yield self._with_options(replace(self.plan.options, disable_eviction=True), (BYPASS,))

    def delete_extra_budget(self) -> Iterator[DrainTrial]:
        """Delete the most permissive of several budgets that cover the blocked pod."""
        if self.blocked.why is not BlockReason.SEVERAL_BUDGETS:
            return
        budgets = self.world.snapshot.all(PodDisruptionBudget)
        by_allowed = sorted(
            self.blocked.budgets, key=lambda key: (budgets[key].status.disruptions_allowed, key)
        )
        by_allowed.sort(key=lambda key: self.simulated.operators.writer_of(key) is None)
        edit = DeleteBudget(by_allowed[-1], tuple(by_allowed[:-1]))
        yield from self._with_budget_edit(edit)

    def allow_one_eviction(self) -> Iterator[DrainTrial]:
        if self.blocked.why is BlockReason.BUDGET:
            yield from self._with_budget_edit(AllowOneEviction(self.blocked.budgets[0]))

    def add_instance(self) -> Iterator[DrainTrial]:
        """Give an operator's database with one instance a replica."""
        plan = self.plan
        simulated = self.simulated
        pod = self.blocked.pod.pod
        for key, managed in self._writers():
            row = managed.rules.switchover
            if row is None or not simulated.operators.governs(key):
                continue
            if simulated.never_allows(key, self.blocked.pod):
                cordoned = () if plan.replacement else plan.nodes
                nodes = [
                    plan.snapshot.all(Node)[n].with_cordon(unschedulable=True) for n in cordoned
                ]
                roles = {label: row.replica for label in row.labels if label in pod.labels}
                snapshot = plan.snapshot.with_objects([*nodes, *_replica_of(pod, roles, simulated)])
                edit = AddInstance(*_place(managed), managed.instances_field, 2, cordoned)
                yield from self._with_new_edit(edit, replace(plan, snapshot=snapshot))

    def one_at_a_time(self) -> Iterator[DrainTrial]:
        """Split a drain of several nodes, if a budget waits for a pod that needs one of them."""
        plan = self.plan
        blocked = self.blocked
        several = plan.replacement is None and len(plan.nodes) > 1
        waits = blocked.why is BlockReason.BUDGET and not never_leaves(self.simulated, blocked)
        options = [edit for edit in self.trial.edits if isinstance(edit, AddDrainOptions)]
        if several and waits and len(options) == len(self.trial.edits):
            changed = replace(plan, replacement=NodeReplacement())
            split = self.trial.without_edits(AddDrainOptions)
            for edit in (OneNodeAtATime(), *(replace(e, nodes=plan.nodes[:1]) for e in options)):
                split = split.with_edit(edit, changed, self._step(edit, plan))
            yield split

    def loosen_in_resource(self) -> Iterator[DrainTrial]:
        """Change the resource so that its operator allows one eviction, or has no budgets."""
        plan = self.plan
        simulated = self.simulated
        for key, managed in self._writers():
            rules = managed.rules
            budget = plan.snapshot.get(PodDisruptionBudget, key)
            if rules.max_unavailable and budget and simulated.never_allows(key, self.blocked.pod):
                pods = len(self.world.initial.covered_keys(key))
                spec = replace(budget.spec, min_available=pods - 1, max_unavailable=None)
                snapshot = plan.snapshot.with_objects([replace(budget, spec=spec)])
                edit = SetOperatorField(*_place(managed), rules.max_unavailable, 1)
                yield from self._with_new_edit(edit, replace(plan, snapshot=snapshot))
            # Without its budgets, a drain that only waits for room would take more pods down.
            if simulated.operators.governs(key):
                for switch in rules.switches[:1]:
                    ((path, value),) = switch.fields.items()
                    keys = map(key_of, simulated.operators.budgets_of(managed))
                    edit = SetOperatorField(*_place(managed), path, value)
                    yield from self._with_new_edit(edit, without_budgets(plan, keys))

    def _writers(self) -> Iterator[tuple[str, Managed]]:
        for key in self.blocked.budgets:
            if managed := self.simulated.operators.writer_of(key):
                yield key, managed

    # How edits are made

    def _with_new_edit(self, edit: Edit, plan: Maintenance) -> Iterator[DrainTrial]:
        if edit not in self.trial.edits:
            yield self.trial.with_edit(edit, plan, self._step(edit, self.plan))

    def _with_budget_edit(self, edit: BudgetEdit) -> Iterator[DrainTrial]:
        plan = self.plan
        if edit in self.trial.edits or edit.budget not in plan.snapshot.all(PodDisruptionBudget):
            return
        if self.stuck.operators.writer_of(edit.budget):
            return  # the operator would revert it
        if (
            owner := self.stuck.operators.unknown_owner(edit.budget)
        ) and owner.group in UNSIMULATED:
            return  # it guards data, and its operator has a way of its own to lift it
        changed = edit.apply_to_cluster(plan.cluster).snapshot
        if changed.all(PodDisruptionBudget) != plan.cluster.snapshot.all(PodDisruptionBudget):
            yield from self._with_new_edit(edit, replace(plan, snapshot=changed))

    def _with_workload_edit(self, edit: Edit, item: Rollable) -> DrainTrial:
        """Return the trial plus an edit that changes a workload.

        The workload is changed before the first node is drained.
        """
        others = (other for other in self.plan.first if Owner.of(other) != Owner.of(item))
        plan = replace(self.plan, first=(*others, item))
        step = self._step(edit, self.plan)
        if isinstance(edit, PodEdit):
            original = self.plan.snapshot.get(type(item), f"{item.namespace}/{item.name}")
            step = edit.workload_step(original or item)
        return self.trial.with_edit(edit, plan, step)

    def _step(self, edit: Edit, plan: Maintenance) -> Step:
        return edit.linked_step(self.stuck.blocked[0].pod.pod, plan.cluster)

    def _workload(self) -> Rollable | None:
        """Return the blocked pod's edited workload, if it can be scaled and rolled out."""
        owner = self.world.store.workload_of(self.blocked.pod)
        item = self.world.initial.store.workloads.get(owner) if owner is not None else None
        item = next((each for each in self.plan.first if Owner.of(each) == owner), item)
        return as_rollable(item) if isinstance(item, Scalable) else None


def _place(managed: Managed) -> tuple[ObjectIdentity, str]:
    return ObjectIdentity(*managed.owner), managed.resource.group


def _replica_of(pod: Pod, roles: dict[str, str], simulated: SimulatedMaintenance) -> list[Object]:
    """Return a new pod like this one with the labels `roles`, and new claims for it."""
    snapshot = simulated.world.initial.snapshot
    volumes = []
    claims = []
    new = replacement_of(pod, snapshot)
    for volume in new.spec.volumes:
        source = volume.persistent_volume_claim
        old = source and snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{source.claim_name}")
        if not source or not old:
            volumes.append(volume)
            continue
        name = f"{old.name}-replica"
        volumes.append(replace(volume, persistent_volume_claim=replace(source, claim_name=name)))
        claims.append(
            PersistentVolumeClaim(
                metadata=replace(old.metadata, name=name, uid=name, annotations={}),
                spec=replace(old.spec, volume_name=""),
                status=PersistentVolumeClaimStatus(phase="Pending"),
            )
        )
    name = f"{pod.name}-replica"
    metadata = replace(new.metadata, name=name, uid=name, labels={**new.labels, **roles})
    replica = replace(new.with_spec(volumes=tuple(volumes)), metadata=metadata)
    return [replica, *bind_immediate_claims(claims, snapshot, simulated.world.server)]


DrainRemedy = Callable[[Remedies], Iterator[DrainTrial]]
REMEDIES: Final[tuple[DrainRemedy, ...]] = (
    Remedies.wait_differently,
    Remedies.respect_cordon,
    Remedies.narrow_budget,
    Remedies.add_instance,
    Remedies.one_at_a_time,
    Remedies.restart,
    Remedies.evict_unhealthy,
    Remedies.honor_taints,
    Remedies.scale_up,
    Remedies.reorder_nodes,
    Remedies.relax_rule,
    Remedies.move_pods,
    Remedies.add_node,
    Remedies.delete_extra_budget,
    Remedies.count_in_pods,
    Remedies.allow_one_eviction,
    Remedies.loosen_in_resource,
)
PREFERRED_REMEDIES: Final[tuple[DrainRemedy, ...]] = (
    Remedies.respect_cordon,
    Remedies.narrow_budget,
    Remedies.one_at_a_time,
    Remedies.reorder_nodes,
    Remedies.add_node,
    Remedies.count_in_pods,
)
"""Those whose edits can be of a kind that comes before `RemedyKind.STEP_ASIDE`."""
