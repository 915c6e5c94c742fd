"""Causes that keep a pod out of the scheduling queue.

Such a pod stays Pending although the scheduler has never tried it on any node. Each class is one
reason: `code` identifies the reason in JSON output, and `sentence` words it for users.
"""

from kschedx.base.words import inflect
from kschedx.replay.engine.causes.cause import Cause


class SchedulingGated(Cause):
    """The pod still has scheduling gates."""

    code = "scheduling-gated"
    gates: tuple[str, ...]

    def sentence(self) -> str:
        gates = inflect(len(self.gates), "gate", "gates")
        return f"waits for scheduling {gates} {', '.join(self.gates)}"


class SchedulerNotServed(Cause):
    """No scheduler profile has the pod's schedulerName."""

    code = "scheduler-not-served"
    scheduler_name: str
    served: tuple[str, ...]
    """The names of the profiles that the scheduler does have."""

    def sentence(self) -> str:
        served = ", ".join(self.served)
        return f"schedulerName is {self.scheduler_name}, but this scheduler only serves {served}"
