"""Runs a credentials plugin: the `exec` field of a user in a kubeconfig.

A plugin, such as `aws eks get-token`, prints the token or certificate with which kschedx logs in.
`run_plugin` starts the program and checks its output. If the plugin fails, `sanitize_error_output`
turns its error output into a message without secrets.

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
from kschedx.input.live.kubeconfig import ClusterEntry, ExecConfig
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.yaml_values import documents

PLUGIN_SECONDS: Final = 60.0
"""Timeout for a plugin that has no terminal, and so cannot ask the user anything."""
LOGIN_SECONDS: Final = 300.0
"""Timeout for a plugin at a terminal, where it may wait for the user to log in."""
_MAX_OUTPUT_BYTES: Final = 2**20
_STDERR_WAIT_SECONDS: Final = 1.0
"""Seconds to wait for a failed plugin's standard error, which a child process may keep open."""
_EXEC_EXTENSION: Final = "client.authentication.k8s.io/exec"
"""Name of the extension in a kubeconfig's cluster entry that has settings for the plugin."""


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
        output = _run_process(plugin, _encode_exec_info(plugin, server))
        credential = _decode_output(output)
    except (OSError, ValueError) as error:  # ValueError: an argument with a null character
        reason = (getattr(error, "strerror", None) or "invalid arguments").lower()
        hint = plugin.install_hint if isinstance(error, FileNotFoundError) else ""
        raise PluginError(f"cannot be started: {reason}", " ".join(hint.split())) from None
    status = credential.status
    if credential.kind != "ExecCredential" or credential.api_version != plugin.api_version:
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


def _encode_exec_info(plugin: ExecConfig, server: ClusterEntry) -> str:
    """Return the value of $KUBERNETES_EXEC_INFO for the plugin."""
    spec: dict[str, object] = {"interactive": _may_read_stdin(plugin)}
    if plugin.provide_cluster_info:
        cluster: dict[str, Any] = msgspec.to_builtins(server)
        # The plugin gets the certificate authority's data, and never the path of its file.
        authority_file = cluster.pop("certificate-authority", "")
        if authority_file and not server.certificate_authority_data:
            content = Path(authority_file).read_bytes()
            cluster["certificate-authority-data"] = base64.b64encode(content).decode()
        cluster.pop("extensions", None)
        configs = (entry.extension for entry in server.extensions if entry.name == _EXEC_EXTENSION)
        spec["cluster"] = cluster | {"config": next(configs, None)}
    request = {"kind": "ExecCredential", "apiVersion": plugin.api_version, "spec": spec}
    return msgspec.json.encode(request).decode()


def _may_read_stdin(plugin: ExecConfig) -> bool:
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


def _run_process(plugin: ExecConfig, exec_info: str) -> bytes:
    """Run the plugin and return its output. Raises PluginError, or OSError if it cannot start.

    `exec_info` is the value of $KUBERNETES_EXEC_INFO.
    """
    may_prompt = _may_read_stdin(plugin) or _has_terminal()
    seconds = LOGIN_SECONDS if may_prompt else PLUGIN_SECONDS
    variables = {variable.name: variable.value for variable in plugin.env}
    process = subprocess.Popen(
        [plugin.command, *plugin.args],
        executable=_find_executable(plugin.command),
        bufsize=0,
        stdin=None if _may_read_stdin(plugin) else subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        # At a terminal, the plugin's prompts and errors go straight to the user (None inherits).
        stderr=None if os.isatty(2) or _may_read_stdin(plugin) else subprocess.PIPE,
        env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": exec_info},
        # In its own session, the plugin can be killed together with its children. But a new
        # session has no terminal, which a plugin needs to prompt the user.
        start_new_session=not may_prompt,
    )
    output = _PipeReader(process.stdout)
    errors = _PipeReader(process.stderr, keep_end=True)
    problem = f"did not finish within {seconds:g} s"  # unless it exits in time
    deadline = time.monotonic() + seconds
    try:
        output.join(seconds)
        if len(output.received) > _MAX_OUTPUT_BYTES:
            raise PluginError("printed more than 1 MiB")
        with suppress(subprocess.TimeoutExpired):
            exit_code = process.wait(max(deadline - time.monotonic(), 0))
            if exit_code == 0:
                return bytes(output.received)
            problem = f"failed with exit code {exit_code}"
    finally:
        if process.poll() is None:
            _kill_process(process, with_children=not may_prompt)
    errors.join(_STDERR_WAIT_SECONDS)
    error_text = sanitize_error_output(bytes(errors.received), plugin)
    raise PluginError(f"{problem}: {error_text}" if error_text else problem)


def _find_executable(command: str) -> str:
    """Return the file that a plugin's command names. Raises FileNotFoundError.

    kubectl searches its own PATH, whereas Popen would search the one in the plugin's `env`.
    """
    if Path(command).name != command:
        return command
    path = shutil.which(command)
    if path is None:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
    return path


def _kill_process(process: subprocess.Popen[bytes], *, with_children: bool) -> None:
    if with_children and sys.platform != "win32":
        os.killpg(process.pid, signal.SIGKILL)
    else:
        process.kill()
    process.wait()


class _PipeReader(threading.Thread):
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
        if self._stream is None:  # the output goes straight to the user
            return
        with self._stream as stream:
            while len(self.received) <= _MAX_OUTPUT_BYTES:
                block = stream.read(_MAX_OUTPUT_BYTES)
                if not block:
                    break
                self.received += block
                if self._keep_end:
                    del self.received[:-_MAX_OUTPUT_BYTES]


HIDDEN: Final = "..."
"""The text that replaces possible secrets in a plugin's error output."""
_MAX_LINES: Final = 20
_MAX_CHARACTERS: Final = 800
_MAX_WORD_LENGTH: Final = 40
_PUNCTUATION: Final = "\"'`()[]{}<>.,:;!?"
_ORDINARY_WORD_PART: Final = lazy_compile(
    r"[^\W\d_][^\W\dA-Z_]{0,15}"  # a word
    r"|[A-Z]{2,11}"  # SSO, ERROR
    r"|(?:[A-Z]{1,4}[a-z]{1,14}){2,6}"  # ExpiredTokenException
    r"|\d{1,3}|AADSTS\d+|"  # a status code
)
"""Pattern for a piece of a word that reads like language, and not like a random token."""
_SECRET_NAME: Final = lazy_compile(r"pass|secret|token|key|credential", re.IGNORECASE)
"""Pattern for the name of a variable or an option whose value is a secret."""
_BEFORE_A_SECRET: Final = lazy_compile(
    r"(?:.* )?(?:bearer|basic|=|-\S*(?:pass|secret|token|key|pin)\S*|-p"
    r"|\S*(?:password|passphrase|secret|pin)(?:[\"']?[:=]| is| was)?)",
    re.IGNORECASE,
)
"""Pattern for the one or two words that typically come before a secret, such as "--token"."""
_HARMLESS_WORDS: Final = frozenset(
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
"""Words that follow "password" and the like in a sentence, as in "password expired"."""


def sanitize_error_output(errors: bytes, plugin: ExecConfig) -> str:
    """Return the end of a plugin's error output as one line, with possible secrets hidden.

    The text may end up in a log or with an AI agent. No pattern can find every secret, so only
    ordinary words are kept.
    """
    text = errors.decode(errors="replace")
    # Replace the longest secret first, because it may contain a shorter one. No ordinary word has
    # a null character, so the whole word around a secret is hidden below.
    for secret in sorted(_known_secrets(plugin), key=len, reverse=True):
        text = text.replace(secret, "\0")
    lines = [line for line in text.splitlines() if line.strip()]
    words = " ".join(lines[-_MAX_LINES:]).split()
    safe_words = []
    for index, word in enumerate(words):
        two_words_before = words[max(index - 2, 0) : index]
        is_safe = _is_ordinary_word(word) and not _follows_secret_phrase(word, two_words_before)
        safe_words.append(word if is_safe else HIDDEN)
    # `groupby` collapses repetitions, so that several hidden words in a row become one "...".
    shown = " ".join(word for word, _ in groupby(safe_words))
    return shown[:_MAX_CHARACTERS] if shown != HIDDEN else ""


def _follows_secret_phrase(word: str, before: list[str]) -> bool:
    """Return whether the word follows a phrase like "--password", and so may be a secret."""
    follows_phrase = _BEFORE_A_SECRET.fullmatch(" ".join(before)) is not None
    return follows_phrase and word.strip(_PUNCTUATION).lower() not in _HARMLESS_WORDS


def _known_secrets(plugin: ExecConfig) -> set[str]:
    """Return the values of environment variables and plugin options with secret-like names."""
    names_and_values = [
        *os.environ.items(),
        *((variable.name, variable.value) for variable in plugin.env),
        *(pair for pair in pairwise(plugin.args) if not pair[1].startswith("-")),  # --token VALUE
        *(argument.partition("=")[::2] for argument in plugin.args),  # --token=VALUE
    ]
    return {value for name, value in names_and_values if value and _SECRET_NAME.search(name)}


def _is_ordinary_word(word: str) -> bool:
    """Return whether a word looks like ordinary language or a status code, unlike a token."""
    parts = re.split(r"[-_.']", word.strip(_PUNCTUATION))
    return len(word) <= _MAX_WORD_LENGTH and all(map(_ORDINARY_WORD_PART.fullmatch, parts))
