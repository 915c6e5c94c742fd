"""The objects that the unchanged builds of a cluster put into the namespaces of a change.

A real cluster has them already. For an assumed one, only the builds whose files may give such an
object are rendered, so that a small change stays fast.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.repository.builds import Build, Item, Name
from kschedx.model.repository.clusters import ClusterBuilds
from kschedx.model.repository.rendering import Renderer
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.files.manifests import Manifests

_POLICIES: Final = {
    "LimitRange": "LimitRange",
    "ResourceQuota": "ResourceQuota",
    "Namespace": "pod-security.kubernetes.io/enforce",
}
"""The kinds that decide about all pods of a namespace, each with a word that its manifest has."""
_USERS: Final = ("DaemonSet", "Deployment", "PersistentVolumeClaim", "StatefulSet")
"""The kinds that use a quota, and that a changed policy may refuse."""


class UnchangedBuilds(Record, dict=True):
    """The unchanged builds beside a change, which leads from `base` to `new`."""

    cluster: ClusterBuilds
    renderer: Renderer
    new: Manifests
    base: Manifests

    def items(self) -> list[tuple[Build, Item]]:
        """Return the objects that the outcome of the change may depend on."""
        found = [
            each
            for kind, word in _POLICIES.items()
            for each in self._find([kind], self._namespaces, word)
        ]
        for name in self._named:
            named = self._find([name.kind], [name.namespace], name.kind, name.name)
            found += (each for each in named if each[1].name.name == name.name)
        quotas = (
            self._namespace_of(item) for _, item in found if item.name.kind == "ResourceQuota"
        )
        if crowded := {*quotas, *self._with_own_policies()}:
            found += self._find(_USERS, crowded)
        own = self.new.documents.keys() | self.base.documents.keys()
        return [each for each in found if self._key_of(each[1]) not in own]

    def _find(
        self, kinds: Collection[str], namespaces: Collection[str], *words: str
    ) -> Iterator[tuple[Build, Item]]:
        """Yield the objects of some kinds and namespaces, from the builds with all these words."""
        likely = [build for build in self._unchanged if all(map(build.has_word, words))]
        builds = [b for b in likely if any(self._may_deploy_to(b, each) for each in namespaces)]
        for build, output in zip(builds, self.renderer.outputs(builds), strict=True):
            for item in (item for item in output.items if item.name.kind in kinds):
                if item.is_known and self._namespace_of(item) in namespaces:
                    yield build, item

    def _may_deploy_to(self, build: Build, namespace: str) -> bool:
        is_default = namespace == (build.namespace or self.renderer.tools.namespace)
        return is_default or namespace in str(build.settings) or build.has_word(namespace)

    def _namespace_of(self, item: Item) -> str:
        name = item.name
        is_namespace = name.kind == Namespace.kind_name
        return name.name if is_namespace else name.namespace or self.renderer.tools.namespace

    def _key_of(self, item: Item) -> Name:
        is_namespace = item.name.kind == Namespace.kind_name
        return item.name._replace(namespace="" if is_namespace else self._namespace_of(item))

    @cached_property
    def _unchanged(self) -> Sequence[Build]:
        if not self._namespaces:
            return ()
        rendered = self.cluster.parts[0].rendered
        own = {part.name for part in self.cluster.parts}
        builds = (build for name, build in rendered.new.builds.items() if name not in own)
        return [build for build in builds if build.destination == self.cluster.destination]

    @cached_property
    def _namespaces(self) -> set[str]:
        """The namespaces in which the change has pods or policies."""
        owners = (item for item in self.new.items if isinstance(item, Pod | PodOwner))
        return {*(item.namespace for item in owners), *self._with_own_policies()}

    @property
    def _named(self) -> set[Name]:
        """The ConfigMaps and claims that the pods of the change name, and that it lacks."""
        names = set()
        for item in self.new.items:
            required = requirements_of(item, self.new.written) or ()
            claims = _claims_of(item) if isinstance(item, PodOwner) else ()
            names |= {Name(e.kind, item.namespace, e.name) for e in required if e.kind != "Secret"}
            names |= {Name(PersistentVolumeClaim.kind_name, item.namespace, c) for c in claims}
        return names - self.new.documents.keys()

    def _with_own_policies(self) -> Iterator[str]:
        """Yield the namespaces for which the change has a quota, or alters another policy."""
        for (kind, namespace, name), manifest in self.new.documents.items():
            if kind in _POLICIES and _POLICIES[kind] in str(manifest.value):
                old = self.base.documents.get((kind, namespace, name))
                if kind == "ResourceQuota" or old is None or old.value != manifest.value:
                    yield namespace or name


def _claims_of(item: PodOwner) -> Iterator[str]:
    sources = (volume.persistent_volume_claim for volume in item.template.spec.volumes)
    return (source.claim_name for source in sources if source)
