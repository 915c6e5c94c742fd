"""Wherever `kubectl get pods` works, `kschedx why` works: both run with the same settings."""

from __future__ import annotations

import json
import os
import pty
import shlex
import ssl
import subprocess
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

import pytest

from tests.input.live.tls_server import Handler, tls_server
from tests.judges.live.company import VISITOR, Desk
from tests.judges.live.control_plane import ADMIN
from tests.judges.live.proxies import proxy
from tests.screens import Screen

API: Final = "client.authentication.k8s.io/v1"
NOWHERE: Final = {"server": "https://127.0.0.1:1"}
WRONG: Final = {"token": "wrong"}


def both_work(desk: Desk, options: Sequence[str] = ()) -> None:
    """With the options after the command and before it."""
    assert desk.run("kubectl", [*options, "get", "pods"]).stdout.split()[5:6] == ["big"]
    for line in [["why", "big", *options]] + ([[*options, "why", "big"]] if options else []):
        done = desk.run("kschedx", line)
        missing = Screen.of(done.stdout).lacks(["team/big", "4 cpu"], {"Needs": ["9 cpu"]})
        assert (done.returncode, missing) == (0, []), done.stderr


OPTIONS: Final[dict[str, tuple[dict[str, Any], dict[str, Any] | None]]] = {
    # options: the cluster and the user of the context, with which alone nothing works
    f"--token {ADMIN}": ({}, WRONG),
    "--user admin": ({}, WRONG),
    "--cluster=real": (NOWHERE, None),
    "--server SERVER": (NOWHERE, None),
    "-s SERVER": ({**NOWHERE, "tls-server-name": "other.test"}, None),
    "--as admin --as-group system:masters": ({}, {"token": VISITOR}),
    "--insecure-skip-tls-verify": ({"certificate-authority": "client.crt"}, None),
    "--insecure-skip-tls-verify=true": ({"certificate-authority": "client.crt"}, None),
    "--certificate-authority intermediate.crt": ({"certificate-authority": "client.crt"}, None),
    "--tls-server-name api.corp.test": ({"tls-server-name": "other.test"}, None),
    "--client-certificate client.crt --client-key client.key": ({}, {"token": VISITOR}),
}


@pytest.mark.parametrize("options", OPTIONS)
def test_global_options_work_as_in_kubectl(desk: Desk, options: str) -> None:
    desk.configure(*OPTIONS[options])

    assert desk.run("kschedx", ["why", "big"]).returncode == 3
    both_work(desk, options.replace("SERVER", desk.plane.server).split())


@pytest.mark.parametrize(
    "options",
    [
        "-n team --context test",
        "-n=team -v=6 --request-timeout 1.5m",
        "-nteam --v 0 --request-timeout=0 --insecure-skip-tls-verify=false",
        "--namespace=team -v 2 --request-timeout 9500ms --disable-compression",
        (
            "-n team --cache-dir cache --warnings-as-errors --profile=none "
            "--match-server-version=false"
        ),
    ],
)
def test_options_can_be_written_as_in_kubectl(desk: Desk, options: str) -> None:
    desk.configure(namespace="other")

    both_work(desk, options.split())


def test_every_global_option_is_known(desk: Desk) -> None:
    lines = desk.run("kubectl", ["options"]).stdout.splitlines()
    written = [line.split()[-1].rstrip(":") for line in lines if line.startswith("    -")]
    examples = {"''": "x", "[]": "a=b", "": "x"}
    pairs = (each.partition("=")[::2] for each in written)
    options = [f"{name}={examples.get(value, value.strip(chr(39)))}" for name, value in pairs]

    assert len(options) > 25
    assert desk.run("kschedx", [*options, "why"]).stderr.startswith("error[no-kubeconfig]: x:")


def test_server_and_token_options_work_without_a_kubeconfig(desk: Desk) -> None:
    desk.environment["KUBECONFIG"] = "none"
    trust = ["--certificate-authority", "intermediate.crt"]

    both_work(desk, ["--server", desk.plane.server, "--token", ADMIN, "-n", "team", *trust])


def test_intermediate_certificate_authority_is_trusted(desk: Desk) -> None:
    desk.configure()

    both_work(desk)


def test_an_authority_that_did_not_sign_is_not_trusted(desk: Desk) -> None:
    desk.configure({"certificate-authority": "client.crt"})

    assert desk.run("kubectl", ["get", "pods"]).returncode == 1
    assert desk.run("kschedx", ["why"]).stderr.startswith("error[not-trusted]")


def test_kubeconfig_in_utf_16_is_read(desk: Desk) -> None:
    config = desk.configure()
    config.write_text(config.read_text(), encoding="utf-16")

    both_work(desk)


def test_redirect_on_the_same_host_is_followed(desk: Desk) -> None:
    def redirect(handler: Handler) -> None:
        handler.answer(307, b"", Location=desk.plane.server + handler.path)

    with tls_server(redirect, desk.folder / "server.crt", desk.folder / "server.key") as found:
        desk.configure({"server": found[0]})
        both_work(desk)


PROXIES: Final[dict[str, tuple[dict[str, str], str, str | None]]] = {
    # variables, proxy-url, and what the proxy is asked for. 0.0.0.0 is this machine, but no
    # loopback.
    "no scheme": ({"HTTPS_PROXY": "PROXY"}, "", "0.0.0.0"),
    "lower case": ({"https_proxy": "http://PROXY"}, "", "0.0.0.0"),
    "upper case wins": ({"HTTPS_PROXY": "PROXY", "https_proxy": "127.0.0.1:1"}, "", "0.0.0.0"),
    "ALL_PROXY": ({"ALL_PROXY": "http://PROXY", "all_proxy": "http://PROXY"}, "", None),
    "HTTP_PROXY": ({"HTTP_PROXY": "http://PROXY"}, "", None),
    "not for a network": ({"HTTPS_PROXY": "PROXY", "NO_PROXY": "a.test, 0.0.0.0/8"}, "", None),
    "not for another port": ({"HTTPS_PROXY": "PROXY", "NO_PROXY": "0.0.0.0:1"}, "", "0.0.0.0"),
    "SOCKS in a variable": ({"HTTPS_PROXY": "socks5://PROXY"}, "", "0.0.0.0"),
    "proxy-url despite NO_PROXY": ({"NO_PROXY": "*"}, "http://PROXY", "api.corp.test"),
    "SOCKS looks up the name": ({}, "socks5://PROXY", "api.corp.test"),
    "SOCKS with a password": ({}, "socks5://me:a%40b@PROXY", "me:a@b@api.corp.test"),
    "TLS with the cluster's authority": ({}, "https://PROXY", "api.corp.test"),
}


@pytest.mark.parametrize(("variables", "url", "asked"), PROXIES.values(), ids=PROXIES)
def test_kubectl_and_kschedx_use_the_same_proxy(
    desk: Desk, variables: dict[str, str], url: str, asked: str | None
) -> None:
    tls = None
    if url.startswith("https"):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(desk.folder / "server.crt", desk.folder / "server.key")
    with proxy(desk.port, tls) as between:
        server = f"https://{'api.corp.test' if url else '0.0.0.0'}:{desk.port}"
        desk.configure({"server": server, "proxy-url": url.replace("PROXY", between.address)})
        desk.environment |= {k: v.replace("PROXY", between.address) for k, v in variables.items()}
        for program, arguments in (("kubectl", ["get", "pods"]), ("kschedx", ["why", "big"])):
            between.asked.clear()
            done = desk.run(program, arguments)
            assert (done.returncode, set(between.asked)) == (0, {asked} - {None}), done.stderr


def plugin(desk: Desk, script: str, cluster: Any = None, **fields: Any) -> None:
    """Its path is relative to a kubeconfig that is named without a folder."""
    desk.script("plugin", script)
    command = {"apiVersion": API, "command": "./plugin", "interactiveMode": "IfAvailable"}
    desk.configure(cluster, {"exec": command | fields})


def prints(**status: Any) -> str:
    credential = {"kind": "ExecCredential", "apiVersion": API, "status": status}
    return f"cat <<END\n{json.dumps(credential)}\nEND"


@pytest.mark.parametrize(
    "script",
    [
        prints(token=ADMIN),
        prints(token=ADMIN, clientKeyData=None, expirationTimestamp=None),
        f"printf 'kind: ExecCredential\\napiVersion: {API}\\nstatus:\\n  token: {ADMIN}\\n'",
    ],
    ids=["JSON", "null", "YAML"],
)
def test_output_of_credential_plugins_is_accepted_as_by_kubectl(desk: Desk, script: str) -> None:
    plugin(desk, script)

    both_work(desk)


def test_credential_plugin_gets_the_same_cluster_info_as_from_kubectl(desk: Desk) -> None:
    extensions = [
        {"name": "other", "extension": {"a": 1}},
        {"name": "client.authentication.k8s.io/exec", "extension": {"audience": ["x"], "b": None}},
    ]
    script = f'printf %s "$KUBERNETES_EXEC_INFO" > request\n{prints(token=ADMIN)}'
    plugin(desk, script, {"extensions": extensions}, provideClusterInfo=True)
    requests = []
    for program, arguments in (("kubectl", ["get", "pods"]), ("kschedx", ["why"])):
        assert desk.run(program, arguments).returncode == 0
        requests.append(json.loads((desk.folder / "request").read_text()))

    assert requests[1] == requests[0]


def test_errors_and_install_hint_of_a_credential_plugin_are_shown(desk: Desk) -> None:
    expired, hint = "Error: the SSO session has expired", "Install it with: brew install login"
    cases: list[tuple[str, Callable[[], None]]] = [
        (expired, lambda: plugin(desk, f"echo '{expired}' >&2; exit 255")),
        (hint, lambda: plugin(desk, "", command="no-such-login", installHint=hint)),
    ]
    for text, configure in cases:
        configure()
        assert text in desk.run("kubectl", ["get", "pods"]).stderr
        assert text in desk.run("kschedx", ["why"]).stderr


@pytest.mark.parametrize(("program", "arguments"), [("kubectl", "get pods"), ("kschedx", "why")])
def test_credential_plugin_can_prompt_while_input_is_a_pipe(
    desk: Desk, program: str, arguments: str
) -> None:
    asks = 'printf "code: " > /dev/tty; read code < /dev/tty; [ "$code" = 123456 ] || exit 1'
    plugin(desk, f"{asks}\n{prints(token=ADMIN)}")
    keyboard, terminal = pty.openpty()

    def type_the_code() -> None:
        with suppress(OSError):
            while text := os.read(keyboard, 4096):
                os.write(keyboard, b"123456\n" if b"code: " in text else b"")

    typist = threading.Thread(target=type_the_code, daemon=True)
    typist.start()
    # The leader of a new session gets the first terminal that it opens.
    line = (
        f"exec 3<> {os.ttyname(terminal)}; echo | {shlex.join(desk.command(program))} {arguments}"
    )
    done = subprocess.run(
        ["sh", "-c", line],
        cwd=desk.folder,
        env=desk.environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        start_new_session=True,
    )
    os.close(terminal)
    typist.join(10)
    os.close(keyboard)

    assert (done.returncode, "big" in done.stdout) == (0, True), done.stderr
