"""Makes the findings of `check` point at the source lines that a person would edit.

A finding is about a rendered object, but the wrong value may come from a Helm values file or a
kustomize patch. For example, a CPU request that is too large should point at `cpu: 64` in
`values.yaml`. This module finds such lines for a finding's field and for its fixes. An "address" is
the path of a field as a tuple of keys and indexes, and a `WantedChanges` holds the patches that a
fix wants applied to rendered objects.
"""

import re
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import pairwise
from typing import Any, Final

from kschedx.advice.edits.edit import Step
from kschedx.advice.fix import Fix
from kschedx.base.addresses import hide_in_addresses
from kschedx.base.nested_values import ABSENT, Address, pointer_to, value_at
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.findings.findings import Finding
from kschedx.input.repository.builds import Name, PlainFiles
from kschedx.input.repository.clusters import ClusterBuilds
from kschedx.input.repository.origins import (
    FieldTracer,
    FileEdits,
    FilePlace,
    RenderedObject,
    find_rendered_object,
)
from kschedx.input.repository.patches import Patcher, WantedChanges
from kschedx.input.repository.plain_values import format_scalar, scalar_addresses
from kschedx.model.api.json_patch import Operation
from kschedx.model.snapshot.field_path import ManifestField
from kschedx.model.snapshot.snapshot import Source
from kschedx.rows.row import Label, Row

_KEYS_WITHOUT_SECRETS: Final = frozenset(
    {"affinity", "nodeSelector", "selector", "strategy", "tolerations", "updateStrategy"}
)
"""The keys of mappings and lists that hold no secrets, so a finding may quote values in them."""
_GROUP_KEYS: Final = frozenset({"resources", "strategy", "tolerations", "updateStrategy"})
"""The keys of mappings and lists whose values only work together, such as requests and limits."""
_NO_EDITS: Final[FileEdits] = {}
"""Passed in place of edits, to work on the repository's files as they are."""
_MAX_SEARCHES: Final = 60
"""The most fields and fixes whose lines are searched. Each search takes a few renderings."""
_MAX_SHOWN: Final = 60
"""The most characters of a value, or of indentation, that are quoted."""
_MAX_LINES_TO_KEY: Final = 60
"""A key that is more lines than this above a value is not taken for the value's parent."""


class FindingPlaces:
    """Finds the source lines for the findings of one report, with a limit on all searches."""

    def __init__(self, origins: FieldTracer, patcher: Patcher, findings: Sequence[Finding]) -> None:
        self._origins = origins
        self._patcher = patcher
        self._findings = findings
        self._searches = 0

    def locate(self, finding: Finding, cluster: ClusterBuilds) -> Finding:
        """Return the finding with its field and its fixes pointing at source lines."""
        field = finding.field
        if field and (subject := _object_meant_by(finding, Name(*field.object), cluster)):
            field = self._locate_field(field, subject)
        # Clusters that share a source file each have a finding with this rule and place.
        cluster_count = sum(
            (other.rule, other.place) == (finding.rule, finding.place) for other in self._findings
        )
        fixes = tuple(
            self._locate_fix(fix, finding, cluster, cluster_count) for fix in finding.fixes
        )
        return replace(finding, field=field, fixes=fixes)

    def _search_place(self, subject: RenderedObject, address: Address) -> FilePlace | None:
        """Return where a scalar is set; None if that is not found, or no searches are left."""
        self._searches += 1
        if self._searches > _MAX_SEARCHES:
            return None
        return self._origins.place_of(subject, address, _NO_EDITS)

    def _locate_field(self, field: ManifestField, subject: RenderedObject) -> ManifestField:
        """Return the field of a rendered object, moved to the source line that sets its value."""
        build = subject.build_chain[0]
        document = subject.item.value
        address = _changed_address(field, subject)
        is_hidden = address == field.path_segments and field.text.endswith(
            ":"
        )  # it may be a secret
        if address != field.path_segments:
            path = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in address)
            field = replace(field, path=path[1:], path_segments=address)  # without the leading dot
        elif _is_as_written(subject):
            return field

        value = value_at(document, address, ABSENT)
        scalars = list(scalar_addresses(value, address))
        is_scalar = address in scalars
        is_shown = is_scalar and not is_hidden
        value_text = f" {hide_in_addresses(format_scalar(value))}"[:_MAX_SHOWN] if is_shown else ""
        # Only a scalar can be traced. For a mapping or a list, trace its first one and go up.
        if scalars and (place := self._search_place(subject, address if is_scalar else scalars[0])):
            if not is_scalar:
                place = self._find_parent_key(place, address)
            return self._quote_line(field, place, value_text)

        # No line was found, so point at the object, or else at the build that renders it.
        source = subject.item.source or build.source
        source = replace(source, file=self._origins.repository.display_path(source.file))
        text = f"{address[-1]}:{value_text}"
        template = "" if subject.item.source else subject.item.template
        return replace(
            field, place=source, template=template, text_before="", text=text, text_after="", line=0
        )

    def _find_parent_key(self, place: FilePlace, address: Address) -> FilePlace:
        """Return the nearest line above `place` with the last key of `address`; else `place`.

        For the item of a list, that is the line with its dash.
        """
        text_above = self._origins.file_text(place.file, _NO_EDITS)[: place.start_offset]
        last = address[-1]
        key = r" *- \w+" if isinstance(last, int) else rf"[ -]*{re.escape(last)}"
        matches = list(re.finditer(rf"(?m)^{key}:", text_above))
        if not matches:
            return place
        nearest = matches[-1]
        if text_above.count("\n", nearest.end()) > _MAX_LINES_TO_KEY:
            return place
        line = text_above.count("\n", 0, nearest.end()) + 1
        return FilePlace(place.file, nearest.end(), nearest.end(), line, f"{nearest[0]} ")

    def _quote_line(self, field: ManifestField, place: FilePlace, value_text: str) -> ManifestField:
        """Return the field moved to `place`. Of that line, only the key and the value are quoted.

        `value_text` is the value after one space, or empty to quote the key alone.
        """
        key_start = place.line_prefix.rfind(place.key) if place.key else len(place.line_prefix)
        before = place.line_prefix[:key_start]
        key = place.line_prefix[key_start:]  # with its colon, and the value's opening quote if any
        closing_quote = key[-1:] if key.endswith(("'", '"')) else ""
        # Anything but indentation and list dashes before the key is replaced by "...".
        if not re.fullmatch(rf"[ -]{{0,{_MAX_SHOWN}}}", before):
            indentation = len(before) - len(before.lstrip())
            before = f"{' ' * min(indentation, _MAX_SHOWN)}... "
        text = f"{key}{value_text[1:]}{closing_quote}" if value_text else key.rstrip(" \"'")
        source = Source(
            self._origins.repository.display_path(place.file), place.line, key_start + 1
        )
        return replace(
            field,
            place=source,
            template="",
            text_before=before,
            text=text,
            text_after="",
            line=place.line,
        )

    def _locate_fix(
        self, fix: Fix, finding: Finding, cluster: ClusterBuilds, cluster_count: int
    ) -> Fix:
        """Return the fix with a note on the source lines to change, such as "change a.yaml:12".

        That note replaces the one that only names the deploy tool. The fix is returned unchanged
        if no such lines are found. `cluster_count` is the number of clusters that need the fix.
        """
        if not any(row.label is Label.IN_GIT and row.lines for row in fix.notes):
            return fix  # The fix shows no diff, whose `lines` could be located.
        wish = replace(wish_of(fix, finding, cluster, self._findings), cluster_count=cluster_count)
        if not wish.patches or any(_is_as_written(subject) for subject, _ in wish.patches):
            return fix
        self._searches += 1
        if self._searches > _MAX_SEARCHES:
            return fix
        stages = self._patcher.edits_by_object(wish, _NO_EDITS) or ()
        locations = list(dict.fromkeys(self._changed_lines(stages)))
        if not locations:
            return fix
        notes = [Row(Label.IN_GIT, f"change {join_few_names(locations)}")]
        for row in fix.notes:
            if row.label is not Label.IN_GIT:
                notes.append(row)
            elif row.lines:
                notes.append(replace(row, is_detail=False))
        return replace(fix, notes=tuple(notes))

    def _changed_lines(self, stages: Sequence[FileEdits]) -> Iterator[str]:
        """Yield a place such as "a.yaml:12" for each run of lines that a stage of edits changes."""
        for earlier, later in pairwise((_NO_EDITS, *stages)):
            for file in later:
                if later[file] == earlier.get(file):
                    continue
                original, old, new = (
                    self._origins.file_text(file, edits).splitlines()
                    for edits in (_NO_EDITS, earlier, later)
                )
                for number in _starts_of_changes(old, new):
                    line = _line_in_original(original, old, number)
                    yield f"{self._origins.repository.display_path(file)}:{line}"


def _starts_of_changes(old_lines: Sequence[str], new_lines: Sequence[str]) -> list[int]:
    """Return the number of the first line of each run of lines that differ.

    If lines are only appended, that is the last line.
    """
    pairs = enumerate(zip(old_lines, new_lines, strict=False), start=1)
    differing = {number for number, (old, new) in pairs if old != new}
    starts = sorted(number for number in differing if number - 1 not in differing)
    if len(old_lines) != len(new_lines):
        del starts[1:]  # later lines may only have moved
    return starts or [max(1, min(len(old_lines), len(new_lines)))]


def _line_in_original(original: Sequence[str], edited: Sequence[str], number: int) -> int:
    """Return the number that a line of the edited text has in the original text."""
    if len(original) == len(edited):
        return number
    for _, start, end, edited_start, edited_end in SequenceMatcher(
        None, original, edited
    ).get_opcodes():
        if edited_start < number <= edited_end:
            return max(1, min(start + number - edited_start, end))
    return number


def _changed_address(field: ManifestField, subject: RenderedObject) -> Address:
    """Return the address of the value, in the field or beside it, that the user has changed.

    For example, a finding may blame a request although the user has changed the limit beside it.
    Return the field's own address if there is no previous version or no such value.
    """
    document = subject.item.value
    previous = subject.in_base
    address = field.path_segments
    if previous is None:
        return address
    for scope in (address, _enclosing_group(address)):
        changed = [
            scalar
            for scalar in scalar_addresses(value_at(document, scope, ABSENT), scope)
            if value_at(previous.value, scalar, ABSENT) != value_at(document, scalar, ABSENT)
        ]
        if not changed:
            continue
        if scope == address:
            # Point at the whole field if it is new, or if a value inside it may be a secret.
            is_new = value_at(previous.value, address, ABSENT) is ABSENT
            if is_new or _KEYS_WITHOUT_SECRETS.isdisjoint(address):
                return address
        return changed[0]
    return address


def _enclosing_group(address: Address) -> Address:
    """Return `address` up to its first key that is in `_GROUP_KEYS`; all of it if there is none."""
    for length, step in enumerate(address, start=1):
        if step in _GROUP_KEYS:
            return address[:length]
    return address


def _is_as_written(subject: RenderedObject) -> bool:
    """Return whether the object comes from a plain manifest that no tool renders."""
    build = subject.build_chain[0]
    return isinstance(build, PlainFiles) and build.is_as_written


def wish_of(
    fix: Fix, finding: Finding, cluster: ClusterBuilds, findings: Sequence[Finding]
) -> WantedChanges:
    """Return the patches that a fix of `finding` applies to the repository's rendered objects.

    The objects for which `findings` suggest the same patch become the wish's `companions`. An edit
    may change those too, as when two workloads read one key of a chart's values.
    """
    patches: dict[Name, tuple[RenderedObject, Sequence[Operation]]] = {}
    for step in fix.steps:
        if subject := object_patched_by(step, finding, cluster):
            _, earlier = patches.get(subject.item.name, (subject, ()))
            patches[subject.item.name] = subject, (*earlier, *_patch_of(step))

    patches_of_fix = [_patch_of(step) for step in fix.steps]
    all_fixes = (other for reported in findings for other in reported.fixes)
    all_steps = (step for other in all_fixes for step in other.steps)
    targets = (step.target for step in all_steps if _patch_of(step) in patches_of_fix)
    # A target's kind may end in its API group, after a dot.
    companions = frozenset(
        (target.kind.partition(".")[0], target.name) for target in targets if target
    )
    return WantedChanges(list(patches.values()), companions=companions)


def wish_of_first_fix(
    finding: Finding, cluster: ClusterBuilds, findings: Sequence[Finding]
) -> WantedChanges | None:
    """Return the patches of a finding's first fix; None if that fix needs more than patches."""
    fix = finding.fixes[0]
    field = finding.field
    # A manual fix has no patch, but the finding may say which keys to set or remove.
    if (
        finding.corrected_values
        and field
        and (subject := _object_meant_by(finding, Name(*field.object), cluster))
    ):
        parent = pointer_to(field.path_segments[:-1])
        operations: list[Operation] = []
        for key, value in finding.corrected_values:
            if value is None:
                operations.append({"op": "remove", "path": f"{parent}/{key}"})
            else:
                operations.append({"op": "add", "path": f"{parent}/{key}", "value": value})
        companions = frozenset(
            (other.object.kind, other.object.name)
            for other in findings
            if other.corrected_values == finding.corrected_values
        )
        return WantedChanges([(subject, operations)], companions=companions)
    is_only_patches = fix.steps and all(
        object_patched_by(step, finding, cluster) for step in fix.steps
    )
    return wish_of(fix, finding, cluster, findings) if is_only_patches else None


def object_patched_by(
    step: Step, finding: Finding, cluster: ClusterBuilds
) -> RenderedObject | None:
    """Return the object of the repository that a step patches; None if it does something else."""
    target = step.target
    if not (target and _patch_of(step)):
        return None
    name = Name(target.kind.partition(".")[0], target.namespace, target.name)
    return _object_meant_by(finding, name, cluster)


def _object_meant_by(finding: Finding, name: Name, cluster: ClusterBuilds) -> RenderedObject | None:
    """Return the rendered object that a finding means by a name; None if there is none."""
    is_own_object = name == finding.object.as_tuple
    return find_rendered_object(cluster, name, finding.later_namesakes if is_own_object else 0)


def _patch_of(step: Step) -> Sequence[Operation]:
    """Return the JSON patch that a step applies to its target; empty if a patch would not do."""
    # A step that scales may have only a command. An autoscaler would overwrite the replicas.
    replicas: Any = step.edit.new_replica_count if step.edit and not step.scaled_by else None
    if not step.patch and replicas is not None:
        return ({"op": "replace", "path": "/spec/replicas", "value": replicas},)
    # If an operator writes the target, the change belongs in its custom resource.
    return () if step.owner else step.patch
