"""Reads the output of `kubectl describe` for one object into a Draft.

A draft has the fields that the text shows, and the paths of those that it leaves unknown. The
difference matters: "Tolerations: <none>" proves that a pod has none, but a paste that ends before
that line proves nothing. So this module also finds the cuts, where lines may have been left out.

A section is a line "Label: value" with the lines below it. A layout lists the sections that kubectl
prints for a kind, as `section_fields` in their order. A row has `is_always_printed` set if kubectl
never omits it. Its `path` names its field, after a "+" if the row's reader returns whole fields of
the object.
"""

from collections.abc import Sequence
from itertools import pairwise, takewhile
from typing import Any, Final, NamedTuple, cast

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, field
from kschedx.input.pasted.layouts import (
    CLAIM,
    CLUSTER_SCOPED_KINDS,
    GENERIC_LAYOUTS,
    GROUP_LABELS,
    LABELS_OF_OTHER_KINDS,
    LAYOUTS,
    PDB_LAYOUT,
    POD_LAYOUT,
    TEMPLATE_LAYOUT,
    Layout,
)
from kschedx.input.pasted.lines import OMISSION_MARK
from kschedx.input.pasted.sections import (
    JsonFields,
    Section,
    SectionField,
    set_field,
    split_sections,
)
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot import unknown_fields as unknown

CONTINUATION_INDENT: Final = " " * 99
"""Indentation that the scanner gives to an unindented line without a label.

Such a line, often the rest of a broken one, thereby belongs to the section above it.
"""
UNMARKED_CUT: Final = " " * 201 + "|"
"""A line that the scanner inserts where lines may be missing, although no "..." says so."""
PARENT_LABELS: Final = (
    "Containers",
    "Init Containers",
    "Pod Template",
    "Allocatable",
    "Source",
    "Metadata",
)
"""Labels that always have lines below them."""
_MULTILINE_LABELS: Final = frozenset(("Labels", "Annotations", "Taints", "Message", "IPs"))
"""Labels whose value starts on the label's own line, and may go on below it."""
_LIST_LABELS: Final = ("Node-Selectors", "Tolerations", "Volumes", "Conditions", "Node Affinity")
"""Labels of further sections that are lists, which may have more items after a cut."""
_LISTS_UNAFFECTED_BY_CUTS: Final = ("Annotations", "Non-terminated Pods")
"""Lists that a cut does not make unknown: they are never whole, or state their own length."""
_CUT_MARK: Final = " " * 200 + "..."
"""The line that replaces a user's mark such as "..." or "<snip>".

Like `UNMARKED_CUT`, it is indented so far that it always belongs to the section above it.
"""
_POD_PHASES: Final = ("Pending", "Running", "Succeeded")


class Key(NamedTuple):
    """The identity of an object."""

    kind: str
    namespace: str
    name: str

    @property
    def uid(self) -> str:
        """A made-up UID, which marks an object of a cluster whose real UID is unknown."""
        return f"{unknown.UNKNOWN_UID_PREFIX}{'/'.join(self)}"


class Draft(Record):
    """An object as far as a pasted text shows it. Later steps fill in more of its `value`."""

    kind: str
    """The kind, such as "Pod". It is empty for a custom resource, whose kind is in `value`."""
    value: JsonFields
    """The fields, as in JSON. A number in place of a timestamp is an age in seconds."""
    unknown_fields: set[str] = field(default_factory=set)
    """The paths of the fields that the text does not show for certain, such as "spec.affinity"."""
    unreadable_sections: dict[str, list[str]] = field(default_factory=dict)
    """The labels of the sections that could not be read, by problem, such as `CUT_OFF`."""

    @property
    def metadata(self) -> JsonFields:
        return cast("JsonFields", self.value["metadata"])

    @property
    def spec(self) -> JsonFields:
        return cast("JsonFields", self.value.setdefault("spec", {}))

    @property
    def key(self) -> Key:
        kind = self.kind or self.value.get("kind", OtherObject.kind_name)
        return Key(kind, self.metadata.get("namespace", ""), self.metadata["name"])

    @property
    def owners(self) -> list[Key]:
        references = self.metadata.get("ownerReferences", ())
        return [
            Key(owner.get("kind", ""), self.key.namespace, owner["name"])
            for owner in references
            if "name" in owner
        ]

    @property
    def phase(self) -> str:
        return self.get(unknown.PHASE) or ""

    @property
    def claim_names(self) -> list[str]:
        """The names of the claims that a pod mounts."""
        sources = (
            volume.get("persistentVolumeClaim") for volume in self.get(unknown.VOLUMES) or ()
        )
        return [source["claimName"] for source in sources if source]

    def get(self, path: str) -> Any:
        """Return a field such as "spec.nodeName"; None if it is not set."""
        return value_at(self.value, path)

    def fill_gaps_from(self, other: Draft, *, is_certain: bool) -> None:
        """Copy the fields that this draft lacks from another draft of the same object.

        If it is not certain that both are the same object, the copied fields stay unknown.
        """
        # The empty path is that of a section without a field of its own.
        paths = [*sorted(self.unknown_fields - {""}), "metadata.creationTimestamp"]
        if (
            unknown.PHASE in self.unknown_fields
        ):  # kubectl shows "Terminating" in place of the phase
            paths.append("metadata.deletionTimestamp")
        for path in paths:
            other_knows_better = is_certain and path in self.unknown_fields - other.unknown_fields
            if other_knows_better or self.get(path) is None:
                set_field(self.value, path, other.get(path))
        if is_certain:
            self.unknown_fields.intersection_update(other.unknown_fields)


FROM_RECENT_KUBECTL: Final = "recent"
"""A key in `Draft.value`, set if the sections prove that kubectl is 1.25 or later."""
NO_EVENTS: Final = "no events"
"""A key in `Draft.value`, true if the description ends with "Events: <none>"."""

# The keys of `Draft.unreadable_sections`. In a warning to the user, each follows the name of the
# object.
CUT_OFF: Final = "is cut"
LOST_INDENTATION: Final = "has lost its indentation and is ambiguous"
GARBLED: Final = "has an unknown form"


def read_described(lines: Sequence[str], *, hint: str, has_end: bool) -> Draft | None:
    """Read the lines of one object, without its events. Return None if its kind is not known.

    `hint` is the kind that the command or the events suggest. `has_end` means that the line
    "Events:" follows, so that nothing is missing at the end.
    """
    sections, cut_after = _find_sections_and_cuts(lines)
    layout = _choose_layout(sections, hint)
    if layout is None:
        return None
    draft = Draft(layout.kind, {"metadata": {"name": sections[0].value}})
    # The last section, or one with a cut, may lack the lines below it for another reason.
    if any(
        _has_lost_indentation(section)
        for section in sections[:-1]
        if section.label not in cut_after
    ):
        # Only the values that fit one line and come before anything nested are unambiguous.
        head = takewhile(lambda section: section.label not in PARENT_LABELS, sections)
        sections = [
            section for section in head if section.value and section.label not in _MULTILINE_LABELS
        ]
        draft.unreadable_sections[LOST_INDENTATION] = []
    if any(section.label in GROUP_LABELS for section in sections):
        draft.unknown_fields.add(unknown.GROUP)
    if layout is POD_LAYOUT and not has_end:
        draft.unknown_fields.add(unknown.EVENTS)
    unmarked_cuts = _find_unmarked_cuts(layout, sections, has_end=has_end)
    _fill_draft(draft, layout, sections, unmarked_cuts | cut_after, prefix="")
    return draft


def _choose_layout(sections: Sequence[Section], hint: str) -> Layout | None:
    """Return the layout of the kind that the sections describe; None if kschedx reads no such kind.

    kubectl prints no kind for most objects, so the labels must tell. If they are too few, the kind
    `hint` decides.
    """
    values = {section.label: section.value for section in reversed(sections)}  # the first wins
    layout = next(
        (layout for layout in LAYOUTS if not values.keys().isdisjoint(layout.distinctive_labels)),
        None,
    )
    if values.keys() & LABELS_OF_OTHER_KINDS and "Containers" not in values:
        return None
    if layout is not None and layout.kind not in ("Namespace", "CSINode"):
        return GENERIC_LAYOUTS.get(values.get("Kind", ""), layout)

    # From here on, a `layout` was chosen only by "Status" or "Spec", which many kinds have.
    # If "Labels" comes right after the name, there is no namespace: the kind is cluster-scoped.
    labels_follow_name = len(sections) > 1 and sections[1].label == "Labels"
    if sections[0].value != unknown.UNNAMED and labels_follow_name:
        hint = hint if hint in CLUSTER_SCOPED_KINDS else ""
    if "StorageClass" in values:  # a claim or a PersistentVolume
        hint = CLAIM if "Namespace" in values else hint
    elif layout is not None and "Selector" in values and not values.get("Status"):
        return PDB_LAYOUT  # the status of a PodDisruptionBudget is on the lines below "Status:"
    elif values.get("Status") in _POD_PHASES and hint != CLAIM:
        return POD_LAYOUT
    elif layout is not None and not (hint and "Namespace" in values):
        # Neither a Namespace nor a CSINode is in a namespace. Without a hint, a pod is likeliest.
        return POD_LAYOUT if "Namespace" in values else layout
    if not hint:
        return None
    return next((layout for layout in LAYOUTS if layout.kind == hint), None)


def _has_lost_indentation(section: Section) -> bool:
    """Return whether a section such as "Containers" lacks the indented lines that it always has."""
    is_indented = section.indented_lines and not section.indented_lines[0].startswith(
        CONTINUATION_INDENT
    )
    return section.label in PARENT_LABELS and not (section.value or is_indented)


def _find_sections_and_cuts(lines: Sequence[str]) -> tuple[list[Section], dict[str, bool]]:
    """Split lines into sections, and find the sections in or after which lines may be left out.

    The dictionary maps the label of each such section to whether a mark such as "..." shows the
    cut. False means that the cut is only suspected.
    """
    # The test of the last character spares most lines the regular expression.
    lines = [
        _CUT_MARK if line[-1] in ".…])>-" and OMISSION_MARK.match(line) else line for line in lines
    ]
    sections = split_sections(lines)
    cut = (
        section
        for section in sections
        if _CUT_MARK in section.indented_lines or UNMARKED_CUT in section.indented_lines
    )
    return sections, {section.label: _CUT_MARK in section.indented_lines for section in cut}


def _find_unmarked_cuts(
    layout: Layout, sections: Sequence[Section], *, has_end: bool
) -> dict[str, bool]:
    """Return the labels after which the text does not go on as kubectl's output would.

    That is so if the next section is out of order, or if one that kubectl always prints is
    skipped. Each label maps to False, which means that no mark such as "..." shows the cut.
    """
    position_of = {row.label: position for position, row in enumerate(layout.section_fields)}
    labels = [section.label for section in sections]
    cut_after = {} if has_end else {labels[-1]: False}
    expected = 0
    for label, next_label in pairwise((*labels, None)):  # None stands for the end of the text
        position = len(layout.section_fields) if next_label is None else position_of.get(next_label)
        if position is not None:
            skipped = (
                row for row in layout.section_fields[expected:position] if row.label != next_label
            )
            if position < expected or any(row.is_always_printed for row in skipped):
                cut_after[label or ""] = False
            expected = position + 1
    return cut_after


def _fill_draft(
    draft: Draft, layout: Layout, sections: list[Section], cut_after: dict[str, bool], prefix: str
) -> None:
    """Read the sections into the draft's fields, and record which fields stay unknown.

    `cut_after` has the labels that a cut follows, each with whether a mark shows the cut. `prefix`
    is empty, or the path of a pod template such as "spec.template.".
    """
    by_label = {section.label: section for section in reversed(sections)}  # the first wins
    draft.unknown_fields.update(prefix + path for path in layout.hidden)
    # Older versions of kubectl do not print this section of a template, or of a pod.
    label_of_recent_kubectl = "Node-Selectors" if prefix else "Service Account"
    if label_of_recent_kubectl in by_label:
        draft.value[FROM_RECENT_KUBECTL] = True
    lost_rows = _rows_lost_in_cuts(layout, sections, cut_after)
    for row in layout.section_fields:
        section = by_label.get(row.label)
        path = prefix + row.path.lstrip("+")
        if section is None:
            if row.is_always_printed or row in lost_rows:
                draft.unknown_fields.add(path)
            if row.is_always_printed and lost_rows.get(row):  # only a marked cut gets a warning
                draft.unreadable_sections.setdefault(CUT_OFF, []).append(row.label)
        elif row.label == "Pod Template":
            template_sections, template_cuts = _find_sections_and_cuts(section.indented_lines)
            if row.label in cut_after:
                draft.unknown_fields.add(path)
                if template_sections:
                    template_cuts.setdefault(template_sections[-1].label, False)
            _fill_draft(draft, TEMPLATE_LAYOUT, template_sections, template_cuts, f"{path}.")
        else:
            _read_row(draft, row, section, prefix, is_marked=cut_after.get(row.label))


def _rows_lost_in_cuts(
    layout: Layout, sections: list[Section], cut_after: dict[str, bool]
) -> dict[SectionField, bool]:
    """Return the layout's rows that kubectl would print between a cut and the next section.

    Each row maps to whether a mark such as "..." shows that cut.
    """
    if not cut_after:
        return {}
    lost: dict[SectionField, bool] = {}
    position_of = {row.label: position for position, row in enumerate(layout.section_fields)}
    labels = [section.label for section in sections]
    expected = 0
    cuts_are_marked: list[bool] = []  # one entry per cut since the last section of the layout
    for label in (*labels, None):  # None stands for the end of the text
        position = len(layout.section_fields) if label is None else position_of.get(label)
        if position is not None:
            if cuts_are_marked:
                lost |= dict.fromkeys(
                    layout.section_fields[expected:position], any(cuts_are_marked)
                )
            expected = position + 1
            cuts_are_marked = []
        if label is not None and label in cut_after:
            cuts_are_marked.append(cut_after[label])
    return lost


def _read_row(
    draft: Draft, row: SectionField, section: Section, prefix: str, *, is_marked: bool | None
) -> None:
    """Set the draft's field for one section. A list with a cut gets the items before the cut.

    Such a list stays unknown, as does a field that cannot be read. `is_marked` is None if the
    section has no cut, and otherwise whether a mark such as "..." shows the cut.
    """
    problem = ""
    stays_unknown = False
    if is_marked is not None:
        below = list(
            takewhile(lambda text: text not in (_CUT_MARK, UNMARKED_CUT), section.indented_lines)
        )
        is_list = row.label in (*_MULTILINE_LABELS, *PARENT_LABELS, *_LIST_LABELS) or bool(below)
        stays_unknown = (
            is_list and section.value != "<none>" and row.label not in _LISTS_UNAFFECTED_BY_CUTS
        )
        problem = CUT_OFF if stays_unknown and is_marked else ""
        section = section._replace(indented_lines=below)
    try:
        row.fill(draft.value, section, prefix)
    except ValueError, LookupError:
        stays_unknown = True
        if is_marked is None:
            problem = GARBLED
        elif is_marked:
            problem = CUT_OFF
    if stays_unknown:
        draft.unknown_fields.add(prefix + row.path.lstrip("+"))
    if problem:
        draft.unreadable_sections.setdefault(problem, []).append(row.label)
