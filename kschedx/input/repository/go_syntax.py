"""Splits a Go template into its plain text and the tokens of its actions.

An *action* is what stands between `{{` and `}}`. Its end cannot be found by a search, because
braces may also stand in a string or a comment, as in `{{ "{{ .app }}" }}`. The grammar above the
tokens, such as whether each `if` has its `end`, is left to the Go in Helm.

Upstream: golang/go src/text/template/parse/lex.go.
"""

from enum import StrEnum, auto
from functools import lru_cache
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
from kschedx.input.repository.problems import RenderError

_SPACES: Final = " \t\r\n"
_TOKEN: Final = lazy_compile(
    r"""(?x)
      (?P<end>[ \t\r\n]-\}\}|\}\})
    | (?P<space>[ \t\r\n])
    | (?P<string>"(?:[^"\\\n]|\\.)*+"|`[^`]*+`)
    | (?P<constant>'(?:[^'\\\n]|\\.)*+'|[+-]?\.?[0-9](?:[eEpP][+-]|[\w.])*+)
    | (?P<field>\.\w+)
    | (?P<variable>\$\w*|\.)
    | (?P<word>\w+)
    | (?P<sign>:=|[^"'`])"""
)
_START: Final = lazy_compile(r"\{\{(-[ \t\r\n])?")
_MAX_EXCERPT: Final = 60


class TokenKind(StrEnum):
    """What a token is. The values are the names of the groups in `_TOKEN`."""

    END = auto()
    SPACE = auto()
    STRING = auto()
    CONSTANT = auto()
    """A number or a character."""
    FIELD = auto()
    """One step of a lookup, such as `.path`."""
    VARIABLE = auto()
    """A variable such as `$name`, or the dot by itself."""
    WORD = auto()
    """A keyword, or the name of a function."""
    SIGN = auto()
    """Punctuation, such as `|` or `(`."""


class Token(NamedTuple):
    """The smallest piece of an action."""

    kind: TokenKind
    text: str


class Action(NamedTuple):
    """An action, without its braces and without the spaces at its ends."""

    tokens: tuple[Token, ...]

    def __str__(self) -> str:
        return "".join(token.text for token in self.tokens)


Template = tuple[str | Action, ...]
"""Plain text and actions. Comments are left out, and so are the spaces that `{{-` removes."""


def excerpt(text: str) -> str:
    """Return the start of a piece of a template, on one line, for a message."""
    return printable(" ".join(text.split())[:_MAX_EXCERPT])


def invalid_template_error(why: str) -> RenderError:
    """Return the error for a template that Argo CD cannot parse."""
    return RenderError(f"its template is not valid: {excerpt(why)}")


@lru_cache(maxsize=4096)  # a text is filled in for each Application
def tokenize(text: str) -> Template:
    """Return the parts of a template. Raises RenderError if an action does not end."""
    parts: list[str | Action] = []
    position = 0
    while start := _START.search(text, position):
        plain = text[position : start.start()]
        parts.append(plain.rstrip(_SPACES) if start[1] else plain)
        position = start.end()
        if text.startswith("/*", position):
            position = _after_comment(text, position)
        else:
            action, position = _read_action(text, position)
            parts.append(action)
        if text.endswith(tuple(f"{space}-}}}}" for space in _SPACES), 0, position):
            position = len(text) - len(text[position:].lstrip(_SPACES))
    return (*parts, text[position:])


def _after_comment(text: str, start: int) -> int:
    """Return the position after the braces that end the comment at `start`."""
    end = text.find("*/", start + len("/*"))
    if end < 0:
        raise invalid_template_error("unclosed comment")
    following = _TOKEN.match(text, end + len("*/"))
    if following is None or following.lastgroup != TokenKind.END:
        raise invalid_template_error("comment ends before closing delimiter")
    return following.end()


def _read_action(text: str, position: int) -> tuple[Action, int]:
    """Return the action whose content begins at `position`, and the position after its braces."""
    tokens: list[Token] = []
    while match := _TOKEN.match(text, position):
        position = match.end()
        kind = TokenKind(str(match.lastgroup))
        follows_space = not tokens or tokens[-1].kind is TokenKind.SPACE
        if kind is TokenKind.END:
            return Action(tuple(tokens[:-1] if follows_space else tokens)), position
        if kind is not TokenKind.SPACE:
            tokens.append(Token(kind, match[0]))
        elif not follows_space:
            tokens.append(Token(kind, " "))
    why = "unclosed action" if position == len(text) else "unterminated quoted string"
    raise invalid_template_error(why)


def split_tags(text: str) -> list[str]:
    """Split a text at each `{{` and the next `}}`, as Argo CD does without `goTemplate`.

    The result has plain text at even indexes, and what stands between the braces at odd ones.
    """
    pieces: list[str] = []
    position = 0
    while (start := text.find("{{", position)) >= 0 and (end := text.find("}}", start + 2)) >= 0:
        pieces += (text[position:start], text[start + 2 : end])
        position = end + 2
    return [*pieces, text[position:]]


def split_actions(text: str) -> list[str | Action]:
    """Return the parts of a text that may be a template. An invalid one is split at its braces."""
    if "{{" not in text:
        return [text]
    try:
        return list(tokenize(text))
    except RenderError:
        return [
            Action((Token(TokenKind.SIGN, piece.strip()),)) if index % 2 else piece
            for index, piece in enumerate(split_tags(text))
        ]
