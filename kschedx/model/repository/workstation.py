"""Workstation: the user's files, helm and kustomize, as the commands of a script need them.

Only commands that read are run. What they print can hold secrets, and stays in memory.
"""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

from kschedx.model.api.release import Release
from kschedx.model.repository.builds import Name, as_json
from kschedx.model.repository.charts import Chart, local_chart, unpacked
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.kustomize import Collector, kustomization_in
from kschedx.model.repository.masking import safe_message
from kschedx.model.repository.problems import OutOfReachError, RenderError
from kschedx.model.repository.programs import (
    ProgramError,
    environment_of_user,
    find_program,
    run,
    stopped_by_signals,
    temporary_copy,
)
from kschedx.model.repository.tree import File, Tree, WorkTree
from kschedx.model.snapshot.files.sources import repository_around
from kschedx.model.snapshot.files.unrendered import KUSTOMIZATION
from kschedx.model.snapshot.snapshot import Source

_EMPTY_CHART: Final = {"Chart.yaml": b"{apiVersion: v2, name: objects, version: 1.0.0}"}


class Workstation:
    """Each method raises NotRenderedError."""

    def __init__(self, *, may_download: bool = False) -> None:
        self.downloads = Downloads(allowed=may_download)
        self.cluster_options: tuple[str, ...] | None = None
        """The options that lead helm to the cluster; None if the cluster is a snapshot."""
        self._helm = cache(self._run_helm)
        self._objection = cache(self._validate)

    def connect(self, context: str | None, kubeconfig: str | None) -> None:
        """Let helm read the live cluster."""
        path = Path(kubeconfig).absolute() if kubeconfig else ""
        self.cluster_options = f"--kube-context={context or ''}", f"--kubeconfig={path}"

    @property
    def has_helm_3(self) -> bool:
        return self._helm("version", "--short").startswith(b"v3")

    def has_variable(self, name: str) -> bool:
        return bool(os.environ.get(name))

    def history(self, namespace: str, release: str) -> dict[int, str]:
        """Return the status of each revision of a release; none if it is not installed."""
        try:
            entries = json.loads(self._about(namespace, release, "history", "--output=json"))
            return {each["revision"]: each["status"] for each in entries}
        except OutOfReachError as error:
            if "release: not found" in str(error):
                return {}
            raise
        except (ValueError, KeyError, TypeError):
            raise OutOfReachError("the output of helm history cannot be read") from None

    def stored(self, namespace: str, release: str, revision: int, *command: str) -> Any:
        """Return what a command, such as "status", says about a revision."""
        words = *command, f"--revision={revision}", "--output=json"
        try:
            return json.loads(self._about(namespace, release, *words))
        except ValueError:
            raise OutOfReachError(f"the output of helm {command[0]} cannot be read") from None

    def objection_to(self, namespace: str, release: str, objects: Sequence[Any]) -> str:
        """Return Helm's error if a release cannot have objects of these kinds and names."""
        return self._objection(namespace, release, b"\n---\n".join(map(as_json, objects)))

    def _validate(self, namespace: str, release: str, template: bytes) -> str:
        assert self.cluster_options is not None
        files = {**_EMPTY_CHART, "templates/objects.yaml": template}
        with stopped_by_signals(), temporary_copy(files) as folder:
            command = (
                *(find_program("helm"), "template", release, ".", f"--namespace={namespace}"),
                "--validate" if self.has_helm_3 else "--dry-run=server",  # both send only reads
                "--disable-openapi-validation",
                *self.cluster_options,
            )
            try:
                run(command, folder, environment_of_user())
            except ProgramError as error:
                return str(error)
        return ""

    def _about(self, namespace: str, release: str, *words: str) -> bytes:
        assert self.cluster_options is not None
        return self._helm(*words, f"--namespace={namespace}", *self.cluster_options, "--", release)

    def _run_helm(self, *words: str) -> bytes:
        try:
            return run((find_program("helm"), *words), Path.cwd(), environment_of_user())
        except ProgramError as error:
            raise OutOfReachError(safe_message(f"helm {words[0]}", str(error), ())) from None

    def chart(self, reference: str, options: Sequence[str]) -> Chart:
        """Return a chart from a folder, an archive or a repository. `options` are for helm pull."""
        has_repository = any(option.startswith("--repo=") for option in options)
        is_path = reference.startswith((".", "/")) or "/" not in reference
        if (is_path or os.path.lexists(reference)) and not has_repository:
            if Path(reference).is_dir() and not Path(reference, "Chart.yaml").exists():
                raise RenderError(f"the folder {reference} has no Chart.yaml")
            return local_chart(*_in_tree(reference))
        try:
            return Chart(unpacked(self.downloads.users_chart(reference, options)))
        except OutOfReachError as error:
            if has_repository or "://" in reference:
                raise
            raise OutOfReachError(f"there is no folder {reference}, and {error}") from None

    def absolute(self, path: str) -> str:
        """Return a path as helm needs it, since that runs in another folder."""
        return os.path.realpath(path)

    def file(self, path: str) -> File:
        """Return a file of values."""
        if "://" in path:
            return File(self.downloads.file(path))
        tree, name = _in_tree(path)
        if (found := tree.file(name)) is None:
            raise RenderError(f"{path} is no regular file")
        return File(found.content, path)

    def kustomization(self, path: str, server: Release) -> list[dict[str, Any]]:
        """Return the objects of a kustomization."""
        tree, folder = _in_tree(path)
        if (found := kustomization_in(tree, folder)) is None:
            raise RenderError(f"{path} has no kustomization")
        name = Name(KUSTOMIZATION, "", folder)
        source = Source(found[0], 1, 1)
        build = Collector(self.downloads, server).build(tree, folder, found[1], name, source)
        for gap in build.gaps:
            raise OutOfReachError(gap.why)
        with stopped_by_signals():
            return [item.value for item in build.objects(self.downloads)]


def _in_tree(path: str) -> tuple[Tree, str]:
    """Return the repository around a path, or else the whole disk, and the path within it."""
    if not os.path.lexists(path):
        raise RenderError(
            "a remote folder is not read" if "://" in path else f"{path} does not exist"
        )
    place = Path(path).resolve()
    root = repository_around(place if place.is_dir() else place.parent) or Path(place.anchor)
    return WorkTree(root), place.relative_to(root).as_posix()
