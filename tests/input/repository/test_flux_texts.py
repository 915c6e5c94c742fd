"""The variables of Flux, and the names of repositories."""

import pytest

from kschedx.input.repository.git import repository_name
from kschedx.input.repository.variables import Variables

VALUES = {"A": "prod-eu.1", "EMPTY": "", "SECRET": None}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("${A} $A $${A}", "prod-eu.1 $A ${A}"),
        ("${B:=5Gi} ${EMPTY:-1} ${A:=2} ${B:=${A}}", "5Gi 1 prod-eu.1 prod-eu.1"),
        ("${A:5} ${A:0:4} ${A^^} ${A/-/_}", "eu.1 prod PROD-EU.1 prod_eu.1"),
        ("${A#*-} ${A%.*}", "eu.1 prod-eu"),
        ("${B} ${SECRET} ${SECRET:=1}", "${B} ${SECRET} ${SECRET:=1}"),
    ],
)
def test_variables(text, expected):
    assert Variables(VALUES).substitute_in_text(text) == expected


def test_a_default_does_not_count_if_a_source_of_variables_is_unread():
    assert Variables(VALUES, is_complete=False).substitute_in_text("${B:=5Gi}") == "${B:=5Gi}"


def test_an_object_can_opt_out():
    text = b"kustomize.toolkit.fluxcd.io/substitute: disabled\na: ${A}"

    assert Variables(VALUES).substitute_in_object(text) == text


@pytest.mark.parametrize(
    "url",
    [
        "https://user:token@git.example.com/Team/deploy.git",
        "ssh://git@git.example.com:22/team/deploy",
        "git@git.example.com:team/deploy.git",
        "https://git.example.com/team/deploy/",
    ],
)
def test_the_addresses_of_a_repository_have_one_name(url):
    assert repository_name(url) == "git.example.com/team/deploy"


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("git@ssh.dev.azure.com:v3/team/shop/a", "https://team@dev.azure.com/team/shop/_git/a"),
        ("git@ssh.dev.azure.com:v3/team/shop/a", "https://team.visualstudio.com/shop/_git/a"),
        ("ssh://git@git.example.com:7999/shop/a.git", "https://git.example.com/scm/shop/a.git"),
        ("ssh://git@ssh.github.com:443/team/a.git", "https://github.com/team/a"),
    ],
)
def test_some_hosts_have_another_path_for_ssh(one, other):
    assert repository_name(one) == repository_name(other) != repository_name(f"{other}2")
