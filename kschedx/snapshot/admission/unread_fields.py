"""What `check` needs to know of a manifest's fields that kschedx's types lack."""

from collections.abc import Iterator
from functools import cache
from typing import Any, Final, TypeVar

from kschedx.api.meta import Object
from kschedx.base.words import few_names, printable
from kschedx.snapshot.admission.pod_security import template_in, traits_in, with_traits
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.snapshot import with_annotation

T = TypeVar("T", bound=Object)
ACCOUNT: Final = "kschedx.io/service-account"
"""The annotation with the ServiceAccount that the template of a manifest names."""
_UNKNOWN: Final = "kschedx.io/unknown-fields"
"""The annotation that names the unknown fields of a manifest. It is not saved."""
_UNKNOWN_VALUES: Final = "kschedx.io/unknown-values"
"""The annotation with a hash of those fields, so that a change of their values shows."""


def account_in(item: Object, whole: Any) -> str | None:
    """Return the ServiceAccount of a whole object's pods; None without a template."""
    spec = value_at(template_in(item, whole), "spec")
    name = value_at(spec, "serviceAccountName") or value_at(spec, "serviceAccount")
    return None if spec is None else str(name or "default")


def with_unread_fields(item: T, whole: Any) -> T:
    """Return the object with annotations for the security settings and the ServiceAccount."""
    item, account = with_traits(item, traits_in(item, whole)), account_in(item, whole)
    return item if account is None else with_annotation(item, ACCOUNT, account)


@cache
def _crd_fields() -> dict[str, dict[str, str]]:
    """Return the fields of each type in the operators' CRDs, each with its own type or "".

    The type of a resource has the name of its kind.
    """
    from importlib import resources

    text = (resources.files(__package__) / "crd_fields.tsv").read_text()
    rows = (line.split() for line in text.splitlines())
    return {name: dict(field.partition(":")[::2] for field in fields) for name, *fields in rows}


def _unknown_fields(type_name: str, path: str, value: Any) -> Iterator[tuple[str, Any]]:
    known = _crd_fields().get(type_name, {})
    for entry in value if isinstance(value, list) else (value,):
        for name, part in entry.items() if known and isinstance(entry, dict) else ():
            if name in known:
                yield from _unknown_fields(known[name], f"{path}{name}.", part)
            elif part is not None:
                yield f"{path}{name}", part


def with_unknown_fields(item: T, whole: Any) -> T:
    """Return an operator's resource with an annotation for the fields that no known CRD defines."""
    found = sorted(_unknown_fields(item.kind_name, "", whole), key=repr)
    if not found:
        return item
    paths = few_names(sorted({path for path, _ in found}))
    item = with_annotation(item, _UNKNOWN_VALUES, str(hash(repr(found))))
    return with_annotation(item, _UNKNOWN, paths)


def unknown_fields_of(item: Object | None) -> str:
    """Return the paths that `with_unknown_fields` has found, for the user, or else ""."""
    return printable(item.metadata.annotations.get(_UNKNOWN, "")) if item else ""
