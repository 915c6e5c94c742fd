"""Finds the fixes for one finding about a manifest, in terms of what its author can edit.

An origin (`RiskOrigin`) is an object that the user applies, together with the facts about the
trouble that it causes, such as a Deployment whose pods would get no node. `fixes_for_origin` picks
the right kind of search for those facts. Its fixes show diffs of the manifest instead of patch
commands.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import FixSearch, KnownFixes, advise
from kschedx.advice.remedies.corrections.refused_fields import (
    fix_for_refused_field,
    with_keep_old_value,
)
from kschedx.advice.searches.check_input import AssumedClusterSearch
from kschedx.advice.searches.corrected import SearchWithCorrections
from kschedx.advice.searches.origin_cache import OriginCache
from kschedx.advice.searches.other_refusals import with_note_on_other_refusals
from kschedx.advice.searches.wrappers import WrappedContext, WrappedSearch
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.changes.detection.facts import BudgetNeverAllows, MistypedValue, RefusedChange
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.repairs import Repairable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of
lazy from kschedx.advice.remedies.corrections.corrected import CorrectionResult
lazy from kschedx.advice.remedies.manifest_steps import (
    MANUAL_FIXES_BY_FACTS,
    manual_fixes_for_origin,
)
lazy from kschedx.advice.searches.findings import SEARCH_BUILDERS
lazy from kschedx.advice.searches.reapplied import tested_by_reapplying
lazy from kschedx.changes.deploy.manifests.simulated import SimulatedApply

_ONE_EVICTION: Final = (("maxUnavailable", 1), ("minAvailable", None))
"""The fields with which a PodDisruptionBudget allows one eviction. None removes a field."""


def fixes_for_origin(
    origin: RiskOrigin,
    cache: OriginCache | None = None,
    corrected: CorrectionResult | None = None,
    *,
    is_cluster_assumed: bool = False,
    lacks_node: bool = False,
) -> Fixes:
    """Return the fixes for the author of the object that `origin` names.

    Without `cache`, there are only fixes that need no simulation. `corrected` has the corrections
    that were found for a mistake in the manifests. `is_cluster_assumed` is true for `check
    --no-cluster`, and `lacks_node` if it is known that one more assumed node would help.
    """
    search = search_for_author(
        origin, cache, corrected, is_cluster_assumed=is_cluster_assumed, lacks_node=lacks_node
    )
    fixes = advise(search).with_diffs_of(cache.manifests if cache else {})
    if cache and (applied := cache.applied):
        items = (_with_present_ready_count(fix, origin.object, applied) for fix in fixes.items)
        items = (with_note_on_other_refusals(fix, origin, applied.plan) for fix in items)
        fixes = replace(fixes, items=tuple(items))
    return fixes


def search_for_author(
    origin: RiskOrigin,
    cache: OriginCache | None = None,
    corrected: CorrectionResult | None = None,
    *,
    is_cluster_assumed: bool = False,
    lacks_node: bool = False,
) -> FixSearch:
    """Return the search that `fixes_for_origin` runs. The parameters are the same."""
    search = _search_for(origin, cache)
    if not isinstance(search, KnownFixes):
        search = _SearchForAuthor(search)
    if is_cluster_assumed:
        return AssumedClusterSearch(search, corrected, lacks_node=lacks_node)
    return SearchWithCorrections(search, corrected)


class _SearchForAuthor(WrappedSearch):
    """A search whose fixes are made in manifests."""

    def propose(self, review: Review) -> Iterator[Fix]:
        for fix in self.inner.propose(review):
            yield replace(fix, context=_InManifests(fix.context))


class _InManifests(WrappedContext):
    """The context of a fix that has diffs instead of patch commands."""

    def deliver(self, fix: Fix) -> Fix:
        return _apply_before_deletion(self.inner.deliver(fix).for_manifests())


def _search_for(origin: RiskOrigin, cache: OriginCache | None) -> FixSearch:
    """Return the search for the origin's type of facts, which may only list known steps."""
    facts = origin.facts
    if isinstance(facts, RefusedChange):
        fix = _fix_for_refused_field(facts, origin.object, cache)
        tested = fix and _tested(fix, origin, cache)
        return KnownFixes(with_keep_old_value(facts.refused_field, tested))
    if isinstance(facts, Repairable):
        return KnownFixes(())  # the search for corrections has tested its repairs
    if facts is None or cache is None or type(facts) in MANUAL_FIXES_BY_FACTS:
        fixes = manual_fixes_for_origin(origin)
        return KnownFixes([_tested(fix, origin, cache) for fix in fixes])
    return SEARCH_BUILDERS[type(facts)](facts, cache) or KnownFixes(())


def _tested(fix: Fix, origin: RiskOrigin, cache: OriginCache | None) -> Fix:
    """Return a known fix as a simulated one, if applying the manifests with it shows its result."""
    if fix.is_simulated or cache is None or cache.applied is None:
        return fix
    return tested_by_reapplying(fix, origin, cache.applied)


def _apply_before_deletion(fix: Fix) -> Fix:
    """If the fix begins by deleting pods, put the step "apply the manifests" before that.

    A pod that is deleted before the apply would come back unchanged.
    """
    first_step = fix.steps[0] if fix.steps else None
    deletes_pods = (
        first_step is not None and first_step.code == RecreatePods.code and first_step.command
    )
    return fix.with_steps((APPLY_MANIFESTS_STEP, *fix.steps)) if deletes_pods else fix


def corrected_values(
    origin: RiskOrigin, cache: OriginCache | None
) -> tuple[tuple[str, str | int | None], ...]:
    """Return the (key, value) pairs to write into the manifest, if a manual fix is that simple.

    Each key is the field at fault, or a field beside it. A value of None removes the field. The
    result is empty if the fix takes more than that, such as a command.
    """
    facts = origin.facts
    if isinstance(facts, MistypedValue):
        return ((facts.key, facts.meant),)
    if isinstance(facts, BudgetNeverAllows):
        is_budget_at_fault = origin.object == ObjectName.of(facts.budget)
        # With a single pod, allowing an eviction means downtime, so that is no simple correction.
        return _ONE_EVICTION if is_budget_at_fault and facts.pod_count > 1 else ()
    if isinstance(facts, RefusedChange) and facts.refused_field.remedy:
        fix = _fix_for_refused_field(facts, origin.object, cache)
        if fix and not (fix.is_simulated or fix.commands):
            return facts.refused_field.remedy.values
    return ()


def _fix_for_refused_field(
    facts: RefusedChange, name: ObjectName, cache: OriginCache | None
) -> Fix | None:
    """Return the fix for a refused field: a simulated workaround, or else a manual step, if any."""
    return fix_for_refused_field(
        facts.refused_field, cache.workarounds.get(name) if cache else None
    )


def _with_present_ready_count(fix: Fix, name: ObjectName, applied: SimulatedApply) -> Fix:
    """Return the fix with no more Ready pods before it than the workload `name` has today.

    A fix is simulated from the point at which the change got stuck, but its reader starts from the
    cluster before the change.
    """
    target = applied.targets_by_name.get(name)
    outcome = fix.outcome
    if outcome is None or target is None or not isinstance(target.stored, Workload):
        return fix
    ready_now = sum(pod.ready for pod in pods_of(applied.before, target.stored))
    if outcome.own_effect.before > ready_now:
        own_effect = replace(outcome.own_effect.dropping_to(ready_now), before=ready_now)
        outcome = replace(outcome, own_effect=own_effect)
    return fix.with_trial(outcome=outcome)
