"""Finds a file in which two objects lack the line of --- between them.

Such a file is one mapping with repeated keys, so its first object would silently go unchecked.
"""

from kschedx.base.errors import KschedxError
from kschedx.input.files.manifests import find_read_error
from kschedx.input.files.sources import Document


def require_separate_objects(document: Document) -> None:
    """Raise KschedxError if two objects lack the --- between them.

    kustomize refuses such a file, and other tools lose the first object.
    """
    # A template may have two objects of which it renders only one.
    if b"{{" in document.content and find_read_error(document):
        return
    # The top-level keys of the current document, and the line in which each occurs a second time.
    seen = set[bytes]()
    repeated = dict[bytes, int]()
    for number, line in enumerate(document.content.splitlines(), 1):
        key = line.partition(b":")[0]
        if line.startswith(b"---"):
            seen = set()
            repeated = {}
        elif key in seen:
            repeated.setdefault(key, number)
        elif key in (b"apiVersion", b"kind", b"metadata"):
            seen.add(key)
        if b"kind" in repeated and b"metadata" in repeated:
            place = f"{document.name}, line {min(repeated.values())}"
            problem = "a second object begins without a line of --- before it"
            raise KschedxError("duplicate-key", f"{place}: {problem}")
