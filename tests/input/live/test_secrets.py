"""No secret of a kubeconfig is printed, whatever goes wrong and however it is given."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import urllib3

from kschedx.cli.main import run
from kschedx.input.live import retries
from kschedx.input.live.credentials import Credentials
from kschedx.input.live.kubeconfig import ClusterEntry, ResolvedContext, User
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.snapshot.snapshot import Snapshot
from tests.input.live.tls_server import CERTIFICATE, Handler, tls_server, write_kubeconfig

SECRET = "hunter2"
"""Short, as passwords are: no pattern can tell it from other words."""
ENCODED = base64.b64encode(f"me:{SECRET}".encode()).decode()
PEM = CERTIFICATE.read_text()
KEY = f"-----BEGIN PRIVATE KEY-----\n{SECRET}\n-----END PRIVATE KEY-----\n"


def data(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def plugin(script: str, **fields: Any) -> dict[str, Any]:
    api = "client.authentication.k8s.io/v1"
    return {"exec": {"apiVersion": api, "command": "sh", "args": ["-c", script], **fields}}


USERS: dict[str, Callable[[Path], dict[str, Any]]] = {
    "a token": lambda _: {"token": SECRET},
    "a token of two lines": lambda _: {"token": f"{SECRET}\n{SECRET}"},
    "a token that no header can hold": lambda _: {"token": f"{SECRET}\u20ac"},
    "a token of the wrong type": lambda _: {"token": [SECRET]},
    "a token file": lambda folder: {"tokenFile": written(folder, f"{SECRET}\n")},
    "a token file of two lines": lambda folder: {"tokenFile": written(folder, f"{SECRET}\n1\n")},
    "a password": lambda _: {"username": "me", "password": SECRET},
    "a password of the wrong type": lambda _: {"username": "me", "password": {SECRET: 1}},
    "a broken key": lambda _: {
        "client-certificate-data": data(PEM),
        "client-key-data": data(KEY),
    },
    "a key that is not in base64": lambda _: {
        "client-certificate-data": data(PEM),
        "client-key-data": f"%{SECRET}",
    },
    "an old provider": lambda _: {
        "auth-provider": {"name": "gcp", "config": {"access-token": SECRET}}
    },
    "oidc": lambda _: {
        "auth-provider": {"name": "oidc", "config": {"id-token": SECRET, "client-secret": SECRET}}
    },
    "arguments of a plugin that fails": lambda _: plugin(f"exit 1 # {SECRET}"),
    "errors of a plugin": lambda _: plugin(f"echo {SECRET} >&2; exit 1"),
    "a plugin that prints no JSON": lambda _: plugin(f"echo {SECRET}"),
    "a plugin that prints something else": lambda _: plugin(
        f"""echo '{{"status": {{"token": "{SECRET}"}}}}'"""
    ),
    "variables of a plugin that is missing": lambda _: {
        "exec": {"command": "/no/such", "args": [SECRET], "env": [{"name": "A", "value": SECRET}]}
    },
}
SERVERS = {
    "that answers": {},
    "that nobody trusts": {"certificate-authority-data": ""},
    "with a broken authority": {"certificate-authority-data": data(SECRET)},
    "that is not there": {"server": f"https://me:{SECRET}@127.0.0.1:1"},
    "with an unusable address": {"server": f"https://me:{SECRET}@[127.0.0.1:x"},
    "behind a proxy that is not there": {"proxy-url": f"http://me:{SECRET}@127.0.0.1:1"},
    "behind an unknown kind of proxy": {"proxy-url": f"ftp://me:{SECRET}@127.0.0.1:1"},
    "behind an unusable proxy": {"proxy-url": f"http://me:{SECRET}@[127.0.0.1:x"},
    "behind a SOCKS proxy": {"proxy-url": f"socks5://me:{SECRET}@127.0.0.1:1"},
}


def written(folder: Path, text: str) -> str:
    (folder / "token").write_text(text)
    return "token"  # relative to the kubeconfig


def repeat_the_request(handler: Handler) -> None:
    """As the error page of some proxies does."""
    handler.answer(400, json.dumps({"message": str(handler.headers)}).encode())


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with tls_server(repeat_the_request) as (address, _):
        yield address


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retries, "_delay", lambda *_: 0.0)


def printed(path: Path, capfd: pytest.CaptureFixture[str]) -> str:
    """What a command prints that cannot read its cluster: one sentence, and perhaps a hint."""
    assert run(["-v", "why", "-v", "--kubeconfig", str(path)]) == 3
    out, err = capfd.readouterr()
    assert out == ""
    assert err.startswith("error[")
    assert err.count("\n") <= 2
    return err


CASES = {
    **{user: (user, "that answers") for user in USERS},
    **{f"a server {server}": ("a token", server) for server in SERVERS},
}


@pytest.mark.parametrize(("user", "server"), CASES.values(), ids=CASES)
def test_no_secret_is_printed(
    user: str,
    server: str,
    address: str,
    tmp_path: Path,
    capfd: pytest.CaptureFixture[str],
) -> None:
    cluster = {"server": address, "certificate-authority-data": data(PEM), **SERVERS[server]}
    path = write_kubeconfig(tmp_path / "config", cluster, USERS[user](tmp_path))

    text = printed(path, capfd)
    assert SECRET not in text
    assert ENCODED not in text
    assert data(SECRET) not in text


NOT_YAML = {
    "an alias": f"password: *{SECRET}",
    "a tag": f"password: !!int {SECRET}",
    "an open quote": f"password: '{SECRET}",
    "a tab": f"password:\t{SECRET}: {SECRET}",
    "a template": f"password: {{{{ {SECRET} }}}}",
    "a key twice": f"{SECRET}: 1\n{SECRET}: [",
    "text alone": SECRET,
    "not UTF-8": f"password: \udcff{SECRET}",
}


@pytest.mark.parametrize("text", NOT_YAML.values(), ids=NOT_YAML)
def test_a_broken_file_is_not_quoted(
    text: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "config"
    path.write_text(text, errors="surrogateescape")

    assert SECRET not in printed(path, capfd)


def test_a_repr_holds_no_secret() -> None:
    user = User(token=SECRET, password=SECRET)
    server = ClusterEntry(server=f"https://me:{SECRET}@host", proxy_url=f"http://me:{SECRET}@proxy")
    workload = (Deployment, "default/web")
    for value in (
        ResolvedContext("prod", "default", server, user, "context prod"),
        Credentials(f"Bearer {SECRET}", SECRET.encode()),
        Snapshot(original_documents={workload: SECRET.encode()}),
    ):
        assert SECRET not in repr([value])


@pytest.mark.parametrize("kind", [RuntimeError, ValueError, OSError, urllib3.exceptions.HTTPError])
def test_errors_of_the_connection_are_not_quoted(
    kind: type[Exception],
    tmp_path: Path,
    capfd: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def fail(*_: object, **named: object) -> None:
        raise kind(f"Invalid header value b'Bearer {SECRET}'")

    monkeypatch.setattr(urllib3.PoolManager, "request", fail)
    path = write_kubeconfig(tmp_path / "c", {"server": "https://127.0.0.1:1"}, {"token": SECRET})

    assert SECRET not in printed(path, capfd)
