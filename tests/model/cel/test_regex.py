"""Regular expressions. The expected matches and errors are those of Go 1.26's regexp."""

import sys

import pytest

from kschedx.model.cel.errors import CelError, NotEvaluatedError
from kschedx.model.cel.regex import PatternError, compile_pattern, find, find_all
from kschedx.model.cel.selector import CelDevice, compile_selector


@pytest.mark.parametrize(
    ("pattern", "text", "matches"),
    [
        ("^A100-(40|80)GB$", "A100-80GB", ["A100-80GB"]),
        ("(?i)h100", "NVIDIA H100", ["H100"]),
        (r"\d+", "mig-1g.10gb", ["1", "10"]),
        ("a|ab", "ab", ["a"]),
        ("a+?", "aaa", ["a", "a", "a"]),
        ("a$", "a\n", []),
        ("(?m)^.", "a\nb", ["a", "b"]),
        ("1(?i)+", "111", ["111"]),
        ("c+(?i){1,2}", "cc1", ["cc"]),
        ("a*", "baaac", ["", "aaa", ""]),
        ("", "é日", ["", "", ""]),
        (r"\B", "aéb", []),
        (r"\p{Greek}+", "aβδ", ["βδ"]),
        (r"\w+", "aéb", ["a", "b"]),
        ("[[:upper:]]", "aB", ["B"]),
        (r"\Q\C(?<=\E", r"\C(?<=", [r"\C(?<="]),
        ("[(?<={2,1}]+", "a(?<=", ["(?<="]),
        (r"\\C", r"\C", [r"\C"]),
        ("(?<n>a)(?P<n>b)", "ab", ["ab"]),
        ("a{,2}", "a{,2}", ["a{,2}"]),
        (r"\x{1001}", "ခ", ["ခ"]),
        ("a\u0000b", "a\u0000b a", ["a\u0000b"]),
        (".", "a\ud800", ["a", "\ufffd"]),
        ("\udfff", "\ufffd", ["\ufffd"]),
    ],
    ids=ascii,
)
def test_matches_are_those_of_go(pattern: str, text: str, matches: list[str]) -> None:
    assert find_all(pattern, text, -1) == matches
    assert find_all(pattern, text, 1) == matches[:1]
    assert find(pattern, text) == next(iter(matches), None)


@pytest.mark.parametrize(
    ("pattern", "error"),
    [
        ("(a", "missing closing ): `(a`"),
        ("a)", "unexpected ): `a)`"),
        ("[a", "missing closing ]: `[a`"),
        ("[z-a]", "invalid character class range: `z-a`"),
        ("[[:foo:]]", "invalid character class range: `[:foo:]`"),
        (r"\pX", r"invalid character class range: `\pX`"),
        (r"[\p", r"invalid character class range: `\p`"),
        ("{2}", "missing argument to repetition operator: `{2}`"),
        ("*a", "missing argument to repetition operator: `*`"),
        ("a**", "invalid nested repetition operator: `**`"),
        ("a{2,1}", "invalid repeat count: `{2,1}`"),
        ("a*{1001}", "invalid repeat count: `{1001}`"),
        ("a{99999999999}", "invalid repeat count: `{99999999999}`"),
        ("(a{500}){500}", "invalid repeat count: `{500}`"),
        ("a\\", "trailing backslash at end of expression: ``"),
        (r"(a)\1", r"invalid escape sequence: `\1`"),
        (r"\C", r"invalid escape sequence: `\C`"),
        (r"a**\C", "invalid nested repetition operator: `**`"),
        ("(?=a)", "invalid or unsupported Perl syntax: `(?=`"),
        ("(?<=a)b", "invalid named capture: `(?<=a)b`"),
        ("(?P<é>a)", "invalid named capture: `(?P<é>`"),
        ("(?P<>a)", "invalid named capture: `(?P<>`"),
        ("(: a", "missing closing ): `(: a`"),
    ],
)
def test_errors_are_those_of_go_and_are_not_logged(
    pattern: str, error: str, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(PatternError) as raised:
        compile_pattern(pattern)

    assert str(raised.value) == f"error parsing regexp: {error}"
    assert capfd.readouterr().err == ""


@pytest.mark.parametrize(
    ("pattern", "text", "reason"),
    [
        pytest.param(r"\p{Letter}", "a", "does not know the characters", id="alias of a class"),
        pytest.param(r"\pl", "a", "does not know the characters", id="class in lower case"),
        pytest.param("a" * 50_001, "a", "too large", id="long pattern"),
        pytest.param("(a{0,1000})" * 200, "a", "too large", id="many repetitions"),
        pytest.param(r"\pL{1000}", "a", "too large", id="large program"),
        pytest.param("(" * 1000 + ")" * 1000, "a", "nested too deeply", id="deep groups"),
        pytest.param("[ab]{1000}c", "a" * 1_000_000, "too long", id="large program and text"),
    ],
)
def test_a_pattern_beyond_the_limits_is_not_evaluated(
    pattern: str, text: str, reason: str, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(NotEvaluatedError, match=reason):
        find(pattern, text)

    assert capfd.readouterr().err == ""


def test_nested_repetitions_do_not_backtrack() -> None:
    assert find("(a+)+$", "a" * 100_000 + "b") is None


def test_a_pattern_is_not_evaluated_if_re2_cannot_be_loaded(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(sys.modules, "re2", None)

    with pytest.raises(NotEvaluatedError, match="cannot load google-re2"):
        compile_pattern("a pattern that is not in the cache")


@pytest.mark.parametrize(
    ("expression", "error"),
    [
        ('device.driver.matches("(")', "invalid matches argument"),
        ('"a".matches(device.driver)', "error parsing regexp: missing closing ): `(gpu`"),
        ('"a".find(device.driver) == ""', "Illegal regex: error parsing regexp: missing closing )"),
    ],
)
def test_a_selector_reports_an_invalid_pattern(expression: str, error: str) -> None:
    with pytest.raises(CelError) as raised:
        compile_selector(expression, 35).matches(CelDevice(driver="(gpu"))

    assert error in str(raised.value)
