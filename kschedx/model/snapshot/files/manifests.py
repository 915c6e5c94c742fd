"""Manifests that are to be applied, such as the output of `helm template` or `kustomize build`.

They are read in the same way as a snapshot. In addition, unknown custom
resources are read, which snapshots do not need.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.base.words import format_count, join_names, printable
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.optional import QUEUE_LABEL, VOLCANO_JOB
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.webhooks import (
    MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy,
    ValidatingWebhookConfiguration,
)
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.deploy_tools import ARGO_CD_HOOKS, DeployTool
from kschedx.model.ecosystem.repository_tools import SETTINGS_GROUPS
from kschedx.model.snapshot.admission.unread_fields import with_unknown_fields, with_unread_fields
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.files.decode import read_document
from kschedx.model.snapshot.files.duplicates import Duplicate, describe_replaced
from kschedx.model.snapshot.files.hooks import Hook, HookRules
from kschedx.model.snapshot.files.limits import DEFAULT_MAX_BYTES
from kschedx.model.snapshot.files.manifest import Manifest, ManifestKey
from kschedx.model.snapshot.files.old_versions import is_old, to_current_version
from kschedx.model.snapshot.files.other_resources import OtherResource, ReplicaRange
from kschedx.model.snapshot.files.sources import STDIN_NAME, Document, IsExcluded, OnRead, documents
from kschedx.model.snapshot.files.unrendered import (
    KEY_OF_VARIABLE,
    VARIABLE,
    WITH_VARIABLES,
    Unrendered,
    split,
    tool_for,
)
from kschedx.model.snapshot.kinds import MERGED, WITH_ORIGINAL, WORKLOADS_BY_NAME, Kind
from kschedx.model.snapshot.snapshot import Original, Snapshot, Source, decoded, key_of

if TYPE_CHECKING:
    from kschedx.model.api.volcano import VolcanoJob


class Unread(Record):
    """An object or file that would create pods but was skipped, with the reason."""

    kind: str
    namespace: str
    name: str
    source: Source
    why: str
    arguments: tuple[str, ...] = ()
    """The command that renders it, if kschedx does not run that."""


class Deployer(Record):
    """The release, application or kustomization that deploys an object, and how it does that."""

    name: str
    tool: DeployTool | None = None
    """The tool that a declaration names. A chart or a folder alone may be deployed by any."""
    has_waves: bool = True
    """Whether it may order its objects by the sync waves of Argo CD."""
    creates_namespace: bool = True
    """Whether it may create a namespace that is missing."""
    is_server_side: bool = False
    """Whether it is known to apply server-side."""
    kept_fields: tuple[str, ...] = ()
    """The fields that it leaves as the cluster has them, such as "spec.replicas"."""
    options_at_pruning: tuple[str, ...] = ()
    """In a base, the sync options that the Application has after the change."""


class ManifestBuilder(SnapshotBuilder):
    """A SnapshotBuilder for manifests. It rejects unrendered templates and partial patches."""

    def __init__(self, namespace: str, *, skips_patches: bool = False) -> None:
        super().__init__(namespace)
        self._skips_patches = skips_patches
        self.patches: list[Unread] = []
        self.accounts: list[ServiceAccount] = []
        self.custom: dict[tuple[str, ...], OtherResource] = {}
        self.documents: dict[ManifestKey, Manifest] = {}
        self.duplicates: list[Duplicate] = []
        self.keeps_malformed = False
        """Whether an object with a value of a wrong type is kept for the API server to refuse."""
        self.has_malformed = False
        self.is_rendered = False
        """Whether the next objects are the output of a build, all of which is deployed."""

    def _keeps_whole(self, kind: Kind) -> bool:
        return kind.type in (*WITH_ORIGINAL, *MERGED, Pod)

    def _add_document(
        self, api_version: str, kind: str, value: Any, source: Source, name: str = ""
    ) -> None:
        manifest = Manifest.of(api_version, kind, value or {}, source, self._namespace)
        if name:  # it may be generated
            metadata = replace(manifest.item.metadata, name=name)
            manifest = replace(manifest, item=replace(manifest.item, metadata=metadata))
        if not manifest.item.name:
            return
        earlier = self.documents.get(manifest.key)
        is_other = earlier is not None and earlier.source != source and not self.is_rendered
        if earlier and is_other and earlier.value != manifest.value:
            self.duplicates.append(Duplicate(earlier, manifest))
        self.documents[manifest.key] = manifest

    def add_value(
        self, kind: Kind, value: Any, source: Source, version: str = "", *, as_written: bool = False
    ) -> None:
        try:
            super().add_value(kind, value, source, version, as_written=as_written)
        except KschedxError as error:
            is_malformed = isinstance(error.__cause__, WrongTypeError)
            is_kept = self.keeps_malformed and text_at(value, "metadata.name")
            if not (is_malformed and is_kept) or VARIABLE.search(str(value)):
                raise
            self.has_malformed = True
        else:
            if not (kind.only or is_old(version)):
                return  # `add` has kept it as it is written
        self._add_document(version or kind.api_version, kind.kind, value, source)

    def add_other(self, api_version: str, kind: str, value: dict[str, Any], source: Source) -> None:
        if api_version.partition("/")[0] in SETTINGS_GROUPS and not self.is_rendered:
            self.skip(kind)
            return
        self._add_document(api_version, kind, value, source)
        item = OtherResource.of(api_version, kind, value, source, self._namespace)
        if item is not None and (item.makes_pods or item.replica_range is not None):
            self.custom[item.group, kind, item.namespace, item.name] = item
            return
        self.skip(kind)

    def add(self, kind: Kind, item: Object, source: Source, original: Original) -> None:
        whole = decoded(original)
        version = text_at(whole, "apiVersion")
        # The items of a typed list have neither a kind nor a version.
        if not version and not (text_at(whole, "kind") and _pod_spec(item)):
            version = kind.api_version
        spec = _pod_spec(item)
        if spec is not None:
            _refuse_template(item, source)
            borrowed = isinstance(item, Workload) and item.template_source is not None
            if not borrowed and (missing := _missing(spec)):
                self._add_patch(item, missing, source)
                return
            item = with_unread_fields(item, whole)
        item = replace(item, metadata=self._named(kind, item.metadata, source))
        self._add_document(version, kind.kind, whole, source, item.name)
        if isinstance(item, ServiceAccount):  # only its name matters, even if it is a hook
            self.accounts.append(ServiceAccount.named(item.name, item.namespace or self._namespace))
        if isinstance(
            item,
            ServiceAccount
            | ValidatingWebhookConfiguration
            | MutatingWebhookConfiguration
            | ValidatingAdmissionPolicy,
        ):
            self.skip(kind.name)
            return
        if kind.custom:
            item = with_unknown_fields(item, whole)
        super().add(kind, _strip_server_fields(item), source, original)

    def _add_patch(self, item: Object, missing: str, source: Source) -> None:
        kind = item.kind_name
        if not self._skips_patches:
            raise KschedxError(
                "incomplete-manifest",
                printable(f"{source}: {kind} {item.name} is incomplete: {missing}"),
                hint="if this is a patch, check what kustomize build prints",
            )
        why = f"it is a patch or incomplete: {missing}"
        self.patches.append(Unread(kind, item.namespace or self._namespace, item.name, source, why))


def _pod_spec(item: Object) -> PodSpec | None:
    """Return the pod spec of a pod, workload or CronJob, or None for other objects."""
    if isinstance(item, Pod):
        return item.spec
    return item.template.spec if isinstance(item, PodOwner) else None


def _refuse_template(item: Object, source: Source) -> None:
    """Raise KschedxError if the object contains an unrendered "{{" placeholder.

    A quoted placeholder is valid YAML. Annotations are exempt, as other tools keep templates there.
    """
    for text in _texts(msgspec.to_builtins(item)):
        if "{{" in text:
            raise KschedxError(
                "template-not-rendered",
                f"{source}: this is a template: it contains {printable(text[:60])!r}",
                hint="render it first, for example with helm template",
            )


def _texts(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        for key, part in value.items():
            if key != "annotations":
                yield key
                yield from _texts(part)
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _texts(part)


def _missing(spec: PodSpec) -> str:
    """Return why the pod spec is incomplete, or "" if it is complete.

    An incomplete spec suggests that the file is a patch rather than a manifest.
    """
    if not spec.containers:
        return "it has no containers"
    containers = (*spec.containers, *spec.init_containers)
    return next((f"container {c.name} has no image" for c in containers if not c.image), "")


def _strip_server_fields(item: Object) -> Object:
    """Return the object without its status and deletionTimestamp, which cannot be applied.

    Otherwise a manifest could declare its pod finished, or add a node with any capacity.
    """
    metadata = replace(item.metadata, deletion_timestamp=None)
    status = getattr(item, "status", None)
    changes = {} if status is None else {"status": type(status)()}
    return replace(item, metadata=metadata, **changes)


_KINDS_WITH_PODS: Final = "|".join(
    (*WORKLOADS_BY_NAME, r"\w+Set", "CronJob", "Kustomization", "Pod")
)
_WITH_PODS: Final = lazy_compile(rf"""kind["']?: *["']?({_KINDS_WITH_PODS})\b""".encode())
_KEY_OF_MANIFEST: Final = lazy_compile(rb"""\b(apiVersion|kind)["']?\s*:""")


class Manifests(Record, dict=True):
    """Objects to be applied, as they are written: without defaults or admission."""

    written: Snapshot = field(default_factory=Snapshot)
    """All objects of the kinds that kschedx reads, including hooks, with their sources."""
    custom: tuple[OtherResource, ...] = ()
    """Custom resources of unknown kinds that make pods or scale a workload."""
    notes: tuple[str, ...] = ()
    unrendered: tuple[Unrendered, ...] = ()
    """Folders whose manifests are not known until a tool renders them."""
    unread: tuple[Unread, ...] = ()
    hook_rules: HookRules = field(default_factory=HookRules)
    texts: Mapping[str, bytes] = field(default_factory=dict)
    """The raw content of each file, by file name. Findings quote the faulty line from it."""
    rendered: Mapping[str, bytes] = field(default_factory=dict)
    """The objects that kschedx has rendered as JSON, by the name of the file that each is from."""
    stdin_as: str = ""
    """The file name to report for objects read from standard input (--stdin-filename), or empty."""
    as_read: Manifests | None = None
    """These manifests with their real line numbers, before `stdin_as` replaced them.

    None if `stdin_as` is not set.
    """
    service_accounts: tuple[ServiceAccount, ...] = ()
    documents: Mapping[ManifestKey, Manifest] = field(default_factory=dict)
    """The objects of all kinds with all their fields, in their order."""
    has_malformed: bool = False
    """Whether one of those could not be read into its type, and so is not in `written`."""
    deployers: Mapping[ManifestKey, Deployer] = field(default_factory=dict)
    """For the objects that kschedx has rendered, what deploys them."""
    has_rival_folders: bool = False
    """Whether plain files of two folders define one object differently, as two environments do."""

    def with_values(self, values: Mapping[ManifestKey, dict[str, Any]]) -> Manifests:
        """Return the manifests with other contents for some objects, whose metadata stays."""
        documents = {key: replace(self.documents[key], value=each) for key, each in values.items()}
        items = []
        for old in self.items:
            if (new := documents.get((old.kind_name, old.namespace, old.name))) is not None:
                item = convert(to_current_version(new.api_version, new.kind, new.value), type(old))
                items.append(with_unread_fields(replace(item, metadata=old.metadata), new.value))
        for key in documents.keys() - {(e.kind_name, e.namespace, e.name) for e in items}:
            each = documents[key]  # it may have been malformed, and so not among the items
            document = Document(each.source.file, json.dumps(each.value, default=str).encode())
            items += _read([document], each.item.namespace, keeps_malformed=True).items
        written = self.written.with_objects(map(_strip_server_fields, items))
        return replace(self, written=written, documents={**self.documents, **documents})

    def deployer(self, key: ManifestKey) -> Deployer:
        """Return what deploys an object. Plain files are taken to be deployed by folder."""
        known = self.deployers.get((key[0].partition(".")[0], *key[1:]))
        manifest = self.documents.get(key)
        return known or Deployer(manifest.source.file.rpartition("/")[0] if manifest else "")

    def wave(self, key: ManifestKey) -> tuple[int, int]:
        """Return the phase and the sync wave of an object; (0, 0) unless Argo CD may deploy it."""
        manifest = self.documents.get(key)
        rules = self.hook_rules
        if manifest is None or ARGO_CD_HOOKS not in rules.deploy_tool.hooks:
            return 0, 0
        has_waves = self.deployer(key).has_waves
        return (rules.phase(manifest.item), rules.order(manifest.item)) if has_waves else (0, 0)

    @property
    def items(self) -> Iterator[Object]:
        return (item for by_key in self.written.objects.values() for item in by_key.values())

    @cached_property
    def objects(self) -> Snapshot:
        """The objects that are applied together. Hooks, CronJobs and autoscalers are left out."""
        extra = {HorizontalPodAutoscaler, CronJob, Lease, OtherObject}
        objects = {
            kind: {key: item for key, item in by_key.items() if self.hook_rules.stays(item)}
            for kind, by_key in self.written.objects.items()
            if kind not in extra
        }
        return Snapshot(objects, sources=self.written.sources, originals=self.written.originals)

    @cached_property
    def hooks(self) -> tuple[Hook, ...]:
        """Hook Jobs and pods that run before or after the other manifests, in order."""
        return tuple(self.hook_rules.hooks(self.items))

    @property
    def cron_jobs(self) -> tuple[CronJob, ...]:
        return tuple(filter(self.hook_rules.stays, self.written.all(CronJob).values()))

    @property
    def replica_ranges(self) -> tuple[ReplicaRange, ...]:
        """Replica limits from HorizontalPodAutoscalers and KEDA ScaledObjects."""
        scalers = filter(self.hook_rules.stays, self.written.all(HorizontalPodAutoscaler).values())
        ranges = (
            *(ReplicaRange.of(scaler, self.source(scaler)) for scaler in scalers),
            *(c.replica_range for c in self.custom),
        )
        return tuple(filter(None, ranges))

    @property
    def skipped(self) -> tuple[str, ...]:
        """Notes about input that was not read, and about hooks that do not run."""
        names = [
            f"{item.kind_name} {item.name} ({', '.join(self.hook_rules.events(item))})"
            for item in self.items
            if not self.hook_rules.runs(item)
        ]
        note = (
            f"skipped {format_count(len(names), 'hook')} that this change does not run: "
            f"{join_names(names)}"
        )
        return (*self.notes, printable(note)) if names else self.notes

    @property
    def nothing_to_check(self) -> bool:
        """Whether the manifests have no workload, pod, hook or PodDisruptionBudget to check."""
        objects = (item for items in self.objects.objects.values() for item in items.values())
        due = any(not cron.spec.suspend for cron in self.cron_jobs)
        due |= any(QUEUE_LABEL in item.labels for item in self.custom)
        return not (due or self.hooks or self.has_malformed) and not any(
            isinstance(
                item, (Workload, Pod, PodDisruptionBudget, VOLCANO_JOB.if_loaded, CustomResource)
            )
            for item in objects
        )

    def with_stdin_as(self, file: str) -> Manifests:
        """Return a copy in which the objects from standard input appear to come from `file`.

        They all point to line 1, because the lines of `file` do not match those of the input.
        """

        def move_source(source: Source) -> Source:
            return Source(file, 1, 1) if source.file == STDIN_NAME else source

        sources = {key: move_source(source) for key, source in self.written.sources.items()}
        custom = tuple(replace(item, source=move_source(item.source)) for item in self.custom)
        moved = {k: replace(v, source=move_source(v.source)) for k, v in self.documents.items()}
        written = replace(self.written, sources=sources)
        return replace(
            self, written=written, custom=custom, documents=moved, stdin_as=file, as_read=self
        )

    def new_volcano_jobs(self, cluster: Snapshot) -> list[VolcanoJob]:
        """Return the Volcano jobs that the cluster does not have yet."""
        kind = VOLCANO_JOB.if_loaded
        return [job for key, job in self.objects.all(kind).items() if key not in cluster.all(kind)]

    def source(self, item: Object) -> Source | None:
        """Return the file and line of an object, or None if it is not in these manifests."""
        return self.written.sources.get((type(item), key_of(item)))


def manifest_documents(
    paths: Iterable[str],
    max_bytes: int = DEFAULT_MAX_BYTES,
    on_read: OnRead = lambda _: None,
    *,
    allow_empty: bool = False,
    is_excluded: IsExcluded = lambda _: False,
) -> Iterator[Document]:
    """Yield the documents in files, folders or standard input ("-"). Raises KschedxError.

    `max_bytes` is described in `sources.documents`. `allow_empty` accepts empty files and folders.
    """
    for path in paths:
        try:
            found = documents(
                path, max_bytes, manifests=True, on_read=on_read, is_excluded=is_excluded
            )
            yield from (d for d in found if d.gap or d.content.strip() or not allow_empty)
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
    found: Iterable[Document],
    namespace: str | None,
    rendered: Sequence[Document] = (),
    *,
    skip_others: bool = False,
    keeps_malformed: bool = False,
) -> Manifests:
    """Read the manifests in documents. `namespace` is the default for objects without one.

    If an object occurs twice, the later one is used, and a different earlier one is `unread`. Each
    of `rendered` is one object as JSON, under the name of the file that it was rendered from.

    Raises KschedxError, with the location, for unreadable input, unrendered templates and patches.
    With `skip_others`, patches and files that are not plain manifests are skipped instead. With
    `keeps_malformed`, an object with a value of a wrong type is only among the `documents`.
    """
    plain = list[Document]()
    others = list[Document]()
    unread = list[Unread]()
    for document in found:
        if document.gap:
            unread.append(_unread_file(document, document.gap))
        elif skip_others:
            discovered = replace(document, discovered=True)
            (plain if _is_plain(discovered) else others).append(discovered)
        else:
            (others if _is_foreign(document) else plain).append(document)
    manifests = _read(
        plain, namespace, rendered, skips_patches=skip_others, keeps_malformed=keeps_malformed
    )
    note = (
        f"skipped files that are not plain manifests: {join_names([each.name for each in others])}"
    )
    unread += (
        _unread_file(each, "it must be rendered first")
        for each in others
        if has_pods(each.content) or _needs_variables(each)
    )
    notes = (*manifests.notes, *([printable(note)] if others else ()))
    return replace(manifests, notes=notes, unread=(*manifests.unread, *unread))


def _unread_file(document: Document, why: str) -> Unread:
    return Unread("file", "", document.name, Source(document.name, 1, 1), why)


def has_pods(text: bytes) -> bool:
    """Return whether a text names a kind that has pods."""
    return bool(_WITH_PODS.search(text))


def is_manifest(text: bytes) -> bool:
    """Return whether a text is meant to hold Kubernetes objects, even if it is not valid."""
    keys = {match[1] for match in _KEY_OF_MANIFEST.finditer(text)}
    return len(keys) > 1 or has_pods(text)


def _is_plain(document: Document) -> bool:
    """Return whether the document is a plain manifest, rather than a template or other file.

    An invalid manifest counts as plain, so that its error is reported.
    """
    if b"kind" not in document.content or not split([document])[0]:
        return False
    if (error := error_in(document)) is None:
        return True
    is_template = error.code == "template-not-rendered" or b"{{" in document.content
    is_patch = error.code == "no-name"
    return not (is_template or is_patch or _is_foreign(document) or _needs_variables(document))


def _is_foreign(document: Document) -> bool:
    """Return whether a file in a folder cannot be read because it is of another tool."""
    if not document.discovered or is_manifest(document.content):
        return False
    return not tool_for(document.name) and error_in(document) is not None


@lru_cache(maxsize=256)  # a file is asked about several times, and again for the base
def error_in(document: Document, *, skips_patches: bool = True) -> KschedxError | None:
    """Return why the document cannot be read; None if it can."""
    try:
        read_document(document, ManifestBuilder(DEFAULT_NAMESPACE, skips_patches=skips_patches))
    except KschedxError as error:
        return error
    return None


def _needs_variables(document: Document) -> bool:
    """Return whether a variable of Flux is what keeps the document from being read."""
    text = document.content.decode(errors="replace")
    if not VARIABLE.search(text) or not (error := error_in(document)):
        return False
    keys = tuple(match[1] for match in KEY_OF_VARIABLE.finditer(text))
    path = error.__cause__.path if isinstance(error.__cause__, WrongTypeError) else ""
    filled = replace(document, content=VARIABLE.sub("1", text).encode())
    return path.endswith(keys) or not error_in(filled)


def parse_manifests(text: str, namespace: str | None = None) -> Manifests:
    """Parse manifests from a string of YAML or JSON."""
    return _read([Document("manifests", text.encode())], namespace)


def _read(
    found: Iterable[Document],
    namespace: str | None,
    rendered: Sequence[Document] = (),
    *,
    skips_patches: bool = False,
    keeps_malformed: bool = False,
) -> Manifests:
    builder = ManifestBuilder(namespace or DEFAULT_NAMESPACE, skips_patches=skips_patches)
    builder.keeps_malformed = keeps_malformed
    plain, unrendered = split(found)
    for document in plain:
        try:
            read_document(document, builder)
        except KschedxError:
            if not _needs_variables(document):
                raise
            files = [candidate for candidate in plain if _needs_variables(candidate)]
            rest = (candidate for candidate in plain if candidate not in files)
            read = _read(
                rest,
                namespace,
                rendered,
                skips_patches=skips_patches,
                keeps_malformed=keeps_malformed,
            )
            sources = (Source(skipped.name, 1, 1) for skipped in files)
            more = (Unrendered(WITH_VARIABLES, source.file, source) for source in sources)
            return replace(read, unrendered=(*unrendered, *more))
    by_file: dict[str, list[bytes]] = {}
    builder.is_rendered = True
    for document in rendered:
        read_document(document, builder)
        by_file.setdefault(document.name, []).append(document.content.lstrip())
    written = builder.snapshot()
    replaced = describe_replaced(builder.duplicates)
    return Manifests(
        written,
        custom=tuple(builder.custom.values()),
        notes=tuple(note for note in written.notes if note not in written.warnings),
        unrendered=tuple(unrendered),
        unread=(
            *builder.patches,
            *(Unread("part of file", "", at.file, at, why) for at, why in replaced),
        ),
        texts={document.name: document.content for document in plain},
        rendered={name: b"\n".join(parts) for name, parts in by_file.items()},
        service_accounts=tuple(builder.accounts),
        documents=builder.documents,
        has_malformed=builder.has_malformed,
        has_rival_folders=any(duplicate.spans_folders for duplicate in builder.duplicates),
    )
