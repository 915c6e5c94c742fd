"""The victims of several orders of events are counted as ranges."""

from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Range
from kschedx.replay.simulate.victim import PreemptedPod, VictimsByOrder


def victim(workload: str, *, returns: bool = True, revision: str = "1") -> PreemptedPod:
    name = ObjectName("Deployment", "default", workload)
    owner = Owner("ReplicaSet", "default", f"{workload}-{revision}")
    return PreemptedPod(f"default/{owner.name}-x", name, owner, 3, 0, "n1", returns=returns)


def test_an_order_that_spares_a_workload_counts_as_zero() -> None:
    victims = VictimsByOrder(((victim("web", returns=False),), (victim("api"),)))
    web, api = victims.by_workload().values()

    assert (victims.count, victims.left_pending) == (Range(1, 1), Range(0, 1))
    assert (web.count, web.left_pending) == (Range(0, 1), Range(0, 1))
    assert (api.count, api.left_pending) == (Range(0, 1), Range(0, 0))


def test_the_replica_sets_of_an_unread_deployment_add_up() -> None:
    victims = VictimsByOrder(((victim("web"), victim("web", revision="2")),))
    (web,) = victims.by_workload().values()

    assert (web.count, web.workload_size) == (Range(2, 2), 6)
