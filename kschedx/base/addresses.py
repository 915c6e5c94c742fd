"""Hides the credentials in an address, such as a URL, an image or the name of a database.

Users paste answers into tickets and CI logs, and share snapshots. So wherever kschedx prints or
saves "https://deploy:hunter2@registry.example/web", it writes "https://[hidden]@registry.example/web".
The "@" stays, because an image that has one in this place is not valid, and must not seem so.

All output passes through here: see `printable` and `printable_json`. Other code needs this module
only before it shortens or splits a text, which could part a password from the "@" that marks it.
"""

import re
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

HIDDEN: Final = "[hidden]"
"""What stands in the place of a credential."""
_WORD: Final = lazy_compile(r"""(?<![^\s"])[^\s"@?]*+[@?][^\s"]*""")
"""Matches a whole word that has an "@" or a "?"."""
_SIGN_OF_CREDENTIALS: Final = lazy_compile(r"@(?!sha\d+:)|\?[\w.-]+=")
"""Matches an "@" that does not begin a digest, or the start of a query string."""
_BEFORE_HOST: Final = r"@(?!sha\d+:)"
_BEFORE_PASSWORD: Final = r":(?!//|\d{1,5}/)"
"""Matches a colon that neither ends a scheme nor begins a port."""
_HOST: Final = r"(?:[\w.-]{1,253}+|\[[\da-fA-F:]{2,39}\])(?:/|:\d{1,5}\b)|(?:tcp|unix)\("
"""Matches a host with a port or a path. Without either, "oidc:ann@example.com" is a user's name."""
_USERS_WITH_PASSWORD: Final = (
    (lazy_compile(rf"(?<=://)[^/:]*+{_BEFORE_PASSWORD}"), lazy_compile(f".*(?={_BEFORE_HOST})")),
    # An image, or the data source name of a database, has no scheme.
    (
        lazy_compile(rf"(?<![^=,'(\[])[\w.%+$@-]++{_BEFORE_PASSWORD}"),
        lazy_compile(f".*(?={_BEFORE_HOST}(?:{_HOST}))"),
    ),
)
"""Pairs of patterns, for the user and for all before the host.

The password is what lies between. It may have a "/" or an "@" that nobody has escaped.
"""
_TOKENS: Final = (
    # A token can stand in the place of the user. SSH has only a login there, such as "git".
    lazy_compile(rf"((?<!ssh)://)[^/]+(?={_BEFORE_HOST})"),
    lazy_compile(
        r"(?i)([?&;][\w.-]{0,40}(?:pass(?:word|wd)?|pwd|secret|token|key|sig(?:nature)?|credential)=)"
        r"[^&;']+"
    ),
)
"""Patterns of tokens in a word. The first group is kept, and the rest is hidden."""


def may_have_credentials(text: str) -> bool:
    """Return False for almost any text in which there is nothing to hide. This test is fast."""
    return ("@" in text or "?" in text) and _SIGN_OF_CREDENTIALS.search(text) is not None


def hide_in_addresses(text: str) -> str:
    """Return the text without the users, passwords and tokens of the addresses in it."""
    if not may_have_credentials(text):
        return text
    hidden = _WORD.sub(_hide_in_word, text)
    return text if hidden == text else hidden  # a subclass of str stays what it is


def _hide_in_word(match: re.Match[str]) -> str:
    word = match[0]
    if not may_have_credentials(word):
        return word
    for user_pattern, start_pattern in _USERS_WITH_PASSWORD:
        before_host = start_pattern.match(word)
        if before_host and (user := user_pattern.search(before_host[0])):
            word = word[: user.start()] + HIDDEN + word[before_host.end() :]
    for pattern in _TOKENS:
        word = pattern.sub(rf"\1{HIDDEN}", word)
    return word
