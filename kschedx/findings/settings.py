"""The settings of `kschedx check`, read from `.kschedx.yaml` and overridden by options.

They say which rules are reported, with which severity, and what makes the command fail. In the file
they are below the key `check`, as in `check: {disable: [preempts], failOn: warning}`.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Self

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, field, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.findings.accept import Acceptance
from kschedx.findings.fail_on import FAIL_ON_VALUES, Strictness
from kschedx.findings.findings import Finding, Severity
from kschedx.findings.rules import RULE_BY_CODE, default_severity
from kschedx.input.files.exclusions import Exclusions

FILE: Final = ".kschedx.yaml"
_FIELDS: Final = (
    "severity",
    "disable",
    "failOn",
    "accept",
    "baseline",
    "nodeLoss",
    "exclude",
    "localSources",
    "definitions",
)
_HINT: Final = f"{FILE} holds check: with {', '.join(_FIELDS)}"


class CheckSettings(Record):
    """The settings of `kschedx check`."""

    severities: Mapping[str, Severity] = field(default_factory=dict)
    """The severities that replace the default ones, by the code of the rule."""
    disabled_rules: frozenset[str] = frozenset()
    """The codes of the rules whose findings are not reported."""
    fail_on: Strictness = Strictness()
    baseline: str | None = None
    """The path of the baseline file, which lists the findings that the user has accepted."""
    node_loss: bool = False
    """Whether to test that the workloads could lose any one node (--node-loss)."""
    exclusions: Exclusions = Exclusions()
    """The paths that are not checked."""
    local_sources: tuple[str, ...] = ()
    """The sources of Flux and the URLs that stand for the checkout (--local-source)."""
    definitions: tuple[str, ...] = ()
    """The files and folders with CustomResourceDefinitions (--definitions)."""
    base_severities: Mapping[str, Severity] | None = None
    """The `severities` at --base-ref, which a change cannot lower; None without a base."""

    def excluding(self, patterns: Sequence[str]) -> Self:
        """Return the settings with the paths of --exclude added. Raises UsageError."""
        if not all(patterns):
            raise UsageError("empty-file-name", "a path of --exclude is empty")
        return replace(self, exclusions=self.exclusions.with_patterns(patterns))

    def accepting(self, values: Sequence[str]) -> Self:
        """Return the settings with the values of --accept added. Raises UsageError."""
        accepted = (Acceptance.parse(value, "--accept") for value in values)
        return replace(self, fail_on=self.fail_on.with_accepted(accepted))

    def apply_to(self, findings: Iterable[Finding]) -> list[Finding]:
        """Return the findings of the enabled rules, each with its final severity."""
        enabled = []
        for finding in findings:
            if finding.rule in self.disabled_rules:
                continue
            severity = self.severities.get(finding.rule, default_severity(finding))
            enabled.append(replace(finding, severity=severity))
        if self.base_severities is None:
            return enabled
        in_base = CheckSettings(self.base_severities).apply_to(enabled)
        pairs = zip(enabled, in_base, strict=True)
        return [min(pair, key=lambda finding: finding.sort_key) for pair in pairs]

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
        new_severities = dict(_parse_severity_option(text) for text in severities)
        newly_disabled = {_parse_rule_code(name, "--disable", UsageError) for name in disabled}
        # --fail-on replaces the file's failOn, but keeps what the file accepts.
        strictness = Strictness.of(fail_on).with_accepted(self.fail_on.accepted)
        return replace(
            self,
            severities={**self.severities, **new_severities},
            # --severity enables a rule again that the file has disabled.
            disabled_rules=(self.disabled_rules - new_severities.keys()) | newly_disabled,
            fail_on=strictness if fail_on else self.fail_on,
            baseline=self.baseline if baseline is None else baseline,
            node_loss=self.node_loss or node_loss,
        )


def settings_from(value: Any, name: str) -> CheckSettings:
    """Parse the content of a settings file. `name` is the name of the file.

    Raises KschedxError if the content is invalid.
    """
    check = _check_section(value, name)
    if not isinstance(levels := check.get("severity", {}), dict):
        raise _invalid_settings(name, "check.severity is not an object of rules and levels")
    severities = {
        _parse_rule_code(str(rule), name): _parse_level(
            str(level), f"{name}: check.severity.{rule}"
        )
        for rule, level in levels.items()
    }
    if not isinstance(rules := check.get("disable", []), list):
        raise _invalid_settings(name, "check.disable is not a list of rules")
    disabled = frozenset(_parse_rule_code(str(rule), name) for rule in rules)
    if not isinstance(codes := check.get("accept", []), list):
        raise _invalid_settings(name, "check.accept is not a list of codes")
    accepted = (
        Acceptance.parse(str(code), f"{name}: check.accept", KschedxError) for code in codes
    )
    fail_on = _parse_fail_on(check.get("failOn", []), name).with_accepted(accepted)
    if not isinstance(baseline := check.get("baseline"), str | None):
        raise _invalid_settings(name, "check.baseline is not a path")
    if not isinstance(node_loss := check.get("nodeLoss", False), bool):
        raise _invalid_settings(name, "check.nodeLoss is neither true nor false")
    paths = _parse_texts(check, "exclude", "paths", name)
    # The paths are relative to the folder of the settings file.
    exclusions = Exclusions().with_patterns(paths, str(Path(name).parent))
    sources = _parse_texts(check, "localSources", "names or URLs", name)
    definitions = tuple(
        str(Path(name).parent / path) for path in _parse_texts(check, "definitions", "paths", name)
    )
    return CheckSettings(
        severities, disabled, fail_on, baseline, node_loss, exclusions, sources, definitions
    )


def _check_section(value: Any, name: str) -> dict[str, Any]:
    """Return what a settings file has below `check`. Raises KschedxError for any unknown key."""
    document = {} if value is None else value
    check = document.get("check", {}) if isinstance(document, dict) else None
    if not isinstance(check, dict):
        raise _invalid_settings(name, "not an object with the key check")
    for key in document:
        if key != "check":
            hint = f"move {key} below check:" if key in _FIELDS else None
            raise _invalid_settings(name, f"{key} is not known at the top level", hint)
    for key in check:
        if key not in _FIELDS:
            hint = did_you_mean(closest_names(str(key), _FIELDS, 1))
            raise _invalid_settings(name, f"check.{key} is not known", hint)
    return check


def _parse_texts(check: Mapping[str, Any], key: str, meaning: str, name: str) -> tuple[str, ...]:
    """Return a setting that is a list of texts. Raises KschedxError if it is something else."""
    texts = check.get(key, [])
    if not isinstance(texts, list) or not all(text and isinstance(text, str) for text in texts):
        raise _invalid_settings(name, f"check.{key} is not a list of {meaning}")
    return tuple(texts)


def _parse_fail_on(written: Any, name: str) -> Strictness:
    """Parse one value of failOn, or a list of them. Raises KschedxError for an unknown one."""
    values = written if isinstance(written, list) else [written]
    for value in values:
        if value not in FAIL_ON_VALUES:
            raise _invalid_settings(
                name, f"check.failOn is {value!r}, not one of {', '.join(FAIL_ON_VALUES)}"
            )
    return Strictness.of(values)


def _parse_severity_option(text: str) -> tuple[str, Severity]:
    """Parse "RULE=LEVEL" into a rule's code and a severity. Raises UsageError if it is invalid."""
    rule, equals, level = text.partition("=")
    if not equals:
        raise UsageError(
            "not-a-severity",
            f"--severity {text!r} does not set a severity",
            hint="write RULE=error, RULE=warning or RULE=note",
        )
    return _parse_rule_code(rule, "--severity", UsageError), _parse_level(
        level, f"--severity {rule}", UsageError
    )


def _parse_level(text: str, place: str, error: type[KschedxError] = KschedxError) -> Severity:
    """Parse a severity, or raise `error`. `place` names the option or field in the message."""
    try:
        return Severity(text)
    except ValueError as cause:
        problem = f"{place}: {text!r} is not one of {', '.join(Severity)}"
        raise error("not-a-severity", problem) from cause


def _parse_rule_code(text: str, place: str, error: type[KschedxError] = KschedxError) -> str:
    """Return `text` if it is the code of a rule, or raise `error` with `place` in the message."""
    if text in RULE_BY_CODE:
        return text
    similar_codes = closest_names(text, RULE_BY_CODE, 1)
    raise error(
        "no-such-rule",
        f"{place}: unknown rule {text!r}",
        hint=did_you_mean(similar_codes) or f"rules: {', '.join(RULE_BY_CODE)}",
    )


def _invalid_settings(name: str, problem: str, hint: str | None = None) -> KschedxError:
    return KschedxError("wrong-settings", f"{name}: {problem}", hint=hint or _HINT)
