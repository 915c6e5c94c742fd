"""What kube-scheduler remembers is what it would decide again."""

from collections import Counter
from random import Random
from typing import Any

import msgspec
import pytest

from benchmarks.clusters import every_node
from benchmarks.clusters.objects import write_list
from kschedx.base.record import replace
from kschedx.cli.main import run
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.selectors import from_labels
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.decision import Decision, decision_of
from kschedx.replay.schedulers.kube.configuration import parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from kschedx.replay.schedulers.kube.decision_cache import DecisionCache
from tests.builders import RELEASE, cluster, node, pod

EMPTY = cluster(node("n1"), node("n2", allocatable={"cpu": "2"}))
EPHEMERAL = {
    "volumes": [
        {"name": "e", "ephemeral": {"volumeClaimTemplate": {"spec": {"accessModes": ["x"]}}}}
    ]
}
Step = tuple[Any, ClusterView]


def asking(cpu: str, name: str = "p", **more: Any) -> Any:
    return pod(name, requests={"cpu": cpu}, **more)


def held_for(cpu: str) -> ClusterView:
    """n1 is held for a more important pod of this size."""
    other = asking(cpu, "other", priority=5, status={"nominatedNodeName": "n1"})
    return EMPTY.with_pending_pod(EMPTY.view(other))


CASES: dict[str, list[Step]] = {
    "a pod of that name with another request, and an ephemeral volume": [
        (asking("9", spec=EPHEMERAL), EMPTY),
        (asking("1", spec=EPHEMERAL), EMPTY),
    ],
    "a pod of that name with another request, and a nominated node": [
        (asking("9", status={"nominatedNodeName": "n2"}), EMPTY),
        (asking("1", status={"nominatedNodeName": "n2"}), EMPTY),
    ],
    "another nominated node": [
        (asking("1", status={"nominatedNodeName": "n1"}), EMPTY),
        (asking("1", status={"nominatedNodeName": "n2"}), EMPTY),
    ],
    "a nominated pod that shrinks": [
        (asking("3"), held_for("4")),
        (asking("3"), held_for("1")),
    ],
    "a nominated pod that grows": [
        (asking("3"), held_for("1")),
        (asking("3"), held_for("4")),
    ],
    "a pod with a scheduling gate": [
        (asking("1", spec={"schedulingGates": [{"name": "g"}]}), EMPTY),
    ],
    "a pod of another scheduler": [(asking("1", spec={"schedulerName": "volcano"}), EMPTY)],
}


def essence(decision: Decision) -> object:
    """The nodes; where there are none, why."""
    return decision.best_nodes or (
        decision.rejecting_plugins,
        dict(decision.node_count_by_cause),
        decision.unknown_reason,
    )


def remembered_and_fresh(scheduler: KubeScheduler, steps: list[Step]) -> tuple[list[object], ...]:
    memory = scheduler.new_decision_cache()
    remembered, fresh = [], []
    for item, at in steps:
        view: PodView = at.view(item)
        remembered.append(essence(memory.session([view], at)[view.key]))
        fresh.append(essence(decision_of(scheduler.attempt(view, at, every_rule=False))))
    return remembered, fresh


@pytest.mark.parametrize("steps", CASES.values(), ids=CASES)
def test_cached_decisions_equal_fresh_ones_after_changes(steps: list[Step]) -> None:
    remembered, fresh = remembered_and_fresh(KubeScheduler(RELEASE), steps)

    assert remembered == fresh


@pytest.mark.parametrize("point", ["preScore", "score"])
def test_a_plugin_that_is_not_replayed_may_score_any_node(point: str) -> None:
    plugins = {point: {"enabled": [{"name": "Mine", "weight": 5}]}}
    configuration = parse_configuration(
        {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "profiles": [{"schedulerName": "default-scheduler", "plugins": plugins}],
        }
    )
    scheduler = KubeScheduler(RELEASE, configuration)

    assert remembered_and_fresh(scheduler, [(asking("1"), EMPTY)]) == (
        [("n1", "n2")],
        [("n1", "n2")],
    )


def full_cluster(random: Random) -> ClusterView:
    """Nodes in any order, whose pods often tie in size, priority or age. A budget covers some."""
    sizes, priorities, days = (
        random.sample(values, random.randint(1, len(values)))
        for values in ([500, 1000, 2000], [-5, 0, 3, 20], [None, 1, 2, 3])
    )
    spec = {"selector": {"matchLabels": {"protected": "True"}}}
    raw = {"metadata": {"name": "b", "namespace": "default"}, "spec": spec}
    objects: list[Any] = [msgspec.convert(raw, PodDisruptionBudget)]
    protected = random.choice([0, 0.2, 0.9])
    for name in random.sample([f"n{number}" for number in range(12)], 12):
        objects.append(node(name))
        free = 4000
        while (size := random.choice(sizes)) <= free:
            free, day = free - size, random.choice(days)
            objects.append(
                asking(
                    f"{size}m",
                    f"{name}-{free}",
                    node=name,
                    priority=random.choice(priorities),
                    started=day and f"2026-01-0{day}T00:00:00Z",
                    labels={"protected": str(random.random() < protected)},
                )
            )
    nominated = {"nominatedNodeName": f"n{random.randrange(24)}"}
    return cluster(*objects, asking("1", "rival", priority=30, status=nominated))


def test_preemption_without_ties_finds_the_same_first_node_with_fewer_dry_runs() -> None:
    tried = {True: 0, False: 0}
    for seed in range(400):
        random = Random(seed)
        full, wanted = full_cluster(random), asking(random.choice("234"), priority=10)
        first = []
        for with_ties in tried:
            decisions = KubeScheduler(RELEASE).new_decision_cache()
            decisions.with_ties = with_ties
            found = decisions.decide(full.view(wanted), full).preemption
            first.append(found and [found.candidates[name] for name in found.best_nodes[:1]])
            tried[with_ties] += len(found.candidates) if found else 0
        assert first[0] == first[1], seed
    assert 0 < tried[False] < tried[True]


def with_rule(random: Random, name: str, **more: Any) -> Any:
    """A pod of one of two apps, with one of the rules that read other nodes."""
    labels, key = {"app": random.choice("ab")}, random.choice(["zone", "host"])
    term = {"topologyKey": key, "labelSelector": {"matchLabels": {"app": random.choice("ab")}}}
    when = random.choice(["DoNotSchedule", "DoNotSchedule", "ScheduleAnyway"])
    spread = {"topologySpreadConstraints": [{**term, "maxSkew": 1, "whenUnsatisfiable": when}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    side = random.choice(["podAffinity", "podAntiAffinity"])
    spec = random.choice([spread, spread, spread, {"affinity": {side: required}}, {}])
    return asking(random.choice("123"), name, labels=labels, spec=spec, **more)


def changed_once(random: Random, at: ClusterView, name: str) -> ClusterView:
    """The cluster after a pod has come, gone or been nominated, or its budget has changed."""
    host = random.choice(list(at.nodes))
    spec = {"selector": {"matchLabels": {"app": "a"}}}
    raw = {"metadata": {"name": "b", "namespace": "default"}, "spec": spec}
    raw["status"] = {"disruptionsAllowed": random.randrange(2)}
    changes = [
        lambda: at.with_objects([with_rule(random, name, node=host, priority=random.randrange(3))]),
        lambda: at.without_pods([view.key for view in at.nodes[host].pods[:1]]),
        lambda: at.with_objects(
            [asking("1", "held", priority=5, status={"nominatedNodeName": host})]
        ),
        lambda: at.with_objects([msgspec.convert(raw, PodDisruptionBudget)]),
    ]
    return random.choices(changes, [4, 1, 1, 2])[0]()


def test_cached_decisions_equal_fresh_ones_for_pods_whose_filters_read_other_nodes() -> None:
    scheduler, kinds = KubeScheduler(RELEASE), Counter()
    for seed in range(30):
        random, memory = Random(seed), scheduler.new_decision_cache()
        at = cluster(
            *(node(f"n{n}", labels={"zone": f"z{n % 3}", "host": f"n{n}"}) for n in range(5))
        )
        pods = [at.view(with_rule(random, f"p{n}", priority=random.randrange(4))) for n in range(3)]
        for number in range(2):  # replicas of the first, which wait for their victims
            status = msgspec.structs.replace(pods[0].pod.status, nominated_node_name=f"n{number}")
            metadata = msgspec.structs.replace(pods[0].pod.metadata, name=f"nominated-{number}")
            pods.append(at.view(Pod(metadata=metadata, spec=pods[0].pod.spec, status=status)))
            at = at.with_pending_pod(pods[-1])
        for step in range(30):
            at = changed_once(random, at, f"other-{step}")
            for view in pods:
                cached = memory.decide(view, at)
                fresh = decision_of(scheduler.attempt(view, at, every_rule=False))
                victims = [d.preemption.candidates if d.preemption else {} for d in (cached, fresh)]
                assert (essence(cached), victims[0]) == (essence(fresh), victims[1]), (seed, step)
                kinds[bool(fresh.best_nodes), bool(victims[1])] += 1
    assert len(kinds) == 3
    assert min(kinds.values()) > 300


def test_cached_decisions_equal_fresh_ones_after_many_nodes_change_at_once() -> None:
    random = Random(0)
    taints = [(), (Taint("a", effect="NoSchedule"),), (Taint("b", effect="NoSchedule"),)]
    nodes = [node(f"n{number}") for number in range(60)]
    at = cluster(*nodes[:40])
    steps: list[Step] = []
    for _ in range(12):
        chosen = random.sample(nodes, 30)
        at = at.with_objects(
            replace(item, spec=replace(item.spec, taints=random.choice(taints))) for item in chosen
        )
        at = at.without_node(random.choice(sorted(at.nodes)))
        steps += [(asking("100m"), at), (asking("1000"), at)]

    remembered, fresh = remembered_and_fresh(KubeScheduler(RELEASE), steps)

    assert remembered == fresh


def test_cached_decisions_equal_fresh_ones_while_many_pods_wait_for_victims(tmp_path, monkeypatch):
    decide, nominated = DecisionCache.decide, set()

    def compare(self, view, at):
        cached = decide(self, view, at)
        fresh = decision_of(self.scheduler.attempt(view, at, every_rule=False))
        assert essence(cached) == essence(fresh)
        if view.is_nominated and not fresh.best_nodes:
            assert cached.preemption.eligible == fresh.preemption.eligible
            assert cached.preemption.best_nodes[:1] == fresh.preemption.best_nodes[:1]
            nominated.add(view.labels["app"])
        return cached

    monkeypatch.setattr(DecisionCache, "decide", compare)
    write_list(path := tmp_path / "cluster.json", every_node.evicting(nodes=16))

    assert run(["why", "agent-0", "-f", str(path), "--complete"]) == 0
    assert nominated == {"agent", "api", "search", "shop", "web"}


def test_pods_for_a_spread_are_counted_again_only_if_their_namespace_changes(monkeypatch):
    select, counted = ClusterView.select_pods, []
    monkeypatch.setattr(
        ClusterView, "select_pods", lambda *args: counted.append(1) or select(*args)
    )
    spread = {"topologyKey": "zone", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    spec = {"topologySpreadConstraints": [{**spread, "labelSelector": {"matchLabels": {"a": "b"}}}]}
    scheduler, at = KubeScheduler(RELEASE), cluster(node("n1", labels={"zone": "z"}))

    for number, namespace in enumerate(["other", "other", "other", "default"]):
        at = at.with_objects([asking("1", f"placed-{number}", node="n1", namespace=namespace)])
        scheduler.prepare_rules(at.view(asking("1", f"new-{number}", spec=spec)), at)

    assert len(counted) == 2


def test_selected_pods_equal_those_of_a_fresh_view_after_changes() -> None:
    selector = from_labels({"app": "a"})

    def keys(view: ClusterView) -> dict[str, list[str]]:
        found = view.select_pods("default", selector)
        return {name: [each.key for each in pods] for name, pods in found.items()}

    random, at = Random(0), cluster(*(node(f"n{n}") for n in range(5)))
    for step in range(200):
        at = changed_once(random, at, f"other-{step}")
        fresh = cluster().with_nodes(at.nodes.values())
        assert keys(at) == keys(fresh), step
    assert keys(at)


def test_pods_that_differ_only_in_their_preemption_policy_do_not_share_a_decision() -> None:
    full = cluster(node("n1"), asking("4", "low", node="n1"))
    memory, found = KubeScheduler(RELEASE).new_decision_cache(), []

    for policy in ("PreemptLowerPriority", "Never"):
        wanted = asking("1", priority=5, spec={"preemptionPolicy": policy})
        found.append(memory.decide(full.view(wanted), full).preemption.best_nodes)

    assert found == [("n1",), ()]


def test_placing_gives_the_nodes_and_victims_of_a_full_attempt() -> None:
    scheduler, found = KubeScheduler(RELEASE), set()
    for seed in range(300):
        random = Random(seed)
        full = full_cluster(random)
        closed = random.sample(list(full.nodes.values()), 4)
        full = full.with_objects(each.node.with_cordon(unschedulable=True) for each in closed)
        view = full.view(asking(random.choice(["500m", "2"]), priority=10))
        whole = scheduler.attempt(view, full)
        quick, evicting = scheduler.place(view, full), scheduler.place(view, full, dry_runs=True)

        assert (quick.best_nodes, quick.feasible_nodes) == (
            whole.best_nodes,
            whole.feasible_nodes,
        ), seed
        if whole.preemption:
            assert evicting.preemption.candidates == whole.preemption.candidates, seed
        found.add(bool(whole.best_nodes))
    assert found == {True, False}
