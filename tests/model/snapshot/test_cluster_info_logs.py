"""The logs in `kubectl cluster-info dump` never hide the lists between them."""

import json

import pytest

from kschedx.input.files.load import read_files
from kschedx.model.api.pod import Pod

START = b"==== START logs for container app of pod default/a ====\n"
END = b"==== END logs for container app of pod default/a ====\n"


def pods(name):
    items = [{"metadata": {"name": name, "namespace": "default"}}]
    return json.dumps({"kind": "PodList", "apiVersion": "v1", "items": items}).encode() + b"\n"


@pytest.mark.parametrize(
    ("log", "tail", "cut_off"),
    [
        (b"no newline", START + END, False),
        (b"\xff\xfe\n", b"", False),
        (b"", b"Cluster info dumped to standard output\n", False),
        (b"", START + b"half a li", True),
    ],
)
def test_all_lists_are_read(log, tail, cut_off, tmp_path):
    path = tmp_path / "dump.txt"
    path.write_bytes(pods("a") + START + log + END + pods("b") + tail)

    read = read_files([str(path)], takes_cut_off=True)

    assert list(read.all(Pod)) == ["default/a", "default/b"]
    assert any("cut off" in warning for warning in read.warnings) == cut_off


NODES = b'{"kind": "NodeList", "apiVersion": "v1", "items": [{"metadata": {"name": "n1"}}]}\n'
NO_PODS = b'{"kind": "PodList", "apiVersion": "v1", "items": []}\n'


@pytest.mark.parametrize("above", [b"", b"# my dump\n", b"$ kubectl cluster-info dump\n\n"])
@pytest.mark.parametrize(("empty_lists", "lacks_pods"), [(0, True), (1, True), (3, False)])
def test_dump_of_some_namespaces_lacks_pods(tmp_path, above, empty_lists, lacks_pods):
    path = tmp_path / "dump.txt"
    path.write_bytes(above + NODES + pods("a") + START + END + NO_PODS * empty_lists)

    read = read_files([str(path)])

    assert (list(read.all(Pod)), read.coverage.lacks_pods) == (["default/a"], lacks_pods)
