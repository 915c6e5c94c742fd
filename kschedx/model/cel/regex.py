r"""Go's regular expressions, matched by RE2 in linear time, with Go's error texts.

A device selector can call `matches()`, which the scheduler evaluates with Go's regexp package.
Python's `re` has another syntax, and a bad pattern can make it hang. The RE2 library has almost
Go's syntax, so this module uses RE2 and corrects the differences. A pattern that would take too
long raises NotEvaluatedError, which means that kschedx cannot tell the result.

Upstream: Go regexp/syntax/parse.go, regexp/regexp.go (1.26).
Differences: other spellings of Unicode classes, such as `\p{Letter}` or `\p{greek}`, are not
evaluated. `\p{C}` lacks the unassigned characters. RE2 has its own version of Unicode.
"""

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import islice
from typing import Any, Final

from kschedx.model.cel.errors import NotEvaluatedError

_MAX_SIZE: Final = 50_000
"""Maximum length of a regular expression.

The limit also applies after repetitions are expanded, such as `a{3}` to `aaa`.
"""
_MAX_REPEATS: Final = 1000
"""The largest count that Go allows in a repetition such as `a{1000}`."""
_MAX_DEPTH: Final = 249
"""Maximum nesting of groups. Go allows 1,000 levels of syntax tree, and a group can add 4."""
_MAX_STEPS: Final = 500_000_000
"""Maximum amount of work for one regular expression search.

The work is the size of the compiled pattern multiplied by the length of the text in bytes.
"""
_TOO_LARGE: Final = "a regular expression is too large for kschedx"
_MISSING_PARENTHESIS: Final = "missing closing )"
_INVALID_RANGE: Final = "invalid character class range"
_GO_MESSAGES: Final = frozendict() | {
    "bad repetition operator": "invalid nested repetition operator",
    "invalid named capture group": "invalid named capture",
    "invalid perl operator": "invalid or unsupported Perl syntax",
    "invalid repetition size": "invalid repeat count",
    "missing )": _MISSING_PARENTHESIS,
    "missing ]": "missing closing ]",
    "no argument for repetition operator": "missing argument to repetition operator",
    "trailing \\": "trailing backslash at end of expression",
}
"""Go's error message for each message of RE2 that is worded differently."""
_TOKEN: Final = r"""(?sax)
      (?P<modifier> [*+?] | \(\? [-imsU]* \) | \\Q\\E )
    | \\Q .*? (?: \\E | \Z )
    | \[ \^? \]? (?: \[:\^?[a-z]+:\] | \\. | [^\]] )*+ \]?
    | \\[pPx]\{ [^}]* \}?
    | (?P<escape> \\C )
    | \\.
    | (?P<name> \(\?P?< (?! \w+> | \Z ) [^>]* >? )
    | (?P<count> \{ (?P<min> 0 | [1-9]\d* ) (?: , (?P<max> 0 | [1-9]\d* )? )? \} )
    | (?P<open> \( )
    | (?P<close> \) )
    | .
"""
r"""Matches one token of a regular expression.

A character class such as `[a-z]` is a single token, and so is a quoted text, `\Q...\E`. The group
`modifier` matches what is not an item of its own: `*`, `+`, `?`, flags and an empty quote. The
groups `escape` and `name` match only what Go rejects: `\C`, and an invalid name of a group.
"""
_INVALID_IN_GO: Final = frozendict() | {
    "escape": "invalid escape sequence",
    "name": "invalid named capture",
    "count": "invalid repeat count",
}
"""Go's error message for an invalid token, by the name of its group in `_TOKEN`."""


class PatternError(Exception):
    """An invalid regular expression. str() gives Go's error text.

    `problem` says what is wrong, and `part` is the part of the pattern that the error quotes.
    """

    def __init__(self, problem: str, part: str) -> None:
        super().__init__(f"error parsing regexp: {problem}: `{part}`")
        self.problem = problem
        self.part = part


@lru_cache(maxsize=64)  # A compiled pattern may take 8 MB.
def compile_pattern(pattern: str) -> Any:
    """Compile a regular expression with RE2. Raises PatternError or NotEvaluatedError."""
    if len(pattern) > _MAX_SIZE:
        raise NotEvaluatedError(_TOO_LARGE)
    tokens = list(re.finditer(_TOKEN, pattern))
    try:
        _check_go_syntax(tokens)
        # RE2 may need minutes to compile a huge pattern, so only its syntax is checked.
        too_large = _expanded_size(tokens) > _MAX_SIZE
        program = _compile_with_re2(pattern, only_parse=too_large)
    except PatternError as error:
        if error.problem == _INVALID_RANGE and _may_be_go_class(error.part):
            raise NotEvaluatedError(
                f"kschedx does not know the characters of {error.part[:64]}"
            ) from None
        raise
    if program is None:
        raise NotEvaluatedError(_TOO_LARGE)
    return program


def _check_go_syntax(tokens: Iterable[re.Match[str]]) -> None:
    """Raise PatternError with Go's message for mistakes that RE2 accepts or words differently.

    Go reports only the first mistake in a pattern. So nothing is raised if another kind of mistake
    comes earlier.
    """
    for token in tokens:
        if token.lastgroup == "count":
            low, high = _repetition_bounds(token)
            if low <= high <= _MAX_REPEATS:
                continue
        if token.lastgroup in _INVALID_IN_GO:
            text_before = token.string[: token.start()]
            # An open parenthesis is no earlier mistake: the pattern may close it later.
            if _find_syntax_problem(text_before) in (None, _MISSING_PARENTHESIS):
                raise PatternError(_INVALID_IN_GO[token.lastgroup], token[0])
            return


def _repetition_bounds(repetition: re.Match[str]) -> tuple[int, int]:
    """Return the minimum and maximum of a repetition such as `{2,5}`.

    If there is no maximum, the minimum is returned twice. Only the first five digits of each number
    are read, which is enough to see that it is over the limit.
    """
    minimum = repetition["min"]
    maximum = repetition["max"] or minimum
    return int(minimum[:5]), int(maximum[:5])


def _expanded_size(tokens: Iterable[re.Match[str]]) -> int:
    """Return the number of tokens after expanding repetitions, such as `a{3}` to `aaa`.

    Raises NotEvaluatedError if groups are nested too deeply.
    """
    size = 0
    last_start = 0  # The size before the item or group that a repetition would repeat.
    group_starts: list[int] = []
    for token in tokens:
        if token.lastgroup == "count":
            low, high = _repetition_bounds(token)
            extra_copies = max(high - 1, 0)
            optional_copies = max(high - low, 0)  # Each needs a `?`: `a{1,3}` is `aa?a?`.
            size += (size - last_start) * extra_copies + optional_copies
        elif token.lastgroup == "open":
            group_starts.append(size)
        elif token.lastgroup == "close" and group_starts:
            last_start = group_starts.pop()
        elif token.lastgroup == "modifier":
            # A repetition after a modifier still repeats the item before the modifier.
            size += 1
        else:
            last_start = size
            size += len(token[0]) if token[0].startswith(r"\Q") else 1
        if len(group_starts) > _MAX_DEPTH:
            raise NotEvaluatedError("the expression is nested too deeply for kschedx")
        if size > _MAX_SIZE:
            break
    return size


def _may_be_go_class(part: str) -> bool:
    r"""Return whether a Unicode class that RE2 rejects, such as `\p{greek}`, may be valid in Go."""
    unicode_class = re.fullmatch(r"\\[pP]\{?\^?([-A-Za-z_ ]+)\}?", part)
    has_unpaired_brace = ("{" in part) != ("}" in part)
    if unicode_class is None or has_unpaired_brace:
        return False
    # Unlike RE2, Go ignores the case of a name, and knows long names and the classes Cn and LC.
    name = unicode_class[1].capitalize()
    is_long_name = len(name) > len("Lu")
    return is_long_name or name in ("Cn", "Lc") or not _find_syntax_problem(f"\\p{{{name}}}")


def _find_syntax_problem(pattern: str) -> str | None:
    """Return what is wrong with a pattern's syntax according to RE2, or None if it is valid."""
    try:
        _compile_with_re2(pattern, only_parse=True)
    except PatternError as error:
        return error.problem
    return None


def _compile_with_re2(pattern: str, *, only_parse: bool) -> Any:
    """Compile a pattern with RE2. Raises PatternError if it is invalid.

    Return None if the pattern is too large. With `only_parse`, check only the syntax and return
    None.
    """
    try:
        import re2  # noqa: PLC0415 - a lazy import would fail outside this block
    except ImportError as error:
        # The single-file build of kschedx may run on a system that is too old for RE2.
        raise NotEvaluatedError(f"kschedx cannot load google-re2: {error}") from None
    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    if only_parse:
        options.max_mem = 16  # Too little for any program, so RE2 gives up after parsing.
    re2.purge()  # Empty RE2's own cache, since `compile_pattern` keeps one.
    try:
        return re2.compile(_utf8(pattern), options)
    except re2.error as error:
        problem, _, part = error.args[0].decode(errors="replace").partition(": ")
    if problem.startswith("pattern too large"):
        return None
    # Inside of brackets, RE2 reports another problem than Go for a trailing `\p`.
    if part in (r"\p", r"\P") and pattern.endswith(part):
        problem = _INVALID_RANGE
    raise PatternError(_GO_MESSAGES.get(problem, problem), part)


def _utf8(text: str) -> bytes:
    """Encode a string as UTF-8.

    An unpaired surrogate is replaced with U+FFFD, as Go's JSON decoder does.
    """
    try:
        return text.encode()
    except UnicodeEncodeError:
        return re.sub("[\ud800-\udfff]", "\ufffd", text).encode()


def _iter_matches(pattern: str, text: str) -> Iterator[str]:
    """Yield the matches of a pattern in the text, from left to right.

    An empty match directly after another match is skipped, as in Go.
    """
    program = compile_pattern(pattern)
    data = _utf8(text)
    position = 0
    last_end = -1
    steps = 0
    while position <= len(data):
        steps += program.programsize * (len(data) - position)
        if steps > _MAX_STEPS:
            raise NotEvaluatedError("a regular expression takes kschedx too long")
        match = program.search(data, position)
        if match is None:
            return
        begin, end = match.span()
        # RE2 also finds empty matches between the bytes of one character. In UTF-8, the bytes from
        # 0x80 to 0xbf continue a character.
        inside_character = b"\x80" <= data[begin : begin + 1] < b"\xc0"
        if not inside_character and end != last_end:
            yield data[begin:end].decode()
        position = max(end, begin + 1)
        last_end = end


@lru_cache(maxsize=16384)
def find(pattern: str, text: str) -> str | None:
    """Return the leftmost match, or None. Raises PatternError, NotEvaluatedError."""
    return next(_iter_matches(pattern, text), None)


def find_all(pattern: str, text: str, limit: int) -> list[str]:
    """Return the first `limit` matches, or all of them if `limit` is negative."""
    return list(islice(_iter_matches(pattern, text), limit if limit >= 0 else None))
