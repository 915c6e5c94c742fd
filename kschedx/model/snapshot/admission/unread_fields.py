"""What simulations need to know of a workload's fields that kschedx's types lack."""

from collections.abc import Iterator
from functools import cache
from typing import Any, Final, TypeVar

from kschedx.base.record import replace
from kschedx.base.words import join_few_names, printable
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.release import Release
from kschedx.model.api.schema import read_generated_table
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.snapshot.admission.pod_security import (
    TRAITS,
    SecurityLevel,
    stated_traits,
    template_in,
    traits_in,
    traits_of,
    with_traits,
)
from kschedx.model.snapshot.admission.requirements import (
    REQUIRES,
    RequiredObject,
    items_at,
    requirements_in,
    requirements_of,
)
from kschedx.model.snapshot.admission.start_settings import (
    START,
    start_settings_in,
    start_settings_of,
)
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import WITH_ORIGINAL
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation, with_annotation

T = TypeVar("T", bound=Object)
W = TypeVar("W", bound=PodOwner)
IS_DRAFT: Final = "kschedx.io/draft"
"""The annotation of a template whose image and references a pipeline may still fill in."""
ACCOUNT: Final = "kschedx.io/service-account"
"""The annotation with the ServiceAccount that the template of a manifest names."""
REAL_POD: Final = "kschedx.io/real-pod"
"""The annotation of a template for which a dry run has returned a pod."""
OF_WRITTEN_TEMPLATES: Final = (START, REQUIRES, ACCOUNT, IS_DRAFT, REAL_POD)
_UNKNOWN: Final = "kschedx.io/unknown-fields"
"""The annotation that names the unknown fields of a manifest. It is not saved."""
_UNKNOWN_VALUES: Final = "kschedx.io/unknown-values"
"""The annotation with a hash of those fields, so that a change of their values shows."""


def account_in(item: Object, whole: Any) -> str | None:
    """Return the ServiceAccount of a whole object's pods; None without a template."""
    spec = value_at(template_in(item, whole), "spec")
    name = value_at(spec, "serviceAccountName") or value_at(spec, "serviceAccount")
    return None if spec is None else str(name or "default")


def volumes_in(item: Object, part: Any) -> list[str]:
    """Return the names of the volumes in an object, which a snapshot has without their mounts."""
    return [str(each.get("name")) for each in items_at(template_in(item, part), "spec.volumes")]


def with_unread_fields(item: T, whole: Any, mounted: list[str] | None = None) -> T:
    """Return the object with annotations for its security settings and what its pods need.

    If `whole` is only a part, `mounted` has the volumes whose mounts it may lack.
    """
    item = with_traits(item, traits_in(item, whole))
    if (account := account_in(item, whole)) is not None:
        item = with_annotation(item, ACCOUNT, account)
    if (required := requirements_in(item, whole, mounted or ())) is not None:
        item = with_annotation(item, REQUIRES, required)
    if (settings := start_settings_in(item, whole, mounted)) is not None:
        item = with_annotation(item, START, settings)
    return item


def with_unread_fields_of(item: T, source: Object, cluster: Snapshot) -> T:
    """Return the object with those annotations for the template of `source`, which it shares."""
    item = with_traits(item, traits_of(source, cluster))
    known = {
        ACCOUNT: account_of(source, cluster),
        REQUIRES: requirements_of(source, cluster),
        START: start_settings_of(source, cluster),
    }
    for key, value in known.items():
        if value is not None:
            item = with_annotation(item, key, value)
    return item


def with_start_in_template(item: W, cluster: Snapshot, *, is_draft: bool) -> W:
    """Copy what its pods need to start into a new template, so that each revision has its own."""
    if isinstance(item, Workload) and (len(item.templates) != 1 or item.members or item.named_pods):
        return item
    settings = start_settings_of(item, cluster)
    required = requirements_of(item, cluster)
    stated = {START: settings, REQUIRES: required, ACCOUNT: account_of(item, cluster)}
    holder = Object(metadata=item.template.metadata)
    for key, value in (stated | {IS_DRAFT: "true" if is_draft else None}).items():
        holder = holder if value is None else with_annotation(holder, key, value)
    return item.with_template(replace(item.template, metadata=holder.metadata))


def as_written(template: PodTemplate) -> PodTemplate:
    """Return a template without what `with_start_in_template` has added."""
    stated = template.metadata.annotations
    kept = {key: value for key, value in stated.items() if key not in OF_WRITTEN_TEMPLATES}
    return replace(template, metadata=replace(template.metadata, annotations=kept))


def added_to_saved(old: Object, new: Object, cluster: Snapshot) -> str:
    """Return what a manifest's template has, and the annotations of a saved one lack."""
    was = requirements_of(old, cluster)
    now = requirements_of(new, cluster)
    if was is not None and not {each for each in now or () if not each.may_be_replaced} <= set(was):
        return "references"
    old_traits = traits_of(old, cluster)
    new_traits = traits_of(new, cluster)
    if old_traits is not None and new_traits is not None:
        # Only the codes are compared, since a webhook may have added a container before these.
        old_codes = {code for code, _ in old_traits}
        if any(code not in old_codes for code, _ in stated_traits(new_traits)):
            return "security settings"
    old_account = account_of(old, cluster)
    new_account = account_of(new, cluster)
    if old_account is not None and new_account not in (None, "default", old_account):
        return "serviceAccountName"
    before = start_settings_of(old, cluster)
    after = start_settings_of(new, cluster)
    return "start settings" if before and after and not after.stated <= before.stated else ""


def with_edited_references(item: T, before: Any, after: Any) -> T:
    """Follow an edit of the fields that a snapshot has only as annotations."""
    if (account := account_in(item, after)) and account != account_in(item, before):
        item = with_annotation(item, ACCOUNT, account)
    item = _with_edited_traits(item, before, after)
    known = volumes_in(item, before)
    was, stated = (requirements_in(item, each, known) or () for each in (before, after))
    if stated != was:
        saved = decode_annotation(item, REQUIRES, tuple[RequiredObject, ...]) or ()
        others = (replace(each, may_be_replaced=True) for each in saved if each not in stated)
        item = with_annotation(item, REQUIRES, (*stated, *others))
    earlier, settings = (start_settings_in(item, each, known) for each in (before, after))
    if settings and settings != earlier:
        item = with_annotation(item, START, settings)
    return item


def _with_edited_traits(item: T, before: Any, after: Any) -> T:
    """Give a saved object the traits that an edit adds, and take away those that it removes."""
    was = traits_in(item, before)
    now = traits_in(item, after)
    if TRAITS not in item.metadata.annotations or was is None or now is None or was == now:
        return item
    saved = traits_of(item, Snapshot()) or frozenset()
    return with_traits(item, (saved - (was - now)) | stated_traits(now - was))


def with_saved_fields(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Give the workloads in `saved` those annotations, as `source` has or implies them."""
    annotated: list[Object] = []
    for kind in WITH_ORIGINAL:
        for key, item in source.all(kind).items():
            # Revisions are many. Their own settings matter only where a level is enforced.
            if isinstance(item, Revision) and item.metadata.controller:
                if SecurityLevel.of(item.namespace, source, Release()):
                    annotated.append(with_traits(saved.all(kind)[key], traits_of(item, source)))
                continue
            stored = with_traits(saved.all(kind)[key], traits_of(item, source))
            if (required := requirements_of(item, source)) is not None:
                stored = with_annotation(stored, REQUIRES, required)
            if account := account_of(item, source):
                stored = with_annotation(stored, ACCOUNT, account)
            if (settings := start_settings_of(item, source)) is not None:
                stored = with_annotation(stored, START, settings.saved)
            annotated.append(stored)
    for key, item in source.all(ServiceAccount).items():
        if required := requirements_of(item, source):
            annotated.append(with_annotation(saved.all(ServiceAccount)[key], REQUIRES, required))
    return saved.with_objects(annotated)


def account_of(item: Object, snapshot: Snapshot) -> str | None:
    """Return the ServiceAccount of the pods that an object creates; None if it is not known."""
    return item.metadata.annotations.get(ACCOUNT) or account_in(item, snapshot.original(item))


@cache
def _fields_of_crds() -> dict[str, dict[str, str]]:
    rows = read_generated_table(__name__, "crd_fields.tsv")
    return {name: dict(each.partition(":")[::2] for each in text.split()) for name, text in rows}


def _unknown_fields(type_name: str, path: str, value: Any) -> Iterator[tuple[str, Any]]:
    known = _fields_of_crds().get(type_name, {})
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
    paths = join_few_names(sorted({path for path, _ in found}))
    item = with_annotation(item, _UNKNOWN_VALUES, str(hash(repr(found))))
    return with_annotation(item, _UNKNOWN, paths)


def unknown_fields_of(item: Object | None) -> str:
    """Return the paths that `with_unknown_fields` has found, for the user, or else ""."""
    return printable(item.metadata.annotations.get(_UNKNOWN, "")) if item else ""
