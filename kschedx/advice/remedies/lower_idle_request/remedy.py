"""Lower an oversized request, the pod's own or a neighbour's, if metrics show that it is unused."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.remedies.node_search.remedy import is_searched
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.model.api.metrics import PodMetrics


def _revise(incident: Incident) -> Iterator[Proposal]:
    """Yield the cuts for which use shows the room, in place of one that only guesses."""
    evidence = incident.evidence
    if evidence is None or incident.outcomes is None or incident.waiting_is_enough:
        return
    if not (evidence.shortage and evidence.snapshot.all(PodMetrics) and is_searched(incident)):
        return

    from kschedx.advice.remedies.lower_idle_request.search import UnusedRoom  # few have metrics

    certain = {fix.codes for fix in incident.fixes if fix.complete and not fix.edits[0].proviso}
    for cut in UnusedRoom(incident, evidence, evidence.shortage, incident.outcomes).candidates():
        if cut.codes in certain:
            continue
        if cut.replayed:
            for guess in [fix for fix in incident.fixes if fix.codes == cut.codes]:
                incident.withdraw(guess)
        yield cut


REMEDY: Final = Remedy(revise=_revise)
