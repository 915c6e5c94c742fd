"""The small clusters of tests/fixtures/products."""

import json
from typing import Any

from tests.questions import FIXTURES

CASES = FIXTURES / "products"


def items_of(name: str) -> list[Any]:
    return json.loads((CASES / f"{name}.json").read_text())["items"]
