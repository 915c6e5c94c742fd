"""Tells whether kschedx's own admission checks reproduce a refusal by the real API server.

With `--dry-run=server`, the real server may refuse a workload's pod, for example with "violates
PodSecurity". kschedx also replays (recomputes) many of the server's checks, in `pod_creation.py`.
If the replay finds the same reason, the answer uses the replay's result.
"""

from collections.abc import Collection
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.reply import Reply
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.pod_creation import creation_refusals
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.snapshot.admission.admit import Admission

_SERVER_MESSAGES: Final = frozendict() | {
    "pod-security-violated": r"violates PodSecurity",
    "limit-range-violated": r"(maximum|minimum) \S+ usage per|limit to request ratio",
    "resources-invalid": r"resources\.(requests|limits)\S*: (Invalid|Required) value",
    "priority-class-missing": r"no PriorityClass with name",
    "runtime-class-missing": r"RuntimeClass \S+ not found",
    "service-account-missing": r"serviceaccount \S+ not found",
}
"""For each code of a refusal that kschedx can replay, a pattern for the server's own message."""


def replayed_codes(reply: Reply) -> frozenset[str]:
    """Return the codes of the replayable refusals that the server's reply states; often none."""
    return frozenset(
        code for code, pattern in _SERVER_MESSAGES.items() if reply.message_matches(pattern)
    )


def replay_reproduces_refusal(
    codes: Collection[str], item: Object | None, admission: Admission
) -> bool:
    """Return whether the replay refuses the next pod of `item` with one of the server's `codes`.

    If so, the answer needs only the replay's refusal, which is more useful: unlike the dry run, the
    replay can tell whether a fix ends the refusal.
    """
    if not (codes and isinstance(item, PodOwner | Pod)):
        return False
    pod = next_pod_of(item, admission, item.template if isinstance(item, PodOwner) else None)
    return any(refusal.code in codes for refusal in creation_refusals(pod, admission, item))
