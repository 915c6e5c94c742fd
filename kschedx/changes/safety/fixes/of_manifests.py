"""The corrections for the findings of `check`, each with the field that is to blame."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.gitops.applying import Applying
from kschedx.changes.deploy.gitops.delivery import Delivery
from kschedx.changes.risks.origin import NEXT_ROLLOUT, Suspect
from kschedx.changes.risks.risk import Concern, RiskTopic
from kschedx.changes.safety.assess import assess
from kschedx.changes.safety.assessed import Assessed
from kschedx.changes.safety.fixes.blame import CorrectableChange
from kschedx.changes.safety.fixes.change_parts import ChangePart, parts_of
from kschedx.changes.safety.fixes.corrections import (
    Corrected,
    corrections_for,
    may_be_corrected,
    with_corrections,
)
from kschedx.diagnosis.fixes.order import MAX_SHOWN
from kschedx.model.api.field_paths import address_in
from kschedx.replay.apiserver.corrections import Correction
from kschedx.replay.apiserver.write import Write

_MAX_TRIALS: Final = 8
"""No further search begins after so many, as each checks all manifests again.

One search serves all objects with the same mistake.
"""


def with_corrected_origins(
    assessed: Assessed, delivery: Delivery, concerns: Sequence[Concern]
) -> tuple[Concern, ...]:
    """Give the concerns that come from a mistake its correction as their first fix."""
    plane, depth = assessed.worst.scenario.control_plane, replace(assessed.depth, with_fixes=False)

    def reassess(corrections: Sequence[Correction], _: bool) -> Assessed:  # noqa: FBT001
        return assess(Applying.of(delivery.corrected(corrections), plane), depth)

    wanted = [each for each in concerns if _may_be_mistake(each)]
    change = CorrectableChange(assessed, list(_parts(delivery)) if wanted else [], reassess)
    by_origin: dict[int, Corrected] = {}
    for concern in wanted:
        known = (each for each in by_origin.values() if each.first and each.is_about(concern))
        corrected = next(known, None)
        if corrected is None and change.trial_count < _MAX_TRIALS:
            corrected = corrections_for(change, concern, only_mistakes=True)
        by_origin.setdefault(id(concern.origin), corrected or Corrected())
    return tuple(_with_corrected(each, by_origin.get(id(each.origin))) for each in concerns)


def _may_be_mistake(concern: Concern) -> bool:
    origin = concern.origin
    is_of_change = origin is not None and not (origin.about == NEXT_ROLLOUT or origin.about_input)
    is_old = concern.topic in (RiskTopic.ALREADY_FAILING, RiskTopic.DELETED_CLAIM)
    is_of_other_writer = concern.topic is RiskTopic.CONFLICT
    return is_of_change and may_be_corrected(concern) and not (is_old or is_of_other_writer)


def _parts(delivery: Delivery) -> Iterator[ChangePart]:
    deletions = (*(Write(item, None) for item in delivery.pruned), *delivery.pruned_unread)
    for write in (*delivery.sync.writes.values(), *deletions):
        yield from parts_of(write)


def _with_corrected(concern: Concern, corrected: Corrected | None) -> Concern:
    origin = concern.origin
    if not (origin and corrected and corrected.first):
        return concern
    own = sorted(corrected.parts, key=lambda part: part.name != origin.object)
    suspects = (_suspect(part) for part in own[:1] if part.path and part.new is not None)
    fixes = with_corrections(origin.fixes, corrected)[:MAX_SHOWN]
    changed = replace(origin, fixes=fixes, suspects=(*suspects, *origin.suspects), correction=())
    return replace(concern, origin=changed)


def _suspect(part: ChangePart) -> Suspect:
    manifest = part.write.named and part.write.named.manifest
    address = address_in(manifest, part.path)
    return Suspect(address, object=part.name, hides_value=not part.may_show(part.new))
