"""Helpers for reading the output of `kubectl cluster-info dump` that was saved in one file.

Such a dump is a series of JSON lists: a NodeList, and then a PodList and others for each namespace.
The logs of containers stand between the lists.
"""

from collections.abc import Sequence
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Source

TEXT_ABOVE_DUMP: Final = lazy_compile(rb'(?:[#$][^\n]*+\s*+)++(?=\{\s*"kind": ?"NodeList")')
"""Matches lines with comments or shell commands ("$ kubectl ...") before a dump's NodeList."""
_LOGS: Final = lazy_compile(
    r"(?s)(?:\s+|==== START logs for .*?==== END logs for [^\n]*|Cluster info dumped to [^\n]*)*"
)
"""Matches the text between two lists: whitespace and logs. A log may lack its last newline."""
_DEFAULT_NAMESPACE_COUNT: Final = 2
"""The number of namespaces that kubectl dumps by default: the current one and kube-system."""


def skip_logs(text: str, offset: int) -> int:
    """Return the offset of the next JSON document, skipping whitespace and log sections."""
    match = _LOGS.match(text, offset)
    return offset if match is None else match.end()


def mark_namespaces(documents: Sequence[Any], builder: SnapshotBuilder) -> None:
    """If a dump has only some namespaces, tell the builder in which ones pods were listed.

    The user can then be warned that the pods of other namespaces are missing.
    """
    lists = [document for document in documents if isinstance(document, dict)]
    pod_lists = [listing.get("items") for listing in lists if listing.get("kind") == "PodList"]
    if not pod_lists or lists[0].get("kind") != "NodeList":
        return  # This is not a dump.
    # There is one PodList for each namespace. A dump of all namespaces has an empty one, since
    # kube-public has no pods.
    has_only_some_namespaces = all(pod_lists) or len(pod_lists) <= _DEFAULT_NAMESPACE_COUNT
    if has_only_some_namespaces:
        for namespace in builder.namespaces_by_kind().get(Pod.kind_name, ()):
            builder.mark_listed(BY_TYPE[Pod], namespace)


def refuse_old_dump(value: dict[str, Any], source: Source) -> None:
    """Raise KschedxError for a list in the internal format that an old kubectl has dumped."""
    if "Items" in value and "selfLink" in value and "kind" not in value:
        raise KschedxError(
            "no-kind",
            f"{source}: this dump is in the internal format of an old kubectl",
            hint="kubectl get pods,nodes -A -o json > FILE writes the minimum",
        )
