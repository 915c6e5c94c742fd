"""Input that a new user is likely to write is read, or refused with a reason."""

import pytest

from kschedx.base.errors import UsageError
from kschedx.findings.accept import Acceptance
from kschedx.input.files.sources import to_utf_8
from tests.questions import ask

SECRET = """\
apiVersion: v1
kind: Secret
metadata: {name: s, namespace: shop}
data: {password: not base64!}
stringData: {pin: 1234}
"""
POD = """\
apiVersion: v1
kind: Pod
metadata: {name: p, namespace: shop}
spec:
  containers:
  - name: app
    image: app:1
    env:
    - {name: PIN, value: 1234}
"""


@pytest.mark.parametrize("name", ["PersistentVolumeClaim/shop/*", "pvc/*/data", "pvc/shop/data-?"])
def test_an_accepted_object_has_no_wildcard(name):
    with pytest.raises(UsageError, match="has a wildcard"):
        Acceptance.parse(f"data-loss={name}", "--accept")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le"])
@pytest.mark.parametrize("separator", ["---\n", "---\r\n", "--- # next\n"])
def test_each_document_may_begin_with_a_byte_order_mark(separator, encoding):
    content = f"\ufeffa: 1\n{separator}\ufeffb: '\ufeff'\n".encode(encoding)

    assert to_utf_8(content, "all.yaml").decode() == f"a: 1\n{separator}b: '\ufeff'\n"


def test_a_byte_order_mark_does_not_move_a_finding(tmp_path):
    file = tmp_path / "all.yaml"
    answers = []
    for mark in ("", "\ufeff"):
        file.write_text(f"{mark}{SECRET}---\n{mark}{POD}", encoding="utf-8")
        answers.append(ask("check", str(file), "--no-cluster")[:2])

    assert answers[0] == answers[1]


def test_a_fix_names_a_remaining_refusal_once(tmp_path):
    file = tmp_path / "all.yaml"
    file.write_text(f"{SECRET}---\n{POD}")

    _, out, *_ = ask("check", str(file), "--no-cluster")

    fix_of_pod = out.partition("in quotes in Pod shop/p")[2]
    assert fix_of_pod.count("even then, the API server would refuse Secret shop/s") == 1
