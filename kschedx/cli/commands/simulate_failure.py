"""`kschedx simulate-failure`, which checks whether the workloads survive the loss of nodes.

The command has two modes. Given nodes or a selector, it simulates one failure of all those nodes.
With --each or without arguments, it simulates one failure for each node or zone, and lists the
results. This module has the options and writes the output.
"""

from typing import Annotated

import typer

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
    with_option_groups,
)
from kschedx.cli.commands.simulate_drain import require_node_selection, resolve_node_names
from kschedx.cli.printing.simulation_output import (
    NoFixes,
    SimulationOutput,
    StartSeconds,
    StopSeconds,
    parse_strictness,
    parse_timing,
)
from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.reading import read_cluster_and_setup
lazy from kschedx.answers.nodes import failure
lazy from kschedx.answers.nodes.each_node import CaseRunner
lazy from kschedx.cli.processes import map_in_processes
lazy from kschedx.output.reports.cards.what_if import what_if_card
lazy from kschedx.output.reports.what_if import WhatIfReport


@with_option_groups
def simulate_failure(
    nodes: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="NODE",
            help="The nodes that fail, all at once. Default: each node and each zone in turn.",
            autocompletion=complete_node,
            show_default=False,
        ),
    ] = None,
    *,
    selector: Annotated[
        str | None,
        typer.Option(
            "--selector", "-l", metavar="SELECTOR", help="The nodes with these labels fail."
        ),
    ] = None,
    each: Annotated[
        str | None,
        typer.Option(
            "--each",
            metavar="LABEL|node",
            help="Fail one value of this label at a time, or one node, and list what is fragile.",
        ),
    ] = None,
    out_of_service: Annotated[
        bool,
        typer.Option(
            "--out-of-service",
            help="Somebody sets the taint out-of-service at once. That removes the pods of the "
            "nodes, and frees their disks.",
        ),
    ] = False,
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
    """Check whether workloads survive the loss of nodes.

    Without arguments, lists the workloads that one node or one zone can take down. Pods of a failed
    node are evicted when their tolerations end, and those of a StatefulSet or with a disk stay
    stuck. Exits with code 1 if a workload ends with no Ready pod, or below its disruption budget.

    Examples:
      kschedx simulate-failure
      kschedx simulate-failure worker-3 --out-of-service
      kschedx simulate-failure -l topology.kubernetes.io/zone=b
    """
    simulates_each = each is not None or (not nodes and selector is None)
    require_node_selection(nodes, selector, "simulate-failure", each=simulates_each, fix=fix)
    report_output = SimulationOutput(
        output, details, fix, parse_strictness(fail_on, accept, is_failure=True), display
    )
    report_output.validate(no_fixes=no_fixes)
    timing = parse_timing(stop_seconds, start_seconds)
    needs = Needs(
        namespace=namespace, expendable_classes=report_output.strictness.expendable_classes
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs, autoscaler)
    node_names = resolve_node_names(snapshot, nodes, selector)
    writer = report_output.make_writer(snapshot, sources, setup.source)
    # A terminal gets the first lines of the answer while the search for fixes goes on.
    on_settled = writer.make_settled_callback(what_if_card, fix)
    plan = failure.FailurePlan(
        out_of_service,
        timing,
        with_fixes=not no_fixes,
        is_selected_by_zone=failure.selects_zone(selector or ""),
        on_settled=on_settled,
        all_fixes=report_output.shows_all_fixes,
    )
    report: WhatIfReport
    with writer.show_progress("simulating") as on_progress:
        if simulates_each:
            cases = CaseRunner(
                snapshot, setup, node_names, map_in_processes, on_progress, on_settled
            )
            report = cases.simulate_failures(each, plan)
        else:
            report = failure.simulate_failure(snapshot, node_names, setup, plan)
    return report_output.write(report, sources, writer)
