"""Runs the commands of a fix as they are printed, in the simulation that `kschedx try` uses.

A search tests edits, by putting the edited objects into the cluster. But the user runs commands,
which the API server may refuse, and which take effect one after the other. So the Result and the
Harm of a fix on the card come from its commands. New nodes are added before them, as with
--add-nodes. If a person or another program has to make an edit, there is nothing to run, and the
trial of the edits stands.
"""

from collections.abc import Sequence
from functools import cached_property
from itertools import dropwhile
from typing import Final, Self, cast

from kschedx.advice.commands.run_rows import command_blocks
from kschedx.advice.edits.accept_new_pool import AcceptNewPool
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, Step, apply_all
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.work import stop_if_out_of_work
from kschedx.changes.deploy.selection import names_unknown_kind
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.changes.deploy.simulated import ScriptRun, SimulatedScript
from kschedx.changes.detection.orders import simulate_without_analysis
from kschedx.changes.detection.rollbacks import rollback_doubts
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.change import Resync
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import BARE_POD, Effect, combine_across_orders
from kschedx.replay.simulate.end_state import EndState, read_outcome, with_moves
from kschedx.replay.simulate.experiment import CertainCompletion, as_completed
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row

PAUSE_SECONDS: Final = 300
"""How long the user is taken to wait between two commands, for pods to start and to stop."""


class CommandsRun(Record, dict=True):
    """The simulations of a fix's commands, one for each order of events, the worst first."""

    runs: Sequence[SimulatedScript]
    before: InitialState
    """The cluster without the fix, and so without its new nodes."""
    ends_early: bool = False
    """Whether the only simulation has ended as soon as the rollout was certain to complete."""

    @classmethod
    def of(
        cls,
        steps: Sequence[Step],
        pod: Pod,
        cluster: ClusterView,
        plane: ControlPlane,
        watched: Owner | None = None,
    ) -> Self | None:
        """Simulate the steps; None if `try` could not. The work limit may cut this short.

        `pod` is the one that the steps are for. The controller of `watched` goes on although no
        command touches its workload.
        """
        new_nodes = [step.edit for step in steps if isinstance(step.edit, AddNode)]
        later_steps = list(dropwhile(lambda step: isinstance(step.edit, AddNode), steps))
        if any(map(_needs_outside_help, later_steps)):
            return None
        blocks = command_blocks(later_steps)
        if not any("kubectl" in block.programs for block in blocks):
            return None
        try:
            script = read_script(f" && sleep {PAUSE_SECONDS} && ".join(blocks))
        except KschedxError:  # a command is one of another program
            return None
        if any(names_unknown_kind(command.selection) for command in script.commands):
            return None
        with_nodes = _with_new_nodes(new_nodes, later_steps, pod, cluster)
        scenario = ScriptRun.of(plane, with_nodes.snapshot, script, Timing())
        scenario = replace(
            scenario,
            conditions=replace(scenario.conditions, is_cut_off=stop_if_out_of_work),
            watched=frozenset(filter(None, [watched])),
        )
        before = plane.initial_state(cluster.snapshot)
        quotas = cluster.snapshot.all(ResourceQuota).values()
        if watched in before.store.workloads and any(q.namespace == pod.namespace for q in quotas):
            # The commands may free the quota by deleting pods, which wakes no other controller.
            scenario = replace(scenario, later_actions=(Resync(watched),))
        is_large = len(cluster.nodes) > chance.MAX_NODES_FOR_SAMPLING
        try:
            if watched and is_one_per_node(pod) and is_large:
                # This rollout would go through every node. The trial of the edits ends early too.
                completion = CertainCompletion(watched)
                run = replace(scenario, until=completion.check).simulate()
                if completion.reached:
                    return cls([run], before, ends_early=True)
            runs = simulate_without_analysis(scenario, _victims_may_vary)
        except KschedxError:
            if cluster.snapshot.lacks_rest_of_cluster:  # `try` then takes no command for a node
                return None
            raise
        return cls(cast("list[SimulatedScript]", runs), before)

    @property
    def is_refused(self) -> bool:
        """Whether the API server refuses what a command changes in an object, or a new object.

        Any other failure may only show that the input is abridged: a copy of an object lacks a
        required field, or the input lacks the object that a command names.
        """
        stored = self.before.snapshot
        writes = (
            write for end in self.runs[0].command_ends for write in end.request.refused_writes
        )
        return any(
            write.before.typed_object or not stored.get(type(write.item), key_of(write.item))
            for write in writes
        )

    @property
    def is_conclusive(self) -> bool:
        """Whether all commands run, and the simulations cover all that they do to pods."""
        run = self.runs[0]
        # The next run of a CronJob comes after the problem at hand.
        later = (write.after.typed_object for write in run.deferred_writes.values())
        is_all_simulated = all(
            isinstance(item, PodOwner) and item.runs_on_schedule for item in later
        )
        requests = (end.request for end in run.command_ends)
        return is_all_simulated and not any(
            request.is_undecided or request.refusals or request.not_in_input_errors
            for request in requests
        )

    @property
    def doubt_rows(self) -> list[Row]:
        """An Unsure row for each gap in the input for which `try` cannot check the commands.

        The trial of the edits has the same gaps. But it may well know an effect that `try` does not
        simulate, such as that of a VerticalPodAutoscaler's patch, so such doubts are left out.
        """
        run = self.runs[0]
        written = filter(None, map(run.world.store.workloads.get, run.changed_workloads))
        doubts = [doubt for end in run.command_ends for doubt in end.request.doubts]
        doubts.extend(rollback_doubts(written, self.before.snapshot))
        gaps = (doubt for doubt in doubts if doubt.code is DoubtCode.NOT_READ)
        messages = dict.fromkeys(gap.message for gap in gaps if gap.is_about_outcome)
        return [Row(Label.UNSURE, message) for message in messages]

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """What happens to the Ready pods of each workload, over all orders of events."""
        return combine_across_orders([run.effects for run in self.runs])

    def outcome(self, owner: Owner, edits: Edits) -> Outcome | None:
        """Return how far the workload gets, at worst; None if the commands replace it by another.

        `edits` are those that the commands make.
        """
        world = self.runs[0].world
        was_stored = owner in self.before.store.workloads and owner.kind != BARE_POD
        if was_stored and owner not in world.store.workloads:
            return None
        outcomes = [self._outcome_of_run(run, owner, edits) for run in self.runs]
        search = chance.VictimSearch(outcomes, world)
        scenario = self.runs[0].scenario
        while self._lacks_samples and not (search.is_settled or search.must_stop()):
            sample = scenario.simulate(search.next_order())
            search.add(self._outcome_of_run(sample, owner, edits), sample.world)
        return search.outcome(self.before, lambda order: scenario.simulate(order).world)

    @cached_property
    def _lacks_samples(self) -> bool:
        """Whether chance decides about victims, but none of the runs is a sample of it.

        `try` takes no samples for the preemptions of a pod that waits already, which it does not
        blame on the commands. The Harm of a fix names those victims too.
        """
        worlds = [run.world for run in self.runs]
        is_sampled = any(world.choices.varies_preemption for world in worlds)
        return not is_sampled and any(map(_victims_may_vary, worlds))

    def gets_node(self, key: str) -> bool:
        """Return whether the pod "namespace/name" has a node in the end, in the worst order."""
        live = self.runs[0].world.store.pods.get(key)
        return live is not None and bool(live.node)

    def _outcome_of_run(self, run: SimulatedScript, owner: Owner, edits: Edits) -> Outcome:
        # Any other workload that loses pods is a bystander, even if a command names it.
        reader = replace(run.result.effect_reader, before=self.before, target_workloads={owner})
        outcome = EndState(run.world, owner, self.before, reader).outcome()
        if self.ends_early:
            outcome = as_completed(outcome)
        outcome = _without_own_pending_victims(outcome)
        others = (
            other for other in run.changed_workloads if other != owner and other.kind != BARE_POD
        )
        neighbours = (read_outcome(run.world, other, self.before) for other in others)
        rollouts = tuple(other.as_neighbour() for other in neighbours if other.replaces_pods)
        # A Job that is recreated leaves its old pods without an owner, until they are deleted.
        effects = (
            effect
            for effect in outcome.effects
            if effect.owner == owner or effect.workload != outcome.workload
        )
        outcome = replace(outcome, effects=tuple(effects), neighbours=rollouts)
        return with_moves(outcome, moved_pods(edits), self.before, held_pods(edits))


def _without_own_pending_victims(outcome: Outcome) -> Outcome:
    """Leave out the workload's Pending pods that get a node just before new ones preempt them."""
    if any(pod.node for pod in outcome.preemptions.pods if pod.workload == outcome.workload):
        return outcome
    kept = (pod for pod in outcome.preemptions.pods if pod.workload != outcome.workload)
    return replace(outcome, preemptions=replace(outcome.preemptions, pods=tuple(kept)))


def _victims_may_vary(world: World) -> bool:
    """Return whether samples may show other victims than this simulation, or another end."""
    preemptions = [event for event in world.events if event.code == "preempts"]
    if len(preemptions) != 1:
        return bool(preemptions)
    facts = preemptions[0].facts
    equals = filter(None, map(world.initial.store.pods.get, (*facts["victims"], *facts["equals"])))
    return len({world.initial.store.workload_of(live) or live.key for live in equals}) > 1


def _needs_outside_help(step: Step) -> bool:
    """Return whether a step changes the cluster, but not with a command that could be simulated.

    That includes nodes which are added after a command. The trial of the edits lets them join both
    early and late.
    """
    is_only_a_wait = step.edit is None and step.target is None and bool(step.wait)
    return isinstance(step.edit, AddNode) or not (step.command or is_only_a_wait)


def _with_new_nodes(
    edits: Sequence[AddNode], steps: Sequence[Step], pod: Pod, cluster: ClusterView
) -> ClusterView:
    """Return the cluster with the new nodes, which have the name of their pool if that is new."""
    _, cluster = apply_all(tuple(edits), pod, cluster)
    selectors = (step.edit for step in steps if isinstance(step.edit, AcceptNewPool))
    if not (pool_labels := {edit.key: edit.name for edit in selectors}):
        return cluster
    nodes = (cluster.nodes[name].node for edit in edits for name in edit.node_names)
    return cluster.with_objects(
        replace(node, metadata=replace(node.metadata, labels={**node.labels, **pool_labels}))
        for node in nodes
    )
