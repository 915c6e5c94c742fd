"""Converts between the facts about an object and the annotations that hold them in a snapshot file.

A snapshot is a List that kubectl can read, so a fact such as `metadata.facts.growth` is saved as
the annotation "kschedx.io/growth". No other module knows these keys.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import cache, lru_cache
from typing import Any, Final

from msgspec import json

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import printable
from kschedx.model.api.facts import NO_FACTS
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import (
    FieldOwners,
    LastChange,
    ManagerWrite,
    Reference,
    ReplicaGrowth,
    RequiredObject,
    ScalerStatus,
    ScalingStep,
    StartSettings,
    TemplateFacts,
)
from kschedx.model.snapshot.admission.pod_security import RULE_CODES, Traits
from kschedx.model.snapshot.snapshot import Source, key_of
lazy from kschedx.model.api.pod_links import PodLinks

# These annotations are on the List, and describe the file as a whole.
VERSION: Final = "kschedx.io/kubernetes-version"
"""The Kubernetes version of the cluster."""
TAKEN_AT: Final = "kschedx.io/taken-at"
"""The time at which the snapshot was taken."""
COMPLETE: Final = "kschedx.io/complete"
"""Is "true" if the snapshot has all objects of the cluster."""
UNREAD: Final = "kschedx.io/unread"
"""The kinds that could not be read."""
ASKED: Final = "kschedx.io/asked"
"""The kinds of `kinds.ADD_ONS` that were looked for.

So a kind that is newer than the file does not count as absent from the cluster.
"""
NAMESPACES: Final = "kschedx.io/namespaces"
"""Stores `InputCoverage.only_namespaces`."""
ASKED_IN_NAMESPACES: Final = "kschedx.io/asked-in-namespaces"
"""The kinds that were listed in those namespaces, and whose objects in others may matter too."""
LACKS_WARNINGS: Final = "kschedx.io/lacks-warnings"
"""Stores `Omission.SOME_WARNINGS`."""
LACKS_PODS: Final = "kschedx.io/lacks-pods"
"""Stores `Omission.SOME_PODS`."""
SWITCHES: Final = "kschedx.io/switches"
"""Is "true" if the annotations that configure sidecar injectors were saved."""
HISTORY: Final = "kschedx.io/history"
"""Is "true" if the times and the earlier values of recent changes were saved."""
CONFIGS_ASKED: Final = "kschedx.io/configs-asked"
"""Stores `InputCoverage.configs_asked`."""
LACKING_CONFIGS: Final = "kschedx.io/lacking-configs"
"""A JSON object with the required ConfigMaps and Secrets that are gone or lack a required key.

It maps "KIND/NAMESPACE/NAME" to null for one that is gone, and else to the names of its keys.
"""
LACKING_CONFIGS_IN: Final = "kschedx.io/lacking-configs-in"
"""Stores `InputCoverage.namespaces_lacking_configs`."""
UNREAD_CONFIGS: Final = "kschedx.io/unread-configs"
"""The "KIND/NAMESPACE/NAME" of the required ConfigMaps and Secrets that could not be read."""
REDACTED: Final = "kschedx.io/redacted"
"""Is "true" if names and other strings are replaced by pseudonyms."""

LIST_ANNOTATIONS: Final = (
    VERSION,
    TAKEN_AT,
    COMPLETE,
    UNREAD,
    ASKED,
    NAMESPACES,
    ASKED_IN_NAMESPACES,
    REDACTED,
    LACKS_WARNINGS,
    LACKS_PODS,
    SWITCHES,
    HISTORY,
    CONFIGS_ASKED,
    LACKING_CONFIGS,
    LACKING_CONFIGS_IN,
    UNREAD_CONFIGS,
)

_PLACE_OF_TRAIT: Final = lazy_compile(r"(/(initC|c)ontainers/[0-9]{1,4})?")


class _SavedFact(Record):
    """A field of `ObjectFacts`, and the form of its value as text."""

    field: str
    parse: Callable[[str], Any] = str
    """Raises ValueError for a text that is no such value."""
    format: Callable[[Any], str] = str


def _as_json(field: str, value_type: Any) -> _SavedFact:
    return _SavedFact(
        field,
        parse=lambda text: _decoder(value_type).decode(text),
        format=_format_json,
    )


def _format_json(value: Any) -> str:
    return json.encode(value).decode()


def _parse_links(text: str) -> Any:
    return _decoder(PodLinks).decode(text)


@cache
def _decoder(value_type: Any) -> json.Decoder[Any]:
    return json.Decoder(value_type)


def _parse_list(text: str) -> tuple[str, ...]:
    return tuple(filter(None, text.split(",")))


def _parse_pairs(text: str) -> tuple[tuple[str, str], ...]:
    """Return the pairs in a text such as "a=b,c=". Raises ValueError for any other text."""
    entries = (entry.split("=") for entry in _parse_list(text))
    return tuple((name, value) for name, value in entries)


def _format_pairs(pairs: Iterable[tuple[str, str]]) -> str:
    return ",".join(map("=".join, pairs))


def _parse_traits(text: str) -> Traits:
    """Return the traits in a text such as "host-namespace=,privileged=/containers/0"."""
    pairs = _parse_pairs(text)
    if not all(_PLACE_OF_TRAIT.fullmatch(place) for _, place in pairs):
        raise ValueError(text)
    # A newer kschedx may have saved the codes of newer rules.
    return frozenset((code, place) for code, place in pairs if code in RULE_CODES)


def _format_traits(traits: Traits) -> str:
    return _format_pairs(sorted(traits, key="=".join))


SAVED_FACTS: Final[Mapping[str, _SavedFact]] = frozendict() | {
    "kschedx.io/read-as": _SavedFact("original_version"),
    "kschedx.io/kind-names": _SavedFact("kind_names", _parse_list, ",".join),
    "kschedx.io/written-by": _SavedFact("writers", _parse_pairs, _format_pairs),
    "kschedx.io/written-at": _SavedFact("written_at"),
    "kschedx.io/field-owners": _as_json("field_owners", FieldOwners),
    "kschedx.io/template": _as_json("template", TemplateFacts),
    "kschedx.io/security": _SavedFact("security_traits", _parse_traits, _format_traits),
    "kschedx.io/requires": _as_json("requirements", tuple[RequiredObject, ...]),
    "kschedx.io/references": _as_json("references", tuple[Reference, ...]),
    "kschedx.io/service-account": _SavedFact("service_account"),
    "kschedx.io/start": _as_json("start_settings", StartSettings),
    "kschedx.io/unsaved-fields": _SavedFact("unsaved_fields_digest"),
    "kschedx.io/growth": _as_json("growth", ReplicaGrowth),
    "kschedx.io/scaling-steps": _as_json("scaling_steps", tuple[ScalingStep, ...]),
    "kschedx.io/last-change": _as_json("last_change", LastChange),
    "kschedx.io/scaler-status": _as_json("scaler_status", ScalerStatus),
    "kschedx.io/later-writes": _as_json("later_writes", tuple[ManagerWrite, ...]),
    "kschedx.io/links": _SavedFact("links", _parse_links, _format_json),
}
"""The facts by the keys of their annotations, in the order in which they are written."""
SAVED_KEYS: Final = frozenset(SAVED_FACTS)


@lru_cache(maxsize=4096)
def _parse(key: str, text: str) -> Any:
    """Return the value in an annotation. Many workloads have equal texts, and share one value."""
    return SAVED_FACTS[key].parse(text)


def annotations_to_facts[T: Object](item: T, source: Source) -> T:
    """Return an object from a snapshot file with facts in place of kschedx's annotations.

    Raises KschedxError for a value that cannot be read, since an answer without it may be wrong.
    """
    metadata = item.metadata
    annotations = {}
    values = {}
    for key, text in metadata.annotations.items():
        fact = SAVED_FACTS.get(key)
        if fact is None:
            annotations[key] = text
            continue
        try:
            values[fact.field] = _parse(key, text)
        except (ValueError, RecursionError) as error:
            problem = f"the annotation {key} is not as kschedx snapshot writes it"
            raise KschedxError(
                "wrong-type",
                printable(f"{source}: {item.kind_name} {key_of(item)}: {problem}"),
                hint="take the snapshot again, or remove the annotation",
            ) from error
    facts = replace(metadata.facts, **values)
    return replace(item, metadata=replace(metadata, annotations=annotations, facts=facts))


def facts_to_annotations[T: Object](item: T) -> T:
    """Return an object as a snapshot file has it, with annotations in place of its facts.

    Facts that are not in `SAVED_FACTS` are dropped.
    """
    metadata = item.metadata
    if metadata.facts is NO_FACTS:
        return item
    annotations = dict(metadata.annotations)
    for key, fact in SAVED_FACTS.items():
        value = getattr(metadata.facts, fact.field)
        if value != getattr(NO_FACTS, fact.field):
            annotations[key] = fact.format(value)
    return replace(item, metadata=replace(metadata, annotations=annotations, facts=NO_FACTS))


def format_lacking_configs(keys_by_address: Mapping[tuple[str, str, str], Any]) -> str:
    """Return the value of LACKING_CONFIGS for `Snapshot.config_data_keys`."""
    by_name = {
        "/".join(address): None if keys is None else sorted(keys)
        for address, keys in sorted(keys_by_address.items())
    }
    return json.encode(by_name).decode()


def parse_lacking_configs(text: str) -> dict[tuple[str, str, str], frozenset[str] | None]:
    """Return `Snapshot.config_data_keys` for the value of LACKING_CONFIGS. Raises KschedxError."""
    try:
        by_name = json.decode(text, type=dict[str, frozenset[str] | None])
    except ValueError as error:
        raise KschedxError(
            "wrong-type",
            printable(f"the annotation {LACKING_CONFIGS} cannot be read: {error}"),
            hint="take the snapshot again",
        ) from error
    return {parse_address(name): keys for name, keys in by_name.items()}


def parse_address(text: str) -> tuple[str, str, str]:
    """Return the three parts of "KIND/NAMESPACE/NAME"."""
    kind, _, key = text.partition("/")
    namespace, _, name = key.partition("/")
    return kind, namespace, name
