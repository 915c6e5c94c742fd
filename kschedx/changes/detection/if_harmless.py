"""Says what a change would do if the things that kschedx could not check turn out harmless.

A "doubt" is something that was not read or simulated, such as a Secret that may be missing. It can
make the verdict "Not checked", which alone tells the user little. So the closing sentences of the
answer, its "outlook", go on to say that the rollout would otherwise complete, for example.
"""

from kschedx.base.record import replace
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.card import outlook_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.assessment import IF_HARMLESS
from kschedx.changes.verdicts.risk import Verdict
from kschedx.replay.simulate.undecided_pods import undecided_pod, with_lenient_scheduler


def answer_outlook(result: ChangeResult) -> str:
    """Return the closing sentences of an answer, with what follows if its doubts are harmless."""
    outlook = outlook_of(result)
    if not result.assessment.doubts or (result.drain and result.drain_summary.outlook):
        return outlook  # a drain's own outlook already says that nothing else stops it
    return " ".join(filter(None, (outlook, _describe_if_harmless(result))))


def _describe_if_harmless(result: ChangeResult) -> str:
    """Return a sentence on what follows if the doubts are harmless; empty if nothing new does."""
    world = result.world
    known_risks = result.assessment.risks
    if world.settled and any(undecided_pod(world, key) for key in world.not_checked):
        # Some pods have stayed Pending only because a scheduling rule could not be checked. Assess
        # the change again with each such rule counting as met, and without the costly extras.
        scenario = replace(
            result.worst_run.scenario, control_plane=with_lenient_scheduler(result.control_plane)
        )
        options = replace(
            result.options,
            samples_more_orders=False,
            simulates_rollback=False,
            max_explained_losses=0,
        )
        result = assess(scenario, options)
    elif not result.is_ok_but_for_doubts:
        return ""
    if risks := result.assessment.risks:
        is_new = not known_risks or not risks[0].predicts_same_as(known_risks[0])
        return f"{IF_HARMLESS}, {risks[0].clause}." if is_new else ""
    is_safe = result.assessment.verdict is Verdict.OK or result.is_ok_but_for_doubts
    # If no pod is simulated, the doubt is about all that the change does, and nothing is to add.
    if is_safe and not known_risks and (result.effects or result.summaries):
        return f"{IF_HARMLESS}, {_predict_success(result)}."
    return ""


def _predict_success(result: ChangeResult) -> str:
    """Return a clause on how a change without any risk would end."""
    if len(result.summaries) == 1:
        drain = result.drain
        return drain.prediction if drain else result.rollouts[0].prediction(result.effects)
    return "every workload would get its pods"
