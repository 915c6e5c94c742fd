"""Finds the objects that go with a deleted CustomResourceDefinition."""

from collections.abc import Iterator

from kschedx.base.nested_values import text_at
from kschedx.base.words import join_few_names, kind_spellings, noun_and_names
from kschedx.changes.detection.net_changes import NetChange
from kschedx.changes.detection.users.needs import Need
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS
from kschedx.model.snapshot.served_api import ServedKind
from kschedx.model.snapshot.snapshot import Snapshot


def defined_kind(definition: NetChange, cluster: Snapshot) -> ServedKind:
    """Return the kind of a definition. Its name is empty if only its plural is known."""
    plural, _, group = definition.name.name.partition(".")
    served = (
        kind for kind in cluster.api.custom_kinds() if (kind.plural, kind.group) == (plural, group)
    )
    name = text_at(definition.before.document, "spec.names.kind")
    return next(served, ServedKind(f"{group}/v1", name, plural, is_namespaced=True))


def lost_objects(definition: NetChange, objects: ObjectsAfter) -> Iterator[Need | Doubt]:
    """Yield the loss of the objects that the change does not delete itself, or a doubt."""
    name = definition.name
    kind = defined_kind(definition, objects.cluster)
    lost = sorted(
        {
            each
            for each in (*objects.remaining, *_custom_workloads(objects))
            if each.group == kind.group
            and (each.kind == kind.kind or kind.plural in kind_spellings(each.kind))
        }
    )
    if lost:
        namespaces = sorted({each.namespace for each in lost} - {""})
        place = f" in {noun_and_names('namespace', namespaces)}" if namespaces else ""
        what = f"{len(lost)} {kind.plural}{place}" if lost[1:] else str(lost[0])
        names = join_few_names([each.shown_name.key for each in lost])
        clause = f"{what} would be deleted with {'their' if lost[1:] else 'its'} definition"
        cause = f"the change deletes {name}" + (f", and so {names}" if lost[1:] else "")
        origin = RiskOrigin(name, clause, cause, about="objects", amount=len(lost))
        yield Need(origin, is_data_loss=True, users=lost)
    elif objects.why_unlisted(kind):
        clause = f"the change deletes all {name.name or 'custom resources'} with their definition"
        origin = RiskOrigin(name, clause, "it is not known whether there are any", about="effect")
        yield Doubt.of(origin, DoubtCode.CUSTOM_RESOURCE, is_about_outcome=False)


def _custom_workloads(objects: ObjectsAfter) -> Iterator[Identity]:
    """Yield the remaining workloads of custom kinds, which `objects` leaves out."""
    for kind in (BY_TYPE[each] for each in WORKLOADS):
        for item in objects.cluster.all(kind.type).values() if kind.is_custom else ():
            change = objects.changes.get(ObjectName.of(item))
            if not (change and change.is_deleted):
                yield Identity(kind.groups[0], kind.kind, item.namespace, item.name)
