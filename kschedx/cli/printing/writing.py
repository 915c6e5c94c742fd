"""Writes a command's report to standard output, in the format that `-o` selects.

Each renderer is imported only if its format is selected, to keep the start fast. Text and HTML go
through `printable_report`, which makes control characters visible, because anyone who can create
objects in the cluster can put them into names and messages.
"""

import os
import shutil
import sys
from typing import Any
lazy from collections.abc import Callable

from kschedx.cli.arguments.command_line import repeatable_arguments, source_options
from kschedx.cli.arguments.options import Display, OutputFormat, PageFormat
from kschedx.cli.printing.progress import progress_bar
lazy from kschedx.base.record import replace
lazy from kschedx.model.api.node import Node
lazy from kschedx.model.cluster.wording.names import short_node_names
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.output.render.html.report import render_html
lazy from kschedx.output.render.json import render_json
lazy from kschedx.output.render.text.fixes import render_fix
lazy from kschedx.output.render.text.page import PIPE_WIDTH, Style
lazy from kschedx.output.render.yaml import render_kustomization, render_yaml
lazy from kschedx.output.reports.assumed_cluster import AssumedCluster
lazy from kschedx.output.reports.printable import printable_report


def write_report[Report](
    report: Report,
    as_text: Callable[[Report, Style], str],
    output: OutputFormat | PageFormat,
    display: Display,
    *,
    details: bool = False,
    snapshot: Snapshot | None = None,
    source: str = "",
    target: str = "",
    what_if: AssumedCluster | None = None,
) -> None:
    """Write the report to standard output in the format `output`, and write nothing else.

    `as_text` renders the report if the format is text. With a `snapshot`, the text names its nodes
    without their DNS suffix. `source` names the input for the footer, such as "context prod".
    `target` is the command-line argument that the user has asked about, such as "deploy/web".
    `what_if` has the changes of the cluster that the report assumes, for JSON and YAML.
    """
    with progress_bar(sys.stderr, "writing the answer", quiet=display.quiet):
        if output == OutputFormat.JSON:
            text = render_json(report, what_if)
        elif output == OutputFormat.YAML:
            text = render_yaml(report, what_if)
        elif output is PageFormat.HTML:
            text = render_html(printable_report(report), source)
        else:
            style = replace(
                style_of_stdout(display, snapshot, details=details), source=source, target=target
            )
            text = as_text(printable_report(report), style)
    sys.stdout.write(text)


def what_if_of(snapshot: Snapshot | None) -> AssumedCluster | None:
    """Return what --with, --without and --add-nodes have changed; None if they were not used."""
    if snapshot is None or not snapshot.has_what_if_changes:
        return None
    return AssumedCluster.of(snapshot)


def write_fix(report: Any, number: int, output: PageFormat) -> None:
    """Write the fix with this `number`, for --fix.

    Text output is a shell script, and any other format gives kustomize patches in YAML. Raises
    KschedxError if the report has no such fix.
    """
    if output is PageFormat.TEXT:
        sys.stdout.write(render_fix(printable_report(report).fix(number), source_options()))
    else:
        sys.stdout.write(render_kustomization(report.fix(number)))


def style_of_stdout(display: Display, snapshot: Snapshot | None, *, details: bool) -> Style:
    """Return the width, colours and characters that stdout supports.

    If stdout is not a terminal, a fixed default width is used.
    """
    is_terminal = sys.stdout.isatty()
    no_color = display.no_color or os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb"
    return Style(
        width=shutil.get_terminal_size((PIPE_WIDTH, 0)).columns if is_terminal else PIPE_WIDTH,
        colour=is_terminal and not no_color,
        ascii_only=not _stdout_can_encode("·…→█▒░"),
        details=details,
        arguments=repeatable_arguments(),
        source_options=source_options(),
        short_names={} if snapshot is None else short_node_names(snapshot.all(Node)),
    )


def _stdout_can_encode(text: str) -> bool:
    try:
        text.encode(sys.stdout.encoding or "ascii")
    except LookupError, UnicodeEncodeError:
        return False
    return True
