"""Renders one fix as a shell script, which is the output of the option `--fix N`.

The script begins with comments that say what the fix does, and with its "rows": labelled facts such
as "Result" and "Harm". Any read-only commands that confirm the cause follow, and then the commands
that make the change.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import with_source_options
from kschedx.output.render.text.page import PIPE_WIDTH, wrap
from kschedx.rows.row import Label

_COMMENT_WIDTH: Final = PIPE_WIDTH - len("# ")
"""The width of the text in a comment line."""


def render_fix(fix: Fix, options: Sequence[str] = ()) -> str:
    """Render one fix as a shell script, with its action and its rows as comments.

    `options` say which cluster or snapshot was read. Any kschedx command in the script gets them.
    """
    comments = [*wrap(fix.action, _COMMENT_WIDTH), *_row_lines(fix)]
    if fix.delivery.diffs and not fix.commands:
        comments.append("This fix has no command, so make the change by hand.")
    if fix.confirm_heading:
        comments.append(fix.confirm_heading)
    confirm_commands = (with_source_options(command, options) for command in fix.confirm_commands)
    lines = [*(f"# {line}" for line in comments), *confirm_commands]
    for command in fix.script_lines:
        lines += command.script_lines() if isinstance(command, CommandLine) else [command]
    return "\n".join(lines) + "\n"


def _row_lines(fix: Fix) -> Iterator[str]:
    """Yield the lines of the fix's rows, with the labels in one column and the texts in another.

    The rows that need --details are left out. So are the Run and Wait rows, because the script
    itself has those steps.
    """
    rows = [row for row in fix.rows if not (row.is_detail or row.label in (Label.RUN, Label.WAIT))]
    label_width = max((len(row.label) for row in rows), default=0)
    for label, rows_with_label in groupby(rows, key=lambda row: row.label):
        prefix = f"  {label:<{label_width}}  "
        for row in rows_with_label:
            to_write = row.lines if label in (Label.IN_GIT, Label.VALUES) else ()
            for line in (*wrap(row.text, _COMMENT_WIDTH - len(prefix)), *to_write):
                yield prefix + line
                prefix = " " * len(prefix)  # only the first line shows the label
