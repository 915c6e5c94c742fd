"""Asks `try` and `check` about a change, on a fake API server or on a file."""

import io
from contextlib import contextmanager
from unittest import mock

from kschedx.model.snapshot import kinds
from tests.changes.detection.manifests import saved
from tests.changes.detection.recordings import report_of
from tests.input.live.listing_server import ListingServer
from tests.questions import ask
from tests.recorded.servers import connected


def kind_of(item):
    return kinds.kind_of(item["apiVersion"], item["kind"])


def commands_for(change):
    return ("try", "check") if change.manifests else ("try",)


def _question(command, change, folder):
    """Return the arguments of the command, and the script for its standard input, if any."""
    file = saved(folder, *change.manifests)
    if command == "check":
        return ("check", file, "--no-config", "--allow-empty"), None
    return ("try", "--no-fixes", "-n", "shop"), change.script or f"kubectl apply -f {file}"


def _verdict(command, change, folder, *source):
    """Return the verdict; "error" if the command ends with an error about its input."""
    arguments, script = _question(command, change, folder)
    report = report_of(*arguments, *source, script=script)
    return report["assessment"]["verdict"] if report else "error"


@contextmanager
def live_cluster(objects, folder, failing=None, status=403):
    """Yield the options for a cluster whose list of the kind `failing` gets this status."""
    failures = {(failing.groups[0], failing.plural): status} if failing else {}
    with connected(ListingServer(objects, failures=failures), folder) as source:
        yield source


def verdict_of_server(command, change, folder, failing=None, status=403):
    """Return the verdict on a live cluster, whose list of the kind `failing` gets this status."""
    with live_cluster(change.objects, folder, failing, status) as source:
        return _verdict(command, change, folder, *source)


def answer_of_server(command, change, folder, failing=None, status=403):
    """Return the exit code and the output, where `verdict_of_server` returns the verdict."""
    arguments, script = _question(command, change, folder)
    with live_cluster(change.objects, folder, failing, status) as source:
        stdin = io.TextIOWrapper(io.BytesIO((script or "").encode()))
        with mock.patch("sys.stdin", stdin):
            return ask(*arguments, *source, *(["-"] if script else []))


def verdict_of_file(command, change, folder, without):
    """Return the verdict on a dump that lacks one kind, and is not said to be complete."""
    rest = (item for item in change.objects if kind_of(item) is not without)
    return _verdict(command, change, folder, "-f", saved(folder, *rest, name="cluster.json"))
