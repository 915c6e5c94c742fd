"""A printed command reads the same cluster as the run that prints it, and shows no secret."""

import pytest

from kschedx.cli.arguments.command_line import ARGUMENTS, cluster_options, source_options
from kschedx.cli.arguments.kubectl_options import KubectlOptions
from kschedx.cli.arguments.options import Sources


@pytest.mark.parametrize(
    ("arguments", "kept"),
    [
        ("-n ml --details", ""),
        ("-f a.json -fb.json --filename=c", "-f a.json -f b.json --filename=c"),
        ("-f a.json -f -", ""),
        ("--as dev --as-group=a --as-group b", "--as dev --as-group=a --as-group b"),
        ("--cluster c --user=u --kubeconfig k", "--cluster c --user=u --kubeconfig k"),
        ("--token secret --context prod --password=secret", "--context prod"),
        ("--server=https://ann:secret@a.example:6443", "--server=https://a.example:6443"),
        ("-qs https://ann:se/c@ret@a.example/k8s", "--server https://a.example/k8s"),
        ("-sann:secret@a.example?token=secret", "--server a.example"),
        ("--server-side -- --context other", ""),
    ],
)
def test_the_options_that_say_what_to_read_are_repeated(arguments: str, kept: str) -> None:
    with ARGUMENTS.set(["why", *arguments.split()]):
        assert source_options() == tuple(kept.split())


def test_the_commands_of_fixes_get_the_same_options() -> None:
    server = "https://ann:se/cret@a.example"
    kubectl = KubectlOptions(server=server, token=server, as_="dev", as_group=["a", "b"])

    assert cluster_options(Sources(context="prod", kubectl=kubectl)) == [
        ("--context", "prod"),
        ("--server", "https://a.example"),
        ("--as", "dev"),
        ("--as-group", "a"),
        ("--as-group", "b"),
    ]
