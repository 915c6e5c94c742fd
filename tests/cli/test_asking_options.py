"""--dry-run=server and --read-keys without a live cluster. tests/live has the rest."""

import pytest

from tests.questions import ask

SNAPSHOT = "-f", "example:volumes"
OPTIONS = "--dry-run=server", "--read-keys"


@pytest.mark.parametrize("option", OPTIONS)
@pytest.mark.parametrize(
    ("command", "rest", "other"),
    [
        ("try", (*SNAPSHOT, "kubectl", "cordon", "node-b1"), "-f"),
        ("check", (".", *SNAPSHOT), "-f"),
        ("check", (".", "--no-cluster"), "--no-cluster"),
        ("simulate-upgrade", ("sts/db", *SNAPSHOT), "-f"),
        ("simulate-upgrade", ("--all",), "--all"),
        ("mcp", SNAPSHOT, "-f"),
    ],
)
def test_they_need_a_live_cluster_and_one_change(option, command, rest, other):
    said = ask(command, option, *rest)

    assert (said.code, said.out) == (2, "")
    assert f"{option} cannot be used with {other}" in said.err


@pytest.mark.parametrize("setting", ["dryRun: server", "dry-run: server", "readKeys: true"])
def test_a_file_of_settings_cannot_turn_them_on(tmp_path, monkeypatch, setting):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".kschedx.yaml").write_text(f"check: {{{setting}}}\n")

    said = ask("check", ".", "--no-cluster")

    assert said.code > 1
    assert f"check.{setting.partition(':')[0]} is not known" in said.err
