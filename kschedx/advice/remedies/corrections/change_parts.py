"""The parts of a change that can be taken back one by one: fields, writes and deletions."""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any, Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.base.work import Allowance, SearchKind, Units, charge_ahead
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.treatments import Treatment, treatment_at
from kschedx.model.api.field_paths import Path, field_at, is_item, leaves_in, with_field
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.cluster.existing_names import NamingField
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.revisions import may_show
from kschedx.model.snapshot.files.convert import Written
from kschedx.model.snapshot.files.yaml_values import documents
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.fields import with_other_quotes
from kschedx.replay.apiserver.named import kind_in
from kschedx.replay.apiserver.write import Write, schema_in

_MAX_VALUE: Final = 60
_HEAD: Final = ("apiVersion", "kind")
_OF_POD: Final = ("spec", "template", "spec")


class ChangePart(Record):
    """A field that a request changes. Without a path, it is the whole request."""

    write: Write
    line: int = 0
    path: Path = ()
    old: Any = None
    is_old_known: bool = True
    """False for the fields of an object that the input does not show in full."""
    renamed: FieldChange | None = None
    """The key that the same mapping loses, and in whose place this one is."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"ChangePart({self.name}, {self.line}, {self.path})"

    @property
    def name(self) -> ObjectName:
        return self.write.name

    @property
    def key(self) -> tuple[ObjectName, int, Path]:
        return self.name, self.line, self.path

    @property
    def new(self) -> Any:
        manifest = self.write.named and self.write.named.manifest
        is_pruned = self.write.is_malformed or bool(_against_schema(self.write))
        return field_at(manifest if manifest and is_pruned else self.write.after, self.path)

    @property
    def requoted(self) -> Any:
        """The new value with other quotes. A text keeps its spelling, such as yes or 1.10."""
        other = with_other_quotes(self.new)
        file = self.write.named and self.write.named.file
        if not (file and isinstance(other, str)):
            return other
        found = documents(file.text, file.name, as_written=True)
        value = field_at(next((e.value for e in found if e.line == file.line), None), self.path)
        spelling = value.text if isinstance(value, Written) else value
        return spelling if isinstance(spelling, str) else other

    @property
    def is_deletion(self) -> bool:
        return not self.path and self.write.is_deletion

    @property
    def is_addition(self) -> bool:
        return self.old is None and self.renamed is None

    @property
    def is_typo(self) -> bool:
        """Whether the new value differs from the old one as by a slip of the hand."""
        old = self.old
        new = self.new
        return (
            isinstance(old, str) and isinstance(new, str) and bool(likely_intended_name(new, [old]))
        )

    @property
    def field(self) -> str:
        """The path for people. That of a pod template begins in the pod's spec."""
        return _field_name(self.path)

    @property
    def treatment(self) -> Treatment:
        of_kind = Treatment.SIMULATED if self.write.new else Treatment.ASSUMED
        return treatment_at(schema_in(self.write.after or {}), self.path, of_kind)

    def shown(self, value: Any) -> str:
        """Return a value of this field as short text; empty if it is long or may be secret."""
        text = value if isinstance(value, str) else json.dumps(value, default=str)
        return text if self.may_show(value) and 0 < len(text) <= _MAX_VALUE else ""

    def may_show(self, value: Any) -> bool:
        named = self.write.named
        if self.write.is_malformed and isinstance(self.new, bool) and not (named and named.file):
            return False  # it is not known whether the user wrote true, yes or on
        document = self.write.after or dict((named and named.manifest) or {})
        return all(is_public(document, *leaf) for leaf in leaves_in(value, self.path))

    def taken_back(self) -> tuple[FieldCorrection, ...]:
        back = FieldCorrection(self.name, self.line, self.path, self.old)
        if self.renamed is None:
            return (back,)
        return replace(back, path=self.renamed.path, value=self.renamed.old), back

    def children(self) -> list[Self]:
        """Return the fields of an added mapping. One of them alone may be to blame."""
        keys = self.new if isinstance(self.new, dict) and self.path and self.is_addition else ()
        return [replace(self, path=(*self.path, key)) for key in keys]

    def wrong_names(self, cluster: Snapshot) -> Iterator[NamingField]:
        """Yield its new values that name nothing in a cluster."""
        old = set(leaves_in(self.old, self.path))
        for leaf in leaves_in(self.new, self.path):
            found = NamingField(self.write.after, leaf[0], self.name.namespace, cluster)
            if leaf not in old and found.names_nothing:
                yield found

    def refused_fields(self) -> Iterator[tuple[Self, str]]:
        """Yield its fields that the server refuses, each with a similar allowed word."""
        refusals = [(path_of(each.path), each.why) for each in self.write.mistakes]
        own = [(path, why) for path, why in refusals if path and _is_within(path, self.path)]
        charge_ahead(Units.FIELD_PASSED * len(refusals) * (len(own) + 1))
        for path, why in own:
            value = (field := self.at(path)).new
            words = set(re.findall(r"[A-Z][a-z]\w+|\b[A-Z]{3,}", why)) - {str(value)}
            yield field, likely_intended_name(value, words) if isinstance(value, str) else ""

    def at(self, path: Path) -> Self:
        """Return the part for a field within this one."""
        old = field_at(self.old, path[len(self.path) :])
        return self if path == self.path else replace(self, path=path, old=old, renamed=None)


def path_of(steps: Sequence[str | int]) -> Path:
    """Return the steps of a refusal as a path."""
    return tuple(f"[{step}]" if isinstance(step, int) else step for step in steps)


def _field_name(path: Path) -> str:
    start = next((n for n in range(len(path)) if path[n:][:3] == _OF_POD), None)
    return format_path(path if start is None else path[start + len(_OF_POD) :])


def is_public(document: Value, path: Path, value: Any) -> bool:
    """Return whether a single value cannot be a secret. In a kind that is not read, any may be."""
    if (
        not isinstance(kind := kind_in(*(str(document.get(key)) for key in _HEAD)), Kind)
        or kind.only
    ):
        return False
    treatment = treatment_at(schema_in(document), path, Treatment.ASSUMED)
    is_plain = path[-3:-2] == ("ports",) or path[-2:] == ("emptyDir", "medium")
    return treatment is Treatment.SIMULATED or is_plain or may_show(_field_name(path), value)


def parts_of(write: Write, line: int = 0) -> list[ChangePart]:
    """Return the parts of one request. It is one part if its fields exceed the work limit."""
    whole = ChangePart(write, line)
    with Allowance(SearchKind.BLAME):
        return _split(whole)
    return [whole]


def _split(whole: ChangePart) -> list[ChangePart]:
    """Return the fields of a request. A new object and a deletion stay whole."""
    write = whole.write
    unread = [replace(whole, path=path_of(each.path)) for each in _against_schema(write)]
    charge_ahead(Units.FIELD_PASSED * len(unread) ** 2)
    if write.is_unchanged:
        return unread
    if write.is_deletion or write.before is None or write.after is None:
        return [whole, *unread]
    charge_ahead(Units.FIELD_PASSED * sum(len(e.path) for e in write.changes) * len(write.changes))
    paths = dict.fromkeys(_unit_of(change, write) for change in write.changes)
    parts = [replace(whole, path=path, old=_old_value(path, write)) for path in paths]
    unseen = [] if write.is_compared else [replace(whole, is_old_known=False)]
    return [*_with_renamed_keys(parts), *unseen, *(e for e in unread if e.path not in paths)]


def _against_schema(write: Write) -> list[InvalidField]:
    """Return the refused fields that the server cannot read, and that so are in no comparison."""
    return [
        each
        for each in write.mistakes
        if each.meant or each.is_superfluous or each.fault is ValidationFault.UNKNOWN_FIELD
    ]


def script_parts(run: SimulatedScript) -> list[ChangePart]:
    """Return the parts of all requests that a script sends, also of those that are refused."""
    return [
        part
        for end in run.ends
        for write in end.request.sent
        for part in parts_of(write, end.command.line)
    ]


def _below(path: Path, write: Write) -> list[FieldChange]:
    return [each for each in write.changes if _is_within(each.path, path)]


def _is_within(path: Path, outer: Path) -> bool:
    return path[: len(outer)] == outer


def _unit_of(change: FieldChange, write: Write) -> Path:
    """Return the outermost field that comes or goes as a whole with a change."""
    schema = schema_in(write.after or {})
    for length, step in enumerate(change.path, 1):
        path = change.path[:length]
        is_by_index = is_item(step) and not schema.keys
        keys = schema.keys
        schema = schema.item if is_item(step) else schema.of(step)
        below = _below(path, write)
        was, now = (field_at(each, path[:-1]) or () for each in (write.before, write.after))
        if is_by_index and len(was) != len(now):
            return path[:-1]  # the other items have moved
        if is_item(step) and any(each.path[length:] == keys[:1] for each in below):
            return path
        is_added = field_at(write.before, path) is None and all(e.old is None for e in below)
        if is_added or field_at(write.after, path) is None:
            return path
    return change.path


def _old_value(path: Path, write: Write) -> Any:
    """Return what a field was. A snapshot lacks some, which the last manifest then shows."""
    old = field_at(write.before, path)
    if old is None:
        for change in _below(path, write):
            old = with_field(old, change.path[len(path) :], change.old)
    return old


def _with_renamed_keys(parts: Sequence[ChangePart]) -> list[ChangePart]:
    """Join a key or an item that is added with the only one that goes from the same place."""
    found = {part.path: part for part in parts}
    for parent in {path[:-1] for path in found}:
        beside = [each for each in parts if each.path[:-1] == parent]
        gone, added = ([e for e in beside if getattr(e, name) is None] for name in ("new", "old"))
        if len(gone) == len(added) == 1 and gone[0] is not added[0]:
            del found[gone[0].path]
            renamed = FieldChange(gone[0].path, gone[0].old, None)
            found[added[0].path] = replace(added[0], renamed=renamed)
    return list(found.values())
