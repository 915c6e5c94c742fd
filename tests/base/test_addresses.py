"""The credentials in an address are hidden, and texts that only look alike stay as they are."""

import json
import time

import pytest

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.words import printable, printable_json

DIGEST = "sha256:" + "ab" * 32


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("https://ann:pw@registry.example/web:2", "https://[hidden]@registry.example/web:2"),
        ("ann:pw@registry.example/web:2", "[hidden]@registry.example/web:2"),
        (f"ann:pw@registry:5000/web@{DIGEST}", f"[hidden]@registry:5000/web@{DIGEST}"),
        ("ann@a.test:p@w/x=@registry.example/web", "[hidden]@registry.example/web"),
        ("robot$shop+ci:pw@registry.example/web", "[hidden]@registry.example/web"),
        ("web=ann:pw@registry.example/web", "web=[hidden]@registry.example/web"),
        ('the image "ann:pw@a.test/web" is', 'the image "[hidden]@a.test/web" is'),
        ("postgres://ann:a/b@db:5432/shop", "postgres://[hidden]@db:5432/shop"),
        ("redis://:pw@cache", "redis://[hidden]@cache"),
        ("https://token@git.example/a.git", "https://[hidden]@git.example/a.git"),
        ("ssh://ann:pw@git.example/a.git", "ssh://[hidden]@git.example/a.git"),
        ("dial root:pw@tcp(db:3306)/shop", "dial [hidden]@tcp(db:3306)/shop"),
        ("https://a.test/x?ref=v1&access_token=t", "https://a.test/x?ref=v1&access_token=[hidden]"),
    ],
)
def test_credentials_are_hidden_in_text_and_in_json(text: str, shown: str) -> None:
    assert printable(text) == printable(shown) == shown
    assert json.loads(printable_json(json.dumps([f"a\n{text}"]))) == [f"a\n{shown}"]


@pytest.mark.parametrize(
    "text",
    [
        f"registry.example:5000/web:2@{DIGEST}",
        f"oci://registry.example:5000/chart@{DIGEST}",
        "web:2@sha265:abcdef",
        "git@github.com:team/deploy.git",
        "ssh://git@github.com/team/deploy.git",
        "https://github.com/team/deploy//base?ref=v1",
        "https://git.example:8443/team/deploy@v1/base",
        'User "oidc:ann@example.com" cannot list pods',
        "--context shop/api-example:6443/ann@example.com",
        "arn:aws:sts::1:assumed-role/admin/ann@example.com",
        "/var/jenkins/job@2/web.yaml:12:9",
        "-o jsonpath={.items[?(@.kind=='Pod')]}",
    ],
)
def test_a_text_without_credentials_stays(text: str) -> None:
    assert hide_in_addresses(text) is text


@pytest.mark.parametrize("piece", ["a:", "=a:", "://a:", "@", "?a=", "=a:@", "@a", "://", "@["])
def test_a_long_word_is_searched_quickly(piece: str) -> None:
    start = time.process_time()
    hide_in_addresses(piece * 20_000 + " a@b " + piece * 20_000 + "@")

    assert time.process_time() - start < 2
