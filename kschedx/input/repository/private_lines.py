"""Finds the lines of a file that have a secret or a variable's value, which no patch may quote.

A patch of `check --diff` quotes the lines around each change, and often ends up in a CI log. The
file may be a manifest, a kustomization with inline patches, a chart's values or even a template,
which no parser reads. So each line is judged by its own keys, and by those of the less indented
lines above it.
"""

import re
from base64 import b64decode
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from enum import IntEnum, auto
from typing import Any, Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.credentials import without_credentials
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import leaves_in

_KEY: Final = lazy_compile(r"""(?<![^\s{\[,])["']?([\w./-]++)(?:["'] *:|:(?!\S))""")
"""Matches a key of YAML or JSON with its colon."""
_WORD: Final = lazy_compile(r"""[^\s,{}\[\]"']{4,}""")
"""Matches a word of a value. A shorter one would be part of some secret by chance."""
_CONTENT: Final = lazy_compile(r"[^\s,{}\[\]|>+-]")
"""Matches a character that is not just the punctuation of YAML or JSON."""
_INDENTATION: Final = lazy_compile(r"\s*(?:- +)*")
_COMMENT: Final = lazy_compile(r"(?<!\S)#")
_HOLDS_SECRETS: Final = lazy_compile(
    r"(?i)(env|envs|env_?vars|environment|variables|secrets?|credentials?|stringData|binaryData"
    r"|literals|substitute|httpHeaders|last-applied-configuration)$"
)
"""Matches the end of a key below which all values are secret or belong to variables."""
_FREE_TEXT_KEYS: Final = frozenset({"annotations", "args", "command", "data", "options", "value"})
_LABEL_KEYS: Final = frozenset({"labels", "matchLabels", "nodeSelector", "selector"})
"""The keys below which "env" is a label."""
_VALUES_KEYS: Final = frozenset({"helm", "patch", "values", "valuesInline"})
"""The keys of a manifest below which a field can have any meaning, as in a chart's values."""
_REFERENCE_KEY: Final = lazy_compile(r"name|secretName|optional|defaultMode|valueFrom|\w+Ref")
"""Matches the keys that only name a variable or a Secret."""
_ORDINARY_KEY: Final = lazy_compile(
    r"(?i)(name|namespace|kind|version|image|repository|registry|tag|policy|type|class|path|port"
    r"|cpu|memory|storage|size|replicas|count|enabled|resources|requests|limits|operator|effect)$"
)
"""Matches the end of a key whose value is no secret, even if a variable repeats it."""
_KIND: Final = lazy_compile(r"""(?m)(?:^|")kind"?: *["']?(\w+)""")
_HAS_SECRET: Final = lazy_compile(r"""\bkind"?: *["']?Secret\b""")


class Privacy(IntEnum):
    """How far a line may be quoted."""

    PUBLIC = auto()
    FREE_TEXT = auto()
    """It could hold anything. It is quoted only if the patch does not apply without it."""
    SECRET = auto()


def secret_values_in(manifests: Iterable[Any]) -> set[str]:
    """Return the values of all variables and Secrets in rendered objects."""
    values = set()
    for manifest in manifests:
        is_secret = manifest.get("kind") == "Secret"
        for path, value in leaves_in(manifest):
            is_variable = path[-3:-2] == ("env",) and path[-1] == "value"
            if is_variable or (is_secret and path[0] in ("data", "stringData")):
                values.add(str(value))
            if is_secret and path[0] == "data":
                with suppress(ValueError):
                    values.add(b64decode(str(value)).decode(errors="replace"))
    return values


class PrivateLines:
    """The lines of one file, with what may be quoted of them."""

    def __init__(self, lines: Sequence[str], secret_values: Iterable[str]) -> None:
        """`secret_values` are those that the rendered objects have, wherever they come from."""
        text = "".join(lines)
        self._lines = lines
        self._secrets = "\n".join(secret_values)
        self._is_manifest = _KIND.search(text) is not None
        self._has_secret = _HAS_SECRET.search(text) is not None

    def privacy_of(self, index: int) -> Privacy:
        """Return how far the line with this index may be quoted."""
        line = self._lines[index]
        code, *comment = _COMMENT.split(line, maxsplit=1)
        keys = _KEY.findall(code)
        parents = list(self._parent_keys(index))
        if hide_in_addresses(line) != line or (comment and _is_secret_comment(comment[0])):
            return Privacy.SECRET
        # In a block of text, a "#" begins no comment.
        values = _KEY.sub(" ", line if self._is_below_secret(parents) else code)
        if not _CONTENT.search(values):
            return Privacy.FREE_TEXT if comment else Privacy.PUBLIC
        path = [*parents, *keys]
        if self._is_below_secret(path) and not _only_names_something(keys, path):
            return Privacy.SECRET

        is_ordinary = bool(keys) and all(map(_ORDINARY_KEY.search, keys))
        is_in_values = not self._is_manifest or not _VALUES_KEYS.isdisjoint(path)
        has_anchor = "&" in values  # an alias can make it the value of a variable
        if (is_in_values or has_anchor) and not is_ordinary:
            words = set(_WORD.findall(values)) - {"true", "false", "null"}
            if any(word in self._secrets for word in words):
                return Privacy.SECRET
        elif _FREE_TEXT_KEYS.isdisjoint(path) and not comment:
            return Privacy.PUBLIC
        return Privacy.SECRET if _has_credentials(values) else Privacy.FREE_TEXT

    def _is_below_secret(self, path: Sequence[str]) -> bool:
        """Return whether these keys lead to the values of variables or of a Secret."""
        if not _LABEL_KEYS.isdisjoint(path[-2:-1]):
            return False
        return any(map(_HOLDS_SECRETS.search, path)) or (self._has_secret and "data" in path)

    def _parent_keys(self, index: int) -> Iterator[str]:
        """Yield the keys that the line with this index is nested in, the outermost first."""
        parents: list[list[str]] = []
        depth = _depth(self._lines[index])
        for line in reversed(self._lines[:index]):
            if not depth:
                break
            # A comment or an action of a template may stand at any depth.
            is_structure = line.strip() and not line.lstrip().startswith(("#", "{{"))
            if is_structure and _depth(line) < depth:
                depth = _depth(line)
                parents.append(_KEY.findall(line))
        for keys in reversed(parents):
            yield from keys


def _depth(line: str) -> int:
    """Return the column of a line's first key or value, after any dashes of lists."""
    indentation = _INDENTATION.match(line)
    assert indentation is not None
    return indentation.end()


def _only_names_something(keys: Sequence[str], path: Sequence[str]) -> bool:
    """Return whether a line has only the name of a variable, or a reference to a Secret."""
    if not keys or not {"data", "stringData", "substitute"}.isdisjoint(path):
        return False
    is_in_reference = any(key.endswith("Ref") for key in path)
    return all(
        _REFERENCE_KEY.fullmatch(key) or (is_in_reference and key != "value") for key in keys
    )


def _is_secret_comment(comment: str) -> bool:
    """Return whether a comment has a credential, or a variable that is commented out."""
    return bool(re.search(r"\bvalue\"?:", comment)) or _has_credentials(comment)


def _has_credentials(text: str) -> bool:
    return without_credentials(text) != " ".join(text.split())
