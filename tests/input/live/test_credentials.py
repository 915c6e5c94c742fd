"""Token files and credentials plugins, the broken and hostile ones among them."""

from __future__ import annotations

import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.cli.arguments.kubectl_options import KubectlOptions, overrides_of
from kschedx.input.live import credentials
from kschedx.input.live.credentials import Login
from kschedx.input.live.kubeconfig import (
    AuthProvider,
    ClusterEntry,
    EnvironmentVariable,
    ExecConfig,
    ResolvedContext,
    User,
)
from kschedx.input.live.plugin import PluginError
from tests.input.live.plugins import API, answer


def login(user: User) -> Login:
    return Login(
        ResolvedContext("prod", "default", ClusterEntry(server="https://a"), user, "context prod")
    )


def refused(user: User) -> str:
    with pytest.raises(KschedxError) as caught:
        login(user).credentials()
    assert caught.value.code == "no-credentials"
    return caught.value.message.removeprefix("context prod: no credentials: ")


def test_a_token_file_is_trimmed_and_read_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "token"
    path.write_text("first\n")
    user = login(User(token_file=str(path)))
    now = time.time()

    def authorization(seconds: float) -> str:
        monkeypatch.setattr(time, "time", lambda: now + seconds)
        return user.credentials().authorization

    assert authorization(0) == "Bearer first"
    path.write_text(" second \n\n")
    assert authorization(10) == "Bearer first"
    assert authorization(60) == "Bearer second"
    path.write_text("\n")
    assert authorization(120) == "Bearer second"


def test_empty_token_file_is_an_error(tmp_path: Path) -> None:
    empty = tmp_path / "empty"
    empty.write_text(" \n")

    assert refused(User(token_file=str(empty))) == f"the token file {empty} is empty"
    assert refused(User(token_file="/no/such")) == (
        "the token file /no/such cannot be read: no such file or directory"
    )


def plugin(script: str, **fields: Any) -> User:
    return User(exec=ExecConfig(command="sh", args=("-c", script), api_version=API, **fields))


def test_plugin_gets_its_environment_and_no_input() -> None:
    script = """
    [ "$EXTRA" = 1 ] && ! read line && case $KUBERNETES_EXEC_INFO in
      *'"interactive":false'*'"server":"https://a"'*) %s ;;
    esac
    """
    variables = (EnvironmentVariable("EXTRA", "1"),)
    user = plugin(script % answer(token="t"), env=variables, provide_cluster_info=True)

    assert login(user).credentials().authorization == "Bearer t"


def test_a_plugin_runs_again_when_its_answer_expires(tmp_path: Path) -> None:
    count = f"echo >> {tmp_path}/runs; "
    never = "0001-01-01T00:00:00Z"
    for expiry, runs in (("2020-01-01T00:00:00Z", 2), ("2999-01-01T00:00:00Z", 3), (never, 4)):
        user = login(plugin(count + answer(token="t", expirationTimestamp=expiry)))
        user.credentials()
        user.credentials()
        assert len((tmp_path / "runs").read_text()) == runs


def test_plugin_is_not_looked_for_in_the_path_of_its_own_environment(tmp_path: Path) -> None:
    (tmp_path / "own-plugin").write_text(f"#!/bin/sh\n{answer(token='t')}")
    (tmp_path / "own-plugin").chmod(0o755)
    path = (EnvironmentVariable("PATH", str(tmp_path)),)

    assert login(plugin(answer(token="t"), env=path)).credentials().authorization == "Bearer t"
    assert refused(User(exec=ExecConfig(command="own-plugin", env=path, api_version=API))) == (
        "the credentials plugin own-plugin cannot be started: no such file or directory"
    )


@pytest.mark.parametrize(("config", "authorization"), [({"id-token": "t"}, "Bearer t"), ({}, "")])
def test_oidc_token_is_sent_beside_a_client_certificate(
    config: dict[str, str], authorization: str
) -> None:
    user = User(client_certificate="client.pem", auth_provider=AuthProvider("oidc", config))

    assert login(user).credentials().authorization == authorization


FAILING = {
    "fails": ("exit 3", "failed with exit code 3"),
    "hangs": ("sleep 100 & sleep 100", "did not finish within 0.3 s"),
    "hangs with its output closed": ("exec >&-; sleep 100", "did not finish within 0.3 s"),
    "never stops": ("yes", "printed more than 1 MiB"),
    "asks": ("read line || exit 1", "failed with exit code 1"),
    "prints nothing": ("", f"did not print an ExecCredential of {API}"),
    "prints escape codes": ("printf '\\033[2J'", f"did not print an ExecCredential of {API}"),
    "nests": ("yes [ | head -c 100000", f"did not print an ExecCredential of {API}"),
    "has another version": (
        """echo '{"kind": "ExecCredential", "apiVersion": "v1", "status": {"token": "t"}}'""",
        f"did not print an ExecCredential of {API}",
    ),
    "has half a certificate": (
        answer(clientCertificateData="c"),
        "printed neither a token nor a certificate with its key",
    ),
}


@pytest.mark.parametrize(("script", "problem"), FAILING.values(), ids=FAILING)
def test_failing_plugin_is_an_error(
    script: str, problem: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for limit in ("PLUGIN_SECONDS", "LOGIN_SECONDS"):
        monkeypatch.setattr(f"kschedx.input.live.plugin.{limit}", 0.3 if "sleep" in script else 30)

    assert refused(plugin(script)) == f"the credentials plugin sh {problem}"


def test_missing_plugin_is_an_error() -> None:
    assert refused(User(exec=ExecConfig(command="no-such-plugin"))) == (
        "the credentials plugin no-such-plugin cannot be started: no such file or directory"
    )
    assert refused(User(exec=ExecConfig(command="sh", args=("\0",)))) == (
        "the credentials plugin sh cannot be started: invalid arguments"
    )


@pytest.mark.parametrize(
    ("policy", "runs"),
    [
        ("", True),
        ("credentialPluginPolicy: AllowAll", True),
        ("credentialPluginPolicy: DenyAll", False),
        ("credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [name: sh]", True),
        ("credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [command: PATH]", True),
        ("credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [name: /x/sh]", False),
        ("credentialPluginPolicy: [", False),
    ],
)
def test_plugin_runs_only_if_kuberc_allows_it(
    policy: str, runs: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kuberc, mark = tmp_path / ".kube" / "kuberc", tmp_path / "ran"
    kuberc.parent.mkdir()
    kuberc.write_text(f"kind: Preference\n{policy.replace('PATH', shutil.which('sh') or '')}")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBERC", raising=False)

    problem = refused(plugin(f"touch {mark}"))

    assert (mark.exists(), str(kuberc) in problem) == (runs, not runs)


def test_option_for_kuberc_beats_the_variable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kuberc, user = tmp_path / "kuberc", plugin(answer(token="t"))
    kuberc.write_text("kind: Preference\ncredentialPluginPolicy: DenyAll")
    target = ResolvedContext(
        "prod", "default", ClusterEntry(server="https://a"), user, "context prod"
    )
    monkeypatch.setenv("KUBERC", "off")

    assert Login(target).credentials().authorization == "Bearer t"
    with pytest.raises(KschedxError, match="the credentials plugin sh is not allowed by"):
        Login(overrides_of(KubectlOptions(kuberc=str(kuberc))).apply_to(target)).credentials()


def test_waiting_requests_share_one_failing_run_of_a_plugin(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    requests = 4
    arrivals = threading.Semaphore(0)
    runs = []

    class CountingLock:
        lock = threading.Lock()

        def __enter__(self) -> None:
            arrivals.release()
            self.lock.acquire()

        def __exit__(self, *error: object) -> None:
            self.lock.release()

    def fail(*arguments: object) -> None:
        if not runs:
            assert all(arrivals.acquire(timeout=30) for _ in range(requests))
        runs.append(arguments)
        raise PluginError("failed with exit code 1")

    monkeypatch.setattr(credentials, "run_plugin", fail)
    user = login(User(exec=ExecConfig(command="login", api_version=API)))
    monkeypatch.setattr(user, "_lock", CountingLock())

    with ThreadPoolExecutor(requests) as pool:
        results = [pool.submit(user.credentials) for _ in range(requests)]

    assert [result.exception().code for result in results] == ["no-credentials"] * requests
    assert len(runs) == 1
    with pytest.raises(KschedxError):  # a later request tries again
        user.credentials()
    assert len(runs) == 2
