"""Upgrades by the real Helm, as `python -m tests.judges.helm` has recorded them."""

import gzip
import json
from collections import Counter
from pathlib import Path

import pytest

from tests.judges.helm.verdicts import replayed, verdict

FILE = Path(__file__).parents[1] / "fixtures" / "upgrades" / "helm-4.2.0.jsonl.gz"
MAX_NOT_CHECKED = 0.05


@pytest.mark.slow
def test_check_has_no_false_pass_and_no_false_error_on_recorded_upgrades(tmp_path):
    records = [json.loads(line) for line in gzip.decompress(FILE.read_bytes()).splitlines()]
    verdicts = [
        (record["seed"], how, verdict(record, report))
        for record in records
        for how, report in replayed(record, tmp_path).items()
    ]
    unknown = Counter(how for _, how, said in verdicts if said == "not checked")

    assert {record["outcome"] for record in records} == {"completes", "refused", "stuck"}
    assert [each for each in verdicts if each[2].startswith("false")] == []
    assert max(unknown.values(), default=0) <= MAX_NOT_CHECKED * len(records)
