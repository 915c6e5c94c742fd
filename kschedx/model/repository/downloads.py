"""Downloads of remote charts, repositories and files, which only --download allows."""

from __future__ import annotations

import hashlib
import os
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, TypeVar

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.repository.git import Commit, git
from kschedx.model.repository.masking import safe_message, secrets_in
from kschedx.model.repository.problems import NotRenderedError, OutOfReachError, RenderError
from kschedx.model.repository.programs import (
    MAX_SECONDS,
    ProgramError,
    empty_environment,
    environment_of_user,
    find_program,
    run,
    temporary_copy,
)
from kschedx.model.repository.tree import MAX_FILE_BYTES, Tree
from kschedx.model.snapshot.files.save import write

_FOR_HELM: Final = (
    *("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"),
    *("SSL_CERT_FILE", "SSL_CERT_DIR", "HELM_REGISTRY_CONFIG"),
)
_EXACT_VERSION: Final = lazy_compile(r"v?\d+\.\d+\.\d+([-+][\w.+-]+)?")
_FIXED_REVISION: Final = lazy_compile(r"[0-9a-f]{40}|v?\d+\.\d+\.\d+")
_REVISION: Final = lazy_compile(r"\w[\w./+-]*")

T = TypeVar("T")


class RemoteChart(Record):
    """A chart in a Helm repository or an OCI registry."""

    repository: str
    name: str
    version: str = ""
    """A version or a range; empty for the newest."""


def cache_folder() -> Path:
    """Return the folder that keeps downloads of fixed versions between runs."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kschedx"


class Downloads:
    """Each method raises OutOfReachError without --download, and RenderError if it fails."""

    def __init__(self, *, allowed: bool) -> None:
        self.is_allowed = allowed
        self._results: dict[str, Any] = {}
        self._lock = threading.Lock()

    def chart(self, chart: RemoteChart) -> bytes:
        """Return the archive of a chart."""
        self._require("a remote chart", chart.repository, "oci://")
        return self._once(repr(chart), lambda place: _chart(chart, place))

    def users_chart(self, reference: str, options: Sequence[str]) -> bytes:
        """Return the archive of a chart, as the user's repositories and credentials give it."""
        self._require("a remote chart", reference if "://" in reference else "oci://", "oci://")
        arguments = (*options, "--", reference)
        return self._once(repr(arguments), lambda _: _pulled(arguments, environment_of_user()))

    def repository(self, url: str, revision: str, what: str = "") -> Tree:
        """Return a branch, tag or commit of a git repository. `what` names it in a message."""
        self._require(what or "another repository or revision", url, "ssh://", "git@")
        if not _REVISION.fullmatch(revision):
            raise OutOfReachError("a revision that is a range or a variable is not downloaded")
        return self._once(f"{url} {revision}", lambda place: _repository(url, revision, place))

    def file(self, url: str) -> bytes:
        """Return a file. It may change at any time, so it is not cached."""
        self._require("a remote file", url)
        return self._once(url, lambda _: _file(url))

    def _require(self, what: str, url: str, *more_schemes: str) -> None:
        if not self.is_allowed:
            raise OutOfReachError(f"{what} is read only with --download")
        if not url.startswith(("https://", "http://", *more_schemes)):
            raise OutOfReachError(f"{what} is downloaded only over HTTP, SSH or OCI")

    def _once(self, key: str, download: Callable[[Path], T]) -> T:
        """Download something once in a run, so that the change and its base get the same."""
        with self._lock:
            if key not in self._results:
                place = cache_folder() / hashlib.sha256(key.encode(errors="replace")).hexdigest()
                try:
                    self._results[key] = download(place)
                except NotRenderedError as error:
                    self._results[key] = error
                except (OSError, KschedxError):
                    self._results[key] = RenderError("the cache of downloads cannot be written")
        result: T | NotRenderedError = self._results[key]
        if isinstance(result, NotRenderedError):
            raise result
        return result


def _chart(chart: RemoteChart, place: Path) -> bytes:
    if place.is_file():
        return place.read_bytes()
    if chart.repository.startswith("oci://"):
        address: tuple[str, ...] = ("--", f"{chart.repository.rstrip('/')}/{chart.name}")
    else:
        address = (f"--repo={chart.repository}", "--", chart.name)
    content = _pulled((f"--version={chart.version}", *address))
    if _EXACT_VERSION.fullmatch(chart.version):
        place.parent.mkdir(parents=True, exist_ok=True)
        write([content], place)
    return content


def _pulled(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> bytes:
    with temporary_copy({}) as folder:
        try:
            run(
                (find_program("helm"), "pull", *arguments),
                folder,
                environment or empty_environment(folder, _FOR_HELM),
            )
        except ProgramError as error:
            secrets = secrets_in(" ".join(arguments))
            raise RenderError(safe_message("helm pull", str(error), secrets)) from error
        archive = next(folder.iterdir(), None)
        if archive is None or archive.stat().st_size > MAX_FILE_BYTES:
            raise RenderError(f"helm pull gave no chart of at most {MAX_FILE_BYTES >> 20}Mi")
        return archive.read_bytes()


def _repository(url: str, revision: str, place: Path) -> Tree:
    stored = "refs/kschedx/fetched"
    own = {"GIT_DIR": str(place)}
    if not (_FIXED_REVISION.fullmatch(revision) and (place / stored).is_file()):
        place.mkdir(parents=True, exist_ok=True)
        git(place, "init", "--quiet", "--bare", "--template=", **own)
        fetch = ("fetch", "--quiet", "--depth=1", "--no-tags", "--", url, f"+{revision}:{stored}")
        try:
            git(place, *fetch, GIT_ALLOW_PROTOCOL="http:https:ssh", **own)
        except RenderError as error:
            raise RenderError(safe_message("a download", str(error), secrets_in(url))) from error
    return Commit(place, stored)


def _file(url: str) -> bytes:
    from http.client import HTTPException
    from urllib.request import urlopen

    content = bytearray()
    deadline = time.monotonic() + MAX_SECONDS
    try:
        with urlopen(url, timeout=MAX_SECONDS) as response:
            while part := response.read1(1 << 20):
                content += part
                if len(content) > MAX_FILE_BYTES or time.monotonic() > deadline:
                    raise RenderError("a remote file is too large, or takes too long")
    except (OSError, HTTPException, ValueError) as error:
        raise RenderError("a remote file cannot be downloaded") from error
    return bytes(content)
