"""Holds the variables of a shell script, and expands its words as bash would.

With APPS="web api", the words `kubectl delete deploy $APPS` expand to five arguments, which POSIX
calls "fields". A variable may hold a secret, so error messages show its name in place of its value.
To "refuse" something is to report that `kschedx try` cannot read it.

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
from kschedx.changes.deploy.shell.limits import MAX_CHARACTERS, MAX_STEPS, LimitedCounter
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
_FILE_PATTERN: Final = lazy_compile(r"[*?[]")
"""The characters that make a word a pattern for file names."""
_USUAL_NAME: Final = lazy_compile(r"[A-Z_][A-Z0-9_]{0,39}|(?:[A-Z]?[a-z_]++){1,4}[0-9]?")
"""The variable names that a message may show. Any other may be the end of a password with a $."""
_RESERVED: Final = frozendict() | {
    r"KUBECONFIG|KUBERNETES_MASTER|HELM_KUBE[A-Z_]+": CONTEXT_INSTEAD,
    r"HELM_NAMESPACE": "name the namespace with -n",
    r"HELM_(DRIVER|[A-Z]+_HOME|(REPOSITORY|REGISTRY)_(CONFIG|CACHE))": "set it for kschedx itself",
    r"IFS|PATH|RANDOM|SECONDS|LINENO|GROUPS|E?UID|PPID|SHELLOPTS|BASH[A-Z_]*|_": "leave it out",
}
"""The variables that would change what bash, kubectl or Helm do, each with a hint."""
_MIN_SECRET_LENGTH: Final = 4
"""Values and parts of values that are shorter than this are not hidden in error messages."""


def require_unreserved_name(name: str) -> None:
    """Raise ShellError for a variable such as KUBECONFIG, which changes what programs do."""
    for pattern, hint in _RESERVED.items():
        if re.fullmatch(pattern, name):
            raise ShellError(f"kschedx cannot follow a change of {name}", hint)


def assignment_in(word: Word) -> tuple[str, Word] | None:
    """Return the name and the value of a word NAME=VALUE; None for any other word.

    Raises ShellError if the value has a ~ that bash would expand.
    """
    match = _ASSIGNMENT.fullmatch(unquoted_text(word[:1]))
    if match is None:
        return None
    value = [Literal(match[2], is_quoted=False), *word[1:]]
    # In an assignment, bash expands a ~ at the start of the value and after each colon.
    if ":~" in f":{unquoted_text(value)}":
        raise ShellError("kschedx cannot read a ~ that a shell would expand", "write out the path")
    return match[1], value


class Variables:
    """The variables of one run of a script.

    `substitute` returns the output of a `$(...)`, and `refuse` reports an error.
    """

    def __init__(
        self,
        values: Mapping[str, str],
        substitute: Callable[[Sequence[Chain]], str],
        refuse: Callable[[KschedxError], None],
    ) -> None:
        self.values = dict(values)
        self.used: dict[str, str] = {}
        """The variables that the current command has expanded, with their values."""
        self.steps = LimitedCounter(MAX_STEPS, "steps of expansion")
        self.characters = LimitedCounter(MAX_CHARACTERS, "characters after expansion")
        self._substitute = substitute
        self._refuse = refuse

    def assign(self, name: str, value: str) -> None:
        """Set a variable. Raises ShellError if its name is reserved, such as KUBECONFIG."""
        self.values[name] = value
        require_unreserved_name(name)

    def count(self, command: SimpleCommand) -> None:
        """Count a command's size towards the script's limits, even if it is never expanded."""
        self.steps.add(1 + sum(map(len, command.words)))
        self.characters.add(sum(len(unquoted_text(word)) for word in command.words))

    def text(self, word: Word) -> str:
        """Expand a word without splitting it, as in an assignment."""
        return "".join(piece.text for piece in self._expand_parts(word))

    def fields(self, words: Sequence[Word], *, allows_patterns: bool = True) -> tuple[str, ...]:
        """Expand words into arguments, splitting unquoted values at their blanks.

        Unless it `allows_patterns`, a word with an unquoted `*`, `?` or `[` is refused.
        """
        fields: list[str] = []
        for word in words:
            pieces = list(self._expand_parts(word))
            if not allows_patterns and _FILE_PATTERN.search(unquoted_text(pieces)):
                hint = "write out the names, or give the folder to -f"
                self._refuse(ShellError("kschedx cannot read a pattern for files", hint))
                pieces.append(Literal(UNKNOWN))
            fields += _split_into_fields(pieces)
        self.steps.add(len(fields))
        return tuple(fields)

    def without_values(self, error: KschedxError) -> KschedxError:
        """Return a copy of the current command's error, with `$NAME` in place of each value."""
        message = error.message
        for name, value in self.used.items():
            for word in dict.fromkeys([value, *re.split(r"[\s,=/]+", value)]):
                if len(word) >= _MIN_SECRET_LENGTH:
                    message = message.replace(word, f"${name}")
        return KschedxError(error.code, message, hint=error.hint, exit_code=error.exit_code)

    def _expand_parts(self, word: Word) -> Iterator[Literal]:
        """Yield the parts of a word, with variables and substitutions replaced by their text."""
        for part in word:
            if isinstance(part, Variable):
                yield from self._expand_variable(part)
            elif isinstance(part, Substitution):
                output = self._substitute(part.body)
                yield self._count_piece(Literal(output.rstrip("\n"), part.is_quoted))
            else:
                yield self._count_piece(part)

    def _expand_variable(self, variable: Variable) -> Iterator[Literal]:
        value = self.values.get(variable.name)
        if not value and variable.default is not None:
            yield from self._expand_parts(variable.default or [Literal("", variable.is_quoted)])
        elif value is None:
            self._refuse(_unset_variable_error(variable.name))
            yield self._count_piece(Literal(UNKNOWN))
        else:
            self.used[variable.name] = value
            yield self._count_piece(Literal(value, variable.is_quoted))

    def _count_piece(self, piece: Literal) -> Literal:
        """Count a piece of expanded text towards the script's limits, and return the piece."""
        self.characters.add(len(piece.text))
        self.steps.add()
        return piece


def _split_into_fields(pieces: Sequence[Literal]) -> list[str]:
    """Join the pieces of one expanded word, and split the result at its unquoted blanks."""
    # Each field is a list of texts. A field without any text is dropped, whereas a quoted empty
    # string gives an empty argument.
    fields: list[list[str]] = [[]]
    for piece in pieces:
        if piece.is_quoted:
            fields[-1].append(piece.text)
            continue
        first, *others = _BLANKS.split(piece.text)
        if first:
            fields[-1].append(first)
        fields += ([text] if text else [] for text in others)
    return ["".join(field) for field in fields if field]


def _unset_variable_error(name: str) -> ShellError:
    if not _USUAL_NAME.fullmatch(name):
        hint = "give it with --env NAME=VALUE, or put the $ in single quotes"
        return ShellError("a variable is not set", hint)
    hint = f"set it in the script, or give it with --env {name}=VALUE"
    return ShellError(f"the variable {name} is not set", hint)
