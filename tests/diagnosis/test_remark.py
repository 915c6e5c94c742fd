"""What holds for all remarks. The facts of each are tested beside its diagnosis."""

import re
from pathlib import Path

import kschedx.diagnosis
from kschedx.diagnosis.remark import MAX_NAMED_OBJECTS
from tests.builders import node, snapshot
from tests.diagnosis.diagnoses import (
    capacity_facts,
    devices_facts,
    placement_facts,
    scheduler_facts,
    storage_facts,
)
from tests.diagnosis.diagnoses.remarked import remarks_of, wanted

FAMILIES = (
    capacity_facts,
    devices_facts,
    placement_facts,
    scheduler_facts,
    storage_facts,
)
TESTED_ELSEWHERE = {"kinds-not-read", "device-claim-full", "unknown-fields"}
"""In diagnoses/test_devices.py, and in tests/replay/schedulers/legacy/test_unknown_fields.py."""


def test_every_remark_has_a_test_of_its_facts() -> None:
    written = {
        code
        for path in Path(kschedx.diagnosis.__file__).parent.rglob("*.py")
        for code in re.findall(r'(?:remark\(| {8}code =)\s*"([a-z-]+)"', path.read_text())
    }
    tested = {code for family in FAMILIES for codes in family.FACTS.values() for code in codes}

    assert written == tested | TESTED_ELSEWHERE


def test_objects_are_named_up_to_a_number_and_counted() -> None:
    nodes = [node(f"n{i:02}", labels={"disktype": "ssd"}) for i in range(MAX_NAMED_OBJECTS + 5)]
    held = snapshot(*nodes, wanted(spec={"nodeSelector": {"disktyp": "ssd"}}))
    (remark,) = remarks_of(held)

    assert remark.facts["node_count"] == MAX_NAMED_OBJECTS + 5
    assert len(remark.objects) == MAX_NAMED_OBJECTS
