"""`kschedx simulate-failure`, which checks whether the workloads survive the loss of nodes."""

from typing import Annotated

import typer

from kschedx.cli.completion import complete_node
from kschedx.cli.options import (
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
    with_groups,
)
from kschedx.cli.reading import read
from kschedx.cli.simulate_drain import named_nodes, require_nodes_named
from kschedx.cli.simulation_output import (
    NoFixes,
    SimulationOutput,
    StartSeconds,
    StopSeconds,
    strictness_of,
    timing_of,
)


@with_groups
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
    is_list = each is not None or (not nodes and selector is None)
    require_nodes_named(nodes, selector, "simulate-failure", each=is_list, fix=fix)
    writing = SimulationOutput(output, details, fix, strictness_of(fail_on, accept), display)
    writing.validate(no_fixes=no_fixes)
    timing = timing_of(stop_seconds, start_seconds)
    snapshot, setup = read(sources, display, autoscaler, namespace=namespace)
    from kschedx.answers import failure
    from kschedx.answers.each_node import EachCase
    from kschedx.cli.processes import map_in_processes
    from kschedx.output.reports.cards.what_if import what_if_card

    names = named_nodes(snapshot, nodes, selector)
    writer = writing.writer(snapshot, sources, setup.source)
    on_settled = writer.on_settled(what_if_card, fix)
    plan = failure.FailurePlan(
        out_of_service,
        timing,
        fixes=not no_fixes,
        by_zone=failure.selects_zone(selector or ""),
        on_settled=on_settled,
        all_fixes=writing.shows_all_fixes,
    )
    with writer.progress("simulating") as on_progress:
        report = (
            EachCase(snapshot, setup, names, map_in_processes, on_progress, on_settled).failures(
                each, plan
            )
            if is_list
            else failure.simulate_failure(snapshot, names, setup, plan)
        )
    return writing.write(report, sources, writer)
