"""Variables: the values of a script, and the expansion of its words with them.

Upstream: POSIX.1-2024, Shell Command Language, 2.6 Word Expansions.
Differences: an unset variable is refused. Patterns are not matched with files, and the ~ in an
argument such as KEY=~/path stays.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.shell.limits import MAX_CHARACTERS, MAX_STEPS, Counted
from kschedx.changes.deploy.shell.programs import CONTEXT_INSTEAD
from kschedx.changes.deploy.shell.syntax import (
    NAME,
    UNKNOWN,
    Chain,
    Literal,
    SimpleCommand,
    Substitution,
    Variable,
    Word,
    unquoted_text,
)

_ASSIGNMENT: Final = lazy_compile(rf"({NAME})=(.*)")
_BLANKS: Final = lazy_compile(r"[ \t\n]+")
_PATTERN: Final = lazy_compile(r"[*?[]")
_USUAL_NAME: Final = lazy_compile(r"[A-Z_][A-Z0-9_]{0,39}|(?:[A-Z]?[a-z_]++){1,4}[0-9]?")
"""The names that a message shows. Any other may be the end of a password with a $ in it."""
_RESERVED: Final = {
    r"KUBECONFIG|KUBERNETES_MASTER|HELM_KUBE[A-Z_]+": CONTEXT_INSTEAD,
    r"HELM_NAMESPACE": "name the namespace with -n",
    r"HELM_(DRIVER|[A-Z]+_HOME|(REPOSITORY|REGISTRY)_(CONFIG|CACHE))": "set it for kschedx itself",
    r"IFS|PATH|RANDOM|SECONDS|LINENO|GROUPS|E?UID|PPID|SHELLOPTS|BASH[A-Z_]*|_": "leave it out",
}
"""The variables that would change what bash, kubectl or Helm do, each with a hint."""
_MIN_SECRET_LENGTH: Final = 4


def require_ordinary(name: str) -> None:
    """Raise ShellError for a variable that means more than its value."""
    for pattern, hint in _RESERVED.items():
        if re.fullmatch(pattern, name):
            raise ShellError(f"kschedx cannot follow a change of {name}", hint)


def assignment_in(word: Word) -> tuple[str, Word] | None:
    """Return the two sides of NAME=VALUE; None for any other word. Raises ShellError."""
    match = _ASSIGNMENT.fullmatch(unquoted_text(word[:1]))
    if match is None:
        return None
    value = [Literal(match[2], is_quoted=False), *word[1:]]
    if ":~" in f":{unquoted_text(value)}":
        raise ShellError("kschedx cannot read a ~ that a shell would expand", "write out the path")
    return match[1], value


class Variables:
    """The variables of one run of a script."""

    def __init__(
        self,
        values: Mapping[str, str],
        substitute: Callable[[Sequence[Chain]], str],
        refuse: Callable[[KschedxError], None],
    ) -> None:
        self.values = dict(values)
        self.used: dict[str, str] = {}
        """The variables of the current command."""
        self.steps = Counted(MAX_STEPS, "steps of expansion")
        self.characters = Counted(MAX_CHARACTERS, "characters after expansion")
        self._substitute = substitute
        self._refuse = refuse

    def assign(self, name: str, value: str) -> None:
        """Set a variable. Raises ShellError."""
        self.values[name] = value
        require_ordinary(name)

    def count(self, command: SimpleCommand) -> None:
        """Count the work for a command, even if its words are not expanded."""
        self.steps.add(1 + sum(map(len, command.words)))
        self.characters.add(sum(len(unquoted_text(word)) for word in command.words))

    def text(self, word: Word) -> str:
        """Expand a word without splitting it, as in an assignment."""
        return "".join(piece.text for piece in self._pieces(word))

    def fields(self, words: Sequence[Word], *, allows_patterns: bool = True) -> tuple[str, ...]:
        """Expand words, and split what is not quoted at its blanks."""
        fields: list[str] = []
        for word in words:
            pieces = list(self._pieces(word))
            if not allows_patterns and _PATTERN.search(unquoted_text(pieces)):
                hint = "write out the names, or give the folder to -f"
                self._refuse(ShellError("kschedx cannot read a pattern for files", hint))
                pieces.append(Literal(UNKNOWN))
            fields += _split(pieces)
        self.steps.add(len(fields))
        return tuple(fields)

    def without_values(self, error: KschedxError) -> KschedxError:
        """Return an error of the current command, with the names of variables for their values."""
        message = error.message
        for name, value in self.used.items():
            for word in dict.fromkeys([value, *re.split(r"[\s,=/]+", value)]):
                if len(word) >= _MIN_SECRET_LENGTH:
                    message = message.replace(word, f"${name}")
        return KschedxError(error.code, message, hint=error.hint, exit_code=error.exit_code)

    def _pieces(self, word: Word) -> Iterator[Literal]:
        for part in word:
            if isinstance(part, Variable):
                yield from self._variable(part)
            elif isinstance(part, Substitution):
                output = self._substitute(part.body)
                yield self._counted(Literal(output.rstrip("\n"), part.is_quoted))
            else:
                yield self._counted(part)

    def _variable(self, variable: Variable) -> Iterator[Literal]:
        value = self.values.get(variable.name)
        if not value and variable.default is not None:
            yield from self._pieces(variable.default or [Literal("", variable.is_quoted)])
        elif value is None:
            self._refuse(_unset(variable.name))
            yield self._counted(Literal(UNKNOWN))
        else:
            self.used[variable.name] = value
            yield self._counted(Literal(value, variable.is_quoted))

    def _counted(self, piece: Literal) -> Literal:
        self.characters.add(len(piece.text))
        self.steps.add()
        return piece


def _split(pieces: Sequence[Literal]) -> list[str]:
    fields: list[list[str]] = [[]]
    for piece in pieces:
        first, *others = [piece.text] if piece.is_quoted else _BLANKS.split(piece.text)
        if first or piece.is_quoted:
            fields[-1].append(first)
        fields += ([text] if text else [] for text in others)
    return ["".join(field) for field in fields if field]


def _unset(name: str) -> ShellError:
    if not _USUAL_NAME.fullmatch(name):
        hint = "give it with --env NAME=VALUE, or put the $ in single quotes"
        return ShellError("a variable is not set", hint)
    hint = f"set it in the script, or give it with --env {name}=VALUE"
    return ShellError(f"the variable {name} is not set", hint)
