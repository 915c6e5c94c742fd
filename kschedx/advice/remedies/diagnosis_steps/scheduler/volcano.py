"""The advice for a pod that the Volcano scheduler does not place because of its queue or gang.

A gang is a PodGroup whose pods must start together. `gang_waits_steps` is for a question about one
of its pods, and `gang_step` for a question about the whole group. Both give manual steps: advice
that kschedx cannot test in a simulation.
"""

from collections.abc import Iterator

from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import new_object_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting, find_pods_step
from kschedx.advice.remedies.diagnosis_steps.proposals import lead_steps
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import inflect
from kschedx.diagnosis.diagnoses.scheduler.volcano import GangWaits
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.gangs import GroupExplanation, GroupState
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.wording.printed_commands import delete_command, kschedx, kubectl
from kschedx.rows.row import Label, Row


def gang_waits_steps(diagnosis: GangWaits, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to ask about the pod's PodGroup, or to provide a missing one."""
    if evidence.snapshot.get(PodGroup, diagnosis.group) is not None:
        yield reading_step("Ask about the whole gang", kschedx("why", f"pg/{diagnosis.group}"))
    elif diagnosis.group:
        action = f"Create PodGroup {diagnosis.group}, or correct its name in the pod"
        diff = new_object_diff("PodGroup", diagnosis.group, {"minMember": "NUMBER_OF_PODS"})
        yield ManualStep(
            action,
            expected_result="Volcano tries the pod",
            remedy=RemedyKind.CREATE_MISSING,
            diff=diff,
        ).with_check(
            checks.get(
                "podgroups.scheduling.volcano.sh",
                "-n",
                evidence.pod.namespace,
                look_for="a similar name",
            )
        )
    else:
        # Volcano's controller creates a PodGroup for a pod that names none.
        yield find_pods_step("Check that Volcano's controller runs")


def gang_step(group: GroupExplanation) -> ManualStep | None:
    """Return the advice for a PodGroup that waits for terminating pods or for Volcano itself.

    Return None if the group waits for neither.
    """
    # A lead is a fault behind the group's state, such as a broken scheduler.
    if repairs := [step for lead in group.leads for step in lead_steps(lead)]:
        return repairs[0]
    if group.is_refused:
        # In the simulation, Volcano evicts pods for the group. The real Volcano does not.
        return ManualStep(
            f"Move or delete {group.name_pods(group.evicted)}",
            (
                Row(Label.HARM, "stops what runs there"),
                Row(Label.ASK, f"the owner of {inflect(len(group.evicted), 'that pod', 'them')}"),
            ),
            delete_command(group.evicted),
            until_clause="until the owner has agreed",
            deleted_pods=group.evicted,
            expected_result="the gang gets that room",
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(
            Check(
                kubectl("logs", "deployment/volcano-scheduler", "-n", "volcano-system"),
                "why it evicts nothing",
            )
        )
    if group.stalled_rows:
        # Volcano should have acted minutes ago. Its scheduler admits a group and places the pods,
        # and in between its controller has to create them.
        is_admitted = group.state is GroupState.ADMITTED and not group.is_held
        name = "volcano-controllers" if is_admitted else "volcano-scheduler"
        command = kubectl("logs", f"deployment/{name}", "-n", "volcano-system")
        return reading_step(
            f"Check that {name} runs, and read its log",
            command,
            look_for="lines that name the job",
        )
    # `terminating_pods` has the terminating pods in the group's way, and `overdue` those that are
    # late.
    if not group.overdue:
        return (
            advise_waiting("Wait until those pods have terminated")
            if group.terminating_pods
            else None
        )
    namespace, _, name = group.overdue[0].partition("/")
    return reading_step(
        f"Find out why {group.name_pods(group.overdue[:1])} does not end",
        kubectl("get", "pod", name, "-n", namespace, "-o", "yaml"),
        look_for="its finalizers, and whether its node is still there",
    )
