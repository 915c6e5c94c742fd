"""The page that text is written on."""

import pytest
from rich.text import Text

from kschedx.output.render.text.page import Page, Style, new_table
from tests.questions import QUESTIONS, ask
from tests.screens import Screen


def written(what: str, style: Style | None = None) -> str:
    page = Page(style or Style())
    page.write(Text(what))
    return page.text()


def test_page_is_at_least_60_columns_wide() -> None:
    assert Page(Style(width=20)).width == 60
    assert Page(Style(width=200)).width == 200


def test_lines_end_without_spaces() -> None:
    assert written("a" * 99 + " b") == "a" * 99 + "\nb\n"


def test_no_escape_codes_without_colour() -> None:
    page = Page(Style())
    page.write(Text("red", style="wrong"))

    assert page.text() == "red\n"


def test_colours_use_the_basic_ansi_codes() -> None:
    page = Page(Style(colour=True))
    page.write(Text("red", style="wrong"))

    assert page.text() == "\x1b[1;31mred\x1b[0m\n"


@pytest.mark.parametrize("colour", [False, True])
def test_a_name_cannot_steer_the_terminal(colour: bool) -> None:
    hostile = "pod\x1b]0;title\x07\x1b[2J\x9b31m\x00\rx"

    assert set(written(hostile, Style(colour=colour))) & set("\x1b\x07\x9b\x00\r") == set()


def test_escape_codes_in_names_are_replaced() -> None:
    assert written("pod\x1b[31mred", Style()) == "pod?[31mred\n"


@pytest.mark.parametrize("text", ["[bold]x[/bold]", ":smile:", "[link=http://x]y[/link]", "a\\[b"])
def test_text_is_not_interpreted_as_markup(text: str) -> None:
    made = new_table(["name"])
    made.show_header = False
    made.add_row(text)
    page = Page(Style())
    page.write(made)
    page.paragraphs([("", text)])

    assert [line.strip() for line in page.text().splitlines()] == [text, text]


def test_ascii_only_style_replaces_other_characters() -> None:
    assert written("a · b", Style(ascii_only=True)) == "a | b\n"


def test_heading_is_printed_once_for_several_paragraphs() -> None:
    page = Page(Style())
    page.paragraphs_after_gap([("Drift", "one"), ("Drift", "two"), ("Note", "three")])

    assert page.text() == "\nDrift  one\n       two\nNote   three\n"


def test_block_without_paragraphs_is_omitted() -> None:
    page = Page(Style())
    page.paragraphs_after_gap([])

    assert page.text() == ""


def test_table_fits_only_within_the_width_minus_the_indent() -> None:
    made = new_table(["a", "b"])
    made.add_row("x" * 40, "y" * 50)

    assert Page(Style(width=94)).fits(made, indent=0)
    assert not Page(Style(width=94)).fits(made, indent=3)


@pytest.mark.parametrize("width", range(60, 121, 4))
def test_tables_and_paragraphs_do_not_break_a_name(width: int) -> None:
    name = "ip-10-142-134-155.eu-central-1.compute.internal"
    rows = new_table(["nodes", "blocked by", "which"])
    rows.add_row("2", "untolerated taint dedicated=data:NoSchedule and more", f"{name}, {name}")
    page = Page(Style(width=width))

    page.write(rows, indent=2)
    page.paragraphs([("A longer heading", f"it fits {name}")])

    assert page.text().count(name) == 3
    assert max(map(len, page.text().splitlines())) <= width


def test_diff_is_shown_if_a_command_makes_only_part_of_a_fix() -> None:
    screen = Screen.of(ask(*QUESTIONS["cases/r14-daemon-pod-of-equal-priority"]).out)
    script = ask(*QUESTIONS["cases/r14-daemon-pod-of-equal-priority"], "--fix", "1").out

    assert [command.split()[:2] for command in screen.fixes[0].commands] == [["kubectl", "create"]]
    assert "+ priorityClassName:" in screen.fixes[0].rows["In git"]
    assert "+ priorityClassName:" in script
