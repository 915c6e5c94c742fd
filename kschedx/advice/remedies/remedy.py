"""Remedy: what a module of this folder offers, and at which points the searches ask it.

A remedy only proposes edits. The caller simulates them, applies the rules, and words the fix.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.base.deferred import ByClass
from kschedx.base.record import Record, field
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.engine.attempt import Attempt

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal
    from kschedx.advice.trials.incident import Incident, Proposal


RejectionProposer = Callable[[Any, PodAndRejectingNode], Iterable[Edit]]


LACKS_PODS: Final = (RiskCode.STUCK, RiskCode.REFUSED, RiskCode.LOSS, RiskCode.NO_RESTART)
"""The risks that can come from a pod which is not created, gets no node, or does not start."""


def _nothing(*_: object) -> tuple[()]:
    return ()


class Remedy(Record, kw_only=True):
    """The functions with which one remedy proposes its edits. It sets only those that it needs."""

    propose: Callable[[Incident], Iterable[Proposal]] = _nothing
    """Yields whole fixes for a workload whose pods do not run, now or after a change.

    They are simulated in order. Of those that consist of the same kinds of edits, the first that
    works is kept, so the mildest should come first.
    """
    revise: Callable[[Incident], Iterable[Proposal]] = _nothing
    """Like `propose`, but asked after all other remedies, so that it can replace their fixes."""
    against_rejection: ByClass[RejectionProposer] = field(default_factory=dict)
    """For each cause for which a node rejects a pod, yields the edits that remove it there.

    A node may have several causes, so `node_search` combines the edits of all remedies.
    """
    for_unschedulable_pod: Callable[[Attempt, ClusterView], Iterable[Edits]] = _nothing
    """Yields edits for a pod that fits no node, if they concern no node in particular.

    `node_search` first tests them by scheduling that one pod, which is cheaper than a simulation.
    """
    against_refusal: Callable[[CreationRefusal, Workload, Admission], Iterable[Edit]] = _nothing
    """Yields the edits that end one reason for which the API server refuses a workload's pods.

    Another refusal may follow, so `refusal_search` chains the edits of all remedies.
    """
    against_risk: Mapping[RiskCode, Callable[[Goal], Iterable[Proposal]]] = field(
        default_factory=dict
    )
    """For each risk that only a change can have, such as an outage, yields whole fixes."""
