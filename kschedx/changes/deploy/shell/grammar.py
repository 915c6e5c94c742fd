"""Parses the tokens of a shell script into statements, with tree-sitter's grammar for bash.

That grammar misreads many real words, so the parser gets only an "outline" of the script, in which
each word is the letter w. For example, `kubectl get pods && echo done` becomes `w w w && w w`. The
position of a node in the outline then leads back to its token.

Only commands, pipes, `&&`, `|| true`, `for` loops and one form of `while` are supported. Any other
node is reported as a problem, and so is a word that no node accounts for.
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
    Statement,
    WhileLoop,
    Word,
    unquoted_text,
)

_BASH: Final = Language(tree_sitter_bash.language())
_WORD: Final = "w"
"""The symbol that stands for any word or redirection in the outline."""
_OPENING_KEYWORDS: Final = ("do", "if", "then", "elif", "else", "while", "until", "{", "!")
"""The keywords that are followed by a command."""
_CLOSING_KEYWORDS: Final = ("done", "fi", "esac", "}")
"""The keywords that end a compound statement."""
_KEYWORDS_BEFORE_NAME: Final = ("for", "case", "function")
"""The keywords that are followed by a name or a value, and not by a command."""
_KEYWORDS_AFTER_NAME: Final = (
    ("for", _WORD, "in"),
    ("case", _WORD, "in"),
    ("function", _WORD, "{"),
)
"""The three-symbol sequences whose last symbol is a keyword, although it follows a word."""
_LINE_BREAKS: Final = frozendict() | {**dict.fromkeys((_WORD, *_CLOSING_KEYWORDS), ";"), ")": "\n"}
"""What a line break becomes in the outline, by the symbol before it. Elsewhere it is dropped.

The grammar overlooks some line breaks, but never a semicolon.
"""
_ONE_BY_ONE: Final = "write the commands one after the other"
_UNSUPPORTED_NODES: Final = frozendict() | {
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
"""The unsupported types of nodes, each with its name in the error message and a hint."""
_SYNTAX_ERROR: Final = "the syntax of this line", "check the script with bash -n"
"""The name and the hint for any other node that cannot be read."""
_STATEMENTS: Final = ("command", "pipeline", "list")
"""The types of nodes for supported statements. A "list" is joined by `&&` or `||`."""


class TokenKind(Enum):
    """The kind of a `ShellToken`."""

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
    """The text of an operator, or of an output redirection with its target; else empty."""
    word: Word = ()
    """The parts of a word, or of the text of a here-document."""


def statements_of(tokens: Sequence[ShellToken], problems: Problems) -> list[Chain]:
    """Return the statements that can be read, and add the others to `problems`.

    Raises TooLargeError if the statements are nested too deeply.
    """
    return _Outline(tokens, problems).statements()


def _outline_symbol(token: ShellToken, before: Sequence[str]) -> str:
    """Return the symbol for a token in the outline; empty if the token is left out.

    `before` has the last two symbols of the outline so far.
    """
    previous = before[-1] if before else ";"
    if token.text == "\n":
        return _LINE_BREAKS.get(previous, "")
    if token.kind is TokenKind.OPERATOR:
        return token.text
    if token.kind is TokenKind.OUTPUT and previous in _CLOSING_KEYWORDS:
        return ""  # as in `done >/dev/null`; nothing reads what a loop prints
    text = unquoted_text(token.word)
    # A word such as "done" is a keyword only at the start of a command.
    starts_command = previous not in (_WORD, "in", *_KEYWORDS_BEFORE_NAME)
    is_keyword = starts_command and text in (
        *_OPENING_KEYWORDS,
        *_CLOSING_KEYWORDS,
        *_KEYWORDS_BEFORE_NAME,
    )
    return text if is_keyword or (*before, text) in _KEYWORDS_AFTER_NAME else _WORD


class _Outline:
    """Builds the outline of a script, and turns its parse tree into statements."""

    def __init__(self, tokens: Sequence[ShellToken], problems: Problems) -> None:
        self._problems = problems
        self._symbols: list[str] = []
        self._tokens: list[ShellToken] = []
        """The token of each byte of the outline."""
        self._unread_words: set[int] = set()
        """The byte offsets of the words that no node has accounted for yet."""
        self._has_reported = False
        for token in tokens:
            symbol = _outline_symbol(token, self._symbols[-2:])
            if symbol == _WORD:
                self._unread_words.add(len(self._tokens))
            if symbol:
                self._symbols.append(symbol)
                self._tokens += [token] * len(f"{symbol} ")

    def statements(self) -> list[Chain]:
        outline = " ".join(self._symbols) + "\n"
        root = Parser(_BASH).parse(outline.encode()).root_node
        statements = self._read_block([root] if root.is_error else root.children, 0)
        if not self._has_reported and (root.has_error or self._unread_words):
            # Blame the first word that was not read, or else the end of the script.
            token = self._tokens[min(self._unread_words, default=-1)]
            self._problems.cannot_read(token.line, *_SYNTAX_ERROR)
        return statements

    def _token_of(self, node: Node) -> ShellToken:
        return self._tokens[min(node.start_byte, len(self._tokens) - 1)]

    def _take_word(self, node: Node) -> ShellToken:
        """Return the token of a node that must be exactly one word, and mark the word as read."""
        if node.text != _WORD.encode():
            self._report(node)
            return ShellToken(TokenKind.WORD, 0, word=[Literal(UNKNOWN)])
        self._unread_words.discard(node.start_byte)
        return self._token_of(node)

    def _read_block(self, nodes: Sequence[Node], depth: int) -> list[Chain]:
        return [list(self._read_chain(node, depth)) for node in nodes if node.type != ";"]

    def _read_chain(self, node: Node, depth: int) -> Iterator[Statement | OrTrue]:
        """Yield the statements of a node such as `a | b && c || true`, in order."""
        require_depth(depth)
        links = _flatten_chain(node)
        while links:
            first, *piped = links.pop(0)
            if first.type == "||" and links and self._is_true_command(links[0]):
                self._take_word(links.pop(0)[0])
                yield OrTrue()
            elif first.type == "for_statement" and not piped:
                yield from self._read_loop(first, depth)
            elif not piped and (loop := self._read_waiting_loop(first)):
                yield loop
            elif first.type != "&&":  # any other `||` gets here too, and is refused
                yield from self._read_pipeline([first, *piped], depth)

    def _is_true_command(self, stages: Sequence[Node]) -> bool:
        """Return whether the stages of a pipeline are just the command `true` or `:`."""
        is_one_word = [stage.text for stage in stages] == [_WORD.encode()]
        return is_one_word and unquoted_text(self._token_of(stages[0]).word) in ("true", ":")

    def _read_pipeline(self, stages: Sequence[Node], depth: int) -> Chain:
        """Return a chain with one pipeline. Stages that are not simple commands are refused."""
        unsupported = [stage for stage in stages if stage.type != "command"]
        if unsupported:
            return [link for stage in unsupported for link in self._refuse(stage, depth)]
        return [Pipeline(self._token_of(stages[0]).line, list(map(self._read_command, stages)))]

    def _read_command(self, node: Node) -> SimpleCommand:
        tokens = list(map(self._take_word, node.children))
        inputs = [token.word for token in tokens if token.kind is TokenKind.INPUT]
        outputs = {token.text for token in tokens if token.kind is TokenKind.OUTPUT}
        return SimpleCommand(
            words=[token.word for token in tokens if token.kind is TokenKind.WORD],
            stdin=inputs[-1] if inputs else None,
            redirects_output=bool(outputs - {"2>/dev/null"}),
            saved_files=tuple(text.lstrip(">") for text in outputs if text.endswith(".json")),
        )

    def _read_loop(self, node: Node, depth: int) -> Chain:
        """Return a chain with one loop. Any form but `for NAME in WORDS; do ...` is refused."""
        shape = " ".join(child.type for child in node.children)
        if not fullmatch("for variable_name in( word)+ ; do_group", shape):
            return self._refuse(node, depth)
        _for, variable, _in, *values, _semicolon, group = node.children
        name = unquoted_text(self._take_word(variable).word)
        tokens = list(map(self._take_word, values))
        body = self._read_block(group.children[1:-1], depth + 1)  # without "do" and "done"
        has_only_words = all(token.kind is TokenKind.WORD for token in tokens)
        if not (fullmatch(NAME, name) and has_only_words and body):
            self._report(node)
        return [ForLoop(self._token_of(node).line, name, [token.word for token in tokens], body)]

    def _read_waiting_loop(self, node: Node) -> WhileLoop | None:
        """Return the loop for `while A | B; do C; done`, and None for any other node."""
        if not fullmatch(rb"while (w )+\| (w )+; do (w )+; done", node.text or b""):
            return None
        _while, pipeline, _semicolon, group = node.children
        first, _pipe, second = pipeline.children
        line = self._token_of(node).line
        condition = Pipeline(line, [self._read_command(first), self._read_command(second)])
        return WhileLoop(line, condition, self._read_command(group.children[1]))

    def _report(self, node: Node) -> None:
        """Add the problem that a node cannot be read."""
        self._has_reported = True
        what, hint = _UNSUPPORTED_NODES.get(node.type, _SYNTAX_ERROR)
        self._problems.cannot_read(self._token_of(node).line, what, hint)

    def _refuse(self, node: Node, depth: int) -> Chain:
        """Report an unsupported node, and return the statements inside it.

        The caller reads those statements like any others, so that their problems are listed too.
        """
        self._report(node)
        statements: list[Statement | OrTrue] = []
        stack = node.children[::-1]
        while stack:
            inner = stack.pop()
            is_body = inner.type == "compound_statement"  # such as the braces of a function
            if not is_body and inner.type in (*_STATEMENTS, *_UNSUPPORTED_NODES):
                # With `|| true`, no statement depends on the success of the one before it.
                statements += (*self._read_chain(inner, depth + 1), OrTrue())
            else:
                stack += inner.children[::-1]
        return statements


def _flatten_chain(root: Node) -> list[list[Node]]:
    """Return the pipelines and operators of a statement: `a | b && c` gives [[a, b], [&&], [c]].

    The tree's own nesting is ignored, as the grammar may put an `&&` list inside a long pipeline.
    """
    links: list[list[Node]] = []
    is_after_pipe = False
    stack = [root]
    while stack:
        node = stack.pop()
        if node.type in ("list", "pipeline"):
            stack += node.children[::-1]
        elif node.type == "|" and links:
            is_after_pipe = True
        elif is_after_pipe:
            links[-1].append(node)
            is_after_pipe = False
        else:
            links.append([node])
    return links
