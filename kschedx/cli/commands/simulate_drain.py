"""`kschedx simulate-drain`, which checks whether `kubectl drain` would finish.

The command takes the options of `kubectl drain`, so that a user can paste them. This module turns
them into a `DrainPlan` and writes the output, and `kschedx.answers.nodes.drain` runs the
simulation. The functions below the command also serve other commands that take nodes.
"""

import functools
import math
from collections.abc import Sequence
from typing import Annotated

import typer

from kschedx.base.errors import UsageError
from kschedx.cli.arguments.completion import complete_node
from kschedx.cli.arguments.options import (
    Accept,
    AutoscalerOptions,
    Details,
    Display,
    FailOnOutcome,
    FixNumber,
    PageFormat,
    PageOutput,
    Sources,
    UnusedNamespace,
    parse_duration_option,
    with_option_groups,
)
from kschedx.cli.printing.simulation_output import (
    NoFixes,
    SimulationOutput,
    StartSeconds,
    StopSeconds,
    parse_strictness,
    parse_timing,
)
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import read_cluster_and_setup
lazy from kschedx.answers.nodes.drain import DrainPlan, selected_nodes
lazy from kschedx.answers.nodes.drain import simulate_drain as simulate
lazy from kschedx.answers.nodes.each_node import CaseRunner
lazy from kschedx.answers.question.setup import Setup
lazy from kschedx.answers.question.targets import find_node
lazy from kschedx.base.record import replace
lazy from kschedx.changes.scenarios.drain.kubectl import DrainOptions
lazy from kschedx.cli.processes import map_in_processes
lazy from kschedx.model.api.selectors import EVERYTHING, parse_selector_text
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.output.reports.cards.drain import drain_card
lazy from kschedx.output.reports.cards.what_if import what_if_card

_drain_option = functools.partial(typer.Option, rich_help_panel="Options of kubectl drain")


@with_option_groups
def simulate_drain(
    nodes: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="NODE",
            help="The nodes to drain, one after the other.",
            autocompletion=complete_node,
            show_default=False,
        ),
    ] = None,
    *,
    selector: Annotated[
        str | None,
        _drain_option(
            "--selector", "-l", metavar="SELECTOR", help="Drain the nodes with these labels."
        ),
    ] = None,
    ignore_daemonsets: Annotated[
        bool, _drain_option("--ignore-daemonsets", help="Leave pods of DaemonSets where they are.")
    ] = False,
    delete_emptydir_data: Annotated[
        bool,
        _drain_option(
            "--delete-emptydir-data", help="Evict pods with emptyDir volumes, which are then lost."
        ),
    ] = False,
    force: Annotated[
        bool, _drain_option("--force", help="Evict pods that no controller would recreate.")
    ] = False,
    disable_eviction: Annotated[
        bool,
        _drain_option(
            "--disable-eviction", help="Delete pods, which ignores PodDisruptionBudgets."
        ),
    ] = False,
    grace_period: Annotated[
        int,
        _drain_option(
            "--grace-period",
            metavar="SECONDS",
            help="How long pods have to stop. If negative, each pod's own period.",
        ),
    ] = -1,
    timeout: Annotated[
        str,
        _drain_option(
            "--timeout",
            metavar="DURATION",
            help="When to give up on a node, such as 5m. 0 means never.",
        ),
    ] = "0",
    pod_selector: Annotated[
        str | None,
        _drain_option(
            "--pod-selector", metavar="SELECTOR", help="Evict only the pods with these labels."
        ),
    ] = None,
    skip_wait_for_delete_timeout: Annotated[
        int,
        _drain_option(
            "--skip-wait-for-delete-timeout",
            metavar="SECONDS",
            help="Do not wait for a deleted pod that is overdue by more than this. 0 means wait.",
        ),
    ] = 0,
    each: Annotated[
        bool,
        typer.Option(
            "--each", help="Drain each node on its own, and list what blocks and what goes down."
        ),
    ] = False,
    # These two options are accepted and ignored, so that a kubectl command can be pasted.
    _dry_run: Annotated[str, typer.Option("--dry-run", hidden=True)] = "none",
    _chunk_size: Annotated[int, typer.Option("--chunk-size", hidden=True)] = 500,
    stop_seconds: StopSeconds = None,
    start_seconds: StartSeconds = 10,
    no_fixes: NoFixes = False,
    fix: FixNumber = None,
    sources: Sources,
    autoscaler: AutoscalerOptions,
    namespace: UnusedNamespace = None,
    output: PageOutput = PageFormat.TEXT,
    fail_on: FailOnOutcome = None,
    accept: Accept = None,
    details: Details = False,
    display: Display,
) -> int:
    """Check whether kubectl drain would finish.

    Simulates the evictions, disruption budgets, controllers and scheduler step by step, and shows
    how many Ready pods each workload keeps. Takes the options of kubectl drain. Exits with
    code 1 if a node cannot be drained.

    Examples:
      kschedx simulate-drain n1 --ignore-daemonsets --delete-emptydir-data
      kschedx simulate-drain -l pool=workers --timeout=10m -f cluster.json
      kschedx simulate-drain --each --ignore-daemonsets
    """
    require_node_selection(nodes, selector, "simulate-drain", each=each, fix=fix)
    report_output = SimulationOutput(
        output, details, fix, parse_strictness(fail_on, accept), display
    )
    report_output.validate(no_fixes=no_fixes)
    timeout_seconds = parse_duration_option(timeout) or 0
    timing = parse_timing(stop_seconds, start_seconds)
    needs = Needs(
        namespace=namespace,
        expendable_classes=report_output.strictness.expendable_classes,
        replica_sets=ReplicaSetsToRead.IN_USE,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs, autoscaler)
    plan = DrainPlan(
        DrainOptions(
            ignore_daemonsets=ignore_daemonsets,
            delete_emptydir_data=delete_emptydir_data,
            force=force,
            disable_eviction=disable_eviction,
            grace_period_seconds=grace_period if grace_period >= 0 else None,
            timeout_seconds=math.ceil(timeout_seconds),
            pod_selector=EVERYTHING if pod_selector is None else parse_selector_text(pod_selector),
            skip_wait_seconds=max(skip_wait_for_delete_timeout, 0),
        ),
        timing=timing,
        with_fixes=not no_fixes,
        selector=parse_selector_text(selector) if selector and not each else None,
    )
    # simulate-failure takes `--each node`, so users may type that here too. Unless a node is really
    # called "node", the word then means all nodes.
    if each and nodes == ["node"] and "node" not in resolve_node_names(snapshot, None, None):
        nodes = None
    node_names = resolve_node_names(snapshot, nodes, selector)
    if not each:
        return run_drain(snapshot, node_names, setup, plan, sources, output=report_output)
    writer = report_output.make_writer(snapshot, sources, setup.source)
    with writer.show_progress("simulating") as on_progress:
        on_settled = writer.make_settled_callback(what_if_card, fix)
        cases = CaseRunner(snapshot, setup, node_names, map_in_processes, on_progress, on_settled)
        report = cases.simulate_drains(plan)
    return report_output.write(report, sources, writer)


def require_node_selection(
    nodes: Sequence[str] | None, selector: str | None, command: str, *, each: bool, fix: int | None
) -> None:
    """Raise UsageError unless node names, a selector or --each say which nodes are meant.

    Also refuse --fix together with --each. `command` is the subcommand to name in the hint.
    """
    # An empty selector would match every node, so it does not count, not even with --each.
    means_all_nodes = each and selector is None
    if each and fix is not None:
        problem = "--fix needs the nodes of one case, and cannot be used with --each"
    elif not (nodes or selector or means_all_nodes):
        problem = "no node is named"
    elif nodes and selector:
        problem = "use node names or --selector, not both"
    else:
        return
    raise UsageError("options-contradict", problem, hint=f"see kschedx {command} --help")


def resolve_node_names(
    snapshot: Snapshot, nodes: Sequence[str] | None, selector: str | None
) -> tuple[str, ...]:
    """Return the names of the given `nodes`, or else of the nodes that match the `selector`.

    Without either, return all nodes. Raises KschedxError, for example if a node does not exist.
    """
    if not nodes:
        return selected_nodes(snapshot, parse_selector_text(selector or ""))
    bare_names = (node.rpartition("/")[2] for node in nodes)  # kubectl also accepts "node/n1"
    return tuple(dict.fromkeys(find_node(snapshot, name).name for name in bare_names))


def run_drain(
    snapshot: Snapshot,
    nodes: tuple[str, ...],
    setup: Setup,
    plan: DrainPlan,
    sources: Sources,
    *,
    output: SimulationOutput,
) -> int:
    """Simulate a drain with a progress bar, write the report, and return the exit code."""
    writer = output.make_writer(snapshot, sources, setup.source)
    # A terminal gets the first lines of the answer while the search for fixes goes on.
    plan = replace(plan, on_settled=writer.make_settled_callback(drain_card, output.fix))
    with writer.show_progress("simulating") as on_progress:
        report = simulate(snapshot, nodes, setup, plan, on_progress)
    return output.write(report, sources, writer)
