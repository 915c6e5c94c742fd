"""docs/reference/options.md: the options of every command, as `--help` describes them.

To write it anew: `python -m tests.output.render.test_options_page`.
"""

import re
from pathlib import Path

import pytest
import typer

from kschedx.cli.main import COMMANDS, group_for
from tests.questions import ask

PAGE = Path(__file__).parents[3] / "docs" / "reference" / "options.md"
INTRODUCTION = """\
# All options

This page has the same text as `kschedx COMMAND --help`. kubectl's global options work too, such as
`--as` and `--token`. [Commands](commands.md) has the exit codes.
"""


def table(rows):
    cells = ((f"`{name}`", " ".join(text.split())) for name, text in rows)
    lines = (" | ".join(cell.replace("|", r"\|") for cell in row) for row in cells)
    return "| option | description |\n|---|---|\n" + "".join(f"| {line} |\n" for line in lines)


def section(name):
    command = group_for([name]).commands[name]
    context = typer.Context(command, info_name=name)
    usage = " ".join(["kschedx", name, *command.collect_usage_pieces(context)])
    summary = command.help.partition("\n")[0]
    groups = command._all_options(context)
    tables = "".join(f"\n{title}:\n\n{table(rows)}" for title, rows in groups.items())
    return f"## {name}\n\n{summary}\n\n    {usage}\n{tables}"


def current():
    index = ", ".join(f"[{name}](#{name})" for name in COMMANDS)
    return "\n".join([INTRODUCTION, f"{index}\n", *map(section, COMMANDS)])


def test_the_page_is_current():
    assert PAGE.read_text(encoding="utf-8") == current(), "run `make generated`"


@pytest.mark.parametrize("name", COMMANDS)
def test_every_option_of_the_help_is_listed(name):
    options = re.findall(r"^  (?:-\w, )?(--[\w-]+)", ask(name, "--help").out, re.M)
    listed = re.findall(r"^\| `(?:-\w, )?(--[\w-]+)", section(name), re.M)

    assert listed == options


if __name__ == "__main__":
    PAGE.write_text(current(), encoding="utf-8")
