"""Gives access to the user's machine: its files, its helm and its kustomize.

To predict what a command such as `helm upgrade web ./chart` or `kubectl apply -k overlay` would do,
`kschedx try` needs the chart, the values files, the installed release or the rendered
kustomization. `Workstation` fetches them.

Only commands that read are run. What they print can hold secrets, and stays in memory.
"""

import json
import os
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

from kschedx.input.files.sources import repository_around
from kschedx.input.files.unrendered import KUSTOMIZATION
from kschedx.input.repository.builds import Name, as_json
from kschedx.input.repository.charts import Chart, local_chart, unpack_chart
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.helm_failures import require_helm_read
from kschedx.input.repository.kustomize import kustomization_in
from kschedx.input.repository.kustomize_collector import KustomizeCollector
from kschedx.input.repository.masking import safe_message
from kschedx.input.repository.problems import OutOfReachError, RenderError
from kschedx.input.repository.programs import (
    ProgramError,
    cleanup_on_signals,
    environment_of_user,
    find_program,
    run,
    temporary_copy,
)
from kschedx.input.repository.tree import File, Tree, WorkTree
from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Source

_EMPTY_CHART: Final = frozendict() | {
    "Chart.yaml": b"{apiVersion: v2, name: objects, version: 1.0.0}"
}


class Workstation:
    """The user's files and programs. Methods raise NotRenderedError for what cannot be read.

    They raise KschedxError if helm fails to read the cluster for a passing reason.
    """

    def __init__(self, *, may_download: bool = False) -> None:
        self.downloads = Downloads(allowed=may_download)
        self.cluster_options: tuple[str, ...] | None = None
        """The flags that point helm at the cluster; None if the cluster is read from a file."""
        self._helm = cache(self._run_helm)
        self._cached_dry_run = cache(self._dry_run)

    def connect(self, context: str | None, kubeconfig: str | None) -> None:
        """Let helm read the live cluster."""
        path = Path(kubeconfig).absolute() if kubeconfig else ""
        # With an empty value, helm uses the current context or the default kubeconfig.
        self.cluster_options = f"--kube-context={context or ''}", f"--kubeconfig={path}"

    @property
    def has_helm_3(self) -> bool:
        return self._helm("version", "--short").startswith(b"v3")

    def variable(self, name: str) -> str:
        """Return the value of an environment variable; empty if it is not set."""
        return os.environ.get(name, "")

    def history(self, namespace: str, release: str) -> dict[int, str]:
        """Return the status of each revision of a Helm release; empty if it is not installed."""
        try:
            entries = json.loads(
                self._query_release(namespace, release, "history", "--output=json")
            )
            return {entry["revision"]: entry["status"] for entry in entries}
        except OutOfReachError as error:
            if "release: not found" in str(error):
                return {}
            raise
        except ValueError, KeyError, TypeError:
            raise OutOfReachError("the output of helm history cannot be read") from None

    def read_revision(self, namespace: str, release: str, revision: int, *command: str) -> Any:
        """Return the parsed output of a helm command, such as "status", for one revision."""
        arguments = *command, f"--revision={revision}", "--output=json"
        try:
            return json.loads(self._query_release(namespace, release, *arguments))
        except ValueError:
            raise OutOfReachError(f"the output of helm {command[0]} cannot be read") from None

    def dry_run_error(self, namespace: str, release: str, objects: Sequence[Any]) -> str:
        """Return the error with which Helm would refuse `objects` in a release; empty if none.

        Helm refuses, for example, an object that already exists and belongs to another release.
        """
        return self._cached_dry_run(namespace, release, b"\n---\n".join(map(as_json, objects)))

    def _dry_run(self, namespace: str, release: str, template: bytes) -> str:
        """Check a chart with only `template` against the cluster. Return helm's error, if any."""
        assert self.cluster_options is not None
        files = {**_EMPTY_CHART, "templates/objects.yaml": template}
        with cleanup_on_signals(), temporary_copy(files) as folder:
            command = (
                find_program("helm"),
                "template",
                release,
                ".",
                f"--namespace={namespace}",
                "--validate" if self.has_helm_3 else "--dry-run=server",  # both send only reads
                "--disable-openapi-validation",
                *self.cluster_options,
            )
            try:
                run(command, folder, environment_of_user())
            except ProgramError as error:
                require_helm_read("helm template", str(error))
                return str(error)
        return ""

    def _query_release(self, namespace: str, release: str, *arguments: str) -> bytes:
        """Run a helm command for a release in the live cluster, and return its output."""
        assert self.cluster_options is not None
        return self._helm(
            *arguments, f"--namespace={namespace}", *self.cluster_options, "--", release
        )

    def _run_helm(self, *arguments: str) -> bytes:
        try:
            return run((find_program("helm"), *arguments), Path.cwd(), environment_of_user())
        except ProgramError as error:
            require_helm_read(f"helm {arguments[0]}", str(error))
            raise OutOfReachError(safe_message(f"helm {arguments[0]}", str(error), ())) from None

    def chart(self, reference: str, options: Sequence[str]) -> Chart:
        """Return the chart that `reference` names: a folder, an archive or a remote chart.

        `options` are the flags for `helm pull`, such as `--repo=URL`.
        """
        has_repository = any(option.startswith("--repo=") for option in options)
        # "bitnami/redis" may be a folder, or a chart in one of the user's Helm repositories.
        # It is a folder if that exists. Without a slash, or with a leading "." or "/", it must be.
        is_path = reference.startswith((".", "/")) or "/" not in reference
        if (is_path or os.path.lexists(reference)) and not has_repository:
            if Path(reference).is_dir() and not Path(reference, "Chart.yaml").exists():
                raise RenderError(f"the folder {reference} has no Chart.yaml")
            return local_chart(*_locate_in_tree(reference))
        try:
            return Chart(
                unpack_chart(self.downloads.chart_with_user_credentials(reference, options))
            )
        except OutOfReachError as error:
            if has_repository or "://" in reference:
                raise
            raise OutOfReachError(f"there is no folder {reference}, and {error}") from None

    def absolute(self, path: str) -> str:
        """Return the absolute form of a path. helm needs that, as it runs in another folder."""
        return os.path.realpath(path)

    def file(self, path: str) -> File:
        """Return the values file at a path or a URL."""
        if "://" in path:
            return File(self.downloads.fetch_file(path))
        tree, name = _locate_in_tree(path)
        file = tree.file(name)
        if file is None:
            raise RenderError(f"{path} is no regular file")
        return File(file.content, path)

    def kustomization(self, path: str, server: Release) -> list[dict[str, Any]]:
        """Render the kustomization in the folder `path`, and return its objects.

        `server` is the Kubernetes release of the cluster.
        """
        tree, folder = _locate_in_tree(path)
        kustomization = kustomization_in(tree, folder)
        if kustomization is None:
            raise RenderError(f"{path} has no kustomization")
        file_path, content = kustomization
        name = Name(KUSTOMIZATION, "", folder)
        source = Source(file_path, 1, 1)
        build = KustomizeCollector(self.downloads, server).build(
            tree, folder, content, name, source
        )
        if build.omitted_parts:  # some of its input, such as a remote resource, could not be read
            raise build.omitted_parts[0].error
        with cleanup_on_signals():
            return [item.value for item in build.render_as_deployed(self.downloads)]


def _locate_in_tree(path: str) -> tuple[Tree, str]:
    """Return the tree of files that contains `path`, and the path relative to that tree.

    The tree is the git repository around the path, or else the whole file system.
    """
    if not os.path.lexists(path):
        raise RenderError(
            "a remote folder is not read" if "://" in path else f"{path} does not exist"
        )
    resolved = Path(path).resolve()
    root = repository_around(resolved if resolved.is_dir() else resolved.parent) or Path(
        resolved.anchor
    )
    return WorkTree(root), resolved.relative_to(root).as_posix()
