"""`kschedx queues`, which shows the share and the usage of the queues of Volcano and Kueue.

This module has the options and writes the output. `kschedx.answers.pending.queues` computes the
report.
"""

import sys

from kschedx.cli.arguments.options import (
    Display,
    Namespace,
    Output,
    OutputFormat,
    Sources,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.cli.sources.required_input import RequiredInput, require_nodes
lazy from kschedx.answers.pending.queues import queues as build_report
lazy from kschedx.model.api.kueue import ClusterQueue
lazy from kschedx.output.render.text.queues import render_queues


@with_option_groups
def queues(
    *,
    sources: Sources,
    namespace: Namespace = None,
    output: Output = OutputFormat.TEXT,
    display: Display,
) -> int:
    """List the queues of Volcano and of Kueue.

    Shows for each Volcano queue its weight, what it deserves, has, asks for and may have at most,
    and how many PodGroups run in it, wait to start (Inqueue) or wait to be admitted (Pending). For
    each ClusterQueue of Kueue it shows the quota, what is used, borrowed and free, and how many
    wait. With -n, it shows only the ClusterQueues that the LocalQueues of that namespace name.

    Examples:
      kschedx queues
      kschedx queues -f cluster.json -o json
      kschedx queues -f example:gang
      kschedx queues -f example:kueue
    """
    # Files may have only Kueue's objects, so whether they need nodes is decided after reading them.
    need = RequiredInput.NOTHING if sources.filenames else RequiredInput.REPLAY
    needs = Needs(need, namespace=namespace, operators=False)
    snapshot, setup = read_cluster_and_setup(sources, display, needs)
    # Volcano's shares depend on the nodes, but Kueue's quotas do not.
    if not snapshot.all(ClusterQueue):
        require_nodes(snapshot, sources)
    with progress_bar(sys.stderr, "replaying", quiet=display.quiet) as on_progress:
        report = build_report(snapshot, setup, on_progress, namespace)
    report = add_cluster_options(report, sources)
    write_report(
        report, render_queues, output, display, source=setup.source, what_if=what_if_of(snapshot)
    )
    return 0
