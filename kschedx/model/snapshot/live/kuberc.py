"""The policy in kubectl's preferences that says which credentials plugins may run.

Upstream: kubectl pkg/kuberc/kuberc.go, client-go plugin/pkg/client/auth/exec/exec.go (v0.35.4).
Differences: the file is read only when a plugin is about to run. If the default file is not valid,
no plugin runs, where kubectl warns and runs any.
"""

import os
import shutil
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import Struct
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.files.sources import in_utf_8
from kschedx.model.snapshot.files.yaml_values import documents
from kschedx.model.snapshot.live.plugin import PluginError

_DEFAULT: Final = "~/.kube/kuberc"


class _Entry(Struct, frozen=True):
    command: str = ""
    name: str = ""
    """The spelling of `command` in 1.35."""


class _Preference(Struct, frozen=True):
    kind: str = ""
    credential_plugin_policy: str = ""
    credential_plugin_allowlist: tuple[_Entry, ...] = ()


def require_allowed(command: str, named: str) -> None:
    """Raise PluginError unless a plugin may run. `named` is the file of --kuberc, or empty."""
    named = named or os.environ.get("KUBERC", "")
    path = os.path.expanduser(named or _DEFAULT)  # noqa: PTH111 - Path raises without a home
    is_off = named == "off" or os.environ.get("KUBECTL_KUBERC", "").lower() == "false"
    if is_off or not (named or os.path.exists(path)):  # noqa: PTH110 - Path raises without rights
        return
    preference = _read(path)
    policy, entries = preference.credential_plugin_policy, preference.credential_plugin_allowlist
    listed = {_resolved(entry.command or entry.name) for entry in entries}
    is_listed = policy == "Allowlist" and _resolved(command) in listed
    if not (is_listed or policy in ("", "AllowAll")):
        hint = "see credentialPluginPolicy and credentialPluginAllowlist in that file"
        raise PluginError(f"is not allowed by {path}", hint)


def _resolved(command: str) -> str:
    return os.path.normpath(shutil.which(command) or command)


def _read(path: str) -> _Preference:
    """Return the file's first Preference; an empty one if it has none."""
    try:
        parts = documents(in_utf_8(Path(path).read_bytes(), path).decode(), path)
        found = (convert(part.value or {}, _Preference) for part in parts)
        return next((each for each in found if each.kind == "Preference"), _Preference())
    except (OSError, ValueError, WrongTypeError, KschedxError):
        hint = "correct that file, or set KUBERC=off"
        raise PluginError(f"is not run, because {path} is not a readable kuberc", hint) from None
