"""Finds the controller of an Ingress. A live cluster is asked for its IngressClasses only here."""

from collections.abc import Mapping
from typing import NamedTuple

from kschedx.base.caching import cached_for_last
from kschedx.base.nested_values import text_at, value_at
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.model.api.routes import Ingress
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.ingress_controllers import (
    CLASS_ANNOTATION,
    DEFAULT_CLASS_ANNOTATION,
    IngressController,
    ingress_controller,
)
from kschedx.model.snapshot.coverage import Unknown
from kschedx.model.snapshot.listed_objects import INGRESS_CLASS, list_kinds
from kschedx.model.snapshot.snapshot import decode_original
from kschedx.replay.apiserver.write import Refused


class IngressClass(NamedTuple):
    """The class that an Ingress names, or else the default one."""

    name: str
    """Empty if the Ingress names none, and no default is known."""
    controller: IngressController | None


def class_name_of(ingress: Ingress) -> str:
    """Return the class that an Ingress names; empty if it names none."""
    return ingress.spec.ingress_class_name or ingress.metadata.annotations.get(CLASS_ANNOTATION, "")


def class_of(ingress: Ingress, change: LinkedChange) -> IngressClass:
    """Return the class of an Ingress after a change."""
    classes = _classes_after(change)
    name = class_name_of(ingress)
    if not name:
        path = "metadata", "annotations", DEFAULT_CLASS_ANNOTATION
        defaults = [key for key, each in classes.items() if value_at(each, path) == "true"]
        name = defaults[0] if len(defaults) == 1 else ""
    return IngressClass(
        name, ingress_controller(name, text_at(classes.get(name), "spec.controller"))
    )


@cached_for_last
def _classes_after(change: LinkedChange) -> Mapping[str, Value]:
    """Return the known IngressClasses by name."""
    cluster = change.result.before
    documents = [
        decode_original(original) or {}
        for (kind, _, _), original in cluster.untyped_objects.items()
        if _is_class(kind)
    ]
    for listed in list_kinds(cluster, [INGRESS_CLASS]).values():
        documents += () if isinstance(listed, Unknown) else listed
    documents += (
        write.after.document
        for write in change.result.writes
        if _is_class(write.name.kind) and not isinstance(write, Refused)
    )
    return {text_at(each, "metadata.name"): each for each in documents if each}


def _is_class(kind: str) -> bool:
    return kind in (INGRESS_CLASS.kind, f"{INGRESS_CLASS.kind}.{INGRESS_CLASS.group}")
