"""What `kubectl cluster-info dump` writes to one file, apart from its lists."""

from collections.abc import Sequence
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Source

ABOVE_DUMP: Final = lazy_compile(rb'(?:[#$][^\n]*+\s*+)++(?=\{\s*"kind": ?"NodeList")')
"""Pattern of a comment or a command above a dump."""
_LOGS: Final = lazy_compile(
    r"(?s)(?:\s+|==== START logs for .*?==== END logs for [^\n]*|Cluster info dumped to [^\n]*)*"
)
"""Pattern of the text between two lists. A log may lack its last newline."""
_DEFAULT_NAMESPACES: Final = 2


def after_logs(text: str, at: int) -> int:
    """Return the offset of the next JSON document, skipping whitespace and log sections."""
    match = _LOGS.match(text, at)
    return at if match is None else match.end()


def mark_namespaces(documents: Sequence[Any], builder: SnapshotBuilder) -> None:
    """Record the namespaces of a dump that has only some of them.

    It has one PodList for each namespace. With all namespaces, that of kube-public is empty.
    """
    lists = [document for document in documents if isinstance(document, dict)]
    pods = [listing.get("items") for listing in lists if listing.get("kind") == "PodList"]
    is_dump = pods and lists[0].get("kind") == "NodeList"
    if is_dump and (all(pods) or len(pods) <= _DEFAULT_NAMESPACES):
        for namespace in builder.namespaces().get(Pod, ()):
            builder.mark_listed(BY_TYPE[Pod], namespace)


def refuse_old_dump(value: dict[str, Any], source: Source) -> None:
    """Raise KschedxError for a list in the internal format that an old kubectl has dumped."""
    if "Items" in value and "selfLink" in value and "kind" not in value:
        raise KschedxError(
            "no-kind",
            f"{source}: this dump is in the internal format of an old kubectl",
            hint="kubectl get pods,nodes -A -o json > FILE writes the minimum",
        )
