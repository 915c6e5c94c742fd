"""The command that measures kschedx, on its smallest row."""

import subprocess
import sys
from pathlib import Path

import pytest

from benchmarks.bench import IN_SHELL, TERMINAL, Bench, NotMeasuredError, Used
from benchmarks.clusters import as_stored
from benchmarks.page import page, with_live_section
from benchmarks.rows import ROWS, Row
from benchmarks.tables import Measured, tables

ROOT = Path(__file__).parents[1]


def run(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "benchmarks", *arguments]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


def growth(*seconds: float) -> dict[Row, Measured | str]:
    """The rows from the smallest size on, as if they had taken so long."""
    rows = [row for row in ROWS if row.nodes]
    return {row: Measured(Used(s, s, 100)) for row, s in zip(rows, seconds, strict=False)}


def test_a_row_is_measured_as_a_user_runs_it() -> None:
    answer = run("version", "--runs", "1")

    header, _, row = answer.stdout.splitlines()
    assert header.split("|")[1].strip() == "work"
    assert row.split("|")[1].strip() == "`kschedx --version`"
    assert 0 < float(row.split("|")[2].split()[0]) < 60


def test_an_unknown_row_is_named() -> None:
    answer = run("warp-drive")

    assert answer.returncode == 1
    assert answer.stderr == "there is no row warp-drive; --list names them all\n"


def test_row_names_are_unique() -> None:
    assert len({row.name for row in ROWS}) == len(ROWS)
    assert len({row.work for row in ROWS}) == len(ROWS)


def test_every_comparison_names_the_other_command() -> None:
    compared = [row for row in ROWS if row.beside and not row.is_everyday]

    assert [row.name for row in compared if not row.against] == []


def test_the_time_of_a_command_stands_once_on_the_page() -> None:
    commands = dict.fromkeys(command for row in ROWS for command in (row.command, row.beside))
    used = {command: Used(100 + number, 0.5, 50) for number, command in enumerate(commands)}
    results = {
        row: Measured(used[row.command], beside=row.beside and used[row.beside]) for row in ROWS
    }

    text = page(results, load=0)

    assert {text.count(f" {used[row.command].seconds}.0 s") for row in ROWS if not row.nodes} == {1}
    assert "| Would we survive the loss of this zone? (without fixes) " in text


def test_the_time_in_a_shell_stands_beside_that_of_a_first_question() -> None:
    (row,) = (row for row in ROWS if row.name == "live-shell-why")

    by_name = tables({row: Measured(Used(4, 3, 100), beside=Used(1, 0.1, 20))})

    cells = [cell.strip() for cell in by_name.pop("shell").splitlines()[-1].split("|")]
    assert cells[2:6] == ["4.0 s", "1.0 s", "0.25", "100 MB"]
    assert not any(by_name.values())


def test_the_live_rows_rewrite_only_their_part_of_the_page() -> None:
    old = {row: Measured(Used(1, 1, 100), beside=Used(2, 2, 100)) for row in ROWS}
    new = {row: Measured(Used(7, 7, 100), beside=Used(3, 3, 100)) for row in ROWS}
    new_if_live = {row: (new if row.is_live else old)[row] for row in ROWS}

    text = with_live_section(page(old, load=0), new, load=0)

    assert text == page(new_if_live, load=0) != page(old, load=0)


def test_commands_share_one_shell_until_the_servers_end(tmp_path: Path) -> None:
    bench = Bench(tmp_path, lambda bench, word: None)
    (tmp_path / "shell").write_text(
        'echo opened >>log; shift 2; PLACE=inside "$@"; echo ended >>log'
    )
    command = "sh -c 'echo ${PLACE:-outside} >>log'"

    with bench.servers:
        for each in (f"sh shell{IN_SHELL}{command}", command, f"sh shell{IN_SHELL}{command}"):
            bench.run(each)
        with pytest.raises(NotMeasuredError, match="did not start"):
            bench.run(f"false{IN_SHELL}{command}")

    assert (tmp_path / "log").read_text() == "opened\ninside\noutside\ninside\nended\n"


def test_the_live_cluster_has_what_makes_real_ones_large() -> None:
    items = list(as_stored.cluster(nodes=3))

    assert all(item["metadata"]["managedFields"] for item in items)
    assert [len(item["status"]["images"]) for item in items if item["kind"] == "Node"] == [40] * 3
    assert {item["spec"]["replicas"] for item in items if item["kind"] == "ReplicaSet"} == {0, 1, 5}


def test_a_command_in_a_terminal_is_measured_until_its_first_line(tmp_path: Path) -> None:
    bench = Bench(tmp_path, lambda bench, word: None)

    bench.run(f"sh -c 'test -t 1 && echo verdict && exec sleep 1000' > {TERMINAL}")

    with pytest.raises(NotMeasuredError, match="no output"):
        bench.run(f"true > {TERMINAL}")


def test_growth_is_compared_with_a_straight_line() -> None:
    results = growth(9.0, 1.5, 2.0, 3.0, 7.5)  # 10, 500, 1000, 2000 and 3500 nodes

    assert "| 1.00 (target 1.3) " in tables(results)["growth"]
    assert "| 1.67 (target 1.3, missed) " in tables(results)["growth"]


def test_unmeasured_row_shows_the_reason() -> None:
    (row,) = (row for row in ROWS if row.name == "why-large")
    without_judge = tables({row: Measured(Used(1, 1, 100), beside="needs oracle")})

    assert "| 1.0 s " in without_judge["other"]
    assert without_judge["comparisons"] == ""
    assert "| needs oracle " in without_judge["failures"]
    assert "| exit code 4 " in page({row: "exit code 4"}, load=0)
