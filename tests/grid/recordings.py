"""Reads the recordings of clusters that move or are broken, and asks about them."""

import gzip
import io
import json
from contextlib import chdir
from functools import lru_cache
from unittest import mock

from tests.case_files import FIXTURES
from tests.questions import ask


def names_in(folder):
    return sorted(path.name.removesuffix(".json.gz") for path in (FIXTURES / folder).glob("*.gz"))


@lru_cache(maxsize=1)
def recording(folder, name):
    return json.loads(gzip.decompress((FIXTURES / folder / f"{name}.json.gz").read_bytes()))


def save_cluster(folder, cluster, source):
    """Write a cluster to `cluster.json`: as the "dump" that it is, or as a "snapshot" of it."""
    file = folder / "cluster.json"
    file.write_text(json.dumps(cluster))
    if source == "snapshot":
        dump = file.rename(folder / "dump.json")
        assert ask("snapshot", str(file), "-f", str(dump)).code == 0


def ask_in(folder, words, script="", *, as_json=True):
    """Ask about `cluster.json` in the folder, with the script on standard input if there is one."""
    arguments = [*words, "-f", "cluster.json", "--complete"]
    if as_json:
        arguments += "-o", "json"
    if script:
        arguments.append("-")
    with chdir(folder), mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(script.encode()))):
        return ask(*arguments)
