"""Finds the parts of a repository that nothing in it deploys, such as an old overlay."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.clusters import ClusterBuilds, Part
from kschedx.model.repository.context import BuildTools
from kschedx.model.repository.references import refers_to
from kschedx.model.repository.repository import Rendered, Repository
from kschedx.model.repository.roots import FOLDER, objects_in
from kschedx.model.repository.tree import ROOT, parent_folder
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.files.unrendered import CHART, KUSTOMIZATION_FILES

_DEPLOYERS: Final = ("Application", "ApplicationSet", "Kustomization")


class DeployedParts:
    """The folders that the objects of Flux and Argo CD, and the kustomizations, stand for."""

    def __init__(
        self, repository: Repository, roots: Sequence[Rendered], tools: BuildTools
    ) -> None:
        self._repository = repository
        self._references = repository.references(roots, tools)
        builds = [build for each in roots for build in each.new.builds.values()]
        self._has_deploy_tool = any(b.name.kind in _DEPLOYERS and b.origins for b in builds)
        items = (
            item for path in repository.declaring for item in objects_in(repository.tree, path)
        )
        self._remote_charts = {name for item in items for name in _charts_of(item.spec)}

    def undeployed_files(self, cluster: ClusterBuilds) -> set[str]:
        """Return the files that only the undeployed builds of a cluster read, as they are shown."""
        idle = set[str]()
        deployed = set[str]()
        for part in cluster.parts:
            if build := part.rendered.new.builds.get(part.name):
                files = deployed if self._may_be_deployed(part) else idle
                files.update(build.origins, [build.source.file])
        return set(map(self._repository.shown, idle - deployed - self._repository.named))

    def _may_be_deployed(self, part: Part) -> bool:
        rendering = part.rendered.new
        is_plain = part.name.kind == FOLDER
        folder = part.name.name if is_plain else part.rendered.root.folder
        if folder in self._repository.named or refers_to(self._references, folder):
            return True
        # Somebody applies the outermost declarations by hand.
        if any(
            b.may_declare_builds or b.name.kind in _DEPLOYERS for b in rendering.builds.values()
        ):
            return True
        # What is deployed is a published version of this chart, with other values.
        if part.name.kind == CHART and folder.rpartition("/")[2] in self._remote_charts:
            return False
        while folder != ROOT:
            folder = parent_folder(folder)
            if not set(KUSTOMIZATION_FILES).isdisjoint(self._repository.tree.names(folder)):
                # That kustomization leaves it out. But an overlay may lie below its own base.
                return not (is_plain or self._has_deploy_tool)
            if refers_to(self._references, folder):
                return True
        return not self._has_deploy_tool


def _charts_of(spec: Mapping[str, Any]) -> list[str]:
    """Return the names of the charts that an Application or a HelmRelease takes from a registry."""
    sources = (
        spec.get("source"),
        *mappings_in_list(spec.get("sources")),
        value_at(spec, "chart.spec"),
    )
    return [text_at(source, "chart") for source in sources]
