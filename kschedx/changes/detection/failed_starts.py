"""The words for a workload whose pod template cannot start, or may not."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import MissingKey, MistypedValue
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DoubtCode, RiskTopic, certainty_verb
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.replay.simulate.effect import BARE_POD

_READ_KEYS: Final = Row(Label.NOTE, "on a live cluster, --read-keys would show whether it exists")


def new_start_obstacles(
    targets: Iterable[Target],
    found: Mapping[ObjectName, Sequence[StartObstacle]],
    *,
    as_it_stands: bool,
) -> Iterator[tuple[ObjectName, StartObstacle]]:
    """Yield the certain obstacles of each written template, or else its first possible one."""
    for target in (each for each in targets if each.shown in found):
        own = found[target.shown]
        is_old = target.before and templates_of(target.before) == templates_of(target.item)
        if as_it_stands or target.change != SAME or not is_old:
            yield from ((target.shown, e) for e in [o for o in own if o.is_certain] or own[:1])


def doubt_code(obstacle: StartObstacle) -> DoubtCode:
    """Return the code of an uncertain obstacle."""
    return DoubtCode.REFERENCE if obstacle.need else DoubtCode.MAY_NOT_START


def start_topic(obstacle: StartObstacle) -> RiskTopic:
    """Return the topic of a certain obstacle."""
    return RiskTopic.UNFILLED_VALUE if obstacle.may_be_filled_in else RiskTopic.CANNOT_START


def start_origin(name: ObjectName, obstacle: StartObstacle) -> RiskOrigin:
    """Return the words for an obstacle, with its field and the value that was probably meant."""
    who = str(name) if name.kind == BARE_POD else f"a new pod of {name}"
    what = "become Ready" if obstacle.only_unready else "start"
    origin = RiskOrigin(
        name,
        f"{who} {certainty_verb(is_certain=obstacle.is_certain)} not {what}",
        obstacle.clause,
        (_READ_KEYS,) if obstacle.is_unread else (),
        suspects=suspects.of_obstacle(obstacle),
        about=_about(obstacle),
    )
    if obstacle.meant:
        return replace(origin, facts=MistypedValue(obstacle.path[-1], obstacle.meant))
    is_missing = obstacle.is_certain and obstacle.requirement
    return replace(origin, facts=MissingKey(name, obstacle.keys)) if is_missing else origin


def _about(obstacle: StartObstacle) -> str:
    if obstacle.path[:1] == ("resources",):
        return obstacle.container  # stored baselines know it by that
    return " ".join((obstacle.container, *obstacle.path, str(obstacle.requirement or ""))).strip()
