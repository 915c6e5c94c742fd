"""The fixes for a pod about which the replay cannot decide."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import few_names
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import event_rows
from kschedx.diagnosis.explain.diagnoses.scheduler.undecided import (
    KindsNotRead,
    RuleNotReplayed,
    SchedulerError,
    with_related,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.proposers.common_steps import events_step
from kschedx.diagnosis.explain.proposers.own_spec import spec_check
from kschedx.diagnosis.explain.proposers.proposer import Proposer
from kschedx.diagnosis.explain.proposers.scheduler.decision import log_steps
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.fixes.checks import Check
from kschedx.diagnosis.fixes.edits.manual import ManualStep, no_fix_step, saving_step
from kschedx.diagnosis.fixes.remedy_kinds import RemedyKind
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.optional import RESOURCE_CLAIM_TEMPLATE
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.snapshot.kinds import ALL

_STORAGE: Final = frozenset(("PersistentVolumeClaim", "PersistentVolume", "StorageClass"))
"""The storage kinds. They are fetched together, as a replay stops at the first that is missing."""


class KindsNotReadProposer(Proposer):
    diagnosis: KindsNotRead

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        # Short names, and no templates unless they are needed, keep the command on one line.
        kinds = with_related(found.kinds) - {RESOURCE_CLAIM_TEMPLATE.name} | set(found.kinds)
        kinds |= _STORAGE if kinds & _STORAGE else set()
        resources = ",".join(
            kind.short[0] if kind.short and not kind.custom else kind.resource
            for kind in ALL
            if kind.name in kinds
        )
        if found.forbidden:
            names = few_names(found.kinds)
            yield ManualStep(
                f"Ask for the right to list {names} objects, if you lack it",
                result="kschedx can check the pod",
                changes=False,
            ).with_check(Check(kubectl("auth", "can-i", "--list"), "the verb list for these kinds"))
        elif resources:
            yield saving_step(
                "Save the missing objects, and read them with another -f more.json",
                resources,
                Row(Label.NOTE, "if the cluster has none, add --complete"),
            )


class SchedulerErrorProposer(Proposer):
    diagnosis: SchedulerError

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        check = spec_check(evidence, "affinity", "the key or the value that the error quotes")
        step = no_fix_step("Look for the invalid value, first in the pod's affinity", check)
        yield replace(step, remedy=RemedyKind.CORRECT_VALUE)


class RuleNotReplayedProposer(Proposer):
    diagnosis: RuleNotReplayed

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not evidence.pod.metadata.uid:
            return
        if evidence.has_no_events or quoted_reason(evidence.pod) or any(event_rows(evidence)):
            yield from log_steps(evidence)
        else:
            yield events_step(evidence)
