"""A view that is built while the pods arrive gives the answer of one that is built afterwards."""

import json
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from benchmarks.clusters import large
from kschedx.cli.main import run
from kschedx.input.files import parts
from kschedx.input.live import lister
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.client import HttpResponse
from kschedx.model.cluster.views.view_builder import ViewBuilder
from tests.input.live.scripted_server import lost

BLOCK = 20_000
KUBECONFIG = {
    "current-context": "test",
    "contexts": [{"name": "test", "context": {"cluster": "test"}}],
    "clusters": [{"name": "test", "cluster": {"server": "https://never-asked.invalid"}}],
}


class Server:
    """Lists 100 pods in several blocks. One of their 10 nodes is gone."""

    display_name = "context test"

    def __init__(self, *, breaks_off: bool) -> None:
        self._items = list(large.cluster(nodes=10, pods=100))
        self._items.remove(next(item for item in self._items if item["kind"] == "Node"))
        self._breaks_off = breaks_off

    def get(self, path: str, **options: object) -> HttpResponse:
        kind = {"/api/v1/pods": "Pod", "/api/v1/nodes": "Node"}.get(path.partition("?")[0])
        if kind is None:
            return HttpResponse(404, {}, b"{}")
        items = [item for item in self._items if item["kind"] == kind]
        body = json.dumps({"kind": f"{kind}List", "items": items}).encode()
        breaks_off = self._breaks_off and kind == "Pod" and "resourceVersion" in path

        def rest() -> Iterator[bytes]:
            yield from (body[at : at + BLOCK] for at in range(BLOCK, len(body), BLOCK))
            if breaks_off:
                raise lost()

        return HttpResponse(200, {}, body[:BLOCK], rest())

    def close(self) -> None:
        pass


CASES = {
    "a plain question": ((), False, True),
    "another scheduler": (("--scheduler", "legacy"), False, True),
    "a pod is removed": (("--without", "{other}"), False, False),
    "the list starts again": ((), True, False),
}


@pytest.mark.parametrize(("options", "breaks_off", "is_used"), CASES.values(), ids=CASES)
def test_answer_is_the_same_with_and_without_the_head_start(
    *, options, breaks_off, is_used, tmp_path: Path, monkeypatch, capsys
) -> None:
    config = tmp_path / "kubeconfig"
    config.write_text(json.dumps(KUBECONFIG))
    monkeypatch.setenv("KUBECONFIG", str(config))
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: Server(breaks_off=False))
    pods = [item for item in large.cluster(nodes=10, pods=100) if item["kind"] == "Pod"]
    other = "pod/{namespace}/{name}".format(**pods[0]["metadata"])
    arguments = ["why", "pending-1", "-o", "json", *(o.format(other=other) for o in options)]
    assert run(arguments) == 0
    expected = capsys.readouterr().out
    parts_added, built = Counter(), []
    add, build = ViewBuilder.add, ViewBuilder.build
    monkeypatch.setattr(ViewBuilder, "add", lambda b, p: parts_added.update([b]) or add(b, p))
    monkeypatch.setattr(ViewBuilder, "build", lambda b, s: built.append(b) or build(b, s))
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: Server(breaks_off=breaks_off))
    monkeypatch.setattr(lister, "PART_BYTES", BLOCK)
    monkeypatch.setattr(parts, "PART_BYTES", BLOCK)

    assert run(arguments) == 0

    assert capsys.readouterr().out == expected
    assert max(parts_added.values()) > 1
    assert [parts_added[builder] > 1 for builder in built] == [is_used]
