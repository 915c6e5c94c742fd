"""The parser, which turns a CEL expression into a syntax tree.

Upstream: cel-go parser/gen/CEL.g4, parser/parser.go, parser/unescape.go (v0.26.0).
Differences: it stops at the first unexpected token, and its error does not always list all expected
tokens.
"""

import re
import sys
import unicodedata
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.cel import tree
from kschedx.model.cel.errors import NotEvaluatedError, SourceError
from kschedx.model.cel.macros import expand_macro
from kschedx.model.cel.tree import (
    Call,
    Entry,
    Expr,
    ListOf,
    Literal,
    MapOf,
    Name,
    Select,
    SourcePosition,
)
from kschedx.model.cel.values import Uint

_TOKEN: Final = lazy_compile(
    r"""(?P<space>(?:[\t\ \r\n\f]|//[^\n]*)+)
    |(?P<double>\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)
    |(?P<uint>(?:0x[0-9a-fA-F]+|\d+)[uU])
    |(?P<int>0x[0-9a-fA-F]+|\d+)
    |(?P<raw>[bB]?[rR](?:'''.*?'''|\"{3}.*?\"{3}|'[^'\n\r]*'|"[^"\n\r]*"))
    |(?P<string>[bB]?(?:'''(?:\\.|[^\\])*?'''|\"{3}(?:\\.|[^\\])*?\"{3}
        |'(?:\\.|[^\\'\n\r])*'|"(?:\\.|[^\\"\n\r])*"))
    |(?P<name>[A-Za-z_][A-Za-z_0-9]*)
    |(?P<escaped>`[A-Za-z0-9_.\-/ ]+`)
    |(?P<operator>==|!=|<=|>=|&&|\|\||[-+*/%<>!?:.,()\[\]{}])
    |(?P<unknown>[=&|].?|['"][^\n\r]*|.)""",
    re.VERBOSE | re.DOTALL | re.ASCII,
)
_ESCAPE: Final = lazy_compile(
    r"\\(?:([abfnrtv\\'\"`?])|[xX]([0-9a-fA-F]{2})|([0-3][0-7]{2})"
    r"|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|)"
)
_CONTROL: Final = dict(zip("abfnrtv", "\a\b\f\n\r\t\v", strict=True))
_LEVELS: Final = (("==", "!=", "<", "<=", ">", ">=", "in"), ("+", "-"), ("*", "/", "%"))
_LONG: Final = 99
"""Integer literals with this many digits or more are treated as out of range."""
_CONSTANTS: Final = {"true": True, "false": False, "null": None}
_RESERVED: Final = frozenset(
    [
        "as",
        "break",
        "const",
        "continue",
        "else",
        "for",
        "function",
        "if",
        "import",
        "let",
        "loop",
        "package",
        "namespace",
        "return",
        "var",
        "void",
        "while",
    ]
)
_AN_EXPRESSION: Final = (
    "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, "
    "BYTES, IDENTIFIER}"
)


class _Token(NamedTuple):
    kind: str
    text: str
    start: int
    end: int


def parse(text: str, mistakes: list[SourceError]) -> Expr | None:
    """Parse an expression. If it is invalid, add the errors to `mistakes` and return None."""
    tokens = _tokens(text, mistakes)
    try:
        node = _Parser(tokens).parse_all()
    except SourceError as mistake:
        mistakes.append(mistake)
    return None if mistakes else node


def _tokens(text: str, mistakes: list[SourceError]) -> list[_Token]:
    tokens = []
    for match in _TOKEN.finditer(text):
        kind = match.lastgroup or ""
        start = match.start()
        if kind == "unknown":
            problem = f"Syntax error: token recognition error at: '{match[0]}'"
            mistakes.append(SourceError(start, problem))
            continue
        if kind == "name" and (match[0] in _CONSTANTS or match[0] == "in"):
            kind = "operator" if match[0] == "in" else "constant"
        if kind != "space":
            tokens.append(_Token(kind, match[0], start, match.end()))
    return [*tokens, _Token("end", "<EOF>", len(text), len(text))]


class _Parser:
    def __init__(self, tokens: list[_Token]) -> None:
        self.tokens = tokens
        self.next = 0

    @property
    def token(self) -> _Token:
        return self.tokens[self.next]

    def take(self, *operators: str) -> _Token | None:
        token = self.token
        if token.kind != "operator" or token.text not in operators:
            return None
        self.next += 1
        return token

    def expect(self, operator: str) -> None:
        if self.take(operator) is None:
            token = self.token
            following = self.tokens[self.next + 1 :][:1]
            if following and following[0].text == operator:
                raise self.mismatch(f"'{operator}'", "extraneous")
            problem = f"Syntax error: missing '{operator}' at '{token.text}'"
            raise SourceError(token.start, problem)

    def mismatch(self, expected: str, kind: str = "mismatched") -> SourceError:
        token = self.token
        problem = f"{kind} input '{token.text}' expecting {expected}"
        return SourceError(token.start, f"Syntax error: {problem}")

    def place(self, first: int, at: int) -> SourcePosition:
        """Return the position of the text from token number `first` to the last consumed token.

        `at` is the offset that error messages point to.
        """
        return SourcePosition(at, self.tokens[first].start, self.tokens[self.next - 1].end)

    def parse_all(self) -> Expr:
        node = self.expression()
        if self.token.kind != "end":
            last = self.tokens[self.next + 1].kind == "end"
            raise self.mismatch("<EOF>", "extraneous" if last else "mismatched")
        return node

    def expression(self) -> Expr:
        first = self.next
        test = self.logic(tree.OR)
        mark = self.take("?")
        if mark is None:
            return test
        yes = self.logic(tree.OR)
        self.expect(":")
        no = self.expression()
        return Call(self.place(first, mark.start), tree.IF, None, (test, yes, no))

    def logic(self, function: str) -> Expr:
        first = self.next
        terms = []
        operators = []
        while True:
            terms.append(self.logic(tree.AND) if function == tree.OR else self.binary(0))
            operator = self.take(function.strip("_"))
            if operator is None:
                break
            operators.append(operator.start)
        if not operators:
            return terms[0]
        # Upstream makes a balanced tree of many terms: its top is in the middle.
        middle = operators[len(operators) // 2]
        return Call(self.place(first, middle), function, None, tuple(terms))

    def binary(self, level: int) -> Expr:
        if level == len(_LEVELS):
            return self.unary()
        first = self.next
        left = self.binary(level + 1)
        while operator := self.take(*_LEVELS[level]):
            right = self.binary(level + 1)
            function = "@in" if operator.text == "in" else f"_{operator.text}_"
            left = Call(self.place(first, operator.start), function, None, (left, right))
        return left

    def unary(self) -> Expr:
        first = self.next
        if self.token.text == "-" and self.tokens[first + 1].kind in ("int", "double"):
            return self.member()
        operator = self.take("!", "-")
        if operator is None:
            return self.member()
        count = 1
        while self.take(operator.text):
            count += 1
        node = self.member()
        if count % 2 == 0:
            return node
        function = tree.NOT if operator.text == "!" else "-_"
        return Call(self.place(first, operator.start), function, None, (node,))

    def member(self) -> Expr:
        first = self.next
        node = self.primary()
        while operator := self.take(".", "["):
            optional = self.take("?") is not None
            if operator.text == "[":
                index = self.expression()
                self.expect("]")
                function = tree.OPTIONAL_INDEX if optional else tree.INDEX
                node = Call(self.place(first, operator.start), function, None, (node, index))
                continue
            name = self.token
            if name.kind not in ("name", "escaped"):
                raise self.mismatch("IDENTIFIER")
            self.next += 1
            field = name.text.strip("`")
            bracket = self.take("(") if name.kind == "name" and not optional else None
            if bracket:
                args = self.arguments()
                node = expand_macro(Call(self.place(first, bracket.start), field, node, args))
            elif optional:
                literal = Literal(SourcePosition(name.start, name.start, name.end), field)
                place = self.place(first, operator.start)
                node = Call(place, tree.OPTIONAL_SELECT, None, (node, literal))
            else:
                node = Select(self.place(first, operator.start), node, field)
        if self.token.text == "{" and isinstance(node, Name | Select):
            raise NotEvaluatedError("kschedx does not evaluate messages such as Type{field: 1}")
        return node

    def arguments(self) -> tuple[Expr, ...]:
        if self.take(")"):
            return ()
        args = [self.expression()]
        while self.take(","):
            args.append(self.expression())
        self.expect(")")
        return tuple(args)

    def primary(self) -> Expr:
        first = self.next
        token = self.token
        self.next += 1
        if token.kind == "name":
            return self.parse_name(first, token)
        if token.kind == "operator":
            match token.text:
                case "(":
                    node = self.expression()
                    self.expect(")")
                    return node
                case "[":
                    return self.list_of(first, token)
                case "{":
                    return self.map_of(first, token)
                case "-" if self.token.kind in ("int", "double"):
                    self.next += 1
                    number = self.tokens[self.next - 1]
                    return Literal(self.place(first, token.start), _number(number, "-"))
                case "." if self.token.kind == "name":
                    self.next += 1
                    return self.parse_name(first, self.tokens[self.next - 1])
        if token.kind in ("operator", "end", "escaped"):
            self.next -= 1
            raise self.mismatch(_AN_EXPRESSION)
        return Literal(self.place(first, token.start), _constant(token))

    def parse_name(self, first: int, token: _Token) -> Expr:
        if token.text in _RESERVED:
            raise SourceError(token.start, f"reserved identifier: {token.text}")
        bracket = self.take("(")
        if bracket:
            args = self.arguments()
            return expand_macro(Call(self.place(first, bracket.start), token.text, None, args))
        return Name(self.place(first, token.start), token.text)

    def list_of(self, first: int, bracket: _Token) -> Expr:
        items: list[Expr] = []
        optional = set()
        while not self.take("]"):
            if self.take("?"):
                optional.add(len(items))
            items.append(self.expression())
            if not self.take(","):
                self.expect("]")
                break
        return ListOf(self.place(first, bracket.start), tuple(items), frozenset(optional))

    def map_of(self, first: int, bracket: _Token) -> Expr:
        entries: list[Entry] = []
        while not self.take("}"):
            optional = self.take("?") is not None
            key = self.expression()
            self.expect(":")
            entries.append(Entry(key, self.expression(), optional))
            if not self.take(","):
                self.expect("}")
                break
        return MapOf(self.place(first, bracket.start), tuple(entries))


def _constant(token: _Token) -> object:
    if token.kind == "constant":
        return _CONSTANTS[token.text]
    if token.kind in ("string", "raw"):
        return _string(token)
    return _number(token)


def _number(token: _Token, sign: str = "") -> object:
    if token.kind == "double":
        value = float(sign + token.text)
        if value in (float("inf"), float("-inf")):
            raise SourceError(token.start - len(sign), "invalid double literal")
        return value
    text = token.text.rstrip("uU")
    digits = text[2:] if text.startswith("0x") else text
    # Long before 64 bits are full; int() refuses thousands of digits.
    number = int(digits, 16 if text.startswith("0x") else 10) if len(digits) < _LONG else 1 << 64
    if token.kind == "uint":
        if number >= 1 << 64:
            raise SourceError(token.start, "invalid uint literal")
        return Uint(number)
    if not -(1 << 63) <= (-number if sign else number) < 1 << 63:
        raise SourceError(token.start - len(sign), "invalid int literal")
    return -number if sign else number


def _string(token: _Token) -> str | bytes:
    binary = token.text[0] in "bB"
    text = token.text.lstrip("bBrR")
    quotes = 3 if text[:3] in ("'''", '"""') else 1
    text = text[quotes:-quotes]
    if token.kind == "raw":
        return text.encode() if binary else text
    parts: list[str | bytes] = []
    position = 0
    for match in _ESCAPE.finditer(text):
        parts += [text[position : match.start()], _unescape(match, token, binary=binary)]
        position = match.end()
    parts.append(text[position:])
    if binary:
        return b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return "".join(str(part) for part in parts)


def _unescape(match: re.Match[str], token: _Token, *, binary: bool) -> str | bytes:
    character, hexadecimal, octal, *points = match.groups()
    if character:
        return _CONTROL.get(character, character)
    point = hexadecimal or points[0] or points[1]
    if not (point or octal) or (binary and any(points)):
        raise SourceError(token.start, "unable to unescape string")
    code = int(octal, 8) if octal else int(point, 16)
    if binary:
        return bytes((code,))
    if code > sys.maxunicode or unicodedata.category(chr(code)) == "Cs":
        raise SourceError(token.start, "invalid unicode code point")
    return chr(code)
