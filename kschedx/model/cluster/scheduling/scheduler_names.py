"""Tells whether a pod's `schedulerName` is a typo, such as "default-schedular".

Kubernetes accepts any name, and a pod whose name no scheduler answers to stays Pending without an
event. An unknown name alone proves nothing, because a hidden control plane may run that scheduler.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.lease import NODE_LEASE_NAMESPACE, Lease
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.programs import programs_of, words_in
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME, WELL_KNOWN
from kschedx.model.snapshot.snapshot import Snapshot

_DEFAULT_PROGRAM: Final = "kube-scheduler"
"""The name of the program that pods have to call "default-scheduler"."""


def has_placed_pods(name: str, snapshot: Snapshot) -> bool:
    """Return whether a pod with this `schedulerName` has a node."""
    pods = snapshot.all(Pod).values()
    return any(pod.spec.node_name and pod.spec.scheduler_name == name for pod in pods)


def intended_scheduler(name: str, served: Iterable[str], snapshot: Snapshot) -> str:
    """Return the scheduler name that `name` misspells; empty if it may be a scheduler of its own.

    `served` has the names of the replayed scheduler's profiles.
    """
    in_use = (pod.spec.scheduler_name for pod in snapshot.all(Pod).values())
    other_names = {*in_use, *served} - {name, ""}
    similar = _similar_name(name, other_names) or _similar_name(name, WELL_KNOWN)
    return similar if similar and not _is_real(name, snapshot) else ""


def misspells_default_scheduler(name: str, snapshot: Snapshot) -> bool:
    """Return whether `name` is a typo of "default-scheduler", so that nothing tries its pods."""
    # The first test needs no look at the cluster, and rules out nearly all names.
    if not _similar_name(name, (DEFAULT_NAME,)):
        return False
    answers = _typo_answers(snapshot)
    if name not in answers:
        answers[name] = intended_scheduler(name, (DEFAULT_NAME,), snapshot) == DEFAULT_NAME
    return answers[name]


@cached_for_last
def _typo_answers(_snapshot: Snapshot) -> dict[str, bool]:
    """Return the cache of `misspells_default_scheduler`, which is asked once for each pod."""
    return {}


def _is_real(name: str, snapshot: Snapshot) -> bool:
    """Return whether the scheduler has placed a pod, or a Lease or a workload has its name."""
    if has_placed_pods(name, snapshot):
        return True
    # The Lease kube-scheduler is that of the default scheduler, and so are the pods of that name.
    if name == _DEFAULT_PROGRAM:
        return False
    lease_name = "-".join(words_in(name))
    leases = snapshot.all(Lease).values()
    if any(lease.name == lease_name for lease in leases if lease.namespace != NODE_LEASE_NAMESPACE):
        return True
    return any(program.name.startswith(name) for program in programs_of(snapshot))


def _similar_name(name: str, candidates: Iterable[str]) -> str:
    """Return the one of `candidates` that the scheduler name seems to misspell; or ""."""
    if name == _DEFAULT_PROGRAM:
        return DEFAULT_NAME
    # A name such as volcano-2 is more likely a second installation than a typo.
    if name in WELL_KNOWN or name[-1:].isdigit():
        return ""
    stem = name.removesuffix("-scheduler")
    # A stem as short as that of ai-scheduler is a name of its own, and no typo of kai-scheduler.
    if len(stem) <= 2:
        return ""
    by_stem = {candidate.removesuffix("-scheduler"): candidate for candidate in candidates}
    similar = by_stem.get(stem) or by_stem.get(likely_intended_name(stem, by_stem))
    if similar:
        return similar
    # Without the suffix "-scheduler", the typo may be in that suffix.
    return likely_intended_name(name, candidates) if stem == name else ""
