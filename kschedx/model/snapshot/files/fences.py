"""Takes objects out of the blocks of code in Markdown. Each line keeps its number."""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile

DATA: Final = lazy_compile(rb'(?:\s|#[^\n]*\n|---)*+(?:apiVersion:|kind:|items:|\{|\[\s*[{\]"])')
"""Pattern of the start of YAML or JSON."""
_FENCE: Final = lazy_compile(rb"(?m)^(?:```+|~~~+)[\w -]{0,20}\r?$")


def inside_only_fence(content: bytes) -> bytes:
    """Return the content without its fence if it is one block of code, and else as it is."""
    is_fenced = content[:64].lstrip().startswith((b"```", b"~~~"))
    parts = _FENCE.split(content) if is_fenced else []
    is_alone = len(parts) in (2, 3) and not b"".join(parts[::2]).strip()
    return parts[0] + parts[1] if is_alone else content


def fenced_data(content: bytes) -> bytes:
    """Return only the blocks of code that hold YAML or JSON; without any, the whole content."""
    parts = _FENCE.split(content) if b"```" in content or b"~~~" in content else []
    kept = [at for at in range(1, len(parts), 2) if DATA.match(parts[at])]
    if not kept or DATA.match(content):
        return content
    for at in kept[1:]:
        parts[at] = b"---" + parts[at]
    return b"".join(
        part if at in kept else b"\n" * part.count(b"\n") for at, part in enumerate(parts)
    )
