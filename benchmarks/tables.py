"""Writes the results as Markdown tables, in which each figure stands once."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from benchmarks.bench import Used
from benchmarks.rows import PLATFORM_NODES, Row

Cells = tuple[str, ...]


@dataclass(frozen=True)
class Measured:
    """One row's result."""

    used: Used
    runs: int = 1
    """The number of runs of which `used` is the median."""
    beside: Used | str = ""
    """A text says why it was not measured, if the row has such a command."""
    written_megabytes: float | None = None


Results = Mapping[Row, Measured | str]
"""A text says why a row was not measured."""


def tables(results: Results) -> dict[str, str]:
    """Return the tables by name. A table without rows is an empty text."""
    measured = {row: result for row, result in results.items() if isinstance(result, Measured)}
    sizes = (f"{nodes:,} nodes" for nodes in PLATFORM_NODES)
    in_shell = {row: result for row, result in measured.items() if row.is_beside_shell}
    measured = {row: result for row, result in measured.items() if row not in in_shell}
    return {
        "shell": _markdown(
            ("question", "as a first question", "in a shell", "ratio", "peak memory", "runs"),
            _shell(in_shell),
        ),
        "everyday": _markdown(
            ("question", *sizes, "times as long", "peak memory", "runs"), _everyday(measured)
        ),
        "other": _markdown(
            ("work", "time", "processor time", "peak memory", "runs"), _other_work(measured)
        ),
        "comparisons": _markdown(("work", "compared with", "ratio"), _comparisons(measured)),
        "growth": _markdown(
            ("cluster", "processor time", "ratio to the line", "peak memory", "runs"),
            _growth(measured),
        ),
        "failures": _markdown(("not measured", "reason"), _failures(results)),
    }


def _shell(measured: Mapping[Row, Measured]) -> Iterator[Cells]:
    for row, result in measured.items():
        first, further = result.used, result.beside
        in_shell = ("", "")
        if isinstance(further, Used):
            in_shell = _time(further.seconds), f"{further.seconds / first.seconds:.2f}"
        yield row.title, _time(first.seconds), *in_shell, _memory(row, first), str(result.runs)


def _everyday(measured: Mapping[Row, Measured]) -> Iterator[Cells]:
    for row, result in measured.items():
        large, small = result.used, result.beside
        if row.is_everyday and isinstance(small, Used):
            ratio = _with_target(large.seconds / small.seconds, row.at_most.ratio, "{:.1f}")
            times = _time(small.seconds), _time(large.seconds)
            yield row.title, *times, ratio, _memory(row, large), str(result.runs)


def _other_work(measured: Mapping[Row, Measured]) -> Iterator[Cells]:
    in_everyday_table = {row.beside for row in measured if row.is_everyday}
    for row, result in measured.items():
        if row.is_everyday or row.nodes or row.command in in_everyday_table:
            continue
        title, used = row.title, result.used
        if result.written_megabytes is not None:
            limit = row.at_most.written_megabytes
            title += f"; the file has {_with_target(result.written_megabytes, limit, '{:.1f} MB')}"
        times = _time(used.seconds), _time(used.processor_seconds)
        yield title, *times, _memory(row, used), str(result.runs)


def _comparisons(measured: Mapping[Row, Measured]) -> Iterator[Cells]:
    for row, result in measured.items():
        used, other = result.used, result.beside
        if row.is_everyday or not isinstance(other, Used):
            continue
        yield row.title, row.against, _with_target(used.seconds / other.seconds, row.at_most.ratio)
        if (limit := row.at_most.memory_ratio) is not None:
            ratio = _with_target(used.megabytes / other.megabytes, limit)
            yield f"the peak memory of {row.title}", row.against, ratio


def _growth(measured: Mapping[Row, Measured]) -> Iterator[Cells]:
    """Yield a row for each size. Other programs disturb the processor time least."""
    sized = {row: result for row, result in measured.items() if row.nodes}
    points = [(row.nodes, result.used.processor_seconds) for row, result in sized.items()]
    for row, result in sized.items():
        seconds, limit = result.used.processor_seconds, row.at_most.of_linear
        ratio = ""
        if limit is not None and (linear := _seconds_on_line(points, row.nodes)) > 0:
            ratio = _with_target(seconds / linear, limit)
        yield row.title, _time(seconds), ratio, _memory(row, result.used), str(result.runs)


def _seconds_on_line(points: list[tuple[int, float]], nodes: int) -> float:
    """Return the time on the straight line through the second and third size; 0 without those."""
    if len(points) < 3:
        return 0
    _, (few, shorter), (more, longer), *_ = points
    return shorter + (longer - shorter) * (nodes - few) / (more - few)


def _failures(results: Results) -> Iterator[Cells]:
    for row, result in results.items():
        if isinstance(result, str):
            yield row.title, result
        elif result.beside and isinstance(result.beside, str):
            yield f"the comparison for {row.title}", result.beside


def _time(seconds: float) -> str:
    return f"{seconds:.2f} s" if seconds < 1 else f"{seconds:.1f} s"


def _memory(row: Row, used: Used) -> str:
    return _with_target(used.megabytes, row.at_most.megabytes, "{:,.0f} MB")


def _with_target(figure: float, target: float | None, form: str = "{:.2f}") -> str:
    """Return a figure such as "1.60 (target 1.3, missed)"."""
    if target is None:
        return form.format(figure)
    missed = ", missed" if figure > target else ""
    return f"{form.format(figure)} (target {target:,g}{missed})"


def _markdown(header: Cells, rows: Iterable[Cells]) -> str:
    """Return a table with aligned columns, for those who read the Markdown as it is."""
    lines = [header, *rows]
    if len(lines) == 1:
        return ""
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    texts = [
        "| "
        + " | ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True))
        + " |"
        for line in lines
    ]
    texts.insert(1, "|" + "|".join("-" * (width + 2) for width in widths) + "|")
    return "\n".join(texts)
