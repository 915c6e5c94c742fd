"""Manifests that are to be applied, such as the output of `helm template` or `kustomize build`.

`Manifests` is the input of a question such as "what happens if I apply this?": the objects, their
hooks, and what could not be read. `read_manifests` and `manifests_of` make it from files.

A *plain* manifest can be applied as it is. A chart, a kustomization or a file with Flux's
${VARIABLES} must be *rendered* first, which this module does not do: it lists them in
`Manifests.unrendered`, and accepts objects that were rendered elsewhere.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field, replace
from kschedx.base.words import format_count, join_names, printable
from kschedx.input.files.decode import read_document
from kschedx.input.files.deployer import Deployer
from kschedx.input.files.duplicates import describe_replaced
from kschedx.input.files.gitops_objects import GITOPS_KINDS, GitOpsObject
from kschedx.input.files.hooks import EarlierHook, Hook, HookRules, LifeCycle, runs_to_simulate
from kschedx.input.files.limits import DEFAULT_MAX_BYTES
from kschedx.input.files.manifest import Manifest, ManifestKey
from kschedx.input.files.manifest_builder import (
    DECRYPT_IT_YOURSELF,
    RENDER_IT_YOURSELF,
    ManifestBuilder,
    SkippedInput,
    strip_server_fields,
)
from kschedx.input.files.old_versions import to_current_version
from kschedx.input.files.other_resources import OtherResource, ReplicaRange
from kschedx.input.files.sources import (
    ENCRYPTED,
    STDIN_NAME,
    Document,
    IsExcluded,
    OnRead,
    load_documents,
)
from kschedx.input.files.unrendered import (
    KEY_OF_VARIABLE,
    VARIABLE,
    WITH_VARIABLES,
    Unrendered,
    split_plain_and_unrendered,
    tool_for,
)
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.optional import QUEUE_LABEL, VOLCANO_JOB
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload, runs_to_completion
from kschedx.model.ecosystem.deploy_tools import ARGO_CD_HOOKS
from kschedx.model.snapshot.admission.unread_fields import with_unread_fields
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import BY_TYPE, LINK_END_BY_NAME, WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, Source, key_of
lazy from kschedx.model.api.volcano import VolcanoJob

_KINDS_WITH_PODS: Final = "|".join(
    (*WORKLOADS_BY_NAME, r"\w+Set", "CronJob", "Kustomization", "Pod")
)
_KIND_WITH_PODS_FIELD: Final = lazy_compile(
    rf"""kind["']?: *["']?({_KINDS_WITH_PODS})\b""".encode()
)
"""Matches the `kind` field of an object that may lead to pods, in YAML or JSON."""
_MANIFEST_KEY: Final = lazy_compile(rb"""\b(apiVersion|kind)["']?\s*:""")


class Manifests(Record, dict=True):
    """Objects to be applied, as they are written: without defaults or admission."""

    all_objects: Snapshot = field(default_factory=Snapshot)
    """All objects of the kinds that kschedx reads, including hooks, with their sources."""
    custom_resources: tuple[OtherResource, ...] = ()
    """Custom resources of unknown kinds that make pods or scale a workload."""
    notes: tuple[str, ...] = ()
    unrendered: tuple[Unrendered, ...] = ()
    """Folders whose manifests are not known until a tool renders them."""
    skipped_inputs: tuple[SkippedInput, ...] = ()
    """Objects and files that were skipped although they may create pods."""
    hook_rules: HookRules = field(default_factory=HookRules)
    """The rules for hooks whose `Deployer` names no tool."""
    new_releases: Collection[str] = ()
    """The rendered deployers that are not installed yet, although others are."""
    defined_twice: Collection[ManifestKey] = ()
    """The objects that several plain documents or builds define. `documents` has only the last.

    Their order is not known, so each is assumed to exist whenever pods need it.
    """
    earlier_manifests: Sequence[Manifest] = ()
    """The manifests that a later one of the same build replaces in `documents`, such as a hook."""
    earlier_hooks: Sequence[EarlierHook] = ()
    """The hooks with pods that a later manifest replaces in `documents`. Each is checked apart."""
    content_by_file: Mapping[str, bytes] = field(default_factory=dict)
    """The raw content of each file, by file name. Findings quote the faulty line from it."""
    rendered_json_by_file: Mapping[str, bytes] = field(default_factory=dict)
    """The objects that kschedx has rendered as JSON, by the name of the file that each is from."""
    stdin_as: str = ""
    """The file name to report for objects read from standard input (--stdin-filename), or empty."""
    with_real_positions: Manifests | None = None
    """These manifests with their real line numbers, before `stdin_as` replaced them.

    None if `stdin_as` is not set.
    """
    service_accounts: tuple[ServiceAccount, ...] = ()
    documents: Mapping[ManifestKey, Manifest] = field(default_factory=dict)
    """The objects of all kinds with all their fields, in their order."""
    has_malformed: bool = False
    """Whether an object has a value of a wrong type. It is in `documents`, not `all_objects`."""
    deployers: Mapping[ManifestKey, Deployer] = field(default_factory=dict)
    """The release or application that deploys each object that kschedx has rendered."""
    has_conflicting_folders: bool = False
    """Whether plain files of two folders define one object differently, as two environments do."""
    rendered_gitops_objects: tuple[GitOpsObject, ...] = ()
    """The objects of Argo CD and Flux of a repository. `documents` has only the plain ones."""

    @property
    def gitops_objects(self) -> list[GitOpsObject]:
        """The objects of Argo CD and Flux. Each is listed once, in the best known form."""
        rendered = {item.identity for item in self.rendered_gitops_objects}
        plain = (
            GitOpsObject(
                manifest.kind,
                manifest.metadata_object.namespace,
                manifest.metadata_object.name,
                manifest.value,
                manifest.source,
                self.content_by_file.get(manifest.source.file, b""),
            )
            for manifest in self.documents.values()
            if (manifest.api_version.partition("/")[0], manifest.kind) in GITOPS_KINDS
        )
        return [
            *self.rendered_gitops_objects,
            *(item for item in plain if item.identity not in rendered),
        ]

    def with_values(self, values: Mapping[ManifestKey, dict[str, Any]]) -> Manifests:
        """Return a copy in which some objects have new contents. Their metadata stays the same."""
        changed = {key: replace(self.documents[key], value=value) for key, value in values.items()}
        items = []
        for old in self.items:
            if (new := changed.get((old.kind_name, old.namespace, old.name))) is not None:
                item = convert(to_current_version(new.api_version, new.kind, new.value), type(old))
                items.append(with_unread_fields(replace(item, metadata=old.metadata), new.value))
        # An object that was malformed has no typed version to update, so read the others anew.
        updated_keys = {(updated.kind_name, updated.namespace, updated.name) for updated in items}
        for key in changed.keys() - updated_keys:
            manifest = changed[key]
            content = json.dumps(manifest.value, default=str).encode()
            document = Document(manifest.source.file, content)
            items += _build_manifests(
                [document], manifest.metadata_object.namespace, keeps_malformed=True
            ).items
        written = self.all_objects.with_objects(map(strip_server_fields, items))
        return replace(self, all_objects=written, documents={**self.documents, **changed})

    def deployer(self, key: ManifestKey) -> Deployer:
        """Return what deploys an object. Each folder of plain files counts as one deployer."""
        kind, namespace, name = key
        kind_without_group = kind.partition(".")[0]
        if known := self.deployers.get((kind_without_group, namespace, name)):
            return known
        manifest = self.documents.get(key)
        folder = manifest.source.file.rpartition("/")[0] if manifest else ""
        return Deployer(folder)

    def rules_for(self, key: ManifestKey) -> HookRules:
        """Return the rules for hooks of the release or application that deploys an object."""
        if not self.deployers:
            return self.hook_rules
        deployer = self.deployer(key)
        is_upgrade = self.hook_rules.is_upgrade and deployer.name not in self.new_releases
        tool = deployer.tool or self.hook_rules.deploy_tool
        return HookRules(tool, is_upgrade, deployer.may_be_helm)

    def is_deployed(self, key: ManifestKey) -> bool:
        """Return whether the deploy creates the object of a document, as a hook or otherwise."""
        return self.rules_for(key).is_deployed(self.documents[key].metadata_object)

    def _is_applied_normally(self, item: Object) -> bool:
        if not self.hook_rules.trigger_events(item):
            return True
        return self.rules_for(_manifest_key(item)).is_applied_normally(item)

    def release_name_of(self, key: ManifestKey) -> str:
        """Return the name of the rendered deployer of an object; empty for all plain files.

        The plain files of one release may be in several folders, as `helm template` writes them.
        """
        kind, namespace, name = key
        deployer = self.deployers.get((kind.partition(".")[0], namespace, name))
        return deployer.name if deployer else ""

    @cached_property
    def life_cycles(self) -> Mapping[str, LifeCycle]:
        """The life cycle of the hooks of each release that has some, by `release_name_of`."""
        hooks: dict[str, list[Hook]] = {}
        typed = {_manifest_key(item): item for item in self.items if runs_to_completion(item)}
        of_one_build = self.documents.keys() - self.defined_twice
        earlier = [(each.key, each) for each in self.earlier_manifests if each.key in of_one_build]
        ordinary = set()
        for key, manifest in (*earlier, *self.documents.items()):
            if not self.hook_rules.trigger_events(manifest.metadata_object):
                ordinary.add(key)
            else:
                item = typed.get(key, manifest.metadata_object)
                runs = self.rules_for(key).runs_of(key, item)
                hooks.setdefault(self.release_name_of(key), []).extend(runs)
        return {name: LifeCycle(runs, ordinary) for name, runs in hooks.items() if runs}

    def life_cycle_of(self, key: ManifestKey) -> LifeCycle:
        """Return the life cycle of the hooks of the release that an object belongs to."""
        return self.life_cycles.get(self.release_name_of(key)) or LifeCycle()

    def first_run_of(self, key: ManifestKey) -> Hook | None:
        """Return the first run of an object as a hook; None if the deploy has none."""
        return self.life_cycle_of(key).first_runs.get(key) if self.life_cycles else None

    def sync_phase_and_wave(self, key: ManifestKey) -> tuple[int, int]:
        """Return the phase and the sync wave of an object; (0, 0) unless Argo CD may deploy it."""
        manifest = self.documents.get(key)
        rules = self.hook_rules
        if manifest is None or ARGO_CD_HOOKS not in rules.deploy_tool.hooks:
            return 0, 0
        has_waves = self.deployer(key).has_waves
        return (
            (rules.phase(manifest.metadata_object), rules.weight_or_wave(manifest.metadata_object))
            if has_waves
            else (0, 0)
        )

    @property
    def items(self) -> Iterator[Object]:
        """Each object in `all_objects`, of all kinds."""
        return (item for by_key in self.all_objects.objects.values() for item in by_key.values())

    @cached_property
    def applied_objects(self) -> Snapshot:
        """The objects that are applied together. Hooks, CronJobs and autoscalers are left out."""
        left_out = {HorizontalPodAutoscaler, CronJob, Lease, OtherObject}
        objects: dict[type[Object], dict[str, Object]] = {}
        for kind, by_key in self.all_objects.objects.items():
            if kind not in left_out:
                objects[kind] = {
                    key: item
                    for key, item in by_key.items()
                    if self._is_applied_normally(item) and not self._is_absent_policy(item)
                }
        return Snapshot(
            objects,
            sources=self.all_objects.sources,
            original_documents=self.all_objects.original_documents,
        )

    def _is_absent_policy(self, item: Object) -> bool:
        """Return whether a quota or a LimitRange is a hook that the ordinary pods do not meet."""
        if not isinstance(item, ResourceQuota | LimitRange):
            return False
        return self.life_cycle_of(_manifest_key(item)).is_absent_at_apply(_manifest_key(item))

    @cached_property
    def hooks(self) -> tuple[Hook, ...]:
        """Hook Jobs and pods that run before or after the other manifests, in order."""
        return runs_to_simulate(self.life_cycles.values())

    @property
    def cron_jobs(self) -> tuple[CronJob, ...]:
        return tuple(filter(self._is_applied_normally, self.all_objects.all(CronJob).values()))

    @property
    def replica_ranges(self) -> tuple[ReplicaRange, ...]:
        """Replica limits from HorizontalPodAutoscalers and KEDA ScaledObjects."""
        scalers = filter(
            self._is_applied_normally,
            self.all_objects.all(HorizontalPodAutoscaler).values(),
        )
        ranges = (
            *(ReplicaRange.of(scaler, self.source(scaler)) for scaler in scalers),
            *(resource.replica_range for resource in self.custom_resources),
        )
        return tuple(filter(None, ranges))

    @property
    def skipped_notes(self) -> tuple[str, ...]:
        """Notes about input that was not read, and about hooks that do not run."""
        names = [
            f"{item.kind_name} {item.name} ({', '.join(self.hook_rules.trigger_events(item))})"
            for item in self.items
            if not self.rules_for(_manifest_key(item)).is_deployed(item)
        ]
        note = (
            f"skipped {format_count(len(names), 'hook')} that this change does not run: "
            f"{join_names(names)}"
        )
        return (*self.notes, printable(note)) if names else self.notes

    @property
    def nothing_to_check(self) -> bool:
        """Whether the manifests have no workload, pod, hook, budget or end of a link to check."""
        if any(kind in LINK_END_BY_NAME or kind == "Service" for kind, _, _ in self.documents):
            return False
        objects = (
            item for items in self.applied_objects.objects.values() for item in items.values()
        )
        has_active_cron_job = any(not cron_job.spec.suspend for cron_job in self.cron_jobs)
        has_kueue_job = any(QUEUE_LABEL in resource.labels for resource in self.custom_resources)
        has_hooks = self.hooks or self.earlier_hooks
        if has_active_cron_job or has_kueue_job or has_hooks or self.has_malformed:
            return False
        checked_types = (Workload, Pod, PodDisruptionBudget, VOLCANO_JOB.if_loaded, CustomResource)
        return not any(isinstance(item, checked_types) for item in objects)

    def with_stdin_as(self, file: str) -> Manifests:
        """Return a copy in which the objects from standard input appear to come from `file`.

        They all point to line 1, because the lines of `file` do not match those of the input.
        """

        def move_source(source: Source) -> Source:
            return Source(file, 1, 1) if source.file == STDIN_NAME else source

        sources = {key: move_source(source) for key, source in self.all_objects.sources.items()}
        custom = tuple(
            replace(item, source=move_source(item.source)) for item in self.custom_resources
        )
        moved_documents = {
            manifest_key: replace(manifest, source=move_source(manifest.source))
            for manifest_key, manifest in self.documents.items()
        }
        written = replace(self.all_objects, sources=sources)
        return replace(
            self,
            all_objects=written,
            custom_resources=custom,
            documents=moved_documents,
            stdin_as=file,
            with_real_positions=self,
        )

    def new_volcano_jobs(self, cluster: Snapshot) -> list[VolcanoJob]:
        """Return the Volcano jobs that the cluster does not have yet."""
        kind = VOLCANO_JOB.if_loaded
        return [
            job
            for key, job in self.applied_objects.all(kind).items()
            if key not in cluster.all(kind)
        ]

    def source(self, item: Object) -> Source | None:
        """Return the file and line of an object, or None if it is not in these manifests."""
        return self.all_objects.sources.get((type(item), key_of(item)))


def _manifest_key(item: Object) -> ManifestKey:
    return BY_TYPE[type(item)].name, item.namespace, item.name


def manifest_documents(
    paths: Iterable[str],
    max_bytes: int = DEFAULT_MAX_BYTES,
    on_read: OnRead = lambda _: None,
    *,
    allow_empty: bool = False,
    is_excluded: IsExcluded = lambda _: False,
) -> Iterator[Document]:
    """Yield the documents in files, folders or standard input ("-"). Raises KschedxError.

    `max_bytes` is described in `sources.load_documents`. `allow_empty` accepts empty files and
    folders.
    """
    for path in paths:
        try:
            all_documents = load_documents(
                path, max_bytes, manifests=True, on_read=on_read, is_excluded=is_excluded
            )
            for document in all_documents:
                # Without `allow_empty`, an empty file is passed on, so that reading it fails. A
                # document with a `skip_reason` is empty too, but says why its file was not read.
                if document.skip_reason or document.content.strip() or not allow_empty:
                    yield document
        except KschedxError as error:
            if not allow_empty or error.code != "empty-folder":
                raise


def read_manifests(
    paths: Sequence[str],
    namespace: str | None = None,
    max_bytes: int = DEFAULT_MAX_BYTES,
    on_read: OnRead = lambda _: None,
) -> Manifests:
    """Read manifests from files, folders or standard input, without rendering any."""
    return manifests_of(manifest_documents(paths, max_bytes, on_read), namespace)


def manifests_of(
    files: Iterable[Document],
    namespace: str | None,
    rendered: Sequence[Document] = (),
    *,
    skip_others: bool = False,
    keeps_malformed: bool = False,
) -> Manifests:
    """Read the manifests in `files`. `namespace` is the default for objects without one.

    If an object occurs twice, the later one is used, and a different earlier one is listed in
    `Manifests.skipped_inputs`. Each of `rendered` is one object as JSON, under the name of the file
    that it was rendered from.

    Raises KschedxError, with the location, for unreadable input, unrendered templates and patches.
    With `skip_others`, patches and files that are not plain manifests are skipped instead. With
    `keeps_malformed`, an object with a value of a wrong type is kept, in `Manifests.documents`
    only.
    """
    plain: list[Document] = []
    skipped: list[Document] = []
    unread: list[SkippedInput] = []
    for document in files:
        if document.skip_reason:
            is_encrypted_file = document.skip_reason == ENCRYPTED  # the others are links
            remedy = DECRYPT_IT_YOURSELF if is_encrypted_file else "replace the link by its file"
            unread.append(_unread_file(document, document.skip_reason, remedy))
        elif skip_others:
            # Treat the file like one that was found in a folder, where anything may occur.
            discovered = replace(document, is_from_folder_or_archive=True)
            if _is_plain(discovered):
                plain.append(discovered)
            else:
                skipped.append(discovered)
        elif _is_foreign(document):
            skipped.append(document)
        else:
            plain.append(document)
    manifests = _build_manifests(
        plain, namespace, rendered, skips_patches=skip_others, keeps_malformed=keeps_malformed
    )
    notes = manifests.notes
    if skipped:
        names = join_names([document.name for document in skipped])
        notes = (*notes, printable(f"skipped files that are not plain manifests: {names}"))
    for document in skipped:
        if mentions_kind_with_pods(document.content) or _needs_variables(document):
            unread.append(_unread_file(document, "it must be rendered first", RENDER_IT_YOURSELF))
    return replace(manifests, notes=notes, skipped_inputs=(*manifests.skipped_inputs, *unread))


def _unread_file(document: Document, why: str, remedy: str) -> SkippedInput:
    return SkippedInput("file", "", document.name, Source(document.name, 1, 1), why, remedy)


def mentions_kind_with_pods(text: bytes) -> bool:
    """Return whether a text names a kind that has pods."""
    return bool(_KIND_WITH_PODS_FIELD.search(text))


def is_manifest(text: bytes) -> bool:
    """Return whether a text is meant to hold Kubernetes objects, even if it is not valid."""
    keys = {match[1] for match in _MANIFEST_KEY.finditer(text)}
    has_api_version_and_kind = len(keys) > 1
    return has_api_version_and_kind or mentions_kind_with_pods(text)


def _is_plain(document: Document) -> bool:
    """Return whether the document is a plain manifest, rather than a template or other file.

    An invalid manifest counts as plain, so that its error is reported.
    """
    if b"kind" not in document.content:
        return False
    plain, _ = split_plain_and_unrendered([document])
    if not plain:  # It is a kustomization.yaml or a Chart.yaml.
        return False
    if (error := find_read_error(document)) is None:
        return True
    is_template = error.code == "template-not-rendered" or b"{{" in document.content
    is_patch = error.code == "no-name"  # a patch of kustomize need not name its object
    return not (is_template or is_patch or _is_foreign(document) or _needs_variables(document))


def _is_foreign(document: Document) -> bool:
    """Return whether a file that was found in a folder is unreadable and no manifest at all.

    Such a file belongs to another tool, and is skipped instead of being an error.
    """
    if not document.is_from_folder_or_archive or is_manifest(document.content):
        return False
    # `tool_for` is true for a file such as kustomization.yaml or Chart.yaml, which is not foreign.
    return not tool_for(document.name) and find_read_error(document) is not None


@lru_cache(maxsize=256)  # The same file is checked several times, and again for --base.
def find_read_error(document: Document, *, skips_patches: bool = True) -> KschedxError | None:
    """Return why the document cannot be read; None if it can."""
    try:
        read_document(document, ManifestBuilder(DEFAULT_NAMESPACE, skips_patches=skips_patches))
    except KschedxError as error:
        return error
    return None


def _needs_variables(document: Document) -> bool:
    """Return whether a document is unreadable because of a Flux variable such as ${SIZE}."""
    text = document.content.decode(errors="replace")
    if not VARIABLE.search(text):
        return False
    error = find_read_error(document)
    if error is None:
        return False
    # A variable is to blame if it is in the faulty field, or if a dummy value removes the error.
    keys_with_variables = tuple(match[1] for match in KEY_OF_VARIABLE.finditer(text))
    faulty_path = error.__cause__.path if isinstance(error.__cause__, WrongTypeError) else ""
    filled = replace(document, content=VARIABLE.sub("1", text).encode())
    return faulty_path.endswith(keys_with_variables) or find_read_error(filled) is None


def parse_manifests(text: str, namespace: str | None = None) -> Manifests:
    """Parse manifests from a string of YAML or JSON."""
    return _build_manifests([Document("manifests", text.encode())], namespace)


def _build_manifests(
    files: Iterable[Document],
    namespace: str | None,
    rendered: Sequence[Document] = (),
    *,
    skips_patches: bool = False,
    keeps_malformed: bool = False,
) -> Manifests:
    """Read the plain manifests among the documents, and then those in `rendered`."""
    builder = ManifestBuilder(namespace or DEFAULT_NAMESPACE, skips_patches=skips_patches)
    builder.keeps_malformed = keeps_malformed
    plain, unrendered = split_plain_and_unrendered(files)
    for document in plain:
        try:
            read_document(document, builder)
        except KschedxError:
            if not _needs_variables(document):
                raise
            # Start again without any of the files that need variables, and list these instead.
            with_variables = [file for file in plain if _needs_variables(file)]
            rest = (file for file in plain if file not in with_variables)
            manifests = _build_manifests(
                rest,
                namespace,
                rendered,
                skips_patches=skips_patches,
                keeps_malformed=keeps_malformed,
            )
            for file in with_variables:
                unrendered.append(Unrendered(WITH_VARIABLES, file.name, Source(file.name, 1, 1)))
            return replace(manifests, unrendered=tuple(unrendered))
    rendered_by_file: dict[str, list[bytes]] = {}
    builder.is_rendered = True
    for document in rendered:
        builder.inherited_options = document.inherited_options
        read_document(document, builder)
        rendered_by_file.setdefault(document.name, []).append(document.content.lstrip())
    written = builder.snapshot()
    replaced = describe_replaced(builder.duplicates)
    return Manifests(
        written,
        custom_resources=tuple(builder.custom.values()),
        notes=tuple(note for note in written.notes if note not in written.warnings),
        unrendered=tuple(unrendered),
        skipped_inputs=(
            *builder.patches,
            *(
                SkippedInput("part of file", "", source.file, source, why, remedy)
                for source, why, remedy in replaced
            ),
        ),
        content_by_file={document.name: document.content for document in plain},
        rendered_json_by_file={name: b"\n".join(parts) for name, parts in rendered_by_file.items()},
        service_accounts=tuple(builder.accounts),
        documents=builder.documents,
        defined_twice={duplicate.later.key for duplicate in builder.duplicates},
        has_malformed=builder.has_malformed,
        has_conflicting_folders=any(duplicate.spans_folders for duplicate in builder.duplicates),
    )
