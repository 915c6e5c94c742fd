"""Finds out why an installed agent, such as a network plugin or a CSI driver, does not run."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.api.release import Release
from kschedx.api.words import as_sentence
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.api.workloads.deployment import Deployment
from kschedx.api.workloads.statefulset import StatefulSet
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.ownership import pods_of
from kschedx.cluster.workload import NotCreated, state_of
from kschedx.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.explain.evidence import Evidence
from kschedx.explain.prerequisite import Prerequisite
from kschedx.fixes.commands import kschedx, kubectl
from kschedx.fixes.edits.manual import ManualStep


class StalledAgent(Record):
    """Why a system agent, such as a CSI driver, does not run, and what the user should do next."""

    sentences: tuple[str, ...]
    step: ManualStep
    refused: bool = False
    """Whether the agent does not run because its pods cannot be created."""


def stalled_agent(is_agent: Callable[[Workload], bool], evidence: Evidence) -> StalledAgent | None:
    """Return why an agent, such as a CSI driver, does not run; None if it runs or was not found.

    `is_agent` selects the agent's DaemonSets, Deployments and StatefulSets.
    """
    snapshot = evidence.snapshot
    workloads: list[Workload] = [
        item
        for kind in (DaemonSet, Deployment, StatefulSet)
        for _, item in sorted(snapshot.all(kind).items())
        if is_agent(item) and snapshot.read(Pod, item.namespace)
    ]
    found = [each for item in workloads for each in _troubles(item, evidence)]
    if found:
        return min(found, key=lambda each: not each.refused)
    if not workloads or any(pods_of(snapshot, item) for item in workloads):
        return None
    name = _name(workloads[0], evidence)
    if workloads[0].one_per_node:
        action = f"Check the node selector, the tolerations and the events of {name}."
    else:
        action = f"Scale {name} up, unless it was stopped on purpose."
    step = ManualStep(action, confirm=_describe(workloads[0]))
    return StalledAgent((f"{name} is installed, but wants no pod.",), step)


def _troubles(workload: Workload, evidence: Evidence) -> Iterator[StalledAgent]:
    name, snapshot = _name(workload, evidence), evidence.snapshot
    state = state_of(snapshot, workload, Release())
    pods = [pod for pod in pods_of(snapshot, workload) if not pod.terminal]
    cause = state.main_cause if state.missing else None
    if cause is not None and not cause.expected:
        yield _refused(workload, cause, evidence)
    elif state.missing and not pods:
        action = f"Read in the events of {name} why its pods are not created."
        step = ManualStep(action, confirm=_describe(workload), changes=False)
        yield StalledAgent((f"{name} is installed, but its pods have not been created.",), step)
    elif pods and not any(is_ready(pod) or pod.key == evidence.pod.key for pod in pods):
        pod = pods[0]
        sentence = f"{name} is installed, but its pod {pod.name} {trouble_of(pod)}."
        yield StalledAgent((sentence,), repair_step(pod, evidence))


def _refused(workload: Workload, cause: NotCreated, evidence: Evidence) -> StalledAgent:
    name = _name(workload, evidence)
    sentences = [as_sentence(f"{name} cannot create its pods: {cause.reason}")]
    for phrase in phrases_in(cause.message):
        if phrase.meaning is Meaning.NO_ENDPOINTS and phrase.names:
            service = phrase.names[0]
            own = evidence.pod.name.startswith(f"{service}-")
            circle = ", and probably waits for this very pod" if own else ""
            sentences.append(f"The webhook's Service {service} has no Ready pod{circle}.")
    action = cause.remedy(workload.namespace) or f"Remove what keeps {name} from creating pods."
    step = ManualStep(action, confirm=_describe(workload))
    return StalledAgent(tuple(sentences), step, refused=True)


def is_waiting(pod: Pod) -> bool:
    """Return whether a pod has no node, or has not started on it."""
    return not pod.spec.node_name or pod.status.phase == "Pending"


def is_ready(pod: Pod) -> bool:
    """Return whether a pod is Ready. A running pod without that condition counts as Ready."""
    ready = pod.condition("Ready")
    return not is_waiting(pod) and (ready is None or ready.status == "True")


def repair_step(pod: Pod, evidence: Evidence) -> ManualStep:
    """Return the advice to investigate a Pending or unready system pod, such as a CSI driver's."""
    name = evidence.name(pod.key)
    if is_waiting(pod):
        action = f"Find out why pod {name} is Pending."
        return ManualStep(action, confirm=kschedx("why", pod.key), changes=False)
    action = f"Find out why pod {name} {trouble_of(pod)}, and repair it."
    return ManualStep(action, confirm=log_command(pod))


def trouble_of(pod: Pod) -> str:
    """Return the state of a pod that does not work, such as "keeps crashing"."""
    if pod.status.phase == "Failed":
        return "has failed"
    if is_waiting(pod):
        return "is Pending"
    return "keeps crashing" if _crashing_container(pod) else "is not Ready"


def log_command(pod: Pod) -> str:
    """Return the command that shows a pod's log, or that of the last run if a container crashes."""
    name = _crashing_container(pod)
    container = ("-c", name) if name and len(pod.spec.containers) > 1 else ()
    previous = ("--previous",) if name else ()
    return kubectl("logs", pod.name, "-n", pod.namespace, *container, *previous)


def _crashing_container(pod: Pod) -> str:
    waits = ((own.name, own.state.waiting) for own in pod.status.container_statuses)
    return next((name for name, own in waits if own and own.reason == "CrashLoopBackOff"), "")


def on_creator(creator: Prerequisite, evidence: Evidence) -> Iterator[str]:
    """Yield sentences that trace a missing object, such as a Secret, to a broken workload.

    An example is "Job setup is probably meant to create it. Its pod setup-x keeps crashing."
    """
    verb = "is probably meant to create" if creator.likely else "may be meant to create"
    pod, reason = creator.pod, f": {creator.reason}" if creator.reason else ""
    yield as_sentence(f"{evidence.workload_of(pod)} {verb} it")
    yield f"Its pod {pod.name} {trouble_of(pod)}{reason}."


def broken_pod(role: str, pod: Pod, evidence: Evidence) -> StalledAgent:
    """Report that a system pod on the node is broken, with advice on what to do next.

    With the `role` "CSI driver", it may say "The CSI driver's pod csi-x on this node keeps
    crashing."
    """
    sentence = f"The {role}'s pod {evidence.name(pod.key)} on this node {trouble_of(pod)}."
    return StalledAgent((sentence,), repair_step(pod, evidence))


def _name(workload: Workload, evidence: Evidence) -> str:
    return f"{workload.kind} {evidence.name(f'{workload.namespace}/{workload.name}')}"


def _describe(workload: Workload) -> str:
    return kubectl("describe", workload.kind.lower(), workload.name, "-n", workload.namespace)
