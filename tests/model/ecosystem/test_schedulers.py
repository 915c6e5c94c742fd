"""Other values of schedulerName: replayed if kube-scheduler is underneath, otherwise quoted."""

from pathlib import Path

import pytest

from kschedx.cli.main import run
from tests.diagnosis.cards import parts_of
from tests.lines import row_lines
from tests.model.ecosystem.clouds import Asker, full_node, pending, pod_spec

GKE = "gke.io/optimize-utilization-scheduler"
ON_GKE = full_node("n1", {"cloud.google.com/gke-nodepool": "default-pool"})
NO_ROOM = (
    "0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: "
    "0/1 nodes are available: 1 No preemption victims found for incoming pod."
)
SITUATIONS = {
    # the name, the pod's cpu, the recorded message
    "GKE's profile": (GKE, "3", None, "full-now"),
    "GKE's profile, and room": (GKE, "1", None, "fits-now"),
    "another of GKE's": ("gke.io/first-fit", "3", None, "full-now"),
    "a known one with an extender": ("stork", "3", NO_ROOM, "full-now"),
    "whose fit is not certain": ("stork", "1", "", "not-checked"),
    "an unknown one that writes like kube-scheduler": ("packer", "3", NO_ROOM, "full-now"),
    "an unknown one that does not": ("packer", "3", "no capacity", "scheduler-not-served"),
    "an unknown one that says nothing": ("packer", "3", None, "scheduler-not-served"),
    "one with rules of its own": ("yunikorn", "3", NO_ROOM, "scheduler-not-served"),
}


@pytest.mark.parametrize(
    ("name", "cpu", "message", "expected"), SITUATIONS.values(), ids=SITUATIONS
)
def test_situation_depends_on_the_scheduler_name(
    name: str, cpu: str, message: str | None, expected: str, asker: Asker
) -> None:
    cluster = [*ON_GKE, pending(pod_spec(cpu, schedulerName=name), message)]

    assert asker.why(cluster)["situation"] == expected
    assert asker.saved(cluster)["situation"] == expected


@pytest.mark.parametrize("name", [GKE, "secret-packer"])
def test_every_command_replays_a_scheduler_based_on_kube_scheduler(name: str, asker: Asker) -> None:
    urgent = pod_spec(schedulerName=name, priority=10)
    cluster = [*ON_GKE, pending(pod_spec(schedulerName=name), NO_ROOM)]

    assert asker.why(cluster)["fixes"]["items"]
    assert asker.ask(cluster, "verify")["pending"] == {"agrees": 1}
    preempted = asker.ask([*ON_GKE, pending(urgent, NO_ROOM)], "preempt", "p")
    assert preempted["nominated"] == ["n1"]
    assert [each["pod"]["name"] for each in preempted["candidates"][0]["victims"]] == ["on-n1"]
    assert asker.saved(cluster, "--redact")["situation"] == "full-now"
    assert "secret" not in (asker.folder / "snapshot.json").read_text()


def test_scores_of_a_provider_scheduler_are_unknown(asker: Asker) -> None:
    cluster = [*ON_GKE, *full_node("n2"), pending(pod_spec("1", schedulerName=GKE))]

    assert "undecided" in asker.ask(cluster, "score", "p")["message"]


def test_gke_scheduler_name_is_not_checked_outside_gke(asker: Asker) -> None:
    found = asker.why([*full_node("n1"), pending(pod_spec("1", schedulerName=GKE), None)])

    assert found["situation"] == "not-checked"
    assert "a scheduler that has tried none of its pods" in found["message"]


def test_the_reason_of_an_extender_is_quoted(asker: Asker) -> None:
    reason = "0/1 nodes are available: 1 No online node found with volume replica"
    message = f"{reason}. preemption: 0/1 nodes are available: 1 Preemption is not helpful."

    found = asker.why([*ON_GKE, pending(pod_spec("1", schedulerName="stork"), message)])

    assert f'Reported: "{reason}"' in row_lines(found["diagnosis"])
    assert found["agreement"]["status"] == "not-comparable"


def test_resources_that_an_extender_counts_are_no_cause(asker: Asker) -> None:
    spec = pod_spec("1", schedulerName="hami-scheduler")
    spec["containers"][0]["resources"]["limits"] = {"nvidia.com/gpumem": "3000"}

    assert asker.why([*ON_GKE, pending(spec)])["blockers"] == []


def test_message_and_queue_of_a_third_party_scheduler_are_quoted(asker: Asker) -> None:
    pod = pending(pod_spec(schedulerName="yunikorn"), "no quota.", labels={"queue": "root.ml"})

    found = asker.why([*ON_GKE, pod])

    assert found["message"].endswith("it waits in queue root.ml of its scheduler yunikorn.")
    assert 'Reported: "no quota"' in row_lines(found["diagnosis"])
    assert "Unsure" in [row["label"] for row in found["diagnosis"]["rows"]]


def test_daemon_set_on_autopilot_is_explained_by_missing_capacity(
    capsys: pytest.CaptureFixture[str],
) -> None:
    file = Path(__file__).parents[2] / "fixtures" / "clouds" / "autopilot-daemonset.yaml"

    assert run(["why", "monitoring/agent-pbfpf", "--complete", "-f", str(file)]) == 0
    assert (
        parts_of(capsys.readouterr().out).lacks({"verdict": "free cpu", "Needs": "300m cpu"}) == []
    )
