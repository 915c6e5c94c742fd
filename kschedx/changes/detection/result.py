"""`ChangeResult`: all that the simulation of a change has shown, whichever command asked for it.

A change is a rollout, a drain, a failure of nodes, a script or a set of manifests. The "detectors"
read only this class, and yield the change's "issues": risks, such as an outage, and doubts about
what could not be checked. `assessment` turns those into the verdict.

Kubernetes leaves the order of many events open, so a change is simulated in several "runs". An
`Effect` says how many Ready pods one workload keeps. To "look ahead" is to test what would follow
the change, such as the next restart of a pod.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import cast

from kschedx.base.record import Record, field, replace
from kschedx.changes.deploy.target import CHANGED, SAME, Target, start_obstacles
from kschedx.changes.detection.new_pods.facts import Course, NewPods
from kschedx.changes.detection.next_restart import NextRestarts
from kschedx.changes.detection.next_runs import NextRuns
from kschedx.changes.detection.on_delete import OnDeleteReplacements
from kschedx.changes.detection.runs import as_script_run, rollouts_in
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.rollout.report import RolloutRun, Search
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import Assumption
from kschedx.changes.verdicts.risk import DRAIN, Doubt, Issue, Obstacle, Risk, Verdict
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.deploy_tools import DeployTool
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.evidence import evidence_for
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import why_workload_failed
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.deploy.command_results import CommandResult
lazy from kschedx.changes.deploy.operated.resource_change import ResourceChange
lazy from kschedx.changes.detection.assumptions import assumptions_of
lazy from kschedx.changes.detection.audit.scope import AuditScope
lazy from kschedx.changes.detection.new_pods.kueue_jobs import KueueJobs
lazy from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome
lazy from kschedx.changes.scenarios.drain.analysis import DrainAnalysis
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


class AssessmentOptions(Record):
    """What to simulate and test for a change, and facts about it that its scenario lacks."""

    event_order: str = "both"
    """Which order of events to simulate: the "worst" case, the "best" case or "both"."""
    samples_more_orders: bool = True
    """Whether to try further orders of events and timings, which widen the effects' ranges."""
    tests_arriving_pods: bool = True
    """Whether to test if another pod that arrives during a rollout could block it."""
    simulates_rollback: bool = True
    """Whether to simulate the rollback of a stuck rollout."""
    looks_ahead: bool = True
    """Whether to test the next restart, rollout and drain."""
    replicas_during_dips: Mapping[Owner, int] = field(default_factory=dict)
    """For workloads that an apply shrinks until their autoscaler acts, the replicas meanwhile."""
    before: Snapshot | None = None
    """The cluster before the change, if the scenario begins with a part of it applied."""
    writes: Sequence[Write] = ()
    """The writes and deletions that are applied before the scenario begins."""
    deleted_by_old_owner: frozenset[ObjectName] = frozenset()
    """The claims that a removed Application deletes before its successor applies them."""
    pruned_by: Mapping[ObjectName, DeployTool] = field(default_factory=dict)
    """The tool that deletes each object which the manifests no longer have."""
    autoscaled: Sequence[Target] = ()
    """The written workloads for which the reaction of their autoscalers is known already."""
    max_explained_losses: int = 3
    """For how many workloads that lose pods the cause is found. Each replays the scheduler."""
    reports_existing_problems: bool = False
    """Whether to also report the problems that a written object had before the change."""
    also_tested_workloads: Collection[ObjectName] = ()
    """The workloads whose disruption budgets are tested although the workloads do not change.

    In the cluster that `check --no-cluster` invents, their next rollouts are tested too.
    """
    tests_possible_rollouts: bool = True
    """Whether to test the rollouts that manifests may start although they seem unchanged."""
    lists_obstacles: bool = False
    """Whether to find all that stops a stuck workload's pods. A test of a fix needs the first."""
    tests_node_loss: bool = False
    """Whether to test if the written workloads could lose any one node."""
    also_tested_budgets: Collection[str] = ()
    """The "namespace/name" of unchanged disruption budgets whose existing problems count."""
    drains_each_node: bool = True
    """False to drain only one node for a budget, and only if the budget allows no eviction."""
    also_tested_links: AuditScope | None = None
    """The objects whose links count although they are broken without a change; None for none."""
    audit: AuditScope | None = None
    """The objects whose next pods are tested although nothing changes; None for a change."""


class ChangeResult(Record, dict=True):
    """The facts about a simulated change. Facts that do not apply to the change are empty."""

    options: AssessmentOptions
    detect: Detector
    """The function that runs all detectors."""
    runs: Sequence[Simulated]
    """The simulations of the change, one for each order of events."""
    effects: tuple[Effect, ...]
    """The Ready pods of each workload that the change touches, as ranges over all runs."""
    rollouts: Sequence[RolloutAnalysis] = ()
    """The analysis of each rollout, the one with the worst outcome first."""
    drain: DrainAnalysis | None = None
    order_search: Search = Search(1, complete=False, bound=1)
    """How many of the possible orders of events were simulated."""
    is_one_of_many: bool = False
    """Whether orders of events that were not simulated may affect other pods."""
    untried_order_may_fail: bool = False
    """Whether workloads compete for room, and the search for a failing order reached a limit."""
    depends_on_times: bool = False
    """Whether a risk shows only if pods start more slowly and stop sooner than assumed."""
    commands: Sequence[CommandResult] = ()
    """The results of a script's commands, in the worst run."""
    script_flow_text: str = ""
    """Sentences on what bash does after a command has failed."""
    targets: Sequence[Target] = ()
    """The workloads that the change writes, each compared with its earlier version.

    For changes other than manifests, it is only filled in if the result `looks_ahead`.
    """
    unfinished_workloads: Sequence[Owner] = ()
    """The written Jobs and single pods that fail, or do not start."""
    may_roll_out: Sequence[Object] = ()
    """The workloads that get no new pods, unless a field changes that the input lacks."""

    # The following fields are about writes that the runs do not carry out step by step, such as
    # those of manifests, or a script's CronJobs.
    pods_outside_runs: Sequence[NewPods] = ()
    """The part of `new_pods` that is placed at once, rolled out alone, or not simulated."""
    resource_changes: Sequence[ResourceChange] = ()
    """The written custom resources of operators."""
    unknown_field_clauses: Sequence[tuple[ObjectName, str]] = ()
    """The custom resources that have or lose fields unknown to kschedx, each with a clause."""
    kueue: KueueJobs | None = None
    """Kueue's decisions about the written workloads; None if it is not involved."""
    volcano_jobs: Sequence[VolcanoJobOutcome] = ()
    """Volcano's decision about each new Volcano job."""
    refusals: Sequence[Obstacle] = ()
    """The writes that are refused, each with the reason. A command has its own."""
    write_doubts: Sequence[Doubt] = ()
    """The writes that may be refused, or whose effect is not simulated. A command has its own."""
    rolled_out: Callable[[], World] | None = None
    """A function that simulates the `rollouts_to_come`, and returns the cluster after them."""
    issues_of_parts: Sequence[Issue] = ()
    """The risks and doubts of the parts that are simulated on their own, such as hooks."""
    rolled_out_later: Collection[Owner] = ()
    """The operators' workloads whose rollouts are simulated after the script, and not in it."""
    notes: Sequence[str] = ()
    without_room_anyway: Collection[ObjectName] = ()
    """The written CronJobs whose next run has no room, which is not the fault of the change."""
    without_pods: Collection[ObjectName] = ()
    """The written custom resources that ask for no pod, such as a Workflow that only pauses."""
    knows_earlier_state: bool = True
    """False if `check` has neither a cluster nor a base, so that every object seems new."""
    has_unread_input: bool = False
    """Whether a chart, a kustomization or another part of the manifests was not rendered."""
    unread_configs: tuple[Assumption, ...] = ()
    """The ConfigMaps and Secrets of the new pods about which the live cluster would not tell."""

    @cached_property
    def worst_run(self) -> Simulated:
        """The first run that does not succeed, or else the first run."""
        return next((run for run in self.runs if not run.succeeds), self.runs[0])

    @property
    def worst_rollout(self) -> RolloutAnalysis:
        """The rollout with the worst outcome. Use this only if the change has a rollout."""
        return self.rollouts[0]

    @property
    def described_rollout(self) -> RolloutRun:
        """The worst run of `worst_rollout`, including its rollback if the options ask for that."""
        return (
            self.worst_rollout.run_with_undo
            if self.options.simulates_rollback
            else self.worst_rollout.shown_run_report
        )

    @property
    def world(self) -> World:
        """The cluster as the worst run leaves it."""
        return self.worst_run.world

    @property
    def placement_result(self) -> Result:
        """The simulation that shows on which nodes the new pods are placed."""
        return (self.new_pods[0].run if self.new_pods else self.worst_run).result

    def derived[T](self, build: Callable[[ChangeResult], T]) -> T:
        """Return `build(self)`, computed only once, for what several readers of a result need."""
        if build not in self._derived:
            self._derived[build] = build(self)
        return cast("T", self._derived[build])

    @cached_property
    def _derived(self) -> dict[object, object]:
        return {}

    @cached_property
    def new_pods(self) -> Sequence[NewPods]:
        """The pods of each written workload, with what stops them and how they are simulated."""
        outside = {pods.name for pods in self.pods_outside_runs}
        targets = [target for target in self.targets if target.shown_name not in outside]
        return [*self.pods_outside_runs, *self._pods_in_runs(targets)]

    def _pods_in_runs(self, targets: Sequence[Target]) -> list[NewPods]:
        """Return the facts for these workloads, and for the bare pods that do not start."""
        if not (targets or self.unfinished_workloads):
            return []
        world = self.world
        rollouts = {rollout.worst_run.owner: rollout for rollout in self.rollouts}
        changed = (target for target in targets if not target.keeps_its_pods)
        obstacles = start_obstacles(changed, world, before_pods_start=False)
        waiting = [
            owner
            for owner in self.unfinished_workloads
            if not (why_undecided(world, owner) or why_workload_failed(world, owner))
        ]
        keys = (f"{owner.namespace}/{owner.name}" for owner in waiting if owner.kind == BARE_POD)
        bare_pods = (
            Target.of(live.pod, self.before.find(Pod, live.key))
            for live in world.store.pods.with_keys(list(keys))
        )
        return [
            NewPods(
                target,
                Course.IN_RUNS,
                self.worst_run,
                self.before,
                rollouts.get(target.owner),
                template_obstacles=obstacles.get(target.shown_name, ()),
                is_unfinished=target.owner in waiting and target.rollable is None,
            )
            for target in (*targets, *bare_pods)
        ]

    @cached_property
    def placed_pods(self) -> Sequence[NewPods]:
        """The new pods that are created at once, and not in a rollout."""
        return [pods for pods in self.new_pods if pods.course is Course.PLACED]

    @cached_property
    def rollouts_to_come(self) -> Mapping[ObjectName, bool]:
        """The workloads whose rollouts are not in the runs, and whether each is proved to end."""
        changed = (pods for pods in self.pods_outside_runs if pods.target.difference == CHANGED)
        return {pods.name: pods.course is Course.PROVED for pods in changed}

    @property
    def control_plane(self) -> ControlPlane:
        return self.worst_run.scenario.control_plane

    @property
    def before(self) -> Snapshot:
        """The cluster before all of the change."""
        return self.options.before or self.worst_run.scenario.snapshot

    @cached_property
    def writes(self) -> Sequence[Write]:
        """All writes and deletions, even those of objects that the simulation does not hold."""
        script_writes = (write for command in self.commands for write in command.end.writes)
        return [*self.options.writes, *script_writes]

    @property
    def untracked_deletions(self) -> Sequence[Write]:
        """A script's deletions that `writes` lacks, such as those of ConfigMaps."""
        requests = (command.end.request for command in self.commands)
        return [write for request in requests for write in request.untracked_deletions]

    def line_of(self, write: Write) -> int:
        """Return the line of the command that makes a write; 0 if no single line does."""
        for command in self.commands:
            writes = *command.end.writes, *command.end.request.untracked_deletions
            if any(other is write for other in writes):
                return command.line
        return 0

    def succeeds_in_another_order(self, command: CommandResult) -> bool:
        """Return whether a command that fails in the worst run succeeds in another."""
        for run in filter(None, map(as_script_run, self.runs)):
            ends = [end for end in run.command_ends if end.command == command.end.command]
            if ends and not any(end.fails for end in ends):
                return True
        return False

    @property
    def has_command_after_stuck_drain(self) -> bool:
        """Whether the script has a drain that gets stuck, and that is not its last command."""
        return any(
            command.end.whole_command is not command.simulated_script.commands[-1]
            for command in self.commands
            if command.end.is_stuck_drain
        )

    @property
    def line_of_stuck_drain(self) -> int:
        """The line of the script's first drain that gets stuck; 0 if there is none."""
        return next((command.line for command in self.commands if command.end.is_stuck_drain), 0)

    @cached_property
    def reaches_other_pods(self) -> bool:
        """Whether the runs follow a command, the pods of a workload, or a change of a node.

        Only then can what they leave open about an unwritten workload hide a risk of the change.
        """
        world = self.world
        if self.commands or self.drain or world.failed_nodes or world.target_workloads:
            return True
        outside = {pods.target.owner for pods in self.pods_outside_runs}
        touched = {each.owner for each in self.targets} | {each.owner for each in self.effects}
        if touched - outside:
            return True
        nodes = world.snapshot.all(Node)
        old_nodes = world.initial.snapshot.all(Node)
        return any(nodes.get(name) is not old for name, old in old_nodes.items())

    @cached_property
    def doubted_starts(self) -> Sequence[tuple[ObjectName, StartObstacle]]:
        """The workloads whose pods start in the simulation, but may not in the real cluster."""
        # The detector `unchecked_pods` has those of the pods outside the runs.
        if not self.reaches_other_pods:
            return ()
        outside = {pods.target.owner for pods in self.pods_outside_runs}
        doubts = self.world.starts.doubts.items()
        return [(ObjectName(*owner), doubt) for owner, doubt in doubts if owner not in outside]

    @cached_property
    def drain_summary(self) -> DrainSummary:
        assert self.drain is not None
        return self.drain.summary(self.effects)

    @cached_property
    def summaries(self) -> dict[Owner | str, Summary]:
        """The summary of each rollout by its workload, and that of the drain under `DRAIN`."""
        summaries: dict[Owner | str, Summary] = {DRAIN: self.drain_summary} if self.drain else {}
        for rollout in self.rollouts:
            with_undo = self.options.simulates_rollback and rollout is self.rollouts[0]
            summaries[rollout.worst_run.owner] = rollout.summary(self.effects, with_undo=with_undo)
        return summaries

    @property
    def looks_ahead(self) -> bool:
        """Whether to test what follows the change, such as the next restart of each pod.

        That is not done after a failure of nodes or of the control plane, or if the simulation
        never comes to rest.
        """
        has_failed = self.world.failed_nodes or self.world.stopped_because
        return self.options.looks_ahead and self.world.settled and not has_failed

    @cached_property
    def restarts(self) -> NextRestarts | None:
        """The test of whether running pods could be replaced; None unless `looks_ahead`."""
        if not self.looks_ahead:
            return None
        # Leave out the workloads that get new pods, because the start of those is tested anyway.
        with_new_pods = set(self.on_delete_replacements.owners)
        outside = (pods.target for pods in self.pods_outside_runs)
        with_new_pods.update(target.owner for target in outside if target.difference != SAME)
        surging = {t.owner for t in self.targets if t.rollable and t.rollable.needs_spare_capacity}
        return NextRestarts(
            self.world, self.control_plane, self.before, with_new_pods, self.options.audit, surging
        )

    @cached_property
    def on_delete_replacements(self) -> OnDeleteReplacements:
        """The test of the pods that get a new template only when somebody deletes them."""
        # A rollout that is simulated alone includes these deletions.
        in_runs = [pods.target for pods in self.new_pods if pods.course is Course.IN_RUNS]
        return OnDeleteReplacements(self.worst_run, in_runs if self.looks_ahead else ())

    @cached_property
    def next_cron_job_runs(self) -> NextRuns | None:
        """The test of the next runs of CronJobs; None unless `looks_ahead`."""
        if not self.looks_ahead:
            return None
        return NextRuns(
            self.world,
            self.control_plane,
            self.before,
            self.targets,
            self.writes,
            self.rolled_out,
            audit=self.options.audit,
        )

    @cached_property
    def stopped_workloads(self) -> Collection[ObjectName]:
        """The stored workloads that certainly lack some of their pods, apart from rollouts."""
        names = {pods.name for pods in self.new_pods if pods.is_stopped}
        names.update(job.name for job in self.volcano_jobs if job.waits)
        if kueue := self.kueue:
            names.update(origin.object for origin in (*kueue.without_nodes, *kueue.never_admitted))
        return names

    @cached_property
    def workloads_lacking_pods(self) -> Collection[ObjectName]:
        """The workloads that do not get their pods, now or after a restart."""
        unfinished = (
            owner for owner, run in rollouts_in(self.worst_run).items() if not run.complete
        )
        failing_restarts = self.restarts.newly_failing if self.restarts else ()
        owners = (*unfinished, *failing_restarts, *self.on_delete_replacements.newly_failing)
        names = {ObjectName(*owner) for owner in owners}
        for pods in self.new_pods:
            if any(obstacle.is_certain for obstacle in pods.new_template_obstacles):
                names.add(pods.name)
        names.update(self.stopped_workloads)
        names.update(pods.name for pods in self.new_pods if pods.is_refused)
        for issue in self.issues_of_parts:
            topic = issue.topic
            if issue.origin and (topic.prevents_scheduling or topic.prevents_container_start):
                names.add(issue.origin.object)
        return names

    @property
    def is_ok_but_for_doubts(self) -> bool:
        """Whether only doubts keep the change from being OK: in the simulation, it completes."""
        completes = self.worst_run.succeeds and not any(
            effect.ends_with_fewer_pods and not effect.gives_way for effect in self.effects
        )
        return completes and self.assessment.verdict is Verdict.NOT_CHECKED

    def worst_run_for(self, risk: Risk) -> Simulated:
        """Return the run in which the workload of a risk fares worst."""
        if (effect := risk.effect) is None:
            return self.worst_run

        def ready_pods(run: Simulated) -> tuple[int, int]:
            effect_in_run = run.result.effect_reader.effect_on(effect.owner)
            return effect_in_run.after.min, effect_in_run.lowest.min

        return min((self.worst_run, *self.runs), key=ready_pods)

    @cached_property
    def issues(self) -> Sequence[Issue]:
        """The risks and doubts. A risk is there once for each written object that causes it."""
        return list(self.detect(self))

    def risks_of(self, part: Owner | str) -> list[Risk]:
        """Return the risks of one part of the change: a rollout, by its workload, or `DRAIN`."""
        return [
            issue for issue in self.issues if isinstance(issue, Risk) and issue.change_part == part
        ]

    @cached_property
    def assessment(self) -> Assessment:
        """The verdict, with the risks, the doubts and what the answer assumes."""
        old = self.world.initial.store.workloads
        new = self.world.store.workloads
        rolled_out = [
            (old.get(owner), new[owner]) for owner in rollouts_in(self.worst_run) if owner in new
        ]
        assessment = Assessment.of_issues(self.issues)
        if not (self.writes or rolled_out):
            return replace(assessment, assumptions=self.unread_configs)
        assumptions = assumptions_of(self.writes, rolled_out, self.before)
        return replace(
            assessment,
            assumptions=(*assumptions, *self.unread_configs),
            writes=evidence_for(self.writes),
        )


Detector = Callable[[ChangeResult], Iterable[Issue]]
"""A function that finds risks and doubts in the result of a change."""
