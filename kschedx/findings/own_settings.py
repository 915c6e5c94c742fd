"""Decides which of its own settings count for a change that `kschedx check --base-ref` checks.

A pull request can edit `.kschedx.yaml` and the baseline, and must not switch off its own check that
way. So a milder setting counts only once it is in the *base*, the version at --base-ref. What is
meant for one object or one new path counts at once: that is how a change says "I mean it".
"""

import string
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_all, printable
from kschedx.changes.verdicts.risk import RiskTopic, Verdict
from kschedx.findings.accept import Acceptance
from kschedx.findings.fail_on import FailOn, Strictness
from kschedx.findings.findings import Finding, Severity, worse_than
from kschedx.findings.rules import RULE_BY_CODE
from kschedx.findings.settings import CheckSettings
from kschedx.input.files.exclusions import Exclusion, Exclusions

_MILDEST_FIRST: Final = (FailOn.NEVER, FailOn.ERROR, FailOn.WARNING, FailOn.NOT_CHECKED)
_MAX_NAMED_ENTRIES: Final = 20
"""A note names up to this many new entries of a baseline, and counts the rest."""


class SettingChange(Record):
    """A way in which a change makes its own check milder, and whether that counts for it."""

    file: str
    action: str
    """What the change does in the file, such as "disables the rule preempts"."""
    counts: bool
    reason: str = ""
    """Why it does not count, if others of its kind do."""

    @property
    def note(self) -> str:
        effect = "counts at once" if self.counts else "does not count until it is in the base"
        because = f", because {self.reason}" if self.reason else ""
        return printable(f"the change {self.action} in {self.file}. That {effect}{because}")


def stricter_settings(base: CheckSettings, own: CheckSettings) -> CheckSettings:
    """Return the settings that count for a change, apart from the exclusions that it adds.

    `own` are its settings, and `base` are those of the base.
    """
    old = base.fail_on
    new = own.fail_on
    fail_on = replace(
        new,
        level=max(old.level, new.level, key=_MILDEST_FIRST.index),
        harm=old.harm or new.harm,
        risk=old.risk or new.risk,
        unsafe=old.unsafe or new.unsafe,
        accepted=tuple(
            value for value in new.accepted if not _why_value_waits(value) or value in old.accepted
        ),
    )
    kept = (entry for entry in own.exclusions.entries if entry in base.exclusions.entries)
    return replace(
        own,
        # A change may enable a rule again at any severity.
        base_severities={**base.severities, **dict.fromkeys(base.disabled_rules, Severity.NOTE)},
        disabled_rules=base.disabled_rules & own.disabled_rules,
        fail_on=fail_on,
        node_loss=base.node_loss or own.node_loss,
        exclusions=Exclusions(tuple(kept)),
        # Without a source, its parts are not checked. With a wrong one, other files stand for them.
        local_sources=base.local_sources,
    )


def milder_settings(base: CheckSettings, own: CheckSettings, file: str) -> Iterator[SettingChange]:
    """Yield each setting in `file` that is milder than in the base, apart from the exclusions."""
    for action in _milder_for_all_objects(base, own):
        yield SettingChange(file, action, counts=False)
    for value in dict.fromkeys(own.fail_on.accepted):
        if value not in base.fail_on.accepted:
            reason = _why_value_waits(value)
            yield SettingChange(file, f"accepts {_as_written(value)}", not reason, reason)


def _why_value_waits(value: Acceptance) -> str:
    """Return why a new value of `accept` does not count; empty if it counts."""
    if value.expendable_class:
        return "it covers all workloads of the class"
    return "" if value.object else "it names no object"


def _milder_for_all_objects(base: CheckSettings, own: CheckSettings) -> Iterator[str]:
    for rule in sorted(own.disabled_rules - base.disabled_rules):
        yield f"disables the rule {rule}"
    disabled = base.disabled_rules | own.disabled_rules
    for rule in sorted({*base.severities, *own.severities} - disabled):
        # Without a setting, a finding of any rule is an error if it is Stuck or Unsafe.
        before = base.severities.get(rule, Severity.ERROR)
        after = own.severities.get(rule, RULE_BY_CODE[rule].severity)
        if list(Severity).index(after) > list(Severity).index(before):
            yield f"lowers the {before}s of the rule {rule} to {after}s"
    if _is_milder(own.fail_on, base.fail_on):
        yield "makes failOn milder"
    if base.node_loss and not own.node_loss:
        yield "turns off nodeLoss"
    if set(base.local_sources) != set(own.local_sources):
        yield "edits localSources"


def _is_milder(new: Strictness, old: Strictness) -> bool:
    """Return whether `new` may pass something for which `old` fails."""
    if _MILDEST_FIRST.index(new.level) < _MILDEST_FIRST.index(old.level):
        return True
    if new.risk:  # This includes the other two.
        return False
    return old.risk or (old.harm and not new.harm) or (old.unsafe and not new.unsafe)


def _as_written(value: Acceptance) -> str:
    if value.object is None:
        return value.code
    return f"{value.code}={'/'.join(filter(None, value.object.as_tuple))}"


def new_exclusions(base: CheckSettings, own: CheckSettings) -> list[Exclusion]:
    """Return the exclusions that the settings of a change add to those of the base."""
    entries = dict.fromkeys(own.exclusions.entries)
    return [entry for entry in entries if entry not in base.exclusions.entries]


class BaselineChange(Record):
    """The entries of a change's baseline, split by whether the base has them too."""

    old: Sequence[Finding] = ()
    new: Sequence[Finding] = ()
    """The entries that the change adds, or whose amount it raises."""

    @classmethod
    def between(cls, base: Sequence[Finding], own: Sequence[Finding]) -> BaselineChange:
        new = worse_than(own, base)
        raised_keys = {entry.key for entry in new}
        unchanged = (entry for entry in own if entry not in new)
        return cls((*unchanged, *(entry for entry in base if entry.key in raised_keys)), new)

    def decide(
        self, findings: Sequence[Finding], file: str
    ) -> tuple[list[Finding], list[SettingChange]]:
        """Return the entries that count, and what to say about the new ones.

        `findings` are those of a check without the new entries.
        """
        entries_by_reason: dict[str, list[Finding]] = {}
        for entry in self.new:
            entries_by_reason.setdefault(_why_entry_waits(entry, findings), []).append(entry)
        changes = [
            SettingChange(file, f"accepts {_describe_entries(entries)}", not reason, reason)
            for reason, entries in entries_by_reason.items()
        ]
        return [*self.old, *entries_by_reason.get("", ())], changes


def _why_entry_waits(entry: Finding, findings: Sequence[Finding]) -> str:
    """Return why a new entry of the baseline does not count; empty if it counts."""
    for finding in findings:
        if _loose_key(finding) != _loose_key(entry):
            continue
        if finding.assessment.verdict is Verdict.REFUSED:
            return "it would pass a refusal"
        if finding.topic is RiskTopic.NOT_RENDERED:
            return "it would pass input that is not rendered"
    return ""


def _loose_key(finding: Finding) -> tuple[str, str, str]:
    """Return a finding's key without the number that kschedx appends to a generateName."""
    rule, name, about = finding.key
    return rule, name.rstrip(string.digits), about


def _describe_entries(entries: Sequence[Finding]) -> str:
    names = list(dict.fromkeys(f"{entry.rule} for {entry.object}" for entry in entries))
    if len(names) > _MAX_NAMED_ENTRIES:
        names[_MAX_NAMED_ENTRIES:] = [f"{len(names) - _MAX_NAMED_ENTRIES} more"]
    return join_all(names)
