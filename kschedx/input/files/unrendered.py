"""Detection of kustomizations, Helm charts and helmfiles, which must be rendered first.

A folder that a user asks to check may mix *plain* manifests, which can be applied as they are, with
templates and patches, which only a tool such as helm or kustomize can turn into manifests.
`split_plain_and_unrendered` separates the two. The other functions find the files that mark a
chart, kustomization or helmfile, and the objects with which Flux and Argo CD *declare* that one of
these is to be built and deployed.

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
from kschedx.input.files.kustomization_paths import included_files, included_folders
from kschedx.input.files.sources import KUSTOMIZATION as KUSTOMIZATION_FILE
from kschedx.input.files.sources import Document, IsExcluded, has_manifest_suffix
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS
from kschedx.model.snapshot.snapshot import Source
lazy from kschedx.model.snapshot.yaml_values import documents

# The sorts of input that need rendering, as messages name them.
KUSTOMIZATION: Final = "kustomization"
CHART: Final = "Helm chart"
HELMFILE: Final = "helmfile"
WITH_VARIABLES: Final = "file with variables"

VARIABLE: Final = lazy_compile(r"\$\{[A-Za-z_]\w*(?:[:=-][^{}\n]{0,200})?\}")
"""Pattern of a variable that Flux substitutes, such as ${SIZE} or ${SIZE:=5Gi}."""
KEY_OF_VARIABLE: Final = lazy_compile(r"""\b(\w{1,60})["']?: *["']?\w{0,60}\$\{""")
"""Matches a key whose value has a variable, as in `storage: ${SIZE}`, and captures the key."""
_GITOPS_GROUPS: Final = (b".toolkit.fluxcd.io/v", b"argoproj.io/v")
"""Parts of the apiVersions of Flux and Argo CD."""
_GITOPS_KIND: Final = (
    rb"""kind["']?: *["']?(Application|ApplicationSet|HelmRelease|Kustomization)\b"""
)
_DECLARATION: Final = lazy_compile(_GITOPS_KIND)
_KIND_OF_DOCUMENT: Final = lazy_compile(rb"(?m)^" + _GITOPS_KIND)
"""Matches such a kind only at the start of a line, where it is not a reference to an object."""
CHART_FILE: Final = "Chart.yaml"
KUSTOMIZATION_FILES: Final = ("kustomization.yaml", "kustomization.yml", KUSTOMIZATION_FILE)
_HELMFILE_NAME: Final = lazy_compile(r"(.*/)?helmfile(\.d/[^/]+)?\.ya?ml(\.gotmpl)?")
_MAX_SEARCHED_BYTES: Final = 1 << 20
_WORKLOAD_KIND: Final = lazy_compile(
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
    """The folder or the file to render, or the namespace and name of the declaring object."""
    source: Source
    failure_reason: str = ""
    """Why rendering has failed; empty if it was not tried."""
    lacks_program: bool = False
    """Whether rendering has failed because a program such as helm is missing or unusable."""
    hint: str = ""
    """What the user can do about the failure; often empty."""
    lacks_path: bool = False
    """Whether rendering has failed because the input names a file or folder that is missing."""

    def fails_like(self, other: Self) -> bool:
        """Return whether both have the same fault, which may have moved to another line."""
        is_same_input = (self.tool, self.folder) == (other.tool, other.folder)
        has_same_reason = _without_positions(self.failure_reason) == _without_positions(
            other.failure_reason
        )
        # A missing program is no fault of the input, and says nothing about either version.
        return is_same_input and has_same_reason and not self.lacks_program

    @property
    def render_command(self) -> tuple[str, ...]:
        """The command that renders the folder; empty if there is none, or it has just failed."""
        if self.failure_reason and not self.lacks_program:
            return ()
        if self.tool == CHART:
            return "helm", "template", self.folder
        if self.tool == WITH_VARIABLES:
            parent_folder, _ = _folder_and_file(self.folder)
            return "flux", "build", "kustomization", "NAME", "--path", parent_folder
        return ("kustomize", "build", self.folder) if self.tool == KUSTOMIZATION else ()

    @property
    def advice_for_base(self) -> str:
        """What the user can do if this unrendered input was given as --base."""
        tool = " ".join(self.render_command[:2])
        return f"Write the output of {tool} to a file, and give that as --base"


def _without_positions(message: str) -> str:
    return re.sub(r"(line |column |:)\d+", "", message)


def declares_builds(content: bytes) -> bool:
    """Return whether a file may have an object with which Flux or Argo CD builds and deploys.

    These are Kustomization, HelmRelease, Application and ApplicationSet. Only the text is searched,
    so the file may be a template.
    """
    return any(group in content for group in _GITOPS_GROUPS) and bool(_DECLARATION.search(content))


def declared_kinds(content: bytes) -> list[str]:
    """Return the kind of each object in a file with which Flux or Argo CD builds and deploys."""
    kinds = _KIND_OF_DOCUMENT.findall(content) if declares_builds(content) else []
    return [kind.decode() for kind in kinds]


def tool_for(path: str, content: bytes = b"") -> str:
    """Return KUSTOMIZATION, CHART or HELMFILE for a file that marks one; else an empty string."""
    name = path.rpartition("/")[2]
    if name == CHART_FILE:
        return CHART
    if name in KUSTOMIZATION_FILES:
        return KUSTOMIZATION
    # A helmfile may have any name. It has releases with charts, and unlike a manifest no `kind`.
    # The tests with `in` only save the slower patterns for most files.
    has_releases = b"releases:" in content and _RELEASES.search(content)
    if has_releases and _CHART_OF_RELEASE.search(content) and b"\nkind:" not in content:
        return HELMFILE
    if "helmfile" in path and _HELMFILE_NAME.fullmatch(path):
        return HELMFILE
    return ""


def needs_rendering(document: Document) -> bool:
    """Return whether the document marks a kustomization, chart or helmfile, or may declare one."""
    return bool(tool_for(document.name, document.content)) or declares_builds(document.content)


def marker_files(folder: str, is_excluded: IsExcluded) -> Iterator[str]:
    """Yield the files below a folder that mark a kustomization, chart or helmfile.

    Most files are judged by their names. YAML files that are excluded or in hidden folders are read
    nowhere else, so their content is searched here too, also for objects of Flux and Argo CD.
    """
    for directory, folders, names in os.walk(folder):
        folders[:] = sorted(set(folders) - {".git"} - DEPENDENCY_FOLDERS)
        posix_directory = Path(directory).as_posix()
        # Only the steps below `folder` count. Keep its last character, which may be the separator.
        is_hidden = f"{os.sep}." in directory[len(folder) - 1 :]
        for name in sorted(names):
            path = f"{posix_directory}/{name}"
            is_unread = path.endswith((".yaml", ".yml")) and (is_hidden or is_excluded(Path(path)))
            content = _start_of(Path(path)) if is_unread else b""
            if tool_for(path, content) or declared_kinds(content):
                yield path


def hidden_manifest_folders(folder: str, is_excluded: IsExcluded) -> list[str]:
    """Return the outermost hidden folders below a folder that hold manifests of workloads."""
    with_workloads: dict[str, None] = {}  # An ordered set.
    for directory, folders, names in os.walk(folder):
        searched = set(folders) - {".git"} - DEPENDENCY_FOLDERS
        folders[:] = sorted(name for name in searched if not is_excluded(Path(directory, name)))
        hidden = hidden_folder_in(Path(directory).relative_to(folder).as_posix())
        if not hidden or hidden in with_workloads:
            continue
        files = (Path(directory, name) for name in names if has_manifest_suffix(name))
        if any(_WORKLOAD_KIND.search(_start_of(file)) for file in files if not is_excluded(file)):
            with_workloads[hidden] = None
    return [Path(folder, hidden).as_posix() for hidden in with_workloads]


def hidden_folder_in(folder: str) -> str:
    """Return a path up to its first hidden folder, as "a/.b" for "a/.b/c"; empty without one."""
    steps = folder.split("/")
    for length, step in enumerate(steps, 1):
        if step.startswith(".") and step not in (".", ".."):
            return "/".join(steps[:length])
    return ""


def _start_of(path: Path) -> bytes:
    """Return the first megabyte of a regular file; nothing for a link or an unreadable file."""
    with suppress(OSError):
        if stat.S_ISREG(path.lstat().st_mode):
            with path.open("rb") as stream:
                return stream.read(_MAX_SEARCHED_BYTES)
    return b""


def split_plain_and_unrendered(
    documents: Iterable[Document], read: Callable[[Document], dict[str, Any]] | None = None
) -> tuple[list[Document], list[Unrendered]]:
    """Separate plain manifests from kustomizations and Helm charts, and return both lists.

    Files that a kustomization references do not count as plain manifests. If one kustomization
    includes another, only the outer one is listed. `read` parses a kustomization file. Without it,
    a kustomization that is not valid YAML raises KschedxError.
    """
    parse = read or _parse_kustomization
    files = [(*_folder_and_file(document.name), document) for document in documents]
    chart_folders = {folder for folder, file, _ in files if file == CHART_FILE}
    # A chart below another chart is a subchart, and is rendered as a part of that one.
    unrendered = [
        Unrendered(CHART, folder, Source(document.name, 1, 1))
        for folder, file, document in files
        if file == CHART_FILE and not _is_within(folder, chart_folders - {folder})
    ]

    kustomizations = [
        (folder, document, parse(document))
        for folder, file, document in files
        if file in KUSTOMIZATION_FILES and not _is_within(folder, chart_folders)
    ]
    inner_folders: set[str] = set()
    referenced_files: set[str] = set()
    for folder, _, kustomization in kustomizations:
        targets = {normpath(join(folder, entry)) for entry in included_folders(kustomization)}
        inner_folders |= targets - {folder}
        referenced_files |= {
            normpath(join(folder, entry)) for entry in included_files(kustomization)
        }
    for folder, document, kustomization in kustomizations:
        # A Component only changes the kustomizations that include it.
        if folder not in inner_folders and kustomization.get("kind") != "Component":
            unrendered.append(Unrendered(KUSTOMIZATION, folder, Source(document.name, 1, 1)))

    plain = [
        document
        for folder, file, document in files
        if file not in KUSTOMIZATION_FILES
        and normpath(document.name) not in referenced_files
        and not _is_within(folder, chart_folders)
    ]
    return plain, unrendered


def _folder_and_file(name: str) -> tuple[str, str]:
    """Split a path into folder and file, such as ("deploy/web", "a.yaml") or (".", "a.yaml")."""
    folder, _, file = normpath(name).rpartition("/")
    return folder or ("/" if name.startswith("/") else "."), file


def _is_within(folder: str, parents: Iterable[str]) -> bool:
    """Return whether a folder is one of `parents`, or is inside one of them."""
    return any(
        parent in (".", folder) or folder.startswith(f"{parent.rstrip('/')}/") for parent in parents
    )


def _parse_kustomization(document: Document) -> dict[str, Any]:
    """Return the first mapping in a YAML file; an empty one if there is none."""
    for part in documents(document.content.decode(), document.name):
        if isinstance(part.value, dict):
            return part.value
    return {}
