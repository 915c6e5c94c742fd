"""Downloads remote Helm charts, git repositories and files, if the user passes --download.

A kustomization, Application or HelmRelease may refer to something outside the repository. Without
--download, `kschedx check` fetches none of it, and reports that part as not checked. Charts and
repositories with a fixed version are cached on disk between runs.
"""

import hashlib
import os
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final
lazy from http.client import HTTPException
lazy from urllib.request import urlopen

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.input.files.save import write_snapshot_file
from kschedx.input.repository.git import Commit, git
from kschedx.input.repository.masking import safe_message, secrets_in
from kschedx.input.repository.problems import NotRenderedError, OutOfReachError, RenderError
from kschedx.input.repository.programs import (
    MAX_SECONDS,
    ProgramError,
    empty_environment,
    environment_of_user,
    find_program,
    run,
    temporary_copy,
)
from kschedx.input.repository.tree import MAX_FILE_BYTES, Tree

_HELM_PULL_VARIABLES: Final = (
    *("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"),
    *("SSL_CERT_FILE", "SSL_CERT_DIR", "HELM_REGISTRY_CONFIG"),
)
"""The environment variables that `helm pull` inherits, to reach a registry and log in."""
_EXACT_VERSION: Final = lazy_compile(r"v?\d+\.\d+\.\d+([-+][\w.+-]+)?")
_FIXED_REVISION: Final = lazy_compile(r"[0-9a-f]{40}|v?\d+\.\d+\.\d+")
"""Matches a commit or a version tag, whose content is taken never to change."""
_REVISION: Final = lazy_compile(r"\w[\w./+-]*")
"""Matches the name of one branch, tag or commit, as opposed to a range or a variable."""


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
    """The downloads of one run. Each is made only once, even if several threads ask for it.

    The methods raise OutOfReachError without --download, and RenderError if a download fails.
    """

    def __init__(self, *, allowed: bool) -> None:
        self.is_allowed = allowed
        self._results: dict[str, Any] = {}
        self._lock = threading.Lock()

    def chart(self, chart: RemoteChart) -> bytes:
        """Return the archive of a chart."""
        self._require_allowed("a remote chart", chart.repository, "oci://")
        return self._download_once(
            repr(chart), lambda cache_path: _download_chart(chart, cache_path)
        )

    def chart_with_user_credentials(self, reference: str, options: Sequence[str]) -> bytes:
        """Return the archive of a chart, pulled with the user's Helm repositories and credentials.

        `reference` is a URL or a name such as "bitnami/redis". `options` are passed to `helm pull`.
        """
        # A name has no scheme to check, so an allowed one stands in for it.
        self._require_allowed(
            "a remote chart", reference if "://" in reference else "oci://", "oci://"
        )
        arguments = (*options, "--", reference)
        return self._download_once(
            repr(arguments), lambda _: _helm_pull(arguments, environment_of_user())
        )

    def fetch_repository(self, url: str, revision: str, what: str = "") -> Tree:
        """Return the files of a branch, tag or commit of a git repository.

        `what` describes the download in the error message if it is not allowed.
        """
        self._require_allowed(what or "another repository or revision", url, "ssh://", "git@")
        if not _REVISION.fullmatch(revision):
            why = "a revision that is a range or a variable is not downloaded"
            raise OutOfReachError(why, "name a branch, a tag or a commit")
        return self._download_once(
            f"{url} {revision}", lambda cache_path: _fetch_repository(url, revision, cache_path)
        )

    def fetch_file(self, url: str) -> bytes:
        """Return the content of a file. It may change at any time, so it is not cached on disk."""
        self._require_allowed("a remote file", url)
        return self._download_once(url, lambda _: _download_file(url))

    def _require_allowed(self, what: str, url: str, *more_schemes: str) -> None:
        """Raise OutOfReachError unless downloads are allowed, and the URL's scheme is too."""
        if not self.is_allowed:
            raise OutOfReachError(f"{what} is read only with --download", "add --download")
        if not url.startswith(("https://", "http://", *more_schemes)):
            raise OutOfReachError(f"{what} is downloaded only over HTTP, SSH or OCI")

    def _download_once[T](self, key: str, download: Callable[[Path], T]) -> T:
        """Call `download` only once for each key, and remember its result or its error.

        A change and the commit that it is compared with thus get the same content. `download` gets
        the path that is reserved for the key in the cache on disk.
        """
        with self._lock:
            if key not in self._results:
                cache_path = (
                    cache_folder() / hashlib.sha256(key.encode(errors="replace")).hexdigest()
                )
                try:
                    self._results[key] = download(cache_path)
                except NotRenderedError as error:
                    self._results[key] = error
                except OSError, KschedxError:
                    self._results[key] = RenderError("the cache of downloads cannot be written")
        result: T | NotRenderedError = self._results[key]
        if isinstance(result, NotRenderedError):
            raise result
        return result


def _download_chart(chart: RemoteChart, cache_path: Path) -> bytes:
    if cache_path.is_file():
        return cache_path.read_bytes()
    if chart.repository.startswith("oci://"):
        address: tuple[str, ...] = ("--", f"{chart.repository.rstrip('/')}/{chart.name}")
    else:
        address = (f"--repo={chart.repository}", "--", chart.name)
    content = _helm_pull((f"--version={chart.version}", *address))
    # A range may stand for a newer chart in the next run, so it is not cached.
    if _EXACT_VERSION.fullmatch(chart.version):
        cache_path.parent.mkdir(parents=True, exist_ok=True)
        write_snapshot_file([content], cache_path)
    return content


def _helm_pull(arguments: Sequence[str], environment: Mapping[str, str] | None = None) -> bytes:
    """Run `helm pull` and return the archive. By default, helm gets an almost empty environment."""
    with temporary_copy({}) as folder:
        try:
            run(
                (find_program("helm"), "pull", *arguments),
                folder,
                environment or empty_environment(folder, _HELM_PULL_VARIABLES),
            )
        except ProgramError as error:
            secrets = secrets_in(" ".join(arguments))
            raise RenderError(safe_message("helm pull", str(error), secrets)) from error
        archive = next(folder.iterdir(), None)
        if archive is None or archive.stat().st_size > MAX_FILE_BYTES:
            raise RenderError(f"helm pull gave no chart of at most {MAX_FILE_BYTES >> 20}Mi")
        return archive.read_bytes()


def _fetch_repository(url: str, revision: str, cache_path: Path) -> Tree:
    """Fetch one commit into a bare repository at `cache_path`, and return its files."""
    local_ref = "refs/kschedx/fetched"
    git_dir = {"GIT_DIR": str(cache_path)}
    is_cached = _FIXED_REVISION.fullmatch(revision) and (cache_path / local_ref).is_file()
    if not is_cached:
        cache_path.mkdir(parents=True, exist_ok=True)
        git(cache_path, "init", "--quiet", "--bare", "--template=", **git_dir)
        refspec = f"+{revision}:{local_ref}"
        fetch = ("fetch", "--quiet", "--depth=1", "--no-tags", "--", url, refspec)
        try:
            git(cache_path, *fetch, GIT_ALLOW_PROTOCOL="http:https:ssh", **git_dir)
        except RenderError as error:
            raise RenderError(safe_message("a download", str(error), secrets_in(url))) from error
    return Commit(cache_path, local_ref)


def _download_file(url: str) -> bytes:
    content = bytearray()
    deadline = time.monotonic() + MAX_SECONDS
    try:
        with urlopen(url, timeout=MAX_SECONDS) as response:
            while chunk := response.read1(1 << 20):
                content += chunk
                if len(content) > MAX_FILE_BYTES or time.monotonic() > deadline:
                    raise RenderError("a remote file is too large, or takes too long")
    except (OSError, HTTPException, ValueError) as error:
        raise RenderError("a remote file cannot be downloaded") from error
    return bytes(content)
