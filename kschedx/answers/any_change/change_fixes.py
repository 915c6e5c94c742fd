"""Searches for fixes after a simulated change, such as a drain, has shown a risk.

For example, if `kschedx drain` finds that a PodDisruptionBudget blocks an eviction, a fix may be
one more replica. The search itself is in `kschedx.advice`.
"""

from kschedx.advice.pipeline import FixSearch, advise
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.repairs import repairs_of
lazy from kschedx.advice.remedies.corrections.corrected import CorrectionResult
lazy from kschedx.advice.remedies.corrections.repairs import untested_repairs
lazy from kschedx.advice.searches.corrected import SearchWithCorrections
lazy from kschedx.advice.searches.risk import ChangeSearch


def search_change_fixes(result: ChangeResult, *, wants_all: bool) -> ChangeFixes:
    """Return the fixes for the risks of a change; none if the change has no risk.

    `wants_all` says whether to search also for the fixes that only --details shows.
    """
    if not result.assessment.risks:
        return ChangeFixes()
    search: FixSearch = ChangeSearch.of_change(result, wants_all=wants_all)
    leading = result.assessment.leading_risk
    if repairs_of(leading):
        # Only `try` and `check` can assess the change again with other values in its manifests.
        corrected = CorrectionResult(mistake_fixes=untested_repairs(leading, result))
        search = SearchWithCorrections(search, corrected)
    return ChangeFixes.of(advise(search))
