"""Runs a credentials plugin: the `exec` field of a user in a kubeconfig.

Upstream: client-go plugin/pkg/client/auth/exec/exec.go (v0.35.4).
Differences: a plugin has a time limit. Its error output is passed through only to a terminal.
Without a terminal, that output is shown only if the plugin fails, and possible secrets are hidden.
"""

import base64
import errno
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from datetime import datetime
from itertools import groupby, pairwise
from pathlib import Path
from typing import IO, Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.meta import Struct
from kschedx.model.snapshot.files.yaml_values import documents
from kschedx.model.snapshot.live.kubeconfig import ClusterEntry, ExecConfig

PLUGIN_SECONDS: Final = 60.0
LOGIN_SECONDS: Final = 300.0
"""Timeout for a plugin at a terminal, where it may wait for the user to log in."""
_MAX_OUTPUT: Final = 2**20
_ERRORS_SECONDS: Final = 1.0
"""Seconds to wait for a failed plugin's standard error, which a child process may keep open."""
_EXTENSION: Final = "client.authentication.k8s.io/exec"


class PluginError(Exception):
    """Error for a failed credentials plugin.

    The message is a sentence without its subject. The caller puts the plugin's name in front of it.
    """

    def __init__(self, problem: str, hint: str = "") -> None:
        super().__init__(problem)
        self.hint = hint


class ExecCredentialStatus(Struct, frozen=True):
    """The credentials that an exec plugin returns. Never print them."""

    token: str | None = None
    client_certificate_data: str | None = None
    client_key_data: str | None = None
    expiration_timestamp: datetime | None = None


class _ExecCredential(Struct, frozen=True):
    kind: str = ""
    api_version: str = ""
    status: ExecCredentialStatus = ExecCredentialStatus()


def run_plugin(plugin: ExecConfig, server: ClusterEntry) -> ExecCredentialStatus:
    """Run a credentials plugin and return its token or certificate. Raises PluginError."""
    try:
        answer = _decode_output(_output(plugin, _request(plugin, server)))
    except (OSError, ValueError) as error:  # ValueError: an argument with a null character
        reason = (getattr(error, "strerror", None) or "invalid arguments").lower()
        hint = plugin.install_hint if isinstance(error, FileNotFoundError) else ""
        raise PluginError(f"cannot be started: {reason}", " ".join(hint.split())) from None
    status = answer.status
    if answer.kind != "ExecCredential" or answer.api_version != plugin.api_version:
        raise PluginError(f"did not print an ExecCredential of {plugin.api_version}")
    if not (status.token or (status.client_certificate_data and status.client_key_data)):
        raise PluginError("printed neither a token nor a certificate with its key")
    return status


def _decode_output(output: bytes) -> _ExecCredential:
    """Parse a plugin's output as JSON or YAML. Return an empty ExecCredential on failure."""
    problems = (msgspec.MsgspecError, ValueError, RecursionError, KschedxError, StopIteration)
    with suppress(*problems):
        return msgspec.json.decode(output, type=_ExecCredential)
    with suppress(*problems):
        return msgspec.convert(next(documents(output.decode(), "")).value, _ExecCredential)
    return _ExecCredential()


def _request(plugin: ExecConfig, server: ClusterEntry) -> str:
    """Return the value of $KUBERNETES_EXEC_INFO for the plugin."""
    spec: dict[str, object] = {"interactive": _interactive(plugin)}
    if plugin.provide_cluster_info:
        cluster: dict[str, Any] = msgspec.to_builtins(server)
        file = cluster.pop("certificate-authority", "")
        if file and not server.certificate_authority_data:
            content = Path(file).read_bytes()
            cluster["certificate-authority-data"] = base64.b64encode(content).decode()
        cluster.pop("extensions", None)
        extensions = (each.extension for each in server.extensions if each.name == _EXTENSION)
        spec["cluster"] = cluster | {"config": next(extensions, None)}
    request = {"kind": "ExecCredential", "apiVersion": plugin.api_version, "spec": spec}
    return msgspec.json.encode(request).decode()


def _interactive(plugin: ExecConfig) -> bool:
    """Return whether the plugin may read standard input.

    This requires a terminal, because piped input may contain manifests for kschedx.
    """
    return plugin.interactive_mode != "Never" and os.isatty(0)


def _has_terminal() -> bool:
    """Return whether there is a terminal to prompt on, even if standard input is a pipe."""
    try:
        os.close(os.open("CONIN$" if sys.platform == "win32" else "/dev/tty", os.O_RDONLY))
    except OSError:
        return False
    return True


def _output(plugin: ExecConfig, request: str) -> bytes:
    """Run the plugin and return its output. Raises PluginError, or OSError if it cannot start."""
    may_ask = _interactive(plugin) or _has_terminal()
    seconds = LOGIN_SECONDS if may_ask else PLUGIN_SECONDS
    variables = {variable.name: variable.value for variable in plugin.env}
    process = subprocess.Popen(
        [plugin.command, *plugin.args],
        executable=_executable(plugin.command),
        bufsize=0,
        stdin=None if _interactive(plugin) else subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=None if os.isatty(2) or _interactive(plugin) else subprocess.PIPE,
        env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": request},
        start_new_session=not may_ask,  # to end what it started, too; a new session has no terminal
    )
    output = _Pipe(process.stdout)
    errors = _Pipe(process.stderr, keep_end=True)
    problem = f"did not finish within {seconds:g} s"
    deadline = time.monotonic() + seconds
    try:
        output.join(seconds)
        if len(output.received) > _MAX_OUTPUT:
            raise PluginError("printed more than 1 MiB")
        with suppress(subprocess.TimeoutExpired):
            code = process.wait(max(deadline - time.monotonic(), 0))
            if code == 0:
                return bytes(output.received)
            problem = f"failed with exit code {code}"
    finally:
        if process.poll() is None:
            _end(process, with_children=not may_ask)
    errors.join(_ERRORS_SECONDS)
    words = plain_words(bytes(errors.received), plugin)
    raise PluginError(f"{problem}: {words}" if words else problem)


def _executable(command: str) -> str:
    """Return the file that a plugin's command names. Raises FileNotFoundError.

    kubectl searches its own PATH, whereas Popen would search the one in the plugin's `env`.
    """
    if Path(command).name != command:
        return command
    found = shutil.which(command)
    if found is None:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
    return found


def _end(process: subprocess.Popen[bytes], *, with_children: bool) -> None:
    if with_children and sys.platform != "win32":
        os.killpg(process.pid, signal.SIGKILL)
    else:
        process.kill()
    process.wait()


class _Pipe(threading.Thread):
    """A thread that reads a pipe and keeps only the first or the last part of the data.

    A thread is needed because Windows has no other way to wait for a pipe with a timeout.
    """

    def __init__(self, stream: IO[bytes] | None, *, keep_end: bool = False) -> None:
        super().__init__(daemon=True)
        self._stream = stream
        self._keep_end = keep_end
        self.received = bytearray()
        self.start()

    def run(self) -> None:
        if self._stream is not None:
            with self._stream as stream:
                while len(self.received) <= _MAX_OUTPUT and (part := stream.read(_MAX_OUTPUT)):
                    self.received += part
                    if self._keep_end:
                        del self.received[:-_MAX_OUTPUT]


HIDDEN: Final = "..."
_MAX_LINES: Final = 20
_MAX_CHARACTERS: Final = 800
_MAX_WORD: Final = 40
_PUNCTUATION: Final = "\"'`()[]{}<>.,:;!?"
_PART: Final = lazy_compile(
    r"[^\W\d_][^\W\dA-Z_]{0,15}"  # a word
    r"|[A-Z]{2,11}"  # SSO, ERROR
    r"|(?:[A-Z]{1,4}[a-z]{1,14}){2,6}"  # ExpiredTokenException
    r"|\d{1,3}|AADSTS\d+|"  # a status code
)
_NAMES_A_SECRET: Final = lazy_compile(r"pass|secret|token|key|credential", re.IGNORECASE)
_BEFORE_A_SECRET: Final = lazy_compile(
    r"(?:.* )?(?:bearer|basic|=|-\S*(?:pass|secret|token|key|pin)\S*|-p"
    r"|\S*(?:password|passphrase|secret|pin)(?:[\"']?[:=]| is| was)?)",
    re.IGNORECASE,
)
"""Pattern for the one or two words that typically come before a secret, such as "--token"."""
_ABOUT_A_SECRET: Final = frozenset(
    [
        "and",
        "empty",
        "expired",
        "for",
        "has",
        "in",
        "incorrect",
        "invalid",
        "is",
        "missing",
        "not",
        "or",
        "required",
        "was",
        "wrong",
    ]
)


def plain_words(errors: bytes, plugin: ExecConfig) -> str:
    """Return the end of a plugin's error output as one line, with possible secrets hidden.

    The text may end up in a log or with an AI agent. No pattern can find every secret, so only
    ordinary words are kept.
    """
    text = errors.decode(errors="replace")
    for secret in sorted(_known_secrets(plugin), key=len, reverse=True):
        text = text.replace(secret, "\0")
    lines = [line for line in text.splitlines() if line.strip()][-_MAX_LINES:]
    every = " ".join(lines).split()
    words = (
        word
        if _is_plain(word) and not _follows_a_name(word, every[max(at - 2, 0) : at])
        else HIDDEN
        for at, word in enumerate(every)
    )
    shown = " ".join(word for word, _ in groupby(words))
    return shown[:_MAX_CHARACTERS] if shown != HIDDEN else ""


def _follows_a_name(word: str, before: list[str]) -> bool:
    """Return whether the word follows a phrase like "--password", and so may be a secret."""
    is_named = _BEFORE_A_SECRET.fullmatch(" ".join(before)) is not None
    return is_named and word.strip(_PUNCTUATION).lower() not in _ABOUT_A_SECRET


def _known_secrets(plugin: ExecConfig) -> set[str]:
    """Return the values of environment variables and plugin options with secret-like names."""
    named = [
        *os.environ.items(),
        *((variable.name, variable.value) for variable in plugin.env),
        *(pair for pair in pairwise(plugin.args) if not pair[1].startswith("-")),
        *(argument.partition("=")[::2] for argument in plugin.args),
    ]
    return {value for name, value in named if value and _NAMES_A_SECRET.search(name)}


def _is_plain(word: str) -> bool:
    parts = re.split(r"[-_.']", word.strip(_PUNCTUATION))
    return len(word) <= _MAX_WORD and all(map(_PART.fullmatch, parts))
