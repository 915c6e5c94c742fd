"""Extracts YAML or JSON from the fenced code blocks of Markdown text.

A user may pass text that was copied from an issue or a chat, in which the objects stand between ```
or ~~~ lines. Every line keeps its number, so that errors point to the right line of the input.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile

YAML_OR_JSON_START: Final = lazy_compile(
    rb'(?:\s|#[^\n]*\n|---)*+(?:apiVersion:|kind:|items:|\{|\[\s*[{\]"])'
)
"""Matches text that starts like Kubernetes objects in YAML or JSON, after any comments."""
_FENCE: Final = lazy_compile(rb"(?m)^(?:```+|~~~+)[^`\n]*$")
"""Matches a line that opens or closes a code block, without its newline.

Splitting a text by this pattern gives prose at the even indexes and code at the odd ones.
"""
_KEY_OF_OBJECT: Final = lazy_compile(rb"""(?m)(?:^[ \t>+-]*'?|")(?:apiVersion|kind)["']? *:""")
"""Matches `apiVersion` or `kind` as a key, also in a quotation, a diff or one line of JSON."""


def unwrap_code_block(content: bytes) -> bytes:
    """Return the content without its fence lines if it is just one code block; else unchanged."""
    if not content[:64].lstrip().startswith((b"```", b"~~~")):
        return content
    parts = _FENCE.split(content)
    has_one_block = len(parts) in (2, 3)  # There are two parts if the closing fence is missing.
    prose = b"".join(parts[::2])
    if not has_one_block or prose.strip():
        return content
    return parts[0] + parts[1]


def extract_data_blocks(content: bytes) -> bytes | None:
    """Return the content with everything blanked but the parts that hold YAML or JSON.

    Each part that shows an object is kept, even if it cannot be parsed, so that none is dropped in
    silence. Return None if the content has no such part, or is not Markdown.
    """
    if (b"```" not in content and b"~~~" not in content) or YAML_OR_JSON_START.match(content):
        return None
    parts = _FENCE.split(content)
    data_indexes = []
    for index, part in enumerate(parts):
        is_code = index % 2 == 1
        if (is_code and YAML_OR_JSON_START.match(part)) or _KEY_OF_OBJECT.search(part):
            data_indexes.append(index)
    if len(parts) == 1 or not data_indexes:
        return None
    extracted = []
    for index, part in enumerate(parts):
        if index not in data_indexes:
            extracted.append(b"\n" * part.count(b"\n"))
        elif index == data_indexes[0]:
            extracted.append(part)
        else:
            # Start a new YAML document on the line where the fence was.
            extracted.append(b"---" + part)
    return b"".join(extracted)
