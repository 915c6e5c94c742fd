"""`kschedx score`, which shows which node the scheduler would choose for a pod.

This module has the options and writes the output. `kschedx.answers.pending.score` computes the
report.
"""

import sys
from typing import Annotated

import typer

from kschedx.cli.arguments.options import (
    Display,
    Namespace,
    Output,
    OutputFormat,
    PodTarget,
    Sources,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import read_cluster_and_setup
lazy from kschedx.answers.pending.score import score as build_report
lazy from kschedx.output.render.text.score import render_score


@with_option_groups
def score(
    pod: PodTarget,
    *,
    top: Annotated[
        int, typer.Option("--top", metavar="N", min=1, help="Show only the N best nodes.")
    ] = 10,
    sources: Sources,
    namespace: Namespace = None,
    output: Output = OutputFormat.TEXT,
    display: Display,
) -> int:
    """Rank the nodes that can run a pod.

    Shows the score of each node and the points that each scheduler plugin gives it.

    Examples:
      kschedx score prod/api-7
      kschedx score prod/api-7 --top 3 -f cluster.json
    """
    needs = Needs(
        namespace=namespace, operators=False, target=pod, replica_sets=ReplicaSetsToRead.IN_USE
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs)
    with progress_bar(sys.stderr, "replaying", quiet=display.quiet):
        report = build_report(snapshot, pod, namespace, setup).with_best_nodes(top)
    write_report(
        report, render_score, output, display, source=setup.source, what_if=what_if_of(snapshot)
    )
    return 0
