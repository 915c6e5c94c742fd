"""The class of all subcommands: how they take their options, and the layout of their help."""

import enum
from functools import cache
from typing import Any, get_args, get_type_hints

from typer.core import TyperCommand

_type_hints = cache(get_type_hints)


class Subcommand(TyperCommand):
    """A command whose help lists the options in sections, one for each rich_help_panel."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Take a command line of texts, flags and valid choices as typer's parser has split it.

        typer would load pydantic to convert them, which takes a quarter of a small command's time.
        It still handles every other command line: numbers, help, completion and all errors.
        """
        given, extra, _ = self.make_parser(ctx).parse_args(list(args))
        # Since Python 3.14, typer's wrapper lacks the annotations that `with_groups` sets.
        types = _type_hints(getattr(self.callback, "__wrapped__", self.callback))
        values = {}
        for param in self.get_params(ctx):
            value = given.get(param.name)
            if value is None and not param.required:
                continue
            values[param.name] = _plain(value, types[param.name]) if not param.callback else None
        if extra or ctx.resilient_parsing or None in values.values():
            return super().parse_args(ctx, args)
        ctx.params = {param.name: param.default for param in self.params} | values
        return []

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        return [piece.strip("{}") for piece in super().collect_usage_pieces(ctx)]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        sections: dict[str, list[tuple[str, str]]] = {}
        for param in self.get_params(ctx):
            name, text = param.get_help_record(ctx) or ("", "")
            if param.param_type_name == "argument":
                sections.setdefault("Arguments", []).append((name.partition(" <")[0], text))
            elif name:
                section = getattr(param, "rich_help_panel", None) or "Options"
                sections.setdefault(section, []).append((name, text))
        for name, records in sections.items():
            with formatter.section(name):
                formatter.write_dl(records)


def _plain(value: object, annotation: Any) -> object:
    """Return a text, flag or valid choice as the command takes it, and None for anything else."""
    for kind in (annotation, *get_args(annotation)):
        if isinstance(kind, type) and issubclass(kind, enum.Enum):
            return kind(value) if value in list(kind) else None
        if kind in (str, list[str], bool):
            return value
    return None
