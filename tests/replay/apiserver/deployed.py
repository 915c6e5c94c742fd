"""The dumps among the fixtures, and the manifests of what is deployed in them."""

import gzip
import json

import yaml

from tests.case_files import FIXTURES
from tests.questions import QUESTIONS

FILES = sorted(
    {
        *(words[-1] for words in QUESTIONS.values() if "--complete" in words),
        *map(str, FIXTURES.glob("**/cluster.json.gz")),
        *map(str, FIXTURES.glob("verdicts/*.json.gz")),
    }
)


_OF_THE_CLUSTER = {"CSINode", "Event", "Lease", "Node", "NodeClaim", "Pod", "ResourceSlice"}


def objects_in(file):
    with (gzip.open if file.endswith(".gz") else open)(file, "rb") as stream:
        documents = list(filter(None, yaml.load_all(stream, yaml.CSafeLoader)))
    lists = (each if isinstance(each, list) else each.get("items", [each]) for each in documents)
    return [item for items in lists for item in items]


def manifest_of(item):
    """Return what was applied last, or else the object without what the server has added."""
    marks = item["metadata"].get("annotations") or {}
    if last := marks.get("kubectl.kubernetes.io/last-applied-configuration"):
        return json.loads(last)
    keys = "name", "namespace", "labels", "annotations"
    metadata = {key: item["metadata"][key] for key in keys if key in item["metadata"]}
    return {key: part for key, part in item.items() if key != "status"} | {"metadata": metadata}


def deployed_in(file):
    """Return the manifests of the objects in a dump that somebody has applied."""
    return [
        manifest_of(item)
        for item in objects_in(file)
        if item["kind"] not in _OF_THE_CLUSTER and not item["metadata"].get("ownerReferences")
    ]
