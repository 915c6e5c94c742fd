"""PodMetrics in files, in support bundles and as the text of `kubectl top pods`."""

import json

import pytest

from benchmarks.clusters.objects import pod, pod_spec
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.input.files.load import read_files
from kschedx.input.files.sources import Document
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.quantity import scheduler_amount
from tests.input.live.metrics_server import VERSION, idle_cluster, listed, sample

CLUSTER = json.dumps({"apiVersion": "v1", "kind": "List", "items": idle_cluster()})
BARE = pod("bare", pod_spec(1))
LIST = listed([sample(BARE, "20481337n", "51200Ki")]).decode()
HEAD = "NAME   CPU(cores)   MEMORY(bytes)   \n"
MAIN, SUM = [("prod/bare", "main", 21, 50)], [("prod/bare", "", 21, 50)]
TEXTS = {
    "list": (LIST, MAIN),
    "object": (
        json.dumps({"apiVersion": VERSION, "kind": "PodMetrics", **sample(BARE, "20481u", "50Mi")}),
        MAIN,
    ),
    "twice": (listed([sample(BARE, "0"), sample(BARE)]).decode(), MAIN),
    "faulty": (LIST.replace("20481337n", "much"), []),
    "nameless": (LIST.replace("bare", ""), []),
    "top": (f"{HEAD}bare   21m   50Mi\n", SUM),
    "all": (f"NAMESPACE   {HEAD}prod   bare   21m   50Mi\n", SUM),
    "containers": (f"POD   {HEAD}bare   main   21m   50Mi\n", MAIN),
    "both": (f"NAMESPACE   POD   {HEAD}...\nprod   bare   main   21m   50Mi\n", MAIN),
    "sum": (f"{HEAD}bare   21m   50Mi\n     ________   ________\n     21m   50Mi\n", SUM),
    "repeated": (f"{HEAD}bare   21m   9Mi\n{HEAD}bare   3m   50Mi\n", SUM),
    "two-forms": (f"{HEAD}bare   21m   50Mi\nPOD   {HEAD}bare   main   21m   50Mi\n", MAIN),
    "with-pod-row": (f"POD   {HEAD}bare          21m   50Mi\nbare   main   21m   50Mi\n", MAIN),
    "gone": (f"{HEAD}bare   21m   50Mi\nold   1m   1Mi\n", [*SUM, ("default/old", "", 1, 1)]),
}


def read(*texts):
    return read_files([Document("input", text.encode()) for text in texts])


def figures(snapshot):
    return [
        (
            key,
            c.name,
            scheduler_amount("cpu", c.usage["cpu"]),
            scheduler_amount("memory", c.usage["memory"]) >> 20,
        )
        for key, item in snapshot.all(PodMetrics).items()
        for c in item.containers
    ]


@pytest.mark.parametrize("name", TEXTS)
def test_use_is_read_and_changes_nothing_else(name):
    text, expected = TEXTS[name]
    plain, both = read(CLUSTER), read(text, CLUSTER)

    assert figures(both) == expected
    assert (
        replace(
            both,
            objects=plain.objects,
            sources=plain.sources,
            coverage=replace(both.coverage, namespaces_read=plain.coverage.namespaces_read),
        )
        == plain
    )


def test_top_is_read_below_a_description_but_not_for_nodes():
    described = (
        "Name:         bare\nNamespace:    prod\nNode:         n1/10.0.0.1\nStatus:  Running\n"
    )
    nodes = "NAME   CPU(cores)   CPU%   MEMORY(bytes)   MEMORY%\nn1   90m   4%   900Mi   9%\n"

    assert figures(read(described + TEXTS["containers"][0] + nodes)) == MAIN


def test_top_of_other_pods_gets_a_note():
    both = read(f"$ kubectl top pod -n qa\n{HEAD}bare   21m   50Mi\n", CLUSTER)

    assert figures(both) == [("qa/bare", "", 21, 50)]
    assert "ignored kubectl top: no row matches a pod that was read (first: qa/bare)" in both.notes


@pytest.mark.parametrize("share", ["%", "(%)"])
def test_top_nodes_asks_for_top_pods(share):
    nodes = f"NAME  CPU(cores)  CPU{share}  MEMORY(bytes)  MEMORY{share}\nn1  90m  4%  9Mi  9%\n"

    with pytest.raises(KschedxError, match="needs kubectl top pods"):
        read(CLUSTER, nodes)


@pytest.mark.parametrize("above", ["", "$ kubectl top pods -A --no-headers\n"])
def test_top_without_its_heading_asks_for_it(above):
    with pytest.raises(KschedxError, match="kubectl top pods without its heading"):
        read(CLUSTER, f"{above}prod   bare   21m   50Mi   \nprod   web   1m   5Mi   \n")


def test_use_alone_is_no_cluster():
    with pytest.raises(KschedxError, match="no object that affects scheduling"):
        read(LIST)


def test_a_bundle_has_use_beside_its_pods(tmp_path):
    for version, item in (("v1", BARE), (VERSION, sample(BARE))):
        folder = tmp_path / "yamls" / "namespaced" / "prod" / version
        folder.mkdir(parents=True)
        (folder / "pods.yaml").write_text(json.dumps({"kind": "List", "items": [item]}))

    assert figures(read_files([str(tmp_path)])) == MAIN
