"""What lets a drain or a node upgrade finish: edits for what holds it up, each replayed."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget
from kschedx.api.record import Record, replace
from kschedx.api.words import listed
from kschedx.api.workloads import Deployment, StatefulSet
from kschedx.cluster.budgets import never_allows
from kschedx.cluster.clock import duration
from kschedx.cluster.ownership import Owner, template_owner
from kschedx.cluster.replicas import replicas_of
from kschedx.fixes.edits.drains import (
    AddDrainOptions,
    AllowOneEviction,
    BudgetEdit,
    DeleteBudget,
    EvictUnhealthyPods,
    OrderNodes,
    RestartElsewhere,
    ScaleUp,
)
from kschedx.fixes.edits.edit import Edit, PodEdit, Step
from kschedx.fixes.edits.nodes import AddNode
from kschedx.fixes.edits.placement import HonorTaints, is_hard
from kschedx.fixes.fix import Fix
from kschedx.simulate.scenarios.drain.description import NEEDED_OPTION, describe
from kschedx.simulate.scenarios.drain.kubectl import Blocked, DrainOptions, Why
from kschedx.simulate.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.simulate.scenarios.drain.report import DrainOutcome, DrainRun
from kschedx.simulate.scenarios.rollout.change import touched, with_replicas

_MOST_ROUNDS: Final = 6
"""How many things that hold up a drain one after the other are repaired together."""
_MOST_REPLAYS: Final = 30
_MOST_LOOKS: Final = 300_000
"""No further replay once the scheduler has looked at so many nodes."""
_MOST_FIXES: Final = 3


class _Attempt(Record):
    """Some edits, and the maintenance with them."""

    plan: Maintenance
    edits: tuple[Edit, ...] = ()
    steps: tuple[Step, ...] = ()

    def with_edit(self, edit: Edit, plan: Maintenance, step: Step) -> _Attempt:
        """The command that drains stays the last one."""
        drains = bool(self.edits) and isinstance(self.edits[-1], AddDrainOptions)
        end = len(self.edits) - drains
        return _Attempt(
            plan,
            (*self.edits[:end], edit, *self.edits[end:]),
            (*self.steps[:end], step, *self.steps[end:]),
        )


_Remedy = Callable[[_Attempt, SimulatedMaintenance, Blocked], Iterator[_Attempt]]


def drain_fixes(
    played: SimulatedMaintenance, flags: Callable[[DrainOptions], Sequence[str]]
) -> tuple[tuple[Fix, ...], tuple[Fix, ...]]:
    """What lets it finish without harm, and what would let it finish, but does harm.

    `flags` writes options as kubectl does.
    """
    search = _Search(played, flags)
    search.run()
    items = _minimal(search.found)
    items.sort(key=lambda fix: (fix.cost, len(fix.edits)))
    return tuple(items[:_MOST_FIXES]), tuple(_minimal(search.harmful)[:_MOST_FIXES])


def _minimal(fixes: Sequence[Fix]) -> list[Fix]:
    """Without those that do more than another one."""
    return [fix for fix in fixes if not any(set(other.edits) < set(fix.edits) for other in fixes)]


@dataclass
class _Search:
    played: SimulatedMaintenance
    flags: Callable[[DrainOptions], Sequence[str]]
    found: list[Fix] = field(default_factory=list)
    harmful: list[Fix] = field(default_factory=list)
    replays: int = 0

    def run(self) -> None:
        """Try each remedy first once; what else holds up the drain gets the first that applies."""
        decisions = self.played.maintenance.control_plane.decisions
        self.limit = decisions.looked_at + _MOST_LOOKS
        remedies: tuple[_Remedy, ...] = (
            self._patience,
            self._restart,
            self._unhealthy,
            self._honor_taints,
            self._scale_up,
            self._order,
            self._node,
            self._one_budget,
            self._loosen,
        )
        seen: set[tuple[Edit, ...]] = set()
        for preferred in remedies:
            attempt = self._solve(preferred, remedies)
            if attempt is not None and attempt[0].edits not in seen:
                seen.add(attempt[0].edits)
                self._keep(*attempt)

    def _solve(
        self, preferred: _Remedy, remedies: Sequence[_Remedy]
    ) -> tuple[_Attempt, SimulatedMaintenance] | None:
        attempt, played = _Attempt(self.played.maintenance), self.played
        used = False
        for _ in range(_MOST_ROUNDS):
            blocked = [each for node in played.drained for each in node.blocked]
            if not played.stopped_at or not played.settled:
                return (attempt, played) if used or preferred == remedies[0] else None
            first = next(each for each in blocked if each.pod.node == played.stopped_at)
            following = next(self._options(attempt, played, first), None)
            if following is None:
                following = next(preferred(attempt, played, first), None)
                used |= following is not None
                others = (r for r in remedies if r not in (preferred, self._order))
                while following is None and (remedy := next(others, None)) is not None:
                    following = next(remedy(attempt, played, first), None)
            if following is None or self._exhausted:
                return None
            self.replays += 1
            attempt, played = following, following.plan.simulate(self.played.choices.repeated())
        return None

    @property
    def _exhausted(self) -> bool:
        looked_at = self.played.maintenance.control_plane.decisions.looked_at
        return self.replays >= _MOST_REPLAYS or looked_at > self.limit

    def _keep(self, attempt: _Attempt, played: SimulatedMaintenance) -> None:
        """Sort a solution: does it harm anyone?"""
        run = describe(played)
        if run.outcome is not DrainOutcome.COMPLETES or not attempt.edits:
            return
        harm = listed(list(dict.fromkeys(self._harm(attempt, run))))
        what = "the upgrade completes" if played.maintenance.replacement else "the drain completes"
        lowest = [
            f"{each.workload} keeps {each.lowest} of {each.before} Ready pods"
            for each in run.workloads
            if each.lowest < each.before and self._guarded(each.workload)
        ]
        result = ", ".join([f"{what} in {duration(run.seconds)}", *lowest[:2]])
        fix = Fix(attempt.edits, result, harm=harm, steps=() if harm else attempt.steps)
        (self.harmful if harm else self.found).append(fix)

    def _guarded(self, workload: str) -> bool:
        """Whether a budget holds the workload's pods."""
        world = self.played.world
        return any(
            str(world.workload_of(each.pod)) == workload
            for node in self.played.drained
            for each in node.blocked
            if each.budgets
        )

    def _harm(self, attempt: _Attempt, run: DrainRun) -> Iterator[str]:
        forced = any(
            isinstance(edit, AddDrainOptions) and "--force" in edit.added for edit in attempt.edits
        )
        before = {each.workload: each for each in describe(self.played).workloads}
        for each in run.workloads:
            if each.workload.startswith("Pod "):
                if forced and each.after < each.before:
                    yield f"nothing recreates {each.workload}"
                continue
            known = before.get(each.workload)
            if each.lowest == 0 < each.before and self._guarded(each.workload):
                yield f"{each.workload} would have no Ready pod for a while"
            if each.recreated and each.after < min(
                each.before, known.after if known else each.before
            ):
                yield f"{each.workload} would end with {each.after} of {each.before} Ready pods"

    # Remedies: each yields the attempt with one more edit, if it applies

    def _options(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """Options that kubectl asks for, all at once."""
        here = [each for node in played.drained for each in node.blocked]
        needed = {each.why: NEEDED_OPTION[each.why] for each in here if each.why in NEEDED_OPTION}
        if not needed or first.why not in needed:
            return
        options = replace(
            attempt.plan.options,
            force=attempt.plan.options.force or Why.NO_CONTROLLER in needed,
            delete_emptydir_data=attempt.plan.options.delete_emptydir_data
            or Why.LOCAL_DATA in needed,
            ignore_daemonsets=attempt.plan.options.ignore_daemonsets or Why.DAEMON_SET in needed,
        )
        data = tuple(each.pod.key for each in here if each.why is Why.LOCAL_DATA)
        yield self._with_options(attempt, options, tuple(sorted(needed.values())), first, data)

    def _with_options(
        self,
        attempt: _Attempt,
        options: DrainOptions,
        added: tuple[str, ...],
        first: Blocked,
        data: tuple[str, ...] = (),
    ) -> _Attempt:
        plan = replace(attempt.plan, options=options)
        # In an upgrade, the next node is drained only once this one is back.
        drained = plan.nodes if plan.replacement is None else (first.pod.node,)
        edit = AddDrainOptions(drained, added, tuple(self.flags(options)), data)
        kept = [
            (other, step)
            for other, step in zip(attempt.edits, attempt.steps, strict=True)
            if not isinstance(other, AddDrainOptions)
        ]
        earlier = [other for other in attempt.edits if isinstance(other, AddDrainOptions)]
        if earlier:
            edit = replace(
                edit,
                added=tuple(dict.fromkeys((*earlier[0].added, *added))),
                with_data=(*earlier[0].with_data, *data),
            )
        edits, steps = (
            (*(e for e, _ in kept), edit),
            (*(s for _, s in kept), self._step(edit, plan)),
        )
        return _Attempt(plan, edits, steps)

    def _patience(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """No timeout, if one was set."""
        options = attempt.plan.options
        if attempt.plan.replacement is not None:
            return  # the time limit is the managed service's own
        if options.timeout_seconds and first.why in (Why.BUDGET, Why.TERMINATING):
            patient = replace(options, timeout_seconds=0)
            yield self._with_options(attempt, patient, ("--timeout=0s",), first)

    def _restart(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """New pods elsewhere before the old ones go."""
        item = self._workload(attempt, first)
        broken = {played.world.top_owner(owner) for owner, _ in played.broken}
        if (
            isinstance(item, Deployment)
            and Owner.of(item) not in broken  # new pods would not be Ready either
            and first.budgets
            and attempt.plan.replacement is None
            and item.spec.strategy.type != "Recreate"
            and not any(Owner.of(other) == Owner.of(item) for other in attempt.plan.first)
        ):
            edit = RestartElsewhere(f"{item.namespace}/{item.name}", attempt.plan.nodes)
            yield self._changed(attempt, edit, touched(item))

    def _unhealthy(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        if first.why is Why.BUDGET and not first.pod.ready:
            yield from self._budget(attempt, EvictUnhealthyPods(first.budgets[0]))

    def _honor_taints(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """A cordoned node no longer counts as an empty place."""
        item = self._workload(attempt, first)
        if not isinstance(item, Deployment | StatefulSet) or first.why is not Why.BUDGET:
            return
        for own in item.spec.template.spec.topology_spread_constraints:
            if is_hard(own) and own.node_taints_policy != "Honor":
                edit = HonorTaints(own.topology_key)
                yield self._changed(attempt, edit, edit.in_workload(item))

    def _scale_up(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """One more pod than a budget needs that never allows an eviction."""
        item = self._workload(attempt, first)
        if first.why is not Why.BUDGET or not isinstance(item, Deployment | StatefulSet):
            return
        budget = played.world.snapshot.all(PodDisruptionBudget)[first.budgets[0]]
        pods, more = budget.status.expected_pods, replicas_of(item) + 1
        if never_allows(budget.spec, pods) and not never_allows(budget.spec, pods + 1):
            kind, key = type(item).__name__, f"{item.namespace}/{item.name}"
            cordoned = () if attempt.plan.replacement else attempt.plan.nodes
            edit = ScaleUp(kind, key, replicas_of(item), more, cordoned)
            yield self._changed(attempt, edit, with_replicas(item, more))

    def _order(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """The node that does not get empty comes last, and those that did come first."""
        plan = attempt.plan
        tried = [edit.nodes for edit in attempt.edits if isinstance(edit, OrderNodes)]
        if (
            plan.replacement is None
            or first.pod.node == plan.nodes[-1]
            or first.why is not Why.BUDGET
        ):
            return
        budget = played.world.snapshot.all(PodDisruptionBudget)[first.budgets[0]]
        pods = budget.status.expected_pods
        if never_allows(budget.spec, pods):
            return  # in no order
        order = (*(name for name in plan.nodes if name != first.pod.node), first.pod.node)
        if order in tried:
            return
        others = _Attempt(
            plan,
            tuple(edit for edit in attempt.edits if not isinstance(edit, OrderNodes)),
            tuple(step for step in attempt.steps if step.code != OrderNodes.code),
        )
        edit, changed = OrderNodes(order), replace(plan, nodes=order)
        yield others.with_edit(edit, changed, self._step(edit, changed))

    def _node(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """One more node like the one that does not get empty."""
        plan = attempt.plan
        cluster = plan.control_plane.initial_state(plan.snapshot).cluster
        waiting = any(not live.node and played.is_new(live) for live in played.world.pods.values())
        if first.why is Why.BUDGET and waiting and first.pod.node in cluster.nodes:
            edit = AddNode.of(cluster.nodes[first.pod.node])
            if edit.name not in cluster.nodes:
                _, larger = edit.apply(Pod(), cluster)
                changed = replace(plan, snapshot=larger.snapshot)
                yield attempt.with_edit(edit, changed, self._step(edit, plan))

    def _one_budget(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        """Of several budgets the strictest stays."""
        if first.why is not Why.SEVERAL_BUDGETS:
            return
        budgets = played.world.snapshot.all(PodDisruptionBudget)
        by_room = sorted(
            first.budgets, key=lambda key: (budgets[key].status.disruptions_allowed, key)
        )
        edit = DeleteBudget(by_room[-1], tuple(by_room[:-1]))
        yield from self._budget(attempt, edit)

    def _loosen(
        self, attempt: _Attempt, played: SimulatedMaintenance, first: Blocked
    ) -> Iterator[_Attempt]:
        if first.why is Why.BUDGET:
            yield from self._budget(attempt, AllowOneEviction(first.budgets[0]))

    # How edits are made

    def _budget(self, attempt: _Attempt, edit: BudgetEdit) -> Iterator[_Attempt]:
        if edit in attempt.edits:
            return
        plan = attempt.plan
        cluster = plan.control_plane.initial_state(plan.snapshot).cluster
        _, changed = edit.apply(Pod(), cluster)
        before, after = (each.snapshot.all(PodDisruptionBudget) for each in (cluster, changed))
        if before == after:
            return
        following = replace(plan, snapshot=changed.snapshot)
        yield attempt.with_edit(edit, following, self._step(edit, plan))

    def _changed(self, attempt: _Attempt, edit: Edit, item: Object) -> _Attempt:
        """The workload changes before the first drain."""
        others = (other for other in attempt.plan.first if Owner.of(other) != Owner.of(item))
        plan = replace(attempt.plan, first=(*others, item))
        step = self._step(edit, attempt.plan)
        if isinstance(edit, PodEdit) and isinstance(item, Deployment | StatefulSet):
            original = attempt.plan.snapshot.get(type(item), f"{item.namespace}/{item.name}")
            step = edit.workload_step(original or item)
        return attempt.with_edit(edit, plan, step)

    @staticmethod
    def _step(edit: Edit, plan: Maintenance) -> Step:
        return edit.step(Pod(), plan.control_plane.initial_state(plan.snapshot).cluster)

    @staticmethod
    def _workload(attempt: _Attempt, first: Blocked) -> Object | None:
        """The workload that keeps up the number of a blocked pod's siblings."""
        return template_owner(first.pod.pod, attempt.plan.snapshot)
