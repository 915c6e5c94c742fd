"""The findings of every rule's cases follow the form of an answer."""

import re

import pytest

from kschedx.base.record import replace
from kschedx.output.render.text.check import render_check
from kschedx.output.render.text.page import PIPE_WIDTH, Style
from tests.findings.rules.every_case import CASES, report_of
from tests.form import form_faults, too_wide
from tests.questions import answer_to
from tests.screens import Screen


@pytest.mark.parametrize(("code", "name"), CASES)
def test_findings_follow_the_form(code, name, tmp_path, monkeypatch, request):
    if code != "api-not-served":
        request.getfixturevalue("any_definition")
    monkeypatch.chdir(tmp_path)
    whole = report_of(code, name)

    assert len(whole.findings) == len(CASES[code, name][-1])
    for finding in whole.findings:
        screen = render_check(replace(whole, findings=(finding,)), Style(width=80))
        rows = [row for fix in finding.fixes for row in fix.rows]
        unwrapped = [line for r in rows for line in (r.lines if r.label == "Run" else r.lines[:1])]
        places = ("-->", *unwrapped)
        prose = [line for line in screen.splitlines() if not any(place in line for place in places)]
        assert form_faults(screen, has_headline=False) == []
        # CI servers get the rows as plain lines.
        assert [line for line in finding.notes if form_faults(line, has_headline=False)] == []
        assert all(note.endswith(".") for note in finding.notes)
        assert max(map(len, prose)) <= 80


def test_clean_pass_fits_the_width_of_a_pipe():
    answer = answer_to("reports/check-helm-frees-host-ports")

    assert (answer.code, "Deployment edge/edge" in answer.out) == (0, True)
    assert too_wide(answer.out, PIPE_WIDTH) == []


def test_owner_of_a_manifest_is_named_without_a_word_on_patches():
    fix = Screen.of(answer_to("reports/check-template-too-large").out).fixes[0]

    assert "Helm release vault" in fix.rows["In git"]
    assert not re.search("patch|kubectl", fix.rows["In git"])
