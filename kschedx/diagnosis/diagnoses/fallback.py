"""The last resort: two diagnoses for a Pending pod to which nothing more specific applies.

They repeat the scheduler's own *causes*, its typed reasons for rejecting the pod. `MixedCauses` is
for causes on nodes, and `OtherCause` for those that stop the pod before any node is checked.
`remaining_groups` groups the nodes that the pod may use by their main cause, and its last group
passes the most checks. `reason` is the clause for the answer's first sentence, and `shared_reason`
that for a list of many pods.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.words import inflect
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.nodes.state import describe_node_problem
from kschedx.diagnosis.diagnoses.scheduler.decision import early_causes
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import RejectionGroup
from kschedx.diagnosis.rejections.node_rows import excluded_rows, node_rows, rejection_rows
from kschedx.diagnosis.rejections.predicates import describe_rejection
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.cluster.status.events import events_of
from kschedx.model.snapshot.events import event_subjects
from kschedx.rows.row import Label, Row


class MixedCauses(Diagnosis):
    """Every node rejects the pod, but no single cause explains it.

    For example, one node is too full, and on another the pod's host port is in use.
    """

    code = "mixed-causes"
    helps = "Remove the cause on any one of the nodes. The fixes show the cheapest."

    causes: tuple[str, ...]
    """The codes of the causes on the nodes that come closest to accepting the pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        codes = tuple(dict.fromkeys(group.cause.code for group in evidence.remaining_groups))
        return cls(codes) if codes else None

    def reason(self, evidence: Evidence) -> str:
        closest = evidence.funnel.remaining_groups[-1]
        return describe_node_problem(closest.nodes, describe_rejection(closest, evidence), evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        groups = evidence.funnel.remaining_groups
        closest = groups[-1]
        if len(groups) > 1:
            nodes = inflect(len(closest.nodes), "one of its nodes", "some of its nodes")
        else:
            nodes = inflect(len(closest.nodes), "its node", "its nodes")
        return f"{nodes} {describe_rejection(closest, evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        *others, closest = evidence.funnel.remaining_groups
        yield _example_row(closest)
        yield from (_example_row(group).as_detail() for group in others)
        if closest.stage.is_permanent:  # even the closest nodes are ruled out, as by a label
            yield from rejection_rows((node for group in others for node in group.nodes), evidence)
            yield from excluded_rows(evidence)
        else:
            yield from node_rows(evidence, covered=closest.nodes)


def _example_row(group: RejectionGroup) -> Row:
    """Return a row with the full cause on the first node of the group."""
    example = inflect(len(group.nodes), "", ", for example")
    text = f"on {group.nodes[0]}{example}: {', and '.join(group.cause.clauses())}"
    return Row(Label.WHY, text, is_from_simulation=True)


_MAX_EVENTS: Final = 3
"""The maximum number of events that are quoted for one object."""
_MAX_CAUSES: Final = 2
"""The maximum number of rows on causes that are shown without --details."""


class OtherCause(Diagnosis):
    """The scheduler rejects the pod for a rare cause, usually before it checks any node."""

    code = "other-cause"
    helps = "Correct the object or field that the answer names."

    causes: tuple[str, ...]
    """The codes of the causes; empty if the scheduler gives none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self:
        return cls(tuple(cause.code for cause in early_causes(evidence)))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield remarks that quote the newest events about problems of the pod or its claims."""
        for item in event_subjects([evidence.pod], evidence.snapshot):
            # `known_phrases` are the error phrases that kschedx recognizes in an event's message.
            problems = [
                event
                for event in events_of(evidence.snapshot, item)
                if (event.is_warning or event.known_phrases) and event.reason != "FailedScheduling"
            ]
            for event in problems[:_MAX_EVENTS]:
                times = f", {event.occurrence_count} times" if event.occurrence_count > 1 else ""
                text = f": {event.text}" if event.text else ""
                whose = "the pod" if item is evidence.pod else f"claim {item.name}"
                message = f"event {event.reason} of {whose}{times}{text}"
                yield make_remark(
                    "event", message, item, reason=event.reason, count=event.occurrence_count
                )

    def reason(self, evidence: Evidence) -> str:
        causes = early_causes(evidence)
        if not causes:
            has_nodes = evidence.attempt.node_count
            return "the replay shows no cause" if has_nodes else "the cluster has no nodes"
        if len(causes[0].clauses()) > 1:  # too long for the first sentence, so `rows` has it
            return "the scheduler rejects it before it checks any node"
        return causes[0].sentence()

    def shared_reason(self, evidence: Evidence) -> str:
        causes = early_causes(evidence)
        if causes and len(causes[0].clauses()) <= 1:
            return causes[0].pod_independent_sentence()
        return self.reason(evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        clauses_by_cause = list(dict.fromkeys(cause.clauses() for cause in early_causes(evidence)))
        if clauses_by_cause and len(clauses_by_cause[0]) <= 1:
            del clauses_by_cause[0]  # the `reason` has this cause already
        for position, clauses in enumerate(clauses_by_cause):
            yield Row(Label.WHY, ", and ".join(clauses), is_detail=position >= _MAX_CAUSES)
