"""`kschedx queues`, which shows the share and the usage of each queue."""

import sys

from kschedx.cli.live_cluster import add_cluster_options
from kschedx.cli.options import Display, Namespace, Output, OutputFormat, Sources, with_groups
from kschedx.cli.progress import progress_bar
from kschedx.cli.reading import Input, read, require_nodes
from kschedx.cli.writing import write_report


@with_groups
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
    need = Input.NOTHING if sources.filenames else Input.REPLAY
    snapshot, setup = read(sources, display, namespace=namespace, need=need, with_operators=False)
    from kschedx.answers.queues import queues as answer
    from kschedx.model.api.kueue import ClusterQueue
    from kschedx.output.render.text.queues import render_queues

    if not snapshot.all(ClusterQueue):  # Kueue does not look at nodes
        require_nodes(snapshot, sources)
    with progress_bar(sys.stderr, "replaying", quiet=display.quiet) as on_progress:
        report = answer(snapshot, setup, on_progress, namespace)
    report = add_cluster_options(report, sources)
    write_report(report, render_queues, output, display, source=setup.source)
    return 0
