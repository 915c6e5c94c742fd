"""Finds the parts of a repository that nothing in it deploys, such as an old overlay.

`kschedx check` renders every kustomization and chart that it finds, but a finding in one that never
reaches a cluster matters less. A folder counts as undeployed if no object of Flux or Argo CD refers
to it although the repository uses such a tool, or if a kustomization above it leaves it out. A
*build* is one run of kustomize or Helm, or a folder of plain manifests.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.base.nested_values import mappings_in_list, text_at, value_at
from kschedx.input.files.unrendered import CHART, KUSTOMIZATION_FILES
from kschedx.input.repository.clusters import ClusterBuilds, Part
from kschedx.input.repository.context import BuildTools
from kschedx.input.repository.references import refers_to
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import FOLDER, objects_in_file
from kschedx.input.repository.tree import ROOT, is_below, parent_folder

_DEPLOYING_KINDS: Final = ("Application", "ApplicationSet", "Kustomization")
"""The kinds of Argo CD and Flux that deploy a folder of a repository."""


class DeployedParts:
    """Knows which folders the objects of Flux and Argo CD and the kustomizations deploy."""

    def __init__(
        self, repository: Repository, roots: Sequence[RenderedRoot], tools: BuildTools
    ) -> None:
        self._repository = repository
        self._references = repository.references(roots, tools)
        """The patterns of the paths that a helmfile, Flux or Argo CD may deploy."""
        builds = [build for rendered in roots for build in rendered.new.builds.values()]
        self._has_deploy_tool = any(
            build.name.kind in _DEPLOYING_KINDS and build.input_paths for build in builds
        )
        """Whether Flux or Argo CD deploys any file of this repository."""
        self._remote_charts: set[str] = set()
        for path in repository.files_with_declarations:
            for item in objects_in_file(repository.tree, path):
                self._remote_charts.update(_charts_of(item.spec))

    def undeployed_files(self, cluster: ClusterBuilds) -> set[str]:
        """Return the files that only undeployed builds read, with paths as the user writes them.

        A file that the user has named on the command line is never among them.
        """
        undeployed = set[str]()
        deployed = set[str]()
        for part in cluster.parts:
            if build := part.rendered_root.new.builds.get(part.build_name):
                files = deployed if self._may_be_deployed(part) else undeployed
                files.update(build.input_paths, [build.source.file])
        return set(
            map(self._repository.display_path, undeployed - deployed - self._repository.named_paths)
        )

    def _may_be_deployed(self, part: Part) -> bool:
        """Return False only if the repository shows that nothing deploys this build."""
        is_plain = part.build_name.kind == FOLDER
        folder = part.build_name.name if is_plain else part.rendered_root.root.folder
        if folder in self._repository.named_paths or refers_to(self._references, folder):
            return True
        # Nothing refers to the outermost objects of Flux or Argo CD: somebody applies them by hand.
        builds = part.rendered_root.new.builds.values()
        if any(build.may_declare_builds or build.name.kind in _DEPLOYING_KINDS for build in builds):
            return True
        # What is deployed is a published version of this chart, with other values.
        if part.build_name.kind == CHART and folder.rpartition("/")[2] in self._remote_charts:
            return False
        while folder != ROOT:
            folder = parent_folder(folder)
            if not set(KUSTOMIZATION_FILES).isdisjoint(self._repository.tree.entry_names(folder)):
                # The kustomization in this parent folder does not include the part. Without a
                # deploy tool, the part may still be an overlay that lies below its own base.
                return not (is_plain or self._has_deploy_tool)
            if refers_to(self._references, folder) or self._is_deployed_from_outside(folder):
                return True
        return not self._has_deploy_tool

    def _is_deployed_from_outside(self, folder: str) -> bool:
        """Return whether the user has named a folder of which the repository deploys no part.

        The repository then does not choose among its subfolders. Something else, such as the Flux
        of a platform team, deploys the whole folder.
        """
        is_named = folder in self._repository.named_paths
        return is_named and not any(is_below(path, folder) for path in self._references)


def _charts_of(spec: Mapping[str, Any]) -> list[str]:
    """Return the names of the charts that an Application or a HelmRelease takes from a registry."""
    sources = (
        spec.get("source"),
        *mappings_in_list(spec.get("sources")),
        value_at(spec, "chart.spec"),
    )
    return [text_at(source, "chart") for source in sources]
