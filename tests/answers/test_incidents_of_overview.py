"""The overview begins with the largest incident, and names its zone, pool or component."""

from tests.diagnosis.leads import incidents
from tests.replay.simulate.clusters import Raw, deployment, node, pod, stateful_set
from tests.replay.simulate.drains import HOST, ZONE, answer, with_volumes

POOL = "eks.amazonaws.com/nodegroup"
UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}


def nodes(pool: str, zones: str, *, down: str = "") -> list[Raw]:
    """Return a node for each letter in `zones`. Those in the zones `down` are unreachable."""
    found = [node(f"{pool}-{n}", labels={POOL: pool, ZONE: z}) for n, z in enumerate(zones, 1)]
    for each, zone in zip(found, zones, strict=True):
        if zone in down:
            each["spec"] = {"taints": [UNREACHABLE]}
    return found


def spread(name: str, key: str, *places: str) -> list[Raw]:
    rule = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule"}
    rule["labelSelector"] = {"matchLabels": {"app": name}}
    return deployment(name, "100m", *places, topologySpreadConstraints=[rule])


def names(row: Raw) -> list[str]:
    return sorted(each.partition("/")[2] for each in row["workloads"])


def test_zone_outage_is_one_entry_before_a_smaller_workload_that_is_down() -> None:
    db = with_volumes(stateful_set("db", "1", "main-1", ""), ZONE, "a", "b")
    huge = deployment("huge", "9", "", "")
    found = answer(
        [nodes("main", "abb", down="b"), db, spread("web", ZONE, "main-1", "", ""), huge], "why"
    )
    first, second = found.report["overview"]

    assert found.screen.verdict.startswith("3 pods of 2 workloads wait because zone b is unreach")
    assert "5 pods are Pending, for 2 reasons" in found.screen.verdict
    assert (first["incident"]["kind"], first["incident"]["name"]) == ("zone", "b")
    assert (names(first), names(second)) == (["db", "web"], ["huge"])
    assert first["remedy"].startswith("Repair the machine")


def test_dead_node_of_a_zone_that_works_is_no_zone_outage() -> None:
    main = nodes("main", "abb")
    main[1]["spec"] = {"taints": [UNREACHABLE]}
    db = with_volumes(stateful_set("db", "1", ""), HOST, "main-2")
    found = answer([main, db, spread("web", HOST, "main-1", "main-3", "")], "why")
    (row,) = found.report["overview"]

    assert (row["incident"]["kind"], row["incident"]["name"]) == ("nodes", "main-2")
    assert "zone" not in found.screen.verdict


def full_pool() -> list[Raw | list[Raw]]:
    """Pool spot lacks cpu for six workloads, and memory for one."""
    on_spot = {"nodeSelector": {POOL: "spot"}}
    filler, large = pod("filler", "3800m", on="spot-1"), deployment("cache", "100m", "", **on_spot)
    for each in (filler, large[-1], *(item["spec"]["template"] for item in large[:2])):
        each["spec"]["containers"][0]["resources"]["requests"]["memory"] = "9Gi"
    small = [deployment(f"worker{n}", "500m", "", **on_spot) for n in range(6)]
    return [nodes("spot", "a"), nodes("main", "a"), filler, large, *small, pod("huge", "9")]


def test_full_pool_is_one_entry_with_all_workloads_and_a_fix_for_all() -> None:
    found = answer(full_pool(), "why")
    first, _ = found.report["overview"]

    assert found.screen.verdict.startswith("7 pods of 7 workloads wait because pool spot is full.")
    assert all(f"default/{name}" in found.text for name in names(first))
    assert "all 7 waiting pods are scheduled" in first["remedy"]


def test_pool_has_lost_only_the_nodes_that_no_autoscaler_removed() -> None:
    def event(name: str, reason: str, time: str = "09:00") -> Raw:
        return {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": f"{name}.{reason}".lower(), "namespace": "default"},
            "involvedObject": {"kind": "Node", "name": name},
            "reason": reason,
            "lastTimestamp": f"2026-03-01T{time}:00Z",
        }

    gone = [event(name, "DeletingNode") for name in ("spot-2", "spot-3", "spot-4", "main-2")]
    others = [event("spot-4", "ScaleDown"), event("main-1", "NodeNotReady", "09:20")]

    assert "pool spot lost 2 nodes 20m ago" in answer([*full_pool(), gone, others], "why").text


def test_change_of_a_rule_is_tested_for_all_workloads() -> None:
    main = nodes("main", "a")
    main[0]["spec"] = {"taints": [{"key": "team", "value": "x", "effect": "NoSchedule"}]}
    waiting = [deployment(name, "1500m", "", nodeSelector={POOL: "main"}) for name in "abc"]
    found = answer([main, nodes("other", "a"), *waiting, pod("huge", "9")], "why")

    assert "same change in each workload, only 2 of the 3 waiting pods" in found.text


def test_pods_that_wait_for_one_broken_component_in_different_ways_are_one_entry() -> None:
    objects, kind, key = incidents.NEEDS["network"]
    tainted = incidents.node("n2", taints=[{"key": "zelkor.io/starting", "effect": "NoSchedule"}])
    tainted["metadata"]["labels"] = {"role": "api"}
    api = incidents.pod("api", nodeSelector={"role": "api"})
    agent = incidents.program(kind, key, incidents.CRASHING, ("n1", "n2"))
    found = answer(
        [objects, tainted, api, agent, incidents.pod("huge", **incidents.containers(cpu="9"))],
        "why",
    )
    first = found.report["overview"][0]

    assert len({each["diagnosis"]["code"] for each in found.report["explanations"]}) == 3
    assert found.screen.verdict.startswith(f"2 pods wait because DaemonSet {key} is not healthy.")
    assert (first["incident"]["kind"], names(first)) == ("component", ["api", "web"])
