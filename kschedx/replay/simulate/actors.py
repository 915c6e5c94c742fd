"""The interface through which a simulation asks whether the real cluster's components work.

An actor is a component that provides something that a pod needs (a `Need`), such as Karpenter for
a new node, or a CSI provisioner for a volume. If Karpenter keeps crashing in the real cluster, a
simulation must not count on its nodes. The base class `Actors` reports no failures; its subclass
`BrokenActors` looks for them in the cluster's objects.
"""

from typing import NamedTuple

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.workloads.ownership import Owner


class ActorFailure(NamedTuple):
    """The reason why an actor may not provide what a simulated pod needs."""

    message: str
    """A clause such as "Karpenter keeps crashing"."""
    state: str
    """The message without its subject, such as "keeps crashing".

    It is empty unless the subject of the message is the actor that the `Need` names.
    """
    is_certain: bool = True
    """False if the actor has only failed other pods, which may be the fault of those pods."""


class Actors:
    """Tells a simulation which actors fail. In this base class, all actors work."""

    def failure(self, need: Need, pod: Pod) -> ActorFailure | None:
        """Return why the actor may not provide `need` to the pod; None if no failure is known."""
        return None

    def running_workload(self, need: Need) -> Owner | None:
        """Return the workload that runs the actor for `need`; None unless it has a Ready pod."""
        return None

    def waiting_workload(self, need: Need) -> Owner | None:
        """Return the workload that runs the actor for `need`, if it lacks a pod on a node.

        Such an actor starts to work once the simulation gets its pod running. Return None if the
        actor works, or fails for another reason.
        """
        return None

    def network_failure(self, node: str) -> ActorFailure | None:
        """Return why a new pod may get no network on this Ready node; None if nothing is known."""
        return None

    def why_pods_may_differ(self, owner: Owner) -> str:
        """Return why a workload's real new pods may not match its template; "" if they should.

        For example, a webhook has added a node selector to one of its Pending pods.
        """
        return ""
