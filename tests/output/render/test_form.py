"""The short answer for every case follows the form, and works on any terminal."""

import re
import statistics

import pytest

from kschedx.output.render.text.page import PIPE_WIDTH
from tests.advice.without_command import lacking_command
from tests.form import MAX_MEDIAN_LINES, form_faults, too_wide, unready_fixes
from tests.output.render.terminal import on_terminal, words
from tests.questions import QUESTIONS, answer_to, shared_work

NARROW = 80
COLOUR = re.compile(r"\x1b\[[\d;]*m")


def screen(name):
    return answer_to(name).out


@pytest.mark.parametrize("name", QUESTIONS)
def test_short_answer_follows_the_form(name):
    assert form_faults(screen(name), has_headline=QUESTIONS[name][0] != "check") == []


@pytest.mark.parametrize("name", QUESTIONS)
def test_each_fix_can_be_carried_out_or_checked_from_the_screen(name):
    assert unready_fixes(screen(name)) == []
    assert lacking_command(screen(name)) == []


@pytest.mark.law
@pytest.mark.parametrize("name", QUESTIONS)
def test_narrow_terminal_without_utf8_or_colour_shows_the_same_words(name):
    wide = screen(name)
    with shared_work(name):
        narrow = on_terminal(QUESTIONS[name], columns=NARROW, encoding="ascii")

    assert too_wide(narrow, NARROW) == []
    assert re.findall(r"[^ -~\n]|\\u[0-9a-f]{4}", narrow) == []
    assert words(narrow) == words(wide)


@pytest.mark.law
@pytest.mark.parametrize("name", QUESTIONS)
def test_terminal_with_colour_shows_the_same_lines_as_a_pipe(name):
    piped = screen(name)
    with shared_work(name):
        coloured = on_terminal(QUESTIONS[name], columns=PIPE_WIDTH, colour=True)

    assert COLOUR.search(coloured)
    assert COLOUR.sub("", coloured) == piped


def test_half_of_the_answers_are_short():
    reports = [name for name in QUESTIONS if name.startswith("reports/")]

    assert statistics.median(screen(name).count("\n") for name in reports) <= MAX_MEDIAN_LINES
