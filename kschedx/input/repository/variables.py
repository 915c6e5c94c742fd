"""Substitutes variables such as ${SIZE:=5Gi} in manifests, as a Kustomization of Flux does.

Flux replaces them in the output of kustomize, with the values from `spec.postBuild`. kschedx must
do the same to see the objects that reach the cluster, but it may not know all values, such as those
of a Secret.

Upstream: fluxcd/pkg kustomize/kustomize_varsub.go and envsubst.
Differences: a variable whose value is not known stays as it is written.
"""

import re
from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field

_VARIABLE: Final = lazy_compile(
    r"\$\$|\$\{(?P<name>[A-Za-z_]\w*)(?P<rest>(?:[^{}\n]|\$\{[^{}\n]*\}){0,200})\}"
)
"""Pattern of `$$`, which stands for a dollar sign, or of a variable.

`rest` is what follows the variable's name, such as `:=5Gi`. It may contain further variables.
"""
_DEFAULT: Final = lazy_compile(r"(?::[=-]|[=-])(.*)")
"""Pattern of a `rest` that gives a default value."""
_DISABLED: Final = lazy_compile(rb"kustomize\.toolkit\.fluxcd\.io/substitute: disabled")
"""Pattern of the label or annotation with which an object opts out of the substitution."""
_MAX_VALUE_LENGTH: Final = 1 << 16
"""The length of the longest value that is substituted for a variable without a default."""


def _without_prefix(value: str, operator: str, pattern: str) -> str:
    """Remove the shortest (`#`) or longest (`##`) prefix that matches a shell pattern."""
    ends = [end for end in range(len(value) + 1) if fnmatchcase(value[:end], pattern)]
    if not ends:
        return value
    prefix_length = ends[-1] if operator == "##" else ends[0]
    return value[prefix_length:]


def _without_suffix(value: str, operator: str, pattern: str) -> str:
    """Remove the shortest (`%`) or longest (`%%`) suffix that matches a shell pattern."""
    starts = [start for start in range(len(value) + 1) if fnmatchcase(value[start:], pattern)]
    if not starts:
        return value
    suffix_start = starts[0] if operator == "%%" else starts[-1]
    return value[:suffix_start]


_STRING_OPERATIONS: Final[Mapping[str, Callable[..., str]]] = frozendict() | {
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
"""The string operations of the shell that may follow a variable's name, as in `${NAME^^}`.

The key is the pattern of the operation. The function gets the value and the pattern's groups.
"""


class Variables(Record):
    """The variables of one Kustomization of Flux."""

    values: Mapping[str, str | None]
    """The value of each variable. None means that it is set, but that its value is not known."""
    is_complete: bool = True
    """Whether all sources of variables were read, so that a missing variable is really unset."""
    may_grow: bool = False
    """Whether a controller may add variables to a source, such as an empty ConfigMap."""
    providers: Mapping[str, str] = field(default_factory=dict)
    """For each variable of `substituteFrom`, the object that has it, such as "ConfigMap a/b"."""

    def substitute_in_object(self, manifest: bytes) -> bytes:
        """Return the text of an object with its variables replaced, unless it opts out."""
        if b"$" not in manifest or _DISABLED.search(manifest):
            return manifest
        return self.substitute_in_text(manifest.decode(errors="replace")).encode()

    def undefined_in(self, manifest: bytes) -> list[str]:
        """Return the variables in a manifest that are known to have neither value nor default."""
        knows_all_names = self.is_complete and not self.may_grow
        if b"$" not in manifest or not knows_all_names or _DISABLED.search(manifest):
            return []
        without_default = (
            match["name"]
            for match in _VARIABLE.finditer(manifest.decode(errors="replace"))
            if match["name"] and not _DEFAULT.fullmatch(match["rest"])
        )
        return [name for name in dict.fromkeys(without_default) if name not in self.values]

    def substitute_in_text(self, text: str) -> str:
        """Return `text` with its variables replaced."""
        return _VARIABLE.sub(self._replacement_for, text)

    def _replacement_for(self, match: re.Match[str]) -> str:
        """Return the text for one match of `_VARIABLE`; the match itself if that is not known."""
        as_written = match[0]
        if as_written == "$$":
            return "$"
        name = match["name"]
        value = self.values.get(name)
        if default := _DEFAULT.fullmatch(match["rest"]):
            is_unset = value == "" or (name not in self.values and self.is_complete)
            if is_unset:
                return self.substitute_in_text(default[1])
            return value or as_written
        if value is None or len(value) > _MAX_VALUE_LENGTH:
            return as_written
        for pattern, operation in _STRING_OPERATIONS.items():
            if arguments := re.fullmatch(pattern, match["rest"]):
                return operation(value, *arguments.groups())
        return as_written
