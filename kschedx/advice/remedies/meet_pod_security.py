"""Set the fields that Pod Security requires, or else lower the level of the namespace."""

from collections.abc import Iterator
from typing import Any, ClassVar, Final

from kschedx.advice.edits.creation import LowerSecurityLevel, UnreadFieldEdit
from kschedx.advice.edits.edit import Edit, W, Wording
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.pod_creation import CreationRefusal, SecurityRefusal
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, Traits, with_traits

_MISSING: Final[dict[str, tuple[str, Any, bool]]] = {
    "escalation-unset": ("allowPrivilegeEscalation", False, False),
    "drop-unset": ("capabilities", {"drop": ["ALL"]}, False),
    "root-unset": ("runAsNonRoot", True, True),
    "seccomp-unset": ("seccompProfile", {"type": "RuntimeDefault"}, True),
}
"""The field and value that each rule of Pod Security requires, and whether the pod can set it."""


class CompleteSecurityContext(UnreadFieldEdit):
    """An edit that sets the fields of securityContext which Pod Security requires."""

    code: ClassVar[str] = "complete-security-context"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    needs_diff: ClassVar[bool] = True
    field: ClassVar[str] = "securityContext"
    traits: Traits
    rules: tuple[str, ...]
    """The codes of the rules whose fields are missing."""

    @property
    def message(self) -> str:
        return f"set {', '.join(_MISSING[rule][0] for rule in self.rules)} in securityContext"

    def describe(self, wording: Wording) -> str:
        return f"set the missing securityContext fields in {wording.workload}"

    def rows(self, wording: Wording) -> Iterator[Row]:
        if "root-unset" in self.rules:
            yield Row(Label.NOTE, "an image that runs as root also needs runAsUser")

    def apply_to_workload(self, workload: W) -> W:
        traits = (trait for trait in self.traits if trait[0] not in self.rules)
        return with_traits(super().apply_to_workload(workload), traits)

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        return tuple(
            {"op": "add", "path": path + at, "value": value} for at, value in self._additions()
        )

    def _additions(self) -> Iterator[tuple[str, Any]]:
        contexts: dict[str, dict[str, Any]] = {}
        for rule, place in sorted(trait for trait in self.traits if trait[0] in self.rules):
            name, value, in_pod = _MISSING[rule]
            if name == "capabilities" and (name, place) in self.traits:  # keep those that it adds
                name, value = "capabilities/drop", value["drop"]
            contexts.setdefault("" if in_pod else place, {})[name] = value
        for place, fields in sorted(contexts.items()):
            if ("context", place) in self.traits:
                yield from (
                    (f"{place}/securityContext/{name}", setting) for name, setting in fields.items()
                )
            else:
                yield f"{place}/securityContext", fields


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    if not isinstance(refusal, SecurityRefusal):
        return
    if all(rule.is_required for rule in refusal.rules):
        # A Windows pod must not set these fields, and a seccomp annotation must agree with them.
        if refusal.traits.isdisjoint({("windows", ""), ("own-seccomp", "")}):
            missing = tuple(rule.code for rule in refusal.rules)
            yield CompleteSecurityContext(refusal.traits, missing)
    elif level := SecurityLevel.of(item.namespace, admission.snapshot, admission.server):
        is_privileged = replace(level, name="baseline").violated_by(refusal.traits)
        yield LowerSecurityLevel(item.namespace, "privileged" if is_privileged else "baseline")


REMEDY: Final = Remedy(against_refusal=_for_refusal)
