"""Turns the lines that describe one object into its fields, and tells which ones they lack."""

from collections.abc import Sequence
from itertools import pairwise, takewhile
from typing import Any, Final, NamedTuple, cast

from kschedx.base.record import Record, field
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.pasted.layouts import (
    BUDGET,
    CLAIM,
    GENERIC,
    GROUP_LABELS,
    LAYOUTS,
    OF_OTHER_KINDS,
    OUTSIDE_NAMESPACES,
    POD,
    TEMPLATE,
    Layout,
)
from kschedx.model.snapshot.pasted.lines import CUT
from kschedx.model.snapshot.pasted.sections import Raw, Section, SectionField, outline, set_field

LOOSE: Final = " " * 99
"""The indentation of a line that had none and has no label, such as the rest of a broken line."""
SEAM: Final = " " * 201 + "|"
"""The line that stands where lines may be missing, although no mark says so."""
PARENTS: Final = (
    "Containers",
    "Init Containers",
    "Pod Template",
    "Allocatable",
    "Source",
    "Metadata",
)
"""Labels that always have lines below them."""
_SEVERAL_LINES: Final = frozenset(("Labels", "Annotations", "Taints", "Message", "IPs"))
_LISTS: Final = ("Node-Selectors", "Tolerations", "Volumes", "Conditions", "Node Affinity")
_NEVER_OPEN: Final = ("Annotations", "Non-terminated Pods")
"""The lists that are never whole, or that state their own length."""
_MARK: Final = " " * 200 + "..."
_POD_PHASES: Final = ("Pending", "Running", "Succeeded")


class Key(NamedTuple):
    """The identity of an object."""

    kind: str
    namespace: str
    name: str

    @property
    def uid(self) -> str:
        return f"{unknown.UID}{'/'.join(self)}"


class Draft(Record):
    """An object as far as a text shows it. Whoever collects the drafts completes their values."""

    kind: str
    value: Raw
    """The fields, as in JSON. A number in place of a timestamp is an age in seconds."""
    unknown: set[str] = field(default_factory=set)
    damage: dict[str, list[str]] = field(default_factory=dict)
    """The labels of the sections that were not read, by what happened to them."""

    @property
    def metadata(self) -> Raw:
        return cast("Raw", self.value["metadata"])

    @property
    def spec(self) -> Raw:
        return cast("Raw", self.value.setdefault("spec", {}))

    @property
    def key(self) -> Key:
        kind = self.kind or self.value.get("kind", OtherObject.kind_name)
        return Key(kind, self.metadata.get("namespace", ""), self.metadata["name"])

    @property
    def owners(self) -> list[Key]:
        listed = self.metadata.get("ownerReferences", ())
        return [
            Key(owner.get("kind", ""), self.key.namespace, owner["name"])
            for owner in listed
            if "name" in owner
        ]

    @property
    def phase(self) -> str:
        return self.get(unknown.PHASE) or ""

    @property
    def claims(self) -> list[str]:
        """The names of the claims that a pod mounts."""
        sources = (
            volume.get("persistentVolumeClaim") for volume in self.get(unknown.VOLUMES) or ()
        )
        return [source["claimName"] for source in sources if source]

    def get(self, path: str) -> Any:
        """Return a field such as "spec.nodeName"; None if it is not set."""
        return value_at(self.value, path)

    def complete_with(self, other: "Draft", *, is_certain: bool) -> None:
        """Take the fields that this draft lacks. They stay unknown if `other` is only a guess."""
        times = ["creationTimestamp"]
        if unknown.PHASE in self.unknown:
            times.append("deletionTimestamp")
        for path in (*sorted(self.unknown - {""}), *(f"metadata.{time}" for time in times)):
            is_better = is_certain and path in self.unknown - other.unknown
            if is_better or self.get(path) is None:
                set_field(self.value, path, other.get(path))
        if is_certain:
            self.unknown.intersection_update(other.unknown)


RECENT: Final = "recent"
"""The key in a draft's value which says that its labels prove kubectl 1.25 or later."""
NO_EVENTS: Final = "no events"
"""The key in a draft's value which says that kubectl has found no event of the object."""
CUT_OFF: Final = "is cut"
FLAT: Final = "has lost its indentation and is ambiguous"
GARBLED: Final = "has an unknown form"


def read_described(lines: Sequence[str], *, hint: str, has_end: bool) -> Draft | None:
    """Read the lines of one object, without its events. Return None if its kind is not known.

    `hint` is the kind that the command or the events suggest. `has_end` means that events follow.
    """
    found, cut_after = _outline(lines)
    layout = _layout(found, hint)
    if layout is None:
        return None
    draft = Draft(layout.kind, {"metadata": {"name": found[0].value}})
    if any(_is_flat(section) for section in found[:-1] if section.label not in cut_after):
        # Only the values that fit one line and come before anything nested are unambiguous.
        head = takewhile(lambda section: section.label not in PARENTS, found)
        found = [
            section for section in head if section.value and section.label not in _SEVERAL_LINES
        ]
        draft.damage[FLAT] = []
    if any(section.label in GROUP_LABELS for section in found):
        draft.unknown.add(unknown.GROUP)
    if layout is POD and not has_end:
        draft.unknown.add(unknown.EVENTS)
    _fill(draft, layout, found, _seams(layout, found, has_end=has_end) | cut_after, "")
    return draft


def _layout(found: Sequence[Section], hint: str) -> Layout | None:
    values = {section.label: section.value for section in reversed(found)}
    layout = next(
        (layout for layout in LAYOUTS if not values.keys().isdisjoint(layout.signs)), None
    )
    if values.keys() & OF_OTHER_KINDS and "Containers" not in values:
        return None
    if layout is not None and layout.kind not in ("Namespace", "CSINode"):
        return GENERIC.get(values.get("Kind", ""), layout)
    # The labels so far are those of many kinds.
    if found[0].value != unknown.UNNAMED and [section.label for section in found[1:2]] == [
        "Labels"
    ]:
        hint = hint if hint in OUTSIDE_NAMESPACES else ""
    if "StorageClass" in values:
        hint = CLAIM if "Namespace" in values else hint
    elif layout is not None and "Selector" in values and not values.get("Status"):
        return BUDGET
    elif values.get("Status") in _POD_PHASES and hint != CLAIM:
        return POD
    elif layout is not None and not (hint and "Namespace" in values):
        return POD if "Namespace" in values else layout
    return next((layout for layout in LAYOUTS if layout.kind == hint != ""), None)


def _is_flat(section: Section) -> bool:
    is_indented = section.below and not section.below[0].startswith(LOOSE)
    return section.label in PARENTS and not (section.value or is_indented)


def _outline(lines: Sequence[str]) -> tuple[list[Section], dict[str, bool]]:
    """Return the sections, and the labels of those in or after which lines may be left out.

    Each of these labels has whether a mark such as "..." says so.
    """
    marked = {at for at, line in enumerate(lines) if line[-1] in ".…])>-" and CUT.match(line)}
    found = outline([_MARK if at in marked else line for at, line in enumerate(lines)])
    cut = (section for section in found if _MARK in section.below or SEAM in section.below)
    return found, {section.label: _MARK in section.below for section in cut}


def _seams(layout: Layout, found: Sequence[Section], *, has_end: bool) -> dict[str, bool]:
    """Return the labels after which the text does not go on as kubectl's does."""
    places = {row.label: at for at, row in enumerate(layout.rows)}
    labels = [section.label for section in found]
    seams = {} if has_end else {labels[-1]: False}
    start = 0
    for before, label in pairwise((*labels, None)):
        end = len(layout.rows) if label is None else places.get(label)
        if end is not None:
            skipped = (row for row in layout.rows[start:end] if row.label != label)
            if end < start or any(row.always for row in skipped):
                seams[before or ""] = False
            start = end + 1
    return seams


def _fill(
    draft: Draft, layout: Layout, found: list[Section], cut_after: dict[str, bool], at: str
) -> None:
    """Read the sections into the fields below the path `at`."""
    by_label = {part.label: part for part in reversed(found)}
    draft.unknown.update(at + path for path in layout.hidden)
    if ("Node-Selectors" if at else "Service Account") in by_label:  # of a template, or a pod
        draft.value[RECENT] = True
    lost = _lost_rows(layout, found, cut_after)
    for row in layout.rows:
        section = by_label.get(row.label)
        path = at + row.path.lstrip("+")
        if section is None:
            if row.always or row in lost:
                draft.unknown.add(path)
            if row.always and lost.get(row):
                draft.damage.setdefault(CUT_OFF, []).append(row.label)
        elif row.label == "Pod Template":
            parts, cuts = _outline(section.below)
            if row.label in cut_after:
                draft.unknown.add(path)
                cuts = {last.label: False for last in parts[-1:]} | cuts
            _fill(draft, TEMPLATE, parts, cuts, f"{path}.")
        else:
            _read_row(draft, row, section, at, is_marked=cut_after.get(row.label))


def _lost_rows(
    layout: Layout, found: list[Section], cut_after: dict[str, bool]
) -> dict[SectionField, bool]:
    """Return the rows that kubectl prints between a cut and the next section that is there."""
    lost: dict[SectionField, bool] = {}
    places = {row.label: at for at, row in enumerate(layout.rows)}
    start = 0
    marks = list[bool]()
    for label in (*(section.label for section in found), None) if cut_after else ():
        end = len(layout.rows) if label is None else places.get(label)
        if end is not None:
            lost |= dict.fromkeys(layout.rows[start:end] if marks else (), any(marks))
            start = end + 1
            marks = []
        marks += [cut_after[label]] if label in cut_after else []
    return lost


def _read_row(
    draft: Draft, row: SectionField, section: Section, at: str, *, is_marked: bool | None
) -> None:
    """Set the row's field. One that may be cut stays unknown, and has what stands before the cut.

    `is_marked` is None if the section is whole.
    """
    problem = ""
    is_open = False
    if is_marked is not None:
        below = list(takewhile(lambda text: text not in (_MARK, SEAM), section.below))
        is_list = row.label in (*_SEVERAL_LINES, *PARENTS, *_LISTS) or bool(below)
        is_open = is_list and section.value != "<none>" and row.label not in _NEVER_OPEN
        problem = CUT_OFF if is_open and is_marked else ""
        section = section._replace(below=below)
    try:
        row.fill(draft.value, section, at)
    except (ValueError, LookupError):
        problem, is_open = GARBLED if is_marked is None else (CUT_OFF if is_marked else ""), True
    if is_open:
        draft.unknown.add(at + row.path.lstrip("+"))
    if problem:
        draft.damage.setdefault(problem, []).append(row.label)
