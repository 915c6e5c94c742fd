"""Finds the fields and objects that a change of manifests may or may not remove from the cluster.

Whether something that the new manifests lack is removed depends on what was applied last, and on
the deploy tool, which the input does not always show. kschedx then plans the change twice: once
with all such things kept, and once with all removed. The differences become rows of the answer,
which tell the user which option settles the question. The "base" is the set of manifests that was
applied last, given with --base.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.target import Target
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import ARGO_CD
from kschedx.model.snapshot.admission.field_owners import applying_tool
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.rows.row import Label, Row


class UnknownRemovals(Record):
    """A change for which it is unknown whether fields or objects are removed from the cluster."""

    plan_if_removed: ApplyPlan
    """The planned writes and deletions, assuming that every uncertain removal happens."""
    rows: Sequence[Row]
    """The rows that say what is unknown, and how the user can provide it."""
    conditions: tuple[str, str] = (
        "if the cluster keeps what the manifests leave out",
        "if the cluster drops what the manifests leave out",
    )
    """The clauses that name the case without the removals, and the case with them."""


def find_unknown_removals(keeping: ApplyPlan, change: ManifestChange) -> UnknownRemovals | None:
    """Find the fields and objects that the change may or may not remove from the cluster.

    `keeping` is the plan that assumes they all stay. Return None if no removal is uncertain.
    """
    if _knows_removals(keeping, change):
        return None
    removing = plan_apply(change, keeping.before, keeping.sync.release, assume_removal=True)
    target_pairs = zip(keeping.targets, removing.targets, strict=False)
    may_lose_fields = [
        str(if_kept.shown_name)
        for if_kept, if_removed in target_pairs
        if _differ_in_fields(if_kept, if_removed)
    ]
    may_be_deleted = [ObjectName.of(item) for item in removing.pruned if item not in keeping.pruned]
    surely_deleted = {write.name for write in keeping.unread_deletions}
    may_be_deleted += (
        write.name for write in removing.unread_deletions if write.name not in surely_deleted
    )

    # In the cluster that `check --no-cluster` invents, the base shows all but Helm's apply method.
    if may_lose_fields and not may_be_deleted and keeping.before.is_invented:
        doubt = (
            "Helm 4 installs server-side, and Helm 3 does not: add --server-side or --client-side"
        )
        conditions = "with a server-side apply", "with a client-side apply"
        return UnknownRemovals(removing, [Row(Label.UNSURE, doubt)], conditions)
    rows = []
    if may_lose_fields:
        rows.append(_row_on_fields(may_lose_fields, change))
    rows.extend(_rows_on_deletions(may_be_deleted, keeping, change))
    if rows and not may_lose_fields:
        conditions = "if your tool does not prune", "if your tool prunes"
        return UnknownRemovals(removing, rows, conditions)
    return UnknownRemovals(removing, rows) if rows else None


def notes_on_removed_workloads(keeping: ApplyPlan, change: ManifestChange) -> Iterator[str]:
    """Yield a note on the workloads that only the base has, if the tool may or may not delete them.

    `keeping` is the plan that assumes they all stay.
    """
    if change.base is None or change.prune is not None:
        return
    workloads = (item for item in change.base.items if isinstance(item, APPLIED_WORKLOADS))
    left_out = {
        name
        for name in map(ObjectName.of, workloads)
        if name.as_tuple not in change.manifests.documents
    }
    left_out.difference_update(map(ObjectName.of, keeping.pruned))
    if not left_out:
        return
    removing = plan_apply(change, keeping.before, keeping.sync.release, assume_removal=True)
    if names := sorted(left_out.intersection(map(ObjectName.of, removing.pruned))):
        yield f"the change deletes {join_names(list(map(str, names)))} if your tool prunes"


def _row_on_fields(workloads: Sequence[str], change: ManifestChange) -> Row:
    """Return the row for the workloads that may lose fields, with the input that would tell."""
    if not change.base:
        needed_input = "--base"
    elif change.server_side is None:
        needed_input = "--server-side, --client-side or a new snapshot"
    else:
        needed_input = "a new snapshot or the live cluster"
    return Row(
        Label.UNSURE,
        f"which fields of {join_names(workloads)} were applied last, and how: use {needed_input}",
    )


def _rows_on_deletions(
    names: Sequence[ObjectName], keeping: ApplyPlan, change: ManifestChange
) -> Iterator[Row]:
    """Yield the rows for the objects that the tool may or may not delete."""
    # An option such as Prune=false on an Argo CD Application may protect an object.
    protected_by_option: dict[str, list[str]] = {}
    unprotected: list[str] = []
    for name in names:
        if option := keeping.application_option(name, *ARGO_CD.keep_options):
            protected_by_option.setdefault(option.enabling_value, []).append(str(name))
        else:
            unprotected.append(str(name))
    for word, protected in protected_by_option.items():
        yield Row(
            Label.UNSURE,
            f"whether Argo CD deletes {join_names(protected)}: it reads {word} on an Application "
            "only since 3.4, and only once that has reached the cluster. An annotation on the "
            "object does not need 3.4",
        )
    if unprotected:
        options = "--prune or --no-prune" if change.base else "--base, --prune or --no-prune"
        tool = applying_tool(keeping.release_owners)
        yield Row(
            Label.UNSURE,
            f"whether {tool.name} deletes {join_names(unprotected)}, "
            f"which the manifests no longer have: use {options}",
        )


def _knows_removals(plan: ApplyPlan, change: ManifestChange) -> bool:
    """Return whether no removal can be uncertain, so that the second plan is not needed.

    That is so in the cluster that `check --no-cluster` invents, if the change drops no object of
    the base, and if the tool is not Helm, whose apply method depends on its version.
    """
    base_keys = change.base.documents.keys() if change.base else set()
    stored = (target.stored for target in plan.targets if target.stored)
    is_deployed_by_helm = any(plan.tool_of(item).remembers_releases for item in stored)
    return (
        plan.before.is_invented
        and base_keys <= change.manifests.documents.keys()
        and not is_deployed_by_helm
    )


def _differ_in_fields(if_kept: Target, if_removed: Target) -> bool:
    """Return whether a workload differs between the plans, other than by losing its autoscaler."""
    # `scaling` is set for an autoscaled workload. Its `why_autoscaler_is_off` says why the
    # autoscaler does nothing after the apply, such as that it is deleted.
    if if_kept.scaling and if_removed.scaling:
        has_same_replicas = (
            if_kept.scaling.replicas_after_apply == if_removed.scaling.replicas_after_apply
        )
        if (
            has_same_replicas
            and if_kept.scaling.why_autoscaler_is_off != if_removed.scaling.why_autoscaler_is_off
        ):
            return False
    return if_kept != if_removed
