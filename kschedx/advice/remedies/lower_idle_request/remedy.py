"""The remedy that lowers an oversized request, if metrics show that much of it is unused.

For example, a pod lacks 1Gi of memory, and a neighbour requests 4Gi but uses 500Mi. The lowered
request, a "cut", may be the Pending pod's own or a neighbour's. This remedy runs after the others,
so that it can replace a cut that they have proposed without knowing the use.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.remedies.node_search.remedy import can_search_edits
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.model.api.metrics import PodMetrics
lazy from kschedx.advice.remedies.lower_idle_request.search import UnusedRoom


def _revise(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the cuts that metrics support, and withdraw the guessed cuts that they replace."""
    evidence = search.problem.evidence
    if evidence is None or search.outcome_simulator is None or search.problem.ends_by_waiting:
        return
    if not (evidence.shortage and evidence.snapshot.all(PodMetrics) and can_search_edits(search)):
        return

    # A fix's `codes` are the kinds of its edits. Without a proviso, such as "if that is enough", a
    # complete fix is no guess, and needs no replacement.
    certain_codes = {
        fix.codes for fix in search.fixes if fix.solves_problem and not fix.edits[0].proviso
    }
    cuts = UnusedRoom(search, evidence, evidence.shortage, search.outcome_simulator)
    for cut in cuts.candidates():
        if cut.codes in certain_codes:
            continue
        if cut.is_simulated:  # it was simulated, and is not merely advice to measure the use
            guesses = [fix for fix in search.fixes if fix.codes == cut.codes]
            for guess in guesses:
                search.withdraw(guess)
        yield cut


REMEDY: Final[Remedy] = Remedy(revise=_revise)
