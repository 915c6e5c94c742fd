"""What people type because kubectl takes it: each habit works, or gets a hint that does."""

import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.cli.command_line import is_repeatable, options_for_other_input
from kschedx.cli.kubectl_options import normalize_arguments

_EXPLAINS: Final = "to see why pods are Pending, run"
_KUBECTL_COMMANDS: Final = {
    "drain": ("simulate-drain", "kschedx never drains a node, but it can simulate that"),
    "describe": ("why", _EXPLAINS),
    "explain": ("why", _EXPLAINS),
    "get": ("why", _EXPLAINS),
}
"""For each of kubectl's commands, the nearest one of kschedx and what to say about it."""
_CHANGES: Final = {
    **dict.fromkeys(("apply", "create", "diff"), "check FILE"),
    **{
        verb: f"try kubectl {verb} ..."
        for verb in ("delete", "label", "patch", "replace", "taint", "uncordon")
    },
    "cordon": "simulate-drain NODE",
    "rollout": "simulate-upgrade deploy/NAME",
    "scale": "simulate-upgrade deploy/NAME --replicas N",
    "set": "simulate-upgrade deploy/NAME --requests CONTAINER:cpu=AMOUNT",
}
"""For kubectl's commands whose arguments mean nothing here, the one that simulates them."""
_WATCH: Final = ("-w", "--watch")
_OUTPUT: Final = ("-o", "--output")
_TEMPLATES: Final = ("name", "jsonpath", "custom-columns", "go-template", "template")
"""kubectl's output formats that pick fields."""


def respell(arguments: Sequence[str], commands: Collection[str]) -> list[str]:
    """Return the command line in the form that typer parses, with the subcommand first.

    Raises UsageError for a command of kubectl that has another name here.
    """
    words = normalize_arguments(arguments, commands)
    if words and words[0] in commands:
        return list(_with_fix_number(words))
    match normalize_arguments(arguments, ("version", "help", *_KUBECTL_COMMANDS, *_CHANGES)):
        case ["version", *_]:
            return ["--version"]
        case ["help", *rest]:
            topic = rest[:1] if rest and not rest[0].startswith("-") else []
            return [*(_KUBECTL_COMMANDS.get(word, (word,))[0] for word in topic), "--help"]
        case [name, *rest] if name in _KUBECTL_COMMANDS:
            command, text = _KUBECTL_COMMANDS[name]
            line = _command_line(command, _without_listing(rest) if command == "why" else rest)
            raise UsageError("usage", f"No such command {name!r}", hint=f"{text}: {line}")
        case [name, *_] if name in _CHANGES:
            hint = f"kschedx changes nothing, but it can simulate that: kschedx {_CHANGES[name]}"
            raise UsageError("usage", f"No such command {name!r}", hint=hint)
    return words


def _with_fix_number(words: Sequence[str]) -> Iterator[str]:
    """Yield the words, with --fix 1 for a --fix that no value follows."""
    for word, following in pairwise((*words, "--")):
        yield word
        if word == "--fix" and re.match(r"-\D|.*/", following):
            yield "1"


def _without_listing(words: Sequence[str]) -> list[str]:
    """Drop what only a list of kubectl has: a kind without a name, a format, and --watch."""
    from kschedx.model.snapshot.kinds import find_kind

    kept = [
        word
        for before, word in pairwise(("", *words))
        if word not in _WATCH and before not in _OUTPUT and not word.startswith(_OUTPUT)
    ]
    has_name = len(kept) > 1 and not kept[1].startswith("-")
    return kept[1:] if kept and find_kind(kept[0]) and not has_name else kept


def _command_line(command: str, words: Sequence[str]) -> str:
    """Return a command to suggest. It has no arguments if one of them may be secret."""
    is_safe = all(word == "-" or is_repeatable(word) for word in words)
    return shlex.join(("kschedx", command, *(words if is_safe else ("--help",))))


def option_hint(message: str, arguments: Sequence[str], options: Collection[str]) -> str:
    """Return what to type instead of an option that typer's `message` refuses; else empty.

    `options` are those that the command has.
    """
    refused = "".join(re.findall(r"(?<![\w-])--?[a-z][\w-]*", message)[:1])
    stated = re.findall(r"(?:^| )(?:-o ?|--output[ =])([a-z-]+)", " ".join(arguments))
    if refused in _WATCH:
        return "kschedx watch prints a line for each change among the Pending pods"
    if refused == "--fix" and "--fix" in options:
        return "--fix takes the number of a fix, such as --fix 2, and prints its commands"
    if refused == "--fix" and "--diff" in options:
        return "--diff prints the fixes as a patch for git apply"
    if refused in _OUTPUT and "--output" in options and stated:
        if stated[-1] == "wide":
            return f"to see more, use {'--details' if '--details' in options else '-o yaml'}"
        if stated[-1].startswith(_TEMPLATES):
            pods = "jq -r '.explanations[].pods[] | .namespace + \"/\" + .name'"
            return f"pick fields from the JSON: -o json | {pods if arguments[0] == 'why' else 'jq'}"
    return ""


def no_manifests(filenames: Sequence[str]) -> UsageError:
    """Return the error for `check` without manifests, which kubectl would take after -f."""
    clusters = [name for name in filenames if _holds_nodes(name)]
    manifests = [name for name in filenames if name not in clusters]
    options = [
        *(word for name in clusters for word in ("-f", name)),
        *(w for w in options_for_other_input((), ("-f", "--filename")) if not w.startswith("-f")),
    ]
    if not manifests:
        problem = "no manifests: name files, folders or - for standard input"
        hint = _command_line("check", (".", *(options if clusters else ("--no-cluster",))))
        return UsageError("no-manifests", problem, hint=hint)
    paths = [name if name == "-" or is_repeatable(name) else "FILE" for name in manifests]
    hint = _command_line("check", (*paths, *options))
    if not clusters and {"--no-cluster", "--context", "--kubeconfig"}.isdisjoint(options):
        hint = f"{hint}  # add --no-cluster if you have no cluster"
    problem = "no manifests: -f names a saved cluster, so name the manifests without -f"
    return UsageError("no-manifests", problem, hint=hint)


def check_hint(error: KschedxError, base: Sequence[str], filenames: Sequence[str]) -> str | None:
    """Return the hint for an error of `check`, whose --base may be git's and whose -f Helm's."""
    file = re.split("[:,]", error.message)[0]
    if error.code == "no-such-file" and file in base:
        return "for a revision of git, use --base-ref"
    if error.code == "no-kind" and file in filenames:
        return "-f names a saved cluster; give the values of a chart with --values"
    return error.hint


def _holds_nodes(path: str) -> bool:
    from kschedx.model.api.node import Node
    from kschedx.model.snapshot.files.load import read_files

    if not is_repeatable(path):  # a pipe can be read only once
        return False
    try:
        return bool(read_files([path]).all(Node))
    except KschedxError:
        return False
