"""The fields and objects of which it is not known whether a change of manifests removes them."""

from collections.abc import Sequence

from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange, plan_apply
from kschedx.changes.deploy.target import Target
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import ARGO_CD


class UnknownRemovals(Record):
    """A change for which it is unknown whether fields or objects are removed from the cluster."""

    removing: ApplyPlan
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
    pairs = zip(keeping.targets, removing.targets, strict=False)
    changed = [str(one.shown) for one, other in pairs if _differ_in_fields(one, other)]
    uncertain = [ObjectName.of(item) for item in removing.pruned if item not in keeping.pruned]
    known_unread = {write.name for write in keeping.pruned_unread}
    uncertain += (write.name for write in removing.pruned_unread if write.name not in known_unread)
    rows = []
    if changed and not uncertain and keeping.before.assumed_nodes:  # the base shows all else
        doubt = (
            "Helm 4 installs server-side, and Helm 3 does not: add --server-side or --client-side"
        )
        conditions = "with a server-side apply", "with a client-side apply"
        return UnknownRemovals(removing, [Row(Label.UNSURE, doubt)], conditions)
    if changed:
        proof = "a new snapshot or the live cluster" if change.base else "--base"
        if change.base and change.server_side is None:
            proof = "--server-side, --client-side or a new snapshot"
        doubt = f"which fields of {join_names(changed)} were applied last, and how"
        rows.append(Row(Label.UNSURE, f"{doubt}: use {proof}"))
    pruned = list[str]()
    by_option = dict[str, list[str]]()
    for name in uncertain:
        if option := keeping.application_option(name, *ARGO_CD.keep):
            by_option.setdefault(option.word, []).append(str(name))
        else:
            pruned.append(str(name))
    for word, names in by_option.items():
        doubt = (
            f"whether Argo CD deletes {join_names(names)}: it reads {word} on an Application only "
            "since 3.4, and only once that has reached the cluster. An annotation on the object "
            "does not need 3.4"
        )
        rows.append(Row(Label.UNSURE, doubt))
    if pruned:
        doubt = (
            f"whether {keeping.release.deploy_tool.name} deletes {join_names(pruned)}, "
            "which the manifests no longer have"
        )
        options = f"{'' if change.base else '--base, '}--prune or --no-prune"
        rows.append(Row(Label.UNSURE, f"{doubt}: use {options}"))
    return UnknownRemovals(removing, rows) if rows else None


def _knows_removals(plan: ApplyPlan, change: ManifestChange) -> bool:
    """Return whether an assumed cluster leaves no doubt, so that no second plan is needed."""
    last = change.base.documents.keys() if change.base else set()
    stored = (target.before for target in plan.targets if target.before)
    by_helm = any(plan.tool_of(each).keeps_releases for each in stored)
    return (
        bool(plan.before.assumed_nodes)
        and last <= change.manifests.documents.keys()
        and not by_helm
    )


def _differ_in_fields(one: Target, other: Target) -> bool:
    """Return whether two results of an apply differ, and not because an autoscaler is deleted."""
    if one.scaling and other.scaling and one.scaling.applied == other.scaling.applied:
        return one != other and one.scaling.why_off == other.scaling.why_off
    return one != other
