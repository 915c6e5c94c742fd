"""How Kueue manages each kind. Upstream: kueue pkg/controller/jobs (v0.19.2)."""

from typing import Final

from kschedx.api.record import Record


class Integration(Record):
    """The way in which Kueue manages the objects of one kind."""

    framework: str = ""
    """The kind's name in the setting integrations.frameworks."""
    suspends: bool = False
    """Whether Kueue suspends the object, alone or with its controller, and gates no pod of it."""
    admits_each_pod: bool = False
    admits_each_group: bool = False
    keeps_queue: bool = False
    """Whether Kueue's webhook refuses another queue once a pod of the object runs."""
    keeps_size: bool = False
    """Whether the object cannot be changed to run fewer pods at once."""
    keeps_pods: bool = False
    """Whether Kueue's webhook refuses a change of the requests or the `POD_SHAPE` of its pods."""


INTEGRATIONS: Final = {
    "Job": Integration("batch/job", suspends=True),
    "CronJob": Integration("batch/job"),  # Kueue suspends its Jobs
    "Pod": Integration("pod"),
    "Deployment": Integration("deployment", admits_each_pod=True, keeps_queue=True),
    "StatefulSet": Integration("statefulset", keeps_queue=True, keeps_size=True, keeps_pods=True),
    "LeaderWorkerSet": Integration(
        "leaderworkerset.x-k8s.io/leaderworkerset",
        admits_each_group=True,
        keeps_queue=True,
        keeps_pods=True,
    ),
}
POD_SHAPE: Final = (
    "affinity",
    "nodeSelector",
    "overhead",
    "resourceClaims",
    "runtimeClassName",
    "tolerations",
    "topologySpreadConstraints",
)
_UNKNOWN: Final = Integration()


def integration_of(kind: str) -> Integration:
    """Return the row of a kind; one without a framework if the table has none."""
    return INTEGRATIONS.get(kind, _UNKNOWN)
