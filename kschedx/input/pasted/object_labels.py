"""Finds where one object ends and another begins in the pasted output of `kubectl describe`.

A user may paste the start of a pod and the end of a node, without the line "Name:" between them. A
label is the text before the colon in a line. "Taints" after "Containers" shows that another object
has begun, because no kind has both labels.
"""

from typing import Final

from kschedx.input.pasted.described import PARENT_LABELS
from kschedx.input.pasted.layouts import CLUSTER_SCOPED_KINDS, KINDS_BY_LABEL, LAYOUTS

KNOWN_LABELS: Final = frozenset(
    {
        "Events",
        *(label for layout in LAYOUTS for label in layout.distinctive_labels),
        *(row.label for layout in LAYOUTS for row in layout.section_fields),
    }
)
"""The labels that kschedx knows from the output of `kubectl describe`."""


class ObjectLabels:
    """The labels of one described object so far, which show where another object begins."""

    def __init__(self, second_line: str) -> None:
        """`second_line` follows the name. There, kubectl prints the namespace, if any."""
        self._seen: set[str] = set()
        is_cluster_scoped = second_line.lstrip().startswith("Labels:")
        self._possible_kinds = {*CLUSTER_SCOPED_KINDS} if is_cluster_scoped else None
        """The kinds that can have all labels so far; None for any kind."""
        self._has_lost_indentation = False

    def accept(self, label: str, previous_line: str) -> bool:
        """Add an unindented label. Return False, and add nothing, if it is another object's.

        That is so if the label is repeated, or if no kind has it together with the earlier ones.
        """
        # A line such as "Containers:" is always followed by indented lines. Without indentation,
        # nested labels look like the object's own, and may well repeat.
        if previous_line.removesuffix(":") in PARENT_LABELS:
            self._has_lost_indentation = True
        kinds = KINDS_BY_LABEL.get(label, self._possible_kinds)
        if kinds is not None and self._possible_kinds is not None:
            kinds = kinds & self._possible_kinds
        if not self._has_lost_indentation and (label in self._seen or kinds == set()):
            return False
        if label in KNOWN_LABELS:
            self._seen.add(label)
        self._possible_kinds = kinds
        return True
