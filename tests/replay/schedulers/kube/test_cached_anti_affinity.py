"""Cached decisions for pods with anti-affinity equal those of a full scheduling cycle."""

from typing import Any, Final
from unittest.mock import patch

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.decision import Decision, decision_of
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.builders import RELEASE, cluster, node, pod
from tests.laws import share_of

HOST: Final = "kubernetes.io/hostname"
NODES: Final = st.sampled_from(["n0", "n1", "n2"])
APPS: Final = st.sampled_from(["a", "a", "b"])


def term(app: str, key: str = HOST, **more: Any) -> dict[str, Any]:
    return {"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}, **more}


def apart(*terms: dict[str, Any]) -> dict[str, Any]:
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": list(terms)}}


AFFINITIES: Final = st.sampled_from(
    [
        apart(term("a")),
        apart(term("b")),
        apart(term("a"), term("b", namespaceSelector={})),
        apart(term("a", "rack")),
        apart(term("a", namespaceSelector={"matchLabels": {"team": "x"}})),
        {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term("b")]}},
        {
            "podAntiAffinity": {
                "preferredDuringSchedulingIgnoredDuringExecution": [
                    {"weight": 50, "podAffinityTerm": term("a")}
                ]
            }
        },
        {},
    ]
)
SPECS: Final = st.fixed_dictionaries(
    {
        "requests": st.sampled_from([{"cpu": "1"}, {"cpu": "3"}]),
        "priority": st.sampled_from([0, 10]),
        "spec": st.fixed_dictionaries({"affinity": AFFINITIES}),
    }
)


def changed(at: ClusterView, name: str, draw: Any) -> ClusterView:
    """The cluster after a pod comes, goes or is nominated, or a node changes its rack."""
    home, change = draw(NODES), draw(st.sampled_from(["run", "run", "go", "nominate", "move"]))
    if change == "go":
        return at.without_pods([view.key for view in at.nodes[home].pods[:1]])
    if change == "move":
        rack = draw(st.sampled_from([{}, {"rack": "n0"}, {"rack": home}]))
        return at.with_node(NodeView(node(home, labels={HOST: home, **rack}), at.nodes[home].pods))
    place = {"node": home} if change == "run" else {"status": {"nominatedNodeName": home}}
    return at.with_objects([pod(name, labels={"app": draw(APPS)}, **place, **draw(SPECS))])


def essence(decision: Decision) -> object:
    preemption = decision.preemption
    evicted = preemption and {
        name: [victim.key for victim in found.victims]
        for name, found in preemption.candidates.items()
    }
    return decision.best_nodes or (
        decision.rejecting_plugins,
        dict(decision.node_count_by_cause),
        decision.unknown_reason,
        evicted or {},
    )


@settings(max_examples=share_of(150), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(st.lists(SPECS, min_size=1, max_size=2), st.data())
def test_cached_decisions_equal_fresh_ones_while_the_cluster_changes(
    specs: list[dict[str, Any]], data: st.DataObject
) -> None:
    scheduler = KubeScheduler(RELEASE)
    cache = scheduler.new_decision_cache()
    at = cluster(*(node(name, labels={HOST: name, "rack": name}) for name in ("n0", "n1", "n2")))

    for step in range(10):
        at = changed(at, f"other-{step}", data.draw)
        running = [view for host in at.nodes.values() for view in host.pods]
        assert at.required_anti_affinities == {
            view.affinity for view in running if view.has_required_anti_affinity
        }
        for spec in specs:
            view = at.view(pod(labels={"app": data.draw(APPS)}, **spec))
            fresh = decision_of(scheduler.attempt(view, at, every_rule=False))
            assert essence(cache.decide(view, at)) == essence(fresh)


def test_replicas_that_keep_apart_by_host_need_no_full_cycle() -> None:
    def replica(number: int, home: str = "") -> Pod:
        labels = {"app": "a", "apps.kubernetes.io/pod-index": str(number)}
        return pod(f"a-{number}", labels=labels, node=home, spec={"affinity": apart(term("a"))})

    cache = KubeScheduler(RELEASE).new_decision_cache()
    at = cluster(*(node(name, labels={HOST: name}) for name in ("n0", "n1", "n2")))
    winners = []

    with patch.object(KubeScheduler, "attempt", side_effect=AssertionError):
        for number in range(4):
            winners.append(cache.decide(at.view(replica(number)), at).best_nodes)
            at = at.with_objects(replica(number, home) for home in winners[-1][:1])

    assert winners == [("n0", "n1", "n2"), ("n1", "n2"), ("n2",), ()]
