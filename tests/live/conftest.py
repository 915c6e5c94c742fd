"""A real control plane for the tests of this folder, where its binaries are at hand.

tests/live/run.sh builds them and sets KSCHEDX_CONTROL_PLANE; without it these tests are skipped.
"""

from __future__ import annotations

import json
import os
import shutil
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from kschedx.input.live.lister import Lister
from tests.judges.live.company import USERS, Desk, make_certificates, populate
from tests.judges.live.control_plane import Api, ControlPlane
from tests.judges.live.machines import LOOK_SECONDS, Machines
from tests.live.namespaces import Asked


@pytest.fixture(scope="session")
def binaries() -> Path:
    named = os.environ.get("KSCHEDX_CONTROL_PLANE", "")
    if not named:
        pytest.skip("needs a control plane: bash tests/live/run.sh")
    return Path(named)


@pytest.fixture(scope="session")
def control_plane(
    binaries: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ControlPlane]:
    with ControlPlane(binaries, tmp_path_factory.mktemp("control-plane")) as running:
        yield running


@pytest.fixture(scope="session")
def company(
    binaries: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[tuple[ControlPlane, Path]]:
    """The cluster of tests/judges/live/company.py, and the folder with its certificates."""
    certificates, folder = tmp_path_factory.mktemp("tls"), tmp_path_factory.mktemp("company")
    options = make_certificates(certificates)
    with ControlPlane(binaries, folder, users=USERS, server_options=options) as running:
        populate(running)
        yield running, certificates


@pytest.fixture(scope="session")
def kubectl(binaries: Path) -> str:
    found = shutil.which("kubectl", path=binaries) or shutil.which("kubectl")
    if found is None:
        pytest.skip("needs kubectl: conda-forge has it as kubernetes-client")
    return found


@pytest.fixture
def desk(kubectl: str, request: pytest.FixtureRequest, tmp_path: Path) -> Desk:
    plane, certificates = request.getfixturevalue("company")
    shutil.copytree(certificates, tmp_path, dirs_exist_ok=True)
    return Desk(plane, tmp_path, kubectl)


@pytest.fixture
def stopped_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give all readings the time of the first one, so that their answers have the same ages."""
    version, times = Lister.version, []

    def at_first_time(lister: Lister) -> tuple[Any, Any]:
        stated, now = version(lister)
        times.append(now)
        return stated, times[0]

    monkeypatch.setattr(Lister, "version", at_first_time)


@pytest.fixture
def ask(capsys: pytest.CaptureFixture[str]) -> Asked:
    """Run a command line: (exit code, what it printed as JSON or else as text, stderr)."""

    def asked(*arguments: str) -> tuple[int, Any, str]:
        capsys.readouterr()
        code = run(arguments)
        out, err = capsys.readouterr()
        return code, json.loads(out) if out.startswith("{") else out, err

    return asked


@pytest.fixture(scope="module")
def plane(binaries: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    """A control plane whose kubelets go on acting while a command waits for them."""
    with ControlPlane(binaries, tmp_path_factory.mktemp("fixes"), controllers=True) as running:
        done, machines = threading.Event(), Machines(Api(running.server))

        def act() -> None:
            while not done.wait(LOOK_SECONDS):
                machines.act()

        kubelets = threading.Thread(target=act)
        kubelets.start()
        yield running
        done.set()
        kubelets.join()
        machines.api.close()


@pytest.fixture
def shell(kubectl: str, plane: ControlPlane, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig))
    monkeypatch.setenv("KUBECACHEDIR", str(plane.kubeconfig.parent / "cache"))
    monkeypatch.setenv("PATH", str(Path(kubectl).parent), prepend=os.pathsep)
