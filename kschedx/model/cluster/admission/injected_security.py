"""Says when it is not known whether Pod Security accepts a container that a webhook injects.

kschedx reads the security settings of templates, and not those of injected containers. A sidecar
counts as accepted if pods already get it, and the level of their namespace stays as it is.
"""

from kschedx.model.api.additions import Addition, AdditionSource
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.examples import examples_in
from kschedx.model.ecosystem.injectors import INJECTOR_OF, NET_ADMIN_CONTAINERS
from kschedx.model.snapshot.admission.pod_security import SecurityLevel
from kschedx.model.snapshot.snapshot import Snapshot


def why_security_is_unknown(pod: Pod, snapshot: Snapshot, before: Snapshot, server: Release) -> str:
    """Return a clause if Pod Security may refuse an injected container of a new pod; else "".

    `snapshot` is the cluster after a change, and `before` the one without it.
    """
    level = SecurityLevel.of(pod.namespace, snapshot, server)
    if level is None:
        return ""
    earlier_level = SecurityLevel.of(pod.namespace, before, server)
    is_stricter = earlier_level is None or (earlier_level.name, level.name) == (
        "baseline",
        "restricted",
    )
    for addition in additions_of(pod):
        name = addition.container
        if not addition.is_injected or addition.source is AdditionSource.DRY_RUN:
            continue
        # Of the well-known containers, the level baseline refuses only those that need NET_ADMIN.
        is_harmless = name in INJECTOR_OF and name not in NET_ADMIN_CONTAINERS
        if is_harmless and level.name == "baseline":
            continue
        if is_stricter or _is_in_no_pod(addition, snapshot):
            return (
                f"Pod Security at the level {level.name} may refuse the injected container {name}"
            )
    return ""


def _is_in_no_pod(addition: Addition, snapshot: Snapshot) -> bool:
    """Return whether only the table of injectors shows a container, and no pod of the cluster."""
    if addition.source is not AdditionSource.INJECTOR:
        return False
    return not examples_in(snapshot).example_with_defaults(INJECTOR_OF[addition.container])
