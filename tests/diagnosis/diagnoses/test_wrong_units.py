"""Each request that probably has the wrong unit is named."""

import re

import pytest

from tests.builders import node, pod
from tests.diagnosis.diagnoses.answers import answer


@pytest.mark.parametrize(
    ("cpu", "memory", "meant"),
    [
        ("500", "512Gi", ["500m", "512Mi"]),
        ("500", "20Gi", ["500m"]),
        ("1", "128Gi", ["128Mi"]),
        ("6", "20Gi", []),
    ],
)
def test_the_first_fix_corrects_each_wrong_unit(cpu: str, memory: str, meant: list[str]) -> None:
    found = answer(node(), pod(requests={"cpu": cpu, "memory": memory}))

    corrected = re.findall(r"to (\d+(?:m|Mi))\b", found.fixes.items[0].message)
    assert found.diagnosis.code == "pod-too-large"
    assert sorted(corrected) == meant
