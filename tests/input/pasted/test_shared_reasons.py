"""Pods whose messages differ only in what does not matter are one reason in the overview."""

import json

import pytest

from tests.input.pasted.texts import events, why

CONTROL_PLANE = "1 node(s) had untolerated taint {node-role.kubernetes.io/control-plane: }"


@pytest.mark.parametrize(
    ("other", "reasons"),
    [
        ("4 Insufficient memory", 1),
        (f"{CONTROL_PLANE}, 3 Insufficient memory", 1),
        ("4 Insufficient cpu", 2),
        ("1 Insufficient cpu, 3 Insufficient memory", 2),
    ],
)
def test_overview_counts_the_main_reasons(tmp_path, other, reasons):
    rows = (
        ("web-0", "0/3 nodes are available: 3 Insufficient memory."),
        ("db-0", f"0/4 nodes are available: {other}."),
    )

    text = why(tmp_path, events(*rows), "-o", "json")

    assert len(json.loads(text)["overview"]) == reasons
