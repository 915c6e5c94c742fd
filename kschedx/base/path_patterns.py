"""Matches file paths against the glob patterns of Flux, Argo CD and the option --exclude.

A pattern such as "apps/**/*.yaml" is translated into a regular expression. `is_ignored` applies the
lines of Flux's .sourceignore files, which have the syntax of .gitignore.
"""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

_TRANSLATIONS: Final = frozendict() | {
    "**/": "(?:.*/)?",
    "**": ".*",
    "*": "[^/]*",
    "?": "[^/]",
    "{": "(?:",
    "}": ")",
}
"""The regular expression for each special token of a glob pattern."""
_ANY_DEPTH_TRANSLATIONS: Final = frozendict() | {"**/": ".*/", "*": ".*", "?": "."}
"""The translations that replace those above if wildcards may also match a slash."""
MAX_WILDCARDS: Final = 6
"""The most wildcards in a pattern, so that no pattern takes long to match."""


def matches(path: str, pattern: str, *, any_depth: bool = False) -> bool:
    """Return whether a path matches a pattern with *, **, ?, [a-z] or {a,b}.

    With `any_depth`, * and ? also match a slash. A pattern that is invalid, or has too many
    wildcards, matches nothing.
    """
    compiled = _compile_glob(pattern, any_depth=any_depth)
    return compiled is not None and compiled.fullmatch(path) is not None


@lru_cache(maxsize=4096)
def _compile_glob(pattern: str, *, any_depth: bool) -> re.Pattern[str] | None:
    """Translate a glob pattern into a regular expression; None if it cannot be used."""
    wildcard_count = pattern.count("*") - pattern.count("**")  # "**" counts once.
    if wildcard_count > MAX_WILDCARDS:
        return None
    translations = dict(_TRANSLATIONS)
    if "{" in pattern:
        translations[","] = "|"
    if any_depth:
        translations |= _ANY_DEPTH_TRANSLATIONS
    # A token is "**/", "**", a character class, an escaped character or any other character.
    tokens = re.findall(r"\*\*/|\*\*|\[[^\]]+\]|\\.|.", pattern)
    regex = "".join(
        translations.get(token) or _translate_literal_or_class(token) for token in tokens
    )
    try:
        return re.compile(regex)
    except re.error:
        return None


def _translate_literal_or_class(token: str) -> str:
    """Return the regular expression for a single character, or for a class such as [!a-z]."""
    if not token.startswith("[") or token == "[":
        return re.escape(token[-1])  # The token may begin with an escaping backslash.
    is_negated = token[1] in "!^"
    members = token[2:-1] if is_negated else token[1:-1]
    # Escape everything but the hyphens, which form ranges.
    escaped = "-".join(map(re.escape, members.split("-")))
    return f"[^{escaped}]" if is_negated else f"[{escaped}]"


def has_wildcard(pattern: str) -> bool:
    """Return whether a pattern may match more than one path."""
    return any(sign in pattern for sign in "*?[{")


def is_ignored(path: str, rules: Iterable[tuple[str, str]]) -> bool:
    """Return whether the lines of .sourceignore files exclude a file. The last match decides.

    Each rule is a pair: the folder of a .sourceignore file, as a prefix of `path`, and one line of
    that file. A line that begins with "!" includes the file again.
    """
    ignored = False
    for prefix, line in rules:
        if _required_word(line) not in path:
            continue  # This cheap test saves compiling most patterns.
        for pattern in _compile_ignore_line(line):
            if pattern.fullmatch(path.removeprefix(prefix)):
                ignored = not line.startswith("!")
    return ignored


@lru_cache(maxsize=4096)
def _required_word(line: str) -> str:
    """Return a word that is part of every path that the line matches. It may be empty."""
    # After a "[" or "{", a word may be only one of several alternatives.
    certain_part = re.split(r"[\[{]", line)[0]
    return max(re.findall(r"\w+", certain_part), key=len, default="")


@lru_cache(maxsize=4096)  # Each line is tested for each file.
def _compile_ignore_line(line: str) -> list[re.Pattern[str]]:
    """Return the regular expressions for one line of a .sourceignore file; none for a comment."""
    pattern = line.strip().removeprefix("!").rstrip("/")
    if not pattern or line.startswith("#"):
        return []
    # As in .gitignore, a pattern with a slash is relative to the folder of the ignore file, and any
    # other pattern matches at any depth. A trailing slash restricts the pattern to folders.
    pattern = pattern.lstrip("/") if "/" in pattern else f"**/{pattern}"
    folder_contents = f"{pattern}/**"
    globs = [folder_contents] if line.rstrip().endswith("/") else [pattern, folder_contents]
    regexes = (_compile_glob(glob, any_depth=False) for glob in globs)
    return [regex for regex in regexes if regex is not None]
