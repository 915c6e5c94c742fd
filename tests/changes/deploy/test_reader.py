"""A script is split as a shell splits it, read as a whole or refused, and never run."""

import shlex
import subprocess
import sys
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.shell.limits import MAX_COMMANDS, MAX_SCRIPT_BYTES
from kschedx.changes.deploy.shell.reading import read_script
from tests.judges.bash.compare import expanded
from tests.judges.fuzz.scripts import broken_script
from tests.questions import ask, shared_reading

UNCORDON = "kubectl uncordon n1"
NAMES = {
    "Deployment": ["prod/web"],
    "StatefulSet": ["prod/db"],
    "DaemonSet": [],
    "Pod": ["prod/db-0"],
    "Node": ["/worker-1", "/worker-2"],
}
ACTIONS = (
    "subprocess.",
    "os.exec",
    "os.fork",
    "os.posix_spawn",
    "os.spawn",
    "os.system",
    "socket.",
)
seen: list[list[str]] = []
sys.addaudithook(lambda name, _: seen and name.startswith(ACTIONS) and seen[-1].append(name))


def words(script):
    return [list(line.words[1:]) for line in expanded(f"kubectl {script}")]


def refusal(script):
    with pytest.raises(KschedxError) as raised:
        read_script(script)
    return raised.value.message


@pytest.mark.parametrize(
    "line",
    [
        "a 'b c' \"d e\" f\\ g",
        'a -p=\'{"x":"$patch"}\' "\\$x \\" \\n"',
        "a b\\\nc \\\n d # not this",
        "a b#c '' \"\"'x'y",
    ],
)
def test_words_are_those_of_a_shell(line):
    done = subprocess.run(["sh", "-c", f"printf '%s\\0' {line}"], capture_output=True, check=True)

    assert words(line) == [done.stdout.decode().split("\0")[:-1]]


@pytest.mark.parametrize("script", ["# deploy\rk a\rk b", "\rk a\rk b\r", "# deploy\r\nk a\r\nk b"])
def test_lines_may_end_with_a_carriage_return(script):
    lines = [(line.number, line.words[1:]) for line in expanded(script)]

    assert lines == [(2, ("a",)), (3, ("b",))]


@pytest.mark.parametrize("script", ["k 'a\rb'", "# c\nk 'a\rb'\n"])
def test_carriage_return_within_a_line_stays(script):
    assert [line.words[1:] for line in expanded(script)] == [("a\rb",)]


def test_commands_know_their_line_and_their_here_document():
    script = "#!/bin/sh\n\nk a &&\n  k b; k c <<'EOF'\n$x `y`\nEOF\nk d\r\n"

    lines = [(line.number, line.words[1:], line.stdin) for line in expanded(script)]

    assert lines == [
        (3, ("a",), None),
        (4, ("b",), None),
        (4, ("c",), "$x `y`\n"),
        (7, ("d",), None),
    ]


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("kubectl scale deploy/$NAME --replicas=1", "NAME is not set"),
        ("kubectl delete pod `cat names`", "a substitution"),
        ('kubectl delete pod "$(cat names)"', "a substitution"),
        ("cat a.yaml | kubectl apply -f -", "a pipe"),
        ("kubectl cordon n1 || echo failed", "||"),
        ("kubectl cordon n1 &", "in the background"),
        ("kubectl apply -f - < a.yaml", "a redirection"),
        ("kubectl cordon 'n1", "not closed"),
        ("helm upgrade web chart", "not start helm"),
        ("kubectl exec web -- reboot", "exec"),
        ("kubectl cordon n1 --quickly", "--quickly"),
        ("kubectl apply -k overlays/prod", "not start kustomize"),
        ("kubectl apply -f https://example.com/a.yaml", "no URL"),
        ("kubectl apply -f a.yaml", "no file is read"),
        ("kubectl cordon n1 --context prod", "another cluster"),
        ("kubectl taint node/n1 a:NoSchedule", "KIND/NAME"),
    ],
)
def test_refusal_names_the_line(line, named):
    message = refusal(f"{UNCORDON}\n# a comment\n{line}\n{UNCORDON}")

    assert message.startswith("line 3: ")
    assert named in message


def test_script_has_a_limit_of_size():
    assert len(words(f"{UNCORDON}\n" * MAX_COMMANDS)) == MAX_COMMANDS
    assert "at most 200 commands" in refusal(f"{UNCORDON}\n" * (MAX_COMMANDS + 1))
    assert "larger than 1Mi" in refusal(f"{UNCORDON} #".ljust(MAX_SCRIPT_BYTES + 1))


def test_commands_name_their_cluster():
    script = read_script("kubectl --context=a cordon n1 --kubeconfig b")

    assert (script.context, script.kubeconfig) == ("a", "b")


@settings(max_examples=100)
@given(st.lists(st.text("ab '\"\\$`#&;|<>(){},~=\n\té"), min_size=1))
def test_quoted_words_come_back_unchanged(given_words):
    assert words(shlex.join(given_words)) == [given_words]


@settings(max_examples=100, deadline=None)
@given(st.integers(0, 10**9))
def test_any_script_gets_an_answer_or_an_error_and_starts_nothing(seed):
    script = broken_script(Random(seed), NAMES)
    seen.append([])
    try:
        with shared_reading():
            code, out, err = ask("try", "-f", "example:upgrade", "--complete", "--no-fixes", script)
    finally:
        actions = seen.pop()

    assert code in (0, 1, 2, 3), err
    assert actions == []
    assert (out + err).replace("\n", "").isprintable()
