"""Finds the unchanged objects of a repository that can decide whether a change works.

A pull request may change only a Deployment, while the ResourceQuota of its namespace is in a folder
that the pull request does not touch. A real cluster would supply that quota. If `check` runs
without a cluster, the quota has to be rendered from the repository.

A *build* is one run of kustomize or Helm, or a folder of manifests. To keep the check of a small
change fast, an unchanged build is run only if its files contain the right words.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.input.files.manifests import Manifests
from kschedx.input.repository.builds import Build, Item, Name
from kschedx.input.repository.clusters import ClusterBuilds
from kschedx.input.repository.rendering import Renderer
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.snapshot.admission.requirements import requirements_of

_POLICY_WORDS: Final = {
    "LimitRange": "LimitRange",
    "ResourceQuota": "ResourceQuota",
    "Namespace": "pod-security.kubernetes.io/enforce",
}
"""The kinds that restrict all pods of a namespace, each with a word that such a manifest has."""
_RESTRICTED_KINDS: Final = ("DaemonSet", "Deployment", "PersistentVolumeClaim", "StatefulSet")
"""The kinds that consume a quota, and that a changed policy may refuse."""


class UnchangedBuilds(Record, dict=True):
    """Searches the builds of one cluster that a change does not touch."""

    cluster: ClusterBuilds
    """The builds of the cluster that the change does touch."""
    renderer: Renderer
    new: Manifests
    """The manifests of the touched builds after the change."""
    base: Manifests
    """The manifests of the touched builds before the change."""

    def relevant_objects(self) -> list[tuple[Build, Item]]:
        """Return the unchanged objects that the change may depend on, each after its build."""
        relevant: list[tuple[Build, Item]] = []
        for kind, word in _POLICY_WORDS.items():
            relevant += self._find_objects([kind], self._affected_namespaces, word)
        for name in self._missing_references:
            for build, item in self._find_objects(
                [name.kind], [name.namespace], name.kind, name.name
            ):
                if item.name.name == name.name:
                    relevant.append((build, item))
        # The other workloads of a namespace matter if they share a quota with the change, or if
        # the change alters a policy that applies to them.
        restricted_namespaces = {
            self._namespace_of(item) for _, item in relevant if item.name.kind == "ResourceQuota"
        }
        restricted_namespaces.update(self._namespaces_of_changed_policies())
        if restricted_namespaces:
            relevant += self._find_objects(_RESTRICTED_KINDS, restricted_namespaces)
        in_change = self.new.documents.keys() | self.base.documents.keys()
        return [(build, item) for build, item in relevant if self._key_of(item) not in in_change]

    def _find_objects(
        self, kinds: Collection[str], namespaces: Collection[str], *words: str
    ) -> Iterator[tuple[Build, Item]]:
        """Yield the objects of `kinds` in `namespaces`, each after its build.

        Only the unchanged builds whose files contain all `words` are run.
        """
        with_words = [build for build in self._unchanged_builds if all(map(build.has_word, words))]
        builds = []
        for build in with_words:
            if any(self._may_deploy_to(build, namespace) for namespace in namespaces):
                builds.append(build)
        for build, output in zip(builds, self.renderer.outputs(builds), strict=True):
            for item in output.items:
                if (
                    item.name.kind in kinds
                    and item.is_checkable
                    and self._namespace_of(item) in namespaces
                ):
                    yield build, item

    def _may_deploy_to(self, build: Build, namespace: str) -> bool:
        """Return whether `namespace` is the build's default, or occurs in its settings or files."""
        is_default = namespace == (build.namespace or self.renderer.tools.namespace)
        return is_default or namespace in str(build.settings) or build.has_word(namespace)

    def _namespace_of(self, item: Item) -> str:
        """Return the namespace that an object is deployed to, or the name of a Namespace."""
        name = item.name
        is_namespace = name.kind == Namespace.kind_name
        return name.name if is_namespace else name.namespace or self.renderer.tools.namespace

    def _key_of(self, item: Item) -> Name:
        """Return the key that an object would have in `Manifests.documents`."""
        is_namespace = item.name.kind == Namespace.kind_name
        return item.name._replace(namespace="" if is_namespace else self._namespace_of(item))

    @cached_property
    def _unchanged_builds(self) -> Sequence[Build]:
        """The cluster's builds that the change does not touch; none if it affects no namespace."""
        if not self._affected_namespaces:
            return ()
        rendered = self.cluster.parts[
            0
        ].rendered_root  # all parts come from the same outermost folder
        touched = {part.build_name for part in self.cluster.parts}
        builds = (build for name, build in rendered.new.builds.items() if name not in touched)
        return [build for build in builds if build.destination == self.cluster.destination]

    @cached_property
    def _affected_namespaces(self) -> set[str]:
        """The namespaces in which the change has pods, workloads or policies."""
        workloads = (item for item in self.new.items if isinstance(item, Pod | PodOwner))
        return {*(item.namespace for item in workloads), *self._namespaces_of_changed_policies()}

    @property
    def _missing_references(self) -> set[Name]:
        """The ConfigMaps and claims that the change's pods refer to, but that the change lacks."""
        names = set()
        for item in self.new.items:
            requirements = requirements_of(item, self.new.all_objects) or ()
            claims = _claim_names_of(item) if isinstance(item, PodOwner) else ()
            names |= {
                Name(required.kind, item.namespace, required.name)
                for required in requirements
                if required.kind != "Secret"  # Secrets are usually created outside the repository
            }
            names |= {
                Name(PersistentVolumeClaim.kind_name, item.namespace, claim) for claim in claims
            }
        return names - self.new.documents.keys()

    def _namespaces_of_changed_policies(self) -> Iterator[str]:
        """Yield the namespaces for which the change has a quota, or a new or altered policy."""
        for (kind, namespace, name), manifest in self.new.documents.items():
            if kind in _POLICY_WORDS and _POLICY_WORDS[kind] in str(manifest.value):
                old = self.base.documents.get((kind, namespace, name))
                # Even an unchanged quota counts, as the other workloads use up a part of it.
                if kind == "ResourceQuota" or old is None or old.value != manifest.value:
                    yield namespace or name  # a Namespace has only a name


def _claim_names_of(item: PodOwner) -> Iterator[str]:
    sources = (volume.persistent_volume_claim for volume in item.template.spec.volumes)
    return (source.claim_name for source in sources if source)
