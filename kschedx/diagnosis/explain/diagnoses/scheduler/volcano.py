"""The diagnosis of a pod that Volcano does not place because of its queue or its gang."""

from collections.abc import Iterable
from typing import Final, Self

from kschedx.base.words import (
    join_few_names,
)
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.explain.gang_wording import (
    CONSEQUENCES,
    GangReason,
    no_node_wording,
    wording_of,
)
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.volcano import GROUP_ANNOTATION
from kschedx.replay.engine.causes import queues
from kschedx.replay.engine.causes.cause import Cause

_NO_NODE: Final = "a pod of its gang fits no node"


class GangWaits(Diagnosis):
    """Volcano does not place the pod because of its queue, or because its gang cannot start.

    The queue is missing, closed or at its limit, or another pod of the gang fits no node.
    """

    code = "gang-waits"
    helps = "Ask about the PodGroup with `why pg/NAME`, which also tests fixes."

    group: str
    """The PodGroup's "namespace/name"; empty if the pod names none."""
    cause: str
    """The code of the cause that holds up the gang."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        attempt = evidence.attempt
        pod = evidence.pod
        if attempt.batch is None or attempt.winners or attempt.held is not None:
            return None
        name = pod.metadata.annotations.get(GROUP_ANNOTATION)
        group = f"{pod.namespace}/{name}" if name else ""
        if attempt.prefilter is not None:
            return cls(group, _deciding_cause(evidence, group).code)
        # The other diagnoses would not see the room that the rest of the gang takes.
        gang = attempt.batch.groups.get(group)
        rejected = evidence.situation is not Situation.NOT_CHECKED and evidence.funnel.left
        is_gang = gang is not None and gang.min_member > 1
        return cls(group, rejected[-1].cause.code) if rejected and is_gang else None

    def _wording(self, evidence: Evidence) -> GangReason:
        if evidence.attempt.prefilter is None:
            wording = no_node_wording(f"pod {evidence.pod.name}", evidence)
            rows = Row(Label.WHY, wording.reason), *wording.rows
            return GangReason(_NO_NODE, rows, wording.outlook)
        cause = _deciding_cause(evidence, self.group)
        if isinstance(cause, queues.OtherMemberFailed):
            row = Row(Label.WHY, f"Volcano finds no place for {join_few_names(cause.members)}")
            return GangReason(_NO_NODE, (row,), waiting_outlook("the whole gang fits"))
        batch = evidence.attempt.batch
        gang = batch.groups.get(self.group) if batch else None
        return wording_of(cause, "a pod of its gang", gang.placed if gang else 0)

    def reason(self, evidence: Evidence) -> str:
        return self._wording(evidence).reason

    def rows(self, evidence: Evidence) -> Iterable[Row]:
        return self._wording(evidence).rows

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return self._wording(evidence).outlook


def _deciding_cause(evidence: Evidence, key: str) -> Cause:
    """Return why Volcano does not place the pod, or the other pod of its gang that blocks it."""
    batch = evidence.attempt.batch
    verdict = evidence.attempt.prefilter
    assert batch is not None
    assert verdict is not None
    first_cause = verdict.causes[0]
    group = batch.groups.get(key)
    for member in (
        group.members if group is not None and isinstance(first_cause, CONSEQUENCES) else ()
    ):
        if member.has_node:
            continue
        if member.traces:
            return queues.OtherMemberFailed((evidence.name(member.pod),))
        if real := [cause for cause in member.causes if not isinstance(cause, CONSEQUENCES)]:
            return real[0]
    return first_cause
