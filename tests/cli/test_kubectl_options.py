"""Command lines as kubectl's users write them; tests/live/test_beside_kubectl.py runs them."""

import pytest

from kschedx.cli.arguments.kubectl_options import KubectlOptions, normalize_arguments
from kschedx.cli.arguments.options import Sources
from kschedx.cli.main import COMMANDS, run

LINES = {
    "why big -n team": "why big -n team",
    "-n team why big": "why -n team big",
    "-nteam -A why": "why -nteam -A",
    "-n=team why -o=json": "why -n team -o json",
    "--context check why": "why --context check",
    "--context=a --as me --insecure-skip-tls-verify why": (
        "why --context=a --as me --insecure-skip-tls-verify"
    ),
    "-q why": "why -q",
    "-q check why": "check -q why",
    "-v=6 why": "why -v",
    "why -v 6 big": "why -v big",
    "why --v=0 -v big": "why -v big",
    "why --insecure-skip-tls-verify=False --all-namespaces=true": "why --all-namespaces",
    "--cache-dir x --warnings-as-errors why --vmodule=a=1": "why",
    "check -- --cache-dir -v=6": "check -- --cache-dir -v=6",
    "--help why": "--help why",
    "-n team": "-n team",
}


@pytest.mark.parametrize(("written", "read"), LINES.items())
def test_command_is_moved_before_the_global_options(written: str, read: str) -> None:
    assert normalize_arguments(written.split(), COMMANDS) == read.split()


@pytest.mark.parametrize("command", [name for name in COMMANDS if name != "rbac"])
def test_every_command_takes_global_options_before_it(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["-n", "team", "--as", "me", "--context", "a", command, "--help"]) == 0
    assert capsys.readouterr().out.startswith(f"Usage: kschedx {command} ")


def test_credential_option_cannot_be_used_with_a_file(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["why", "-f", "example:pending", "--token", "s3cret"]) == 2
    assert capsys.readouterr().err == "error[options-contradict]: --token cannot be used with -f\n"


def test_printed_options_show_no_credentials() -> None:
    sources = Sources(kubectl=KubectlOptions(token="hidden-token"))

    assert "hidden-token" not in f"{sources} {sources!r}"
