"""The diagnoses for a pod to which nothing more specific applies."""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.words import inflect
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.nodes.state import clause_on
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import early_causes
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import RejectionGroup
from kschedx.diagnosis.explain.rejections.funnel_rows import describe_rejection
from kschedx.diagnosis.explain.rejections.node_rows import excluded_rows, node_rows, rejection_rows
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.events import events_of
from kschedx.model.snapshot.events import event_subjects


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
        codes = tuple(dict.fromkeys(group.cause.code for group in evidence.left))
        return cls(codes) if codes else None

    def reason(self, evidence: Evidence) -> str:
        closest = evidence.funnel.left[-1]
        return clause_on(closest.nodes, describe_rejection(closest, evidence), evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        left = evidence.funnel.left
        words = ("one of its nodes", "some of its nodes") if left[1:] else ("its node", "its nodes")
        return f"{inflect(len(left[-1].nodes), *words)} {describe_rejection(left[-1], evidence)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        *others, closest = evidence.funnel.left
        yield _example_row(closest)
        yield from (_example_row(group).as_detail() for group in others)
        if closest.stage.permanent:
            yield from rejection_rows((n for group in others for n in group.nodes), evidence)
            yield from excluded_rows(evidence)
        else:
            yield from node_rows(evidence, covered=closest.nodes)


def _example_row(group: RejectionGroup) -> Row:
    example = inflect(len(group.nodes), "", ", for example")
    text = f"on {group.nodes[0]}{example}: {', and '.join(group.cause.clauses())}"
    return Row(Label.WHY, text, is_replayed=True)


_MAX_EVENTS: Final = 3
_MAX_CAUSES: Final = 2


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
            events = (
                reported
                for reported in events_of(evidence.snapshot, item)
                if reported.warning or reported.phrases
            )
            for event in [reported for reported in events if reported.reason != "FailedScheduling"][
                :_MAX_EVENTS
            ]:
                times = f", {event.times} times" if event.times > 1 else ""
                text = f": {event.text}" if event.text else ""
                whose = "the pod" if item is evidence.pod else f"claim {item.name}"
                message = f"event {event.reason} of {whose}{times}{text}"
                yield make_remark("event", message, item, reason=event.reason, count=event.times)

    def reason(self, evidence: Evidence) -> str:
        causes = early_causes(evidence)
        if not causes:
            has_nodes = evidence.attempt.node_count
            return "the replay shows no cause" if has_nodes else "the cluster has no nodes"
        if causes[0].clauses()[1:]:
            return "the scheduler rejects it before it checks any node"
        return causes[0].sentence()

    def shared_reason(self, evidence: Evidence) -> str:
        causes = early_causes(evidence)
        is_plain = causes and not causes[0].clauses()[1:]
        return causes[0].shared_sentence() if is_plain else self.reason(evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        causes = list(dict.fromkeys(cause.clauses() for cause in early_causes(evidence)))
        is_in_verdict = causes and not causes[0][1:]
        for place, clauses in enumerate(causes[1:] if is_in_verdict else causes):
            yield Row(Label.WHY, ", and ".join(clauses), is_detail=place >= _MAX_CAUSES)
