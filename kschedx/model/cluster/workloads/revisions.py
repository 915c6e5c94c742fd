"""Finds the revisions of a workload, and what the last change did to its pod template.

When new pods fail, the cause is often the latest change, such as "changed the tag of
containers[web].image from 1.4 to 1.5". A revision is an earlier or the current template: a
ReplicaSet of a Deployment, or a ControllerRevision of a StatefulSet or DaemonSet. Templates are
compared as maps from field paths to values, and values that may be secrets are hidden.

A saved snapshot file lacks most fields of a template. So the results of the comparison, and the
objects that the template refers to, are saved as `TemplateFacts`.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.caching import cached_for_last
from kschedx.base.credentials import without_credentials
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import with_facts
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_fields import Trait, fields_without
from kschedx.model.api.saved_facts import HIDDEN_VALUE, TemplateFacts, TemplateFieldChange
from kschedx.model.api.workloads.leaderworkerset import TEMPLATE_REVISION_LABEL
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision, Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import (
    REVISION_LABEL,
    TEMPLATE_HASH_LABEL,
    Workload,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    owner_of,
    pods_by_owner,
    pods_of,
    replica_sets_of,
)
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_REVISION_ANNOTATION: Final = "deployment.kubernetes.io/revision"
_SCHEDULING_FIELDS: Final = "|".join(field.name for field in fields_without(Trait.HAS_OTHER_PARTS))
"""A pattern for the fields of a pod spec that have only settings for scheduling, and no secrets."""
_SAFE_TO_SHOW: Final = lazy_compile(
    r"(image|imagePullPolicy|[a-z]Name|Ref\.(name|key)|(configMap|secret|Secrets\[.*\])\.name"
    r"|localhostProfile|type|mountPath|subPath|hostPath\.path|csi\.driver|\.port|\bos\.name)$"
    rf"|(\]|\.spec)\.resources\.|^(labels|{_SCHEDULING_FIELDS})\b"
)
"""Matches the paths of fields whose values are names or amounts, and so may be shown."""
_FREE_TEXT: Final = lazy_compile(
    r"(?s)([aA]nnotations|\.options|\.volumeAttributes)\.|\.(env|httpHeaders)\[.*\]\.value$"
)
"""Matches the paths of fields that can hold any text, whatever their keys are called."""
_FREE_KEY: Final = lazy_compile(r"(?s)(nnotations|\.options|Attributes)\..*|(\.env|Headers)\[.*\]")
"""Matches the user-chosen key in the path of a free-text field, such as a variable's name."""
_PLAIN_WORD: Final = lazy_compile(r"[a-z][a-z.-]{0,30}\d{0,3}")
"""Matches a short value that does not look like a secret, such as "enabled" or "v2"."""
_INSIDE_BLOCK: Final = lazy_compile(r"(?<=Probe)\..*|(?<=\.lifecycle)\..*")
"""Matches the end of a path inside a probe or a lifecycle hook.

Such a block has many defaulted fields, so adding or removing it is reported as one change.
"""
_IGNORED_PATHS: Final = lazy_compile(
    r"template-hash$|revision-hash$|restartedAt$|creationTimestamp|^\$patch|^serviceAccount$"
)
"""Matches the paths that comparisons skip, such as the hash labels that controllers add."""
_REFERENCES: Final = frozendict() | {
    "Secret": lazy_compile(r"(secretName|(secret(Key)?Ref|secret|imagePullSecrets\[\d+\])\.name)$"),
    "ConfigMap": lazy_compile(r"configMap((Key)?Ref)?\.name$"),
    "key": lazy_compile(r"KeyRef\.key$"),
    "ServiceAccount": lazy_compile(r"^serviceAccountName$"),
}
"""For each kind of thing that a template can refer to, the paths of the fields that name it."""


def template_facts(workload: Workload, snapshot: Snapshot) -> TemplateFacts:
    """Return a workload's facts, from its full manifest or else as they were saved."""
    original = snapshot.original_document(workload)
    if original is None and (saved := workload.metadata.facts.template):
        return saved
    fields = _flatten_template(value_at(original, "spec.template"))
    uses = set()
    for path, value in fields.items():
        kind = kind_referred_to(path)
        parent_path = path.rpartition(".")[0]
        if kind and not fields.get(f"{parent_path}.optional"):
            uses.add(f"{kind}/{value}")
    previous = previous_revision(workload, snapshot)
    changes = () if previous is None else changes_since(previous, workload, snapshot)
    return TemplateFacts(tuple(sorted(uses)), changes, _time_of_last_spec_change(original))


def _time_of_last_spec_change(manifest: Any) -> str | None:
    """Return the latest time in the managedFields of the spec; None if any time is missing."""
    entries = value_at(manifest, "metadata.managedFields")
    if not isinstance(entries, list):
        return None
    times = [
        str(value_at(entry, "time") or "")  # a change through the subresource "scale" has none
        for entry in entries
        if value_at(entry, "fieldsV1.f:spec") is not None
    ]
    return max(times) if times and all(times) else None


def changes_since(
    revision: Revision, workload: Workload, snapshot: Snapshot
) -> tuple[TemplateFieldChange, ...]:
    """Return how the workload's current template differs from that of `revision`.

    All fields are compared if the snapshot has the full manifests. Otherwise the result is the
    saved comparison, or else covers only the fields that kschedx reads.
    """
    template_path = "spec.template" if workload.uses_replica_sets else "data.spec.template"
    before = value_at(snapshot.original_document(revision), template_path)
    after = value_at(snapshot.original_document(workload), "spec.template")
    if before and after:
        return compare_templates(before, after)
    # The saved facts stand in for a missing manifest. They compare only with the previous revision.
    saved = None if after else workload.metadata.facts.template
    if saved and saved.changes and revision is previous_revision(workload, snapshot):
        return saved.changes
    return template_changes(template_of_revision(revision), workload.template)


def template_of_revision(revision: Revision) -> PodTemplate:
    """Return the template that the workload had in a revision; an empty one if it is unknown."""
    return without_hash(revision.template) if revision.owns_pods else revision.template


def kind_referred_to(path: str) -> str:
    """Return what the template's field at `path` names, such as "Secret"; else empty."""
    kinds = (kind for kind, pattern in _REFERENCES.items() if pattern.search(path))
    return "" if _FREE_TEXT.search(path) else next(kinds, "")


def revisions_of(workload: Workload, snapshot: Snapshot) -> list[Revision]:
    """Return the revisions of a workload, the newest first."""
    owner = Owner.of(workload)
    kind = ReplicaSet if workload.uses_replica_sets else ControllerRevision
    stored = snapshot.in_namespace(kind, owner.namespace)
    return sorted(_group_by_owner(stored).get(owner, ()), key=_revision_sort_key, reverse=True)


def revisions_for(pods: Sequence[Pod], workload: Workload, snapshot: Snapshot) -> list[Revision]:
    """Return `revisions_of` the workload, or only the newest if all these pods are made from it.

    Most pods are, and the workload's history then need not be read.
    """
    if _REVISION_ANNOTATION in workload.metadata.annotations:
        for item in replica_sets_of(snapshot, workload, with_retired=False):
            if has_revision_of(item, workload) and all(is_of_revision(pod, item) for pod in pods):
                return [item]
    return revisions_of(workload, snapshot)


def previous_revision(workload: Workload, snapshot: Snapshot) -> Revision | None:
    """Return the older revision that still has pods, or else the one before the newest.

    Return None if the workload has fewer than two revisions.
    """
    older = revisions_of(workload, snapshot)[1:]
    # During the rollout of a StatefulSet, `status.currentRevision` names that of the old pods.
    current_name = workload.revision_names[0] if isinstance(workload, Rollable) else ""
    for revision in older:
        if revision.name == current_name or revision.replicas:
            return revision
    return older[0] if older else None


def has_revision_of(replica_set: ReplicaSet, deployment: Workload) -> bool:
    """Return whether the annotations show that a ReplicaSet is its Deployment's latest revision."""
    revision = deployment.metadata.annotations.get(_REVISION_ANNOTATION)
    return replica_set.metadata.annotations.get(_REVISION_ANNOTATION) == revision


def revision_number(revision: Revision) -> int:
    """Return the number that `kubectl rollout history` shows; 0 if it is unknown."""
    if isinstance(revision, ControllerRevision):
        return revision.revision
    return parse_integer(revision.metadata.annotations.get(_REVISION_ANNOTATION, "")) or 0


def is_of_revision(pod: Pod, revision: Revision) -> bool:
    """Return whether a pod of the revision's workload was made from that revision."""
    if revision.owns_pods:  # a ReplicaSet, as opposed to a ControllerRevision
        return owner_of(pod.metadata) == Owner.of(revision)
    if label := revision.metadata.labels.get(TEMPLATE_REVISION_LABEL):  # of a LeaderWorkerSet
        return pod.labels.get(TEMPLATE_REVISION_LABEL) == label
    # The label has the revision's whole name for a StatefulSet, and only its hash for a DaemonSet.
    return f"-{revision.name}".endswith(f"-{pod.labels.get(REVISION_LABEL)}")


def is_in_unproven_rollout(pod: Pod, workload: Workload, cluster: ClusterView, within: int) -> bool:
    """Return whether `pod` belongs to an ongoing rollout in which no new pod is Ready yet.

    The pod must be of the newest revision. The rollout counts as ongoing if older pods remain, or
    if `pod` was created less than `within` seconds after that revision.
    """
    newest = revisions_of(workload, cluster.snapshot)[0]
    pods = pods_of(cluster.snapshot, workload)
    new_pods = [member for member in pods if is_of_revision(member, newest)]
    pod_created = cluster.calendar.seconds_from_start(pod.metadata.creation_timestamp) or 0
    revision_created = cluster.calendar.seconds_from_start(newest.metadata.creation_timestamp) or 0
    is_under_way = len(new_pods) < len(pods) or pod_created - revision_created < within
    return pod in new_pods and is_under_way and not any(new_pod.ready for new_pod in new_pods)


def template_changes(before: PodTemplate, after: PodTemplate) -> tuple[TemplateFieldChange, ...]:
    """Compare two templates in the fields that kschedx reads.

    If `before` has no containers, it is not known, and the result is empty.
    """
    if not before.spec.containers:
        return ()
    return compare_templates(as_document(before), as_document(after))


def compare_templates(before: Any, after: Any) -> tuple[TemplateFieldChange, ...]:
    """Compare two templates that are given as plain values."""
    return _compare_fields(_flatten_template(before), _flatten_template(after))


def with_template_facts(saved: Snapshot, source: Snapshot, *, with_messages: bool) -> Snapshot:
    """Give the workloads of a snapshot that is about to be saved their `TemplateFacts`.

    The facts come from `source`, which still has the full manifests. Unless `with_messages` is set,
    free text, such as the names and values of variables, is left out.
    """
    pods = pods_by_owner(source)
    changed = []
    workloads = (workload for kind in ROLLED_OUT for workload in source.all(kind).values())
    for workload in workloads:
        facts = template_facts(workload, source)
        # Keep the time only if the controller is behind, and the changes only if they may explain
        # a problem.
        if workload.observed_generation == workload.metadata.generation:
            facts = replace(facts, changed_at=None)
        are_all_ready = all(pod.ready for pod in pods.get(Owner.of(workload), ()))
        if are_all_ready and not workload.is_rolling_out:
            facts = replace(facts, changes=())
        if not with_messages:
            distinct_changes = dict.fromkeys(map(_without_free_text, facts.changes))
            facts = replace(facts, changes=tuple(distinct_changes))
        if facts != TemplateFacts():
            stored = saved.all(type(workload))[key_of(workload)]
            changed.append(with_facts(stored, template=facts))
    return saved.with_objects(changed)


def _without_free_text(change: TemplateFieldChange) -> TemplateFieldChange:
    """Drop user-chosen keys from the path, and hide the values of a free-text field."""
    path = _FREE_KEY.sub(r"\1\2", change.path)  # "...env[TOKEN].value" becomes "...env.value"
    if not _FREE_TEXT.search(change.path):
        return replace(change, path=path)
    before = HIDDEN_VALUE if change.before else ""
    after = HIDDEN_VALUE if change.after else ""
    return TemplateFieldChange(path, before, after)


@cached_for_last
def _group_by_owner(revisions: Mapping[str, Any]) -> dict[Owner | None, list[Any]]:
    by_owner: dict[Owner | None, list[Any]] = {}
    for revision in revisions.values():
        by_owner.setdefault(owner_of(revision.metadata), []).append(revision)
    return by_owner


def _revision_sort_key(revision: Revision) -> tuple[int, str, str]:
    return revision_number(revision), revision.metadata.creation_timestamp or "", revision.name


def _flatten_template(template: Any) -> dict[str, Any]:
    """Return the values of a template by their paths, such as "containers[web].image"."""
    fields: dict[str, Any] = {}
    pending = [("", value_at(template, "metadata")), ("", value_at(template, "spec"))]
    while pending:
        path, value = pending.pop()
        if isinstance(value, dict):
            pending += ((f"{path}.{key}".lstrip("."), part) for key, part in value.items())
        elif isinstance(value, list) and all(isinstance(part, dict) for part in value):
            # An item is addressed by its name if it has one, so that the order does not matter.
            for index, part in enumerate(value):
                without_name = {key: content for key, content in part.items() if key != "name"}
                if without_name:
                    pending.append((f"{path}[{part.get('name', index)}]", without_name))
                else:  # the name is the item's only value, as in imagePullSecrets
                    pending.append((f"{path}[{index}]", part))
        elif value not in (None, "") and not _IGNORED_PATHS.search(path):
            fields[path] = value
    return fields


def _compare_fields(
    before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[TemplateFieldChange, ...]:
    """Return the differences between two results of `_flatten_template`, sorted by path."""
    paths = sorted(path for path in {*before, *after} if before.get(path) != after.get(path))
    # A block is a whole probe or lifecycle. Any other field is a block of its own.
    blocks_before = {_INSIDE_BLOCK.sub("", path) for path in before}
    blocks_after = {_INSIDE_BLOCK.sub("", path) for path in after}
    changes = []
    for path in paths:
        block = _INSIDE_BLOCK.sub("", path)
        if block == path or (block in blocks_before and block in blocks_after):
            old = _format_or_hide(path, before.get(path))
            new = _format_or_hide(path, after.get(path))
            changes.append(TemplateFieldChange(path, old, new))
        else:  # the block was added or removed, so all its fields give the same change
            old = HIDDEN_VALUE if block in blocks_before else ""
            new = HIDDEN_VALUE if block in blocks_after else ""
            changes.append(TemplateFieldChange(block, old, new))
    return tuple(dict.fromkeys(changes))


def _format_or_hide(path: str, value: Any) -> str:
    """Return a value as text, or HIDDEN_VALUE if it may be a secret."""
    if value is None:
        return ""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return hide_in_addresses(text) if may_show(path, value) else HIDDEN_VALUE


def may_show(path: str, value: Any) -> bool:
    """Return whether the value of a template's field is safe to print, as it is no secret."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if _FREE_TEXT.search(path):
        # Of free text, only an annotation with a plain word is shown, unless it looks like a
        # credential together with its key.
        is_word = path.startswith("annotations.") and _PLAIN_WORD.fullmatch(text)
        return bool(is_word) and without_credentials(f"{path}={text}") == f"{path}={text}"
    return isinstance(value, int | float) or bool(_SAFE_TO_SHOW.search(path) and len(text) < 256)


def without_hash(template: PodTemplate) -> PodTemplate:
    """Return the template without the pod-template-hash label that a ReplicaSet has."""
    metadata = template.metadata
    if TEMPLATE_HASH_LABEL not in metadata.labels:
        return template
    labels = {k: v for k, v in metadata.labels.items() if k != TEMPLATE_HASH_LABEL}
    return replace(template, metadata=replace(metadata, labels=labels))


def with_restart(item: Rollable, word: str = "true") -> Rollable:
    """Return the workload with templates that trigger a rollout, and change nothing else.

    A workload that is restarted already needs another `word` to roll out again.
    """
    return item.with_each_template(lambda template: with_facts(template, restart=word))
