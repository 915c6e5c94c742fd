"""Describes workloads whose new pods would get a node, but cannot start or may be unable to.

The reason is a `StartObstacle`, such as a missing Secret or an invalid image name. An obstacle that
is certain becomes a risk of the change, and any other becomes a doubt. Both have a `RiskOrigin`,
which names the workload, describes the problem, and points to the fields at fault.
"""

from typing import Final

from kschedx.base.record import replace
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.facts import MissingKey, MistypedValue
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DoubtCode, RiskTopic, certainty_verb
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.rows.row import Label, Row

_READ_KEYS_NOTE: Final = Row(Label.NOTE, "--read-keys would ask the API server whether it exists")
_UNREADABLE_NOTE: Final = Row(Label.NOTE, "--read-keys could not read it, so ask somebody who may")


def doubt_code(obstacle: StartObstacle) -> DoubtCode:
    """Return the code of the doubt under which an uncertain obstacle is reported."""
    return DoubtCode.REFERENCE if obstacle.need_kind else DoubtCode.MAY_NOT_START


def start_topic(obstacle: StartObstacle) -> RiskTopic:
    """Return the topic of the risk under which a certain obstacle is reported."""
    return RiskTopic.UNFILLED_VALUE if obstacle.may_be_filled_in else RiskTopic.CANNOT_START


def describe_start_obstacle(name: ObjectName, obstacle: StartObstacle) -> RiskOrigin:
    """Describe an obstacle of the workload `name`, with its fields and the facts for a fix."""
    subject = str(name) if name.kind == BARE_POD else f"a new pod of {name}"
    verb = "become Ready" if obstacle.blocks_only_readiness else "start"
    note = _UNREADABLE_NOTE if obstacle.is_object_unreadable else _READ_KEYS_NOTE
    origin = RiskOrigin(
        name,
        f"{subject} {certainty_verb(is_certain=obstacle.is_certain)} not {verb}",
        obstacle.clause,
        (note,) if obstacle.is_object_unread else (),
        suspect_fields=suspects.fields_for_obstacle(obstacle),
        about=_finding_subject(obstacle),
        grounds=grounds.of_start_obstacle(obstacle),
        predates_change=obstacle.predates_change,
    )
    if obstacle.intended_value:
        return replace(origin, facts=MistypedValue(obstacle.path[-1], obstacle.intended_value))
    if obstacle.is_certain and obstacle.missing_object:
        left_out = obstacle.missing_object if obstacle.is_key_left_out else None
        facts = MissingKey(name, obstacle.key_mismatch, left_out)
        # A pull secret is of another type than the one that the usual command creates.
        if obstacle.keys_to_create is not None and not obstacle.missing_object.is_for_images:
            facts = replace(
                facts, absent=obstacle.missing_object, needed_keys=obstacle.keys_to_create
            )
        return replace(origin, facts=facts)
    return origin


def obstacle_details(obstacle: StartObstacle) -> tuple[object, ...]:
    """Return the values that tell a doubt about this obstacle from one about another."""
    place = obstacle.container, obstacle.path
    return (
        *place,
        obstacle.need_kind,
        obstacle.missing_object,
        obstacle.value,
        obstacle.is_object_unread,
    )


def _finding_subject(obstacle: StartObstacle) -> str:
    """Return the text that tells this obstacle from the others of its workload."""
    if obstacle.path[:1] == ("resources",):
        # The baseline files of `check` identify such a finding by its container alone.
        return obstacle.container
    return " ".join(
        (obstacle.container, *obstacle.path, str(obstacle.missing_object or ""))
    ).strip()
