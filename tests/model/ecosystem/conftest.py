from pathlib import Path

import pytest

from tests.model.ecosystem.clouds import Asker


@pytest.fixture
def asker(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Asker:
    return Asker(tmp_path, capsys)
