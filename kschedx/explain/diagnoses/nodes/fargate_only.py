"""The diagnosis for a pod that matches no Fargate profile, in a cluster with only Fargate nodes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.pod import Pod
from kschedx.cluster.ownership import is_custom_workload, is_one_per_node, rollable_owner
from kschedx.ecosystem.fargate import RESTRICTIONS
from kschedx.ecosystem.taints import FARGATE, FARGATE_OPT_OUT
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.nodes.taints import left_by_taint
from kschedx.explain.diagnoses.scheduler.fargate_refuses import unsupported_by_fargate
from kschedx.explain.evidence import Evidence
from kschedx.fixes.commands import kubectl
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.manual import ManualStep


class FargateOnly(Diagnosis):
    """All nodes are Fargate nodes, and no Fargate profile matched the pod when it was created.

    Fargate makes one node for each pod that a profile matches. Other pods cannot use these nodes.
    """

    code: ClassVar[str] = "fargate-only"
    helps: ClassVar[str] = (
        "Create a Fargate profile for the pod's namespace and labels, and then recreate the pod. "
        "Or add a node group."
    )

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pairs = left_by_taint(evidence)
        only = pairs and all((taint.key, taint.value) == FARGATE for taint, _ in pairs)
        return cls() if only and not evidence.funnel.excluded else None

    def reason(self, evidence: Evidence) -> str:
        return "there are only Fargate nodes, and it is not a Fargate pod"

    def story(self, evidence: Evidence) -> Iterator[str]:
        yield "Fargate makes a node for each pod that a Fargate profile matches, and taints it against all others."
        if is_one_per_node(evidence.pod):
            yield "It runs no DaemonSet pods."
        elif code := next(unsupported_by_fargate(evidence), ""):
            yield f"A profile would not help: {RESTRICTIONS[code].cause}."
        elif _opts_out(evidence.pod):
            yield f"This pod opts out with the annotation {': '.join(FARGATE_OPT_OUT)}."
        elif evidence.pod.metadata.uid:
            yield "This pod has the default scheduler, so no profile matched when it was created."
            yield "A later profile does not change existing pods."
        else:
            yield "Whether a profile matches this pod is not checked."

    def allows(self, edits: Edits) -> bool:
        return False  # no change lets a second pod onto a Fargate node

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield from fargate_steps(evidence)
        yield ManualStep("Add a node group of EC2 instances.")


def fargate_steps(evidence: Evidence, *, first: bool = True) -> Iterator[ManualStep]:
    """Yield advice on how to get the pod onto Fargate, unless Fargate cannot run it."""
    pod, owner = evidence.pod, rollable_owner(evidence.pod, evidence.snapshot)
    if any(unsupported_by_fargate(evidence)):
        return
    profile = f"To run it on Fargate, make sure that a Fargate profile matches namespace {pod.namespace} and its labels."
    if _opts_out(pod):
        effect = ", which recreates it" if evidence.exists else ""
        remove = f"Then remove the annotation {FARGATE_OPT_OUT[0]} from its template{effect}."
        yield ManualStep(profile, (remove,), first=first)
    elif not evidence.exists:
        yield ManualStep(profile, first=first)
    elif owner is not None and owner.replaces_waiting_pods and not is_custom_workload(owner.kind):
        restart = (
            f"Then recreate the pods of {owner.kind} {owner.name}, which restarts all of them."
        )
        item = f"{owner.kind.lower()}/{owner.name}"
        command = kubectl("rollout", "restart", item, "-n", pod.namespace)
        yield ManualStep(profile, (restart,), command, first=first)
    else:
        yield ManualStep(profile, ("Then recreate the pod.",), first=first)


def _opts_out(pod: Pod) -> bool:
    return FARGATE_OPT_OUT in pod.metadata.annotations.items()
