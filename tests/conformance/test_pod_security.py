"""Generated pods get the verdict and the list of violations that a real API server gave them."""

import gzip
import json

from kschedx.model.api.json_patch import patched_document
from kschedx.model.snapshot.admission.pod_security import RULES
from tests.conformance.pod_security import fix_patch, verdict
from tests.questions import FIXTURES

RECORDS = FIXTURES / "conformance" / "pod-security-1.34.jsonl.gz"
CASES = [json.loads(line) for line in gzip.decompress(RECORDS.read_bytes()).splitlines()]


def test_violations_are_those_of_the_api_server() -> None:
    assert [case for case in CASES if verdict(case) != case["violations"]] == []


def test_records_show_every_kind_of_violation() -> None:
    seen = {reason for case in CASES for reason in case["violations"]}

    assert seen == {rule.reason for rule in RULES} - {""}


def test_fix_leaves_no_violation() -> None:
    patches = [(case, patch) for case in CASES if case["violations"] and (patch := fix_patch(case))]
    fixed = [case | {"pod": patched_document(case["pod"], patch)} for case, patch in patches]

    assert len(fixed) > 10
    assert [case for case in fixed if verdict(case)] == []
