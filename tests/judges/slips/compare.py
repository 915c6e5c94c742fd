"""Compares kschedx's API server with the recorded verdicts of real ones."""

import gzip
import json
from pathlib import Path

from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.method import Verb, WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.server import Server
from tests.judges.slips.cases import NAMESPACE, cases
from tests.judges.slips.schema_rules import url_of

RECORDED = Path(__file__).parents[2] / "fixtures/slips/samples.json.gz"


def refused_by(api):
    """Return the names of the cases that a server refuses, each with its message."""
    found = {}
    for name, item in cases().items():
        url = url_of(api, item["apiVersion"], item["kind"])
        status, answer = api.call("POST", f"{url}?dryRun=All&fieldValidation=Strict", item)
        if status >= 300:
            found[name] = answer["message"]
    return found


def save(refused_by_minor, file):
    refused = {
        name: [minor for minor, names in sorted(refused_by_minor.items()) if name in names]
        for name in cases()
    }
    recorded = {"releases": sorted(refused_by_minor), "refused": refused}
    file.write_bytes(gzip.compress(json.dumps(recorded, indent=0).encode(), mtime=0))


def load(file=RECORDED):
    return json.loads(gzip.decompress(file.read_bytes()))


def problems(item, minor):
    """Return why kschedx refuses to create an object, leaving aside its pods."""
    named = RequestedObject(
        kind_of_manifest(item["apiVersion"], item["kind"]),
        item["metadata"]["name"],
        NAMESPACE,
        item,
    )
    write = Server(Snapshot(), Release(minor)).send(
        named, WriteMethod(verb=Verb.CREATE, is_strict=True)
    )
    return [each.message for each in write.validation.refusals]


def compare(recorded, minor):
    """Return the false refusals with their reasons, the missed cases, and all refused ones."""
    refused = {name for name, minors in recorded["refused"].items() if minor in minors}
    said = {name: problems(cases()[name], minor) for name in recorded["refused"]}
    false = {name: why[0] for name, why in said.items() if why and name not in refused}
    return false, sorted(name for name in refused if not said[name]), refused
