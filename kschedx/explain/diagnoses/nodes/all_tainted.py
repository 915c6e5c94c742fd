"""The diagnosis for a pod that is kept off every node by a taint."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Final, Self

from kschedx.api.node import Taint
from kschedx.api.words import few_names, join_names
from kschedx.ecosystem.taints import purpose_of
from kschedx.engine.causes.placement import UntoleratedTaint
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.nodes.taints import (
    MAX_TOLD,
    left_by_taint,
    near_miss,
    taint_sentences,
    tainted_nodes,
)
from kschedx.explain.diagnoses.nodes.wording import all_left
from kschedx.explain.evidence import Evidence
from kschedx.explain.funnel import Stage
from kschedx.explain.remark import Remark, remark
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.nodes import RemoveTaint

_SYSTEM_PRIORITY: Final = 2_000_000_000
"""The lowest priority that is reserved for system pods."""


class AllTainted(Diagnosis):
    """Every node that the pod may use has a taint that it does not tolerate.

    Such taints reserve nodes for a purpose, or mark them as spot, arm64 or GPU nodes.
    """

    code: ClassVar[str] = "all-tainted"
    helps: ClassVar[str] = (
        "Tolerate the taint if the pod belongs on such nodes. Otherwise add a pool without taints."
    )

    taints: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pairs = left_by_taint(evidence)
        if not pairs or any(group.stage is Stage.HARDWARE for group in evidence.funnel.excluded):
            return None
        return cls(tuple(str(taint) for taint, _ in pairs))

    def reason(self, evidence: Evidence) -> str:
        which = "every node that it may use" if evidence.funnel.excluded else "every node"
        if len(evidence.funnel.left_nodes) == 1:
            which = all_left(evidence)
        return f"{which} has a taint that it does not tolerate"

    def shared_reason(self, evidence: Evidence) -> str:
        keys = dict.fromkeys(taint.key for taint, _ in left_by_taint(evidence))
        return f"does not tolerate the taint {few_names(list(keys), 'or')}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        pairs = left_by_taint(evidence)
        yield from taint_sentences(pairs)
        yield from near_miss([taint for taint, _ in pairs], evidence)

    def needs_funnel(self, evidence: Evidence) -> bool:
        others = any(group.stage is not Stage.PINNED for group in evidence.funnel.excluded)
        return others or len(self.taints) > MAX_TOLD

    def allows(self, edits: Edits) -> bool:
        """Veto fixes that remove a well-known taint, because the provider would restore it."""
        return not any(
            isinstance(edit, RemoveTaint) and purpose_of(edit.key, edit.value) for edit in edits
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.pod
        for cause in dict.fromkeys(evidence.causes.examples(UntoleratedTaint)):
            taint = Taint(cause.key, cause.value, cause.effect)
            tolerated = {own.effect for own in pod.spec.tolerations if own.key == taint.key}
            if effects := sorted(tolerated - {"", taint.effect}):
                nodes = tainted_nodes(evidence)[taint]
                yield remark(
                    "tolerated-with-other-effect",
                    f"the pod tolerates {taint.key} only with effect {join_names(effects)}, "
                    f"not {taint.effect}",
                    *(node.node for node in nodes),
                    key=taint.key,
                    effect=taint.effect,
                    tolerated_effects=effects,
                    node_count=len(nodes),
                )
            if (priority := evidence.attempt.pod.priority) >= _SYSTEM_PRIORITY:
                yield remark(
                    "priority-is-no-toleration",
                    f"priority {priority} does not override taints, only a toleration does",
                    priority=priority,
                    key=taint.key,
                )
