"""The commands of kubectl in a text, which name the objects of the output below them."""

import re
from typing import Final, NamedTuple

from kschedx.model.snapshot.kinds import find_kind

_COMMAND: Final = re.compile(
    r"(?:^|[\s`$#>%.'\"])(?:kubectl(?:\.exe)?|oc|k) +((?:-\S+ +(?:\S+ +)?){0,4}"
    r"(?:get|describe|events)\b[^|;>`'\"]*)"
)
_PROMPT: Final = re.compile(
    r" *(?:[$%\u276f\u279c]|\[?[\w.-]+@[^$#%]{1,80}[$#%]|PS \S{1,80}>)(?: |$)"
)
_WITH_VALUE: Final = re.compile(
    r"(?<!\S)(?:-[lof]|--(?:selector|output|context|kubeconfig|field-selector|sort-by))[ =] *\S+"
)
_NAMESPACE: Final = re.compile(r"(?<!\S)(?:-n[ =]?|--namespace[ =]) *(\S+)")
_NAME: Final = re.compile(r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?")
_MAX_LENGTH: Final = 400


class PastedCommand(NamedTuple):
    """What a command asks for. A part that it does not name is empty."""

    namespace: str = ""
    kind: str = ""
    name: str = ""
    lists_all: bool = False
    """Whether it has nothing but a kind, and so asks for all objects of it."""


def read_command(line: str) -> PastedCommand | None:
    """Read a line with `kubectl get`, `describe` or `events`; None if it has none of them."""
    if (match := _COMMAND.search(line[:_MAX_LENGTH])) is None:
        return None
    places = [found.rstrip(".,:") for found in _NAMESPACE.findall(match[1])]
    rest = _WITH_VALUE.sub("", _NAMESPACE.sub("", match[1])).replace("/", " ").split()
    _, word, *names = *(argument for argument in rest if not argument.startswith("-")), ""
    kind = find_kind(word)
    name = names[0] if names[1:] == [""] else ""
    # In a sentence, any word may follow the kind.
    is_prose = match[0][0] == " " and line[: match.start()][-1:].isalpha() and name.isalpha()
    return PastedCommand(
        next(filter(_NAME.fullmatch, places), ""),
        kind.name if kind else "",
        name if kind and _NAME.fullmatch(name) and not is_prose else "",
        lists_all=match[1].split() == ["get", word] and not line[match.end() :].strip(" `"),
    )


def namespace_of_top(line: str) -> str:
    """Return the namespace that a line with `kubectl top` names; otherwise ""."""
    command = line[:_MAX_LENGTH].partition("|")[0]
    match = _NAMESPACE.search(command) if " top " in command else None
    return match[1].rstrip("`.,:") if match else ""


def is_typed(line: str) -> bool:
    """Return whether a line is a shell's prompt or a command, and so no output."""
    return bool(_PROMPT.match(line) or _COMMAND.search(line[:_MAX_LENGTH]))
