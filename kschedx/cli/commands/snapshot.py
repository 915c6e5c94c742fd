"""`kschedx snapshot`, which saves a cluster to a file that other commands can read with -f.

This module has the options and writes the file. `kschedx.answers.take_snapshot` builds its content.
"""

import sys
from pathlib import Path
from typing import Annotated

import typer

from kschedx.base.errors import UsageError
from kschedx.cli.arguments.options import (
    Display,
    Output,
    OutputFormat,
    Sources,
    namespace_option,
    with_option_groups,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.needs import EventsToRead, Needs
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.answers.question.failed_reads import require_reads_for_any_question
lazy from kschedx.answers.take_snapshot import take_snapshot
lazy from kschedx.input.files.save import require_replaceable, write_snapshot_file
lazy from kschedx.output.render.text.snapshot import render_snapshot

STDOUT = "-"


@with_option_groups
def snapshot(
    file: Annotated[
        str,
        typer.Argument(
            metavar="FILE",
            help="The file to write. Only an earlier snapshot is replaced. It is compressed if its "
            "name ends in .gz. Use - for standard output.",
        ),
    ],
    *,
    redact: Annotated[
        bool,
        typer.Option(
            "--redact",
            help="Replace names, labels and images with pseudonyms. Every Pending pod is replayed "
            "to prove that no result changes.",
        ),
    ] = False,
    with_messages: Annotated[
        bool,
        typer.Option(
            "--with-messages",
            help="Also save the whole messages of events, workloads and containers, and the "
            "names of changed environment variables. Credentials in known forms are hidden, but a "
            "message can contain anything.",
        ),
    ] = False,
    plain: Annotated[
        bool,
        typer.Option(
            "--plain",
            help="Save pods and nodes as ordinary objects, for kubectl or jq. "
            "By default, a cluster with more than 10,000 pods gets compact tables, "
            "which only kschedx reads.",
        ),
    ] = False,
    sources: Sources,
    namespace: Annotated[
        list[str] | None,
        namespace_option(
            help="The namespace to save if you may not read the whole cluster. Repeat it for "
            "several. Default: that of the context.",
        ),
    ] = None,
    output: Output = OutputFormat.TEXT,
    display: Display,
) -> None:
    """Save everything that affects scheduling to a file.

    All commands read the file with -f. It contains no Secrets or environment variables, no
    ConfigMaps except the settings of Volcano and Kueue and Cluster Autoscaler's status, and only
    the annotations that affect scheduling. If you may not list a kind, the file marks it as unread.

    Examples:
      kschedx snapshot cluster.json
      kschedx snapshot public.json.gz --redact
    """
    if redact and with_messages:
        raise UsageError("options-contradict", "--with-messages cannot be used with --redact")
    if file != STDOUT:
        require_replaceable(Path(file), "snapshot")
    needs = Needs(
        RequiredInput.NOTHING,
        namespace=namespace[0] if namespace else None,
        other_namespaces=namespace or (),
        events=EventsToRead.ALL,
        reactions=False,
    )
    cluster, setup = read_cluster_and_setup(sources, display, needs)
    require_reads_for_any_question(cluster)
    progress_label = "redacting" if redact else "saving"
    with progress_bar(sys.stderr, progress_label, quiet=display.quiet) as on_progress:
        taken = take_snapshot(
            cluster,
            file,
            setup,
            redact=redact,
            plain=plain,
            with_messages=with_messages,
            on_progress=on_progress,
        )
        # For stdout, all chunks are produced first, so that an error leaves no partial output.
        chunks = list(taken.content) if file == STDOUT else []
        size = 0 if file == STDOUT else write_snapshot_file(taken.content, Path(file))
    if file == STDOUT:
        sys.stdout.buffer.writelines(chunks)
        return
    report = taken.build_report(size_bytes=size)
    write_report(report, render_snapshot, output, display, what_if=what_if_of(cluster))
