"""Requests that are sent at once."""

from threading import Barrier

import pytest

from kschedx.input.live.threads import in_parallel


def test_results_keep_the_order_of_items_that_are_read_at_once():
    together = Barrier(3, timeout=60)

    def read(number):
        together.wait()
        return number * 2

    assert in_parallel(read, range(6), 3) == [0, 2, 4, 6, 8, 10]
    assert in_parallel(read, [], 3) == []


def test_error_is_that_of_the_first_item_that_fails():
    def read(number):
        if number:
            raise IndexError(number)

    with pytest.raises(IndexError, match="1"):
        in_parallel(read, range(4), 4)
