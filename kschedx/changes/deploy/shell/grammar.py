"""Parses the tokens of a script into statements, with tree-sitter's grammar for bash.

The parser gets an outline in which each word is the letter w, as it misreads many real words.
Only the nodes that are named here are read, and they must account for every word.
"""

from collections.abc import Iterator, Sequence
from enum import Enum, auto
from re import fullmatch
from typing import Final

import tree_sitter_bash
from tree_sitter import Language, Node, Parser

from kschedx.base.record import Record
from kschedx.changes.deploy.shell.limits import require_depth
from kschedx.changes.deploy.shell.problems import Problems
from kschedx.changes.deploy.shell.programs import BRANCH_INSTEAD
from kschedx.changes.deploy.shell.syntax import (
    NAME,
    UNKNOWN,
    Chain,
    ForLoop,
    Literal,
    OrTrue,
    Pipeline,
    SimpleCommand,
    Word,
    unquoted_text,
)

_BASH: Final = Language(tree_sitter_bash.language())
_WORD: Final = "w"
_OPENING: Final = ("do", "if", "then", "elif", "else", "while", "until", "{", "!")
_CLOSING: Final = ("done", "fi", "esac", "}")
_BEFORE_NAME: Final = ("for", "case", "function")
_AFTER_NAME: Final = (("for", _WORD, "in"), ("case", _WORD, "in"), ("function", _WORD, "{"))
_LINE_BREAKS: Final = {**dict.fromkeys((_WORD, *_CLOSING), ";"), ")": "\n"}
"""What a line break becomes after a symbol. The grammar overlooks some, but never a semicolon."""
_ONE_BY_ONE: Final = "write the commands one after the other"
_REFUSED: Final = {
    "if_statement": ("if", BRANCH_INSTEAD),
    "case_statement": ("case", BRANCH_INSTEAD),
    "negated_command": ("!", BRANCH_INSTEAD),
    "while_statement": ("while or until", "wait with kubectl wait, and repeat with for"),
    "function_definition": ("a function", "write its commands where it is called"),
    "subshell": ("a subshell", _ONE_BY_ONE),
    "compound_statement": ("commands in braces", _ONE_BY_ONE),
    "&": ("a command in the background", _ONE_BY_ONE),
    "||": ("||, except in || true", "write || true, or use set -e to stop at a failure"),
    "for_statement": ("this for loop", "write for NAME in WORDS; do ...; done, outside of pipes"),
}
_BROKEN: Final = "the syntax of this line", "check the script with bash -n"
_STATEMENTS: Final = ("command", "pipeline", "list")


class TokenKind(Enum):
    """What a token is."""

    WORD = auto()
    INPUT = auto()
    """A here-document."""
    OUTPUT = auto()
    """A redirection of output or errors."""
    OPERATOR = auto()


class ShellToken(Record):
    """A word, a redirection or an operator."""

    kind: TokenKind
    line: int
    text: str = ""
    """The operator, or the whole redirection of an output."""
    word: Word = ()


def statements_of(tokens: Sequence[ShellToken], problems: Problems) -> list[Chain]:
    """Return the statements that can be read, and report the others. Raises TooLargeError."""
    return _Outline(tokens, problems).statements()


def _symbol(token: ShellToken, before: Sequence[str]) -> str:
    """Return what stands for a token in the outline, after the two symbols `before`."""
    last = before[-1] if before else ";"
    if token.text == "\n":
        return _LINE_BREAKS.get(last, "")
    if token.kind is TokenKind.OPERATOR:
        return token.text
    if token.kind is TokenKind.OUTPUT and last in _CLOSING:
        return ""  # nothing reads what a loop prints
    text = unquoted_text(token.word)
    is_first = last not in (_WORD, "in", *_BEFORE_NAME)
    is_keyword = is_first and text in (*_OPENING, *_CLOSING, *_BEFORE_NAME)
    return text if is_keyword or (*before, text) in _AFTER_NAME else _WORD


class _Outline:
    def __init__(self, tokens: Sequence[ShellToken], problems: Problems) -> None:
        self._problems = problems
        self._symbols: list[str] = []
        self._tokens: list[ShellToken] = []
        """The token of each byte of the outline."""
        self._unread: set[int] = set()
        """The places of the words that no node has accounted for."""
        self._is_refused = False
        for token in tokens:
            symbol = _symbol(token, self._symbols[-2:])
            if symbol == _WORD:
                self._unread.add(len(self._tokens))
            if symbol:
                self._symbols.append(symbol)
                self._tokens += [token] * len(f"{symbol} ")

    def statements(self) -> list[Chain]:
        outline = " ".join(self._symbols) + "\n"
        root = Parser(_BASH).parse(outline.encode()).root_node
        statements = self._block([root] if root.is_error else root.children, 0)
        if not self._is_refused and (root.has_error or self._unread):
            token = self._tokens[min(self._unread, default=-1)]
            self._problems.cannot_read(token.line, *_BROKEN)
        return statements

    def _token(self, node: Node) -> ShellToken:
        return self._tokens[min(node.start_byte, len(self._tokens) - 1)]

    def _take_word(self, node: Node) -> ShellToken:
        """Return the token of a node that must be exactly one word."""
        if node.text != _WORD.encode():
            self._report(node)
            return ShellToken(TokenKind.WORD, 0, word=[Literal(UNKNOWN)])
        self._unread.discard(node.start_byte)
        return self._token(node)

    def _block(self, nodes: Sequence[Node], depth: int) -> list[Chain]:
        return [list(self._chain(node, depth)) for node in nodes if node.type != ";"]

    def _chain(self, node: Node, depth: int) -> Iterator[Pipeline | ForLoop | OrTrue]:
        require_depth(depth)
        links = _links(node)
        while links:
            first, *piped = links.pop(0)
            if first.type == "||" and links and self._is_true(links[0]):
                self._take_word(links.pop(0)[0])
                yield OrTrue()
            elif first.type == "for_statement" and not piped:
                yield from self._loop(first, depth)
            elif first.type != "&&":
                yield from self._pipeline([first, *piped], depth)

    def _is_true(self, stages: Sequence[Node]) -> bool:
        is_word = [each.text for each in stages] == [_WORD.encode()]
        return is_word and unquoted_text(self._token(stages[0]).word) in ("true", ":")

    def _pipeline(self, stages: Sequence[Node], depth: int) -> Chain:
        if others := [each for each in stages if each.type != "command"]:
            return [link for each in others for link in self._refuse(each, depth)]
        return [Pipeline(self._token(stages[0]).line, list(map(self._command, stages)))]

    def _command(self, node: Node) -> SimpleCommand:
        tokens = list(map(self._take_word, node.children))
        inputs = [token.word for token in tokens if token.kind is TokenKind.INPUT]
        outputs = {token.text for token in tokens if token.kind is TokenKind.OUTPUT}
        return SimpleCommand(
            words=[token.word for token in tokens if token.kind is TokenKind.WORD],
            stdin=inputs[-1] if inputs else None,
            redirects_output=bool(outputs - {"2>/dev/null"}),
        )

    def _loop(self, node: Node, depth: int) -> Chain:
        shape = " ".join(child.type for child in node.children)
        if not fullmatch("for variable_name in( word)+ ; do_group", shape):
            return self._refuse(node, depth)
        _, variable, _, *values, _, group = node.children
        name = unquoted_text(self._take_word(variable).word)
        tokens = list(map(self._take_word, values))
        body = self._block(group.children[1:-1], depth + 1)
        has_only_words = all(token.kind is TokenKind.WORD for token in tokens)
        if not (fullmatch(NAME, name) and has_only_words and body):
            self._report(node)
        return [ForLoop(self._token(node).line, name, [token.word for token in tokens], body)]

    def _report(self, node: Node) -> None:
        self._is_refused = True
        self._problems.cannot_read(self._token(node).line, *_REFUSED.get(node.type, _BROKEN))

    def _refuse(self, node: Node, depth: int) -> Chain:
        """Report a node. Return the statements in it, so that their problems are listed too."""
        self._report(node)
        found: list[Pipeline | ForLoop | OrTrue] = []
        rest = node.children[::-1]
        while rest:
            inner = rest.pop()
            is_body = inner.type == "compound_statement"
            if not is_body and inner.type in (*_STATEMENTS, *_REFUSED):
                found += (*self._chain(inner, depth + 1), OrTrue())
            else:
                rest += inner.children[::-1]
        return found


def _links(node: Node) -> list[list[Node]]:
    """Return the operators of a list, and the stages of each pipeline between them.

    The tree's own nesting is ignored, as it may put a list inside a long pipeline.
    """
    links: list[list[Node]] = []
    is_piped = False
    rest = [node]
    while rest:
        each = rest.pop()
        if each.type in ("list", "pipeline"):
            rest += each.children[::-1]
        elif each.type == "|" and links:
            is_piped = True
        elif is_piped:
            links[-1].append(each)
            is_piped = False
        else:
            links.append([each])
    return links
