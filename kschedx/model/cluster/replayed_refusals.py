"""Whether the replay explains the API server's refusal of a pod in a dry run."""

from collections.abc import Collection
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.reply import Reply
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.pod_creation import creation_refusals
from kschedx.model.snapshot.admission.admit import Admission

_REPLAYED: Final = {
    "pod-security-violated": r"violates PodSecurity",
    "limit-range-violated": r"(maximum|minimum) \S+ usage per|limit to request ratio",
    "resources-invalid": r"resources\.(requests|limits)\S*: (Invalid|Required) value",
    "priority-class-missing": r"no PriorityClass with name",
    "runtime-class-missing": r"RuntimeClass \S+ not found",
    "service-account-missing": r"serviceaccount \S+ not found",
}
"""The server's words for the refusals of a pod that a replay finds too, by their codes."""


def replayed_codes(reply: Reply) -> frozenset[str]:
    """Return the codes with which a replay would report the server's refusal of a pod."""
    return frozenset(code for code, words in _REPLAYED.items() if reply.says(words))


def is_replayed(codes: Collection[str], item: Object | None, admission: Admission) -> bool:
    """Return whether the replay refuses an object's pods for the same reason as the server.

    The replay then speaks alone, because it can also tell whether a fix ends the refusal.
    """
    if not (codes and isinstance(item, PodOwner | Pod)):
        return False
    pod = next_pod_of(item, admission, item.template if isinstance(item, PodOwner) else None)
    return any(each.code in codes for each in creation_refusals(pod, admission, item))
