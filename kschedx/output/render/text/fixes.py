"""Renders fixes as text, each with its effect and its commands."""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.shell import script_lines
from kschedx.diagnosis.rows.row import Label
from kschedx.model.cluster.printed_commands import with_source
from kschedx.output.render.text.page import PIPE_WIDTH, wrap

_WIDTH: Final = PIPE_WIDTH - len("# ")


def render_fix(fix: Fix, arguments: Sequence[str] = ()) -> str:
    """Render one fix as a shell script, with its action and its rows as comments.

    `arguments` is the user's command line. Any kschedx command in the script gets the same cluster
    or snapshot options.
    """
    comments = [*wrap(fix.action, _WIDTH), *_row_lines(fix)]
    if fix.diffs and not fix.commands:
        comments.append("This fix has no command, so make the change by hand.")
    if fix.confirm_heading:
        comments.append(fix.confirm_heading)
    confirm = (with_source(command, arguments) for command in fix.confirm_commands)
    lines = [*(f"# {line}" for line in comments), *confirm]
    for command in fix.script:
        lines += [command] if command.startswith("#") else script_lines(command)
    return "\n".join(lines) + "\n"


def _row_lines(fix: Fix) -> Iterator[str]:
    """Yield the aligned rows of the short answer, without those that the script replaces."""
    rows = [row for row in fix.rows if not (row.is_detail or row.label in (Label.RUN, Label.WAIT))]
    width = max((len(row.label) for row in rows), default=0)
    for label, same in groupby(rows, key=lambda row: row.label):
        start = f"  {label:<{width}}  "
        for row in same:
            diff = row.lines if label is Label.IN_GIT else ()
            for line in (*wrap(row.text, _WIDTH - len(start)), *diff):
                yield start + line
                start = " " * len(start)
