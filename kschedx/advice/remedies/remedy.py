"""The interface between the searches for fixes and the modules that propose them.

A remedy is one kind of fix, such as uncordoning a node or raising a quota. Its module defines a
`REMEDY` with the functions that the searches call, and is listed in `table.py`. A remedy only
proposes edits, which are single changes to a pod or the cluster. The caller simulates them, decides
which to offer, and describes them to the user. `uncordon.py` is a short example.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.base.deferred import ByClass
from kschedx.base.record import Record, field
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.engine.attempt import Attempt
lazy from kschedx.advice.trials.goal import GoalSearch
lazy from kschedx.advice.trials.remedy_search import Proposal, RemedySearch

RejectionProposer = Callable[[Any, PodAndRejectingNode], Iterable[Edit]]
"""A function that takes the cause for which a node rejects a pod, and yields edits against it."""


RISKS_OF_MISSING_PODS: Final = (
    RiskCode.STUCK,
    RiskCode.REFUSED,
    RiskCode.LOSS,
    RiskCode.NO_RESTART,
)
"""The risks that can come from a pod which is not created, gets no node, or does not start."""


def _propose_nothing(*_: object) -> tuple[()]:
    return ()


class Remedy(Record, kw_only=True):
    """The functions with which one remedy proposes edits. Those that it omits propose nothing."""

    propose: Callable[[RemedySearch], Iterable[Proposal]] = _propose_nothing
    """Yields whole fixes for a workload whose pods do not run, now or after a change.

    The fixes are simulated in order. Among those with the same kinds of edits, only the first that
    works is kept, so the mildest should come first.
    """
    revise: Callable[[RemedySearch], Iterable[Proposal]] = _propose_nothing
    """Yields fixes as `propose` does, but is called after all remedies, to replace their fixes."""
    propose_by_rejection: ByClass[RejectionProposer] = field(default_factory=dict)
    """By the class of a cause for which a node rejects a pod, a function that yields edits.

    Each edit removes that cause on that node. A node may have several causes, so `node_search`
    combines the edits of all remedies.
    """
    for_unschedulable_pod: Callable[[Attempt, ClusterView], Iterable[Edits]] = _propose_nothing
    """Yields edits for a pod that fits no node, if they concern no node in particular.

    `node_search` first tests them by scheduling that one pod, which is cheaper than a simulation.
    """
    propose_for_refusal: Callable[[CreationRefusal, Workload, Admission], Iterable[Edit]] = (
        _propose_nothing
    )
    """Yields the edits that end one reason for which the API server refuses a workload's pods.

    Another refusal may follow, so `refusal_search` chains the edits of all remedies.
    """
    propose_by_risk: Mapping[RiskCode, Callable[[GoalSearch], Iterable[Proposal]]] = field(
        default_factory=dict
    )
    """By the risk of a user's change, such as an outage, a function that yields whole fixes."""
