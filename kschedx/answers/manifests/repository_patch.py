"""The answer of `kschedx check --diff`: a patch for `git apply` that fixes the findings.

Each finding has numbered fixes, and the patch holds the first one ("fix 1") of every error and
warning. The patched repository is rendered and checked again. A fix that does not remove its
finding, or that causes a new one, is dropped from the patch, and a note says why.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.answers.manifests.check_repository import RenderedRepository
from kschedx.answers.manifests.check_result import CheckResult
from kschedx.answers.manifests.finding_places import wish_of_first_fix
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import has_hidden_characters, join_names
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.findings.findings import Finding, Severity
from kschedx.input.repository.clusters import ClusterBuilds
from kschedx.input.repository.origins import FileEdits
from kschedx.input.repository.private_lines import secret_values_in
from kschedx.input.repository.unified_diff import unified_diff

Check = Callable[[ManifestChange], CheckResult]
"""A function that checks the manifests of one cluster."""
_Findings = Mapping[tuple[str, object], Finding]
"""Findings, by the name of their cluster and their own key."""


class RepositoryPatch(Record):
    """A patch of the repository, with notes on what it leaves out and on shared files."""

    text: str
    notes: tuple[str, ...]


class _FindingToFix(Record):
    """A finding of one cluster that the patch should fix."""

    cluster: ClusterBuilds
    finding: Finding
    cluster_count: int
    """The number of clusters that have this finding at the same place."""


def repository_patch(
    rendered: RenderedRepository, results: Sequence[CheckResult], check: Check
) -> RepositoryPatch:
    """Return the patch for the errors and warnings in the results of a repository's clusters."""
    wanted = _findings_to_fix(rendered, results)
    # For each finding that gets no patch, by its index in `wanted`, the reason why not.
    skipped: dict[int, str] = {}
    for index, entry in enumerate(wanted):
        if reason := _why_not_patchable(entry):
            skipped[index] = reason

    # Patch and check again. Drop the fixes that fail, until the remaining ones pass.
    before = _serious_findings(rendered, results)
    while edits := _collect_edits(rendered, wanted, skipped):
        patched = {index: entry for index, entry in enumerate(wanted) if index not in skipped}
        failed = _failed_fixes(patched, before, _check_patched(rendered, edits, check))
        if not failed:
            break
        skipped |= dict.fromkeys(failed, "with fix 1, the check would not pass")

    text = "".join(filter(None, _diffs(rendered, edits)))
    notes = [
        f"no patch for {wanted[index].finding.object}: {reason}"
        for index, reason in skipped.items()
    ]
    notes += _notes_on_shared_files(rendered, edits)
    return RepositoryPatch(text, tuple(dict.fromkeys(notes)))


def _findings_to_fix(
    rendered: RenderedRepository, results: Sequence[CheckResult]
) -> list[_FindingToFix]:
    """Return the errors and warnings of all clusters, except those about unreadable input."""
    findings = [
        (cluster, finding)
        for cluster, result in zip(rendered.clusters, results, strict=True)
        for finding in result.findings
        if finding.severity is not Severity.NOTE and not finding.is_about_unchecked_input
    ]
    rules_and_places = [(finding.rule, finding.place) for _, finding in findings]
    return [
        _FindingToFix(cluster, finding, rules_and_places.count((finding.rule, finding.place)))
        for cluster, finding in findings
    ]


def _why_not_patchable(wanted: _FindingToFix) -> str:
    """Return why a finding's first fix cannot become a patch; empty if it can."""
    if not wanted.finding.fixes:
        return "no fix is known"
    fix = wanted.finding.fixes[0]
    if fix.trial.has_price:
        return "fix 1 does harm, so a person has to decide"
    if wish_of_first_fix(wanted.finding, wanted.cluster, findings=()) is None:
        return "fix 1 is a manual step, or changes more than these manifests"
    return ""


def _collect_edits(
    rendered: RenderedRepository, wanted: Sequence[_FindingToFix], skipped: dict[int, str]
) -> FileEdits:
    """Return the new contents of the files that fix all of `wanted` except the `skipped`.

    If no usable edit is found for a finding, it is added to `skipped`, with the reason.
    """
    edits: FileEdits = {}
    findings = [entry.finding for entry in wanted]
    for index, entry in enumerate(wanted):
        if index in skipped:
            continue
        # A wish holds the patches of the rendered objects. The patcher finds the source lines.
        wish = wish_of_first_fix(entry.finding, entry.cluster, findings)
        if wish is None:
            continue
        extended = rendered.patcher.edits_for(
            replace(wish, cluster_count=entry.cluster_count), edits
        )
        if extended is None:
            skipped[index] = "no key or line was found that makes only this change"
        elif None in _diffs(rendered, extended):
            skipped[index] = (
                "its patch would show a secret, a variable's value or a control character"
            )
        else:
            edits = extended
    return edits


def _check_patched(
    rendered: RenderedRepository, edits: FileEdits, check: Check
) -> _Findings | None:
    """Render and check the patched repository. Return its findings, or None if it is invalid."""
    tree = rendered.question.repository.edited_tree(edits)
    try:
        patched = RenderedRepository(rendered.question, rendered, tree)
        return _serious_findings(patched, list(map(check, patched.changes)))
    except KschedxError:
        return None


def _failed_fixes(
    patched: Mapping[int, _FindingToFix], before: _Findings, after: _Findings | None
) -> list[int]:
    """Return the indexes of the findings whose fixes have to be dropped; empty if all work.

    A fix fails if its finding remains, or if its object has a new finding. If the patch does harm
    that cannot be traced to one fix, the last fix is blamed, and the caller tries again.
    """
    last_fix = list(patched)[-1:]
    if after is None:  # The patched repository is not valid.
        return last_fix
    patched_objects = {(entry.cluster.name, entry.finding.object) for entry in patched.values()}
    objects_with_new_findings = set()
    for (cluster_name, key), finding in after.items():
        if (cluster_name, key) in before:
            continue
        # A warning about a patched object may be no new problem: an error may have hidden it.
        is_patched = (cluster_name, finding.object) in patched_objects
        if not (finding.severity is Severity.WARNING and is_patched):
            objects_with_new_findings.add((cluster_name, finding.object))

    failed = []
    for index, entry in patched.items():
        remains = (entry.cluster.name, entry.finding.key) in after
        if remains or (entry.cluster.name, entry.finding.object) in objects_with_new_findings:
            failed.append(index)
    if not failed and objects_with_new_findings:
        return last_fix
    return failed


def _serious_findings(rendered: RenderedRepository, results: Sequence[CheckResult]) -> _Findings:
    """Return the errors, the warnings and the findings about unreadable input, of all clusters."""
    return {
        (cluster.name, finding.key): finding
        for cluster, result in zip(rendered.clusters, results, strict=True)
        for finding in result.findings
        if finding.severity is not Severity.NOTE or finding.is_about_unchecked_input
    }


def _diffs(rendered: RenderedRepository, edits: FileEdits) -> list[str | None]:
    """Return the diff of each edited file, or None for a diff that must not be printed.

    A diff must not show a secret, or contain characters that are hidden in a terminal.
    """
    outputs = (
        part.rendered_root.new.outputs.get(part.build_name)
        for cluster in rendered.clusters
        for part in cluster.parts
    )
    items = (item for output in outputs if output for item in output.items)
    secret_values = secret_values_in(item.value for item in items)
    diffs: list[str | None] = []
    for path, content in sorted(edits.items()):
        old = rendered.question.repository.tree.file(path)
        diff = unified_diff(path, old.content, content, secret_values) if old else None
        # Tabs, Windows line ends and a byte order mark are harmless.
        text = (diff or "").replace("\t", "").replace("\r\n", "\n").replace("\ufeff", "")
        hides_characters = any(map(has_hidden_characters, (path, *text.split("\n"))))
        diffs.append(None if hides_characters else diff)
    return diffs


def _notes_on_shared_files(rendered: RenderedRepository, edits: FileEdits) -> Iterator[str]:
    """Yield a note for each patched file that several overlays read."""
    shown_path = rendered.question.repository.display_path
    for path in sorted(edits):
        overlays = list(map(shown_path, rendered.patcher.overlays_reading(path)))
        if len(overlays) > 1:
            yield f"the patch changes {shown_path(path)}, which {join_names(overlays)} use"
