"""A command line tells what it calls without being parsed, and keeps that wherever it goes."""

import pickle

import pytest

from kschedx.model.cluster.wording.command_line import NO_COMMAND, PatchCommand, join_commands
from kschedx.model.cluster.wording.printed_commands import (
    await_revision_command,
    create_command,
    kubectl,
    patch_command,
    save_command,
)
from kschedx.output.reports.printable import printable_report
from tests.command_lines import command_line

PATCH = patch_command("Job", "app", "train", {"spec": {"suspend": True}})


def test_calls_have_their_arguments_without_quotes():
    line = join_commands([kubectl("label", "node", "a && b"), command_line("sleep 5")])

    assert line == "kubectl label node 'a && b' && sleep 5"
    assert tuple(call.words for call in line.calls) == (
        ("kubectl", "label", "node", "a && b"),
        ("sleep", "5"),
    )
    assert line.programs == {"kubectl", "sleep"}
    assert NO_COMMAND.calls == ()


@pytest.mark.parametrize(
    ("line", "programs"),
    [
        (create_command({}), {"printf", "kubectl"}),
        (save_command(("pod", "web")), {"kubectl"}),
        (await_revision_command("app", "db", "1"), {"kubectl", "grep", "sleep"}),
        (kubectl("drain", "n1").with_cleanup(kubectl("uncordon", "n1")), {"kubectl"}),
    ],
)
def test_programs_are_known_whatever_the_syntax(line, programs):
    assert line.programs == programs


@pytest.mark.parametrize(
    ("call", "expected"),
    [
        ("helm rollback shop REVISION", True),
        ("kubectl create secret generic a --from-literal=key=VALUE", True),
        ("""kubectl patch pvc a -p '{"storage":"NEW_SIZE"}'""", True),
        ("kubectl delete pod/unnamed", True),
        (
            """kubectl patch pod a -p '{"protocol":"TCP","memory":"1Gi","value":"gpu-A100"}'""",
            False,
        ),
        ("kubectl get pods -A -o custom-columns=NAME:.metadata.name", False),
    ],
)
def test_placeholder_is_a_value_in_capitals_or_an_unknown_name(call, expected):
    assert command_line(call).has_placeholder is expected


def test_patch_with_another_command_is_no_longer_only_a_patch():
    assert isinstance(PATCH, PatchCommand)
    assert not isinstance(join_commands([PATCH, kubectl("get", "pods")]), PatchCommand)


def test_line_from_another_process_has_its_parts():
    copy = pickle.loads(pickle.dumps(PATCH))

    assert (type(copy), copy, copy.parts) == (PatchCommand, PATCH, PATCH.parts)


def test_escaped_line_has_its_parts():
    line = printable_report(kubectl("get", "pod", "a\x1bb"))

    assert line.arguments == ("get", "pod", r"a\x1bb")
