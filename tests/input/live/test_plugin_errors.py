"""The cause of a plugin's failure is shown, but nothing that may be a secret."""

import pytest

from kschedx.input.live.kubeconfig import EnvironmentVariable, ExecConfig
from kschedx.input.live.plugin import sanitize_error_output

PLUGIN = ExecConfig(
    command="login",
    args=(
        "get-token",
        "--client-secret",
        "marzipan",
        "--password=correct-horse",
        "--profile",
        "prod",
    ),
    env=(EnvironmentVariable("API_KEY", "rhubarb"),),
)
SHOWN = [
    "Error when retrieving token from sso: Token has expired and refresh failed",
    "An error occurred (ExpiredTokenException) when calling the AssumeRole operation",
    "ERROR: (gcloud.config.config-helper) You do not currently have an active account selected.",
    "AADSTS700082: The refresh token has expired. Please run 'az login'",
    "The config profile (prod) could not be found: 403 Forbidden",
    "Die Sitzung ist ungültig",
]
HIDDEN = {
    "bad token eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln here": "bad token ... here",
    "key AKIAIOSFODNN7EXAMPLE and wJalrXUtnFEMI/K7MDENG/bPxRfiCY": "key ... and ...",
    "open https://login.test/device?code=abc now": "open ... now",
    "Authorization: Bearer abcdef was refused": "Authorization: Bearer ... was refused",
    'with password: swordfish or "secret": "swordfish"': 'with password: ... or "secret": ...',
    "with token=swordfish": "with ...",
    "the code 123456 is wrong": "the code ... is wrong",
    "tried marzipan, correct-horse and rhubarb": "tried ... and ...",
    "\x1b[2Jcleared the screen": "... the screen",
    "hunter2": "",
    "one\n" * 30 + "two\n\n" + "three\nfour\n" * 9 + "five": "two" + " three four" * 9 + " five",
}


@pytest.mark.parametrize("text", SHOWN)
def test_ordinary_errors_are_shown(text: str) -> None:
    assert sanitize_error_output(f"{text}\n".encode(), PLUGIN) == text


@pytest.mark.parametrize(("text", "shown"), HIDDEN.items())
def test_possible_secrets_are_hidden(text: str, shown: str) -> None:
    assert sanitize_error_output(text.encode(), PLUGIN) == shown


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("login --user bob --password correct-horse", "login --user bob --password ..."),
        ("the secret is swordfish", "the secret is ..."),
        ("the password is incorrect", "the password is incorrect"),
    ],
)
def test_an_ordinary_word_may_be_a_secret(text: str, shown: str) -> None:
    assert sanitize_error_output(text.encode(), PLUGIN) == shown
