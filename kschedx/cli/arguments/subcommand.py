"""`Subcommand`, the typer command class that every kschedx subcommand uses.

It differs from typer's own class in two ways. `-h` shows only the everyday options, while `--help`
shows all options in sections. And simple command lines skip typer's conversion of values, which is
slow to load.
"""

import enum
import sys
from collections import Counter
from collections.abc import Sequence
from copy import copy
from functools import cache
from typing import Any, Final, get_args, get_type_hints

from typer.core import TyperCommand

from kschedx.cli.arguments.command_line import ARGUMENTS

_COMMON_OPTIONS: Final = (
    "--filename",
    "--context",
    "--namespace",
    "--output",
    "--details",
    "--fix",
)
"""The options that `-h` shows for every command that has them."""
EVERYDAY_OPTIONS: Final = frozendict() | {
    "why": ("--selector", "--node", "--with", "--exit-code"),
    "preempt": ("--priority-class", "--exit-code"),
    "score": ("--top",),
    "simulate-upgrade": ("--image", "--requests", "--limits", "--to", "--all", "--nodes"),
    "simulate-drain": ("--selector", "--ignore-daemonsets", "--delete-emptydir-data", "--force"),
    "simulate-failure": ("--selector", "--each", "--out-of-service"),
    "try": ("--env", "--fail-on"),
    "check": ("--base", "--no-cluster", "--fail-on"),
    "snapshot": ("--redact",),
    "watch": ("--interval", "--port", "--address"),
}
"""The options that `-h` shows for each command, in addition to `_COMMON_OPTIONS`."""
_HELP_OPTIONS: Final = (
    ("-h", "Show the examples and the everyday options."),
    ("--help", "Show all options."),
)
_MAX_NAME_WIDTH: Final = 23
"""Maximum width of an option's name that has its description on the same line."""

_Sections = dict[str, list[tuple[str, str]]]
"""The sections of a help text: for each title, rows of (option name, description)."""
_type_hints = cache(get_type_hints)


class Subcommand(TyperCommand):
    """A command with a short help for `-h`, and a full one for `--help`."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the command line, with a fast path for strings, flags and valid enum choices.

        typer would load pydantic to convert such values, which takes a quarter of a small command's
        time. typer still handles every other command line: numbers, help, completion and errors.
        """
        raw_values, extra_args, params_in_order = self.make_parser(ctx).parse_args(list(args))
        is_completing = ctx.resilient_parsing  # set while the shell asks for completions
        if not is_completing:
            _warn_of_repetitions(params_in_order)
        # typer's wrapper lacks the annotations that `with_option_groups` sets.
        types = _type_hints(getattr(self.callback, "__wrapped__", self.callback))
        values: dict[Any, object] = {}  # None marks a parameter that typer has to handle
        for param in self.get_params(ctx):
            value = raw_values.get(param.name)
            if value is None and not param.required:
                continue
            if param.callback:  # only typer runs callbacks
                values[param.name] = None
            else:
                values[param.name] = _convert_simple_value(value, types[param.name])
        if extra_args or is_completing or None in values.values():
            return super().parse_args(ctx, args)
        defaults = {param.name: param.default for param in self.params}
        ctx.params = defaults | values
        return []

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words of the usage line, without hidden arguments and without braces."""
        pieces = (
            piece for param in self._visible_params() for piece in param.get_usage_pieces(ctx)
        )
        return ["[OPTIONS]", *(piece.strip("{}") for piece in pieces)]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """Write all options if the user typed --help, and otherwise only the everyday ones."""
        if "--help" in ARGUMENTS.get():
            _write_sections(formatter, self._all_options(ctx))
            return
        _write_sections(formatter, self._everyday_options(ctx))
        formatter.write_paragraph()
        formatter.write_text(f"{ctx.command_path} --help shows all options.")

    def _visible_params(self) -> list[Any]:
        return [param for param in self.params if not getattr(param, "hidden", False)]

    def _all_options(self, ctx: Any) -> _Sections:
        """Return the arguments, and the options in one section for each rich_help_panel."""
        sections: _Sections = {}
        for param in self._visible_params():
            title = param.rich_help_panel or _default_section_title(param)
            sections.setdefault(title, []).append(_help_row(param, param.help, ctx))
        sections.setdefault("Options", []).extend(_HELP_OPTIONS)
        return sections

    def _everyday_options(self, ctx: Any) -> _Sections:
        """Return the arguments and the everyday options, each with its first sentence."""
        everyday = {*_COMMON_OPTIONS, *EVERYDAY_OPTIONS.get(self.name or "", ())}
        sections: _Sections = {}
        for param in self._visible_params():
            if param.param_type_name == "argument" or everyday.intersection(param.opts):
                first_sentence = param.help.partition(". ")[0].removesuffix(".")
                row = _help_row(param, f"{first_sentence}.", ctx)
                sections.setdefault(_default_section_title(param), []).append(row)
        return sections


def _default_section_title(param: Any) -> str:
    return "Arguments" if param.param_type_name == "argument" else "Options"


def _help_row(param: Any, text: str, ctx: Any) -> tuple[str, str]:
    """Return the name of an argument or option, and `text` followed by the option's default."""
    if param.param_type_name == "argument":
        return param.metavar, text
    option = copy(param)
    option.help = text
    option.min = option.max = None  # typer would print the range, as in [x>=1]
    name, description = option.get_help_record(ctx)
    return name, description


def _write_sections(formatter: Any, sections: _Sections) -> None:
    for title, rows in sections.items():
        with formatter.section(title):
            formatter.write_dl(rows, col_max=_MAX_NAME_WIDTH)


def _convert_simple_value(value: object, annotation: Any) -> object:
    """Convert a string, a flag or a valid enum choice to the annotated type of its parameter.

    Return None for any other value, such as a number or an invalid choice.
    """
    for kind in (annotation, *get_args(annotation)):
        if isinstance(kind, type) and issubclass(kind, enum.Enum):
            return kind(value) if value in list(kind) else None
        if kind in (str, list[str], bool):
            return value
    return None


def _warn_of_repetitions(params: Sequence[Any]) -> None:
    """Warn of each single-valued option that is given several times.

    As in kubectl, only the last value counts. `params` has one item for each occurrence.
    """
    for param, count in Counter(params).items():
        if count > 1 and not (param.multiple or param.is_flag or param.count):
            sys.stderr.write(
                f"warning: {param.opts[0]} is given {count} times, and only the last one counts\n"
            )
