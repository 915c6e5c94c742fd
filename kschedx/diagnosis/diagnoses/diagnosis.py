"""The base classes of diagnoses, each of which recognizes and words one problem of a pod.

A *cause* says why one node rejects a pod. A *diagnosis* explains the pod's state as a whole, from
the `Evidence` that kschedx has collected by replaying the scheduler. The answer begins with a
*headline*, such as "web-1 is Pending: all 3 nodes have too little free cpu", which is made of
`state` and `reason`. Labelled `rows` with the numbers follow. The fixes for a diagnosis are in
`kschedx.advice.remedies`.
"""

import re
from collections.abc import Iterable
from typing import ClassVar, Self

from kschedx.base.record import Record
from kschedx.diagnosis.autoscaling.refusal import limit_clause, refusal_clause
from kschedx.diagnosis.diagnoses.foreign_rules import ForeignRule, foreign_rules
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, default_outlook
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.remark import Remark
from kschedx.diagnosis.repairs import (
    Repair,
    repair_by_correction,
    repair_of_claims,
    repair_of_nodes,
)
from kschedx.diagnosis.situation import Situation
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.wording.statements import Origin
from kschedx.rows.row import Row


class BaseDiagnosis[E](Record):
    """One problem that evidence of type `E` can show, with its reason and its rows.

    JSON reports include the fields of a subclass as its facts. Its docstring and `helps` become its
    entry in docs/reference/causes.md. docs/design/wording.md has the rules for their wording.
    """

    code: ClassVar[str]
    """The identifier in kebab-case. It is public and never changes."""
    helps: ClassVar[str]
    """One or two sentences for the manual on what usually helps."""
    fixed_reason: ClassVar[str]
    """The `reason`, if it needs no evidence. A name in braces, like {node}, inserts that field."""
    fixed_shared_reason: ClassVar[str] = ""
    """The `shared_reason`, written like `fixed_reason`; empty to use the `reason`."""

    @classmethod
    def recognize(cls, evidence: E) -> Self | None:
        """Return the diagnosis if it applies, and otherwise None.

        The diagnoses are tried in the order of a table, and the first that applies wins.
        """
        raise NotImplementedError

    def reason(self, evidence: E) -> str:
        """Return the cause as a clause for the headline, such as "its volume is attached to n1"."""
        return self.fill_in_fields(self.fixed_reason)

    def shared_reason(self, evidence: E) -> str:
        """Return the cause for the list of all Pending pods, in which equal texts share a row."""
        return self.fill_in_fields(self.fixed_shared_reason) or self.reason(evidence)

    def fill_in_fields(self, text: str) -> str:
        """Return the text with each name in braces, such as {node}, replaced by that attribute."""
        return re.sub(r"\{(\w+)\}", lambda match: str(getattr(self, match[1])), text)

    def origin(self, evidence: E) -> Origin | None:
        """Return the field of a Kubernetes object that reports the `reason`; None if none does."""
        return None

    def rows(self, evidence: E) -> Iterable[Row]:
        """Yield the rows below the headline: what the pod needs, and what the cluster has."""
        return ()


class Diagnosis(BaseDiagnosis[Evidence]):
    """One problem that a pod or a workload can have."""

    is_fault: ClassVar[bool] = False
    """Whether something is wrong with a workload even if none of its pods is missing."""
    names_only_symptom: ClassVar[bool] = False
    """Whether the diagnosis names only a symptom, which a Warning or a condition may explain."""
    shows_if_tried: ClassVar[bool] = False
    """Whether the answer says what the scheduler would find if it tried the pod."""
    needs_nodes: ClassVar[bool] = False
    """Whether more nodes like those that the pod may use are the usual remedy."""
    may_need_nodes: ClassVar[bool] = False
    """Whether more nodes are one of several remedies, so that a pool's maximum is worth naming."""
    fixed_state: ClassVar[str] = ""
    """The `state`, written like `fixed_reason`, as in "is Pending on {node}"; empty by default."""

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterable[Remark]:
        """Yield remarks for --details. This is called even if the pod gets another diagnosis."""
        return ()

    def state(self, evidence: Evidence) -> str:
        """Return the pod's state for the headline: "is Pending", "would be Pending" or similar."""
        exists_in_cluster = bool(evidence.pod.metadata.uid)
        if self.fixed_state or exists_in_cluster:
            return self.fill_in_fields(self.fixed_state) or "is Pending"
        # A pod without a uid does not exist yet: it comes from a manifest or a simulation.
        is_undecided = evidence.situation is Situation.NOT_CHECKED
        return "may be Pending" if is_undecided else "would be Pending"

    def lacks_status(self, evidence: Evidence) -> bool:
        """Return whether the pod counts as Pending only because the input has no status for it."""
        return False

    def autoscaler_clause(self, evidence: Evidence) -> str:
        """Return the clause on the autoscaler that the headline adds to the `reason`; often ""."""
        at_limit = limit_clause(evidence) if self.needs_nodes or self.may_need_nodes else ""
        return at_limit or refusal_clause(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        """Yield what the pod waits for. The investigation finds out who should provide it."""
        return ()

    def foreign_rule(self, evidence: Evidence) -> ForeignRule | None:
        """Return a rule that blocks the pod and in which it differs from its template; or None."""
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
        """Return a change that removes this problem, to test whether the pod has a second one.

        Return None if there is no such change to test.
        """
        if meant := next(iter(self.meant_values(evidence)), None):
            return repair_by_correction(meant.apply_to_pod)
        return repair_of_claims(evidence) or repair_of_nodes(evidence)
