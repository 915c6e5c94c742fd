"""The diagnosis for a pod that Volcano does not place because of its queue or its gang.

A *gang* is a PodGroup whose pods must start together, so a pod that fits can wait for another that
does not. kschedx replays Volcano's whole scheduling session. `evidence.attempt.batch` has the
result for every gang, and `evidence.attempt.prefilter_rejection` has the causes of this pod that
are not about a single node, such as a full queue.
"""

from collections.abc import Iterable
from typing import Final, Self

from kschedx.base.words import (
    join_few_names,
)
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.gang_wording import (
    SYMPTOM_CAUSES,
    GangReason,
    gang_reason_of,
    no_node_reason,
)
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.volcano import GROUP_ANNOTATION
from kschedx.replay.engine.causes import queues
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

_MEMBER_FITS_NO_NODE: Final = "a pod of its gang fits no node"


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
        if attempt.batch is None or attempt.best_nodes or attempt.pre_enqueue_rejection is not None:
            return None  # the pod is not Volcano's, gets a node, or is not tried at all
        group_name = pod.metadata.annotations.get(GROUP_ANNOTATION)
        group_key = f"{pod.namespace}/{group_name}" if group_name else ""
        if attempt.prefilter_rejection is not None:
            return cls(group_key, _deciding_cause(evidence, group_key).code)

        # The nodes reject this pod. For a lone pod, the usual diagnoses explain that. For a gang
        # they would not see the room that its other pods take.
        if evidence.situation is Situation.NOT_CHECKED:
            return None
        rejections = evidence.funnel.remaining_groups
        gang = attempt.batch.groups.get(group_key)
        if not rejections or gang is None or gang.min_member <= 1:
            return None
        # The last group of nodes is the one that passes the most checks.
        return cls(group_key, rejections[-1].cause.code)

    def _wording(self, evidence: Evidence) -> GangReason:
        """Return the headline's clause, the rows and the outlook of this diagnosis."""
        if evidence.attempt.prefilter_rejection is None:
            wording = no_node_reason(f"pod {evidence.pod.name}", evidence)
            rows = Row(Label.WHY, wording.reason), *wording.rows
            return GangReason(_MEMBER_FITS_NO_NODE, rows, wording.outlook)
        cause = _deciding_cause(evidence, self.group)
        if isinstance(cause, queues.OtherMemberFailed):
            row = Row(Label.WHY, f"Volcano finds no place for {join_few_names(cause.members)}")
            return GangReason(_MEMBER_FITS_NO_NODE, (row,), waiting_outlook("the whole gang fits"))
        batch = evidence.attempt.batch
        gang = batch.groups.get(self.group) if batch else None
        return gang_reason_of(cause, "a pod of its gang", gang.placed_count if gang else 0)

    def reason(self, evidence: Evidence) -> str:
        return self._wording(evidence).reason

    def rows(self, evidence: Evidence) -> Iterable[Row]:
        return self._wording(evidence).rows

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return self._wording(evidence).outlook


def _deciding_cause(evidence: Evidence, group_key: str) -> Cause:
    """Return why Volcano does not place the pod, or the other pod of its gang that blocks it."""
    batch = evidence.attempt.batch
    verdict = evidence.attempt.prefilter_rejection
    assert batch is not None
    assert verdict is not None
    first_cause = verdict.causes[0]
    gang = batch.groups.get(group_key)
    if gang is None or not isinstance(first_cause, SYMPTOM_CAUSES):
        return first_cause

    # The pod's own cause, such as "the group is incomplete", is only a symptom. Look for the root.
    for member in gang.members:
        if member.has_node:
            continue
        if member.traces:  # set only if the nodes were tried for this member, and all rejected it
            return queues.OtherMemberFailed((evidence.relative_name(member.pod),))
        for cause in member.causes:
            if not isinstance(cause, SYMPTOM_CAUSES):
                return cause
    return first_cause
