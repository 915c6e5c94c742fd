"""Redaction of a snapshot, which replaces all strings except public words with pseudonyms.

A node gets labels for its group, for Autopilot and for a local cluster, in place of what its name
said.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache, partial
from itertools import chain, filterfalse
from typing import Any, Final

import msgspec

from kschedx.base.errors import EXIT_INTERNAL_ERROR, KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.core import ConfigMap, ServiceAccount
from kschedx.model.api.label_syntax import label_key_error
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object, StringMap
from kschedx.model.api.node import Node
from kschedx.model.api.optional import IMPLICIT_PREFIX
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import OF_STORAGE_CLASS
from kschedx.model.api.quantity import HUGEPAGES, is_quantity
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.api.volcano import TASK_ANNOTATION
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.event_phrases import only_phrases
from kschedx.model.ecosystem.node_groups import CREATOR_LABEL
from kschedx.model.ecosystem.node_kinds import kind_labels
from kschedx.model.snapshot import custom_resources, kinds
from kschedx.model.snapshot.admission.field_owners import deploy_tool_annotations, with_deploy_tool
from kschedx.model.snapshot.allow_list import ANNOTATIONS, Rewriter, T, fields_of_types
from kschedx.model.snapshot.config_maps import read_status, rename_node_groups
from kschedx.model.snapshot.events import with_relevant_events
from kschedx.model.snapshot.files.save import trim_snapshot
from kschedx.model.snapshot.group_members import group_creator, group_members, with_group_label
from kschedx.model.snapshot.kueue_settings import KUEUE_FILE, encode_settings, parse_settings
from kschedx.model.snapshot.redact import public_words, selectors
from kschedx.model.snapshot.redact.pseudonyms import VALUE, Collector, Names, Pseudonyms
from kschedx.model.snapshot.snapshot import (
    LIST_ANNOTATIONS,
    Snapshot,
    key_of,
)
from kschedx.model.snapshot.texts import TextCategory

_STRING: Final = lazy_compile(rb'"([^"\\]*(?:\\.[^"\\]*)*)"')
_NATIVE: Final = "kubernetes.io/"
_PREFIXES: Final = ("requests.", "limits.", "count/", HUGEPAGES, "attachable-volumes-")
_INVALID: Final = "!/"
"""Marker that makes the pseudonym of an invalid resource name invalid too."""
_KUBERNETES: Final = ".k8s.io"
_OTHER_DOMAIN: Final = ".example"
_JOINTS: Final = (OF_STORAGE_CLASS, IMPLICIT_PREFIX, *_PREFIXES, _INVALID, "__", "/", ",")
_BETWEEN: Final = lazy_compile("|".join(map(re.escape, _JOINTS)) + "|-$")
"""Pattern that splits a redacted string into its pseudonyms, for example at "/" or ","."""


def _resource(names: Names, text: str) -> str:
    """Redact a resource name, keeping well-known parts such as the prefix "hugepages-".

    These parts determine whether the scheduler counts the resource.
    """
    if text in public_words.RESOURCES or names.keeps(text):
        return text
    before, storage, after = text.partition(OF_STORAGE_CLASS)
    if storage:
        return names.text(before, "storageclass") + storage + _resource(names, after)
    if text.startswith(IMPLICIT_PREFIX):
        return IMPLICIT_PREFIX + names.text(text.removeprefix(IMPLICIT_PREFIX), "deviceclass")
    for prefix in _PREFIXES:
        if text.startswith(prefix):
            rest = text.removeprefix(prefix)
            size = prefix == HUGEPAGES and is_quantity(rest)
            return prefix + (rest if size else _resource(names, rest))
    domain, slash, _ = text.rpartition("/")
    start = _NATIVE if _NATIVE in text else names.text(domain, "domain") + slash
    return start + (_INVALID if label_key_error(text) else "") + names.text(text, "resource")


def _generated_name(names: Names, text: str) -> str:
    """Redact a generateName, keeping its trailing dash. The rest is usually the owner's name."""
    start, dash = (text[:-1], "-") if text.endswith("-") else (text, "")
    return names.text(start, "name") + dash


def _value(names: Names, text: str) -> str:
    """Redact a label value. Zones that are joined with "__" are redacted one by one."""
    return "__".join(names.text(part, VALUE) for part in text.split("__"))


def _label(names: Names, key: str, value: str) -> tuple[str, str]:
    kept = public_words.is_public_label(key, value)
    return names.key(key), value if kept else _value(names, value)


def _group(names: Names, text: str) -> str:
    """Redact an API group, which may be followed by a version.

    A group that is a domain name, such as "example.com", gets a domain name as its pseudonym. This
    keeps custom kinds distinguishable from built-in kinds.
    """
    group, slash, version = text.partition("/")
    if public_words.API_VERSION.fullmatch(group):
        return group
    pseudonym = names.text(group, "group")
    if "." in group and not names.keeps(group):
        pseudonym += _KUBERNETES if group.endswith(_KUBERNETES) else _OTHER_DOMAIN
    known = public_words.API_VERSION.fullmatch(version)
    return pseudonym + slash + (version if known else "")


def _time(names: Names, text: str | None) -> str:
    return text if text and public_words.TIME.fullmatch(text) else ""


def _version(names: Names, text: str) -> str:
    match = public_words.VERSION.match(text)
    return match.group() if match else ""


def _number(names: Names, number: str | int) -> str | int:
    if isinstance(number, int) or public_words.NUMBER.fullmatch(number):
        return number
    return names.text(number, "word")


def _literal(names: Names, text: str) -> str:
    """Redact a string literal in a CEL expression. Quantities and versions are kept."""
    if (is_quantity(text) and not text.isdecimal()) or public_words.VERSION.fullmatch(text):
        return text
    return names.text(text, TextCategory.STRING.value)


def _attribute(names: Names, text: str) -> str:
    """Redact a device attribute's name. Its domain, often a driver name, is redacted separately."""
    domain, slash, name = text.rpartition("/")
    return names.text(domain, "domain") + slash + names.word(name)


def _selector(names: Names, text: str) -> str:
    """Redact a list of labels such as "a=b,c=d", so that it still matches the redacted nodes."""
    labels = (label.partition("=") for label in text.split(",") if label.strip())
    return ",".join("=".join(_label(names, k.strip(), v.strip())) for k, _, v in labels)


def _vpa_updates(names: Names, text: str) -> str:
    updates = VpaUpdates.parse(text)
    return updates._replace(autoscaler=names.text(updates.autoscaler, "name")).text


_CHANGES: Final[Mapping[TextCategory, Callable[[Names, Any], Any]]] = {
    TextCategory.ANNOTATIONS: lambda names, values: {
        key: value
        if public_words.is_public_label(key, value)
        else _redact_value(names, ANNOTATIONS[key], value)
        for key, value in values.items()
        if key in ANNOTATIONS
    },
    TextCategory.ATTRIBUTE: _attribute,
    TextCategory.CAPACITIES: lambda names, quantities: {
        _attribute(names, capacity): quantity for capacity, quantity in quantities.items()
    },
    TextCategory.CONFIGURATION: lambda names, data: (
        rename_node_groups(data, lambda name: names.text(name, "nodegroup"))
        | _kueue_settings(data, _rewriter(names))
    ),
    TextCategory.COUNTS: lambda names, counts: {
        names.text(name, VALUE): count for name, count in counts.items()
    },
    TextCategory.DISK: lambda names, text: "/".join(
        names.text(part, "disk") for part in text.split("/")
    ),
    TextCategory.DURATION: lambda names, text: (
        text
        if isinstance(text, int) or public_words.DURATION.fullmatch(text)
        else names.text(text, "word")
    ),
    TextCategory.DRIVERS: lambda names, text: ",".join(
        names.text(driver, "driver") for driver in text.split(",")
    ),
    TextCategory.EXPRESSION: lambda names, expression: selectors.redact_expression(
        expression, names.word, lambda text: _literal(names, text)
    ),
    TextCategory.FLAVORS: lambda names, flavors: {
        _resource(names, resource): names.text(name, "name") for resource, name in flavors.items()
    },
    TextCategory.GATES: lambda names, gates: gates,
    TextCategory.GENERATED_NAME: _generated_name,
    TextCategory.GROUP: _group,
    TextCategory.IMAGE: lambda names, image: names.image(image) if image else "",
    TextCategory.KEY: lambda names, key: names.key(key),
    TextCategory.LABELS: lambda names, labels: dict(
        _label(names, *label) for label in labels.items()
    ),
    TextCategory.MESSAGE: lambda names, message: "",
    TextCategory.NAMES_AND_TIMES: lambda names, times: {
        names.text(name, "name"): _time(names, time) for name, time in times.items()
    },
    TextCategory.NAMES: lambda names, text: ",".join(
        names.text(name.strip(), "name") for name in text.split(",")
    ),
    TextCategory.NUMBER: _number,
    TextCategory.PORT: lambda names, port: (
        port if isinstance(port, int) else names.text(port, "name")
    ),
    TextCategory.PHRASES: lambda names, message: only_phrases(message, with_names=False),
    TextCategory.PRESENCE: lambda names, text: "true",
    TextCategory.QUANTITIES: lambda names, quantities: {
        _resource(names, resource): quantity for resource, quantity in quantities.items()
    },
    TextCategory.QUANTITY: lambda names, text: text,
    TextCategory.REQUEST: lambda names, text: "/".join(
        names.text(part, "request") for part in text.split("/")
    ),
    TextCategory.RESOURCE: _resource,
    TextCategory.REVISION: lambda names, text: "",
    TextCategory.SELECTOR: _selector,
    TextCategory.TIME: _time,
    TextCategory.TRACKING_ID: lambda names, text: re.sub(
        r"[^:/]+", lambda part: names.text(part[0], "name"), text
    ),
    TextCategory.VALUE: _value,
    TextCategory.VERSION: _version,
    TextCategory.VPA_UPDATES: _vpa_updates,
    TextCategory.WORDS: lambda names, text: ",".join(
        names.text(w.strip(), "word") for w in text.split(",")
    ),
}
"""The redaction function for each category of string. Other categories are treated as names."""


def _redact_value(names: Names, text: TextCategory, value: Any) -> Any:
    change = _CHANGES.get(text)
    return names.text(value, text.value) if change is None else change(names, value)


class _Redactor(Rewriter):
    """A rewriter that keeps public labels in a selector's expressions, so that they still match."""

    def __call__(self, item: T) -> T:
        redacted = super().__call__(item)
        key = getattr(item, "key", "")
        values = getattr(item, "values", None) or ()
        kept = [public_words.is_public_label(key, value) for value in values]
        if not any(kept):
            return redacted
        both = zip(kept, values, getattr(redacted, "values", ()), strict=True)
        return replace(redacted, values=tuple(old if keep else new for keep, old, new in both))


def _rewriter(names: Names) -> Rewriter:
    texts = (text for text in TextCategory if text is not TextCategory.POD_CONDITION)
    return _Redactor({text: partial(_redact_value, names, text) for text in texts})


class Redaction:
    """A redacted snapshot and the pseudonyms in it."""

    def __init__(self, snapshot: Snapshot, kept: Collection[str] = ()) -> None:
        """Redact the snapshot.

        The strings in `kept` are left unchanged. An example is a label that the scheduler
        configuration refers to.
        """
        # These only help through their names.
        dropped = Lease, OtherObject, ServiceAccount
        kept_kinds = {k: v for k, v in snapshot.objects.items() if k not in dropped}
        plain = with_relevant_events(trim_snapshot(replace(snapshot, objects=kept_kinds)))
        plain = selectors.precompute_selectors(_with_group_labels(plain))
        plain = _expand_prefixes(plain)
        roles = {kind.type: _role(kind) for kind in kinds.ALL}
        collected = Collector((*roles.values(), "container", "name", "region", VALUE), kept)
        collect = _rewriter(collected)
        for kind, role in roles.items():
            for item in plain.all(kind).values():
                collected.text(item.name, role)
                collected.text(item.namespace, "namespace")
                collect(item)
        composed = {
            text: parts for text, parts in _composed_names(plain) if text in collected.texts
        }
        self._names = Pseudonyms(collected, composed)
        self._pods: dict[str, str] = {}
        redact = _rewriter(self._names)
        objects: dict[type[Object], dict[str, Object]] = {}
        for kind, items in plain.objects.items():
            redacted = {key: redact(item) for key, item in items.items()}
            for key in redacted if kind in kinds.APPLIED else ():
                redacted[key] = with_deploy_tool(redacted[key], snapshot.all(kind)[key], snapshot)
            objects[kind] = {key_of(item): item for item in redacted.values()}
            if kind is Pod:
                self._pods = {key: key_of(item) for key, item in redacted.items()}
        self.snapshot = Snapshot(
            objects=objects,
            complete=plain.complete,
            unread=plain.unread,
            lacks_pods=plain.lacks_pods,
            not_asked=plain.not_asked | {kind.kind_name for kind in dropped},
            version=plain.version,
            taken_at=plain.taken_at,
            redacted=True,
            lacks_history=True,
            lacks_switches=plain.lacks_switches,
        )
        """The redacted snapshot, with the objects in their original order."""

    def with_messages(self, messages: Mapping[str, str]) -> Snapshot:
        """Return the redacted snapshot with new messages in the pods' PodScheduled conditions."""
        pods = self.snapshot.all(Pod)
        return self.snapshot.with_objects(
            _with_message(pods[key], message) for key, message in messages.items()
        )

    def name(self, name: str) -> str:
        """Return the pseudonym of a name.

        Raises KeyError for a name that is not in the snapshot.
        """
        return self._names.text(name, "name")

    def key(self, key: str) -> str:
        """Return the redacted key of a pod.

        Raises KeyError for a pod that is not in the snapshot.
        """
        return self._pods[key]

    def check_for_leaks(self, parts: Iterable[bytes], messages: Collection[str]) -> Iterator[bytes]:
        """Yield each chunk of the output file after checking that it leaks no original string.

        Raises KschedxError for any string that is not a pseudonym, a public word or one of the
        scheduler's `messages`.
        """
        roles = (value for _, value in public_words.LABELS)
        allowed = chain(self._names.all(), messages, deploy_tool_annotations(), roles)
        known = {msgspec.json.encode(text)[1:-1] for text in allowed}
        known |= _words_of_the_format()
        for item in self.snapshot.all(ConfigMap).values():  # its texts were checked before
            known |= {
                msgspec.json.encode(text)[1:-1] for entry in item.data.items() for text in entry
            }
        for part in parts:
            texts = set(_STRING.findall(part)) - known
            if not all(
                known.issuperset(piece.encode() for piece in _pieces(text.decode(), known))
                for text in texts
            ):
                raise KschedxError(
                    "redaction-incomplete",
                    "redaction would leave a text of the cluster in the file; nothing was written",
                    hint="this is a bug in kschedx, please report it",
                    exit_code=EXIT_INTERNAL_ERROR,
                )
            known |= texts
            yield part


@cache
def _words_of_the_format() -> frozenset[bytes]:
    """Return the field names and annotation keys that a snapshot file can contain."""
    fields = {field.encode_name for fields in fields_of_types().values() for field in fields}
    about = {*LIST_ANNOTATIONS, "apiVersion", "items", "kind", "List"}
    fields |= custom_resources.field_names() | {custom_resources.UNREADABLE}
    return frozenset(word.encode() for word in fields | about | ANNOTATIONS.keys())


def _pieces(text: str, known: Collection[bytes]) -> Iterator[str]:
    """Split a string at its separators, and yield the parts that are not public words."""
    unescaped = text.replace('\\"', '"')
    if only_phrases(unescaped, with_names=False) == unescaped:
        return
    if (updates := VpaUpdates.parse(text)).autoscaler and text == updates.text:
        yield from filterfalse(public_words.is_public, [updates.autoscaler])
        return
    if "device." in text:
        yield from filterfalse(public_words.is_public, selectors.names_and_texts(text))
        return
    for item in filterfalse(public_words.is_public, re.split("[,=]", text)):
        # The pseudonym of a label's key may itself contain a separator.
        parts = () if item.encode() in known else _BETWEEN.split(item)
        for part in filterfalse(public_words.is_public, parts):
            for piece in filterfalse(public_words.is_public, part.split(":")):
                yield piece.removesuffix(_KUBERNETES).removesuffix(_OTHER_DOMAIN)


def _role(kind: kinds.Kind) -> str:
    return {"PersistentVolumeClaim": "claim", "PersistentVolume": "volume"}.get(
        kind.name, kind.name.partition(".")[0].lower()
    )


def _with_message(pod: Pod, message: str) -> Pod:
    conditions = tuple(
        replace(condition, message=message) if condition.type == "PodScheduled" else condition
        for condition in pod.status.conditions
    )
    return replace(pod, status=replace(pod.status, conditions=conditions))


def _composed_names(snapshot: Snapshot) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each name that a controller builds from other names, together with its parts.

    For example, a StatefulSet builds the claim name "data-db-0" from "data", "db" and an ordinal.
    """
    for pod in snapshot.all(Pod).values():
        owner = pod.metadata.controller
        parts: tuple[str, ...] = (pod.name,)
        if owner is not None and kinds.WORKLOADS_BY_NAME.get(owner.kind, Workload).has_ordinals:
            prefix, _, ordinal = pod.name.rpartition("-")
            if prefix == owner.name and ordinal.isdecimal():
                parts = (owner.name, ordinal)
                yield pod.name, parts
        elif owner is not None and owner.kind == "Job.batch.volcano.sh":
            task = pod.metadata.annotations.get(TASK_ANNOTATION, "")
            prefix, _, ordinal = pod.name.rpartition("-")
            if task and prefix == f"{owner.name}-{task}" and ordinal.isdecimal():
                parts = (owner.name, task, ordinal)
                yield pod.name, parts
        yield from _composed_claims(pod.name, pod.spec, parts)
    templates = {
        (claim.metadata.name, item.name)
        for item in snapshot.all(StatefulSet).values()
        for claim in item.spec.volume_claim_templates
    }
    for claim in snapshot.all(PersistentVolumeClaim).values():
        prefix, _, ordinal = claim.name.rpartition("-")
        for template, owner_name in templates:
            if prefix == f"{template}-{owner_name}" and ordinal.isdecimal():
                yield claim.name, (template, owner_name, ordinal)


def _with_group_labels(snapshot: Snapshot) -> Snapshot:
    """Add labels with each node's group and its kind, such as Autopilot.

    After redaction, a node's name no longer shows these.
    """
    nodes = dict(snapshot.all(Node))
    for item in snapshot.all(ConfigMap).values():
        status = read_status(item.data)
        for group in group_members(nodes.values(), status.node_groups) if status else ():
            for node in group.nodes if group.statuses else ():
                nodes[node.name] = with_group_label(node, group.statuses[0])
    if group_creator(snapshot.all(Node).values()):
        nodes = {name: node.with_label(CREATOR_LABEL, "") for name, node in nodes.items()}
    for name, node in nodes.items():
        for label in kind_labels(node):
            nodes[name] = nodes[name].with_label(label, "")
    return snapshot.with_objects(nodes.values())


def _composed_claims(
    pod: str, spec: PodSpec, parts: tuple[str, ...]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    for volume in spec.volumes:
        claim = volume.persistent_volume_claim
        if claim is not None and claim.claim_name == f"{volume.name}-{pod}":
            yield claim.claim_name, (volume.name, *parts)
        elif volume.ephemeral is not None:
            yield f"{pod}-{volume.name}", (*parts, volume.name)


def _expand_prefixes(snapshot: Snapshot) -> Snapshot:
    """Replace Kueue's excludeResourcePrefixes with the resources that they match.

    The pseudonym of a prefix would not be a prefix of the pseudonyms of these resources.
    """
    for item in snapshot.all(ConfigMap).values():
        settings = parse_settings(item.data.get(KUEUE_FILE, ""))
        if settings and (prefixes := settings.resources.exclude_resource_prefixes):
            names = tuple(sorted(n for n in _resource_names(snapshot) if n.startswith(prefixes)))
            resources = replace(settings.resources, exclude_resource_prefixes=names)
            data = encode_settings(replace(settings, resources=resources))
            snapshot = snapshot.with_objects([replace(item, data=item.data | data)])
    return snapshot


def _resource_names(snapshot: Snapshot) -> set[str]:
    names = set(public_words.RESOURCES)

    def note(quantities: StringMap) -> StringMap:
        names.update(quantities)
        return quantities

    collect = Rewriter({TextCategory.QUANTITIES: note})
    for items in snapshot.objects.values():
        for item in items.values():
            collect(item)
    return names


def _kueue_settings(data: StringMap, redact: Rewriter) -> StringMap:
    """Return Kueue's file in a ConfigMap's data with its strings redacted, or {} if it has none."""
    settings = parse_settings(data.get(KUEUE_FILE, ""))
    return {} if settings is None else encode_settings(redact(settings))
