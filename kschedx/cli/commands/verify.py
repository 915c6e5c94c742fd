"""`kschedx verify`, which checks kschedx's model of the scheduler against the real one.

To "replay" a pod is to compute what the scheduler would decide for it. This command tells a user
whether such results can be trusted for their cluster. `kschedx.answers.pending.verify` computes the
report.
"""

import sys

from kschedx.base.errors import EXIT_FINDING
from kschedx.cli.arguments.options import (
    AllNamespaces,
    Display,
    Namespace,
    Output,
    OutputFormat,
    Sources,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.cli.sources.required_input import RequiredInput, require_nodes
lazy from kschedx.answers.pending.verify import verify as build_report
lazy from kschedx.output.render.text.verify import render_verify


@with_option_groups
def verify(
    *,
    sources: Sources,
    namespace: Namespace = None,
    all_namespaces: AllNamespaces = False,
    output: Output = OutputFormat.TEXT,
    display: Display,
) -> int:
    """Compare the replay with the cluster's own scheduler.

    Replays every Pending pod and compares the result with the message that the scheduler recorded.
    Also checks whether running pods would get the same node again. Exits with code 1 if a message
    differs.

    Examples:
      kschedx verify
      kschedx verify -n prod -f cluster.json
    """
    namespace = None if all_namespaces else namespace
    needs = Needs(RequiredInput.PODS, namespace=namespace, replica_sets=ReplicaSetsToRead.ASKED)
    snapshot, setup = read_cluster_and_setup(sources, display, needs)
    # Files without nodes are accepted, but a denied permission to list nodes is an error.
    if snapshot.coverage.is_unreadable("Node"):
        require_nodes(snapshot, sources)
    with progress_bar(sys.stderr, "verifying", quiet=display.quiet) as on_progress:
        report = build_report(snapshot, setup, namespace=namespace, on_progress=on_progress)
    write_report(
        report, render_verify, output, display, source=setup.source, what_if=what_if_of(snapshot)
    )
    return EXIT_FINDING if report.finding else 0
