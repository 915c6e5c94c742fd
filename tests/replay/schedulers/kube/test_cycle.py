"""What a report calls the scheduler."""

import pytest

from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR, Release, parse_release
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.builders import cluster, node, pod, pod_view


@pytest.mark.parametrize("minor", range(OLDEST_MINOR, NEWEST_MINOR + 1))
def test_scheduler_name_has_no_mark_for_a_supported_version(minor: int) -> None:
    assert KubeScheduler(Release(minor, 2)).name == f"kube-scheduler 1.{minor}.2"


@pytest.mark.parametrize(("minor", "mark"), [(33, " (untested with device claims)"), (34, "")])
def test_scheduler_name_marks_device_claims_before_they_were_stable(minor: int, mark: str) -> None:
    release = Release(minor, 2, {"DynamicResourceAllocation": True})

    assert KubeScheduler(release).name == f"kube-scheduler 1.{minor}.2{mark}"


@pytest.mark.parametrize(
    ("gates", "unknown"),
    [
        ({}, ("DynamicResources (needs --feature-gate DynamicResourceAllocation=true)",)),
        ({"DynamicResourceAllocation": False}, ()),
    ],
)
def test_device_claims_are_not_checked_where_their_gate_is_off_only_by_default(gates, unknown):
    waiting = pod_view(spec={"resourceClaims": [{"name": "gpu", "resourceClaimName": "gpu"}]})
    scheduler = KubeScheduler(parse_release("1.33", gates))

    attempt = scheduler.attempt(waiting, cluster(node("n1")))

    assert (
        attempt.unmodelled_filters
        == attempt.not_modelled
        == scheduler.not_modelled(waiting)
        == unknown
    )


def test_scheduler_name_shows_a_substituted_version() -> None:
    assert KubeScheduler(parse_release("v1.41.2")).name == (
        "kube-scheduler 1.38 in place of 1.41.2 (an untested version)"
    )


@pytest.mark.parametrize(
    ("version", "reasons", "nominated"),
    [
        ("1.31", "1 Insufficient cpu", ""),
        ("1.32", "1 Insufficient cpu, 2 node(s) didn't satisfy plugin(s) [NodeAffinity]", ""),
        (
            "1.32",
            (
                "1 Insufficient cpu, "
                "2 node(s) didn't satisfy plugin(s) [NodeAffinity NodeResourcesFit]"
            ),
            "n1",
        ),
    ],
)
def test_message_for_a_pinned_pod_counts_the_other_nodes(
    version: str, reasons: str, nominated: str
) -> None:
    """From 1.32 on; the plugin that rejects the nominated node is listed there, too."""
    pinned = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [pinned]}}
    waiting = pod_view(
        requests={"cpu": "1"},
        spec={"affinity": {"nodeAffinity": required}},
        status={"nominatedNodeName": nominated},
    )
    full = pod("full", requests={"cpu": "4"}, node="n1")
    view = cluster(node("n1"), node("n2"), node("n3"), full)

    attempt = KubeScheduler(parse_release(version)).attempt(waiting, view)

    assert attempt.message == (
        f"0/3 nodes are available: {reasons}. preemption: 0/3 nodes are available: "
        "1 No preemption victims found for incoming pod, "
        "2 Preemption is not helpful for scheduling."
    )
