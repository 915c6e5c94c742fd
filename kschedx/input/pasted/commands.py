"""Recognizes the kubectl commands in a pasted text, which identify the output below them.

The output often lacks a name or a namespace. In `$ kubectl -n shop describe pod web`, the command
shows that the lines below are about the pod shop/web.
"""

import re
from typing import Final, NamedTuple

from kschedx.model.snapshot.kinds import find_kind

_COMMAND: Final = re.compile(
    r"(?:^|[\s`$#>%.'\"])(?:kubectl(?:\.exe)?|oc|k) +((?:-\S+ +(?:\S+ +)?){0,4}"
    r"(?:get|describe|events)\b[^|;>`'\"]*)"
)
"""Pattern for a get, describe or events command of kubectl, oc or the alias k.

The group has the arguments, up to a pipe, a redirection or a quotation mark.
"""
_PROMPT: Final = re.compile(
    r" *(?:[$%\u276f\u279c]|\[?[\w.-]+@[^$#%]{1,80}[$#%]|PS \S{1,80}>)(?: |$)"
)
"""Pattern for a shell's prompt, such as "$", "user@host:~$" or that of PowerShell."""
_OPTION_WITH_VALUE: Final = re.compile(
    r"(?<!\S)(?:-[lof]|--(?:selector|output|context|kubeconfig|field-selector|sort-by))[ =] *\S+"
)
"""Pattern for an option with its value, such as "-o wide", which must not pass for a name."""
_NAMESPACE_OPTION: Final = re.compile(r"(?<!\S)(?:-n[ =]?|--namespace[ =]) *(\S+)")
_NAME: Final = re.compile(r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?")
_MAX_LENGTH: Final = 400
"""Number of characters at the start of a line that are searched for a command."""


class PastedCommand(NamedTuple):
    """What a command asks for. A part that it does not name is empty."""

    namespace: str = ""
    kind: str = ""
    name: str = ""
    lists_all: bool = False
    """Whether the command is only `kubectl get KIND`, so that its output is not filtered."""


def read_command(line: str) -> PastedCommand | None:
    """Read a line with `kubectl get`, `describe` or `events`; None if it has none of them."""
    if (match := _COMMAND.search(line[:_MAX_LENGTH])) is None:
        return None
    arguments = match[1]
    # In a sentence, punctuation may follow the namespace.
    namespaces = [namespace.rstrip(".,:") for namespace in _NAMESPACE_OPTION.findall(arguments)]
    without_values = _OPTION_WITH_VALUE.sub("", _NAMESPACE_OPTION.sub("", arguments))
    words = without_values.replace("/", " ").split()  # "pod/web" means the same as "pod web"
    positional = [word for word in words if not word.startswith("-")]
    if not positional:  # in "kubectl -n events", what looks like the verb is the namespace
        return None
    _verb, *operands = positional
    kind_word, *names = operands or [""]
    kind = find_kind(kind_word)
    name = names[0] if len(names) == 1 else ""
    # In "I ran kubectl describe pod again", the word after the kind is not a name.
    follows_a_word = match[0].startswith(" ") and line[: match.start()][-1:].isalpha()
    is_prose = follows_a_word and name.isalpha()
    rest_of_line = line[match.end() :].strip(" `")
    return PastedCommand(
        namespace=next(filter(_NAME.fullmatch, namespaces), ""),
        kind=kind.name if kind else "",
        name=name if kind and _NAME.fullmatch(name) and not is_prose else "",
        lists_all=arguments.split() == ["get", kind_word] and not rest_of_line,
    )


def namespace_of_top(line: str) -> str:
    """Return the namespace that a line with `kubectl top` names; otherwise ""."""
    command = line[:_MAX_LENGTH].partition("|")[0]
    match = _NAMESPACE_OPTION.search(command) if " top " in command else None
    return match[1].rstrip("`.,:") if match else ""


def is_prompt_or_command(line: str) -> bool:
    """Return whether a line is a shell's prompt or a kubectl command, and therefore not output."""
    return bool(_PROMPT.match(line) or _COMMAND.search(line[:_MAX_LENGTH]))
