"""Recorded from sort.Sort of Go 1.12, which sorts as 1.10 does."""

import pytest

from kschedx.replay.schedulers.legacy.go_sort import go_sorted

# fmt: off
RECORDED = {
    6: [0, 5, 3, 1, 4, 2],
    12: [0, 10, 5, 8, 3, 1, 6, 11, 9, 4, 7, 2],
    20: [5, 15, 10, 0, 13, 3, 18, 8, 6, 1, 16, 11, 19, 4, 14, 9, 2, 17, 7, 12],
    60: [
        55, 40, 50, 45, 25, 5, 10, 0, 20, 30, 15, 35, 38, 13, 33, 23, 18, 43, 28, 3, 8, 58, 53, 48,
        6, 21, 26, 1, 41, 16, 46, 31, 51, 11, 36, 56, 34, 4, 24, 39, 19, 9, 49, 54, 44, 29, 14, 59,
        52, 42, 37, 32, 27, 22, 17, 7, 12, 57, 2, 47,
    ],
}
# fmt: on
"""Length -> where the elements end up if element i ranks (7 * i) % 5."""


@pytest.mark.parametrize("length", RECORDED)
def test_equal_elements_end_up_where_go_puts_them(length: int) -> None:
    assert go_sorted(range(length), lambda place: 7 * place % 5) == RECORDED[length]
