"""The input of an explanation: a scheduling attempt and the results of follow-up analyses."""

from __future__ import annotations

from collections.abc import Sequence

from kschedx.api.record import Record
from kschedx.cluster.views import ClusterView
from kschedx.engine.attempt import Attempt
from kschedx.explain.also_blocked import AlsoBlocked
from kschedx.explain.blockers import Blocker
from kschedx.explain.placement import Nomination, Placement
from kschedx.explain.preemption_summary import PreemptionSummary
from kschedx.explain.what_if import NOTHING, WhatIf


class Evidence(Record):
    """A scheduling attempt and the follow-up analyses from which an explanation is built."""

    attempt: Attempt
    cluster: ClusterView
    preemption: PreemptionSummary | None = None
    what_if: WhatIf = NOTHING
    placement: Placement | None = None
    nomination: Nomination | None = None
    also_blocked: AlsoBlocked | None = None
    blockers: Sequence[Blocker] = ()
