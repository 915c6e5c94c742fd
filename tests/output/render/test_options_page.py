"""docs/reference/options.md: the options of every command, as `--help` describes them.

To write it anew: `python -m tests.output.render.test_options_page`.
"""

import re
from collections import Counter
from functools import cache
from pathlib import Path

import pytest
import typer

from kschedx.cli.main import COMMANDS, command_group_for
from tests.questions import ask

PAGE = Path(__file__).parents[3] / "docs" / "reference" / "options.md"
MIN_COMMANDS_OF_SHARED = 4
INTRODUCTION = """\
# All options

This page has the same text as `kschedx COMMAND --help`. kubectl's global options work too, such as
`--as` and `--token`. The options that many commands share are described once,
[at the end](#shared-options).
"""


def table(rows):
    cells = ((f"`{name}`", " ".join(text.split())) for name, text in rows)
    lines = (" | ".join(cell.replace("|", r"\|") for cell in row) for row in cells)
    return "| option | description |\n|---|---|\n" + "".join(f"| {line} |\n" for line in lines)


def name_of(row):
    return re.match(r"(?:-\w, )?(\S+)", row[0])[1]


@cache
def command_named(name):
    command = command_group_for([name]).commands[name]
    return command, typer.Context(command, info_name=name)


def groups_of(name):
    command, context = command_named(name)
    return command._all_options(context)


@cache
def shared_rows():
    rows = (row for name in COMMANDS for group in groups_of(name).values() for row in group)
    counts = Counter(rows)
    commonest = {name_of(row): row for row in sorted(counts, key=counts.get)}
    frequent = (row for row, count in counts.items() if count >= MIN_COMMANDS_OF_SHARED)
    return [row for row in frequent if row == commonest[name_of(row)]]


def section(name):
    command, context = command_named(name)
    usage = " ".join(["kschedx", name, *command.collect_usage_pieces(context)])
    summary = command.help.partition("\n")[0]
    parts, shared = [f"## {name}\n", f"{summary}\n", f"    {usage}\n"], []
    for title, rows in groups_of(name).items():
        shared += [name_of(row) for row in rows if row in shared_rows()]
        if own := [row for row in rows if row not in shared_rows()]:
            parts.append(f"{title}:\n\n{table(own)}")
    names = ", ".join(f"`{option}`" for option in shared)
    return "\n".join([*parts, f"[Shared options](#shared-options): {names}\n"])


def current():
    index = ", ".join(f"[{name}](#{name})" for name in COMMANDS)
    shared = f"## Shared options\n\n{table(shared_rows())}"
    return "\n".join([INTRODUCTION, f"{index}\n", *map(section, COMMANDS), shared])


def test_the_page_is_current():
    assert PAGE.read_text(encoding="utf-8") == current(), "run `make generated`"


@pytest.mark.parametrize("name", COMMANDS)
def test_every_option_of_the_help_is_listed(name):
    options = re.findall(r"^  (?:-\w, )?(--[\w-]+)", ask(name, "--help").out, re.M)
    own, _, shared = section(name).partition("[Shared options]")
    listed = re.findall(r"^\| `(?:-\w, )?(--[\w-]+)", own, re.M) + re.findall(r"`(--.+?)`", shared)

    assert sorted(listed) == sorted(options)


def test_no_two_shared_options_have_one_name():
    names = [name_of(row) for row in shared_rows()]

    assert len(set(names)) == len(names)


if __name__ == "__main__":
    PAGE.write_text(current(), encoding="utf-8")
