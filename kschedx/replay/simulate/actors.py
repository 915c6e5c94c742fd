"""Actors: whether the controllers, autoscalers and provisioners of the real cluster work."""

from typing import NamedTuple

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.needs import Need
from kschedx.model.cluster.ownership import Owner


class ActorFailure(NamedTuple):
    """The reason why an actor may not provide what a simulated pod needs."""

    message: str
    """A clause such as "Karpenter keeps crashing"."""
    state: str
    """Its predicate, such as "keeps crashing", if its subject is the need's name; else empty."""
    is_certain: bool = True
    """False if it has only failed the pods of another workload, which may be their own fault."""


class Actors:
    """An input of simulations. In this base class, all actors work."""

    def failure(self, need: Need, pod: Pod) -> ActorFailure | None:
        """Return why the pod may not get what it needs; None if nothing speaks against that."""
        return None

    def running_workload(self, need: Need) -> Owner | None:
        """Return the actor's own workload, if the cluster shows it with a Ready pod."""
        return None

    def waiting_workload(self, need: Need) -> Owner | None:
        """Return the actor's own workload, if it fails only because it has no pod on a node."""
        return None

    def network_failure(self, node: str) -> ActorFailure | None:
        """Return why a Ready node may give a new pod no network; None if nothing suggests that."""
        return None

    def doubt(self, owner: Owner) -> str:
        """Return why a workload may not get the pods that its template describes, or else ""."""
        return ""
