"""A workload that is proved to complete also completes in a simulation."""

from hypothesis import assume, given

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.scenarios.rollout.new_pods import extra_pods
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from tests.builders import control_plane
from tests.laws import conditional_law
from tests.replay.simulate.clusters import (
    choice,
    cluster,
    crowded,
    daemon_set,
    deployment,
    node,
    options,
    pod,
    scheduler,
    stateful_set,
    workload,
)
from tests.replay.simulate.random_clusters import clusters


def _proved(snapshot: Snapshot, name: str = "web") -> bool:
    plane = control_plane(scheduler())
    room_to_spare = CapacityProof(plane, snapshot, extra_pods(plane, snapshot))
    return room_to_spare.proves_completion(workload(snapshot, name))


def _outcome(snapshot: Snapshot, name: str = "web") -> ChangeOutcome:
    steps = [with_restart(workload(snapshot, name))]
    return simulate_upgrade(snapshot, steps, choice(), options()).outcome


@conditional_law(examples=60)
@given(clusters())
def test_proved_rollout_completes_in_every_order(snapshot: Snapshot) -> None:
    assume(_proved(snapshot))

    assert _outcome(snapshot) is ChangeOutcome.COMPLETES


@conditional_law(examples=60)
@given(crowded())
def test_proved_rollout_completes_with_any_new_pod(snapshot: Snapshot) -> None:
    assume(_proved(snapshot, "db"))

    assert _outcome(snapshot, "db") is ChangeOutcome.COMPLETES


TWO = (node("n1"), node("n2"))


def test_rollout_is_proved_if_no_other_pod_fits_the_freed_capacity() -> None:
    assert _proved(cluster(*TWO, stateful_set("web", "3", "n1", "n2")))
    assert _proved(cluster(*TWO, daemon_set("web", "3", "n1", "n2")))
    assert _proved(cluster(*TWO, stateful_set("web", "3", "n1"), pod("giant", "8")))


def test_rollout_is_not_proved_if_a_pending_pod_would_fit() -> None:
    assert not _proved(cluster(*TWO, stateful_set("web", "3", "n1", "n2"), pod("hungry", "3")))


def test_rollout_is_not_proved_if_a_pending_pod_fits_after_several_deletions() -> None:
    """Replacements go elsewhere one by one, until n1 has enough room for the waiting pod."""
    spacious = (node("n1"), node("n2", "2500m"), node("n3", "2"))
    snapshot = cluster(
        *spacious, stateful_set("web", "1500m", "n1", "n1", "n2"), pod("hungry", "3")
    )

    assert not _proved(snapshot)


def test_surging_rollout_is_proved_only_with_capacity_for_one_more_pod() -> None:
    workload_spec = {
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    }

    assert not _proved(
        cluster(*TWO, deployment("web", "3", "n1", "n2", workload_spec=workload_spec))
    )
    assert _proved(cluster(*TWO, deployment("web", "3", "n1", workload_spec=workload_spec)))


def test_rollout_is_not_proved_if_a_new_pod_would_fit() -> None:
    full = pod("full", "1", on="n2")
    parts = (*TWO, stateful_set("web", "3", "n1", "n2"), full)

    assert _proved(cluster(*parts, pod("beside", "1", on="n1")))
    assert not _proved(cluster(*parts, deployment("other", "1", "n1")))


def test_a_waiting_pod_with_affinity_is_harmless_if_the_nodes_are_too_small_for_it() -> None:
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [_TERM]}}
    parts = (*TWO, stateful_set("web", "3", "n1", "n2"))

    assert _proved(cluster(*parts, pod("giant", "8", affinity=apart)))
    assert not _proved(cluster(*parts, pod("hungry", "3", affinity=apart)))


_TERM = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}


def test_rollout_is_not_proved_if_a_pending_pod_could_repel_the_replacement() -> None:
    """It is too large for n1, but gets n2 while web-0 is gone, and then repels its replacement."""
    zone = {"zone": "z"}
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    snapshot = cluster(
        node("n1", "2500m", labels=zone),
        node("n2", labels=zone),
        stateful_set("web", "2500m", "n1"),
        pod("beside", "500m", on="n2"),
        pod("shy", "3", affinity=apart),
    )

    assert not _proved(snapshot)
    assert _outcome(snapshot) is ChangeOutcome.STUCK


def test_rollout_is_not_proved_if_a_pod_evicted_elsewhere_could_take_the_capacity() -> None:
    """The important pod takes n2, and the pod that it evicts there takes the room of web-0."""
    web = stateful_set("web", "2500m", "n1", priority=10, preemptionPolicy="Never")
    snapshot = cluster(
        node("n1", "2500m"),
        node("n2"),
        web,
        deployment("small", "2", "n2"),
        pod("important", "4", priority=10),
    )

    assert not _proved(snapshot)
    assert _outcome(snapshot) is ChangeOutcome.STUCK
