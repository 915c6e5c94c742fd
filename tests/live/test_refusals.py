"""A server that does not let kschedx in, or is none: one sentence, exit 3, no token in it."""

from __future__ import annotations

import base64
import subprocess
from pathlib import Path
from typing import Any, Final

import pytest

from tests.judges.live.control_plane import ADMIN, ControlPlane, write_kubeconfig
from tests.live.namespaces import Asked

TOKEN: Final = "a-token-that-nobody-must-ever-see"


def test_wrong_token_gives_an_authentication_error(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path
) -> None:
    path = write_kubeconfig(tmp_path / "kubeconfig", control_plane.server, {"token": TOKEN})

    assert ask("why", "--kubeconfig", str(path)) == (
        3,
        "",
        "error[not-authenticated]: context test: the API server does not accept these credentials\n"
        "hint: log in again, as for kubectl\n",
    )


@pytest.mark.parametrize("authority", ["none", "another"])
def test_untrusted_server_certificate_is_an_error(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path, authority: str
) -> None:
    cluster: dict[str, Any] = {}
    if authority == "another":
        other = tmp_path / "other.crt"
        make_certificate(other)
        cluster = {"certificate-authority-data": base64.b64encode(other.read_bytes()).decode()}
    path = write_kubeconfig(
        tmp_path / "kubeconfig", control_plane.server, {"token": ADMIN}, cluster
    )

    code, out, stderr = ask("why", "--kubeconfig", str(path))

    assert (code, out) == (3, "")
    assert stderr.splitlines()[0].startswith(
        "error[not-trusted]: context test: "
        f"the API server at {control_plane.server} is not trusted: "
    )
    assert len(stderr.splitlines()) == 2
    assert ADMIN not in stderr


def make_certificate(path: Path) -> None:
    subprocess.run(
        [
            *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=other"),
            *("-keyout", str(path.with_suffix(".key")), "-out", str(path), "-days", "1"),
        ],
        check=True,
        capture_output=True,
    )


def test_server_name_mismatch_is_an_error(
    control_plane: ControlPlane, ask: Asked, tmp_path: Path
) -> None:
    authority = base64.b64encode(control_plane.certificate_authority.read_bytes()).decode()
    cluster = {"certificate-authority-data": authority, "tls-server-name": "prod.example"}
    path = write_kubeconfig(
        tmp_path / "kubeconfig", control_plane.server, {"token": ADMIN}, cluster
    )

    code, out, stderr = ask("why", "--kubeconfig", str(path))

    assert (code, out) == (3, "")
    assert stderr.startswith("error[not-trusted]: ")


def test_unreachable_api_server_is_an_error(ask: Asked, tmp_path: Path) -> None:
    path = write_kubeconfig(tmp_path / "kubeconfig", "https://127.0.0.1:1", {"token": TOKEN}, {})

    code, out, stderr = ask("why", "--kubeconfig", str(path))

    assert (code, out) == (3, "")
    assert stderr == (
        "error[api-unreachable]: context test: the API server at https://127.0.0.1:1 cannot be "
        "reached: connection refused\nhint: -f FILE reads a snapshot instead\n"
    )
