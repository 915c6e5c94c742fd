"""The fields of manifests that the API server rejects."""

from collections.abc import Iterator

from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import WITH_PODS, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ApplyConflict
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import BY_NAME


def refused_fields(
    plan: ApplyPlan, *, certain: bool = True
) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield each field whose new value the API server rejects, with the name of its object.

    Without `certain`, yield those that it may or may not reject instead.
    """
    if certain:
        yield from ((t.shown, invalid) for t in plan.targets for invalid in t.refused)
        yield from ((each.shown, each.refused) for each in plan.resources if each.refused)
    for name, invalid in problems_in(plan, ValidationFault.COMBINATION):
        is_hook = plan.manifests.hook_rules.events(plan.manifests.documents[name.parts].item)
        has_pods = name.kind in BY_NAME and BY_NAME[name.kind].type_if_loaded in WITH_PODS
        if invalid.is_certain == certain and not (is_hook or has_pods):
            yield name, invalid


def problems_in(
    plan: ApplyPlan, fault: ValidationFault
) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the problems of one kind, each with the name of its object."""
    for name, write in plan.sync.writes.items():
        yield from ((name, each) for each in write.problems if each.fault is fault)


def invalid_fields(plan: ApplyPlan) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the fields that are refused whatever the cluster has, such as for their format."""
    for fault in (ValidationFault.VALUE, ValidationFault.UNKNOWN_FIELD):
        yield from problems_in(plan, fault)


def unserved(plan: ApplyPlan) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the manifests that are not served, unless they may be the files of another tool."""
    return (pair for pair in problems_in(plan, ValidationFault.NOT_SERVED) if pair[1].remedy)


def conflict_of(target: Target) -> RiskOrigin:
    """Return why a server-side apply of a workload fails."""
    fields = [f"spec.{field}" for field in target.overwrites]
    names = join_names(fields)
    scaling = target.scaling
    label = f"somebody else has set {names} since, such as an autoscaler or kubectl"
    if scaling and target.overwrites == ("replicas",):
        label = f"{scaling.limits.scaler} has set {names} since"
    return RiskOrigin(
        target.shown,
        f"{target.conflicts} would fail with a conflict in {target.shown}",
        label,
        facts=ApplyConflict(target),
        suspects=suspects.at(*fields),
    )
