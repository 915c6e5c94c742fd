"""Asks a live cluster for Ingresses, NetworkPolicies and the like, if a change can break a link.

Most changes touch no link, and send no request for these kinds. The objects that are read can show
that further kinds are needed, as when a written policy turns out to differ from the stored one. So
the caller works the change out again, until nothing more is read.
"""

from collections.abc import Sequence

from kschedx.answers.question.failed_reads import require_reads_of_kinds
from kschedx.answers.question.needed_configs import with_addresses_in
from kschedx.answers.question.setup import Setup
from kschedx.changes.deploy.manifests.plan import ApplyPlan, ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.manifests.removals import UnknownRemovals, find_unknown_removals
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.links.relevance import may_touch_links
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.model.snapshot.kinds import LISTED_LINK_ENDS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.wanted_kind import WantedKind
lazy from kschedx.changes.detection.links.needs import (
    config_maps_to_read,
    kinds_that_may_hide_a_risk,
    kinds_to_list,
)
lazy from kschedx.changes.detection.links.resolver import NeededKind


def with_link_ends_for(
    results: Sequence[ChangeResult], snapshot: Snapshot, setup: Setup
) -> Snapshot:
    """Return the snapshot with the kinds that the changes need; the same object if it has them.

    Raises KschedxError if the server has failed to list a kind that could show a risk.
    """
    if setup.read_link_ends is None or not any(map(may_touch_links, results)):
        return snapshot
    needs = [need for result in results for need in kinds_to_list(result)]
    config_maps = {name for result in results for name in config_maps_to_read(result)}
    with_addresses = with_addresses_in(config_maps, snapshot, setup)
    if wanted := _by_kind(needs):
        return setup.read_link_ends(with_addresses, wanted)
    if with_addresses is not snapshot:
        return with_addresses
    if snapshot.coverage.failures:
        unread = (need for result in results for need in kinds_that_may_hide_a_risk(result))
        require_reads_of_kinds(snapshot, {need.kind.kind_name for need in unread})
    return snapshot


def plan_with_link_ends(
    change: ManifestChange, snapshot: Snapshot, setup: Setup
) -> tuple[ApplyPlan, UnknownRemovals | None]:
    """Return the plan of an apply and what it may remove, in a cluster with the needed kinds.

    The writes of manifests are known without a simulation, so only the plan is made again.
    """
    while True:
        plan = plan_apply(change, snapshot, setup.server_release)
        removals = find_unknown_removals(plan, change)
        if setup.read_link_ends is None:
            return plan, removals
        plans = (plan, removals.plan_if_removed) if removals else (plan,)
        options = (AssessmentOptions(before=snapshot, writes=each.writes) for each in plans)
        results = [ChangeResult(each, find_issues, runs=(), effects=()) for each in options]
        with_link_ends = with_link_ends_for(results, snapshot, setup)
        if with_link_ends is snapshot:
            return plan, removals
        snapshot = with_link_ends


def _by_kind(needs: Sequence[NeededKind]) -> list[WantedKind]:
    """Join the needs of each kind."""
    wanted = []
    for kind in LISTED_LINK_ENDS:
        if of_kind := [need for need in needs if need.kind is kind.type]:
            namespaces = {need.namespace or need.subject.namespace for need in of_kind}
            is_everywhere = any(need.namespace is None for need in of_kind)
            wanted.append(WantedKind(kind, namespaces, is_everywhere))
    return wanted
