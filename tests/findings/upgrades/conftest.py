import json
from dataclasses import dataclass
from pathlib import Path

import pytest

from kschedx.cli.main import run
from tests.findings.sets import node

_CLUSTER = ("-f", "cluster", "--complete", "--k8s-version", "1.35.4")


@dataclass
class Shop:
    """Runs commands on a cluster with one node of 4 cpu, and on manifests."""

    capsys: pytest.CaptureFixture[str]

    def has(self, *parts: str, saved: bool = False) -> None:
        """`saved`: as `kschedx snapshot` saves it."""
        Path("cluster").write_text(node("a", labels={"pool": "old"}) + "".join(parts))
        if saved:
            assert run(["snapshot", "saved", *_CLUSTER]) == 0
            Path("saved").replace("cluster")

    def ask(self, *arguments: str, new: str, base: str = "") -> tuple[int, str]:
        Path("new.yaml").write_text(new)
        Path("base.yaml").write_text(base)
        self.capsys.readouterr()
        code = run([*arguments, *(["--base", "base.yaml"] if base else []), *_CLUSTER, "-q"])
        return code, "".join(self.capsys.readouterr())

    def rules(self, new: str, *options: str, base: str = "") -> list[str]:
        """Of the findings of `check`."""
        out = self.ask("check", "new.yaml", "-o", "json", *options, new=new, base=base)[1]
        return [finding["rule"] for finding in json.loads(out)["findings"]]

    def outcome(self, new: str, *options: str, base: str = "") -> str:
        arguments = ("simulate-upgrade", "--to", "new.yaml", "--no-new-pods", "-o", "json")
        return json.loads(self.ask(*arguments, *options, new=new, base=base)[1])["outcome"]


@pytest.fixture
def shop(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    return Shop(capsys)
