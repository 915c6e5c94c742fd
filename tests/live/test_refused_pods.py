"""On a real control plane, the commands of a fix for refused pods get them created."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count, takewhile
from pathlib import Path
from threading import Event

import pytest

from tests.judges.describe.namespaces import namespace_faults, record_namespace
from tests.judges.live.control_plane import MERGE, Api, ControlPlane
from tests.judges.live.refusals import GROUPS, REFUSALS, populate
from tests.judges.live.troubles import path, wait_for
from tests.questions import ask


@pytest.fixture(scope="module")
def plane(binaries: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    if not (binaries / "kubectl").exists():
        pytest.skip("needs kubectl: conda-forge has it as kubernetes-client")
    folder = tmp_path_factory.mktemp("refusals")
    with ControlPlane(binaries, folder, controllers=True, service_accounts=True) as running:
        populate(running.api)
        yield running


@contextmanager
def _without_backoff(plane: ControlPlane, namespace: str) -> Iterator[None]:
    """Touch the workloads each second, so that their controllers do not wait for minutes."""
    done, api = Event(), Api(plane.server)

    def touch() -> None:
        for number in takewhile(lambda _: not done.wait(1), count()):
            change = {"metadata": {"annotations": {"retry": str(number)}}}
            for plural in ("replicasets", "statefulsets"):
                listed = path(namespace, plural, "apps")
                for item in api.call("GET", listed)[1]["items"]:
                    api.call("PATCH", f"{listed}/{item['metadata']['name']}", change, MERGE)

    with ThreadPoolExecutor(1) as pool:
        touching = pool.submit(touch)
        try:
            yield
        finally:
            done.set()
            touching.result()  # raises what the thread has raised
            api.close()


@pytest.mark.parametrize("name", REFUSALS)
def test_described_namespace_gets_the_cause_of_its_json(
    name: str, plane: ControlPlane, kubectl: str
) -> None:
    assert list(namespace_faults(record_namespace(kubectl, plane.kubeconfig, name))) == []


@pytest.mark.parametrize("name", REFUSALS)
def test_first_tested_fix_gets_the_pods_created(
    name: str, plane: ControlPlane, binaries: Path
) -> None:
    case, access = REFUSALS[name], ("-n", name, "--kubeconfig", str(plane.kubeconfig))
    number = 1 + (case.fixes[0] == "manual-step")
    script = ask("why", f"{case.plural}/web", "--fix", str(number), *access).out
    shell = {"KUBECONFIG": str(plane.kubeconfig), "PATH": f"{binaries}:{os.environ['PATH']}"}

    subprocess.run(["bash", "-ec", script], env=shell, cwd=plane.kubeconfig.parent, check=True)

    where = f"{path(name, case.plural, GROUPS[case.plural])}/web"
    if case.plural == "cronjobs":  # rather than wait for its next run
        run = "kubectl", "create", "job", "next", "--from=cronjob/web", "-n", name
        subprocess.run(run, env=shell, check=True)
    with _without_backoff(plane, name):
        wait_for(plane.api, path(name, "pods"), '"phase": "Running"', 2)
        if case.plural == "deployments":
            wait_for(plane.api, where, '"updatedReplicas": 2')
            wait_for(plane.api, where, "NewReplicaSetAvailable")
    if case.plural != "cronjobs":
        report = json.loads(ask("why", f"{case.plural}/web", "-o", "json", *access).out)
        assert report["workload"]["notCreated"] == []
