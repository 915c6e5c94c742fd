"""The recorded message taken apart, and compared with the replayed one."""

import pytest

from kschedx.diagnosis.reported.agreement import (
    Agreement,
    AgreementStatus,
    FitErrorText,
    ReplayedResult,
    compare_with_recorded,
    parse_fit_error,
)
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodCondition, PodStatus
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NotModelled, SnapshotLacks
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed
from kschedx.replay.engine.traces import NodeTrace, PluginResult

TEXTS: dict[str, tuple[str, FitErrorText | None]] = {
    "counted reasons": (
        "0/12 nodes are available: 10 Insufficient cpu, 2 Too many pods.",
        FitErrorText(12, node_count_by_reason={"Insufficient cpu": 10, "Too many pods": 2}),
    ),
    "preemption's part": (
        "0/3 nodes are available: 3 Insufficient cpu. no new claims to deallocate, preemption: "
        "0/3 nodes are available: 3 No preemption victims found for incoming pod.",
        FitErrorText(
            3,
            node_count_by_reason={"Insufficient cpu": 3},
            preemption_text="no new claims to deallocate, preemption: 0/3 nodes are available: "
            "3 No preemption victims found for incoming pod",
        ),
    ),
    "two dots of 1.25": (
        "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: "
        "1 Preemption is not helpful for scheduling..",
        FitErrorText(
            1,
            node_count_by_reason={"Insufficient cpu": 1},
            preemption_text="preemption: 0/1 nodes are available: "
            "1 Preemption is not helpful for scheduling",
        ),
    ),
    "rejected before nodes": (
        '0/6 nodes are available: persistentvolumeclaim "a.b" not found. not found',
        FitErrorText(
            6, prefilter='persistentvolumeclaim "a.b" not found', preemption_text="not found"
        ),
    ),
    "a reason with a comma": (
        "0/2 nodes are available: 2 node(s) had taint {a: b}, that the pod didn't tolerate.",
        FitErrorText(
            2, node_count_by_reason={"node(s) had taint {a: b}, that the pod didn't tolerate": 2}
        ),
    ),
    "no reasons": ("0/2 nodes are available:", FitErrorText(2, node_count_by_reason={})),
    "a number that no cluster has": (f"0/{'9' * 5000} nodes are available: 1 a.", None),
    "another text": ("no nodes available to schedule pods", None),
}


@pytest.mark.parametrize(("message", "parts"), TEXTS.values(), ids=TEXTS.keys())
def test_fit_error_message_is_parsed_into_its_parts(
    message: str, parts: FitErrorText | None
) -> None:
    assert parse_fit_error(message) == parts


def pod_with(*conditions: PodCondition) -> Pod:
    return Pod(
        metadata=ObjectMeta(name="x", namespace="prod"), status=PodStatus(conditions=conditions)
    )


def unscheduled(message: str, reason: str = "Unschedulable") -> PodCondition:
    return PodCondition(
        type="PodScheduled",
        status="False",
        reason=reason,
        message=message,
        last_transition_time="2026-03-10T09:12:07Z",
    )


def rejected(*plugins: str) -> NodeTrace:
    return NodeTrace("n1", tuple(PluginResult(p, (SnapshotLacks("Node"),)) for p in plugins))


def attempt(message: str = "", **fields: object) -> Attempt:
    view = PodView.of(pod_with(), Accounting())
    return Attempt(view, "kube-scheduler 1.35", message=message, **fields)  # type: ignore[arg-type]


CPU = "0/12 nodes are available: 12 Insufficient cpu."
HELD = PluginResult("SchedulingGates", (NotModelled("gate"),))

COMPARED: dict[str, tuple[tuple[PodCondition, ...], Attempt, AgreementStatus, str]] = {
    "the same": ((unscheduled(CPU),), attempt(CPU), AgreementStatus.AGREES, ""),
    "another full stop": ((unscheduled(CPU + "."),), attempt(CPU), AgreementStatus.AGREES, ""),
    "no condition": ((), attempt(CPU), AgreementStatus.NONE_RECORDED, ""),
    "scheduled by now": (
        (PodCondition(type="PodScheduled", status="True"),),
        attempt(CPU),
        AgreementStatus.NONE_RECORDED,
        "",
    ),
    "another count": (
        (unscheduled("0/12 nodes are available: 11 Insufficient cpu, 1 Too many pods."),),
        attempt(CPU),
        AgreementStatus.DIFFERS,
        '"Insufficient cpu" recorded for 11 nodes, replayed for 12',
    ),
    "other nodes": (
        (unscheduled("0/11 nodes are available: 11 Insufficient cpu."),),
        attempt(CPU),
        AgreementStatus.DIFFERS,
        "recorded for 11 nodes, replayed for 12",
    ),
    "preemption differs": (
        (unscheduled(CPU + " preemption: not eligible due to preemptionPolicy=Never."),),
        attempt(CPU),
        AgreementStatus.DIFFERS,
        'the end differs: recorded "preemption: not eligible due to preemptionPolicy=Never", '
        'replayed ""',
    ),
    "before nodes against per node": (
        (unscheduled("0/12 nodes are available: pod has unbound claims."),),
        attempt(CPU),
        AgreementStatus.DIFFERS,
        'recorded "pod has unbound claims", replayed "per node"',
    ),
    "fits now": (
        (unscheduled(CPU),),
        attempt(best_nodes=("n1",), traces={"n1": NodeTrace("n1")}),
        AgreementStatus.DIFFERS,
        "recorded as fitting no node, replayed as fitting n1",
    ),
    "gated": (
        (unscheduled("Scheduling is blocked", "SchedulingGated"),),
        attempt("waiting", pre_enqueue_rejection=HELD),
        AgreementStatus.AGREES,
        "",
    ),
    "another scheduler's": (
        (unscheduled(CPU),),
        attempt(
            "",
            pre_enqueue_rejection=PluginResult(
                "", (SchedulerNotServed("mine", ("default-scheduler",)),)
            ),
        ),
        AgreementStatus.NOT_COMPARABLE,
        "the message is from another scheduler",
    ),
    "gates gone": (
        (unscheduled("Scheduling is blocked", "SchedulingGated"),),
        attempt(CPU),
        AgreementStatus.DIFFERS,
        "recorded as waiting for scheduling gates, replayed as tried",
    ),
    "tried before": (
        (unscheduled(CPU),),
        attempt("waiting", pre_enqueue_rejection=HELD),
        AgreementStatus.DIFFERS,
        "recorded as tried, replayed as not tried",
    ),
    "undecided": (
        (unscheduled(CPU),),
        attempt("", traces={"n1": rejected("VolumeBinding")}),
        AgreementStatus.NOT_COMPARABLE,
        "the replay is undecided",
    ),
    "a form of 1.8": (
        (
            unscheduled(
                "No nodes are available that match all of the following predicates:: X (3)."
            ),
        ),
        attempt(CPU),
        AgreementStatus.NOT_COMPARABLE,
        "the recorded message has an unknown format",
    ),
    "errors": (
        (unscheduled("running PreFilter plugin: a", "SchedulerError"),),
        attempt("running PreFilter plugin: b"),
        AgreementStatus.DIFFERS,
        'recorded "running PreFilter plugin: a", replayed "running PreFilter plugin: b"',
    ),
}


@pytest.mark.parametrize(
    ("conditions", "replayed", "status", "difference"), COMPARED.values(), ids=COMPARED.keys()
)
def test_recorded_and_replayed_messages_get_an_agreement_status(
    conditions: tuple[PodCondition, ...],
    replayed: Attempt,
    status: AgreementStatus,
    difference: str,
) -> None:
    agreement = compare_with_recorded(pod_with(*conditions), ReplayedResult.of(replayed))

    assert (agreement.status, agreement.difference) == (status, difference)


def test_the_recorded_message_is_kept() -> None:
    agreement = compare_with_recorded(pod_with(unscheduled(CPU)), ReplayedResult.of(attempt(CPU)))

    assert agreement == Agreement(AgreementStatus.AGREES, CPU, "2026-03-10T09:12:07Z")


def test_recorded_message_is_not_compared_after_what_if_changes() -> None:
    fits = ReplayedResult(best_nodes=("a",), has_what_if_changes=True)
    alike = ReplayedResult.of(attempt(CPU), has_what_if_changes=True)

    agreement = compare_with_recorded(pod_with(unscheduled(CPU)), fits)

    assert agreement.status is AgreementStatus.NOT_COMPARABLE
    assert agreement.difference == "recorded without your changes"
    assert compare_with_recorded(pod_with(unscheduled(CPU)), alike).status is AgreementStatus.AGREES
