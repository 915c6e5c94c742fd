"""The answer of `simulate-failure`: what happens to the workloads if some nodes fail at once.

For example, a user asks whether the cluster survives the loss of a zone. The nodes are made
unreachable in a simulation, and the report says whether every workload keeps a Ready pod, stays
within its PodDisruptionBudget and gets its other pods back.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.answers.any_change.assessed_with_use import assess_with_pod_metrics
from kschedx.answers.any_change.change_fixes import search_change_fixes
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import describe_assumed_configs
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.question.targets import find_node
from kschedx.answers.rollouts.upgrade import describe_timing
from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, noun_and_names
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import card_rows_with_grace_periods
from kschedx.changes.detection.if_harmless import answer_outlook
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.failure import Failure, SimulatedFailure
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.verdicts.outcomes import failure_outcome
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.node import Node
from kschedx.model.api.selectors import parse_selector_text
from kschedx.model.cluster.clock import Timing, format_roughly, format_rounded
from kschedx.model.cluster.scheduling.placement import ZONE, is_zone_label
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.output.reports.what_if import FailureReport
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.failure import FailNodes
from kschedx.rows.row import Label, Row

_NEGLIGIBLE_SECONDS: Final = 100
"""Up to this uncertainty in the reported times, the answer does not mention it."""
_ASSUMPTIONS: Final = (
    "the node controller has its default settings",
    "a control plane that shows no nodes keeps working",
    "the failed nodes neither come back nor are deleted, and only an autoscaler adds others",
)


class FailurePlan(Record):
    """The options for simulating a failure of nodes."""

    out_of_service: bool = False
    """Whether the failed nodes get the taint `node.kubernetes.io/out-of-service`."""
    timing: Timing = Timing()
    with_fixes: bool = True
    """Whether to search for fixes."""
    is_selected_by_zone: bool = False
    """Whether the user chose the nodes by zone. Even a single node then stands for its zone."""
    on_settled: OnSettled[FailureReport] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""
    all_fixes: bool = True
    """Whether to search for the fixes that only --details and JSON show."""


@with_work_limit
def simulate_failure(
    snapshot: Snapshot, names: Sequence[str], setup: Setup, plan: FailurePlan
) -> FailureReport:
    """Simulate that the named nodes fail at once. Raises KschedxError for an unknown node."""
    nodes = tuple(dict.fromkeys(find_node(snapshot, name).name for name in names))

    def assess_in(cluster: Snapshot) -> ChangeResult:
        return assess(failure_of_nodes(control_plane_of(setup, cluster), cluster, nodes, plan))

    result = assess_with_pod_metrics(assess_in, snapshot, setup)
    run = result.worst_run
    effects = result.effects
    assessment = result.assessment
    assert isinstance(run, SimulatedFailure)
    action = run.scenario.action
    build_report = partial(
        FailureReport,
        scheduler=setup.scheduler.name,
        version_assumed=setup.version_assumed,
        outcome=outcome_of_failure(result),
        assessment=assessment,
        prediction=(
            f"after {_describe_loss(snapshot, action)}, every workload would "
            "keep a Ready pod, and get its others back"
        ),
        cause=assessment.reason,
        rows=card_rows_with_grace_periods(
            result,
            *_note_rows(run, has_order_warning=result.is_one_of_many),
            *setup.doubt_rows(snapshot),
        ),
        outlook=" ".join(filter(None, (*_outlook_sentences(run, action), answer_outlook(result)))),
        effects=effects,
        assumptions=(
            describe_timing(plan.timing),
            *_ASSUMPTIONS,
            *describe_assumed_configs(result, setup),
        ),
        search=result.order_search,
        nodes=nodes,
        out_of_service=plan.out_of_service,
        down=tuple(down.workload for down in run.down_workloads),
        broken_budgets=tuple(sorted(set(run.below_budget.values()))),
    )
    if not plan.with_fixes:
        return build_report()
    plan.on_settled(build_report(), Settled.ROWS)
    fixes = search_change_fixes(result, wants_all=plan.all_fixes)
    return build_report(fixes=fixes.items, rejected_fixes=fixes.rejected)


def failure_of_nodes(
    plane: ControlPlane, snapshot: Snapshot, nodes: Sequence[str], plan: FailurePlan
) -> Failure:
    """Return the scenario in which these nodes fail."""
    # If a whole zone fails, so do the nodes that a fix or an autoscaler would add to it.
    may_lose_zones = plan.is_selected_by_zone or len(nodes) > 1
    zones = _whole_zones(snapshot, nodes) if may_lose_zones else frozenset()
    return Failure(
        plane, snapshot, FailNodes(tuple(nodes), plan.out_of_service, zones), plan.timing
    )


def outcome_of_failure(result: ChangeResult) -> ChangeOutcome:
    """Return whether a failure is survived in all orders of events, in some, or in none."""
    # A run that has not settled was cut off before its end, and shows neither.
    successes = [run.succeeds for run in result.runs if run.world.settled]
    return failure_outcome(result.assessment, successes)


def _whole_zones(snapshot: Snapshot, nodes: Sequence[str]) -> frozenset[str]:
    """Return the zones whose nodes are all among `nodes`."""
    zone_by_node = {name: node.labels.get(ZONE, "") for name, node in snapshot.all(Node).items()}
    affected_zones = {zone_by_node.pop(name) for name in nodes}
    surviving_zones = zone_by_node.values()
    return frozenset(affected_zones - {"", *surviving_zones})


def _describe_loss(snapshot: Snapshot, action: FailNodes) -> str:
    """Return words such as "the loss of zone a" or "the loss of 3 nodes"."""
    nodes = snapshot.all(Node)
    if all(nodes[name].labels.get(ZONE) in action.zones for name in action.node_names):
        return f"the loss of {noun_and_names('zone', sorted(action.zones))}"
    node_count = len(action.node_names)
    lost_nodes = inflect(node_count, action.node_names[0], f"{node_count} nodes")
    return f"the loss of {lost_nodes}"


def _note_rows(run: SimulatedFailure, *, has_order_warning: bool) -> Iterator[Row]:
    """Yield the notes on uncertain times, and on pods that stay on the failed nodes.

    `has_order_warning` says that another row already warns of the order of events.
    """
    # The node controller taints unreachable nodes one after the other, at a limited rate.
    seconds = run.world.taint_queue_seconds
    if seconds > _NEGLIGIBLE_SECONDS:
        yield Row(
            Label.UNSURE,
            f"the nodes are evicted in any order, so times can differ by {format_rounded(seconds)}",
            is_detail=has_order_warning,
        )
    # No kubelet confirms that these pods have stopped, so they keep their names and disks.
    if stuck := run.pods_blocking_replacements:
        pods = inflect(
            len(stuck), f"{name_pods(stuck, run.world)} stays", f"{len(stuck)} pods stay"
        )
        yield Row(
            Label.NOTE, f"{pods} while the machine exists: --out-of-service simulates a repair"
        )


def _outlook_sentences(run: SimulatedFailure, action: FailNodes) -> Iterator[str]:
    """Yield sentences on how many pods are lost, and on when the last replacement is Ready."""
    events = run.result.events_caused_by_change
    lost = sum(event.code == "node-failed" and event.pod.active for event in events)
    nodes = inflect(len(action.node_names), "that node", f"those {len(action.node_names)} nodes")
    yield f"{format_count(lost, 'pod')} {inflect(lost, 'is', 'are')} on {nodes}."
    if seconds := max((event.at_seconds for event in events if event.code == "ready"), default=0):
        assumed = run.world.timing.start_time_caveat
        yield f"The last new pod is Ready after about {format_roughly(seconds)} {assumed}."


def selects_zone(selector: str) -> bool:
    """Return whether a selector asks for nothing but zones."""
    parsed = parse_selector_text(selector)
    keys = *dict(parsed.exact), *(rule.key for rule in parsed.requirements or ())
    return bool(keys) and all(map(is_zone_label, keys))
