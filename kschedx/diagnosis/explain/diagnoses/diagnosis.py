"""The base class of diagnoses.

A cause says why one node rejects a pod. A diagnosis explains the pod's state as a whole.
Its fixes are in `kschedx.advice.proposers`.
"""

import re
from collections.abc import Iterable
from typing import ClassVar, Generic, Self, TypeVar

from kschedx.base.record import Record
from kschedx.diagnosis.explain.autoscaling.refusal import limit_clause, refusal_clause
from kschedx.diagnosis.explain.diagnoses.foreign_rules import ForeignRule, foreign_rules
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import Outlook, default_outlook
from kschedx.diagnosis.explain.meant_values import MeantValue
from kschedx.diagnosis.explain.remark import Remark
from kschedx.diagnosis.explain.second_cause import (
    Repair,
    repair_by,
    repair_of_claims,
    repair_of_nodes,
)
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Row
from kschedx.model.cluster.needs import Need
from kschedx.model.cluster.statements import Origin

E = TypeVar("E")


class BaseDiagnosis(Record, Generic[E]):
    """One problem that evidence of type `E` can show, with its reason and its rows.

    JSON reports include the fields of a subclass as its facts. Its docstring and `helps` become its
    entry in docs/reference/causes.md. docs/design/wording.md has the rules for their wording.
    """

    code: ClassVar[str]
    """The identifier in kebab-case. It is public and never changes."""
    helps: ClassVar[str]
    """One or two sentences for the manual on what usually helps."""
    fixed_reason: ClassVar[str]
    """The `reason`, if it needs no evidence. {node} stands for the attribute of that name."""
    fixed_shared_reason: ClassVar[str] = ""

    @classmethod
    def recognize(cls, evidence: E) -> Self | None:
        """Return the diagnosis if it applies. Of a table, the first that applies wins."""
        raise NotImplementedError

    def reason(self, evidence: E) -> str:
        """Return the cause as a clause for the headline, such as "its volume is attached to n1"."""
        return self.filled(self.fixed_reason)

    def shared_reason(self, evidence: E) -> str:
        """Return the cause for the list of all Pending pods, in which equal texts share a row."""
        return self.filled(self.fixed_shared_reason) or self.reason(evidence)

    def filled(self, text: str) -> str:
        """Return the text with the values of the attributes that it names in braces."""
        return re.sub(r"\{(\w+)\}", lambda name: str(getattr(self, name[1])), text)

    def origin(self, evidence: E) -> Origin | None:
        """Return the field that reports the `reason`; None if no field says it."""
        return None

    def rows(self, evidence: E) -> Iterable[Row]:
        """Yield the rows that decide: what the pod needs, and what the cluster has."""
        return ()


class Diagnosis(BaseDiagnosis[Evidence]):
    """One problem that a pod or a workload can have."""

    is_fault: ClassVar[bool] = False
    """Whether something is wrong with a workload even if none of its pods is missing."""
    is_open: ClassVar[bool] = False
    """Whether it names only a symptom, so a Warning or a failing condition may be the cause."""
    shows_if_tried: ClassVar[bool] = False
    """Whether the answer says what the scheduler would find if it tried the pod."""
    needs_nodes: ClassVar[bool] = False
    """Whether more nodes like those that the pod may use are the usual remedy."""
    may_need_nodes: ClassVar[bool] = False
    """Whether more such nodes are one remedy, so a pool's maximum is a part of the cause."""
    fixed_state: ClassVar[str] = ""

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterable[Remark]:
        """Yield remarks for --details. It is called even if the pod gets another diagnosis."""
        return ()

    def state(self, evidence: Evidence) -> str:
        """Return the pod's state for the headline: "is Pending", "would be Pending" or similar."""
        if self.fixed_state or evidence.pod.metadata.uid:
            return self.filled(self.fixed_state) or "is Pending"
        is_undecided = evidence.situation is Situation.NOT_CHECKED
        return "may be Pending" if is_undecided else "would be Pending"

    def lacks_status(self, evidence: Evidence) -> bool:
        """Return whether the pod counts as Pending only because the input has no status for it."""
        return False

    def autoscaler_clause(self, evidence: Evidence) -> str:
        """Return the clause on the autoscaler that the verdict adds to the `reason`; often none."""
        at_limit = limit_clause(evidence) if self.needs_nodes or self.may_need_nodes else ""
        return at_limit or refusal_clause(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        """Yield what the pod waits for. The investigation finds out who should provide it."""
        return ()

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        """Return the difference from the pod's template that the answer adds to the rows."""
        return next(iter(foreign_rules(evidence)), None)

    def short_resource(self, evidence: Evidence) -> tuple[str, str] | None:
        """Return a node and a resource, such as ("n1", "cpu"), whose users the report lists."""
        return None

    def outlook(self, evidence: Evidence) -> Outlook | None:
        """Return what happens if nobody acts; None if that is not known."""
        return default_outlook(evidence)

    def meant_values(self, evidence: Evidence) -> Iterable[MeantValue]:
        """Yield the misspelt values in the pod's spec that are the cause."""
        return ()

    def repair(self, evidence: Evidence) -> Repair | None:
        """Return the assumption that this cause is gone, if the pod may have a second one."""
        if meant := next(iter(self.meant_values(evidence)), None):
            return repair_by(meant.apply_to_pod)
        return repair_of_claims(evidence) or repair_of_nodes(evidence)
