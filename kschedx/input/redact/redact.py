"""Redaction of a snapshot, which replaces all strings except public words with pseudonyms.

`kschedx snapshot --redact` must hide a cluster's names, and still give the same answers. Every
string field has a `TextCategory`, and each category has a function here that keeps what scheduling
depends on, such as the prefix "hugepages-" of a resource. These functions run twice: their argument
`names` first collects all strings, and then replaces them. `Redaction` is the entry point.

A node's name may show its node group, GKE Autopilot or a local cluster. The node gets labels that
say the same.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cache, partial
from itertools import chain, filterfalse
from typing import Any, Final

import msgspec

from kschedx.base.errors import EXIT_INTERNAL_ERROR, KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.files.save import trim_snapshot
from kschedx.input.files.saved_annotations import LIST_ANNOTATIONS, SAVED_KEYS
from kschedx.input.redact import public_words, selectors
from kschedx.input.redact.composed_names import composed_names
from kschedx.input.redact.pseudonyms import (
    LABEL_VALUE,
    Collector,
    Pseudonyms,
    StringVisitor,
)
from kschedx.model.api.bindings import ClusterRoleBinding, RoleBinding
from kschedx.model.api.core import ConfigMap, ServiceAccount
from kschedx.model.api.facts import NO_FACTS, ObjectFacts
from kschedx.model.api.label_syntax import label_key_error
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object, StringMap
from kschedx.model.api.node import Node
from kschedx.model.api.optional import DEVICE_CLASS_RESOURCE_PREFIX
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_links import PodLinks
from kschedx.model.api.policy import STORAGE_CLASS_QUOTA_INFIX
from kschedx.model.api.quantity import HUGEPAGES, is_quantity
from kschedx.model.api.struct import Struct
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.ecosystem.event_phrases import only_phrases
from kschedx.model.ecosystem.node_groups import CREATOR_LABEL
from kschedx.model.ecosystem.node_kinds import kind_labels
from kschedx.model.snapshot import custom_resources, kinds
from kschedx.model.snapshot.admission.field_owners import possible_deploy_tools, with_deploy_tool
from kschedx.model.snapshot.admission.saved_links import with_links_saved, with_other_names
from kschedx.model.snapshot.allow_list import ANNOTATIONS, Rewriter, fields_of_types
from kschedx.model.snapshot.config_maps import read_status, rename_node_groups
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.events import with_relevant_events
from kschedx.model.snapshot.group_members import group_creator, group_members, with_group_label
from kschedx.model.snapshot.kueue_settings import KUEUE_FILE, encode_settings, parse_settings
from kschedx.model.snapshot.served_api import UNKNOWN_API
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.model.snapshot.texts import TextCategory

_JSON_STRING: Final = lazy_compile(rb'"([^"\\]*(?:\\.[^"\\]*)*)"')
"""Pattern for a string in JSON. The group is its content, still escaped."""
_NATIVE_DOMAIN: Final = "kubernetes.io/"
"""A resource whose name contains this is one of Kubernetes' own, and not an extended one."""
_RESOURCE_PREFIXES: Final = ("requests.", "limits.", "count/", HUGEPAGES, "attachable-volumes-")
"""The prefixes of resource names that have a meaning, and so are kept."""
_INVALID_MARKER: Final = "!/"
"""Marker that makes the pseudonym of an invalid resource name invalid too."""
_KUBERNETES_DOMAIN: Final = ".k8s.io"
_OTHER_DOMAIN: Final = ".example"
_SEPARATORS: Final = (
    STORAGE_CLASS_QUOTA_INFIX,
    DEVICE_CLASS_RESOURCE_PREFIX,
    *_RESOURCE_PREFIXES,
    _INVALID_MARKER,
    "__",
    "/",
    ",",
)
_ANY_SEPARATOR: Final = lazy_compile("|".join(map(re.escape, _SEPARATORS)) + "|-$")
"""Pattern that splits a redacted string into its pseudonyms, for example at "/" or ","."""


def _redact_resource(names: StringVisitor, text: str) -> str:
    """Redact a resource name, keeping well-known parts such as the prefix "hugepages-".

    These parts determine whether the scheduler counts the resource.
    """
    if text in public_words.RESOURCES or names.keeps(text):
        return text
    # A quota for one class: "gold.storageclass.storage.k8s.io/requests.storage".
    storage_class, separator, resource = text.partition(STORAGE_CLASS_QUOTA_INFIX)
    if separator:
        return (
            names.text(storage_class, "storageclass")
            + separator
            + _redact_resource(names, resource)
        )
    if text.startswith(DEVICE_CLASS_RESOURCE_PREFIX):
        return DEVICE_CLASS_RESOURCE_PREFIX + names.text(
            text.removeprefix(DEVICE_CLASS_RESOURCE_PREFIX), "deviceclass"
        )
    for prefix in _RESOURCE_PREFIXES:
        if text.startswith(prefix):
            rest = text.removeprefix(prefix)
            is_page_size = prefix == HUGEPAGES and is_quantity(rest)
            return prefix + (rest if is_page_size else _redact_resource(names, rest))
    domain, slash, _ = text.rpartition("/")
    new_domain = _NATIVE_DOMAIN if _NATIVE_DOMAIN in text else names.text(domain, "domain") + slash
    invalid_marker = _INVALID_MARKER if label_key_error(text) else ""
    return new_domain + invalid_marker + names.text(text, "resource")


def _redact_generated_name(names: StringVisitor, text: str) -> str:
    """Redact a generateName, keeping its trailing dash. The rest is usually the owner's name."""
    dash = "-" if text.endswith("-") else ""
    return names.text(text.removesuffix("-"), "name") + dash


def _redact_label_value(names: StringVisitor, text: str) -> str:
    """Redact a label value. Zones that are joined with "__" are redacted one by one."""
    return "__".join(names.text(part, LABEL_VALUE) for part in text.split("__"))


def _redact_label(names: StringVisitor, key: str, value: str) -> tuple[str, str]:
    is_public = public_words.is_public_label(key, value)
    return names.key(key), value if is_public else _redact_label_value(names, value)


def _redact_group(names: StringVisitor, text: str) -> str:
    """Redact an API group, which may be followed by a version.

    A group that is a domain name, such as "example.com", gets a domain name as its pseudonym. This
    keeps custom kinds distinguishable from built-in kinds.
    """
    group, slash, version = text.partition("/")
    if public_words.API_VERSION.fullmatch(group):  # the core group has only a version, such as "v1"
        return group
    pseudonym = names.text(group, "group")
    if "." in group and not names.keeps(group):
        pseudonym += _KUBERNETES_DOMAIN if group.endswith(_KUBERNETES_DOMAIN) else _OTHER_DOMAIN
    is_version = public_words.API_VERSION.fullmatch(version)
    return pseudonym + slash + (version if is_version else "")


def _redact_time(names: StringVisitor, text: str | None) -> str:
    """Keep a timestamp, and drop any other text."""
    return text if text and public_words.TIME.fullmatch(text) else ""


def _redact_version(names: StringVisitor, text: str) -> str:
    """Keep the number of a version, and drop a suffix such as "-eks-1234"."""
    match = public_words.VERSION.match(text)
    return match.group() if match else ""


def _redact_number(names: StringVisitor, number: str | int) -> str | int:
    if isinstance(number, int) or public_words.NUMBER.fullmatch(number):
        return number
    return names.text(number, "word")


def _redact_cel_literal(names: StringVisitor, text: str) -> str:
    """Redact a string literal in a CEL expression. Quantities and versions are kept."""
    # Plain digits may be an attribute's string value, which gets a pseudonym too.
    if (is_quantity(text) and not text.isdecimal()) or public_words.VERSION.fullmatch(text):
        return text
    return names.text(text, TextCategory.STRING.value)


def _redact_attribute(names: StringVisitor, text: str) -> str:
    """Redact a device attribute's name. Its domain, often a driver name, is redacted separately."""
    domain, slash, name = text.rpartition("/")
    return names.text(domain, "domain") + slash + names.word(name)


def _redact_selector(names: StringVisitor, text: str) -> str:
    """Redact a list of labels such as "a=b,c=d", so that it still matches the redacted nodes."""
    labels = (label.partition("=") for label in text.split(",") if label.strip())
    redacted = (_redact_label(names, key.strip(), value.strip()) for key, _, value in labels)
    return ",".join(f"{key}={value}" for key, value in redacted)


def _redact_annotations(names: StringVisitor, annotations: Mapping[str, str]) -> dict[str, Any]:
    """Redact the annotations that kschedx reads, each by its own category, and drop the others."""
    redacted: dict[str, Any] = {}
    for key, value in annotations.items():
        if key not in ANNOTATIONS:
            continue
        if public_words.is_public_label(key, value):
            redacted[key] = value
        else:
            redacted[key] = _redact_value(names, ANNOTATIONS[key], value)
    return redacted


def _redact_name(names: StringVisitor, text: str) -> str:
    return text and names.text(text, "name")


def _redact_facts(names: StringVisitor, facts: ObjectFacts) -> ObjectFacts:
    """Redact the facts that a redacted file keeps, and drop the others."""
    if facts is NO_FACTS:
        return facts
    return ObjectFacts(
        original_version=facts.original_version and _redact_group(names, facts.original_version),
        writers=tuple(_redact_label(names, *writer) for writer in facts.writers),
        written_at=facts.written_at and _redact_time(names, facts.written_at),
        links=facts.links and with_other_names(facts.links, partial(_redact_name, names)),
    )


def _redact_vpa_updates(names: StringVisitor, text: str) -> str:
    """Redact the name of the VerticalPodAutoscaler in the annotation that it puts on a pod."""
    updates = VpaUpdates.parse(text)
    return updates._replace(autoscaler=names.text(updates.autoscaler, "name")).text


_REDACTORS: Final[Mapping[TextCategory, Callable[[StringVisitor, Any], Any]]] = frozendict() | {
    TextCategory.ANNOTATIONS: _redact_annotations,
    TextCategory.ATTRIBUTE: _redact_attribute,
    TextCategory.CAPACITIES: lambda names, quantities: {
        _redact_attribute(names, capacity): quantity for capacity, quantity in quantities.items()
    },
    TextCategory.CONFIGURATION: lambda names, data: (
        rename_node_groups(data, lambda name: names.text(name, "nodegroup"))
        | _redact_kueue_settings(data, _rewriter(names))
    ),
    TextCategory.COUNTS: lambda names, counts: {
        names.text(name, LABEL_VALUE): count for name, count in counts.items()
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
        expression, names.word, lambda text: _redact_cel_literal(names, text)
    ),
    TextCategory.FACTS: _redact_facts,
    TextCategory.FLAVORS: lambda names, flavors: {
        _redact_resource(names, resource): names.text(name, "name")
        for resource, name in flavors.items()
    },
    TextCategory.GATES: lambda names, gates: gates,
    TextCategory.GENERATED_NAME: _redact_generated_name,
    TextCategory.GROUP: _redact_group,
    TextCategory.IMAGE: lambda names, image: names.image(image) if image else "",
    TextCategory.KEY: lambda names, key: names.key(key),
    TextCategory.LABELS: lambda names, labels: dict(
        _redact_label(names, *label) for label in labels.items()
    ),
    TextCategory.MESSAGE: lambda names, message: "",
    TextCategory.NAMES_AND_TIMES: lambda names, times: {
        names.text(name, "name"): _redact_time(names, time) for name, time in times.items()
    },
    TextCategory.NAMES: lambda names, text: ",".join(
        names.text(name.strip(), "name") for name in text.split(",")
    ),
    TextCategory.NUMBER: _redact_number,
    TextCategory.PORT: lambda names, port: (
        port if isinstance(port, int) else names.text(port, "name")
    ),
    TextCategory.PHRASES: lambda names, message: only_phrases(message, with_names=False),
    TextCategory.POLICY_EXPRESSION: lambda names, expression: "",
    TextCategory.PRESENCE: lambda names, text: "true",
    TextCategory.QUANTITIES: lambda names, quantities: {
        _redact_resource(names, resource): quantity for resource, quantity in quantities.items()
    },
    TextCategory.QUANTITY: lambda names, text: text,
    TextCategory.REQUEST: lambda names, text: "/".join(
        names.text(part, "request") for part in text.split("/")
    ),
    TextCategory.RESOURCE: _redact_resource,
    TextCategory.REVISION: lambda names, text: "",
    TextCategory.SELECTOR: _redact_selector,
    TextCategory.TIME: _redact_time,
    TextCategory.TRACKING_ID: lambda names, text: re.sub(
        r"[^:/]+", lambda part: names.text(part[0], "name"), text
    ),
    TextCategory.VALUE: _redact_label_value,
    TextCategory.VERSION: _redact_version,
    TextCategory.VPA_UPDATES: _redact_vpa_updates,
    TextCategory.WORDS: lambda names, text: ",".join(
        names.text(word.strip(), "word") for word in text.split(",")
    ),
}
"""The redaction function for each category of string. Other categories are treated as names."""


def _redact_value(names: StringVisitor, category: TextCategory, value: Any) -> Any:
    redact = _REDACTORS.get(category)
    return names.text(value, category.value) if redact is None else redact(names, value)


class _Redactor(Rewriter):
    """A rewriter that keeps public labels in a selector's expressions, so that they still match."""

    def __call__[T: Struct](self, item: T) -> T:
        redacted = super().__call__(item)
        # An object with a key and values is a requirement, such as "role in (driver)".
        key = getattr(item, "key", "")
        values = getattr(item, "values", None) or ()
        are_public = [public_words.is_public_label(key, value) for value in values]
        if not any(are_public):
            return redacted
        choices = zip(are_public, values, getattr(redacted, "values", ()), strict=True)
        new_values = tuple(old if is_public else new for is_public, old, new in choices)
        return replace(redacted, values=new_values)


def _rewriter(names: StringVisitor) -> Rewriter:
    """Return a rewriter that passes every string of an object through `names`."""
    # These are objects and no strings. Their own fields are rewritten one by one.
    objects = TextCategory.POD_CONDITION, TextCategory.POLICY
    categories = (category for category in TextCategory if category not in objects)
    return _Redactor({category: partial(_redact_value, names, category) for category in categories})


class Redaction:
    """A redacted snapshot and the pseudonyms in it."""

    def __init__(self, snapshot: Snapshot, kept: Collection[str] = ()) -> None:
        """Redact the snapshot.

        The strings in `kept` are left unchanged. An example is a label that the scheduler
        configuration refers to.
        """
        # Objects of these kinds explain something only through their real names.
        dropped = Lease, OtherObject, ServiceAccount, RoleBinding, ClusterRoleBinding
        kept_kinds = {
            kind: items for kind, items in snapshot.objects.items() if kind not in dropped
        }
        plain = with_relevant_events(
            trim_snapshot(replace(snapshot, objects=kept_kinds, api=UNKNOWN_API))
        )
        plain = with_links_saved(plain, snapshot, with_probes=False)
        # Work out now whatever depends on the spelling of a name.
        plain = _with_group_labels(plain)
        plain = selectors.precompute_selectors(plain)
        plain = _expand_kueue_prefixes(plain)

        collected = _collect_strings(plain, kept)
        composed = {text: parts for text, parts in composed_names(plain) if text in collected.texts}
        self._names = Pseudonyms(collected, composed)
        self._pod_keys: dict[str, str] = {}
        """The redacted "namespace/name" of each pod, by the original one."""
        redact = _rewriter(self._names)
        objects: dict[type[Object], dict[str, Object]] = {}
        for kind, items in plain.objects.items():
            redacted = {key: redact(item) for key, item in items.items()}
            # Record which tool, such as Helm, deploys each workload.
            if kind in kinds.APPLIED_WORKLOADS:
                for key, workload in redacted.items():
                    redacted[key] = with_deploy_tool(workload, snapshot.all(kind)[key], snapshot)
            objects[kind] = {key_of(item): item for item in redacted.values()}
            if kind is Pod:
                self._pod_keys = {key: key_of(item) for key, item in redacted.items()}
        lacking_in = plain.coverage.namespaces_lacking_configs.union(
            namespace for _, namespace, _ in plain.config_data_keys
        )
        coverage = replace(
            plain.coverage,
            unrequested_kinds=plain.coverage.unrequested_kinds
            | {kind.kind_name for kind in dropped},
            namespaces_read=None,
            only_namespaces=tuple(sorted(map(self.name, plain.coverage.only_namespaces))),
            omissions=plain.coverage.omissions - {Omission.SOME_WARNINGS},
            unreadable_objects=frozenset(),
            namespaces_lacking_configs=frozenset(map(self.name, lacking_in)),
        )
        self.snapshot = Snapshot(
            objects, coverage, version=plain.version, taken_at=plain.taken_at, redacted=True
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
        """Return the redacted "namespace/name" of a pod.

        Raises KeyError for a pod that is not in the snapshot.
        """
        return self._pod_keys[key]

    def check_for_leaks(self, parts: Iterable[bytes], messages: Collection[str]) -> Iterator[bytes]:
        """Yield each chunk of the output file after checking that it leaks no original string.

        Raises KschedxError for any string that is not a pseudonym, a public word or one of the
        scheduler's `messages`.
        """
        public_values = (value for _, value in public_words.LABELS)
        tools = (msgspec.json.encode(tool).decode() for tool in possible_deploy_tools())
        allowed = chain(self._names.all(), messages, tools, public_values)
        safe = set(map(_as_in_json, allowed))
        safe |= _file_format_words()
        for config_map in self.snapshot.all(ConfigMap).values():  # its texts were checked before
            safe.update(_as_in_json(text) for entry in config_map.data.items() for text in entry)
        for part in parts:
            new_texts = set(_JSON_STRING.findall(part)) - safe
            pieces = (
                piece for text in new_texts for piece in _non_public_pieces(text.decode(), safe)
            )
            if any(piece.encode() not in safe for piece in pieces):
                raise KschedxError(
                    "redaction-incomplete",
                    "redaction would leave a text of the cluster in the file; nothing was written",
                    hint="this is a bug in kschedx, please report it",
                    exit_code=EXIT_INTERNAL_ERROR,
                )
            safe |= new_texts
            yield part


def _collect_strings(snapshot: Snapshot, kept: Collection[str]) -> Collector:
    """Collect every string that needs a pseudonym, with what it stands for, such as "node"."""
    roles = {kind.type: _role_of_kind(kind) for kind in kinds.SAVED}
    collected = Collector((*roles.values(), "container", "name", "region", LABEL_VALUE), kept)
    collect = _rewriter(collected)
    for kind, role in roles.items():
        for item in snapshot.all(kind).values():
            collected.text(item.name, role)
            collected.text(item.namespace, "namespace")
            collect(item)
    for namespace in snapshot.coverage.only_namespaces:  # an empty one is in no object
        collected.text(namespace, "namespace")
    return collected


def _as_in_json(text: str) -> bytes:
    """Return a string as a JSON file has it between the quotation marks."""
    return msgspec.json.encode(text)[1:-1]


@cache
def _file_format_words() -> frozenset[bytes]:
    """Return the field names and annotation keys that a snapshot file can contain."""
    fields = {field.encode_name for fields in fields_of_types().values() for field in fields}
    list_words = {*LIST_ANNOTATIONS, *SAVED_KEYS, "apiVersion", "items", "kind", "List"}
    fields |= custom_resources.field_names() | {custom_resources.UNREADABLE}
    return frozenset(word.encode() for word in fields | list_words | ANNOTATIONS.keys())


def _non_public_pieces(text: str, safe: Collection[bytes]) -> Iterator[str]:
    """Split a string of the output at its separators, and yield the pieces that are not public.

    In a correctly redacted file, each such piece is a pseudonym. `safe` has the strings that are
    already known to be harmless.
    """
    unescaped = text.replace('\\"', '"')
    if only_phrases(unescaped, with_names=False) == unescaped:  # a message of only known phrases
        return
    if (updates := VpaUpdates.parse(text)).autoscaler and text == updates.text:
        if not public_words.is_public(updates.autoscaler):
            yield updates.autoscaler
        return
    if (names := _names_in_links(unescaped)) is not None:
        yield from filterfalse(public_words.is_public, names)
        return
    if "device." in text:  # a CEL selector
        yield from filterfalse(public_words.is_public, selectors.identifiers_and_literals(text))
        return
    for item in filterfalse(public_words.is_public, re.split("[,=]", text)):
        # The pseudonym of a label's key may itself contain a separator.
        if item.encode() in safe:
            continue
        for part in filterfalse(public_words.is_public, _ANY_SEPARATOR.split(item)):
            for piece in filterfalse(public_words.is_public, part.split(":")):
                yield piece.removesuffix(_KUBERNETES_DOMAIN).removesuffix(_OTHER_DOMAIN)


def _names_in_links(text: str) -> list[str] | None:
    """Return the names in `PodLinks` that are encoded as JSON; None for any other text."""
    try:
        links = msgspec.json.decode(text, type=PodLinks)
    except msgspec.DecodeError:
        return None
    if msgspec.json.encode(links).decode() != text:  # it has more than these fields
        return None
    names = list(links.mounted_volumes)
    for address in links.addresses:
        names += address.service, address.namespace, address.container, address.variable
    return list(filter(None, names))


def _role_of_kind(kind: kinds.Kind) -> str:
    """Return the prefix of the pseudonyms for the names of a kind, such as "node" or "claim"."""
    short_roles = {"PersistentVolumeClaim": "claim", "PersistentVolume": "volume"}
    return short_roles.get(kind.name, kind.name.partition(".")[0].lower())


def _with_message(pod: Pod, message: str) -> Pod:
    conditions = tuple(
        replace(condition, message=message) if condition.type == "PodScheduled" else condition
        for condition in pod.status.conditions
    )
    return replace(pod, status=replace(pod.status, conditions=conditions))


def _with_group_labels(snapshot: Snapshot) -> Snapshot:
    """Add labels with each node's group and its kind, such as Autopilot.

    After redaction, a node's name no longer shows these.
    """
    nodes = dict(snapshot.all(Node))
    for item in snapshot.all(ConfigMap).values():
        status = read_status(item.data)  # that of Cluster Autoscaler, which names the groups
        if not status:
            continue
        for group in group_members(nodes.values(), status.node_groups):
            if group.statuses:
                for node in group.nodes:
                    nodes[node.name] = with_group_label(node, group.statuses[0])
    if group_creator(snapshot.all(Node).values()):
        nodes = {name: node.with_label(CREATOR_LABEL, "") for name, node in nodes.items()}
    for name, node in nodes.items():
        for label in kind_labels(node):
            nodes[name] = nodes[name].with_label(label, "")
    return snapshot.with_objects(nodes.values())


def _expand_kueue_prefixes(snapshot: Snapshot) -> Snapshot:
    """Replace Kueue's excludeResourcePrefixes with the resources that they match.

    The pseudonym of a prefix would not be a prefix of the pseudonyms of these resources.
    """
    for item in snapshot.all(ConfigMap).values():
        settings = parse_settings(item.data.get(KUEUE_FILE, ""))
        if settings and (prefixes := settings.resources.exclude_resource_prefixes):
            matching = (name for name in _resource_names(snapshot) if name.startswith(prefixes))
            names = tuple(sorted(matching))
            resources = replace(settings.resources, exclude_resource_prefixes=names)
            data = encode_settings(replace(settings, resources=resources))
            snapshot = snapshot.with_objects([replace(item, data=item.data | data)])
    return snapshot


def _resource_names(snapshot: Snapshot) -> set[str]:
    """Return the well-known resource names, and all those that occur in the snapshot."""
    names = set(public_words.RESOURCES)

    def note(quantities: StringMap) -> StringMap:
        names.update(quantities)
        return quantities

    collect = Rewriter({TextCategory.QUANTITIES: note})
    for items in snapshot.objects.values():
        for item in items.values():
            collect(item)
    return names


def _redact_kueue_settings(data: StringMap, redact: Rewriter) -> StringMap:
    """Return Kueue's file in a ConfigMap's data with its strings redacted, or {} if it has none."""
    settings = parse_settings(data.get(KUEUE_FILE, ""))
    return {} if settings is None else encode_settings(redact(settings))
