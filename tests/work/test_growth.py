"""No function is called for each pair of objects, and what is built for a change is built once."""

import cProfile
import json
from collections import Counter
from pathlib import Path

import pytest

from tests.questions import ask
from tests.work.linked_workloads import NETWORKING, cluster, deployment, item, service

SMALL, LARGE = 10, 30
MAX_GROWTH = 5
"""For three times the objects, linear growth is 3, and quadratic growth is 9."""
DENY = item(
    NETWORKING, "NetworkPolicy", "deny", spec={"podSelector": {}, "policyTypes": ["Egress"]}
)
IN_CLUSTER = ("-f", "cluster.json", "--complete")


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(name, items):
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def calls_for(*arguments):
    """Answer a question, and count the calls of each function of kschedx by its qualified name."""
    with cProfile.Profile(builtins=False) as profile:
        answer = ask(*arguments)
    assert answer.code in (0, 1), answer.err
    calls = Counter()
    for entry in profile.getstats():
        if not isinstance(entry.code, str) and "kschedx" in Path(entry.code.co_filename).parts:
            calls[entry.code.co_qualname] += entry.callcount
    return calls


def growing_fast(small, large):
    """Return the functions that seem to be called for at least every other pair of objects."""
    frequent = {name: count for name, count in large.items() if count >= LARGE**2 / 2}
    return {name: count for name, count in frequent.items() if count > MAX_GROWTH * small[name]}


@pytest.mark.parametrize(
    "command",
    [
        "set image deploy/w1 main=app:2",
        "apply -f deny.json",
        "delete service w1",
        "delete configmap unused",
    ],
)
def test_calls_for_one_change_grow_linearly_with_the_workloads_beside_it(command):
    save("deny.json", [DENY])

    def calls(size):
        save("cluster.json", cluster(size))
        return calls_for("try", *IN_CLUSTER, "kubectl", *command.split(), "-n", "shop")

    assert growing_fast(calls(SMALL), calls(LARGE)) == {}


def test_lookups_in_manifests_grow_linearly_with_the_ports_that_move():
    def calls(size):
        save("old.json", [deployment("w1", size), deployment("w0"), service("w0", size)])
        save("new.json", [deployment("w1", size), deployment("w0"), service("w0", size, 20000)])
        return calls_for("check", "new.json", "--base", "old.json", "--no-cluster")

    small, large = calls(SMALL), calls(LARGE)

    assert large["corrections_for"] > 0
    assert growing_fast(small, large).keys().isdisjoint({"value_at", "_find_named", "_is_within"})


def test_users_of_a_deleted_object_are_searched_once():
    save("cluster.json", cluster(2))

    calls = calls_for("try", *IN_CLUSTER, "--no-fixes", "kubectl", "delete", "svc/w1", "-n", "shop")

    built = "Losses.__init__", "Losses._all_results", "UserSearch._index", "net_changes"
    assert [calls[name] for name in built] == [1, 1, 1, 1]


def test_restarts_of_all_workloads_share_one_index_of_the_pods_nodes():
    save("cluster.json", cluster(5))

    calls = calls_for("try", *IN_CLUSTER, "kubectl", "delete", "configmap/unused", "-n", "shop")

    assert (calls["hosts_of"], calls["_Hosts._by_key"]) == (5, 1)


def test_audit_assesses_one_fix_once_for_all_workloads_with_its_cause():
    def calls(size):
        save("cluster.json", cluster(size, priorityClassName="gone"))
        return calls_for("check", "--all", *IN_CLUSTER)

    assert growing_fast(calls(SMALL), calls(LARGE)) == {}
