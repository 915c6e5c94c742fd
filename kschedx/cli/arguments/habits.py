"""Handles what users type out of habit from kubectl, such as `kschedx describe pod api-7`.

Such a command line is either rewritten so that it works, or refused with a hint that names the
right command, here `kschedx why`. The hints also cover options such as `-o wide`, and `-f`, which
names manifests in kubectl but a saved cluster in kschedx.
"""

import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.cli.arguments.command_line import is_repeatable, options_for_other_input
from kschedx.cli.arguments.kubectl_options import normalize_arguments
lazy from kschedx.base.similar import did_you_mean, likely_intended_name
lazy from kschedx.input.files.load import read_files
lazy from kschedx.model.api.node import Node
lazy from kschedx.model.snapshot.kinds import find_kind

_WHY_HINT: Final = "to see why pods are Pending, run"
_KUBECTL_COMMANDS: Final = frozendict() | {
    "drain": ("simulate-drain", "kschedx never drains a node, but it can simulate that"),
    "describe": ("why", _WHY_HINT),
    "explain": ("why", _WHY_HINT),
    "get": ("why", _WHY_HINT),
}
"""For a command of kubectl: the kschedx command that takes similar arguments, and the hint."""
_SIMULATED_CHANGES: Final = frozendict() | {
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
"""For a command of kubectl that changes the cluster: the kschedx command that simulates it.

The user's arguments are not carried over into the suggestion.
"""
_INTENDED_OPTIONS: Final = frozendict() | {
    "--cpu": ("--requests cpu=AMOUNT",),
    **dict.fromkeys(("--memory", "--mem"), ("--requests memory=AMOUNT",)),
    "--resources": ("--requests cpu=2,memory=4Gi, and --limits",),
    **dict.fromkeys(
        ("--container", "--containers", "-c"),
        ("--requests CONTAINER:cpu=2, or --image CONTAINER=IMAGE",),
    ),
    "--tag": ("--image IMAGE:TAG",),
    "--scale": ("--replicas N",),
    "--pool": ("--nodes POOL", "--selector LABEL=POOL"),
    "--format": ("--output FORMAT",),
    "--json": ("--output json",),
    "--yaml": ("--output yaml",),
    "--all-fixes": ("--details",),
}
"""For options that people try: what to type instead, if the command has that option."""
_WATCH_OPTIONS: Final = ("-w", "--watch")
_OUTPUT_OPTIONS: Final = ("-o", "--output")
_FIELD_FORMATS: Final = ("name", "jsonpath", "custom-columns", "go-template", "template")
"""The values of kubectl's -o that select single fields."""


def rewrite_kubectl_habits(arguments: Sequence[str], commands: Collection[str]) -> list[str]:
    """Return the command line in the form that typer parses, with the subcommand first.

    Raises UsageError for a command of kubectl that has another name here.
    """
    words = normalize_arguments(arguments, commands)
    if words and words[0] in commands:
        return list(_with_fix_number(words))
    # There is no subcommand of kschedx. Look for one of kubectl, which may also follow options.
    match normalize_arguments(
        arguments, ("version", "help", *_KUBECTL_COMMANDS, *_SIMULATED_CHANGES)
    ):
        case ["version", *_]:
            return ["--version"]
        case ["help", *rest]:
            if not rest or rest[0].startswith("-"):
                return ["--help"]
            topic = rest[0]
            if topic in _KUBECTL_COMMANDS:
                topic, _ = _KUBECTL_COMMANDS[topic]
            return [topic, "--help"]
        case [name, *rest] if name in _KUBECTL_COMMANDS:
            command, text = _KUBECTL_COMMANDS[name]
            line = _format_suggestion(
                command, _to_why_arguments(rest) if command == "why" else rest
            )
            raise UsageError("usage", f"No such command {name!r}", hint=f"{text}: {line}")
        case [name, *_] if name in _SIMULATED_CHANGES:
            command = _SIMULATED_CHANGES[name]
            hint = f"kschedx changes nothing, but it can simulate that: kschedx {command}"
            raise UsageError("usage", f"No such command {name!r}", hint=hint)
    return words


def _with_fix_number(words: Sequence[str]) -> Iterator[str]:
    """Yield the words, and insert the number 1 after a --fix that has no value."""
    for word, following in pairwise((*words, "--")):
        yield word
        # The next word is not a value if it is an option, or a name such as "deploy/web".
        if word == "--fix" and re.match(r"-\D|.*/", following):
            yield "1"


def _to_why_arguments(words: Sequence[str]) -> list[str]:
    """Turn the arguments of `kubectl get` or `kubectl describe` into those for `kschedx why`.

    This drops --watch, -o with its value, and a leading kind such as "pods" that no name follows.
    """
    kept = []
    for previous, word in pairwise(("", *words)):
        is_output_option = previous in _OUTPUT_OPTIONS or word.startswith(_OUTPUT_OPTIONS)
        if word not in _WATCH_OPTIONS and not is_output_option:
            kept.append(word)
    has_name = len(kept) > 1 and not kept[1].startswith("-")
    if kept and find_kind(kept[0]) and not has_name:
        return kept[1:]
    return kept


def _format_suggestion(command: str, words: Sequence[str]) -> str:
    """Return a command to suggest. If a word may be secret, --help replaces all the words."""
    is_safe = all(word == "-" or is_repeatable(word) for word in words)
    return shlex.join(("kschedx", command, *(words if is_safe else ("--help",))))


def option_hint(message: str, arguments: Sequence[str], options: Collection[str]) -> str:
    """Return what to type instead of an option that typer has refused; empty if nothing is known.

    `message` is typer's error message, `arguments` is the command line, and `options` are the names
    of the options that the command has.
    """
    first_option = re.search(r"(?<![\w-])--?[a-z][\w-]*", message)
    refused = first_option[0] if first_option else ""
    output_formats = re.findall(r"(?:^| )(?:-o ?|--output[ =])([a-z-]+)", " ".join(arguments))
    if refused in _WATCH_OPTIONS:
        return "kschedx watch prints a line for each change among the Pending pods"
    if refused == "--fix" and "--fix" in options:
        return "--fix takes the number of a fix, such as --fix 2, and prints its commands"
    if refused == "--priority" and "--priority" in options:
        return "for the name of a class, use --priority-class"
    if refused == "--fix" and "--diff" in options:
        return "--diff prints the fixes as a patch for git apply"
    if refused in _OUTPUT_OPTIONS and "--output" in options and output_formats:
        output_format = output_formats[-1]
        if output_format == "wide":
            return f"to see more, use {'--details' if '--details' in options else '-o yaml'}"
        if output_format.startswith(_FIELD_FORMATS):
            jq_command = "jq"
            if arguments[0] == "why":
                jq_command = "jq -r '.explanations[].pods[] | .namespace + \"/\" + .name'"
            return f"pick fields from the JSON: -o json | {jq_command}"
    if message.startswith("No such option"):
        return _unknown_option_hint(refused, options)
    return ""


def _unknown_option_hint(unknown: str, options: Collection[str]) -> str:
    """Return the option that does the job of an unknown one, or that it misspells; else ""."""
    for example in _INTENDED_OPTIONS.get(unknown, ()):
        if example.split()[0] in options:
            return f"use {example}"
    if not unknown.startswith("--"):
        return ""
    long_options = [name for name in options if name.startswith("--")]
    if misspelled := likely_intended_name(unknown, long_options):
        return did_you_mean([misspelled])
    # The user may have shortened an option, or lengthened it as in --priority-class-name.
    related = [
        name for name in long_options if name.startswith(unknown) or unknown.startswith(f"{name}-")
    ]
    return did_you_mean(related)


def no_manifests_error(filenames: Sequence[str]) -> UsageError:
    """Return the error for `kschedx check` without manifests, with a corrected command as hint.

    `filenames` are the values of -f. The user may have put the manifests there, as with kubectl. A
    file with nodes is taken for a saved cluster, and any other file for a manifest.
    """
    clusters = [name for name in filenames if _holds_nodes(name)]
    manifests = [name for name in filenames if name not in clusters]
    options: list[str] = []
    for name in clusters:
        options += ["-f", name]
    other_options = options_for_other_input((), ("-f", "--filename"))
    options += [word for word in other_options if not word.startswith("-f")]  # Also drop -fFILE.
    if not manifests:
        problem = "no manifests: name files, folders or - for standard input"
        suggested_options = options if clusters else ["--no-cluster"]
        hint = _format_suggestion("check", (".", *suggested_options))
        return UsageError("no-manifests", problem, hint=hint)
    paths = [name if name == "-" or is_repeatable(name) else "FILE" for name in manifests]
    hint = _format_suggestion("check", (*paths, *options))
    if not clusters and {"--no-cluster", "--context", "--kubeconfig"}.isdisjoint(options):
        hint = f"{hint}  # add --no-cluster if you have no cluster"
    problem = "no manifests: -f names a saved cluster, so name the manifests without -f"
    return UsageError("no-manifests", problem, hint=hint)


def hint_for_check_error(
    error: KschedxError, base: Sequence[str], filenames: Sequence[str], *, audits: bool
) -> str | None:
    """Return a better hint for an error of `check` if an option was misunderstood; else its own.

    The user may have given a git revision to --base, or a file of Helm values to -f. `base` and
    `filenames` are the values of these two options. Or the user may have no cluster, which only
    an audit needs.
    """
    file = re.split("[:,]", error.message)[0]  # These messages begin with the file's name.
    if error.code == "no-such-file" and file in base:
        return "for a revision of git, use --base-ref"
    if error.code == "no-kind" and file in filenames:
        return "-f names a saved cluster; give the values of a chart with --values"
    if error.code in ("no-cluster", "no-context", "no-service-account") and not audits:
        return "; ".join(filter(None, ("--no-cluster checks the manifests alone", error.hint)))
    return error.hint


def _holds_nodes(path: str) -> bool:
    if not is_repeatable(path):  # A pipe can be read only once.
        return False
    try:
        return bool(read_files([path]).all(Node))
    except KschedxError:
        return False
