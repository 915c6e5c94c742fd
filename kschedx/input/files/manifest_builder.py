"""Collects the objects of manifests that are about to be applied.

Manifests are read like a cluster dump, with three differences. Every object is also kept as it is
written, whatever its kind. Unrendered templates and incomplete objects, such as kustomize patches,
are refused. And the fields that only a server can set, such as `status`, are dropped.
"""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import text_at
from kschedx.base.record import Record, replace
from kschedx.base.words import printable
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.duplicates import Duplicate
from kschedx.input.files.manifest import Manifest, ManifestKey
from kschedx.input.files.old_versions import may_need_conversion
from kschedx.input.files.other_resources import OtherResource
from kschedx.input.files.unrendered import VARIABLE
from kschedx.model.api.convert import WrongTypeError
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.webhooks import (
    MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
    ValidatingWebhookConfiguration,
)
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.ecosystem.repository_tools import SETTINGS_GROUPS
from kschedx.model.snapshot.admission.unread_fields import with_unknown_fields, with_unread_fields
from kschedx.model.snapshot.kinds import (
    KINDS_WITH_FULL_TEMPLATE,
    LINK_END_BY_NAME,
    OTHER_APPLIED_KINDS,
    Kind,
)
from kschedx.model.snapshot.other_objects import name_of_kind
from kschedx.model.snapshot.snapshot import Original, Source, decode_original

RENDER_IT_YOURSELF: Final = (
    "render it with your own tools, and pipe the result into kschedx check -"
)
"""The remedy for any input that kschedx cannot render, if there is no better one."""
_NAMELESS: Final = "unnamed"
"""What answers call an object whose manifest has no name."""
DECRYPT_IT_YOURSELF: Final = "decrypt it, and pipe the result into kschedx check -"


class SkippedInput(Record):
    """An object or file that would create pods but was skipped, with the reason."""

    kind: str
    namespace: str
    name: str
    source: Source
    why: str
    remedy: str = RENDER_IT_YOURSELF
    """What the user can do to get it checked."""
    render_command: tuple[str, ...] = ()
    """The command with which the user can render the input, if kschedx does not run it itself."""


class ManifestBuilder(SnapshotBuilder):
    """A SnapshotBuilder for manifests. It rejects unrendered templates and partial patches."""

    def __init__(self, namespace: str, *, skips_patches: bool = False) -> None:
        """With `skips_patches`, an incomplete object is listed in `patches` and is no error."""
        super().__init__(namespace)
        self._skips_patches = skips_patches
        self.patches: list[SkippedInput] = []
        self.accounts: list[ServiceAccount] = []
        self.custom: dict[tuple[str, ...], OtherResource] = {}
        """The custom resources without a type in kschedx that make pods or scale a workload."""
        self.documents: dict[ManifestKey, Manifest] = {}
        """The objects of all kinds, as they are written."""
        self.duplicates: list[Duplicate] = []
        self.keeps_malformed = False
        """Whether an object with a value of a wrong type is kept in `documents`, and is no error.

        The simulated API server can then refuse it, as a real one would.
        """
        self.has_malformed = False
        self.is_rendered = False
        """Whether the next objects are the output of a build, all of which is deployed."""
        self.inherited_options: tuple[str, ...] = ()
        """The options that the next objects have only from their Application or Kustomization."""

    def _keeps_whole(self, kind: Kind) -> bool:
        return kind.type in (*KINDS_WITH_FULL_TEMPLATE, *OTHER_APPLIED_KINDS, Pod)

    def _add_document(
        self, api_version: str, kind: str, value: Any, source: Source, name: str = ""
    ) -> None:
        """Keep an object as it is written. `name` replaces its name, which may be generated."""
        manifest = Manifest.of(api_version, kind, value or {}, source, self._namespace)
        item = with_facts(manifest.metadata_object, inherited_options=self.inherited_options)
        if name:
            item = replace(item, metadata=replace(item.metadata, name=name))
        manifest = replace(manifest, metadata_object=item)
        if not manifest.metadata_object.name:
            return
        earlier = self.documents.get(manifest.key)
        # Duplicates in the output of builds are reported where the builds are read.
        if earlier is not None and not self.is_rendered:
            # An object is no duplicate of itself: `add` and `add_value` may both keep it.
            is_duplicate = earlier.source != source and earlier.value != manifest.value
            if is_duplicate:
                self.duplicates.append(Duplicate(earlier, manifest))
        self.documents[manifest.key] = manifest

    def add_value(
        self, kind: Kind, value: Any, source: Source, version: str = "", *, as_written: bool = False
    ) -> None:
        try:
            super().add_value(kind, value, source, version, as_written=as_written)
        except KschedxError as error:
            is_malformed = isinstance(error.__cause__, WrongTypeError)
            can_keep = self.keeps_malformed and text_at(value, "metadata.name")
            # The wrong type may be a variable such as ${SIZE}, which the caller handles.
            if not (is_malformed and can_keep) or VARIABLE.search(str(value)):
                raise
            self.has_malformed = True
        else:
            # `add` has already kept the object as it is written, unless it is a ConfigMap that
            # was skipped, or was converted from an old API version.
            if not (kind.only_names or may_need_conversion(version)):
                return
        self._add_document(version or kind.api_version, kind.kind, value, source)

    def add_unknown_kind(
        self, api_version: str, kind: str, value: dict[str, Any], source: Source
    ) -> None:
        # A tool's own settings file, such as an audit policy, is not applied to the cluster.
        if api_version.partition("/")[0] in SETTINGS_GROUPS and not self.is_rendered:
            self.count_skipped(kind)
            return
        metadata = value.get("metadata")
        # A tool's settings have no name either, but they seldom have both metadata and a spec.
        is_nameless = (
            isinstance(metadata, dict)
            and "spec" in value
            and not (metadata.get("name") or metadata.get("generateName"))
        )
        self._add_document(api_version, kind, value, source, _NAMELESS if is_nameless else "")
        item = OtherResource.of(api_version, kind, value, source, self._namespace)
        if item is not None and (item.makes_pods or item.replica_range is not None):
            self.custom[item.group, kind, item.namespace, item.name] = item
        elif name_of_kind(api_version, kind) not in LINK_END_BY_NAME:
            self.count_skipped(kind)

    def add(self, kind: Kind, item: Object, source: Source, original: Original) -> None:
        whole = decode_original(original)
        version = text_at(whole, "apiVersion")
        spec = _pod_spec(item)
        # The items of a typed list have neither a kind nor a version, so supply the version. A pod
        # or workload that states only its kind has forgotten the version, and stays without one.
        if not version and not (text_at(whole, "kind") and spec):
            version = kind.api_version
        if spec is not None:
            _refuse_template(item, source)
            # An Argo Rollout with `workloadRef` rightly has no containers of its own.
            borrows_template = isinstance(item, Workload) and item.template_source is not None
            if not borrows_template and (missing := _why_incomplete(spec)):
                self._handle_incomplete(item, missing, source)
                return
            item = with_unread_fields(item, whole)
        item = replace(item, metadata=self._with_name_and_namespace(kind, item.metadata, source))
        item = with_facts(item, inherited_options=self.inherited_options)
        self._add_document(version, kind.kind, whole, source, item.name)
        if isinstance(item, ServiceAccount):  # Only its name matters, even if it is a hook.
            self.accounts.append(ServiceAccount.named(item.name, item.namespace or self._namespace))
            return
        # These kinds are kept in `documents`, but do not become objects of the snapshot.
        if isinstance(
            item,
            ValidatingWebhookConfiguration
            | MutatingWebhookConfiguration
            | ValidatingAdmissionPolicy
            | ValidatingAdmissionPolicyBinding,
        ):
            self.count_skipped(kind.name)
            return
        if kind.is_custom:
            item = with_unknown_fields(item, whole)
        super().add(kind, strip_server_fields(item), source, original)

    def _handle_incomplete(self, item: Object, missing: str, source: Source) -> None:
        """Refuse or skip an incomplete object. `missing` says what it lacks."""
        kind = item.kind_name
        if not self._skips_patches:
            raise KschedxError(
                "incomplete-manifest",
                printable(f"{source}: {kind} {item.name} is incomplete: {missing}"),
                hint="if this is a patch, check what kustomize build prints",
            )
        why = f"it is a patch or incomplete: {missing}"
        remedy = "check the kustomization that applies it, or complete the manifest"
        self.patches.append(
            SkippedInput(kind, item.namespace or self._namespace, item.name, source, why, remedy)
        )


def _pod_spec(item: Object) -> PodSpec | None:
    """Return the pod spec of a pod, workload or CronJob, or None for other objects."""
    if isinstance(item, Pod):
        return item.spec
    return item.template.spec if isinstance(item, PodOwner) else None


def _refuse_template(item: Object, source: Source) -> None:
    """Raise KschedxError if the object contains an unrendered "{{" placeholder.

    A quoted placeholder is valid YAML. Annotations are exempt, as other tools keep templates there.
    """
    for text in _strings_in(as_document(item)):
        if "{{" in text:
            raise KschedxError(
                "template-not-rendered",
                f"{source}: this is a template: it contains {printable(text)[:60]!r}",
                hint="render it first, for example with helm template",
            )


def _strings_in(value: Any) -> Iterator[str]:
    """Yield all keys and strings in a value, except those of annotations."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        for key, part in value.items():
            if key != "annotations":
                yield key
                yield from _strings_in(part)
    elif isinstance(value, list | tuple):
        for part in value:
            yield from _strings_in(part)


def _why_incomplete(spec: PodSpec) -> str:
    """Return why the pod spec is incomplete, or "" if it is complete.

    An incomplete spec suggests that the file is a patch rather than a manifest.
    """
    if not spec.containers:
        return "it has no containers"
    containers = (*spec.containers, *spec.init_containers)
    return next((f"container {c.name} has no image" for c in containers if not c.image), "")


def strip_server_fields(item: Object) -> Object:
    """Return the object without its status and deletionTimestamp, which cannot be applied.

    Otherwise a manifest could declare its pod finished, or add a node with any capacity.
    """
    metadata = replace(item.metadata, deletion_timestamp=None)
    status = getattr(item, "status", None)
    changes = {} if status is None else {"status": type(status)()}
    return replace(item, metadata=metadata, **changes)
