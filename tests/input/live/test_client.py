"""Which cluster is read, as whom, and errors of the connection."""

from __future__ import annotations

import gzip
import json
import shutil
import socket
import subprocess
import threading
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.files.parts import PART_BYTES
from kschedx.input.live import client
from kschedx.input.live.access import ClusterAccess, ClusterOptions, context_names
from kschedx.input.live.client import ClusterConnection, NoAnswerError
from tests.input.live.tls_server import (
    CERTIFICATE,
    Handler,
    empty_lists,
    tls_server,
    write_kubeconfig,
)


def connect(options: ClusterOptions | None = None) -> ClusterConnection:
    return ClusterAccess(options or ClusterOptions()).connect()


def kubeconfig(folder: Path, *, server: str = "https://127.0.0.1:1", name: str = "config") -> Path:
    """Two contexts: dev, the current one, and prod with a namespace."""
    path = folder / name
    content = {
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "users": [{"name": "u", "user": {"token": "t"}}],
        "contexts": [
            {"name": "dev", "context": {"cluster": "c", "user": "u"}},
            {"name": "prod", "context": {"cluster": "c", "user": "u", "namespace": "shop"}},
        ],
        "current-context": "dev",
    }
    path.write_text(json.dumps(content))
    return path


@pytest.fixture(autouse=True)
def nowhere(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Hides the user's kubeconfig, proxies and a surrounding pod."""
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("KUBECONFIG", "KUBERNETES_SERVICE_HOST", "HTTPS_PROXY", "https_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)


def test_current_context_is_used_by_default(tmp_path: Path) -> None:
    cluster = connect(ClusterOptions(kubeconfig=str(kubeconfig(tmp_path))))

    assert (cluster.display_name, cluster._target.namespace) == ("context dev", "default")
    assert repr(cluster) == "Cluster(context dev)"


def test_named_context_is_used_with_its_namespace(tmp_path: Path) -> None:
    cluster = connect(ClusterOptions("prod", str(kubeconfig(tmp_path))))

    assert (cluster.display_name, cluster._target.namespace) == ("context prod", "shop")


def test_the_first_kubeconfig_wins(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    first = kubeconfig(tmp_path, server="https://127.0.0.1:2")
    second = write_kubeconfig(tmp_path / "second", {"server": "https://127.0.0.1:3"}, {})
    monkeypatch.setenv("KUBECONFIG", f"/no/such/file:{first}:{second}")

    assert connect().display_name == "context dev"
    assert context_names(ClusterOptions()) == ["dev", "prod", "test"]
    with pytest.raises(NoAnswerError, match=r"https://127\.0\.0\.1:2 cannot be reached"):
        connect(ClusterOptions("test")).get("/version")


def refused(target: ClusterOptions) -> tuple[str, str, str | None]:
    with pytest.raises(KschedxError) as caught:
        connect(target)
    return caught.value.code, caught.value.message, caught.value.hint


def test_missing_kubeconfig_is_an_error() -> None:
    code, message, _ = refused(ClusterOptions())

    assert code == "no-cluster"
    assert message == "no kubeconfig, and this is not a pod with a service account"


def test_unknown_context_is_an_error_that_lists_the_contexts(tmp_path: Path) -> None:
    path = kubeconfig(tmp_path)

    assert refused(ClusterOptions("test", str(path))) == (
        "no-such-context",
        f"{path}: there is no context 'test'",
        "contexts: dev, prod",
    )


INVALID = {
    "no YAML": ("users: [", "not YAML"),
    "empty": ("", "no current context"),
    "a list": ("[]", "expected an object, found a list"),
    "another type": ("users: [{user: {token: [a]}}]", "users[0].user.token: expected a string"),
    "no such cluster": (
        "{current-context: a, contexts: [{name: a, context: {cluster: c}}]}",
        "context a names no cluster with a server",
    ),
}


@pytest.mark.parametrize(("content", "problem"), INVALID.values(), ids=INVALID)
def test_invalid_kubeconfig_is_an_error(tmp_path: Path, content: str, problem: str) -> None:
    path = tmp_path / "config"
    path.write_text(content)

    message = refused(ClusterOptions(kubeconfig=str(path)))[1]

    assert message.startswith(f"{path}: ")
    assert problem in message


def asked(cluster: dict[str, Any], user: dict[str, Any], folder: Path) -> dict[str, str]:
    """The headers of a request to a server that accepts everyone."""
    with tls_server(empty_lists) as (address, requests):
        path = write_kubeconfig(folder / "config", {"server": address, **cluster}, user)
        assert connect(ClusterOptions(kubeconfig=str(path))).get("/version").status == 200
    return {name: value for name, value in requests[0].headers.items() if name != "Host"}


def test_client_verifies_the_server_and_sends_token_and_impersonation(tmp_path: Path) -> None:
    user = {"token": "t", "as": "guest", "as-groups": ["readers"], "as-user-extra": {"a/b": ["c"]}}

    headers = asked({"certificate-authority": str(CERTIFICATE)}, user, tmp_path)

    assert headers["Authorization"] == "Bearer t"
    assert headers["Impersonate-User"] == "guest"
    assert headers["Impersonate-Group"] == "readers"
    assert headers["Impersonate-Extra-a%2Fb"] == "c"


def test_broken_block_in_a_bundle_of_authorities_is_skipped(tmp_path: Path) -> None:
    broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    bundle = tmp_path / "bundle.pem"
    cluster = {"certificate-authority": str(bundle)}

    bundle.write_text(broken + CERTIFICATE.read_text() + broken)
    assert asked(cluster, {"token": "t"}, tmp_path)["Authorization"] == "Bearer t"

    bundle.write_text(broken)
    with pytest.raises(KschedxError, match="certificate-authority cannot be used"):
        asked(cluster, {"token": "t"}, tmp_path)


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_client_key_of_1024_bits_is_accepted(tmp_path: Path) -> None:
    command = "openssl req -x509 -newkey rsa:1024 -nodes -keyout key -out crt -subj /CN=alice"
    subprocess.run(command.split(), cwd=tmp_path, check=True, capture_output=True)
    user = {"client-certificate": "crt", "client-key": "key", "token": "t"}

    headers = asked({"certificate-authority": str(CERTIFICATE)}, user, tmp_path)

    assert headers["Authorization"] == "Bearer t"


def test_a_server_of_another_name_is_not_trusted(tmp_path: Path) -> None:
    cluster = {"certificate-authority": str(CERTIFICATE), "tls-server-name": "another.example"}

    with pytest.raises(KschedxError, match="is not trusted: Hostname mismatch"):
        asked(cluster, {"token": "t"}, tmp_path)


@pytest.mark.parametrize(
    ("reply", "code", "reason"),
    [
        (b"", "api-unreachable", "connection lost"),
        (b"HTTP/1.1 400 No\r\n\r\n", "not-trusted", "the TLS handshake failed"),
    ],
)
def test_a_handshake_that_breaks_off_may_be_repeated(
    tmp_path: Path, reply: bytes, code: str, reason: str
) -> None:
    def close_after_hello() -> None:
        with listener.accept()[0] as connection:
            connection.recv(1 << 16)
            connection.sendall(reply)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=close_after_hello, daemon=True).start()
        path = kubeconfig(tmp_path, server=f"https://127.0.0.1:{listener.getsockname()[1]}")

        with pytest.raises(NoAnswerError) as raised:
            connect(ClusterOptions(kubeconfig=str(path))).get("/version")

    assert raised.value.problem.code == code
    assert raised.value.problem.message.endswith(reason)


def test_credentials_are_not_sent_without_tls(tmp_path: Path) -> None:
    """kubectl does not do it either."""
    path = write_kubeconfig(tmp_path / "c", {"server": "http://127.0.0.1:1"}, {"token": "t"})

    cluster = connect(ClusterOptions(kubeconfig=str(path)))

    assert cluster._login.headers() == []


TRUSTED = {"certificate-authority": str(CERTIFICATE)}
REDIRECTS = {
    "to another port of a host that proves its name": ("https://127.0.0.1", TRUSTED, True),
    "to another port of a host that does not": (
        "https://127.0.0.1",
        {"insecure-skip-tls-verify": True},
        False,
    ),
    "to another host": ("https://localhost", TRUSTED, False),
    "away from TLS": ("http://127.0.0.1", TRUSTED, False),
}


@pytest.mark.parametrize(("host", "trust", "followed"), REDIRECTS.values(), ids=REDIRECTS)
def test_credentials_are_not_sent_to_another_server_after_a_redirect(
    host: str, trust: dict[str, Any], followed: bool, tmp_path: Path
) -> None:
    with tls_server(empty_lists) as (elsewhere, requests):

        def redirect(handler: Handler) -> None:
            handler.answer(307, b"", Location=f"{host}:{elsewhere.rpartition(':')[2]}/version")

        with tls_server(redirect) as (address, _):
            path = write_kubeconfig(tmp_path / "c", {"server": address, **trust}, {"token": "t"})
            refusal = pytest.raises(KschedxError, match="redirects to another server")
            with nullcontext() if followed else refusal:
                assert connect(ClusterOptions(kubeconfig=str(path))).get("/version").status == 200
    tokens_sent = [request.headers["Authorization"] for request in requests]
    assert tokens_sent == (["Bearer t"] if followed else [])


def test_endless_redirects_are_an_error(tmp_path: Path) -> None:
    with tls_server(lambda handler: handler.answer(307, b"", Location="/again")) as (address, _):
        path = write_kubeconfig(tmp_path / "c", {"server": address, **TRUSTED}, {})
        with pytest.raises(KschedxError, match="redirects without end"):
            connect(ClusterOptions(kubeconfig=str(path))).get("/version")


def test_oversized_response_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A few compressed bytes can unpack to any size."""
    monkeypatch.setattr(client, "MAX_ANSWER_BYTES", 2**22)
    bomb = gzip.compress(b" " * 2**26)

    with tls_server(lambda handler: handler.answer(200, bomb, Content_Encoding="gzip")) as found:
        trust = {"server": found[0], "insecure-skip-tls-verify": True}
        path = write_kubeconfig(tmp_path / "config", trust, {})
        answer = connect(ClusterOptions(kubeconfig=str(path))).get("/api/v1/pods")
        with pytest.raises(KschedxError, match="sent more than 16 GiB in one answer"):
            list(answer.remaining_chunks)


def test_a_compressed_list_can_be_decoded_before_its_end_arrives(tmp_path: Path) -> None:
    text = b"".join(b'{"metadata":{"name":"pod-%d"}},' % number for number in range(400_000))
    packed, begun = gzip.compress(text, 1), threading.Event()
    assert len(packed) < PART_BYTES < len(text)

    def reply(handler: Handler) -> None:
        head = b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n"
        handler.wfile.write(head % len(packed) + packed[:-1])
        if begun.wait(60):
            handler.wfile.write(packed[-1:])

    with tls_server(reply) as (address, _):
        trust = {"server": address, "insecure-skip-tls-verify": True}
        path = write_kubeconfig(tmp_path / "config", trust, {})
        answer = connect(ClusterOptions(None, str(path), 10)).get("/api/v1/pods")
        begun.set()
        assert b"".join((answer.body, *answer.remaining_chunks)) == text
