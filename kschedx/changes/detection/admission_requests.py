"""Turns a write into the requests that policies and webhooks see, each with what is new in it.

A new image of a Deployment is three requests: the update of the Deployment, and the creations of a
ReplicaSet and of pods. A policy may be bound to any of them, and finds the image at another path in
a pod. A StatefulSet also creates claims, and a drain sends evictions.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.nested_values import Address, is_list_segment, value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import kind_spellings
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.input.redact.pseudonyms import split_image
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.api.webhooks import AdmissionRequest
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cel.policy_reads import Depth, FieldRead, Steps
from kschedx.model.cluster.workloads.ownership import replicas_of, templates_of
from kschedx.model.snapshot.admission.pod_security import traits_of
from kschedx.model.snapshot.allow_list import saved_part_of_path
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.dry_runs.bodies import created_document
from kschedx.replay.apiserver.merging.differences import FieldChange, differences
from kschedx.replay.apiserver.objects.documents import containers_in, metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.write import Deleted, Write, manifests_in, schema_in

_SECURITY_FIELDS: Final = frozenset(
    {"hostIPC", "hostNetwork", "hostPID", "hostPath", "hostPort", "hostUsers", "securityContext"}
)
_FIELDS_IN_TRAITS: Final = (_SECURITY_FIELDS - {"securityContext"}) | {
    "allowPrivilegeEscalation",
    "privileged",
    "runAsNonRoot",
}
"""The fields whose change a snapshot file shows, as it has the traits of Pod Security."""
_CLAIMS: Final = "persistentvolumeclaims"
_DEFAULT_REGISTRY: Final = "docker.io"


class SeenRequest(Record):
    """One request that follows from a write."""

    write: Write
    request: AdmissionRequest
    label_sets: Sequence[Mapping[str, str]]
    """The labels of the new object, and then those of the old one. A selector may match either."""
    root: Steps = ()
    """Where the written object has the template of the requested one; empty for itself."""
    is_by_controller: bool = False
    has_new_traits: bool = False
    """Whether the pods break other rules of Pod Security than before."""

    @property
    def is_new(self) -> bool:
        """Whether no earlier version of the written object is known."""
        write = self.write
        is_edit_by_name = self.is_unread and not manifests_in([write])
        is_compared = write.is_fully_compared or is_edit_by_name
        return write.before.typed_object is None and not is_compared

    @property
    def is_unread(self) -> bool:
        """Whether the command only names the object, and the input does not have it either."""
        versions = self.write.before, self.write.after
        return not any(version.typed_object or version.document for version in versions)

    @property
    def is_between_workload_and_pods(self) -> bool:
        """Whether this creates the ReplicaSet of a Deployment, or the Job of a CronJob."""
        return self.is_by_controller and {"pods", _CLAIMS}.isdisjoint(self.request.resources)

    @property
    def is_pod_of_controller(self) -> bool:
        return self.is_by_controller and "pods" in self.request.resources

    @property
    def is_answered(self) -> bool:
        """Whether a dry run has settled the request, or has led to a doubt of its own."""
        result = self.write.dry_run
        if result.doubt or result.confirmed_pod_refusal:
            return True
        new = self.write.after.typed_object
        has_several_pods = isinstance(new, Workload) and len(new.templates) > 1  # none is sent
        is_pod_open = self.is_by_controller and (result.is_pod_untested or has_several_pods)
        return result.is_accepted and not is_pod_open

    @property
    def is_eviction(self) -> bool:
        return self.request.subresource == "eviction"

    @property
    def subject(self) -> str:
        """Words for what is requested, such as "the pods of Deployment shop/web"."""
        name = without_api_group(self.write.name)
        if self.is_eviction:
            return f"the evictions of the pods of {name}"
        if self.is_by_controller:
            return f"the {min(self.request.resources)} of {name}"
        return str(name) if name.name else f"the {name.kind} objects"  # as with --all

    @property
    def requested_document(self) -> Value | None:
        """The object in the request, without the server's defaults; None if it is not known."""
        after = self.write.after
        request = self.request
        if self.is_eviction:
            metadata = {"namespace": request.namespace}
            return {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata}
        if request.subresource:
            spec = {"replicas": value_at(after.document, "spec.replicas")}
            metadata = {"name": request.name, "namespace": request.namespace}
            scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata}
            return scale | {"spec": spec} if spec["replicas"] else None  # the server leaves out 0
        if after.known_fields is not Knowledge.WHOLE:
            return None
        if not self.is_by_controller:
            return after.document
        return created_document(after.document, min(request.resources), request.namespace)

    @property
    def changes(self) -> list[FieldChange]:
        """The changed fields in this request, with their paths in the written object."""
        length = len(self.root)
        return [change for change in self.write.changes if change.path[:length] == self.root]

    def change_read_by(self, reads: Iterable[FieldRead]) -> str:
        """Return the name of a changed field that is among `reads`; empty if there is none."""
        reads = [FieldRead((*self.root, *read.steps), read.depth) for read in reads]
        for change in self.changes:
            # A new tag leaves the start of an image as it is.
            relevant = [
                each for each in reads if not (each.depth is Depth.PREFIX and is_new_tag(change))
            ]
            if self._is_read(change, relevant):
                return _name_of(self._changed_steps(change))
        if self.has_new_traits and not self.write.is_fully_compared:
            names = (step for read in reads for step in read.steps if step in _SECURITY_FIELDS)
            return min(names, default="")
        return ""

    def _changed_steps(self, change: FieldChange) -> Steps:
        """Return the changed field, or the list if its whole item is added or removed."""
        path = change.path
        if change.is_in_whole_item:
            documents = self.write.before.document, self.write.after.document
            items = [path[: end + 1] for end, step in enumerate(path) if is_list_segment(step)]
            lacking = (
                item for item in items if any(value_at(each, item) is None for each in documents)
            )
            path = next(lacking, items[-1])
        return _steps_of(path)

    def _is_read(self, change: FieldChange, reads: Sequence[FieldRead]) -> bool:
        changed = self._changed_steps(change)
        for read in reads:
            if read.steps[: len(changed)] == changed:
                return True
            is_inside = changed[: len(read.steps)] == read.steps
            if is_inside and (
                read.depth in (Depth.VALUE, Depth.PREFIX) or self._has_other_shape(read)
            ):
                return True
        return False

    def _has_other_shape(self, read: FieldRead) -> bool:
        """Return whether a field's presence or size, whichever is read, differs from before."""
        old = list(_shapes(self.write.before.document, read.steps, read.depth))
        new = list(_shapes(self.write.after.document, read.steps, read.depth))
        return old != new or self.is_unread

    def uncompared_field(self, reads: Iterable[FieldRead]) -> str:
        """Return the name of a field in `reads` whose old value a snapshot lacks; else empty."""
        old = self.write.before.typed_object
        if old is None or self.write.is_fully_compared:
            return ""
        manifest = self.write.requested_object and self.write.requested_object.manifest
        for read in sorted(reads, key=lambda read: read.steps):
            steps = (*self.root, *read.steps)
            is_only_context = steps[-1:] == ("securityContext",) and read.depth is Depth.PRESENCE
            if is_only_context or not _FIELDS_IN_TRAITS.isdisjoint(steps):
                continue
            saved = saved_part_of_path(type(old), steps)
            if saved == steps or steps in (("kind",), ("apiVersion",)):
                continue
            # A policy for several kinds also reads paths that this kind does not have.
            if "template" in saved or any(_shapes(manifest, steps, Depth.PRESENCE)):
                return _name_of(steps)
        return ""

    def unusual_image(self) -> str:
        """Return words for a changed image that is more than another version; else empty."""
        old_images = [str(each.get("image")) for each in containers_in(self.write.before.document)]
        for change in filter(_is_image, self.changes):
            if old_images and _registry_of(change.new) not in map(_registry_of, old_images):
                return f"an image from another registry, {_registry_of(change.new)}"
            if _is_latest(change.new):
                return "an image with the tag latest"
            if "@" in str(change.old) and "@" not in change.new:
                return "an image that loses its digest"
        return ""

    @property
    def changes_security(self) -> bool:
        is_changed = any(not _SECURITY_FIELDS.isdisjoint(change.path) for change in self.changes)
        return is_changed or self.has_new_traits


class _Created(NamedTuple):
    """What a controller creates for a workload."""

    group: str
    resource: str
    root: Steps


def requests_of(
    write: Write, cluster: Snapshot, *, is_scale: bool, is_creation: bool
) -> Iterator[SeenRequest]:
    """Yield the request that a write sends, and the creations by controllers that follow it.

    `is_scale` says whether it goes to the subresource scale, as with `kubectl scale`.
    `is_creation` says whether it cannot be an update, as with `kubectl create`.
    """
    named = write.requested_object or RequestedObject.of(write.item)
    name = write.name
    old = write.before.typed_object
    new = write.after.typed_object
    resources = kind_spellings(name.kind.partition(".")[0])
    request = AdmissionRequest("UPDATE", named.group, resources, name.namespace, name.name)
    if isinstance(write, Deleted):
        labels = old.labels if old else metadata_of(write.before.document).metadata.labels
        yield SeenRequest(write, request._replace(operation="DELETE"), [labels])
        return
    if is_scale:  # a Scale object has no labels
        yield SeenRequest(write, request._replace(subresource="scale"), [{}])
        yield from creations_for(SeenRequest(write, request, []))
        return

    if named.earlier_run and named.manifest and old is None:
        write = _as_change_of_earlier_run(write, dict(named.earlier_run), dict(named.manifest))
        request = request._replace(operation="CREATE")
    documents = filter(None, (write.after.document, write.before.document))
    label_sets = [metadata_of(document).metadata.labels for document in documents] or [{}]
    has_new_traits = _has_other_traits(old, new, cluster)
    own = SeenRequest(write, request, label_sets, has_new_traits=has_new_traits)
    if own.is_new:
        yield replace(own, request=request._replace(operation="CREATE"))
    # An object of a kind that snapshots do not hold may or may not exist.
    if not own.is_new or (new is None and not is_creation):
        yield own
    yield from creations_for(own)


def creations_for(own: SeenRequest, *, replaces_pods: bool = False) -> Iterator[SeenRequest]:
    """Yield what controllers create after a write, or with `replaces_pods` also without one."""
    write = own.write
    old = write.before.typed_object
    new = write.after.typed_object
    if not isinstance(new, PodOwner):
        return
    owners = (each for each in (new, old) if isinstance(each, PodOwner))
    pod_labels = [owner.template.metadata.labels for owner in owners]
    has_more_pods = old is None or replicas_of(new) > replicas_of(old)
    for group, resource, root in _created_for(new, has_more_pods=has_more_pods):
        creation = AdmissionRequest("CREATE", group, [resource], write.name.namespace)
        label_sets = pod_labels
        if resource == _CLAIMS and isinstance(new, Workload):
            label_sets = [{**new.claim_templates[0].metadata.labels, **pod_labels[0]}]
        seen = replace(
            own, request=creation, label_sets=label_sets, root=root, is_by_controller=True
        )
        has_new_template = old is None or templates_of(old) != templates_of(new)
        may_change = has_new_template or not write.is_fully_compared or (root and seen.changes)
        if may_change or (resource != "replicasets" and (has_more_pods or replaces_pods)):
            yield seen


def _as_change_of_earlier_run(write: Write, earlier: Value, manifest: Value) -> Write:
    """Return the creation of a hook as a write that changes only what differs from its last run."""
    changes = differences(earlier, manifest, schema_in(manifest))
    before = Version(None, earlier, Knowledge.MANIFEST_ONLY)
    return replace(write, before=before, compute_changes=lambda: changes, is_fully_compared=True)


def _created_for(owner: PodOwner, *, has_more_pods: bool) -> Iterator[_Created]:
    if owner.runs_on_schedule:
        yield _Created("batch", "jobs", ("spec", "jobTemplate"))
        yield _Created("", "pods", ("spec", "jobTemplate", "spec", "template"))
    elif isinstance(owner, Workload):
        if owner.uses_replica_sets:
            yield _Created("apps", "replicasets", ())
        if owner.claim_templates and has_more_pods:
            yield _Created("", _CLAIMS, ("spec", "volumeClaimTemplates"))
        for path in owner.template_paths:
            yield _Created("", "pods", ("spec", *path))


def _has_other_traits(old: Object | None, new: Object | None, cluster: Snapshot) -> bool:
    old_traits = traits_of(old, cluster) if old else None
    new_traits = traits_of(new, cluster) if new else None
    if old_traits is None or new_traits is None:
        return False
    # Places are ignored, since a new container shifts the indexes.
    return {code for code, _ in old_traits} != {code for code, _ in new_traits}


def _steps_of(path: Address[str]) -> Steps:
    # The path of a JSON patch has the items of lists as plain numbers, and "-" for a new one.
    is_item = (is_list_segment(step) or step.isdecimal() or step == "-" for step in path)
    return tuple(step for step, skips in zip(path, is_item, strict=True) if not skips)


def _name_of(steps: Steps) -> str:
    """Return a short name for a field, such as "image" or "resources.limits.cpu"."""
    start = 0
    for position, step in enumerate(steps[:-1]):
        if step in ("spec", "metadata", "containers", "initContainers"):
            start = position + 1
    return ".".join(steps[start:])


def _shapes(value: Any, steps: Steps, depth: Depth) -> Iterator[int]:
    """Yield the presence or the size of a field, once for each item of the lists on its path."""
    if not steps:
        is_sized = depth is Depth.SIZE and isinstance(value, dict | list)
        yield len(value) if is_sized else value not in (None, {}, [])
    elif isinstance(value, list):
        for item in value:
            yield from _shapes(item, steps, depth)
    else:
        inner = value.get(steps[0]) if isinstance(value, dict) else None
        yield from _shapes(inner, steps[1:], depth)


def _is_image(change: FieldChange) -> bool:
    steps = _steps_of(change.path)[-2:]
    is_of_container = steps in (("containers", "image"), ("initContainers", "image"))
    return is_of_container and isinstance(change.new, str)


def is_new_tag(change: FieldChange) -> bool:
    """Return whether a container gets another version of its image, pinned as firmly as before."""
    if not (_is_image(change) and isinstance(change.old, str)):
        return False
    old_repository, _, old_digest = split_image(change.old)
    repository, _, digest = split_image(change.new)
    keeps_digest = bool(digest or not old_digest)
    return repository == old_repository and keeps_digest and not _is_latest(change.new)


def _is_latest(image: str) -> bool:
    _, tag, digest = split_image(image)
    return tag in ("", ":latest") and not digest


def _registry_of(image: str) -> str:
    """Return an image's registry. As in Docker, its first part must look like a host."""
    first, slash, _ = hide_in_addresses(image).partition("/")
    is_host = slash and ("." in first or ":" in first or first == "localhost")
    return first if is_host else _DEFAULT_REGISTRY
