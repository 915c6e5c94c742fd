"""The fixes for a pod that Volcano does not place because of its queue or its gang."""

from collections.abc import Iterator

from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import new_object
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting, find_pods_step
from kschedx.advice.remedies.diagnosis_steps.proposals import lead_steps
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import inflect
from kschedx.diagnosis.explain.diagnoses.scheduler.volcano import GangWaits
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.gangs import GroupExplanation, GroupState
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.printed_commands import delete_command, kschedx, kubectl


def gang_waits_steps(found: GangWaits, evidence: Evidence) -> Iterator[ManualStep]:
    if evidence.snapshot.get(PodGroup, found.group) is not None:
        yield reading_step("Ask about the whole gang", kschedx("why", f"pg/{found.group}"))
    elif found.group:
        action = f"Create PodGroup {found.group}, or correct its name in the pod"
        diff = new_object("PodGroup", found.group, {"minMember": "NUMBER_OF_PODS"})
        yield ManualStep(
            action, result="Volcano tries the pod", remedy=RemedyKind.CREATE_MISSING, diff=diff
        ).with_check(
            checks.get(
                "podgroups.scheduling.volcano.sh",
                "-n",
                evidence.pod.namespace,
                look_for="a similar name",
            )
        )
    else:
        yield find_pods_step("Check that Volcano's controller runs")


def gang_step(group: GroupExplanation) -> ManualStep | None:
    """Return the advice for a group that waits for terminating pods or for Volcano, or None."""
    if repairs := [step for lead in group.leads for step in lead_steps(lead)]:
        return repairs[0]
    if group.is_refused:
        return ManualStep(
            f"Move or delete {group.name_pods(group.evicted)}",
            (
                Row(Label.HARM, "stops what runs there"),
                Row(Label.ASK, f"the owner of {inflect(len(group.evicted), 'that pod', 'them')}"),
            ),
            delete_command(group.evicted),
            until="until the owner has agreed",
            deleted_pods=group.evicted,
            result="the gang gets that room",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(
            Check(
                kubectl("logs", "deployment/volcano-scheduler", "-n", "volcano-system"),
                "why it evicts nothing",
            )
        )
    if group.stalled:
        is_admitted = group.state is GroupState.ADMITTED and not group.is_held
        name = "volcano-controllers" if is_admitted else "volcano-scheduler"
        command = kubectl("logs", f"deployment/{name}", "-n", "volcano-system")
        return reading_step(
            f"Check that {name} runs, and read its log",
            command,
            look_for="lines that name the job",
        )
    if not group.overdue:
        return advise_waiting("Wait until those pods have terminated") if group.leaving else None
    namespace, _, name = group.overdue[0].partition("/")
    return reading_step(
        f"Find out why {group.name_pods(group.overdue[:1])} does not end",
        kubectl("get", "pod", name, "-n", namespace, "-o", "yaml"),
        look_for="its finalizers, and whether its node is still there",
    )
