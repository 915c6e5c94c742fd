"""Measures time and memory: `make bench`, or `python -m benchmarks live growth`."""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from statistics import median_low

from benchmarks.bench import Bench, NotMeasuredError, Used
from benchmarks.page import page, with_live_section
from benchmarks.rows import ROWS, Row, make
from benchmarks.tables import Measured, tables

PAGE = Path(__file__).parents[1] / "docs" / "benchmarks.md"
ENOUGH_SECONDS = 30
"""A command whose runs have taken so long is not run again."""
COMPARED_RUNS = 4
"""A row that compares two programs gets so many times the runs: the noise of both sides adds up."""


def chosen(names: list[str]) -> list[Row]:
    """The rows of these names; `why` also means `why-large` and all others that begin so."""
    for name in names:
        if not any(f"{row.name}-".startswith(f"{name}-") for row in ROWS):
            raise SystemExit(f"there is no row {name}; --list names them all")
    return [
        row
        for row in ROWS
        if not names or any(f"{row.name}-".startswith(f"{name}-") for name in names)
    ]


def measure(bench: Bench, rows: list[Row], runs: int) -> dict[Row, Measured | str]:
    """Commands that are compared take turns: the speed of a machine changes over time."""
    measured: dict[Row, list[Used]] = {row: [] for row in rows}
    beside: dict[Row, list[Used | str]] = {row: [] for row in rows}
    compared = any(row.beside or row.nodes for row in rows)
    try:
        for row in rows * runs * (COMPARED_RUNS if compared else 1):
            sides = measured[row], [used for used in beside[row] if isinstance(used, Used)]
            if all(sum(used.seconds for used in side) < ENOUGH_SECONDS for side in sides):
                measured[row].append(bench.run(row.command))
                beside[row].append(run_beside(bench, row))
    except NotMeasuredError as error:
        return dict.fromkeys(rows, str(error))
    return {row: medians(bench, row, measured[row], beside[row]) for row in rows}


def medians(bench: Bench, row: Row, measured: list[Used], beside: list[Used | str]) -> Measured:
    others = [used for used in beside if isinstance(used, Used)]
    written = (bench.folder / row.writes).stat().st_size / 1e6 if row.writes else None
    other = median_low(others) if others else beside[0]
    return Measured(median_low(measured), len(measured), other, written)


def run_beside(bench: Bench, row: Row) -> Used | str:
    """Why it did not run, or nothing if the row has no such command."""
    try:
        return bench.run(row.beside) if row.beside else ""
    except NotMeasuredError as error:
        return str(error)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks", description=__doc__)
    parser.add_argument("name", nargs="*", help="measure only these rows")
    parser.add_argument("--list", action="store_true", help="name the rows")
    parser.add_argument("--runs", type=int, default=5, help="take the median of so many (5)")
    options = parser.parse_args()
    rows = chosen(options.name)
    if options.list:
        print("\n".join(f"{row.name:22} {row.title}" for row in rows))
        return
    load = os.getloadavg()[0]
    results: dict[Row, Measured | str] = {}
    with tempfile.TemporaryDirectory() as folder:
        bench = Bench(Path(folder), make)
        with suppress(KeyboardInterrupt):  # what is measured by then is printed
            for name, together in groupby(rows, lambda row: row.group):
                print(f"{name} ...", file=sys.stderr, flush=True)
                with bench.servers:
                    results |= measure(bench, list(together), options.runs)
    print("\n\n".join(filter(None, tables(results).values())))
    # All figures in a part of the page come from one run.
    if len(results) == len(ROWS):
        PAGE.write_text(page(results, load))
    elif all(row in results for row in ROWS if row.is_live):
        PAGE.write_text(with_live_section(PAGE.read_text(), results, load))


if __name__ == "__main__":
    main()
