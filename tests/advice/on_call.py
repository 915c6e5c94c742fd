"""Snapshots of a real control plane, and variants of them that a test makes."""

import gzip
import json
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.advice.cards import Card
from tests.case_files import FIXTURES
from tests.questions import ask


def recorded_answer(name, command, *arguments, edit=None):
    """Return what a command prints for a snapshot. `edit` changes its list of objects first."""
    snapshot = json.loads(gzip.decompress((FIXTURES / "on-call" / f"{name}.json.gz").read_bytes()))
    if edit:
        edit(snapshot["items"])
    with TemporaryDirectory() as folder:
        file = Path(folder, "cluster.json")
        file.write_text(json.dumps(snapshot))
        return ask(command, "-f", str(file), *arguments).out


def recorded_card(name, command, *arguments, edit=None):
    return Card.of(recorded_answer(name, command, "-o", "json", *arguments, edit=edit))


def named(items, kind, prefix):
    """Return the first object of a kind whose name begins with `prefix`."""
    return next(i for i in items if i["kind"] == kind and i["metadata"]["name"].startswith(prefix))
