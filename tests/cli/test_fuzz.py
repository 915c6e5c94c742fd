"""A few cases of the fuzzer, the same in every run; .ci/fresh plays new ones for five minutes."""

import signal
import sys
from pathlib import Path

import pytest

from tests.judges.fuzz import limited
from tests.judges.fuzz.cases import Case, draw_case
from tests.judges.fuzz.limited import Worker


@pytest.mark.parametrize("number", range(10))
def test_broken_input_gets_an_answer_or_an_error(number: int, tmp_path: Path) -> None:
    with Worker(tmp_path) as worker:
        result = worker.play(draw_case("tests", number))

    assert result.problem == ""


def test_the_same_seed_draws_the_same_case() -> None:
    assert draw_case("tests", 3) == draw_case("tests", 3)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits the address space")
def test_worker_goes_on_after_a_case_that_ends_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def run(arguments: tuple[str, ...]) -> int:
        if arguments == ("endless",):
            signal.raise_signal(signal.SIGALRM)
        if arguments == ("greedy",):
            try:
                bytearray(4 * limited.MOST_BYTES)
            except MemoryError:
                sys.stderr.write("MemoryError")
        return 0

    monkeypatch.setattr(limited, "run", run)
    with Worker(tmp_path) as worker:
        problems = [worker.play(Case({}, (name,))).problem for name in ("endless", "greedy", "x")]

    assert problems == ["more than 20 s", "more than 1 GB of memory", ""]
