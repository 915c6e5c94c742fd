"""A command that keeps running chooses its cluster once, and keeps its login."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.live import access
from kschedx.input.live.access import ClusterAccess, ClusterOptions
from kschedx.input.live.kubeconfig import Overrides, User
from tests.input.live.plugins import API, answer
from tests.input.live.tls_server import (
    CERTIFICATE,
    empty_lists,
    tls_server,
    write_kubeconfig,
)

TRUSTED = {"certificate-authority": str(CERTIFICATE)}


def ask(chosen: ClusterAccess) -> None:
    cluster = chosen.connect()
    try:
        cluster.get("/version")
    finally:
        cluster.close()


def test_reconnect_uses_new_credentials_but_keeps_context_and_server(tmp_path: Path) -> None:
    path = tmp_path / "config"
    with tls_server(empty_lists) as (first, requests), tls_server(empty_lists) as (other, others):
        write_kubeconfig(path, {"server": first, **TRUSTED}, {"token": "old"})
        chosen = ClusterAccess(ClusterOptions(kubeconfig=str(path)))
        ask(chosen)
        config = json.loads(path.read_text())
        config["users"][0]["user"]["token"] = "renewed"
        config["clusters"].append({"name": "other", "cluster": {"server": other, **TRUSTED}})
        config["contexts"].append({"name": "other", "context": {"cluster": "other"}})
        path.write_text(json.dumps(config | {"current-context": "other"}))
        ask(chosen)
        write_kubeconfig(path, {"server": other, **TRUSTED}, {"token": "for the other"})
        ask(chosen)

    tokens = [request.headers["Authorization"] for request in requests]
    assert (tokens, others) == (["Bearer old", "Bearer renewed", "Bearer renewed"], [])


def test_a_plugin_runs_again_only_after_its_token_is_rejected(tmp_path: Path) -> None:
    script = f"echo >> {tmp_path}/runs; {answer(token='t')}"
    user = {"exec": {"apiVersion": API, "command": "sh", "args": ["-c", script]}}
    statuses = [200, 401, 200, 200]
    with tls_server(lambda handler: handler.answer(statuses.pop(), b"{}")) as (address, _):
        path = write_kubeconfig(tmp_path / "config", {"server": address, **TRUSTED}, user)
        chosen = ClusterAccess(ClusterOptions(kubeconfig=str(path)))
        ask(chosen)
        ask(chosen)
        assert (tmp_path / "runs").read_text() == "\n"
        with pytest.raises(KschedxError, match="does not accept these credentials"):
            ask(chosen)
        ask(chosen)

    assert (tmp_path / "runs").read_text() == "\n\n"


@pytest.mark.parametrize(
    ("user", "hint"),
    [
        ({"token": "t"}, "log in again, as for kubectl"),
        (
            {"auth-provider": {"name": "oidc", "config": {"id-token": "t", "refresh-token": "r"}}},
            "run any kubectl command, such as kubectl get pods: it renews the oidc token",
        ),
    ],
)
def test_rejected_credentials_get_a_matching_hint(
    user: dict[str, Any], hint: str, tmp_path: Path
) -> None:
    with tls_server(lambda handler: handler.answer(401, b"{}")) as (address, _):
        path = write_kubeconfig(tmp_path / "config", {"server": address, **TRUSTED}, user)
        with pytest.raises(KschedxError) as caught:
            ask(ClusterAccess(ClusterOptions(kubeconfig=str(path))))

    assert (caught.value.code, caught.value.hint) == ("not-authenticated", hint)


@pytest.mark.parametrize("kubeconfig", [None, "", "kind: Config\ncontexts: null\n"])
def test_service_account_is_used_in_a_pod_without_a_context(
    kubeconfig: str | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {"namespace": "ci\n", "token": "own", "ca.crt": CERTIFICATE.read_text()}
    for name, text in (files | ({} if kubeconfig is None else {"config": kubeconfig})).items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(access, "_SERVICE_ACCOUNT", tmp_path)
    monkeypatch.delenv("POD_NAMESPACE", raising=False)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    with tls_server(empty_lists) as (address, requests):
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", address.rpartition(":")[2])
        chosen = ClusterAccess(ClusterOptions(overrides=Overrides(user=User(as_="guest"))))
        ask(chosen)

    headers = requests[0].headers
    assert (headers["Authorization"], headers["Impersonate-User"]) == ("Bearer own", "guest")
    assert (chosen.resolved_context.display_name, chosen.resolved_context.namespace) == (
        "this pod's cluster",
        "ci",
    )


@pytest.mark.parametrize(
    ("in_context", "variable", "files", "expected"),
    [
        ("", "", {"token": "own", "namespace": "ci\n"}, "ci"),
        ("", "jobs", {"token": "own", "namespace": "ci"}, "jobs"),
        ("default", "jobs", {"token": "own", "namespace": "ci"}, "default"),
        ("shop", "", {"token": "own", "namespace": "ci"}, "shop"),
        ("", "jobs", {"namespace": "ci"}, "default"),
        ("", "", {"token": "own"}, "default"),
    ],
)
def test_context_without_a_namespace_gets_that_of_the_pod(
    *,
    in_context: str,
    variable: str,
    files: dict[str, str],
    expected: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    path = write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1:1"}, {})
    config = json.loads(path.read_text())
    config["contexts"][0]["context"]["namespace"] = in_context
    path.write_text(json.dumps(config))
    options = ClusterOptions(kubeconfig=str(path))
    monkeypatch.setattr(access, "_SERVICE_ACCOUNT", tmp_path)
    monkeypatch.setenv("POD_NAMESPACE", variable)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "1")

    assert ClusterAccess(options).resolved_context.namespace == expected

    monkeypatch.delenv("KUBERNETES_SERVICE_HOST")
    assert ClusterAccess(options).resolved_context.namespace == (in_context or "default")


def test_only_a_context_may_name_a_user_that_is_not_defined(tmp_path: Path) -> None:
    with tls_server(empty_lists) as (address, requests):
        path = write_kubeconfig(tmp_path / "config", {"server": address, **TRUSTED}, {})
        path.write_text(json.dumps(json.loads(path.read_text()) | {"users": []}))
        for overrides in (Overrides(), Overrides(user=User(token="t"))):
            ask(ClusterAccess(ClusterOptions(kubeconfig=str(path), overrides=overrides)))
        with pytest.raises(KschedxError, match="there is no user 'u'"):
            ask(
                ClusterAccess(
                    ClusterOptions(kubeconfig=str(path), overrides=Overrides(user_name="u"))
                )
            )

    assert [request.headers["Authorization"] for request in requests] == [None, "Bearer t"]


def test_connecting_needs_no_feature_that_windows_lacks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """There, select takes only sockets, and a temporary file cannot be opened twice."""
    for name in ("select.select", "os.killpg", "tempfile.NamedTemporaryFile"):
        monkeypatch.delattr(name)
    pem = CERTIFICATE.read_text()
    status = {"clientCertificateData": pem, "clientKeyData": pem}
    printed = tmp_path / "printed"
    printed.write_text(json.dumps({"kind": "ExecCredential", "apiVersion": API, "status": status}))
    user = {"exec": {"apiVersion": API, "command": "cat", "args": [str(printed)]}}
    path = write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1:1"}, user)

    assert (
        ClusterAccess(ClusterOptions(kubeconfig=str(path))).connect().display_name == "context test"
    )
