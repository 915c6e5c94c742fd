"""The diagnoses for a workload whose pods a webhook or an admission policy denies."""

import re
from typing import Final, Self

from kschedx.diagnosis.explain.diagnoses.workloads.refusals import Refused
from kschedx.diagnosis.explain.evidence import Evidence

_POLICY_NAMES: Final = (
    r"blocked due to the following policies:?\s+([a-z0-9.-]{1,253}):",  # Kyverno
    r"denied the request: \[(?:denied by )?([a-z0-9.-]{1,253})\] ",  # Gatekeeper
)
"""The patterns for the first policy that a policy engine names in its denial."""


class Denied(Refused):
    """Base class of the denials by a rule that kschedx knows only from the controller's report."""

    helps = "Make the pods meet the policy, or have them exempted."

    @property
    def rule(self) -> str:
        return f"the rule of {self.kind.it(self.name)}"

    def message(self, evidence: Evidence) -> str:
        report = self.refusal(evidence).report
        return report.text if report else ""


class WebhookDenies(Denied):
    """An admission webhook, such as that of a policy engine, denies the pods."""

    code = "webhook-denies"

    policy: str = ""
    """The first policy that the webhook's message names; empty if it is not known."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if (found := super().recognize(evidence)) is None:
            return None
        matches = (re.search(pattern, found.message(evidence)) for pattern in _POLICY_NAMES)
        return cls(found.name, next((match[1] for match in matches if match), ""))

    @property
    def rule(self) -> str:
        return f"policy {self.policy}" if self.policy else super().rule

    def reason(self, evidence: Evidence) -> str:
        reason = super().reason(evidence)
        return f"{reason} under {self.rule}" if self.policy else reason


class PolicyDenies(Denied):
    """A ValidatingAdmissionPolicy denies the pods."""

    code = "admission-policy-denies"
