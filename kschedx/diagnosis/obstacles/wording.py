"""Puts the obstacles of a pod into the first sentence and the rows of an answer."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from kschedx.base.words import inflect
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.obstacles.hindrance import FoundObstacle, Hindrance
from kschedx.diagnosis.obstacles.obstacle import PREEMPTS, PodObstacle, PodStage
from kschedx.diagnosis.rejections.funnel import is_sole_obstacle
from kschedx.diagnosis.rejections.predicates import describe_obstacle
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.admission.pod_creation import ResourceRefusal, SecurityRefusal
from kschedx.model.cluster.wording.statements import Statement
from kschedx.replay.engine.causes.room import InsufficientResource, exceeds_node
from kschedx.rows.row import Label, Row

_MAX_CLAUSE_WORDS: Final = 14
"""A longer cause is left to its row, so that the first sentence stays readable."""


def second_obstacle_clause(obstacles: Sequence[FoundObstacle]) -> str:
    """Return the second obstacle in a few words for the first sentence; empty if there is none."""
    if len(obstacles) <= 1:
        return ""
    first, second, *_ = obstacles
    evidence = second.hindrance.evidence
    if evidence is None:
        return "it would then preempt other pods" if second.code == PREEMPTS else second.cause
    if (evidence.shortage or first.stage is second.stage) and (clause := _short_clause(evidence)):
        return clause
    is_short = len(second.cause.split()) <= _MAX_CLAUSE_WORDS
    return second.cause if is_short else "it would find no node even then"


def decisive_first(
    cause: Statement, clause: str, obstacles: Sequence[FoundObstacle]
) -> tuple[Statement, str]:
    """Return the `cause` and the `clause` on the second obstacle in the order for a sentence.

    The second comes first if its rule excludes every node by itself, while the labels and taints
    of the first only do so together.
    """
    first, second = (obstacle.hindrance.evidence for obstacle in obstacles[:2])
    if not (first and second and all(group.stage.is_permanent for group in first.funnel.groups)):
        return cause, clause
    if is_sole_obstacle(second.funnel, first.attempt):
        return Statement(obstacles[1].cause, is_from_simulation=True), cause.text
    return cause, clause


def _short_clause(evidence: Evidence) -> str:
    """Return words such as "it requests too much memory"; empty if the cause needs more words."""
    groups = evidence.remaining_groups
    causes = [cause for group in groups for cause in group.causes.values()]  # one for each node
    if len(groups) == 1 and all(map(exceeds_node, causes)):
        cause = causes[0]
        if isinstance(cause, InsufficientResource) and cause.allocatable:
            unit = evidence.display_unit(cause.resource)
            return f"it requests too {'many' if unit.is_gpu else 'much'} {unit.noun}"
    obstacle = describe_obstacle(groups, evidence) if groups else ""
    first_node = next(iter(evidence.funnel.remaining_nodes), "")
    nodes = inflect(len(causes), first_node, "the nodes")
    return f"{nodes} also {obstacle}" if obstacle else ""


def culprit_rows(obstacle: PodObstacle, label: Label) -> Iterator[Row]:
    """Yield a row for each change that is to blame. `label` is Cause or Changed."""
    for change in obstacle.culprit:
        follows = Label.THEN if obstacle.assumption_text else None
        yield Row(label, change.message, is_from_simulation=True, sort_label=follows)


def later_obstacle_rows(obstacles: Sequence[FoundObstacle], label: Label) -> Iterator[Row]:
    """Yield a Then row for each obstacle but the first, and below it the rows of its culprit."""
    for before, obstacle in pairwise(obstacles):
        symptom = _symptom(obstacle.hindrance, before.stage)
        details = _details(obstacle.hindrance)
        text = f"{obstacle.assumption_text}, it {symptom}: {obstacle.cause}{details}"
        yield Row(Label.THEN, text, is_from_simulation=True)
        yield from culprit_rows(obstacle, label)


def _symptom(found: Hindrance, stage_before: PodStage) -> str:
    if found.start_obstacle is not None:
        return found.start_obstacle.verb_phrase
    if found.refusal is not None:
        return "is refused"
    if found.code == PREEMPTS:
        return "needs preemption"
    return "stays Pending" if stage_before is PodStage.SCHEDULING else "finds no node"


def _details(found: Hindrance) -> str:
    """Return the deciding facts in brackets, such as amounts; empty if the cause has them all."""
    refusal = found.refusal
    if isinstance(refusal, SecurityRefusal):
        return f' (it objects to "{refusal.violations_text}")'
    if isinstance(refusal, ResourceRefusal) and refusal.violation_text:
        return f" ({refusal.violation_text}, but {refusal.bound_text})"
    evidence = found.evidence
    shortage = evidence.shortage if evidence else None
    if not evidence or not shortage or shortage.differs_by_node or shortage.resource == PODS:
        return ""
    resource = shortage.resource
    unit = evidence.display_unit(resource)
    need = f"it needs {unit.format_with_noun(shortage.requested_amount(resource))}"
    if shortage.exceeds_every_node(resource):
        return f" ({need})"
    return f" ({need}, and at most {unit.format_number(shortage.most_free(resource))} is free)"
