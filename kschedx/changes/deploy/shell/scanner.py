"""Splits a shell script into tokens: words with their quoting, redirections and operators.

This is the first step in reading a script for `kschedx try`; `grammar.py` then groups the tokens
into statements. A word is a list of parts: `web-"$ENV"` is a `Literal` and a quoted `Variable`.
What is not supported, such as arithmetic, is "refused": it is added to the script's `Problems` and
replaced with `UNKNOWN`, so that the scan can go on.

tree-sitter does not do this step, because it misreads many words. See decision 15 in
docs/decisions.

Upstream: POSIX.1-2024, Shell Command Language, 2.2 Quoting, 2.3 Token Recognition and 2.7.4
Here-Document.
"""

import copy
import re
from collections.abc import Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.shell.exit_status import LAST_STATUS
from kschedx.changes.deploy.shell.grammar import ShellToken, TokenKind, statements_of
from kschedx.changes.deploy.shell.limits import (
    MAX_OPERATORS,
    MAX_STEPS,
    LimitedCounter,
    require_depth,
)
from kschedx.changes.deploy.shell.problems import Problems
from kschedx.changes.deploy.shell.syntax import (
    NAME,
    UNKNOWN,
    Chain,
    Literal,
    Substitution,
    Variable,
    Word,
    WordPart,
    unquoted_text,
)

_SPACE: Final = r"(?m)(?:^[ \t]*\$ )?(?:[ \t]|\\\n)*+(?:#.*)?"
"""What may lie between tokens: a pasted "$ " prompt, blanks, continued lines and a comment."""
_REDIRECTION: Final = r"(&>>?|[0-9]*+(?:<<[<-]?|>>|[<>]&?))(?!\()(?:[ \t]|\\\n)*+"
"""An operator such as `>`, `2>&` or `<<-`, which is captured, and the blanks after it."""
_OPERATOR: Final = r"\n|&&|\|\||\|&|;;|[;&|)]|\((?!\()"
_HARMLESS_REDIRECTION: Final = lazy_compile(r"[12&]?>>?/dev/null|>&/dev/null|2>&1|1?>&2")
"""The supported redirections of output: to /dev/null, or between stdout and stderr."""
_SAVING_REDIRECTION: Final = lazy_compile(r">>?saved-[a-z0-9.-]+\.json")
"""The redirection with which a fix saves a copy of an object before it deletes it."""
_BRACES_OR_TILDE: Final = lazy_compile(r"\{[^{}]*(,|\.\.)|^~")
"""What bash would expand in an unquoted word: `{a,b}`, `{1..3}` or a leading `~`."""
_WRITE_OUT_HINT: Final = "write out the value, or give it with --env NAME=VALUE"
_CLOSE_HINT: Final = "close it, or put it in single quotes"
_UNSUPPORTED_EXPANSIONS: Final = frozendict() | {
    r"\$?\((?=\()|\$\[": ("arithmetic", _WRITE_OUT_HINT),
    r"(?<==)\(": ("an array", 'write NAMES="a b", and for NAME in $NAMES'),
    r"[<>]\(": ("a process substitution", "save the output, and name that file"),
    r"\$[-0-9@*#$!]": ("an argument or a special variable", "use a name, and --env NAME=VALUE"),
    r"\$\\\n": ("a line break after $", "join the lines"),
    r"`[^`]*`?": ("these backquotes", "write $(...)"),
}
"""The patterns that begin an unsupported expansion, each with its name and a hint."""


class _Quoting(Record):
    """The patterns of the characters that stand for themselves in one kind of text."""

    plain: str
    """A run of characters without a special meaning."""
    escaped: str
    """A backslash escape or a single-quoted string. Its groups capture the text that it gives."""


_UNQUOTED: Final = _Quoting(r"""[^ \t\n'"\\$`|&;<>()]+""", r"\\(.)|'([^']*)'")
_IN_DOUBLE_QUOTES: Final = _Quoting(r'[^"\\$`]+|\\', r'\\([$`"\\])')
_IN_HERE_DOCUMENT: Final = _Quoting(r"[^\\$`]+|\\", r"\\([$`\\])")
_IN_DEFAULT: Final = _Quoting(r"""[^'"\\$`{}~<>]+""", r"\\([$`\\])")
"""The quoting of the default value in `${NAME:-default}`."""


class _HereDocument(Record):
    """A here-document whose text begins on the next line."""

    line: int
    mark: Word
    """The word that ends the text, such as EOF."""
    strips_tabs: bool
    body: list[WordPart]
    """The parts of the text. The token shares this list, which is filled at the end of the line."""


def parse_script(text: str, problems: Problems) -> Sequence[Chain]:
    """Return the statements that can be read, and add the others to `problems`.

    Raises UnreadableError if the script has a NUL character or exceeds a limit.
    """
    if UNKNOWN in text:
        raise UnreadableError("the script has a NUL character", "save it as UTF-8")
    scanner = _Scanner(_with_line_feeds(text), problems)
    return statements_of(scanner.tokens(), problems)


def _with_line_feeds(text: str) -> str:
    """Return a script with LF at the ends of its lines, where it has CR LF, or only ever CR."""
    # A command of one line may have a CR within quotes. It then neither is a comment, nor ends so.
    if "\n" not in text and (text.endswith("\r") or text.lstrip().startswith("#")):
        return text.replace("\r", "\n")
    return text.replace("\r\n", "\n")


class _Scanner:
    """A cursor in the text of a script. Its `_read` methods consume what they return."""

    def __init__(self, text: str, problems: Problems) -> None:
        self._text = text
        self._problems = problems
        self._position = 0
        self._line = 1
        self._depth = 0
        self._operators = LimitedCounter(MAX_OPERATORS, "commands and operators")
        self._steps = LimitedCounter(MAX_STEPS, "words and parts of words")

    def tokens(self, *, in_parentheses: bool = False) -> list[ShellToken]:
        """Return the tokens up to the end of the text.

        With `in_parentheses`, a "(" has just been read, and the tokens end at its ")".
        """
        tokens: list[ShellToken] = []
        pending: list[_HereDocument] = []  # their text begins after the next line break
        first_line = self._line
        open_parentheses = 1
        while self._take(_SPACE) and self._position < len(self._text):
            token = self._read_token(pending)
            open_parentheses += {"(": 1, ")": -1}.get(token.text, 0)
            if in_parentheses and not open_parentheses:
                break
            while pending and token.text == "\n":
                self._read_here_document(pending.pop(0))
            is_blank_line = token.text == "\n" and (not tokens or tokens[-1].text == "\n")
            if not is_blank_line:
                counter = self._operators if token.kind is TokenKind.OPERATOR else self._steps
                counter.add()
                tokens.append(token)
        for document in pending:
            self._refuse_endless(document)
        if in_parentheses and open_parentheses:
            self._problems.cannot_read(first_line, "a parenthesis that is not closed", _CLOSE_HINT)
        return tokens

    def _take(self, pattern: str) -> re.Match[str] | None:
        """Match a pattern at the current position, and move past it. Return None if it fails."""
        match = re.compile(pattern).match(self._text, self._position)
        if match:
            self._position = match.end()
            self._line += match[0].count("\n")
        return match

    def _refuse(self, line: int, what: str, hint: str) -> Literal:
        """Report an unsupported construct, and return the part that takes its place in a word."""
        self._problems.cannot_read(line, what, hint)
        return Literal(UNKNOWN)

    def _nested_scanner(self, text: str, line: int) -> _Scanner:
        """Return a scanner for a nested text that begins in `line`. It shares the counters."""
        inner = copy.copy(self)
        inner._text = text
        inner._position = 0
        inner._line = line
        return inner

    def _read_token(self, pending: list[_HereDocument]) -> ShellToken:
        line = self._line
        if match := self._take(_REDIRECTION):
            return self._read_redirection(match[1], pending)
        if match := self._take(_OPERATOR):
            return ShellToken(TokenKind.OPERATOR, line, match[0])
        return ShellToken(TokenKind.WORD, line, word=self._read_word())

    def _read_redirection(self, operator: str, pending: list[_HereDocument]) -> ShellToken:
        """Read the target of a redirection. A here-document is appended to `pending`."""
        line = self._line
        target = self._read_word()
        is_literal = all(isinstance(part, Literal) for part in target)
        if operator in ("<<", "<<-") and target and is_literal:
            pending.append(_HereDocument(line, target, operator == "<<-", []))
            return ShellToken(TokenKind.INPUT, line, word=pending[-1].body)
        text = operator + _literal_text(target)
        is_supported = _HARMLESS_REDIRECTION.fullmatch(text) or _SAVING_REDIRECTION.fullmatch(text)
        if is_literal and is_supported:
            return ShellToken(TokenKind.OUTPUT, line, text)
        hint = "leave it out" if ">" in operator else "name the file with -f, or use -f - <<EOF"
        unknown = self._refuse(line, "a redirection, except to /dev/null", hint)
        return ShellToken(TokenKind.INPUT, line, word=[unknown])

    def _read_here_document(self, document: _HereDocument) -> None:
        """Read the lines of a here-document up to its end mark, and store them in its `body`."""
        mark = _literal_text(document.mark)
        # With a quoted mark, as in <<'EOF', bash expands nothing and does not join lines.
        is_quoted = any(part.is_quoted for part in document.mark)
        first_line = self._line
        lines: list[str] = []
        while match := self._take(r".*\n|.+" if is_quoted else r"(?:\\[\s\S]|.)++\n?|\n"):
            line = match[0].lstrip("\t") if document.strips_tabs else match[0]
            if line.removesuffix("\n").replace("\\\n", "") == mark:
                break
            lines.append(line)
        else:
            self._refuse_endless(document)
        if is_quoted:
            document.body.append(Literal("".join(lines)))
        else:
            inner = self._nested_scanner("".join(lines), first_line)
            document.body.extend(inner._read_parts(_IN_HERE_DOCUMENT, is_quoted=True))

    def _refuse_endless(self, document: _HereDocument) -> None:
        hint = "end it with a line that has only its mark"
        document.body.append(self._refuse(document.line, "a here-document without an end", hint))

    def _read_word(self) -> Word:
        line = self._line
        word = self._read_parts(_UNQUOTED, is_quoted=False)
        # A single quote or a backslash is only left over if it is incomplete.
        if self._take(r"['\\][\s\S]*"):
            word.append(
                self._refuse(line, "a quote or a backslash that is not closed", _CLOSE_HINT)
            )
        if _BRACES_OR_TILDE.search(unquoted_text(word)):
            hint = "put JSON in single quotes, and write out names and paths"
            word.append(self._refuse(line, "braces or a ~ that a shell would expand", hint))
        return word

    def _read_parts(self, quoting: _Quoting, *, is_quoted: bool) -> list[WordPart]:
        """Return the parts of a word, up to the first character that ends this kind of text."""
        self._depth += 1
        require_depth(self._depth)
        parts: list[WordPart] = []
        while self._take(r"(?:\\\n)*+"):  # skips line continuations, and always matches
            if match := self._take(quoting.escaped):
                parts.append(Literal("".join(match.groups(""))))
            elif match := self._take(quoting.plain):
                parts.append(Literal(match[0], is_quoted))
            elif quoting is not _IN_DOUBLE_QUOTES and self._take('"'):
                parts += self._read_double_quoted()
            elif part := self._read_expansion(is_quoted=is_quoted):
                parts.append(part)
            else:
                break
            self._steps.add()
        self._depth -= 1
        return parts

    def _read_double_quoted(self) -> Word:
        """Return the parts between double quotes. The opening quote has been read."""
        line = self._line
        parts = self._read_parts(_IN_DOUBLE_QUOTES, is_quoted=True)
        if not self._take('"'):
            return [self._refuse(line, "a quote that is not closed", _CLOSE_HINT)]
        return parts or [Literal("")]

    def _read_expansion(self, *, is_quoted: bool) -> WordPart | None:
        """Read `$NAME`, `${...}`, `$(...)` or backquotes. Return None if no expansion follows."""
        line = self._line
        if match := self._take(r"\$([A-Za-z_](?:[A-Za-z0-9_]|\\\n)*+)"):
            return Variable(match[1].replace("\\\n", ""), is_quoted)
        if self._take(r"\$\?"):
            return Variable(LAST_STATUS, is_quoted)
        if self._take(r"\$\{"):
            return self._read_braced_variable(is_quoted=is_quoted)
        if self._take(r"\$\((?!\()"):
            tokens = self.tokens(in_parentheses=True)
            return Substitution(statements_of(tokens, self._problems), is_quoted)
        if match := self._take(r"`([^`\\]*)`"):
            tokens = self._nested_scanner(match[1], line).tokens()
            return Substitution(statements_of(tokens, self._problems), is_quoted)
        return self._read_other_expansion(is_quoted=is_quoted)

    def _read_braced_variable(self, *, is_quoted: bool) -> WordPart:
        """Read the rest of `${NAME}` or `${NAME:-default}`, after the opening brace."""
        line = self._line
        name = self._take(NAME)
        default = self._read_parts(_IN_DEFAULT, is_quoted=is_quoted) if self._take(":-") else None
        if name and self._take(r"\}"):
            return Variable(name[0], is_quoted, default)
        self._take(r"[^}\n]*\}?")
        hint = "use ${NAME} or ${NAME:-default}, or write out the value"
        return self._refuse(line, "this form of ${...}", hint)

    def _read_other_expansion(self, *, is_quoted: bool) -> WordPart | None:
        """Refuse an unsupported expansion, or read a plain "$". Return None if neither follows."""
        line = self._line
        if not is_quoted and self._take(r"""\$'(?:\\.|[^'])*+'?|\$(?=")"""):
            return self._refuse(line, "a $ before a quote", "use plain quotes")
        for pattern, (what, hint) in _UNSUPPORTED_EXPANSIONS.items():
            if match := self._take(pattern):
                if match[0].endswith("("):
                    self.tokens(in_parentheses=True)  # skip to the closing parenthesis
                return self._refuse(line, what, hint)
        return Literal("$") if self._take(r"\$") else None


def _literal_text(word: Word) -> str:
    return "".join(part.text for part in word if isinstance(part, Literal))
