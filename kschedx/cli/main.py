"""The entry point of the `kschedx` command: it runs a subcommand and turns errors into exit codes.

Start at `run`. To start quickly, only the module of the subcommand that was called is imported.

The exit codes are: 0 success; 1 a problem was found; 2 wrong usage; 3 unusable input; 4 an internal
error; 130 interrupted; 141 the output pipe was closed. A subcommand returns its exit code, or None
for 0.
"""

import atexit
import inspect
import io
import os
import re
import sys
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Annotated, Any, Final, Literal, NoReturn

import typer
import typer.completion
from typer.core import TyperGroup

from kschedx import __version__
from kschedx.base.errors import (
    EXIT_INPUT_UNUSABLE,
    EXIT_INTERNAL_ERROR,
    KschedxError,
    LateReadError,
)
from kschedx.base.words import printable
from kschedx.cli.arguments.command_line import ARGUMENTS
from kschedx.cli.arguments.completion import completion_script
from kschedx.cli.arguments.habits import option_hint, rewrite_kubectl_habits
from kschedx.cli.arguments.kubectl_options import normalize_arguments
from kschedx.cli.arguments.options import VERBOSE_KEY, Verbose
from kschedx.cli.arguments.subcommand import Subcommand

EXIT_INTERRUPTED: Final = 130
EXIT_PIPE_CLOSED: Final = 141
COMPLETE_VARIABLE: Final = "_KSCHEDX_COMPLETE"
"""The environment variable with which a shell asks for completions."""
_COMPLETED_GLOBAL_OPTIONS: Final = (
    "-n",
    "--namespace",
    "-f",
    "--filename",
    "--context",
    "--kubeconfig",
)
"""The options whose value is completed even before the subcommand."""

_PLAIN_WORDS: Final = (
    (": Value error, ", ": "),
    (r"^Invalid value for '(--[\w-]+)'[^:]*: Input should be", r"\1 must be"),
    (r"must be a valid integer.*", "must be a whole number"),
    (r"must be a valid number.*", "must be a number"),
    ("must be greater than or equal to", "must be at least"),
    ("must be less than or equal to", "must be at most"),
)
"""Patterns in typer's and pydantic's complaints about a value, each with the words to print."""
COMMANDS: Final = (
    "why",
    "preempt",
    "capacity",
    "score",
    "queues",
    "try",
    "simulate-upgrade",
    "simulate-drain",
    "simulate-failure",
    "check",
    "snapshot",
    "verify",
    "shell",
    "watch",
    "mcp",
    "rbac",
)
"""The subcommands. "simulate-drain" is `simulate_drain` in `commands/simulate_drain.py`."""
_FUNCTIONS: Final = frozendict() | {"try": "try_commands"}
"""The function and module of each subcommand whose own name is not valid in Python."""
SETTINGS: Final = frozendict() | {"help_option_names": ["-h", "--help"], "max_content_width": 100}

app = typer.Typer(
    add_completion=False,  # typer's own script for zsh would evaluate the names it is offered.
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
    context_settings=dict(SETTINGS),
)


def _print_version(value: bool) -> None:
    if value:
        typer.echo(f"kschedx {__version__}")
        raise typer.Exit


def _print_completion_script(shell: str | None) -> None:
    if shell is not None:
        typer.echo(completion_script(shell), nl=False)
        raise typer.Exit


@app.callback(invoke_without_command=True)
def kschedx(
    context: typer.Context,
    version: Annotated[
        bool,
        typer.Option(
            "--version", help="Print the version and exit.", callback=_print_version, is_eager=True
        ),
    ] = False,
    shell: Annotated[
        Literal["bash", "zsh", "fish"] | None,
        typer.Option(
            "--show-completion",
            help="Print the completion script for a shell and exit.",
            callback=_print_completion_script,
            is_eager=True,
        ),
    ] = None,
    verbose: Verbose = False,
) -> None:
    """Explain Pending pods, predict rollouts and drains, and stop risky deploys.

    kschedx simulates the scheduler and the controllers on a live cluster or on a snapshot file. It
    never changes the cluster.

    Examples:
      kschedx why -f example:deadlock  # a bundled example; no cluster
      kschedx why                      # the Pending pods of your cluster
      kschedx simulate-upgrade sts/db -n prod
      kschedx simulate-drain worker-1
      kschedx try --fail-on risk kubectl apply -f web.yaml
      kschedx check manifests/
    """
    if context.invoked_subcommand is None:
        typer.echo(context.get_help())


def _help_text(command: Callable[..., int | None], program: str) -> str:
    """Return a command's docstring as its help text.

    The examples in it call `program`, and are marked so that typer does not wrap their lines.
    """
    text, title, examples = inspect.cleandoc(command.__doc__ or "").partition("Examples:\n")
    # "\b" on a line of its own tells typer not to wrap the paragraph that follows.
    return f"{text}\b\n{title}{examples.replace('kschedx ', f'{program} ')}"


def command_group_for(arguments: Sequence[str], program: str = "kschedx") -> Any:
    """Return typer's command group, with only the subcommands that this command line needs.

    That is the one that the first argument names, or all of them if it names none.
    """
    is_subcommand_named = len(arguments) > 0 and arguments[0] in COMMANDS
    names = (arguments[0],) if is_subcommand_named else COMMANDS
    shows_only_help = list(arguments) in ([], ["-h"], ["--help"])
    return _build_group(app, names, program, only_listed=shows_only_help)


@cache
def _build_group(
    app: typer.Typer, names: tuple[str, ...], program: str, *, only_listed: bool
) -> Any:
    """Import the named subcommands, and build a command group of them.

    With `only_listed`, they get a help text but no options, which typer is slow to set up.
    """
    # Remove the subcommands that an earlier call in this process has registered.
    app.registered_commands = [
        command for command in app.registered_commands if command.name not in COMMANDS
    ]
    for name in names:
        function_name = _FUNCTIONS.get(name) or name.replace("-", "_")
        command = getattr(import_module(f"kschedx.cli.commands.{function_name}"), function_name)
        register = app.command(name, help=_help_text(command, program), cls=Subcommand)
        register((lambda: None) if only_listed else command)
    group = typer.main.get_command(app)
    group.help = _help_text(kschedx, program)
    group.epilog = (
        f"{program} COMMAND -h shows examples and the everyday options, and --help shows all "
        "options."
    )
    return group


class _Completion(TyperGroup):
    """The command group during shell completion. typer passes it the words before the cursor."""

    def make_context(
        self, info_name: str | None, args: list[str], parent: Any = None, **extra: Any
    ) -> Any:
        """Parse the words as `run` does, so that global options may precede the subcommand."""
        words = normalize_arguments(args, COMMANDS)
        if words and words[0] not in COMMANDS and words[-1] in _COMPLETED_GLOBAL_OPTIONS:
            words.insert(0, "why")  # Only subcommands have these options, so borrow one.
        has_subcommand = len(words) > 0 and words[0] in COMMANDS
        group = command_group_for([words[0]] if has_subcommand else [])
        return group.make_context(info_name, words, parent, **extra)


def run_and_exit() -> NoReturn:
    """Run the command line of this process and exit."""
    code = run_process()
    atexit.register(_end_process, code)
    sys.exit(code)  # noqa: TID251 - the one place that exits


def run_process() -> int:
    """Run the command line of this process with its standard streams, and return the exit code."""
    # A standard stream is None if the calling process has closed it.
    if sys.stdin is None:
        sys.stdin = Path(os.devnull).open()  # noqa: SIM115 - stays open like the real one
    if sys.stdout is None:
        sys.stdout = Path(os.devnull).open("w")  # noqa: SIM115 - stays open like the real one
    if sys.stderr is None:
        sys.stderr = Path(os.devnull).open("w")  # noqa: SIM115 - stays open like the real one
    if isinstance(getattr(sys.stdout, "buffer", None), io.RawIOBase):
        # With PYTHONUNBUFFERED, a write that a closed pipe cuts short would count as complete.
        # So reopen stdout, which is file descriptor 1, with line buffering.
        sys.stdout = open(1, "w", 1, sys.stdout.encoding, closefd=False)  # noqa: SIM115
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="replace")  # Some terminals only support ASCII.
    is_plugin = Path(sys.argv[0]).name == "kubectl-schedx"
    return run(sys.argv[1:], program="kubectl schedx" if is_plugin else "kschedx")


def _end_process(code: int) -> None:
    """End the process before Python frees all modules and objects one by one, which is slow.

    No other function of `atexit` runs after it.
    """
    flush_output()
    os._exit(code)


def flush_output() -> None:
    """Write what the standard streams still hold. `run` has already reported a failing output."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(OSError, ValueError):
            stream.flush()


def run(arguments: Sequence[str], program: str = "kschedx") -> int:
    """Run one command line. Every exception becomes an exit code and a short message."""
    context: dict[str, Any] = {}  # The option -v records itself here, under the key `VERBOSE_KEY`.
    words: list[str] = []
    try:
        words = rewrite_kubectl_habits(arguments, COMMANDS)
        return _invoke(program, words, context)
    except typer.TyperException as error:
        return _report_usage_error(error, words)
    except (KschedxError, LateReadError) as error:
        problem = error.problem if isinstance(error, LateReadError) else error
        _print_error(f"error[{problem.code}]: {problem.message}", problem.hint)
        for part in problem.parts:
            _print_error(f"  {part.message}", part.hint, indent="    ")
        return problem.exit_code
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    except BrokenPipeError:
        return _handle_closed_pipe()
    except SystemExit as end:
        if isinstance(end.__context__, BrokenPipeError):  # rich turns that error into SystemExit.
            return _handle_closed_pipe()
        raise
    except (OSError, MemoryError) as error:
        return _report_system_error(error)
    except Exception as error:
        return _report_internal_error(error, verbose=VERBOSE_KEY in context)


def _invoke(program: str, arguments: Sequence[str], context_object: dict[str, Any]) -> int:
    """Parse the arguments and call the subcommand. Return its exit code."""
    if os.environ.get(COMPLETE_VARIABLE):
        # A shell asks for completions. The first call registers typer's support for each shell, and
        # the second prints the completions and exits.
        typer.completion.get_completion_inspect_parameters()
        _Completion().main([], prog_name="kschedx", complete_var=COMPLETE_VARIABLE)
    command = command_group_for(arguments, program)
    words = list(arguments)
    if words and words[0] in COMMANDS:
        # Call the subcommand directly. To parse the group's own options, typer would load pydantic.
        name = words.pop(0)
        program = f"{program} {name}"
        command = command.commands[name]
    reset_token = ARGUMENTS.set(arguments)
    try:
        with command.make_context(program, words, obj=context_object, **SETTINGS) as context:
            result = command.invoke(context)
    except typer.Exit as end:
        result = end.exit_code
    finally:
        ARGUMENTS.reset(reset_token)
    sys.stdout.flush()
    return result if isinstance(result, int) else 0


def _handle_closed_pipe() -> int:
    """Return the exit code for a reader that has closed the pipe, as `head` does."""
    # The output is flushed once more at exit. Point stdout at /dev/null, so that this cannot fail.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    return EXIT_PIPE_CLOSED


def _report_usage_error(error: typer.TyperException, arguments: Sequence[str]) -> int:
    """Print typer's complaint about the command line with a hint, and return the exit code."""
    context = getattr(error, "ctx", None)
    command = "kschedx" if context is None else context.command_path
    message = error.format_message().rstrip(".")
    for library_words, plain_words in _PLAIN_WORDS:
        message = re.sub(library_words, plain_words, message)
    options = [name for param in context.command.params for name in param.opts] if context else []
    # typer's own suggestions only share some letters with the option, as --prune does with --cpu.
    message = message.partition(" (Possible options:")[0]
    hint = option_hint(message, arguments, options) or f"see {command} --help"
    if "unexpected extra argument" in message:
        params = context.command.params if context else ()
        if any(param.param_type_name == "argument" for param in params):
            advice = "write a kind and a name as one word, such as pod/api-7, and files after -f"
        else:
            advice = "this command takes only options"
        hint = f"{advice}; {hint}"
    _print_error(f"error[usage]: {message}", hint)
    return error.exit_code


def _report_system_error(error: OSError | MemoryError) -> int:
    """Print what the operating system has refused, and return the exit code."""
    if isinstance(error, MemoryError):
        error.__traceback__ = None  # Its frames hold the memory that the message needs.
        hint = "allow kschedx more memory, or give it less input, such as one namespace"
        _print_error("error[system]: memory ran out", hint)
    else:
        place = "" if error.filename is None else f"{error.filename}: "
        _print_error(f"error[system]: {place}{error.strerror or error}", None)
    return EXIT_INPUT_UNUSABLE


def _report_internal_error(error: Exception, *, verbose: bool) -> int:
    """Print an unexpected exception as a bug in kschedx, and return the exit code."""
    if verbose:
        for line in "".join(traceback.format_exception(error)).splitlines():
            typer.echo(printable(line), err=True)
    frames = traceback.extract_tb(error.__traceback__)
    place = f" ({Path(frames[-1].filename).name}:{frames[-1].lineno})" if frames else ""
    message = " ".join(str(error).split())
    problem = f"{type(error).__name__}: {message}" if message else type(error).__name__
    details = "this traceback" if verbose else "the output with -v"
    _print_error(
        f"error[internal]: internal error in kschedx {__version__}{place}: {problem}",
        f"please report it with the command, {details} and, if possible, the input",
    )
    return EXIT_INTERNAL_ERROR


def _print_error(error: str, hint: str | None, indent: str = "") -> None:
    typer.echo(printable(error), err=True)
    if hint is not None:
        typer.echo(f"{indent}hint: {printable(hint)}", err=True)
