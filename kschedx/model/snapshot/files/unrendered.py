"""Detection of kustomizations, Helm charts and helmfiles, which must be rendered first.

Upstream: kustomize api/konfig/general.go (the names of a kustomization file); Helm's Chart.yaml.
"""

import os
import re
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from posixpath import join, normpath
from typing import Any, Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS
from kschedx.model.snapshot.files.kustomization_paths import included_files, included_folders
from kschedx.model.snapshot.files.sources import KUSTOMIZATION as KUSTOMIZATION_FILE
from kschedx.model.snapshot.files.sources import MANIFEST_SUFFIXES, Document, IsExcluded
from kschedx.model.snapshot.snapshot import Source

KUSTOMIZATION: Final = "kustomization"
CHART: Final = "Helm chart"
HELMFILE: Final = "helmfile"
WITH_VARIABLES: Final = "file with variables"
VARIABLE: Final = lazy_compile(r"\$\{[A-Za-z_]\w*(?:[:=-][^{}\n]{0,200})?\}")
"""Pattern of a variable that Flux substitutes, such as ${SIZE} or ${SIZE:=5Gi}."""
KEY_OF_VARIABLE: Final = lazy_compile(r"""\b(\w{1,60})["']?: *["']?\w{0,60}\$\{""")
"""Pattern of a key whose value has such a variable."""
_GROUPS: Final = (b".toolkit.fluxcd.io/v", b"argoproj.io/v")
_KIND: Final = rb"""kind["']?: *["']?(Application|ApplicationSet|HelmRelease|Kustomization)\b"""
_DECLARATION: Final = lazy_compile(_KIND)
_KIND_OF_DOCUMENT: Final = lazy_compile(rb"(?m)^" + _KIND)
CHART_FILE: Final = "Chart.yaml"
KUSTOMIZATION_FILES: Final = ("kustomization.yaml", "kustomization.yml", KUSTOMIZATION_FILE)
_HELMFILE_NAME: Final = lazy_compile(r"(.*/)?helmfile(\.d/[^/]+)?\.ya?ml(\.gotmpl)?")
_MAX_SEARCHED_BYTES: Final = 1 << 20
_WORKLOAD: Final = lazy_compile(
    rb"""(?m)(^|"|- )kind"?: *["']?(CronJob|DaemonSet|Deployment|Job|Pod|Rollout|StatefulSet)\b"""
)
"""Pattern of a workload's kind in a manifest, but not in the text of a script."""
_RELEASES: Final = lazy_compile(rb"(?m)^releases:")
_CHART_OF_RELEASE: Final = lazy_compile(rb"(?m)^[ -]+chart: *\S")


class Unrendered(Record):
    """A kustomization, a Helm chart or a file with variables of Flux, which must be rendered."""

    tool: str
    """KUSTOMIZATION, CHART or WITH_VARIABLES, or the kind of the object that declares it."""
    folder: str
    """The folder or the file, or the namespace and name of that object."""
    source: Source
    why: str = ""
    """Why its rendering has failed; empty if none was tried."""
    lacks_program: bool = False
    hint: str = ""
    """What the user can do about the failure; often empty."""

    def fails_like(self, other: Self) -> bool:
        """Return whether both have the same fault, which may have moved to another line."""
        reasons = {re.sub(r"(line |column |:)\d+", "", each.why) for each in (self, other)}
        is_same = (self.tool, self.folder) == (other.tool, other.folder)
        return is_same and len(reasons) == 1 and not self.lacks_program

    @property
    def arguments(self) -> tuple[str, ...]:
        """The command that renders the folder; empty if there is none, or it has just failed."""
        if self.why and not self.lacks_program:
            return ()
        if self.tool == CHART:
            return "helm", "template", self.folder
        if self.tool == WITH_VARIABLES:
            return "flux", "build", "kustomization", "NAME", "--path", _place(self.folder)[0]
        return ("kustomize", "build", self.folder) if self.tool == KUSTOMIZATION else ()

    @property
    def advice_for_base(self) -> str:
        return (
            f"Write the output of {' '.join(self.arguments[:2])} to a file, and give that as --base"
        )


def declares_builds(content: bytes) -> bool:
    """Return whether a file may have a Kustomization or HelmRelease of Flux, or an Application."""
    return any(map(content.__contains__, _GROUPS)) and bool(_DECLARATION.search(content))


def declared_kinds(content: bytes) -> list[str]:
    """Return the kind of each such object in a file, which may be a template."""
    kinds = _KIND_OF_DOCUMENT.findall(content) if declares_builds(content) else []
    return [kind.decode() for kind in kinds]


def tool_for(path: str, content: bytes = b"") -> str:
    """Return KUSTOMIZATION, CHART or HELMFILE for a file that marks one; else an empty string."""
    name = path.rpartition("/")[2]
    if name in (CHART_FILE, *KUSTOMIZATION_FILES):
        return CHART if name == CHART_FILE else KUSTOMIZATION
    has_releases = b"releases:" in content and _RELEASES.search(content)
    is_helmfile = has_releases and _CHART_OF_RELEASE.search(content) and b"\nkind:" not in content
    return (
        HELMFILE if is_helmfile or ("helmfile" in path and _HELMFILE_NAME.fullmatch(path)) else ""
    )


def needs_rendering(document: Document) -> bool:
    """Return whether the document marks a kustomization, chart or helmfile, or may declare one."""
    return bool(tool_for(document.name, document.content)) or declares_builds(document.content)


def marker_files(folder: str, is_excluded: IsExcluded) -> Iterator[str]:
    """Yield the files below a folder whose names mark one of these.

    Hidden folders and excluded files give no documents, so there the content counts too.
    """
    for directory, folders, names in os.walk(folder):
        folders[:] = sorted(set(folders) - {".git"} - DEPENDENCY_FOLDERS)
        start = Path(directory).as_posix()
        is_hidden = f"{os.sep}." in directory[len(folder) - 1 :]
        for path in (f"{start}/{name}" for name in sorted(names)):
            is_unread = path.endswith((".yaml", ".yml")) and (is_hidden or is_excluded(Path(path)))
            content = _start_of(Path(path)) if is_unread else b""
            if tool_for(path, content) or declared_kinds(content):
                yield path


def hidden_manifest_folders(folder: str, is_excluded: IsExcluded) -> list[str]:
    """Return the outermost hidden folders below a folder that hold manifests of workloads."""
    found: dict[str, None] = {}
    for directory, folders, names in os.walk(folder):
        searched = set(folders) - {".git"} - DEPENDENCY_FOLDERS
        folders[:] = sorted(name for name in searched if not is_excluded(Path(directory, name)))
        hidden = hidden_folder_in(Path(directory).relative_to(folder).as_posix())
        if not hidden or hidden in found:
            continue
        files = (Path(directory, name) for name in names if name.endswith(MANIFEST_SUFFIXES))
        if any(_WORKLOAD.search(_start_of(file)) for file in files if not is_excluded(file)):
            found[hidden] = None
    return [Path(folder, hidden).as_posix() for hidden in found]


def hidden_folder_in(folder: str) -> str:
    """Return a path up to its first hidden folder; empty if it has none."""
    steps = folder.split("/")
    for length, step in enumerate(steps, 1):
        if step.startswith(".") and step not in (".", ".."):
            return "/".join(steps[:length])
    return ""


def _start_of(path: Path) -> bytes:
    with suppress(OSError):
        if stat.S_ISREG(path.lstat().st_mode):
            with path.open("rb") as stream:
                return stream.read(_MAX_SEARCHED_BYTES)
    return b""


def split(
    documents: Iterable[Document], read: Callable[[Document], dict[str, Any]] | None = None
) -> tuple[list[Document], list[Unrendered]]:
    """Separate plain manifests from kustomizations and Helm charts, and return both lists.

    Files that a kustomization references do not count as plain manifests. If one kustomization
    includes another, only the outer one is listed. `read` gives the content of a kustomization.
    Without it, one that is not valid YAML raises KschedxError.
    """
    found = [(*_place(document.name), document) for document in documents]
    charts = {folder for folder, file, _ in found if file == CHART_FILE}
    unrendered = [
        Unrendered(CHART, folder, Source(document.name, 1, 1))
        for folder, file, document in found
        if file == CHART_FILE and not _below(folder, charts - {folder})
    ]
    kustomizations = [
        (folder, document, (read or _value)(document))
        for folder, file, document in found
        if file in KUSTOMIZATION_FILES and not _below(folder, charts)
    ]
    inner = {
        target
        for folder, _, value in kustomizations
        for entry in included_folders(value)
        if (target := normpath(join(folder, entry))) != folder
    }
    included = {
        normpath(join(folder, entry))
        for folder, _, value in kustomizations
        for entry in included_files(value)
    }
    for folder, document, value in kustomizations:
        if folder not in inner and value.get("kind") != "Component":
            unrendered.append(Unrendered(KUSTOMIZATION, folder, Source(document.name, 1, 1)))
    plain = [
        document
        for folder, file, document in found
        if file not in KUSTOMIZATION_FILES
        and normpath(document.name) not in included
        and not _below(folder, charts)
    ]
    return plain, unrendered


def _place(name: str) -> tuple[str, str]:
    """Split a path into folder and file, such as ("deploy/web", "a.yaml") or (".", "a.yaml")."""
    folder, _, file = normpath(name).rpartition("/")
    return folder or ("/" if name.startswith("/") else "."), file


def _below(folder: str, parents: Iterable[str]) -> bool:
    return any(
        parent in (".", folder) or folder.startswith(f"{parent.rstrip('/')}/") for parent in parents
    )


def _value(document: Document) -> dict[str, Any]:
    from kschedx.model.snapshot.files.yaml_values import documents

    for part in documents(document.content.decode(errors="replace"), document.name):
        if isinstance(part.value, dict):
            return part.value
    return {}
