"""Masks secrets in the error messages that kschedx quotes from a repository.

The output of `kschedx check` often ends up in a CI log or a pull request. An error of helm or
kustomize can quote whole objects, including passwords. `secrets_in` finds the secret values in the
input files, and `safe_message` replaces them by "***", drops quoted objects, and shortens the error
to one line.
"""

import re
from base64 import b64decode
from collections.abc import Iterable
from typing import Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable

_MAX_MESSAGE_LENGTH: Final = 240
_MIN_SECRET_LENGTH: Final = 4
"""Shorter values are not masked, as they would also match parts of ordinary words."""
_SECRET_KEY: Final = (
    r"(?:pass(?:word|wd|phrase)?|token|secret|credentials?|(?:api|access|private|secret)[_-]?key)"
)
"""Matches the end of a key that marks its value as secret, such as "password" or "apiKey"."""
_LITERAL_VALUE: Final = r"""["']?([^\s"'{$|>][^\s"',}]*)"""
"""Matches a literal value, but not the start of a template, a variable or a block of YAML."""
_SECRET_PATTERNS: Final = (
    lazy_compile(rf"""(?i){_SECRET_KEY}["']?[ \t]*[:=][ \t]*{_LITERAL_VALUE}"""),
    # An item of `env`, in which the value follows the name.
    lazy_compile(rf"""(?i){_SECRET_KEY}["']?,?\s+"?value"?:[ \t]*{_LITERAL_VALUE}"""),
    lazy_compile(r"://[^/\s:@]*:([^/\s@]+)@"),  # the password in a URL
)
"""The patterns that find secrets. The group of each is the secret value."""
_NOT_SECRET: Final = frozenset(("true", "false", "null"))
_DUMP: Final = lazy_compile(r"""(?s)(?:map)?[\[{](?!\]).*[\]}]|`[^`]*`|"[^"]*(?:\\n|\n).*\"""")
"""Matches the objects, lists and pieces of files that helm or kustomize quotes in an error."""
_OBJECT: Final = lazy_compile(r"(?s)map\[.*\]|(?<!\$)\{.*\}")
"""Matches an object in JSON or as Go prints a map, but not a variable such as ${NAME}."""
_BASE_64: Final = lazy_compile(r"[A-Za-z0-9+/_-]{6,}={0,2}")
"""Matches a run of base64 characters that is long enough to hold a secret, also if URL-safe."""
_BASE_64_WORD: Final = lazy_compile(r"(?<![\w+/])[A-Za-z0-9+/]+={0,2}(?![\w+/=])")
"""Matches a whole word that has only base64 characters and padding."""
_ORDINARY_WORD: Final = lazy_compile(r"[a-z0-9/]+|[A-Z]+|[a-z]*(?:[A-Z][a-z]+)+")
"""Matches the words that look like normal text: in lower case, in upper case, or in camelCase."""
_EMPTY_NAME_PART: Final = lazy_compile(r"\.\[no(Ns|Grp|Ver|Kind|Name)\]")
"""Matches what kustomize prints for an empty part of an object's name, such as ".[noNs]"."""
_OBJECT_ID: Final = lazy_compile(
    r'(?:id )?resid\.ResId\{[^}]*Kind:"(\w*)"[^}]*\}, Name:"([\w.:-]*)", Namespace:"([\w-]*)"\}'
)
"""Matches an object's identity as kustomize prints it, in Go syntax: kind, name and namespace."""
_GO_POINTERS: Final = lazy_compile(r" &\{(?:0x[0-9a-f]+|<nil>| )+\}")
"""Matches a Go struct of memory addresses, which tells the user nothing."""
_ITERATED_VALUE: Final = lazy_compile(r"(?s)(?<=range can't iterate over ).*")
"""Matches the value that Go's templates quote if it is no list or map."""
_ERROR_PREFIX: Final = lazy_compile(r"(?s).*recursed accumulation of path '[^']*': |^Error: ")
"""Matches what precedes the actual error: "Error: ", or kustomize's chain of nested folders."""


def secrets_in(text: str) -> set[str]:
    """Return the values in a text whose keys mark them as secret, and the passwords in URLs."""
    values = {value for pattern in _SECRET_PATTERNS for value in pattern.findall(text)}
    return {value for value in values if len(value) >= _MIN_SECRET_LENGTH} - _NOT_SECRET


def mask_secrets(text: str, secrets: Iterable[str]) -> str:
    """Replace these secrets in a text by "***", and also each word that has one in base64."""
    # The longest secret goes first, so that a shorter one inside it does not leave the rest bare.
    long_enough = (secret for secret in secrets if len(secret) >= _MIN_SECRET_LENGTH)
    ordered = sorted(long_enough, key=lambda secret: (-len(secret), secret))
    for secret in ordered:
        text = text.replace(secret, "***")
    as_bytes = [secret.encode(errors="replace") for secret in ordered]
    return _BASE_64.sub(
        lambda word: "***" if _encodes_a_secret(word[0], as_bytes) else word[0], text
    )


def without_base_64(text: str) -> str:
    """Replace each word that looks like base64 by "***", as it may be a value of a Secret."""
    return _BASE_64_WORD.sub(lambda word: "***" if _may_be_encoded(word[0]) else word[0], text)


def _may_be_encoded(word: str) -> bool:
    """Return whether a word that has only base64 characters is likely to be base64."""
    if len(word) % 4:  # base64 is padded to groups of four characters
        return False
    if not _ORDINARY_WORD.fullmatch(word):
        return True
    # A normal word such as "name" is valid base64 too, but rarely decodes to readable text.
    decoded = b64decode(word)
    return decoded.isascii() and decoded.decode().rstrip().isprintable()


def without_dumps(text: str) -> str:
    """Return a message of the API server without the objects that it quotes."""
    return _OBJECT.sub("...", text)


def _encodes_a_secret(word: str, secrets: Iterable[bytes]) -> bool:
    """Return whether a word, decoded from base64, contains one of the secrets."""
    standard = word.rstrip("=").replace("-", "+").replace("_", "/")  # undo the URL-safe alphabet
    # The encoded part may begin anywhere in the word. Base64 has groups of four characters, so four
    # offsets cover all alignments. "A" stands for zero bits, and fills up the last group.
    tails = (standard[offset:] for offset in range(4))
    decodings = [b64decode(tail + "A" * (-len(tail) % 4)) for tail in tails]
    return any(secret in decoded for secret in secrets for decoded in decodings)


def _object_name(match: re.Match[str]) -> str:
    kind, name, namespace = match.groups()
    return f"{kind} {namespace}/{name}" if namespace else f"{kind} {name}"


def safe_message(program: str, errors: str, secrets: Iterable[str]) -> str:
    """Return one line such as "helm failed: ...", without secrets or quoted objects.

    `errors` is what the program has written to its standard error.
    """
    errors = hide_in_addresses(mask_secrets(errors, secrets))
    start = max(errors.find("Error: "), errors.find("error: "), 0)  # warnings come first
    text = errors[start:].partition("\n\nUse --debug")[0]  # helm appends that hint
    text = _ERROR_PREFIX.sub("", text, count=1)
    text = _EMPTY_NAME_PART.sub("", text)
    text = _GO_POINTERS.sub("", text)
    text = _ITERATED_VALUE.sub("a single value", text)
    # An object's name is in braces, so it must be rewritten before all text in braces is dropped.
    text = _OBJECT_ID.sub(_object_name, text)
    text = _DUMP.sub("...", text)
    text = " ".join(text.split()).removeprefix("error: ")
    if len(text) > _MAX_MESSAGE_LENGTH:
        text = f"{text[: _MAX_MESSAGE_LENGTH // 2]} ... {text[-_MAX_MESSAGE_LENGTH // 2 :]}"
    return printable(f"{program} failed: {text}" if text else f"{program} failed")
