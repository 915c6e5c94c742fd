"""kubectl's preferences: which credentials plugins may run, and the default flags of commands.

Upstream: kubectl pkg/kuberc/kuberc.go, client-go plugin/pkg/client/auth/exec/exec.go (v0.35.4).
Differences: the file is read only when it is needed. If the default file is not valid, that is an
error, where kubectl warns and ignores it.
"""

import os
import shutil
from pathlib import Path
from typing import Final, TypeVar

from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import Struct
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.files.sources import in_utf_8
from kschedx.model.snapshot.files.yaml_values import documents
from kschedx.model.snapshot.live.plugin import PluginError

_DEFAULT: Final = "~/.kube/kuberc"
_CORRECT_IT: Final = "correct that file, or set KUBERC=off"


class _Entry(Struct, frozen=True):
    command: str = ""
    name: str = ""
    """The spelling of `command` in 1.35."""


class _Preference(Struct, frozen=True):
    kind: str = ""


class _Policy(_Preference, frozen=True):
    credential_plugin_policy: str = ""
    credential_plugin_allowlist: tuple[_Entry, ...] = ()


class _Flag(Struct, frozen=True):
    name: str = ""
    default: str = ""


class _CommandDefaults(Struct, frozen=True):
    command: str = ""
    options: tuple[_Flag, ...] = ()
    flags: tuple[_Flag, ...] = ()
    """The spelling of `options` in v1alpha1."""


class _Defaults(_Preference, frozen=True):
    defaults: tuple[_CommandDefaults, ...] = ()
    overrides: tuple[_CommandDefaults, ...] = ()
    """The spelling of `defaults` in v1alpha1."""


T = TypeVar("T", bound=_Preference)


def require_allowed(command: str, named: str) -> None:
    """Raise PluginError unless a plugin may run. `named` is the file of --kuberc, or empty."""
    path = _find(named)
    if path is None:
        return
    preference = _read(path, _Policy)
    if preference is None:
        raise PluginError(f"is not run, because {path} is not a readable kuberc", _CORRECT_IT)
    policy = preference.credential_plugin_policy
    entries = preference.credential_plugin_allowlist
    listed = {_resolved(entry.command or entry.name) for entry in entries}
    is_listed = policy == "Allowlist" and _resolved(command) in listed
    if not (is_listed or policy in ("", "AllowAll")):
        hint = "see credentialPluginPolicy and credentialPluginAllowlist in that file"
        raise PluginError(f"is not allowed by {path}", hint)


def command_defaults(named: str) -> dict[str, dict[str, str]]:
    """Return the default value of each flag, by commands such as "apply". Raises KschedxError.

    `named` is the file of --kuberc, or empty.
    """
    path = _find(named)
    if path is None:
        return {}
    preference = _read(path, _Defaults)
    if preference is None:
        problem = f"{path} is not a readable kuberc, so the default flags of kubectl are unknown"
        raise KschedxError("unreadable-file", problem, hint=_CORRECT_IT)
    values: dict[str, dict[str, str]] = {}
    for entry in (*preference.defaults, *preference.overrides):
        for flag in (*entry.options, *entry.flags):
            values.setdefault(entry.command, {})[flag.name] = flag.default
    return values


def _find(named: str) -> str | None:
    """Return the path of the kuberc that kubectl would read; None if it would read none."""
    named = named or os.environ.get("KUBERC", "")
    path = os.path.expanduser(named or _DEFAULT)  # noqa: PTH111 - Path raises without a home
    is_off = named == "off" or os.environ.get("KUBECTL_KUBERC", "").lower() == "false"
    if is_off or not (named or os.path.exists(path)):  # noqa: PTH110 - Path raises without rights
        return None
    return path


def _resolved(command: str) -> str:
    return os.path.normpath(shutil.which(command) or command)


def _read(path: str, part: type[T]) -> T | None:
    """Return a part of the file's first Preference; None if the file cannot be read.

    The part is empty if the file has no Preference.
    """
    try:
        parsed = documents(in_utf_8(Path(path).read_bytes(), path).decode(), path)
        found = (convert(document.value or {}, part) for document in parsed)
        return next((each for each in found if each.kind == "Preference"), part())
    except (OSError, ValueError, WrongTypeError, KschedxError):
        return None
