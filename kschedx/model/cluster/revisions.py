"""What a workload's whole pod template tells: the objects that it uses, and its last change.

A snapshot file lacks most fields of a template, so it has these facts in one annotation.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.credentials import without_credentials
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.field_paths import Path
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Struct
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.pod_fields import Trait, fields_without
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision, Revision
from kschedx.model.api.workloads.workload import (
    RESTART_ANNOTATION,
    REVISION_LABEL,
    TEMPLATE_HASH_LABEL,
    Rollable,
    Workload,
)
from kschedx.model.cluster.ownership import Owner, owner_of, pods_by_owner, pods_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation, key_of, with_annotation

TEMPLATE_FACTS: Final = "kschedx.io/template"
HIDDEN: Final = "..."
"""The stand-in for a value that may be a secret, such as that of an environment variable."""
_REVISION: Final = "deployment.kubernetes.io/revision"
_PLAIN: Final = "|".join(field.name for field in fields_without(Trait.HAS_OTHER_PARTS))
_SHOWN: Final = lazy_compile(
    r"(image|imagePullPolicy|[a-z]Name|Ref\.(name|key)|(configMap|secret|Secrets\[.*\])\.name"
    r"|localhostProfile|type|mountPath|subPath|hostPath\.path|csi\.driver|\.port|\bos\.name)$"
    rf"|(\]|\.spec)\.resources\.|^(labels|{_PLAIN})\b"
)
"""Matches the paths of fields whose values are names or amounts."""
_FREE_TEXT: Final = lazy_compile(
    r"(?s)([aA]nnotations|\.options|\.volumeAttributes)\.|\.(env|httpHeaders)\[.*\]\.value$"
)
"""Matches the paths of fields that can hold any text, whatever their keys are called."""
_FREE_KEY: Final = lazy_compile(r"(?s)(nnotations|\.options|Attributes)\..*|(\.env|Headers)\[.*\]")
"""Matches the keys of those fields, such as the name of an environment variable."""
_PLAIN_WORD: Final = lazy_compile(r"[a-z][a-z.-]{0,30}\d{0,3}")
_WHOLE: Final = lazy_compile(r"(?<=Probe)\..*|(?<=\.lifecycle)\..*")
"""Matches the path below a field that is added or removed as a whole, with many defaults."""
_IGNORED: Final = lazy_compile(
    r"template-hash$|revision-hash$|restartedAt$|creationTimestamp|^\$patch|^serviceAccount$"
)
_REFERENCES: Final = {
    "Secret": lazy_compile(r"(secretName|(secret(Key)?Ref|secret|imagePullSecrets\[\d+\])\.name)$"),
    "ConfigMap": lazy_compile(r"configMap((Key)?Ref)?\.name$"),
    "key": lazy_compile(r"KeyRef\.key$"),
    "ServiceAccount": lazy_compile(r"^serviceAccountName$"),
}
_AFFINITIES: Final = {
    "nodeAffinity": "node affinity",
    "podAffinity": "pod affinity",
    "podAntiAffinity": "anti-affinity",
}
_IN_AFFINITY: Final = lazy_compile(rf"affinity\.({'|'.join(_AFFINITIES)})\.(preferred)?.*\.")


class TemplateFieldChange(Struct, frozen=True):
    """A field of a pod template with its former and its new value. An empty value is not set."""

    path: str
    before: str = ""
    after: str = ""

    @property
    def field_name(self) -> str:
        return _field_name(self.path)

    @property
    def steps(self) -> Path:
        """The path below the pod's spec. The key of a label may have dots."""
        head, *key = re.split(r"(?<=nodeSelector)\.|(?<=matchLabels)\.", self.path, maxsplit=1)
        return *re.findall(r"\[[^\]]*\]|[^.\[]+", head), *key

    @property
    def message(self) -> str:
        """The change as a phrase, such as "changed runtimeClassName from runc to kata"."""
        path = self.field_name
        if not self.after:
            return f"removed {path}"
        if HIDDEN in (self.before, self.after):
            return f"{'changed' if self.before else 'set'} {path}"
        old, _, old_tag = self.before.rpartition(":")
        new, _, new_tag = self.after.rpartition(":")
        if path.endswith(".image") and old and old == new and "/" not in old_tag + new_tag:
            return f"changed the tag of {path} from {old_tag} to {new_tag}"
        return (
            f"changed {path} from {self.before} to {self.after}"
            if self.before
            else f"set {path} to {self.after}"
        )


def _field_name(path: str) -> str:
    """Return a path. One deep in an affinity becomes "topologyKey of the pod affinity"."""
    found = _IN_AFFINITY.match(path)
    if found is None:
        return path
    rule = _AFFINITIES[found[1]]
    is_preferred = found[2]
    label = path.partition("matchLabels.")[2]
    field = f"label {label}" if label else path.rpartition(".")[2].partition("[")[0]
    return f"{field} of the {'preferred ' if is_preferred else ''}{rule}"


class TemplateFacts(Struct, frozen=True):
    """The facts of one workload."""

    uses: tuple[str, ...] = ()
    """The Secrets, ConfigMaps and the ServiceAccount that its pods need, such as "Secret/tls"."""
    changes: tuple[TemplateFieldChange, ...] = ()
    """The differences from the previous revision."""
    changed_at: str | None = None
    """When the spec was last changed, if managedFields tell."""


def template_facts(workload: Workload, snapshot: Snapshot) -> TemplateFacts:
    """Return the facts of a workload, as far as the snapshot shows them."""
    original = snapshot.original(workload)
    if original is None and (saved := decode_annotation(workload, TEMPLATE_FACTS, TemplateFacts)):
        return saved
    fields = _fields(value_at(original, "spec.template"))
    uses = {
        f"{kind}/{value}"
        for path, value in fields.items()
        if (kind := kind_referred_to(path))
        and not fields.get(f"{path.rpartition('.')[0]}.optional")
    }
    previous = previous_revision(workload, snapshot)
    changes = () if previous is None else changes_since(previous, workload, snapshot)
    entries = value_at(original, "metadata.managedFields")
    times = [
        str(value_at(entry, "time") or "")  # a change through the subresource "scale" has none
        for entry in (entries if isinstance(entries, list) else ())
        if value_at(entry, "fieldsV1.f:spec") is not None
    ]
    return TemplateFacts(tuple(sorted(uses)), changes, max(times) if times and all(times) else None)


def changes_since(
    revision: Revision, workload: Workload, snapshot: Snapshot
) -> tuple[TemplateFieldChange, ...]:
    """Compare a revision with the current template, in all fields if the snapshot has them."""
    place = "spec.template" if workload.uses_replica_sets else "data.spec.template"
    before = value_at(snapshot.original(revision), place)
    after = value_at(snapshot.original(workload), "spec.template")
    if before and after:
        return _changes(_fields(before), _fields(after))
    saved = None if after else decode_annotation(workload, TEMPLATE_FACTS, TemplateFacts)
    if saved and saved.changes and revision is previous_revision(workload, snapshot):
        return saved.changes
    return template_changes(template_of_revision(revision), workload.template)


def template_of_revision(revision: Revision) -> PodTemplate:
    """Return the template that the workload had in a revision; an empty one if it is unknown."""
    return without_hash(revision.template) if revision.owns_pods else revision.template


def kind_referred_to(path: str) -> str:
    """Return the kind of what a field of a template names, such as "Secret"; else empty."""
    kinds = (kind for kind, pattern in _REFERENCES.items() if pattern.search(path))
    return "" if _FREE_TEXT.search(path) else next(kinds, "")


def revisions_of(workload: Workload, snapshot: Snapshot) -> list[Revision]:
    """Return the revisions of a workload, the newest first."""
    owner = Owner.of(workload)
    kind = ReplicaSet if workload.uses_replica_sets else ControllerRevision
    stored = snapshot.in_namespace(kind, owner.namespace)
    return sorted(_by_owner(stored).get(owner, ()), key=_order, reverse=True)


def previous_revision(workload: Workload, snapshot: Snapshot) -> Revision | None:
    """Return the older revision that still has pods, or else the one before the newest."""
    older = revisions_of(workload, snapshot)[1:]
    current = workload.revision_names[0] if isinstance(workload, Rollable) else ""
    running = (o for o in older if o.name == current or o.replicas)
    return next(running, next(iter(older), None))


def revision_number(revision: Revision) -> int:
    """Return the number that `kubectl rollout history` shows; 0 if it is unknown."""
    if isinstance(revision, ControllerRevision):
        return revision.revision
    return parse_integer(revision.metadata.annotations.get(_REVISION, "")) or 0


def is_of_revision(pod: Pod, revision: Revision) -> bool:
    """Return whether a pod of the revision's workload was made from that revision."""
    if revision.owns_pods:
        return owner_of(pod.metadata) == Owner.of(revision)
    return f"-{revision.name}".endswith(f"-{pod.labels.get(REVISION_LABEL)}")


def is_first_of_revision(pod: Pod, workload: Workload, cluster: ClusterView, within: int) -> bool:
    """Return whether the pod is of the newest revision, whose rollout has no Ready pod yet.

    Without older pods, it must have been created `within` so many seconds of the revision.
    """
    newest = revisions_of(workload, cluster.snapshot)[0]
    pods = pods_of(cluster.snapshot, workload)
    new = [member for member in pods if is_of_revision(member, newest)]
    times = (cluster.calendar.seconds(dated.metadata.creation_timestamp) for dated in (pod, newest))
    created, changed = (time or 0 for time in times)
    is_under_way = len(new) < len(pods) or created - changed < within
    return pod in new and is_under_way and not any(new_pod.ready for new_pod in new)


def template_changes(before: PodTemplate, after: PodTemplate) -> tuple[TemplateFieldChange, ...]:
    """Compare the fields of two templates that kschedx reads. An unknown template has none."""
    if not before.spec.containers:
        return ()
    return _changes(_fields(as_document(before)), _fields(as_document(after)))


def with_template_facts(saved: Snapshot, source: Snapshot, *, with_messages: bool) -> Snapshot:
    """Annotate the workloads in `saved` with their facts, as found in `source`."""
    pods = pods_by_owner(source)
    annotated = []
    for item in (workload for kind in ROLLED_OUT for workload in source.all(kind).values()):
        facts = template_facts(item, source)
        if item.observed_generation == item.metadata.generation:
            facts = replace(facts, changed_at=None)
        if all(pod.ready for pod in pods.get(Owner.of(item), ())) and not item.is_rolling_out:
            facts = replace(facts, changes=())
        if not with_messages:
            facts = replace(
                facts, changes=tuple(dict.fromkeys(map(_without_free_text, facts.changes)))
            )
        if facts != TemplateFacts():
            stored = saved.all(type(item))[key_of(item)]
            annotated.append(with_annotation(stored, TEMPLATE_FACTS, facts))
    return saved.with_objects(annotated)


def _without_free_text(change: TemplateFieldChange) -> TemplateFieldChange:
    values = (value and HIDDEN for value in (change.before, change.after))
    is_free = _FREE_TEXT.search(change.path)
    path = _FREE_KEY.sub(r"\1\2", change.path)
    return TemplateFieldChange(path, *values) if is_free else replace(change, path=path)


@cached_for_last
def _by_owner(revisions: Mapping[str, Any]) -> dict[Owner | None, list[Any]]:
    found: dict[Owner | None, list[Any]] = {}
    for item in revisions.values():
        found.setdefault(owner_of(item.metadata), []).append(item)
    return found


def _order(revision: Revision) -> tuple[int, str, str]:
    return revision_number(revision), revision.metadata.creation_timestamp or "", revision.name


def _fields(template: Any) -> dict[str, Any]:
    """Return the values of a template by their paths, such as "containers[web].image"."""
    found: dict[str, Any] = {}
    pending = [("", value_at(template, "metadata")), ("", value_at(template, "spec"))]
    while pending:
        path, value = pending.pop()
        if isinstance(value, dict):
            pending += ((f"{path}.{key}".lstrip("."), part) for key, part in value.items())
        elif isinstance(value, list) and all(isinstance(part, dict) for part in value):
            for index, part in enumerate(value):
                rest = {key: content for key, content in part.items() if key != "name"}
                pending.append(
                    (f"{path}[{part.get('name', index) if rest else index}]", rest or part)
                )
        elif value not in (None, "") and not _IGNORED.search(path):
            found[path] = value
    return found


def _changes(
    before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[TemplateFieldChange, ...]:
    paths = sorted(path for path in {*before, *after} if before.get(path) != after.get(path))
    had, has = ({_WHOLE.sub("", path) for path in fields} for fields in (before, after))
    changes = (
        TemplateFieldChange(path, _shown(path, before.get(path)), _shown(path, after.get(path)))
        if (whole := _WHOLE.sub("", path)) == path or (whole in had and whole in has)
        else TemplateFieldChange(
            whole, HIDDEN if whole in had else "", HIDDEN if whole in has else ""
        )
        for path in paths
    )
    return tuple(dict.fromkeys(changes))


def _shown(path: str, value: Any) -> str:
    """Return a value as text, or HIDDEN if it may be a secret."""
    if value is None:
        return ""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return text if may_show(path, value) else HIDDEN


def may_show(path: str, value: Any) -> bool:
    """Return whether the value of a field in a pod template cannot be a secret."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if _FREE_TEXT.search(path):
        is_word = path.startswith("annotations.") and _PLAIN_WORD.fullmatch(text)
        return bool(is_word) and without_credentials(f"{path}={text}") == f"{path}={text}"
    return isinstance(value, int | float) or bool(_SHOWN.search(path) and len(text) < 256)


def without_hash(template: PodTemplate) -> PodTemplate:
    """Return the template without the pod-template-hash label that a ReplicaSet has."""
    metadata = template.metadata
    if TEMPLATE_HASH_LABEL not in metadata.labels:
        return template
    labels = {k: v for k, v in metadata.labels.items() if k != TEMPLATE_HASH_LABEL}
    return replace(template, metadata=replace(metadata, labels=labels))


def with_restart_annotation(item: Rollable, value: str = "true") -> Rollable:
    """Return the workload with a template annotation that triggers a rollout and nothing else."""

    def annotate(template: PodTemplate) -> PodTemplate:
        annotations = {**template.metadata.annotations, RESTART_ANNOTATION: value}
        return replace(template, metadata=replace(template.metadata, annotations=annotations))

    return item.with_each_template(annotate)
