"""The three parts from which an `Explanation` is built.

They become known one after the other. A pod is put into words while its evidence is in memory,
possibly in another process. Its group is known once all pods have been looked at, and its fixes
only after a preview was shown. `DescribedPod.explanation` joins the parts that are known.
"""

from collections.abc import Callable, Mapping
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.base.record import Record, field
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.forecasts.if_pods_leave import NO_WHAT_IF, WhatIf
from kschedx.diagnosis.reported.agreement import Agreement, AgreementStatus
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.output.reports.explanation import Explanation


class GroupMembers(Record):
    """The pods that share an explanation. `Explanation` describes the fields."""

    pods: tuple[PodReference, ...]
    owners: tuple[ObjectName, ...]
    agreement: Agreement | None = None
    agreements: Mapping[AgreementStatus, int] = field(default_factory=dict)
    reworded_count: int = 0


class PodFixes(Record):
    """What the search for the fixes of a pod has found."""

    fixes: Fixes | None
    """None if no search was made, as opposed to a search that found nothing."""
    scale_up: ScaleUpReport | None = None
    """The autoscaler's reaction, with a fix for each pool; None if the search adds nothing."""
    what_if: WhatIf | None = None
    """The what-if results, with the pods to delete by hand; None if the search adds nothing."""


_NOT_SEARCHED: Final = PodFixes(None)


class DescribedPod(Record):
    """One pod, put into words."""

    constructor: Callable[..., Explanation]
    """The constructor, with the arguments that depend on neither the group nor the fixes."""
    alone: GroupMembers
    """The group that has only this pod."""
    scale_up: ScaleUpReport | None
    what_if: WhatIf = NO_WHAT_IF

    def explanation(self, members: GroupMembers, found: PodFixes = _NOT_SEARCHED) -> Explanation:
        """Build the explanation of a group that this pod stands for."""
        return self.constructor(
            pods=members.pods,
            owners=members.owners,
            agreement=members.agreement,
            agreements=members.agreements,
            reworded_count=members.reworded_count,
            fixes=found.fixes,
            scale_up=found.scale_up or self.scale_up,
            what_if=found.what_if or self.what_if,
        )
