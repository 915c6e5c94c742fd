"""Proposes fixes for pods that Pod Security admission refuses.

If the template only omits required fields, such as runAsNonRoot, the fix sets them. Otherwise it
lowers the level of the namespace. kschedx knows a template's security settings only as "traits":
pairs of a rule's code and a place, such as ("root-unset", "/containers/0"). The place "" is the pod
itself.
"""

from collections.abc import Iterator
from typing import Any, ClassVar, Final, NamedTuple

from kschedx.advice.edits.creation import LowerSecurityLevel, UnreadFieldEdit
from kschedx.advice.edits.edit import Edit, FixScope
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.meta import with_facts
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, SecurityRefusal
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import Traits
from kschedx.rows.row import Label, Row


class _RequiredField(NamedTuple):
    """A field of securityContext, with the value that Pod Security requires."""

    name: str
    value: Any
    is_pod_level: bool
    """Whether the pod's securityContext can set the field for all containers."""


_REQUIRED_FIELDS: Final = frozendict() | {
    "escalation-unset": _RequiredField("allowPrivilegeEscalation", value=False, is_pod_level=False),
    "drop-unset": _RequiredField("capabilities", value={"drop": ["ALL"]}, is_pod_level=False),
    "root-unset": _RequiredField("runAsNonRoot", value=True, is_pod_level=True),
    "seccomp-unset": _RequiredField(
        "seccompProfile", value={"type": "RuntimeDefault"}, is_pod_level=True
    ),
}
"""The field that satisfies each rule, by the rule's code."""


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
        names = ", ".join(_REQUIRED_FIELDS[rule].name for rule in self.rules)
        return f"set {names} in securityContext"

    def describe(self, scope: FixScope) -> str:
        return f"set the missing securityContext fields in {scope.workload_text}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        if "root-unset" in self.rules:
            yield Row(Label.NOTE, "an image that runs as root also needs runAsUser")

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        remaining_traits = ((rule, place) for rule, place in self.traits if rule not in self.rules)
        return with_facts(
            super().apply_to_workload(workload), security_traits=frozenset(remaining_traits)
        )

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        return tuple(
            {"op": "add", "path": path + pointer, "value": value}
            for pointer, value in self._additions()
        )

    def _additions(self) -> Iterator[tuple[str, Any]]:
        """Yield each value to add, after its JSON pointer relative to the pod's spec."""
        fields_by_place: dict[str, dict[str, Any]] = {}
        for rule, place in sorted(self.traits):
            if rule not in self.rules:
                continue
            name, value, is_pod_level = _REQUIRED_FIELDS[rule]
            if name == "capabilities" and (name, place) in self.traits:
                # The container has capabilities already. Set only `drop`, so that its `add` stays.
                name = "capabilities/drop"
                value = value["drop"]
            fields_by_place.setdefault("" if is_pod_level else place, {})[name] = value

        for place, fields in sorted(fields_by_place.items()):
            has_security_context = ("context", place) in self.traits
            if has_security_context:
                for name, value in fields.items():
                    yield f"{place}/securityContext/{name}", value
            else:
                # A JSON patch cannot add a field below a parent that does not exist.
                yield f"{place}/securityContext", fields


def _edits_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    """Yield the edit that adds the missing fields, or one that lowers the namespace's level."""
    if not isinstance(refusal, SecurityRefusal):
        return
    if refusal.only_lacks_fields:
        # A Windows pod must not set these fields, and a seccomp annotation must agree with them.
        if refusal.traits.isdisjoint({("windows", ""), ("own-seccomp", "")}):
            missing = tuple(rule.code for rule in refusal.violated_rules)
            yield CompleteSecurityContext(refusal.traits, missing)
    elif admission.snapshot.get(Namespace, workload.namespace):
        yield LowerSecurityLevel(workload.namespace, refusal.accepting_level)


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_refusal)
