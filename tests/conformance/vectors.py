"""The recorded verdicts of kube-scheduler."""

from pathlib import Path
from typing import Final

VECTORS: Final = Path(__file__).parents[1] / "fixtures" / "conformance"
CASES: Final = VECTORS / "kube-1.35"  # the other versions judge the first of the same cases
