"""Snapshots that hold one object."""

import json
from typing import Any

from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.files.decode import read_document
from kschedx.input.files.sources import Document
from kschedx.model.snapshot.snapshot import Snapshot


def snapshot_of(value: Any) -> Snapshot:
    builder = SnapshotBuilder()
    content = json.dumps({"kind": "List", "items": [value]}).encode()
    read_document(Document("object.json", content), builder)
    return builder.snapshot()


def only(snapshot: Snapshot) -> Any:
    (item,) = (item for items in snapshot.objects.values() for item in items.values())
    return item
