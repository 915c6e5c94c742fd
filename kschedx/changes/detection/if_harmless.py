"""What a change with a doubt would do, if the unknown does no harm."""

from kschedx.base.record import replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import outlook_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.assessment import IF_HARMLESS
from kschedx.changes.verdicts.risk import Verdict
from kschedx.replay.simulate.undecided_pods import passing_unchecked_rules, undecided_pod


def answer_outlook(result: ChangeResult) -> str:
    """Return the outlook of a card, and what follows if the doubts are groundless."""
    outlook = outlook_of(result)
    if not result.assessment.doubts or (result.drain and result.drain_summary.outlook):
        return outlook  # such a drain says itself that nothing else stops it
    return " ".join(filter(None, (outlook, _if_harmless(result))))


def _if_harmless(result: ChangeResult) -> str:
    """Return a sentence on what follows if the doubts are groundless; empty if nothing new does.

    Undecided pods have stayed Pending so far. That takes a second assessment, in which they do not.
    """
    world = result.world
    known = result.assessment.risks
    if world.settled and any(undecided_pod(world, key) for key in world.not_checked):
        scenario = replace(
            result.worst.scenario, control_plane=passing_unchecked_rules(result.plane)
        )
        options = replace(result.options, samples=False, undo=False, explains=0)
        result = assess(scenario, options)
    elif not result.ends_well:
        return ""
    if risks := result.assessment.risks:
        is_new = not known or known[0].clause != risks[0].clause
        return f"{IF_HARMLESS}, {risks[0].clause}." if is_new else ""
    is_safe = result.assessment.verdict is Verdict.OK or result.ends_well
    # If no pod is simulated, the doubt is about all that the change does.
    has_more = is_safe and not known and (result.effects or result.summaries)
    return f"{IF_HARMLESS}, {_prediction(result)}." if has_more else ""


def _prediction(result: ChangeResult) -> str:
    if len(result.summaries) == 1:
        part = result.drain
        return part.prediction if part else result.rollouts[0].prediction(result.effects)
    return "every workload would get its pods"
