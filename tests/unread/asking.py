"""Asks `try` and `check` about a change, on a fake API server or on a file."""

import json
from unittest import mock

from kschedx.model.snapshot import kinds
from tests.changes.detection.manifests import saved
from tests.changes.detection.recordings import report_of
from tests.input.live.listing_server import ListingServer


def kind_of(item):
    return kinds.kind_of(item["apiVersion"], item["kind"])


def commands_for(change):
    return ("try", "check") if change.manifests else ("try",)


def _verdict(command, change, folder, *source):
    """Return the verdict; "error" if the command ends with an error about its input."""
    file = saved(folder, *change.manifests)
    if command == "check":
        report = report_of("check", file, "--no-config", "--allow-empty", *source)
    else:
        script = change.script or f"kubectl apply -f {file}"
        report = report_of("try", "--no-fixes", "-n", "shop", *source, script=script)
    return report["assessment"]["verdict"] if report else "error"


def verdict_of_server(command, change, folder, failing=None, status=403):
    """Return the verdict on a live cluster, whose list of the kind `failing` gets this status."""
    server = ListingServer(
        change.objects, failures={(failing.groups[0], failing.plural): status} if failing else {}
    )
    config = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": "http://127.0.0.1:1"}}],
    }
    (file := folder / "kubeconfig").write_text(json.dumps(config))
    with mock.patch("kschedx.input.live.access.ClusterAccess.connect", return_value=server):
        return _verdict(command, change, folder, "--kubeconfig", str(file))


def verdict_of_file(command, change, folder, without):
    """Return the verdict on a dump that lacks one kind, and is not said to be complete."""
    rest = (item for item in change.objects if kind_of(item) is not without)
    return _verdict(command, change, folder, "-f", saved(folder, *rest, name="cluster.json"))
