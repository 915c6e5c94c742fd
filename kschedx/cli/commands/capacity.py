"""`kschedx capacity`, which shows how much room a cluster has, and where.

This module has the options and writes the output. `kschedx.answers.capacity.capacity` computes the
report.
"""

import sys
from typing import Annotated

import typer

from kschedx.cli.arguments.completion import (
    complete_grouping,
    complete_namespace,
    complete_priority_class,
)
from kschedx.cli.arguments.options import (
    Details,
    Display,
    PageFormat,
    PageOutput,
    Sources,
    namespace_option,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.answers.capacity.capacity import CapacityQuestion
lazy from kschedx.answers.capacity.capacity import capacity as build_report
lazy from kschedx.output.render.text.capacity import render_capacity


@with_option_groups
def capacity(
    *,
    by: Annotated[
        str,
        typer.Option(
            "--by",
            metavar="WHAT",
            help="Group by pool, zone, node, namespace or the key of a node label.",
            autocompletion=complete_grouping,
        ),
    ] = "pool",
    selector: Annotated[
        str,
        typer.Option(
            "--selector", "-l", metavar="LABELS", help="Use only nodes with these labels."
        ),
    ] = "",
    priority_class: Annotated[
        str,
        typer.Option(
            "--priority-class",
            metavar="NAME",
            help="The class that preempts. Default: the highest of your own that pods outside "
            "kube-system have.",
            autocompletion=complete_priority_class,
        ),
    ] = "",
    sources: Sources,
    namespace: Annotated[
        str | None,
        namespace_option(
            help="Show the requests and quotas of this namespace.",
            autocompletion=complete_namespace,
        ),
    ] = None,
    output: PageOutput = PageFormat.TEXT,
    details: Details = False,
    display: Display,
) -> int:
    """Show how much room the nodes have, and the largest pod that fits.

    Sums up requests as the scheduler counts them. The largest pod has the most cpu that is free on
    one node, and the memory that is free on the same node. Nodes that are cordoned or not Ready
    have no room.

    Examples:
      kschedx capacity
      kschedx capacity --by node -l pool=general
      kschedx capacity -n shop
      kschedx capacity -o html > capacity.html
      kschedx capacity -f example:capacity
    """
    needs = Needs(
        RequiredInput.PODS,
        namespace=namespace,
        head_start=True,
        replica_sets=ReplicaSetsToRead.ASKED,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs)
    question = CapacityQuestion(
        by=by,
        selector=selector,
        namespace=namespace,
        priority_class=priority_class,
        draws_nodes=output is PageFormat.HTML,
    )
    with progress_bar(sys.stderr, "adding up", quiet=display.quiet):
        report = build_report(snapshot, question, setup)
    write_report(
        report,
        render_capacity,
        output,
        display,
        details=details,
        snapshot=snapshot,
        source=setup.source,
        what_if=what_if_of(snapshot),
    )
    return 0
