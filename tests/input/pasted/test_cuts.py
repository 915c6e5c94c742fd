"""Pieces of what the real kubectl printed get no false answer. `.ci/fresh` cuts new texts."""

import gzip
import json

import pytest

from tests.judges.describe.cuts import cut_faults
from tests.questions import FIXTURES

RECORDS = json.loads(gzip.decompress((FIXTURES / "pasted" / "records.json.gz").read_bytes()))
"""Records of report cases, from `python -m tests.judges.describe FOLDER --record`."""
CUTS = 15


@pytest.mark.parametrize("record", RECORDS, ids=[record["id"] for record in RECORDS])
def test_cut_text_gets_a_true_answer(record):
    judged = list(cut_faults(record, "recorded", CUTS))

    assert len(judged) == CUTS
    assert [(text, faults) for text, faults in judged if faults] == []
