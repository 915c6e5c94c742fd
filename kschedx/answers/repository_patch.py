"""The answer of `kschedx check --diff`: fix 1 of each finding as a patch that was checked."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.answers.check_repository import RenderedRepository
from kschedx.answers.finding_places import first_wish
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import has_hidden_characters, join_names
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.findings.findings import Finding, Severity
from kschedx.model.repository.clusters import ClusterBuilds
from kschedx.model.repository.origins import Edits
from kschedx.model.repository.patches import unified_diff
from kschedx.output.reports.check import CheckReport

Check = Callable[[ManifestChange], CheckReport]
_Findings = Mapping[tuple[str, object], Finding]


class RepositoryPatch(Record):
    """A patch of the repository, and what it does and does not fix."""

    text: str
    notes: tuple[str, ...]


class _Wanted(Record):
    """A finding of one cluster, and the number of clusters that have it at the same place."""

    cluster: ClusterBuilds
    finding: Finding
    users: int


def repository_patch(
    rendered: RenderedRepository, reports: Sequence[CheckReport], check: Check
) -> RepositoryPatch:
    """Return the patch for the errors and warnings in the reports of a repository's clusters."""
    found = [
        (cluster, finding)
        for cluster, report in zip(rendered.clusters, reports, strict=True)
        for finding in report.findings
        if finding.severity is not Severity.NOTE and not finding.about_input
    ]
    alike = [(finding.rule, finding.place) for _, finding in found]
    wanted = [_Wanted(*pair, alike.count(key)) for pair, key in zip(found, alike, strict=True)]
    left = {index: why for index, each in enumerate(wanted) if (why := _obstacle(each))}
    before = _serious(rendered, reports)
    while edits := _edits(rendered, wanted, left):
        taken = {index: each for index, each in enumerate(wanted) if index not in left}
        if not (failed := _failed(taken, before, _after(rendered, edits, check))):
            break
        left |= dict.fromkeys(failed, "with fix 1, the check would not pass")
    text = "".join(filter(None, _diffs(rendered, edits)))
    notes = (f"no patch for {wanted[index].finding.object}: {why}" for index, why in left.items())
    return RepositoryPatch(text, tuple(dict.fromkeys((*notes, *_shared(rendered, edits)))))


def _obstacle(wanted: _Wanted) -> str:
    """Return why fix 1 is only described; empty if it may become a patch."""
    if not wanted.finding.fixes:
        return "no fix is known"
    fix = wanted.finding.fixes[0]
    if fix.has_price:
        return "fix 1 does harm, so a person has to decide"
    if first_wish(wanted.finding, wanted.cluster, ()) is None:
        return "fix 1 is a manual step, or changes more than these manifests"
    return ""


def _edits(rendered: RenderedRepository, wanted: Sequence[_Wanted], left: dict[int, str]) -> Edits:
    """Return the edits for all findings but those `left`, and add those that have none to them."""
    edits: Edits = {}
    findings = [each.finding for each in wanted]
    for index, each in enumerate(wanted):
        if index in left or (wish := first_wish(each.finding, each.cluster, findings)) is None:
            continue
        more = rendered.patcher.edits_for(replace(wish, users=each.users), edits)
        if more is None:
            left[index] = "no key or line was found that makes only this change"
        elif None in _diffs(rendered, more):
            left[index] = "the lines of its patch would show a secret or a control character"
        else:
            edits = more
    return edits


def _after(rendered: RenderedRepository, edits: Edits, check: Check) -> _Findings | None:
    """Render and check the patched repository. Return None if it cannot be read."""
    tree = rendered.question.repository.edited(edits)
    try:
        patched = RenderedRepository(rendered.question, rendered, tree)
        return _serious(patched, list(map(check, patched.changes)))
    except KschedxError:
        return None


def _failed(taken: Mapping[int, _Wanted], before: _Findings, after: _Findings | None) -> list[int]:
    """Return the findings that stay or get a successor, or the last one if another is new."""
    if after is None:
        return list(taken)[-1:]
    objects = {(each.cluster.name, each.finding.object) for each in taken.values()}
    new = {
        (name, finding.object)
        for (name, key), finding in after.items()
        if (name, key) not in before
        # An error may have hidden a warning about the same object.
        if finding.severity is not Severity.WARNING or (name, finding.object) not in objects
    }
    own = ((index, each.cluster.name, each.finding) for index, each in taken.items())
    failed = [i for i, name, f in own if (name, f.key) in after or (name, f.object) in new]
    return failed or (list(taken)[-1:] if new else [])


def _serious(rendered: RenderedRepository, reports: Sequence[CheckReport]) -> _Findings:
    """Return the errors, the warnings and the unread input, by their cluster and key."""
    return {
        (cluster.name, finding.key): finding
        for cluster, report in zip(rendered.clusters, reports, strict=True)
        for finding in report.findings
        if finding.severity is not Severity.NOTE or finding.about_input
    }


def _diffs(rendered: RenderedRepository, edits: Edits) -> list[str | None]:
    """Return the patch of each file, or None if it must not be printed."""
    diffs: list[str | None] = []
    for path, content in sorted(edits.items()):
        old = rendered.question.repository.tree.file(path)
        diff = unified_diff(path, old.content, content) if old else None
        lines = (
            (diff or "").replace("\t", "").replace("\r\n", "\n").replace("\ufeff", "").split("\n")
        )
        diffs.append(None if any(map(has_hidden_characters, (path, *lines))) else diff)
    return diffs


def _shared(rendered: RenderedRepository, edits: Edits) -> Iterator[str]:
    shown = rendered.question.repository.shown
    for path in sorted(edits):
        if (users := list(map(shown, rendered.patcher.users_of(path))))[1:]:
            yield f"the patch changes {shown(path)}, which {join_names(users)} use"
