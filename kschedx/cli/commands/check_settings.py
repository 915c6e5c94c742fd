"""Reads the settings and the baseline of `kschedx check`, and applies those that count.

With --base-ref, both files may be part of the change that is checked, so each is compared with its
version in the *base*. Options are trusted, and so is a file that no commit can bring.
"""

import os
import shlex
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import printable
from kschedx.cli.arguments.options import RenderingOptions
from kschedx.cli.commands.check_run import CheckRun
from kschedx.findings import baseline
from kschedx.findings.findings import Finding
from kschedx.findings.settings import FILE, CheckSettings, settings_from
from kschedx.input.files.settings_file import only_value
from kschedx.input.files.sources import Document, load_documents
lazy from kschedx.findings import own_settings
lazy from kschedx.findings.own_settings import SettingChange
lazy from kschedx.input.repository.git import Commit


class SettingsSource(Record):
    """Where the command line says that the settings come from."""

    config: str | None
    """The value of --config."""
    is_ignored: bool
    """Whether --no-config is set."""
    with_options: Callable[[CheckSettings], CheckSettings]
    """A function that overrides the settings of a file with the options."""

    @property
    def path(self) -> str:
        return FILE if self.config is None else self.config

    def read(self) -> CheckSettings:
        """Return the settings as the files on the disk and the options have them."""
        if self.is_ignored and self.config is not None:
            raise UsageError("options-contradict", "--no-config cannot be used with --config")
        if self.is_ignored:
            return self.parse(())
        if self.config is None and not os.path.lexists(FILE):
            if (misnamed := Path(FILE).with_suffix(".yml")).exists():
                problem = f"{misnamed}: the settings are read from {FILE}"
                raise KschedxError("wrong-settings", problem, hint="rename the file")
            return self.parse(())
        return self.parse(load_documents(self.path))

    def parse(self, files: Iterable[Document]) -> CheckSettings:
        """Return the settings by one version of the file, or by none, and by the options."""
        settings = settings_from(only_value(files), self.path)
        if settings.baseline is not None:
            # A path in the settings file is relative to that file.
            settings = replace(settings, baseline=str(Path(self.path).parent / settings.baseline))
        # A pull request can edit the settings, and must not get a file of the machine read.
        folders = Path.cwd().resolve(), Path(self.path).parent.resolve()
        for path in settings.definitions:
            if path == "-" or not any(map(Path(path).resolve().is_relative_to, folders)):
                problem = f"{self.path}: check.definitions has {path}, outside the repository"
                hint = "give it with --definitions"
                raise KschedxError("wrong-settings", printable(problem), hint=hint)
        return self.with_options(settings)


def read_baseline(path: str | None) -> list[Finding]:
    """Return the entries of a baseline file; none without a path. Raises KschedxError."""
    if path is None:
        return []
    try:
        return baseline.read(only_value(load_documents(path)), path)
    except KschedxError as error:
        if error.code == "no-such-file":
            error.hint = f"--write-baseline {printable(shlex.quote(path))} creates it"
        raise


def without_own_leniency(
    run: CheckRun, source: SettingsSource, rendering: RenderingOptions
) -> tuple[CheckRun, list[SettingChange]]:
    """Return the run with only the settings that count for the change, and what it makes milder.

    `run` has the settings and the baseline as they are on the disk.
    """
    if run.base_revision is None:
        return run, []
    base = run.base_revision.commit
    own = run.settings
    in_base = _settings_in_base(source, own, base)
    changes = list(own_settings.milder_settings(in_base, own, source.path))
    entries = own_settings.BaselineChange.between(
        _baseline_in_base(run, in_base, base), run.accepted
    )
    exclusions = own_settings.new_exclusions(in_base, own)
    settings = own_settings.stricter_settings(in_base, own)
    run = run.with_settings(settings, entries.old)
    if not (entries.new or exclusions):
        return run, changes

    # Neither may pass a refusal, and only a check without them shows what they would pass.
    rendered, result = run.rendered_and_checked(rendering)
    accepted, baseline_changes = entries.decide(result.findings, own.baseline or "")
    for exclusion in exclusions:
        reason = rendered.why_exclusion_waits(exclusion, result.findings)
        action = f"excludes {exclusion.pattern}"
        changes.append(own_settings.SettingChange(source.path, action, not reason, reason))
        if not reason:
            counted = settings.exclusions.with_patterns([exclusion.pattern], exclusion.folder)
            settings = replace(settings, exclusions=counted)
    return run.with_settings(settings, accepted), [*changes, *baseline_changes]


def _settings_in_base(source: SettingsSource, own: CheckSettings, base: Commit) -> CheckSettings:
    """Return the settings before the change; `own` if the change cannot have edited them."""
    if source.is_ignored:
        return own
    # A pipeline may put a file of its own into the checkout, but must then name it.
    files = base.earlier_version(source.path, trusts_untracked=source.config is not None)
    if files is None:
        return own
    try:
        return source.parse(files)
    except KschedxError:  # A change must be able to mend the file.
        return source.parse(())


def _baseline_in_base(run: CheckRun, in_base: CheckSettings, base: Commit) -> Sequence[Finding]:
    """Return the entries of the baseline before the change. `in_base` are the settings then."""
    path = in_base.baseline
    if path is None or not run.accepted:
        return ()
    files = base.earlier_version(path, trusts_untracked=True)
    if files is None:
        return run.accepted if path == run.settings.baseline else ()
    try:
        return baseline.read(only_value(files), path)
    except KschedxError:  # The base lacks the file, or the change mends it.
        return ()
