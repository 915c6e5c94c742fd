"""The diagnoses for a workload whose pods a webhook or an admission policy denies.

kschedx does not evaluate such policies. It goes by the error that the workload's controller has
recorded in a condition or an event. The base class `Refused` recognizes that error by a diagnosis's
`code`, and stores the name of the webhook or policy in `name`.
"""

import re
from typing import Final, Self

from kschedx.diagnosis.diagnoses.workloads.refusals import Refused
from kschedx.diagnosis.evidence import Evidence

_POLICY_NAME_PATTERNS: Final = (
    r"blocked due to the following policies:?\s+([a-z0-9.-]{1,253}):",  # Kyverno
    r"denied the request: \[(?:denied by )?([a-z0-9.-]{1,253})\] ",  # Gatekeeper
)
"""The patterns for the first policy that a policy engine names in its denial."""


class Denied(Refused):
    """Base class of the denials by a rule that kschedx knows only from the controller's report."""

    helps = "Make the pods meet the policy, or have them exempted."

    @property
    def rule(self) -> str:
        """The violated rule in words, which name the webhook or policy that denies the pods."""
        denying_object = self.kind.describe_object(self.name)
        return f"the rule of {denying_object}"

    def message(self, evidence: Evidence) -> str:
        """Return the denial as the controller has recorded it, or "" if there is no record."""
        report = self.refusal(evidence).reported_message
        return report.text if report else ""


class WebhookDenies(Denied):
    """An admission webhook, such as that of a policy engine, denies the pods."""

    code = "webhook-denies"

    policy: str = ""
    """The first policy that the webhook's message names; empty if it is not known."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        denial = super().recognize(evidence)
        if denial is None:
            return None
        for pattern in _POLICY_NAME_PATTERNS:
            if match := re.search(pattern, denial.message(evidence)):
                return cls(denial.name, policy=match[1])
        return cls(denial.name, policy="")

    @property
    def rule(self) -> str:
        return f"policy {self.policy}" if self.policy else super().rule

    def reason(self, evidence: Evidence) -> str:
        reason = super().reason(evidence)
        return f"{reason} under {self.rule}" if self.policy else reason


class PolicyDenies(Denied):
    """A ValidatingAdmissionPolicy denies the pods."""

    code = "admission-policy-denies"
