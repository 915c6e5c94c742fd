"""Makes the findings about rendered objects point at the lines that a person would edit."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.findings.findings import Finding
from kschedx.model.api.json_patch import Operation, escape_key
from kschedx.model.repository.builds import Name, PlainFiles
from kschedx.model.repository.clusters import ClusterBuilds
from kschedx.model.repository.origins import Edits, FilePlace, Origins, RenderedObject, find_subject
from kschedx.model.repository.patches import Patcher, Wish
from kschedx.model.repository.plain_values import ABSENT, format_scalar, scalar_addresses, value_in
from kschedx.model.snapshot.files.field_path import Address, ManifestField
from kschedx.model.snapshot.snapshot import Source

_WITHOUT_SECRETS: Final = frozenset(
    {"affinity", "nodeSelector", "selector", "strategy", "tolerations", "updateStrategy"}
)
"""The mappings and lists whose values an excerpt may show."""
_GROUPS: Final = frozenset({"resources", "strategy", "tolerations", "updateStrategy"})
"""The mappings and lists whose values only work together."""
_MAX_SEARCHES: Final = 60
"""The number of fields and fixes whose lines are searched. Each takes a few renderings."""
_MAX_SHOWN: Final = 60


class FindingPlaces:
    """Searches the lines for the findings of one answer."""

    def __init__(self, origins: Origins, patcher: Patcher, findings: Sequence[Finding]) -> None:
        self._origins = origins
        self._patcher = patcher
        self._findings = findings
        self._searches = 0

    def placed(self, finding: Finding, cluster: ClusterBuilds) -> Finding:
        field = finding.field
        if field and (subject := find_subject(cluster, Name(*field.object))):
            field = self._field(field, subject)
        users = sum((f.rule, f.place) == (finding.rule, finding.place) for f in self._findings)
        fixes = tuple(self._fix(fix, cluster, users) for fix in finding.fixes)
        return replace(finding, field=field, fixes=fixes)

    def _place(self, subject: RenderedObject, address: Address) -> FilePlace | None:
        self._searches += 1
        return (
            self._origins.place_of(subject, address, {})
            if self._searches <= _MAX_SEARCHES
            else None
        )

    def _field(self, field: ManifestField, subject: RenderedObject) -> ManifestField:
        build = subject.chain[0]
        whole = subject.item.value
        address = _culprit(field, subject)
        if address != field.address:
            path = "".join(f"[{s}]" if isinstance(s, int) else f".{s}" for s in address)
            field = replace(field, path=path[1:], address=address)
        elif _is_as_written(subject):
            return field
        value = value_in(whole, address)
        template = subject.item.template
        inner = list(scalar_addresses(value, address))
        is_scalar = address in inner
        shown = f" {format_scalar(value)}"[:_MAX_SHOWN] if is_scalar else ""
        if inner and (place := self._place(subject, address if is_scalar else inner[0])):
            return self._excerpt(field, place if is_scalar else self._key(place, address), shown)
        source = subject.item.source or build.source
        source = replace(source, file=self._origins.repository.shown(source.file))
        text = f"{address[-1]}:{shown}"
        template = "" if subject.item.source else template
        return replace(
            field, place=source, template=template, before="", text=text, after="", line=0
        )

    def _key(self, place: FilePlace, address: Address) -> FilePlace:
        """Return the line with the key of the mapping or list that holds a place."""
        above = self._origins.text(place.file, {})[: place.start]
        keys = list(re.finditer(rf"(?m)^[ -]*{re.escape(str(address[-1]))}:", above))
        if not keys or above.count("\n", keys[-1].end()) > _MAX_SHOWN:
            return place
        line = above.count("\n", 0, keys[-1].end()) + 1
        return FilePlace(place.file, keys[-1].end(), keys[-1].end(), line, f"{keys[-1][0]} ")

    def _excerpt(self, field: ManifestField, place: FilePlace, value: str) -> ManifestField:
        """Return the field at a place. Of its line, only the key and the value are shown."""
        start = place.before.rfind(place.key) if place.key else len(place.before)
        before = place.before[:start]
        key = place.before[start:]
        quote = key[-1:] if key.endswith(("'", '"')) else ""
        if not re.fullmatch(rf"[ -]{{0,{_MAX_SHOWN}}}", before):
            before = f"{' ' * min(len(before) - len(before.lstrip()), _MAX_SHOWN)}... "
        text = f"{key}{value[1:]}{quote}" if value else key.rstrip(" \"'")
        source = Source(self._origins.repository.shown(place.file), place.line, start + 1)
        return replace(
            field, place=source, template="", before=before, text=text, after="", line=place.line
        )

    def _fix(self, fix: Fix, cluster: ClusterBuilds, users: int) -> Fix:
        """Replace the row that names a fix's deploy tool by the lines that its patch changes."""
        rows = fix.notes
        if not any(row.label is Label.IN_GIT and row.lines for row in rows):
            return fix
        wish = replace(wish_of(fix, cluster, self._findings), users=users)
        if not wish.patches or any(_is_as_written(subject) for subject, _ in wish.patches):
            return fix
        self._searches += 1
        if self._searches > _MAX_SEARCHES or not (edits := self._patcher.edits_for(wish, {})):
            return fix
        lines = (f"{self._origins.repository.shown(f)}:{self._first_line(f, edits)}" for f in edits)
        where = Row(Label.IN_GIT, f"change {join_all(list(lines))}")
        kept = (
            replace(row, is_detail=False) if row.label is Label.IN_GIT else row
            for row in rows
            if row.label is not Label.IN_GIT or row.lines
        )
        return replace(fix, notes=(where, *kept))

    def _first_line(self, file: str, edits: Edits) -> int:
        """Return the first line that differs, or the last one if lines are only appended."""
        old, new = (self._origins.text(file, each).splitlines() for each in ({}, edits))
        pairs = enumerate(zip(old, new, strict=False), start=1)
        return next((number for number, (a, b) in pairs if a != b), max(1, min(len(old), len(new))))


def _culprit(field: ManifestField, subject: RenderedObject) -> Address:
    """Return the value in or beside a field that the change has set; else the field's address."""
    whole = subject.item.value
    base = subject.in_base
    own = field.address
    if base is None:
        return own
    group = next((own[:n] for n, step in enumerate(own, start=1) if step in _GROUPS), own)
    for start in (own, group):
        inner = scalar_addresses(value_in(whole, start), start)
        if changed := [a for a in inner if value_in(base.value, a) != value_in(whole, a)]:
            is_added = start == own and value_in(base.value, own) is ABSENT
            may_show = start != own or not _WITHOUT_SECRETS.isdisjoint(own)
            return changed[0] if may_show and not is_added else own
    return own


def _is_as_written(subject: RenderedObject) -> bool:
    return isinstance(build := subject.chain[0], PlainFiles) and build.is_as_written


def wish_of(fix: Fix, cluster: ClusterBuilds, findings: Sequence[Finding]) -> Wish:
    """Return what a fix changes in the repository. Other `findings` may need the same."""
    patches: dict[Name, tuple[RenderedObject, Sequence[Operation]]] = {}
    for step in fix.steps:
        if subject := subject_of(step, cluster):
            _, earlier = patches.get(subject.item.name, (subject, ()))
            patches[subject.item.name] = subject, (*earlier, *_operations(step))
    own = list(map(_operations, fix.steps))
    steps = (step for finding in findings for other in finding.fixes for step in other.steps)
    targets = (step.target for step in steps if _operations(step) in own)
    companions = frozenset((each.kind.partition(".")[0], each.name) for each in targets if each)
    return Wish(list(patches.values()), companions=companions)


def first_wish(
    finding: Finding, cluster: ClusterBuilds, findings: Sequence[Finding]
) -> Wish | None:
    """Return what fix 1 changes in the repository; None if it does more than that."""
    fix = finding.fixes[0]
    field = finding.field
    if finding.correction and field and (subject := find_subject(cluster, Name(*field.object))):
        parent = "".join(f"/{escape_key(str(step))}" for step in field.address[:-1])
        operations: list[Operation] = [
            {"op": "remove", "path": f"{parent}/{key}"}
            if value is None
            else {"op": "add", "path": f"{parent}/{key}", "value": value}
            for key, value in finding.correction
        ]
        alike = (other.object for other in findings if other.correction == finding.correction)
        return Wish([(subject, operations)], companions=frozenset((o.kind, o.name) for o in alike))
    is_whole = fix.steps and all(subject_of(step, cluster) for step in fix.steps)
    return wish_of(fix, cluster, findings) if is_whole else None


def subject_of(step: Step, cluster: ClusterBuilds) -> RenderedObject | None:
    """Return the object of the repository that a step patches; None if it does something else."""
    if not ((target := step.target) and _operations(step)):
        return None
    return find_subject(cluster, Name(target.kind.partition(".")[0], target.namespace, target.name))


def _operations(step: Step) -> Sequence[Operation]:
    replicas: Any = step.edit.scales_to if step.edit and not step.scaled_by else None
    if not step.patch and replicas is not None:
        return ({"op": "replace", "path": "/spec/replicas", "value": replicas},)
    return () if step.owner else step.patch
