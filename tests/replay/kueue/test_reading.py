"""Kueue's objects and settings from files and live clusters, in v1beta2 and v1beta1."""

import json
import subprocess
import sys

import pytest

from kschedx.input.live.client import HttpResponse
from kschedx.input.live.read import read_cluster
from kschedx.model.api.kueue import ClusterQueue
from kschedx.model.snapshot.kueue_settings import KUEUE_FILE, parse_settings, trim_to_kueue_settings
from tests.input.live.scripted_server import Server, groups, page
from tests.loading import read_text
from tests.replay.kueue.objects import Json, kueue, settings

NEW: Json = {
    "cohortName": "c",
    "flavorFungibility": {"whenCanBorrow": "MayStopSearch", "whenCanPreempt": "MayStopSearch"},
    "admissionChecksStrategy": {"admissionChecks": [{"name": "dws"}]},
}
OLD: Json = {
    "cohort": "c",
    "flavorFungibility": {"whenCanBorrow": "Borrow", "whenCanPreempt": "Preempt"},
    "admissionChecks": ["dws"],
}
QUERY = "?limit=500&resourceVersion=0"


def queue_spec(item: Json) -> object:
    return read_text(json.dumps(item).encode()).all(ClusterQueue)["q"].spec


def test_cluster_queue_of_v1beta1_equals_that_of_v1beta2() -> None:
    old, new = kueue("ClusterQueue", "q", OLD, "v1beta1"), kueue("ClusterQueue", "q", NEW)

    assert queue_spec(old) == queue_spec(new) != queue_spec(kueue("ClusterQueue", "q", {}))


def listed(*items: Json) -> HttpResponse:
    return HttpResponse(200, {}, json.dumps({"metadata": {}, "items": items}).encode())


def server(served: HttpResponse, **answers: HttpResponse) -> Server:
    core = {f"/api/v1/nodes{QUERY}": page("n1"), f"/api/v1/pods{QUERY}": page()}
    return Server({**core, "/apis": served, **answers})


@pytest.mark.parametrize(("version", "spec"), [("v1beta2", NEW), ("v1beta1", OLD)])
def test_live_cluster_is_read_in_the_version_that_it_serves(version: str, spec: Json) -> None:
    answers = {
        f"/apis/kueue.x-k8s.io/{version}/clusterqueues{QUERY}": listed(
            kueue("ClusterQueue", "q", spec, version)
        ),
        f"/api/v1/configmaps{QUERY}&fieldSelector=metadata.name%3Dkueue-manager-config": listed(
            settings("fairSharing: {}")
        ),
    }
    cluster = server(groups("kueue.x-k8s.io", version), **answers)
    snapshot = read_cluster(cluster)

    assert snapshot.all(ClusterQueue)["q"].spec == queue_spec(kueue("ClusterQueue", "q", NEW))
    assert answers.keys() <= cluster.asked


def test_cluster_without_kueue_gets_no_request_for_it() -> None:
    cluster = server(groups("apps"))

    assert read_cluster(cluster).was_read(ClusterQueue)
    assert [path for path in cluster.asked if "kueue" in path] == []


@pytest.mark.parametrize("names", [(), ("prod/api-7",)])
def test_answer_without_kueue_does_not_import_its_replay(names: tuple[str, ...]) -> None:
    command = [sys.executable, "-X", "importtime", "-m", "kschedx", "why", *names]
    answer = subprocess.run([*command, "-f", "example:pending"], capture_output=True, check=True)

    assert b"kschedx.replay.engine" in answer.stderr
    assert b" kschedx.replay.kueue" not in answer.stderr


V1BETA1 = "apiVersion: config.kueue.x-k8s.io/v1beta1\n"
SWITCHES = {
    "{}": (False, True, False),
    "fairSharing: {}": (True, True, False),
    "featureGates: {DisableWaitForPodsReady: true}": (False, False, False),
    f"{V1BETA1}fairSharing: {{enable: false}}": (False, False, False),
    f"{V1BETA1}fairSharing: {{enable: true}}": (True, False, False),
    f"{V1BETA1}waitForPodsReady: {{enable: true}}": (False, True, True),
}


@pytest.mark.parametrize(("text", "expected"), SWITCHES.items())
def test_settings_are_saved_with_their_meaning(text: str, expected: tuple[bool, ...]) -> None:
    parsed = parse_settings(text)
    ready = parsed.wait_for_pods_ready

    assert (parsed.fair_sharing is not None, ready.enable, ready.block_admission) == expected
    assert parse_settings(trim_to_kueue_settings({KUEUE_FILE: text})[KUEUE_FILE]) == parsed


@pytest.mark.parametrize("text", ["", "[", "7", "resources: 7", "fairSharing: [a]"])
def test_invalid_settings_are_not_saved(text: str) -> None:
    assert trim_to_kueue_settings({KUEUE_FILE: text}) == {}
