"""Scans a script into tokens: its words with their quoting, its redirections and its operators.

Upstream: POSIX.1-2024, Shell Command Language, 2.2 Quoting, 2.3 Token Recognition and 2.7.4
Here-Document. Decision 15 says why tree-sitter does not do this part.
"""

import copy
import re
from collections.abc import Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.shell.grammar import ShellToken, TokenKind, statements_of
from kschedx.changes.deploy.shell.limits import MAX_OPERATORS, MAX_STEPS, Counted, require_depth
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
"""What lies between tokens: a prompt, blanks, and a comment."""
_REDIRECTION: Final = r"(&>>?|[0-9]*+(?:<<[<-]?|>>|[<>]&?))(?!\()(?:[ \t]|\\\n)*+"
_OPERATOR: Final = r"\n|&&|\|\||\|&|;;|[;&|)]|\((?!\()"
_HARMLESS: Final = lazy_compile(r"[12&]?>>?/dev/null|>&/dev/null|2>&1|1?>&2")
_EXPANDED: Final = lazy_compile(r"\{[^{}]*(,|\.\.)|^~")
_WRITE_OUT: Final = "write out the value, or give it with --env NAME=VALUE"
_CLOSE_IT: Final = "close it, or put it in single quotes"
_REFUSED: Final = {
    r"\$?\((?=\()|\$\[": ("arithmetic", _WRITE_OUT),
    r"(?<==)\(": ("an array", 'write NAMES="a b", and for NAME in $NAMES'),
    r"[<>]\(": ("a process substitution", "save the output, and name that file"),
    r"\$[-0-9@*#?$!]": ("an argument or a special variable", "use a name, and --env NAME=VALUE"),
    r"\$\\\n": ("a line break after $", "join the lines"),
    r"`[^`]*`?": ("these backquotes", "write $(...)"),
}
"""The beginnings of the expansions that are not read, each with its name and a hint."""


class _Quoting(Record):
    """The patterns of the characters that stand for themselves in one kind of text."""

    plain: str
    escaped: str


_BARE: Final = _Quoting(r"""[^ \t\n'"\\$`|&;<>()]+""", r"\\(.)|'([^']*)'")
_IN_DOUBLE_QUOTES: Final = _Quoting(r'[^"\\$`]+|\\', r'\\([$`"\\])')
_IN_HERE_DOCUMENT: Final = _Quoting(r"[^\\$`]+|\\", r"\\([$`\\])")
_IN_DEFAULT: Final = _Quoting(r"""[^'"\\$`{}~<>]+""", r"\\([$`\\])")


class _HereDocument(Record):
    """A here-document whose text begins on the next line."""

    line: int
    mark: Word
    strips_tabs: bool
    body: list[WordPart]
    """The list that its token has too. It is filled in."""


def parse_script(text: str, problems: Problems) -> Sequence[Chain]:
    """Return the statements that can be read, and report the others. Raises UnreadableError."""
    if UNKNOWN in text:
        raise UnreadableError("the script has a NUL character", "save it as UTF-8")
    scanner = _Scanner(text.replace("\r\n", "\n"), problems)
    return statements_of(scanner.tokens(), problems)


class _Scanner:
    def __init__(self, text: str, problems: Problems) -> None:
        self._text = text
        self._problems = problems
        self._at = 0
        self._line = 1
        self._depth = 0
        self._operators = Counted(MAX_OPERATORS, "commands and operators")
        self._steps = Counted(MAX_STEPS, "words and parts of words")

    def tokens(self, *, in_parentheses: bool = False) -> list[ShellToken]:
        """Return the tokens up to the end of the text, or to the closing parenthesis."""
        tokens: list[ShellToken] = []
        pending: list[_HereDocument] = []
        first_line = self._line
        unclosed = 1
        while self._take(_SPACE) and self._at < len(self._text):
            token = self._token(pending)
            unclosed += {"(": 1, ")": -1}.get(token.text, 0)
            if in_parentheses and not unclosed:
                break
            while pending and token.text == "\n":
                self._fill(pending.pop(0))
            is_blank_line = token.text == "\n" and (not tokens or tokens[-1].text == "\n")
            if not is_blank_line:
                (self._operators if token.kind is TokenKind.OPERATOR else self._steps).add()
                tokens.append(token)
        for document in pending:
            self._refuse_endless(document)
        if in_parentheses and unclosed:
            self._problems.cannot_read(first_line, "a parenthesis that is not closed", _CLOSE_IT)
        return tokens

    def _take(self, pattern: str) -> re.Match[str] | None:
        """Go past the pattern, if the text has it here."""
        match = re.compile(pattern).match(self._text, self._at)
        if match:
            self._at = match.end()
            self._line += match[0].count("\n")
        return match

    def _refuse(self, line: int, what: str, hint: str) -> Literal:
        self._problems.cannot_read(line, what, hint)
        return Literal(UNKNOWN)

    def _inner(self, text: str, line: int) -> "_Scanner":
        """Return a scanner for a part of the text, with the same limits."""
        inner = copy.copy(self)
        inner._text = text
        inner._at = 0
        inner._line = line
        return inner

    def _token(self, pending: list[_HereDocument]) -> ShellToken:
        line = self._line
        if match := self._take(_REDIRECTION):
            return self._redirection(match[1], pending)
        if match := self._take(_OPERATOR):
            return ShellToken(TokenKind.OPERATOR, line, match[0])
        return ShellToken(TokenKind.WORD, line, word=self._word())

    def _redirection(self, operator: str, pending: list[_HereDocument]) -> ShellToken:
        line = self._line
        target = self._word()
        is_literal = all(isinstance(part, Literal) for part in target)
        if operator in ("<<", "<<-") and target and is_literal:
            pending.append(_HereDocument(line, target, operator == "<<-", []))
            return ShellToken(TokenKind.INPUT, line, word=pending[-1].body)
        text = operator + _literal_text(target)
        if is_literal and _HARMLESS.fullmatch(text):
            return ShellToken(TokenKind.OUTPUT, line, text)
        hint = "leave it out" if ">" in operator else "name the file with -f, or use -f - <<EOF"
        unknown = self._refuse(line, "a redirection, except to /dev/null", hint)
        return ShellToken(TokenKind.INPUT, line, word=[unknown])

    def _fill(self, document: _HereDocument) -> None:
        """Read the text of a here-document."""
        mark = _literal_text(document.mark)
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
            inner = self._inner("".join(lines), first_line)
            document.body.extend(inner._parts(_IN_HERE_DOCUMENT, is_quoted=True))

    def _refuse_endless(self, document: _HereDocument) -> None:
        hint = "end it with a line that has only its mark"
        document.body.append(self._refuse(document.line, "a here-document without an end", hint))

    def _word(self) -> Word:
        line = self._line
        word = self._parts(_BARE, is_quoted=False)
        if self._take(r"['\\][\s\S]*"):
            word.append(self._refuse(line, "a quote or a backslash that is not closed", _CLOSE_IT))
        if _EXPANDED.search(unquoted_text(word)):
            hint = "put JSON in single quotes, and write out names and paths"
            word.append(self._refuse(line, "braces or a ~ that a shell would expand", hint))
        return word

    def _parts(self, quoting: _Quoting, *, is_quoted: bool) -> list[WordPart]:
        """Return the parts up to the first character that ends this kind of text."""
        self._depth += 1
        require_depth(self._depth)
        parts: list[WordPart] = []
        while self._take(r"(?:\\\n)*+"):
            if match := self._take(quoting.escaped):
                parts.append(Literal("".join(match.groups(""))))
            elif match := self._take(quoting.plain):
                parts.append(Literal(match[0], is_quoted))
            elif quoting is not _IN_DOUBLE_QUOTES and self._take('"'):
                parts += self._double_quoted()
            elif part := self._expansion(is_quoted=is_quoted):
                parts.append(part)
            else:
                break
            self._steps.add()
        self._depth -= 1
        return parts

    def _double_quoted(self) -> Word:
        line = self._line
        parts = self._parts(_IN_DOUBLE_QUOTES, is_quoted=True)
        if not self._take('"'):
            return [self._refuse(line, "a quote that is not closed", _CLOSE_IT)]
        return parts or [Literal("")]

    def _expansion(self, *, is_quoted: bool) -> WordPart | None:
        line = self._line
        if match := self._take(r"\$([A-Za-z_](?:[A-Za-z0-9_]|\\\n)*+)"):
            return Variable(match[1].replace("\\\n", ""), is_quoted)
        if self._take(r"\$\{"):
            return self._in_braces(is_quoted=is_quoted)
        if self._take(r"\$\((?!\()"):
            tokens = self.tokens(in_parentheses=True)
            return Substitution(statements_of(tokens, self._problems), is_quoted)
        if match := self._take(r"`([^`\\]*)`"):
            tokens = self._inner(match[1], line).tokens()
            return Substitution(statements_of(tokens, self._problems), is_quoted)
        return self._other_expansion(is_quoted=is_quoted)

    def _in_braces(self, *, is_quoted: bool) -> WordPart:
        line = self._line
        name = self._take(NAME)
        default = self._parts(_IN_DEFAULT, is_quoted=is_quoted) if self._take(":-") else None
        if name and self._take(r"\}"):
            return Variable(name[0], is_quoted, default)
        self._take(r"[^}\n]*\}?")
        hint = "use ${NAME} or ${NAME:-default}, or write out the value"
        return self._refuse(line, "this form of ${...}", hint)

    def _other_expansion(self, *, is_quoted: bool) -> WordPart | None:
        line = self._line
        if not is_quoted and self._take(r"""\$'(?:\\.|[^'])*+'?|\$(?=")"""):
            return self._refuse(line, "a $ before a quote", "use plain quotes")
        for pattern, (what, hint) in _REFUSED.items():
            if match := self._take(pattern):
                if match[0].endswith("("):
                    self.tokens(in_parentheses=True)
                return self._refuse(line, what, hint)
        return Literal("$") if self._take(r"\$") else None


def _literal_text(word: Word) -> str:
    return "".join(part.text for part in word if isinstance(part, Literal))
