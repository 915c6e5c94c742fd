"""A subcommand takes plain options by itself, and must get from them what typer would give it."""

from typing import Any

import pytest
import typer
from typer.core import TyperCommand

from kschedx.cli import main

VALUES = ("json", "JSON", "never", "3", "-1", "0.5", "", " a ", "\udcff")


def outcome(parse: Any, command: Any, words: list[str]) -> object:
    context = typer.Context(command)
    try:
        parse(command, context, list(words))
    except typer.TyperException as error:
        return error.format_message()
    # typer has () for a list that is not given, and passes None to the command.
    return {
        name: (list(value) or None) if isinstance(value, list | tuple) else (value, kind_of(value))
        for name, value in context.params.items()
        if value not in (None, (), [])
    }


def kind_of(value: object) -> type:
    return float if type(value) is int else type(value)  # a default of 10 seconds is 10.0 in typer


@pytest.mark.parametrize("name", main.COMMANDS)
def test_every_option_has_the_value_or_the_error_that_typer_gives_it(name: str) -> None:
    command = main.command_group_for([name]).commands[name]
    arguments = ["x" for param in command.params if param.required]
    lines = [[], ["x"], ["x", "y"], ["--", "-x"]]
    for param in command.params:
        if param.param_type_name == "option" and param.is_flag:
            lines += [[*arguments, flag] for flag in (*param.opts, *param.secondary_opts)]
        elif param.param_type_name == "option":
            lines += [[*arguments, param.opts[0], value] for value in VALUES]
            lines += [[*arguments, param.opts[0], "text", param.opts[-1], "json"]]

    for words in lines:
        ours = outcome(type(command).parse_args, command, words)
        assert ours == outcome(TyperCommand.parse_args, command, words), words
