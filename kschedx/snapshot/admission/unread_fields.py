"""What admission needs to know of a template's fields that kschedx's types lack."""

from typing import Any, Final, TypeVar

from kschedx.api.meta import Object
from kschedx.snapshot.admission.pod_security import template_in, traits_in, with_traits
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.snapshot import with_annotation

T = TypeVar("T", bound=Object)
ACCOUNT: Final = "kschedx.io/service-account"
"""The annotation with the ServiceAccount that the template of a manifest names."""


def account_in(item: Object, whole: Any) -> str | None:
    """Return the ServiceAccount of the pods of an object with all its fields; None without a template."""
    spec = value_at(template_in(item, whole), "spec")
    name = value_at(spec, "serviceAccountName") or value_at(spec, "serviceAccount")
    return None if spec is None else str(name or "default")


def with_unread_fields(item: T, whole: Any) -> T:
    """Return the object with annotations for the security settings and the ServiceAccount."""
    item, account = with_traits(item, traits_in(item, whole)), account_in(item, whole)
    return item if account is None else with_annotation(item, ACCOUNT, account)
