"""The settings of `check`, read from `.kschedx.yaml` and from options."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Self

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, field, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.findings.accept import Acceptance
from kschedx.findings.fail_on import VALUES, Strictness
from kschedx.findings.findings import Finding, Severity
from kschedx.findings.rules import RULE
from kschedx.model.snapshot.files.exclusions import Exclusions

FILE: Final = ".kschedx.yaml"
_FIELDS: Final = ("severity", "disable", "failOn", "accept", "baseline", "nodeLoss", "exclude")
_HINT: Final = f"{FILE} holds check: with {', '.join(_FIELDS)}"


class CheckSettings(Record):
    """The settings of `kschedx check`."""

    severities: Mapping[str, Severity] = field(default_factory=dict)
    disabled: frozenset[str] = frozenset()
    fail_on: Strictness = Strictness()
    baseline: str | None = None
    """The path of the baseline file, which lists the findings that the user has accepted."""
    node_loss: bool = False
    exclusions: Exclusions = Exclusions()

    def excluding(self, patterns: Sequence[str]) -> Self:
        """Return the settings with the paths of --exclude added. Raises UsageError."""
        if not all(patterns):
            raise UsageError("empty-file-name", "a path of --exclude is empty")
        return replace(self, exclusions=self.exclusions.with_patterns(patterns))

    def accepting(self, values: Sequence[str]) -> Self:
        """Return the settings with the values of --accept added. Raises UsageError."""
        more = (Acceptance.parse(each, "--accept") for each in values)
        return replace(self, fail_on=self.fail_on.accepting(more))

    def apply_to(self, findings: Iterable[Finding]) -> list[Finding]:
        return [
            replace(f, severity=self.severities.get(f.rule, f.at_most or RULE[f.rule].severity))
            for f in findings
            if f.rule not in self.disabled
        ]

    def with_options(
        self,
        severities: Iterable[str] = (),
        disabled: Iterable[str] = (),
        fail_on: Sequence[str] = (),
        baseline: str | None = None,
        *,
        node_loss: bool = False,
    ) -> Self:
        """Return the settings overridden by these options. Raises UsageError for a bad value."""
        given = dict(_parse_severity(text) for text in severities)
        off = {_rule(name, "--disable", UsageError) for name in disabled}
        strictness = Strictness.of(fail_on).accepting(self.fail_on.accepted)
        return replace(
            self,
            severities={**self.severities, **given},
            disabled=(self.disabled - given.keys()) | off,
            fail_on=strictness if fail_on else self.fail_on,
            baseline=self.baseline if baseline is None else baseline,
            node_loss=self.node_loss or node_loss,
        )


def settings_from(value: Any, name: str) -> CheckSettings:
    """Parse the content of a settings file. `name` is the name of the file.

    Raises KschedxError if the content is invalid.
    """
    whole = {} if value is None else value
    check = whole.get("check", {}) if isinstance(whole, dict) else None
    if not isinstance(check, dict):
        raise _wrong(name, "not an object with the key check")
    for key in check:
        if key not in _FIELDS:
            hint = did_you_mean(closest_names(str(key), _FIELDS, 1))
            raise _wrong(name, f"check.{key} is not known", hint)
    if not isinstance(levels := check.get("severity", {}), dict):
        raise _wrong(name, "check.severity is not an object of rules and levels")
    severities = {
        _rule(str(rule), name): _level(str(level), f"{name}: check.severity.{rule}")
        for rule, level in levels.items()
    }
    if not isinstance(rules := check.get("disable", []), list):
        raise _wrong(name, "check.disable is not a list of rules")
    disabled = frozenset(_rule(str(rule), name) for rule in rules)
    if not isinstance(codes := check.get("accept", []), list):
        raise _wrong(name, "check.accept is not a list of codes")
    accepted = (
        Acceptance.parse(str(each), f"{name}: check.accept", KschedxError) for each in codes
    )
    fail_on = _fail_on(check.get("failOn", []), name).accepting(accepted)
    if not isinstance(baseline := check.get("baseline"), str | None):
        raise _wrong(name, "check.baseline is not a path")
    if not isinstance(node_loss := check.get("nodeLoss", False), bool):
        raise _wrong(name, "check.nodeLoss is neither true nor false")
    paths = check.get("exclude", [])
    if not isinstance(paths, list) or not all(path and isinstance(path, str) for path in paths):
        raise _wrong(name, "check.exclude is not a list of paths")
    exclusions = Exclusions().with_patterns(paths, str(Path(name).parent))
    return CheckSettings(severities, disabled, fail_on, baseline, node_loss, exclusions)


def _fail_on(written: Any, name: str) -> Strictness:
    """Parse one value of failOn, or a list of them. Raises KschedxError for an unknown one."""
    values = written if isinstance(written, list) else [written]
    for value in values:
        if value not in VALUES:
            raise _wrong(name, f"check.failOn is {value!r}, not one of {', '.join(VALUES)}")
    return Strictness.of(values)


def _parse_severity(text: str) -> tuple[str, Severity]:
    """Parse "RULE=LEVEL" into a rule's code and a severity. Raises UsageError if it is invalid."""
    rule, equals, level = text.partition("=")
    if not equals:
        raise UsageError(
            "not-a-severity",
            f"--severity {text!r} does not set a severity",
            hint="write RULE=error, RULE=warning or RULE=note",
        )
    return _rule(rule, "--severity", UsageError), _level(level, f"--severity {rule}", UsageError)


def _level(text: str, place: str, error: type[KschedxError] = KschedxError) -> Severity:
    try:
        return Severity(text)
    except ValueError as cause:
        problem = f"{place}: {text!r} is not one of {', '.join(Severity)}"
        raise error("not-a-severity", problem) from cause


def _rule(text: str, place: str, error: type[KschedxError] = KschedxError) -> str:
    if text in RULE:
        return text
    near = closest_names(text, RULE, 1)
    raise error(
        "no-such-rule",
        f"{place}: unknown rule {text!r}",
        hint=did_you_mean(near) or f"rules: {', '.join(RULE)}",
    )


def _wrong(name: str, what: str, hint: str | None = None) -> KschedxError:
    return KschedxError("wrong-settings", f"{name}: {what}", hint=hint or _HINT)
