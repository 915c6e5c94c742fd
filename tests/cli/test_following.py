"""`mcp` and `watch` list a live cluster once, and each of their answers has its changes."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.commands.watch import _Watcher
from kschedx.cli.sources.rereading import Rereader
from kschedx.input.live import watches
from tests.input.live.watched_cluster import WatchedCluster, watched_cluster
from tests.replay.simulate.clusters import node, pod


@pytest.fixture
def cluster() -> Iterator[WatchedCluster]:
    with watched_cluster([node("n1"), pod("first", "9")]) as running:
        yield running


@pytest.fixture
def reader(
    cluster: WatchedCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Rereader]:
    monkeypatch.setattr("kschedx.cli.garbage_collection.free_old_snapshots", lambda: None)
    monkeypatch.setattr(watches, "_SETTLE_SECONDS", 30)  # for a busy machine
    sources = Sources(kubeconfig=cluster.write_kubeconfig(tmp_path / "kubeconfig"))
    reader = Rereader(sources, Display(quiet=True), AutoscalerOptions())
    yield reader
    reader._cluster.follower.forget()
    reader._cluster.follower.catch_up()


def test_mcp_sees_a_change_at_once(cluster, reader):
    tools = Tools(reader, None)
    assert "first" in tools.pending()
    cluster.lists.clear()

    cluster.put(pod("second", "7"))
    cluster.delete(pod("first", "9"))
    answer = tools.pending()

    assert "second" in answer
    assert "first" not in answer
    assert {request.plural for request in cluster.lists} == {"events"}


def test_watch_prints_a_change_without_listing_again(cluster, reader, capsys):
    watcher = _Watcher(reader, None)
    watcher.refresh()
    capsys.readouterr()
    cluster.lists.clear()

    cluster.put(pod("second", "7"))
    watcher.refresh()

    assert "2 pods are Pending" in capsys.readouterr().out
    assert {request.plural for request in cluster.lists} == {"events"}


def test_other_credentials_in_the_kubeconfig_do_not_get_the_old_lists(cluster, reader, tmp_path):
    tools = Tools(reader, None)
    tools.pending()
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(kubeconfig.read_text().replace(json.dumps("alice"), json.dumps("bob")))

    tools.pending()
    tools.pending()

    for requests in (cluster.lists, cluster.watches):
        tokens = [request.token for request in requests if request.plural == "pods"]
        assert sorted(tokens) == ["alice", "bob"]
