"""Keeps secrets out of what is quoted from a repository: error messages and patches."""

from collections.abc import Iterable
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable

_MAX_MESSAGE: Final = 240
_MIN_SECRET: Final = 4
_NAME: Final = (
    r"(?:pass(?:word|wd|phrase)?|token|secret|credentials?|(?:api|access|private|secret)[_-]?key)"
)
_VALUE: Final = r"""["']?([^\s"'{$|>][^\s"',}]*)"""
_SECRETS: Final = (
    lazy_compile(rf"""(?i){_NAME}["']?[ \t]*[:=][ \t]*{_VALUE}"""),
    lazy_compile(rf"""(?i){_NAME}["']?,?\s+"?value"?:[ \t]*{_VALUE}"""),  # an item of `env`
    lazy_compile(r"://[^/\s:@]*:([^/\s@]+)@"),
)
_NOT_SECRET: Final = frozenset(("true", "false", "null"))
_DUMP: Final = lazy_compile(r"""(?s)(?:map)?[\[{].*[\]}]|`[^`]*`|"[^"]*(?:\\n|\n).*\"""")
"""Pattern of the objects, lists and pieces of files that a program quotes in an error."""
_NO_VALUE: Final = lazy_compile(r"\.\[no(Ns|Grp|Ver|Kind|Name)\]")
_LOCATION: Final = lazy_compile(r"(?s).*recursed accumulation of path '[^']*': |^Error: ")


def secrets_in(text: str) -> set[str]:
    """Return the values in a file whose names mark them as secret."""
    found = {value for pattern in _SECRETS for value in pattern.findall(text)}
    return {value for value in found if len(value) >= _MIN_SECRET} - _NOT_SECRET


def safe_message(program: str, errors: str, secrets: Iterable[str]) -> str:
    """Return the error of a program as one clause, without these secrets or quoted objects."""
    for secret in sorted(secrets, key=lambda each: (-len(each), each)):
        if len(secret) >= _MIN_SECRET:
            errors = errors.replace(secret, "***")
    start = max(errors.find("Error: "), errors.find("error: "), 0)  # warnings come first
    text = _LOCATION.sub("", errors[start:].partition("\n\nUse --debug")[0], count=1)
    text = _NO_VALUE.sub("", text)
    text = " ".join(_DUMP.sub("...", text).split()).removeprefix("error: ")
    if len(text) > _MAX_MESSAGE:
        text = f"{text[: _MAX_MESSAGE // 2]} ... {text[-_MAX_MESSAGE // 2 :]}"
    return printable(f"{program} failed: {text}" if text else f"{program} failed")
