"""The variables of a Kustomization of Flux, such as ${SIZE:=5Gi}.

Upstream: fluxcd/pkg kustomize/kustomize_varsub.go and envsubst.
Differences: a variable whose value is not known stays as it is written.
"""

import re
from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record

_VARIABLE: Final = lazy_compile(
    r"\$\$|\$\{(?P<name>[A-Za-z_]\w*)(?P<rest>(?:[^{}\n]|\$\{[^{}\n]*\}){0,200})\}"
)
_DEFAULT: Final = lazy_compile(r"(?::[=-]|[=-])(.*)")
_DISABLED: Final = lazy_compile(rb"kustomize\.toolkit\.fluxcd\.io/substitute: disabled")
_MAX_VALUE: Final = 1 << 16


def _without_prefix(value: str, sign: str, pattern: str) -> str:
    ends = [end for end in range(len(value) + 1) if fnmatchcase(value[:end], pattern)]
    return value[ends[-1 if sign == "##" else 0] :] if ends else value


def _without_suffix(value: str, sign: str, pattern: str) -> str:
    starts = [start for start in range(len(value) + 1) if fnmatchcase(value[start:], pattern)]
    return value[: starts[0 if sign == "%%" else -1]] if starts else value


_FORMS: Final[Mapping[str, Callable[..., str]]] = {
    r"": lambda value: value,
    r"\^\^": str.upper,
    r",,": str.lower,
    r":(\d{1,4})": lambda value, start: value[int(start) :],
    r":(\d{1,4}):(\d{1,4})": lambda value, start, size: value[int(start) :][: int(size)],
    r"//([^/]+)/(.*)": lambda value, old, new: value.replace(old, new),
    r"/([^/#%][^/]*)/(.*)": lambda value, old, new: value.replace(old, new, 1),
    r"(##?)(.+)": _without_prefix,
    r"(%%?)(.+)": _without_suffix,
}
"""What may follow a variable's name, and what that makes of its value."""


class Variables(Record):
    """The values of the variables. None stands for one that is set, but is a secret."""

    values: Mapping[str, str | None]
    is_complete: bool = True
    """Whether all sources of variables were read, so that a default counts."""

    def in_object(self, manifest: bytes) -> bytes:
        """Return the text of an object with its variables replaced, unless it opts out."""
        if b"$" not in manifest or _DISABLED.search(manifest):
            return manifest
        return self.in_text(manifest.decode(errors="replace")).encode()

    def undefined_in(self, manifest: bytes) -> list[str]:
        """Return the variables of an object that are known to have neither value nor default."""
        if b"$" not in manifest or not self.is_complete or _DISABLED.search(manifest):
            return []
        found = _VARIABLE.finditer(manifest.decode(errors="replace"))
        names = (m["name"] for m in found if m["name"] and not _DEFAULT.fullmatch(m["rest"]))
        return [name for name in dict.fromkeys(names) if name not in self.values]

    def in_text(self, text: str) -> str:
        return _VARIABLE.sub(self._value, text)

    def _value(self, match: re.Match[str]) -> str:
        if match[0] == "$$":
            return "$"
        name = match["name"]
        value = self.values.get(match["name"])
        if default := _DEFAULT.fullmatch(match["rest"]):
            is_unset = value == "" or (name not in self.values and self.is_complete)
            return self.in_text(default[1]) if is_unset else value or match[0]
        for pattern, form in _FORMS.items() if value is not None else ():
            if len(value or "") <= _MAX_VALUE and (parts := re.fullmatch(pattern, match["rest"])):
                return form(value, *parts.groups())
        return match[0]
