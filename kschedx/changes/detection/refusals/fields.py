"""Lists the fields of manifests that the API server rejects, sorted by the kind of reason.

An `ApplyPlan` has already sent every manifest to a model of the API server, and has recorded the
problems of each write. The functions here select from those: a changed immutable field, a value of
the wrong format, an apiVersion that is not served, or a conflict in a server-side apply.
"""

from collections.abc import Iterator

from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import KINDS_WITH_PODS, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ApplyConflict
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_NAME


def refused_fields(
    plan: ApplyPlan, *, certain: bool = True
) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield each field whose new value does not agree with its object, with that object's name.

    An example is a change of an immutable field. If `certain` is False, yield the fields that the
    API server may or may not reject instead.
    """
    if certain:
        for target in plan.targets:  # the workloads and bare pods of the manifests
            yield from ((target.shown_name, invalid) for invalid in target.refused_fields)
        for resource in plan.resource_changes:  # the custom resources of operators
            if resource.refused_field:
                yield resource.shown_name, resource.refused_field
    for name, invalid in problems_with_fault(plan, ValidationFault.COMBINATION):
        # Kinds with pods are judged as targets. A hook's earlier object is normally deleted first.
        is_hook = plan.manifests.hook_rules.trigger_events(
            plan.manifests.documents[name.as_tuple].metadata_object
        )
        has_pods = name.kind in BY_NAME and BY_NAME[name.kind].type_if_loaded in KINDS_WITH_PODS
        if invalid.is_certain == certain and not (is_hook or has_pods):
            yield name, invalid


def problems_with_fault(
    plan: ApplyPlan, fault: ValidationFault
) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the problems of all writes with this kind of fault, each with its object's name."""
    for name, write in plan.sync.writes.items():
        yield from (
            (name, problem) for problem in write.validation.problems if problem.fault is fault
        )


def invalid_fields(plan: ApplyPlan) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the fields that are refused whatever the cluster has, such as for their format."""
    for fault in (ValidationFault.VALUE, ValidationFault.UNKNOWN_FIELD):
        yield from problems_with_fault(plan, fault)


def unserved_manifests(plan: ApplyPlan) -> Iterator[tuple[ObjectName, InvalidField]]:
    """Yield the manifests whose kind or apiVersion the API server does not serve."""
    for name, problem in problems_with_fault(plan, ValidationFault.NOT_SERVED):
        # Without a correction, the kind resembles no known one. The file may be for another tool.
        if problem.remedy:
            yield name, problem


def apply_conflict_origin(target: Target) -> RiskOrigin:
    """Return the report that a server-side apply of the workload fails with a conflict.

    That happens if the manifest changes a field that another field manager has set.
    """
    fields = [f"spec.{field}" for field in target.overwritten_fields]
    names = join_names(fields)
    scaling = target.scaling
    label = f"somebody else has set {names} since, such as an autoscaler or kubectl"
    if scaling and target.overwritten_fields == ("replicas",):
        label = f"{scaling.limits.autoscaler_text} has set {names} since"
    return RiskOrigin(
        target.shown_name,
        f"{target.conflicting_command} would fail with a conflict in {target.shown_name}",
        label,
        facts=ApplyConflict(target),
        suspect_fields=suspects.fields_at(*fields),
        grounds=Grounds.only(*fields, scaling.limits.autoscaler_text if scaling else None),
    )
