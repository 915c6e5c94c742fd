r"""Go's regular expressions, matched by RE2 in linear time, with Go's error texts.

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
_MAX_DEPTH: Final = 249
"""Go allows a syntax tree of 1,000 levels, and each nested group can add as many as 4."""
_MAX_STEPS: Final = 500_000_000
"""Maximum amount of work for one regular expression search.

The work is the size of the compiled pattern multiplied by the length of the text in bytes.
"""
_TOO_LARGE: Final = "a regular expression is too large for kschedx"
_MISSING_PARENTHESIS: Final = "missing closing )"
_INVALID_RANGE: Final = "invalid character class range"
_GO_PROBLEMS: Final = {
    "bad repetition operator": "invalid nested repetition operator",
    "invalid named capture group": "invalid named capture",
    "invalid perl operator": "invalid or unsupported Perl syntax",
    "invalid repetition size": "invalid repeat count",
    "missing )": _MISSING_PARENTHESIS,
    "missing ]": "missing closing ]",
    "no argument for repetition operator": "missing argument to repetition operator",
    "trailing \\": "trailing backslash at end of expression",
}
"""Go's error messages for invalid patterns, where they differ from those of RE2."""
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
"""Matches one token of a regular expression.

A character class such as `[a-z]` is a single token. So is a quoted text.
"""
_INVALID_IN_GO: Final = {
    "escape": "invalid escape sequence",
    "name": "invalid named capture",
    "count": "invalid repeat count",
}


class PatternError(Exception):
    """An invalid pattern. str() is Go's error text."""

    def __init__(self, problem: str, part: str) -> None:
        super().__init__(f"error parsing regexp: {problem}: `{part}`")
        self.problem = problem
        self.part = part


@lru_cache(maxsize=64)  # each may take 8 MB
def compile_pattern(pattern: str) -> Any:
    """Compile a regular expression with RE2. Raises PatternError or NotEvaluatedError."""
    if len(pattern) > _MAX_SIZE:
        raise NotEvaluatedError(_TOO_LARGE)
    tokens = list(re.finditer(_TOKEN, pattern))
    try:
        _check_go_syntax(tokens)
        too_large = _expanded_size(tokens) > _MAX_SIZE  # RE2 may need minutes to compile it
        program = _compile_with_re2(pattern, only_parse=too_large)
    except PatternError as error:
        if error.problem == _INVALID_RANGE and _may_be_go_class(error.part):
            unknown = f"kschedx does not know the characters of {error.part[:64]}"
            raise NotEvaluatedError(unknown) from None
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
            low, high = _bounds(token)
            if low <= high <= _MAX_REPEATS:
                continue
        if token.lastgroup in _INVALID_IN_GO:
            if _problem_of(token.string[: token.start()]) in (None, _MISSING_PARENTHESIS):
                raise PatternError(_INVALID_IN_GO[token.lastgroup], token[0])
            return


def _bounds(count: re.Match[str]) -> tuple[int, int]:
    """Return the minimum and maximum of a repetition such as `{2,5}`.

    Only the first five digits of each number are read.
    """
    return int(count["min"][:5]), int((count["max"] or count["min"])[:5])


def _expanded_size(tokens: Iterable[re.Match[str]]) -> int:
    """Return the number of tokens after expanding repetitions, such as `a{3}` to `aaa`.

    Raises NotEvaluatedError if groups are nested too deeply.
    """
    size = 0
    last_start = 0
    group_starts: list[int] = []
    for token in tokens:
        if token.lastgroup == "count":
            low, high = _bounds(token)
            size += (size - last_start) * max(high - 1, 0) + max(high - low, 0)
        elif token.lastgroup == "open":
            group_starts.append(size)
        elif token.lastgroup == "close" and group_starts:
            last_start = group_starts.pop()
        elif token.lastgroup == "modifier":  # a repetition after it repeats what is before it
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
    r"""Return whether a Unicode class that RE2 rejects may be valid in Go."""
    unicode_class = re.fullmatch(r"\\[pP]\{?\^?([-A-Za-z_ ]+)\}?", part)
    if unicode_class is None or ("{" in part) != ("}" in part):
        return False
    name = unicode_class[1].capitalize()
    return len(name) > len("Lu") or name in ("Cn", "Lc") or not _problem_of(f"\\p{{{name}}}")


def _problem_of(pattern: str) -> str | None:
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
        import re2
    except ImportError as error:  # the single file on a system that is too old for it
        raise NotEvaluatedError(f"kschedx cannot load google-re2: {error}") from None
    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    if only_parse:
        options.max_mem = 16  # too little for any program
    re2.purge()  # compile_pattern has the cache
    try:
        return re2.compile(_utf8(pattern), options)
    except re2.error as error:
        problem, _, part = error.args[0].decode(errors="replace").partition(": ")
    if problem.startswith("pattern too large"):
        return None
    if part in (r"\p", r"\P") and pattern.endswith(part):  # RE2 differs inside of brackets
        problem = _INVALID_RANGE
    raise PatternError(_GO_PROBLEMS.get(problem, problem), part)


def _utf8(text: str) -> bytes:
    """Encode a string as UTF-8.

    An unpaired surrogate is replaced with U+FFFD, as Go's JSON decoder does.
    """
    try:
        return text.encode()
    except UnicodeEncodeError:
        return re.sub("[\ud800-\udfff]", "\ufffd", text).encode()


def _matches(pattern: str, text: str) -> Iterator[str]:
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
        # RE2 also finds empty matches between the bytes of one character.
        inside_character = b"\x80" <= data[begin : begin + 1] < b"\xc0"
        if not inside_character and end != last_end:
            yield data[begin:end].decode()
        position = max(end, begin + 1)
        last_end = end


@lru_cache(maxsize=16384)
def find(pattern: str, text: str) -> str | None:
    """Return the leftmost match, or None. Raises PatternError, NotEvaluatedError."""
    return next(_matches(pattern, text), None)


def find_all(pattern: str, text: str, limit: int) -> list[str]:
    """Return the first `limit` matches, or all of them if `limit` is negative."""
    return list(islice(_matches(pattern, text), limit if limit >= 0 else None))
