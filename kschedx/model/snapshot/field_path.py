"""Types that describe where a field is in a manifest, and how it is written there.

When `kschedx check` reports a problem, it quotes the line at fault. A rule names the field with a
`FieldPath`, and `field_positions.py` looks that up in the file's text and returns a
`ManifestField`.
"""

from kschedx.base.nested_values import Address
from kschedx.base.record import Record
from kschedx.model.snapshot.snapshot import Source


class Where(Record):
    """A condition within a field path, like the filter in `containers[name=web].image`.

    The path continues only where the field at `path` equals `value`.
    """

    path: tuple[str, ...]
    value: str


FieldPath = Address[str | int | Where]
"""A pattern that finds a manifest field, such as ("spec", "containers", "image").

A list needs no index: without one, the first item that has the remaining keys is used.
"""


class ManifestField(Record):
    """A field in the text of a manifest."""

    path: str
    """The path within its object, such as "spec.template.spec.containers[0].ports[1].hostPort"."""
    place: Source
    """The position at which the field's key begins."""
    template: str
    """The Helm template that the object was rendered from; empty if the input names none."""
    text_before: str
    """The text to the left of the field on the same line. Omitted parts are shown as "..."."""
    text: str
    """The key, and the value if that is a scalar on the same line."""
    text_after: str
    """The text to the right of the field on the same line. Omitted parts are shown as "..."."""
    line: int
    """The line number to print beside the quoted field.

    It is 0 if `place` points to another file than the quoted text, as with --stdin-filename.
    """
    value: str = ""
    """The value if it is a scalar; else empty."""
    path_segments: Address = ()
    """The same path as `path`, as a tuple of keys and indexes."""
    object: tuple[str, str, str] = ("", "", "")
    """The kind, namespace and name of the object that has the field."""
