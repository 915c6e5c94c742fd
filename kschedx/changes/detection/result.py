"""ChangeResult: what the simulation of any change has shown. The detectors read only this."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import Record, cached_property, field, replace
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection.next_restart import NextRestarts
from kschedx.changes.detection.next_runs import NextRuns
from kschedx.changes.detection.on_delete import OnDeleteReplacements
from kschedx.changes.detection.runs import rollouts_in
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DRAIN, Doubt, Issue, Obstacle, Risk, Verdict
from kschedx.model.api.meta import Object
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.ecosystem.deploy_tools import DeployTool
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.world import World

if TYPE_CHECKING:
    from kschedx.changes.deploy.command_results import CommandResult
    from kschedx.changes.scenarios.drain.analysis import DrainAnalysis
    from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


class AssessmentOptions(Record):
    """How much an assessment simulates."""

    order: str = "both"
    """Which order of events to simulate: the "worst" case, the "best" case or "both"."""
    samples: bool = True
    """Whether to try further orders of events and times, which only widen the effects."""
    new_pods: bool = True
    """Whether to try if a pod that is created during a rollout could block it."""
    undo: bool = True
    """Whether to simulate the rollback of a stuck rollout."""
    looks_ahead: bool = True
    """Whether to test the next restart, rollout and drain."""
    dips: Mapping[Owner, int] = field(default_factory=dict)
    """The replicas that an apply leaves a workload, until its autoscaler raises them again."""
    before: Snapshot | None = None
    """The cluster before the change, if the scenario begins with a part of it applied."""
    writes: Sequence[Write] = ()
    """The writes and deletions of that part."""
    pruned_by: Mapping[ObjectName, DeployTool] = field(default_factory=dict)
    """The tool that deletes each object which the manifests no longer have."""
    autoscaled: Sequence[Target] = ()
    """The workloads of which an apply has worked out what their autoscalers do."""
    explains: int = 3
    """The number of losses whose causes are found. Each takes a replay."""
    as_it_stands: bool = False
    """Whether to report also what is wrong with a written object before the change."""
    suspected: Collection[ObjectName] = ()
    """The workloads whose budgets are tested although nothing changes.

    In an assumed cluster, their next rollouts are tested too.
    """
    tests_possible_rollouts: bool = True
    """Whether manifests that seem unchanged may start a rollout."""
    node_loss: bool = False
    """Whether to test if the written workloads could lose any one node."""


class ChangeResult(Record, dict=True):
    """The facts about a simulated change. Those that a change does not have are empty."""

    options: AssessmentOptions
    detect: Detector
    """The function that runs all detectors."""
    runs: Sequence[Simulated]
    effects: tuple[Effect, ...]
    """The effects over all runs."""
    rollouts: Sequence[RolloutAnalysis] = ()
    drain: DrainAnalysis | None = None
    search: Search = Search(1, complete=False, bound=1)
    is_one_of_many: bool = False
    depends_on_times: bool = False
    """Whether a risk shows only if pods start more slowly and stop sooner than assumed."""
    commands: Sequence[CommandResult] = ()
    flow: str = ""
    """Sentences on what bash does after a command has failed."""
    targets: Sequence[Target] = ()
    """The written workloads, if what follows the change is tested."""
    unfinished: Sequence[Owner] = ()
    """The written Jobs and single pods that fail, or do not start."""
    start_obstacles: Sequence[tuple[ObjectName, StartObstacle]] = ()
    """What keeps the pods of written templates from starting, or may do so."""
    may_roll_out: Sequence[Object] = ()
    """The workloads that get no new pods, unless a field changes that the input lacks."""

    # What the analyses of objects that are written all at once have found.
    refusals: Sequence[Obstacle] = ()
    obstacles: Sequence[Obstacle] = ()
    """What keeps new pods from being created, placed or started."""
    preemptions: Sequence[RiskOrigin] = ()
    """The workloads whose new pods evict others."""
    already_failing: Sequence[RiskOrigin] = ()
    unknowns: Sequence[Doubt] | None = None
    """What is not known about each object. With None, the simulation speaks for all of them."""
    placement: Result | None = None
    """The simulation in which the new pods were placed, if that is not the worst run."""
    rollouts_to_come: Mapping[ObjectName, bool] = field(default_factory=dict)
    """The workloads whose rollouts are not in the runs, and whether each is proved to complete."""
    rolled_out: Callable[[], World] | None = None
    """A function that simulates those rollouts, and returns the cluster after them."""
    of_parts: Sequence[Issue] = ()
    """What the detectors have found in the parts that are simulated apart, such as hooks."""
    notes: Sequence[str] = ()
    without_room_anyway: Collection[ObjectName] = ()
    """The written CronJobs whose next run has no room, which is not the fault of the change."""

    @cached_property
    def worst(self) -> Simulated:
        return next((run for run in self.runs if not run.succeeds), self.runs[0])

    @property
    def world(self) -> World:
        """The cluster as the worst run leaves it."""
        return self.worst.world

    @property
    def placed(self) -> Result:
        return self.placement or self.worst.result

    @property
    def plane(self) -> ControlPlane:
        return self.worst.scenario.control_plane

    @property
    def before(self) -> Snapshot:
        """The cluster before all of the change."""
        return self.options.before or self.worst.scenario.snapshot

    @cached_property
    def writes(self) -> Sequence[Write]:
        """All writes and deletions, also of objects that the simulation does not hold."""
        return [
            *self.options.writes,
            *(write for each in self.commands for write in each.end.writes),
        ]

    def line_of(self, write: Write) -> int:
        """Return the line of the command that makes a write; 0 if no single line does."""
        return next((c.line for c in self.commands if any(w is write for w in c.end.writes)), 0)

    @property
    def line_of_stuck_drain(self) -> int:
        return next((each.line for each in self.commands if each.end.is_stuck_drain), 0)

    @cached_property
    def doubted_starts(self) -> Sequence[tuple[ObjectName, StartObstacle]]:
        """The workloads whose pods start in the simulation, and may not in the cluster."""
        doubts = self.world.starts.doubts if self.unknowns is None else {}
        return [(ObjectName(*owner), obstacle) for owner, obstacle in doubts.items()]

    @cached_property
    def drain_summary(self) -> DrainSummary:
        assert self.drain is not None
        return self.drain.summary(self.effects)

    @cached_property
    def summaries(self) -> dict[Owner | str, Summary]:
        """The summary of each rollout by its workload, and that of the drain under `DRAIN`."""
        found: dict[Owner | str, Summary] = {DRAIN: self.drain_summary} if self.drain else {}
        for each in self.rollouts:
            with_undo = self.options.undo and each is self.rollouts[0]
            found[each.worst.owner] = each.summary(self.effects, with_undo=with_undo)
        return found

    @property
    def looks_ahead(self) -> bool:
        """Whether what follows the change is tested. After a failure of nodes, it is not."""
        has_failed = self.world.failed_nodes or self.world.stopped_because
        return self.options.looks_ahead and self.world.settled and not has_failed

    @cached_property
    def restarts(self) -> NextRestarts | None:
        """The test of the next restarts."""
        # These get other pods, whose start is tested anyway.
        renewed = {t.owner for t in self.targets if t.change != SAME and self.unknowns is not None}
        if not self.looks_ahead:
            return None
        renewed.update(self.replacements.owners)
        return NextRestarts(self.world, self.plane, self.before, renewed)

    @cached_property
    def replacements(self) -> OnDeleteReplacements:
        """The test of the pods that get a new template only when somebody deletes them."""
        # The rollouts of manifests are simulated apart, with those deletions.
        is_simulated_here = self.looks_ahead and self.unknowns is None
        return OnDeleteReplacements(self.worst, self.targets if is_simulated_here else ())

    @cached_property
    def next_runs(self) -> NextRuns | None:
        """The test of the next runs of CronJobs."""
        if not self.looks_ahead:
            return None
        return NextRuns(
            self.world, self.plane, self.before, self.targets, self.writes, self.rolled_out
        )

    @cached_property
    def lacking_pods(self) -> Collection[ObjectName]:
        """The workloads that do not get their pods, now or after a restart."""
        unfinished = (owner for owner, run in rollouts_in(self.worst).items() if not run.complete)
        failing_restarts = self.restarts.failing if self.restarts else ()
        owners = *unfinished, *failing_restarts, *self.replacements.failing
        found = (
            *self.refusals,
            *self.obstacles,
            *((each.topic, each.origin) for each in self.of_parts),
        )
        return {
            *(ObjectName(*owner) for owner in owners),
            *(name for name, obstacle in self.start_obstacles if obstacle.is_certain),
            *(of.object for topic, of in found if of and (topic.stops_pods or topic.stops_starts)),
        }

    @property
    def ends_well(self) -> bool:
        """Whether only doubts keep the change from being OK: in the simulation, it completes."""
        is_whole = self.worst.succeeds and not any(each.is_short for each in self.effects)
        return is_whole and self.assessment.verdict is Verdict.NOT_CHECKED

    def run_with(self, risk: Risk) -> Simulated:
        """Return the run in which the workload of a risk fares worst."""
        if (effect := risk.effect) is None:
            return self.worst

        def ready_pods(run: Simulated) -> tuple[int, int]:
            own = run.result.reader.effect(effect.owner)
            return own.after.min, own.lowest.min

        return min((self.worst, *self.runs), key=ready_pods)

    @cached_property
    def issues(self) -> Sequence[Issue]:
        """The risks and doubts. A risk is there once for each written object that causes it."""
        return list(self.detect(self))

    def risks_of(self, part: Owner | str) -> list[Risk]:
        """Return the risks that the analysis of one rollout or of the drain shows."""
        return [each for each in self.issues if isinstance(each, Risk) and each.part == part]

    @cached_property
    def assessment(self) -> Assessment:
        first = self.world.initial.store.workloads
        last = self.world.store.workloads
        rolled_out = [(first.get(o), last[o]) for o in rollouts_in(self.worst) if o in last]
        found = Assessment.of_issues(self.issues)
        if not (self.writes or rolled_out):
            return found
        from kschedx.changes.detection.assumptions import assumptions_of

        return replace(found, assumptions=assumptions_of(self.writes, rolled_out, self.before))


Detector = Callable[[ChangeResult], Iterable[Issue]]
