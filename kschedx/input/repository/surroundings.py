"""Finds the unchanged objects of a repository that can decide whether a change works.

A pull request may change only a Deployment, while the ResourceQuota of its namespace is in a folder
that the pull request does not touch. A real cluster would supply that quota. If `check` runs
without a cluster, the quota has to be rendered from the repository.

A *build* is one run of kustomize or Helm, or a folder of manifests. To keep the check of a small
change fast, an unchanged build is run only if its files contain the right words.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property
from posixpath import basename
from typing import Final

from kschedx.base.nested_values import text_at
from kschedx.base.record import Record
from kschedx.input.files.manifest_builder import SkippedInput
from kschedx.input.files.manifests import Manifests, find_read_error, mentions_kind_with_pods
from kschedx.input.files.sources import Document
from kschedx.input.files.stricter_policies import tightened_namespaces
from kschedx.input.repository.builds import Build, Item, Name, PlainFiles, is_namespaced
from kschedx.input.repository.charts import chart_folders
from kschedx.input.repository.clusters import ClusterBuilds, shown_name
from kschedx.input.repository.problems import ExcludedError, OutOfReachError
from kschedx.input.repository.rendering import Renderer
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import FILE
from kschedx.input.repository.tree import content_of, join_in_tree
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.ecosystem.custom_resources import SECRET_NAMES, makes_pods
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Source

_POLICY_WORDS: Final = frozendict() | {
    "LimitRange": "LimitRange",
    "ResourceQuota": "ResourceQuota",
    "Namespace": "pod-security.kubernetes.io/enforce",
}
"""The kinds that restrict all pods of a namespace, each with a word that such a manifest has."""
_USERS_OF_QUOTA: Final = (
    *(kind.kind_name for kind in ROLLED_OUT),
    ReplicaSet.kind_name,
    ReplicationController.kind_name,
    PersistentVolumeClaim.kind_name,
)
"""The kinds that use up a part of a quota for as long as they exist."""
_LIMITING_KINDS: Final = ("LimitRange", "ResourceQuota")
_RELEASE_KIND: Final = "HelmRelease"
_CORRECT_ERROR: Final = "correct that error"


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
        if self._has_chart_with_policy():
            self._follow_releases(self._affected_namespaces)
        for kind, word in _POLICY_WORDS.items():
            relevant += self._find_objects(_is_of_kind(kind), self._affected_namespaces, word)
        for name in self._missing_references:
            for build, item in self._find_objects(
                _is_of_kind(name.kind), [name.namespace], name.kind, name.name
            ):
                if item.name.name == name.name:
                    relevant.append((build, item))
        relevant += self._makers_of_removed_secrets()
        # The other workloads of a namespace matter if they share a quota with the change, or if
        # the change alters a policy that applies to them.
        restricted_namespaces = {
            self._namespace_of(item) for _, item in relevant if item.name.kind == "ResourceQuota"
        }
        restricted_namespaces.update(self._namespaces_of_changed_policies())
        self._follow_releases({*restricted_namespaces, *self._tightened_namespaces})
        if restricted_namespaces:
            relevant += self._find_objects(_is_of_kind(*_USERS_OF_QUOTA), restricted_namespaces)
        relevant += self._find_objects(_makes_other_pods, self._tightened_namespaces)
        in_change = self.new.documents.keys() | self.base.documents.keys()
        return [(build, item) for build, item in relevant if self._key_of(item) not in in_change]

    def _makers_of_removed_secrets(self) -> Iterator[tuple[Build, Item]]:
        """Yield the resources, such as a SealedSecret, that make a Secret that the change drops."""
        for kind, namespace, name in sorted(self.base.documents.keys() - self.new.documents.keys()):
            if kind != "Secret":
                continue
            for (group, maker_kind), path in SECRET_NAMES.items():
                makers = self._find_objects(_is_of_kind(maker_kind), [namespace], maker_kind, name)
                for build, item in makers:
                    made_name = text_at(item.value, path) or item.name.name
                    if item.group == group and made_name == name:
                        yield build, item

    def _has_chart_with_policy(self) -> bool:
        """Return whether an unchanged HelmRelease may deploy a policy from a local chart."""
        builds = [build for build in self._unchanged_builds if build.has_word(_RELEASE_KIND)]
        if not builds:
            return False
        tree = self._root.new.tree
        words = [word.encode() for word in _POLICY_WORDS.values()]
        folders = tuple(f"{join_in_tree(folder, 'templates')}/" for folder in chart_folders(tree))
        paths = tree.all_files() if folders else ()
        texts = (content_of(tree, path) for path in paths if path.startswith(folders))
        return any(word in text for text in texts for word in words)

    def _follow_releases(self, namespaces: Collection[str]) -> None:
        """Add the builds of the HelmReleases that unchanged builds may have for `namespaces`."""
        names = {build.name for build in self._builds_for(namespaces, _RELEASE_KIND)}
        if not names:
            return
        # A build that only one version has would count as changed, so both are run.
        for version in filter(None, (self._root.new, self._root.old)):
            if pending := [build for build in version.pending if build.name in names]:
                version.run(pending)

    def unread_parts(self, repository: Repository) -> Iterator[SkippedInput]:
        """Yield the unchanged files and builds that cannot be read, and may decide the change.

        Such a part may have pods in a namespace whose policy the change makes stricter, or a policy
        for the pods that the change has.
        """
        tightened = self._tightened_namespaces
        with_pods = self._namespaces_with_pods
        with_limits = [
            build
            for build in self._builds_for(with_pods)
            if any(map(build.has_word, _LIMITING_KINDS))
        ]
        failures_by_content = {
            "pods that the change restricts": self._failures(
                self._builds_for(tightened), tightened, mentions_kind_with_pods
            ),
            "limits for the pods of the change": self._failures(
                with_limits, with_pods, _names_limits
            ),
        }
        reported = {skipped.name for skipped in self.new.skipped_inputs}
        reported.update(failure.folder for failure in self.new.unrendered)
        for content, failures in failures_by_content.items():
            for name, source, error in failures:
                shown = shown_name(repository, name)
                if shown.name in reported or repository.is_excluded(source.file):
                    continue
                reported.add(shown.name)
                place = repository.with_shown_path(source)
                why = f"it may have {content}, but cannot be read: {error}"
                remedy = error.remedy if isinstance(error, OutOfReachError) else _CORRECT_ERROR
                yield SkippedInput(*shown, place, why, remedy)

    def _failures(
        self,
        builds: Sequence[Build],
        namespaces: Collection[str],
        may_matter: Callable[[bytes], bool],
    ) -> Iterator[tuple[Name, Source, Exception]]:
        """Yield the name, place and error of each of `builds` that fails, and of each plain file.

        The files are those of `builds` and of the touched builds whose text `may_matter` accepts,
        and that may be for one of `namespaces`.
        """
        if not namespaces:
            return
        for build, output in zip(builds, self.renderer.outputs(builds), strict=True):
            if output.error is not None and not isinstance(output.error, ExcludedError):
                yield build.name, build.source, output.error
        touched = (
            part.rendered_root.new.builds.get(part.build_name) for part in self.cluster.parts
        )
        for build in (*builds, *filter(None, touched)):
            # Such a build leaves out the files that it cannot read.
            if not (isinstance(build, PlainFiles) and build.is_as_written):
                continue
            for path, file in build.files.items():
                names_namespace = any(name.encode() in file.content for name in namespaces)
                has_default = b"namespace" not in file.content
                is_for_namespace = names_namespace or (
                    has_default and self.renderer.tools.namespace in namespaces
                )
                if not (is_for_namespace and may_matter(file.content)):
                    continue
                if error := find_read_error(Document(basename(path), file.content)):
                    yield Name(FILE, "", path), Source(path, 1, 1), error

    def _find_objects(
        self, is_wanted: Callable[[Item], bool], namespaces: Collection[str], *words: str
    ) -> Iterator[tuple[Build, Item]]:
        """Yield the objects in `namespaces` that `is_wanted` accepts, each after its build.

        Only the unchanged builds whose files contain all `words` are run.
        """
        builds = self._builds_for(namespaces, *words)
        for build, output in zip(builds, self.renderer.outputs(builds), strict=True):
            for item in output.items:
                if is_wanted(item) and item.is_checkable and self._namespace_of(item) in namespaces:
                    yield build, item

    def _builds_for(self, namespaces: Collection[str], *words: str) -> list[Build]:
        """Return the unchanged builds that have all `words`, and may deploy to `namespaces`."""
        with_words = [build for build in self._unchanged_builds if all(map(build.has_word, words))]
        builds = []
        for build in with_words:
            if any(self._may_deploy_to(build, namespace) for namespace in namespaces):
                builds.append(build)
        return builds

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

    @property
    def _root(self) -> RenderedRoot:
        """The outermost folder from which all parts of the cluster come."""
        return self.cluster.parts[0].rendered_root

    @property
    def _unchanged_builds(self) -> Sequence[Build]:
        """The cluster's builds that the change does not touch; none if it affects no namespace."""
        if not self._affected_namespaces:
            return ()
        touched = {part.build_name for part in self.cluster.parts}
        builds = (build for name, build in self._root.new.builds.items() if name not in touched)
        return [build for build in builds if build.destination == self.cluster.destination]

    @cached_property
    def _affected_namespaces(self) -> set[str]:
        """The namespaces in which the change has pods, workloads or policies."""
        return {*self._namespaces_with_pods, *self._namespaces_of_changed_policies()}

    @cached_property
    def _namespaces_with_pods(self) -> set[str]:
        """The namespaces in which the change has pods or workloads."""
        return {item.namespace for item in self.new.items if isinstance(item, Pod | PodOwner)}

    @cached_property
    def _tightened_namespaces(self) -> set[str]:
        """The namespaces in which the change adds a policy, or may make one stricter."""
        return tightened_namespaces(self.new, self.base)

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


def _is_of_kind(*kinds: str) -> Callable[[Item], bool]:
    return lambda item: item.name.kind in kinds


def _makes_other_pods(item: Item) -> bool:
    """Return whether an object keeps making pods, and is not among the `_USERS_OF_QUOTA`.

    A Job or a bare pod does not count: it has its pods already, and a policy is only for new ones.
    """
    if item.name.kind in _USERS_OF_QUOTA or item.is_declaration:
        return False
    is_custom = is_namespaced(item) is None
    is_operated = is_custom and makes_pods(item.group, item.name.kind, item.spec)
    return item.name.kind == CronJob.kind_name or is_operated


def _names_limits(text: bytes) -> bool:
    return any(kind.encode() in text for kind in _LIMITING_KINDS)


def _claim_names_of(item: PodOwner) -> Iterator[str]:
    sources = (volume.persistent_volume_claim for volume in item.template.spec.volumes)
    return (source.claim_name for source in sources if source)
