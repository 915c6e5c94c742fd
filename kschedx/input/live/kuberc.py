"""Reads kubectl's preferences file, kuberc.

Two of its settings matter here. Its policy may forbid the credentials plugin of a kubeconfig, which
kschedx must then not run either. Its default flags change what a command such as `kubectl apply`
does in a user's script.

Upstream: kubectl pkg/kuberc/kuberc.go, client-go plugin/pkg/client/auth/exec/exec.go (v0.35.4).
Differences: the file is read only when it is needed. If the default file is not valid, that is an
error, where kubectl warns and ignores it.
"""

import os
import shutil
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.input.files.sources import to_utf_8
from kschedx.input.live.plugin import PluginError
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.yaml_values import documents

_DEFAULT_PATH: Final = "~/.kube/kuberc"
_INVALID_FILE_HINT: Final = "correct that file, or set KUBERC=off"


class _AllowlistEntry(Struct, frozen=True):
    command: str = ""
    name: str = ""
    """The spelling of `command` in 1.35."""


class _Preference(Struct, frozen=True):
    """A document of a kuberc file. Each subclass decodes only the settings that it needs."""

    kind: str = ""


class _Policy(_Preference, frozen=True):
    credential_plugin_policy: str = ""
    credential_plugin_allowlist: tuple[_AllowlistEntry, ...] = ()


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


def require_plugin_allowed(command: str, named: str) -> None:
    """Raise PluginError unless the kuberc allows the credentials plugin `command` to run.

    `named` is the path given with --kuberc, or empty.
    """
    path = _find_kuberc(named)
    if path is None:
        return
    preference = _read_preference(path, _Policy)
    if preference is None:
        raise PluginError(
            f"is not run, because {path} is not a readable kuberc", _INVALID_FILE_HINT
        )
    policy = preference.credential_plugin_policy
    allowlist = preference.credential_plugin_allowlist
    allowed_paths = {_resolve_command(entry.command or entry.name) for entry in allowlist}
    is_listed = policy == "Allowlist" and _resolve_command(command) in allowed_paths
    allows_all = policy in ("", "AllowAll")
    if not (is_listed or allows_all):
        hint = "see credentialPluginPolicy and credentialPluginAllowlist in that file"
        raise PluginError(f"is not allowed by {path}", hint)


def command_defaults(named: str) -> dict[str, dict[str, str]]:
    """Return the kuberc's default flags, such as {"apply": {"server-side": "true"}}.

    `named` is the path given with --kuberc, or empty. Raises KschedxError if the file cannot be
    read.
    """
    path = _find_kuberc(named)
    if path is None:
        return {}
    preference = _read_preference(path, _Defaults)
    if preference is None:
        problem = f"{path} is not a readable kuberc, so the default flags of kubectl are unknown"
        raise KschedxError("unreadable-file", problem, hint=_INVALID_FILE_HINT)
    flags_by_command: dict[str, dict[str, str]] = {}
    for entry in (*preference.defaults, *preference.overrides):
        for flag in (*entry.options, *entry.flags):
            flags_by_command.setdefault(entry.command, {})[flag.name] = flag.default
    return flags_by_command


def _find_kuberc(named: str) -> str | None:
    """Return the path of the kuberc that kubectl would read; None if it would read none."""
    named = named or os.environ.get("KUBERC", "")
    path = os.path.expanduser(named or _DEFAULT_PATH)  # noqa: PTH111 - Path raises without a home
    is_off = named == "off" or os.environ.get("KUBECTL_KUBERC", "").lower() == "false"
    # Only the default file may be missing. A missing file that the user has named is an error.
    if is_off or not (named or os.path.exists(path)):  # noqa: PTH110 - Path raises without rights
        return None
    return path


def _resolve_command(command: str) -> str:
    """Return the path of a command, so that "aws" and "/usr/bin/aws" can be compared."""
    return os.path.normpath(shutil.which(command) or command)


def _read_preference[T: _Preference](path: str, settings_type: type[T]) -> T | None:
    """Decode the file's first Preference as `settings_type`; None if the file cannot be read.

    If the file has no Preference, all settings are empty.
    """
    try:
        text = to_utf_8(Path(path).read_bytes(), path).decode()
        for document in documents(text, path):
            settings = convert(document.value or {}, settings_type)
            if settings.kind == "Preference":
                return settings
    except OSError, ValueError, WrongTypeError, KschedxError:
        return None
    return settings_type()
