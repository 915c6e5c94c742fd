"""Describes the workloads that could not start their next pod, and finds those that fail now.

For example, somebody has deleted a PriorityClass. The pods that name it keep running, and the API
server refuses the first one that has to be replaced. `ChangeResult` has the tests of these pods.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.audit.causes import origin_of_fault
from kschedx.changes.detection.facts import ClaimBeingDeleted
from kschedx.changes.detection.next_pod import NextPod
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Obstacle, RiskTopic
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.admission.pod_creation import creation_refusals
from kschedx.model.cluster.status.health import restarts_with_its_node
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.pod_counts import workload_state
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.rows.refusals import refusal_rows

_ABOUT_NEXT_POD: Final = "next pod"


def obstacle_of_next_pod(name: ObjectName, headline: str, pod: NextPod) -> Obstacle:
    """Return why the next pod of the workload `name` fails, with the workload itself at fault."""
    if claim := _vanishing_claim(pod):
        why = f"its claim {claim} is being deleted, and goes when the pod stops"
        facts = ClaimBeingDeleted(claim)
        origin = RiskOrigin(name, headline, why, facts=facts, about=_ABOUT_NEXT_POD)
        return RiskTopic.UNUSABLE_CLAIM, origin
    origin = origin_of_fault(name, headline, pod.explain_failure(), pod.any_refusal)
    origin = replace(
        origin, about=_ABOUT_NEXT_POD, plural_predicate="could not start their next pod"
    )
    if pod.any_refusal is not None:
        topic = RiskTopic.POD_REFUSED
    elif pod.gets_node is False:
        topic = RiskTopic.NO_NODE
    else:
        topic = RiskTopic.CANNOT_START
        # Two namespaces may lack a Secret of the same name.
        origin = replace(origin, shared_cause_key=(name.namespace, origin.cause))
    return topic, origin


def _vanishing_claim(pod: NextPod) -> str:
    """Return the name of a claim that exists now, and not when the pod is created; else ""."""
    for name in named_claims(pod.pod.pod.spec):
        key = f"{pod.pod.namespace}/{name}"
        exists_now = pod.world.snapshot.get(PersistentVolumeClaim, key)
        if exists_now and not pod.cluster.snapshot.get(PersistentVolumeClaim, key):
            return name
    return ""


def failing_workloads(audit: ChangeResult) -> Iterator[RiskOrigin]:
    """Yield each workload that lacks Ready pods now, which `kschedx why` explains."""
    initial = audit.world.initial
    for target in audit.targets:
        workload = target.item
        if not isinstance(workload, Rollable):
            continue
        pods = [live for live in target.pods_in(audit.world) if live.active]
        failing = [
            live
            for live in pods
            if not (live.ready or live.key in initial.unready_pods.just_started)
            and not restarts_with_its_node(live.pod, audit.world.cluster)
        ]
        state = workload_state(audit.before, workload, audit.control_plane.server)
        if failing:
            fact = f"pod {failing[0].pod.name} is not Ready"
        elif state.missing and state.not_created:
            fact = "some of its pods are not created"
        else:
            continue
        name = target.shown_name
        yield RiskOrigin(
            name,
            f"{name} is already failing",
            fact,
            cause=("pods are missing or not Ready",),
            plural_predicate="are already failing",
        )


def idle_targets(audit: ChangeResult) -> Iterator[Target]:
    """Yield the workloads that want no pod and have none, such as one that is scaled to zero."""
    for target in audit.targets:
        workload = target.workload
        if workload and not (workload.desired_pods or target.pods_in(audit.world)):
            yield target


def refused_first_pods(audit: ChangeResult) -> Iterator[RiskOrigin]:
    """Yield each idle workload with an autoscaler whose first pod the API server would refuse.

    KEDA may start such a workload at any time. Any other one is switched off on purpose.
    """
    rules = audit.world.admission.rules
    for target in idle_targets(audit):
        if not scaler_of(ObjectIdentity.of(target.item), audit.before):
            continue
        pod = audit.world.admission.next_pod_of(target.item)
        refusals = creation_refusals(pod, rules, target.item)
        if refusal := next((each for each in refusals if each.is_certain), None):
            name = target.shown_name
            why = Summary(rows=tuple(refusal_rows(refusal)))
            origin = origin_of_fault(name, f"{name} has no pods, and could get none", why, refusal)
            yield replace(origin, plural_predicate="have no pods, and could get none")
