"""The fixes for a pod for which the nodes lack room."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.commands.stopping import with_stop
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import status_command
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import NO_FIX, ManualStep, reading_step
from kschedx.advice.edits.resources import (
    CapRequest,
    InitStepsFirst,
    LowerPodRequest,
    LowerRequest,
    largest_request,
)
from kschedx.advice.harm import refusal_of_memory
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, pool_fixes
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    metadata_diff,
    template_of,
    with_lower_requests,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.lower_request import was_too_little
from kschedx.advice.remedies.new_nodes.manual import (
    for_quota,
    for_unknown_maximum,
    more_addresses_step,
    with_node_pool_remedy,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.diagnoses.capacity.at_maximum import (
    OBSTACLE_STEPS,
    AutoscalerHeldBack,
    NoPodSlot,
    scale_up_of,
    slot_holders,
)
from kschedx.diagnosis.explain.diagnoses.capacity.full import (
    NodesFull,
    PreemptionRefused,
    ResourceUsedUp,
    deciding_defaults,
)
from kschedx.diagnosis.explain.diagnoses.capacity.lacks_room import (
    shortage_of,
)
from kschedx.diagnosis.explain.diagnoses.capacity.large_request import (
    MeantRequest,
    PodTooLarge,
    RequestRaised,
)
from kschedx.diagnosis.explain.diagnoses.capacity.not_offered import (
    HUGE_PAGES,
    DevicesUnhealthy,
    ResourceMissing,
)
from kschedx.diagnosis.explain.diagnoses.waiting import (
    TerminationStuck,
    WaitsForTermination,
    node_is_down,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import is_worth_waiting, job_in_the_way
from kschedx.diagnosis.explain.leads.actors import ActorState
from kschedx.diagnosis.explain.resources.requests import Source
from kschedx.diagnosis.explain.resources.rows import KUBELET_RESOURCES
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.optional import RESOURCE_SLICE
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS, format_exact, scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.vertical_autoscaler import has_startup_boost
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.needs import GIVE_UP_SECONDS
from kschedx.model.cluster.operators import followers_of, operator_of_pod
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.printed_commands import describe_command, kubectl, log_command
from kschedx.model.cluster.round_amounts import round_amounts, round_up
from kschedx.model.cluster.use import ContainerUse, have_metrics_failed
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.injectors import amount_annotation
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.replay.autoscalers.reasons import Why
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.simulate.outcome import StopCode

# The fixes for nodes that are large enough for the pod, but whose resources are in use.

_MAX_HOLDERS: Final = 10
"""With more workloads that hold a resource, their names say nothing."""


def preemption_refused_steps(found: PreemptionRefused, evidence: Evidence) -> Iterator[ManualStep]:
    """A priority that does not preempt is meant to be first in line when other pods end."""
    if evidence.pod.spec.preemption_policy == PREEMPT_NEVER and (job := job_in_the_way(evidence)):
        step = advise_waiting(f"Wait until other pods finish, such as {job}")
        yield replace(step, result="it gets that room before pods of lower priority")


def resource_used_up_steps(found: ResourceUsedUp, evidence: Evidence) -> Iterator[ManualStep]:
    holders = _holders(shortage_of(evidence), evidence)
    others = [name for name in holders if name != evidence.own_workload]
    holding = _holding_pods(shortage_of(evidence), evidence)
    if others and not is_worth_waiting(evidence):
        step = ManualStep(
            f"Stop {join_few_names(others, 'or')}, if its owner can do without it",
            (Row(Label.HARM, "a stopped workload is down, and loses its unfinished work"),),
            result=(f"the {evidence.unit(found.resource).noun} that it holds can go to the pod"),
            remedy=RemedyKind.STOP_OTHER,
        ).with_check(
            checks.node_state(shortage_of(evidence).closest, "the age of the pods that hold it")
        )
        pods = [pod for pod in holding if evidence.workload_of(pod) == others[0]]
        yield with_stop(step, pods, evidence.snapshot)


def _holding_pods(shortage: Shortage, evidence: Evidence) -> list[Pod]:
    views = (view for node in shortage.nodes for view in evidence.cluster.nodes[node].pods)
    return [v.pod for v in views if v.requests.get(shortage.resource) and not v.terminating]


def _holders(shortage: Shortage, evidence: Evidence) -> list[str]:
    """Return the workloads that hold the resource; none if they are too many to name."""
    names = sorted(set(map(evidence.workload_of, _holding_pods(shortage, evidence))))
    return names if len(names) <= _MAX_HOLDERS else []


def nodes_full_steps(found: NodesFull, evidence: Evidence) -> Iterator[ManualStep]:
    if defaults := deciding_defaults(shortage_of(evidence), evidence):
        yield ManualStep(
            f"Lower the default {found.resource} request of {defaults[0]}, "
            "or give the containers explicit requests, if they use less",
            result="each pod frees room once it is recreated",
            diff=field_diff(
                defaults[0],
                f"spec.limits[Container].defaultRequest.{found.resource}",
                None,
                "LOWER_AMOUNT",
            ),
            remedy=RemedyKind.CORRECT_VALUE,
        ).with_check(
            Check(
                kubectl("top", "pods", checks.EVERYWHERE),
                "pods that use far less than the default",
            )
        )
    yield from _step_for_large_neighbour(shortage_of(evidence), evidence)


def _step_for_large_neighbour(shortage: Shortage, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield advice on the largest pod of a pinned pod's node, if half of its request will do."""
    resource = shortage.resource
    node = evidence.cluster.nodes[shortage.closest]
    is_pinned = len(evidence.cluster.nodes) > 1 and HOSTNAME in evidence.pod.spec.node_selector
    if not is_pinned or shortage.resources not in ((CPU,), (MEMORY,)) or not node.pods:
        return
    largest = max(node.pods, key=lambda view: view.requests.get(resource, 0))
    held = largest.requests.get(resource, 0)
    name = evidence.workload_of(largest.pod)
    lacks = round_up(resource, shortage.need(resource) - node.free(resource))
    # If half of its own request fits, a lower one is the fix.
    is_far = shortage.need(resource) > 2 * node.free(resource)
    if is_far and 2 * lacks <= held and name != evidence.own_workload and not largest.terminating:
        less = evidence.unit(resource).number(lacks, needed=True)
        container = max(
            largest.pod.spec.containers,
            key=lambda each: scheduler_amount(resource, each.resources.requests.get(resource, 0)),
        )
        if ContainerUse.of(largest.pod, container.name, resource, evidence.cluster):
            return  # there is no need to guess
        if have_metrics_failed(evidence.snapshot):
            return  # nobody can test the guess
        old = container.resources.requests.get(resource, 0)
        new = max(
            round_amounts(resource, 0, scheduler_amount(resource, old) - lacks + 1), default=0
        )
        field = f"spec.containers[{container.name}].resources.requests.{resource}"
        diff = field_diff(
            template_of(largest.pod, evidence), field, old, format_exact(resource, new)
        )
        yield ManualStep(
            f"Lower the {resource} request of {name} by {less}, if it uses less than it requests",
            result=f"the pod fits {node.name}",
            repairs_cause=True,
            look_for=f"the {resource} that it really uses",
            diff=diff if new > 0 else None,
            confirm=kubectl("top", "pod", largest.pod.name, "-n", largest.namespace),
            remedy=RemedyKind.STOP_OTHER,
        )


# The fixes for a request that exceeds every node, or that something has raised.


def _lower_request(meant: MeantRequest, evidence: Evidence) -> LowerRequest:
    return LowerRequest(
        meant.resource,
        meant.before,
        meant.after,
        meant.container,
        corrects_unit=not meant.as_in,
        as_in=meant.as_in,
        followers=followers_of(evidence.pod, meant.container, evidence.snapshot),
        keeps_limit=bool(operator_of_pod(evidence.pod, evidence.snapshot)),
    )


class PodTooLargeProposer(Proposer):
    diagnosis: PodTooLarge

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        found = self.diagnosis
        if (proven := found.proven_request(evidence)) is not None:
            # A request that nearly fits was meant, and an autoscaler may have a node for it.
            is_mistake = found.requested > 2 * found.usable or evidence.replay_autoscaler is None
            cut = _lower_request(proven, evidence)
            if is_mistake and not was_too_little(
                cut, evidence.pod, evidence.before or evidence.cluster
            ):
                yield (cut,)
        elif requests := found.wrong_units(evidence):
            yield tuple(_lower_request(request, evidence) for request in requests)

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise lowering the pod's requests, unless one of the offered fixes already does so."""
        shortage = shortage_of(evidence)
        lowering = LowerRequest | LowerPodRequest | CapRequest | InitStepsFirst
        most = {
            name: usable
            for name in shortage.short_everywhere
            if name != PODS and shortage.exceeds_all(name)
            if (usable := shortage.most_usable(name))
        }
        limits = [evidence.unit(name).amount(usable) for name, usable in most.items()]
        needless = evidence.what_if.outdated or evidence.gets_new_node
        if needless or not limits or any(isinstance(edit, lowering) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return
        notes = [Row(Label.HARM, "the app may run slowly or fail with less")]
        memory = shortage.most_usable(MEMORY) if MEMORY in shortage.short_everywhere else 0
        if refusal := refusal_of_memory({MEMORY: memory}, evidence.pod, evidence.cluster):
            notes.append(Row(Label.NOTE, f"{refusal}, so lower that too"))
        step = ManualStep(
            f"Lower the pod's requests to at most {join_names(limits)}, if that is enough for it",
            tuple(notes),
            result="the pod fits a node once that has no other workloads",
            repairs_cause=True,
            in_template=True,
        )
        yield with_lower_requests(step, most, evidence)


class RequestRaisedProposer(Proposer):
    diagnosis: RequestRaised

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Propose a request of its own for a container that has the default of a LimitRange."""
        found = self.diagnosis
        spec = evidence.pod.spec
        name = found.origin_of_request(evidence).container
        free = shortage_of(evidence).most_free(found.resource)

        def excess(pod: Pod) -> int:
            return evidence.cluster.view(pod).spec_requests.get(found.resource, 0) - free

        for container in (*spec.containers, *spec.init_containers):
            if found.source == Source.LIMIT_RANGE and container.name == name:
                edit = largest_request(evidence.pod, container, found.resource, excess)
                if edit:
                    yield (replace(edit, replaces_default=True),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        step = partial(
            ManualStep, result="a new pod requests less", remedy=RemedyKind.CORRECT_VALUE
        )
        if found.source == Source.VPA and found.resource == CPU and has_startup_boost(evidence.pod):
            action = f"Lower startupBoost in VerticalPodAutoscaler {found.name}, and delete the pod"
            key = f"{evidence.pod.namespace}/{found.name}"
            boost = {"type": "Factor", "factor": "LOWER_FACTOR"}
            owner = f"VerticalPodAutoscaler {found.name}"
            diff = field_diff(owner, "spec.startupBoost.cpu", None, boost)
            check = checks.manifest("vpa", key, "startupBoost, also in containerPolicies")
            yield step(action, diff=diff).with_check(check)
        if found.source != Source.INJECTED_CONTAINER:
            return
        if annotation := amount_annotation(found.name, found.resource):
            action = f"Lower the request of {found.name} with the pod annotation {annotation}"
            diff = metadata_diff(
                evidence, "annotations", annotation, self._fitting_amount(evidence)
            )
            yield step(action, in_template=True, diff=diff)
        else:
            action = f"Lower the request of {found.name} in the webhook that injects it"
            yield step(action).with_check(
                checks.get("mutatingwebhookconfigurations", look_for="the injector")
            )

    def _fitting_amount(self, evidence: Evidence) -> str:
        """Return the largest request of the injected container with which the pod fits."""
        found = self.diagnosis
        shortage = shortage_of(evidence)
        lacks = shortage.need(found.resource) - shortage.most_free(found.resource)
        own = (c.resources.requests for c in evidence.pod.spec.containers if c.name == found.name)
        left = scheduler_amount(found.resource, next(own, {}).get(found.resource, 0)) - lacks
        return format_exact(found.resource, left) if left > 0 else "AMOUNT"


# The fixes for a resource that the nodes do not offer, or only in part.


def devices_unhealthy_steps(found: DevicesUnhealthy, evidence: Evidence) -> Iterator[ManualStep]:
    action = f"Read in the log of the device plugin on {found.node} why it holds devices back"
    on_node = f"--field-selector=spec.nodeName={found.node}"
    pods = kubectl("get", "pods", "--all-namespaces", on_node)
    yield replace(
        reading_step(action, pods, look_for="the device plugin's pod"), repairs_cause=True
    )


_AGENTS: Final = checks.get(
    "daemonsets", checks.EVERYWHERE, look_for="one that should publish it, with too few Ready pods"
)


class ResourceMissingProposer(Proposer):
    diagnosis: ResourceMissing

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        if found.similar or is_worth_waiting(evidence):
            return
        if found.resource.startswith(HUGE_PAGES):
            size = found.resource.removeprefix(HUGE_PAGES)
            yield ManualStep(
                f"Reserve huge pages of {size} on a node's host, and restart its kubelet",
                (Row(Label.HARM, "the node has that much less memory for other pods"),),
                result=f"the node offers {found.resource}",
                remedy=RemedyKind.CREATE_MISSING,
            ).with_check(
                checks.on_node(
                    "the node", "grep -r . /sys/kernel/mm/hugepages", "nr_hugepages of that size"
                )
            )
        elif found.resource in KUBELET_RESOURCES:
            node = shortage_of(evidence).nodes[0]
            yield reading_step(
                f"Read in the log and the configuration of the kubelet on {node} "
                f"why it does not report {found.resource}",
                kubectl("describe", "node", node),
                look_for="Capacity and Allocatable",
            )
        else:
            yield from self._plugin_steps(evidence)

    def _plugin_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        actor = found.actor(evidence)
        step = partial(ManualStep, result=f"a node offers {found.resource}")
        notes = (Row(Label.NOTE, actor.known.check),) if actor.known.check else ()
        if not actor.known.per_node:
            yield step(actor.known.check).with_check(
                checks.warnings("", f"those that name {found.resource}")
            )
        elif actor.state is ActorState.READY and actor.pod:
            doubt = "" if found.hardware else ", if that has one"
            action = f"Find out why the plugin finds no device on {actor.node}{doubt}"
            yield step(
                action, notes, confirm=log_command(actor.pod), look_for="errors of the driver"
            )
        elif actor.state is ActorState.UNKNOWN and not actor.known.name:
            nodes = join_few_names(shortage_of(evidence).nodes)
            yield step(
                f"Install or repair the agent that publishes {found.resource} on {nodes}, "
                "or wait if it was set up just now"
            ).with_check(_AGENTS)
        elif actor.state in (ActorState.UNKNOWN, ActorState.ABSENT):
            where = (
                join_few_names(found.hardware)
                or "the nodes that have the hardware, if there are any"
            )
            verb = "Install" if actor.state is ActorState.ABSENT else "Install or repair"
            uses_claims = bool(evidence.snapshot.all(RESOURCE_SLICE.if_loaded))
            remedy = RemedyKind.CREATE_MISSING if uses_claims else RemedyKind.REPAIR_COMPONENT
            yield step(f"{verb} {actor.name} on {where}", notes, remedy=remedy).with_check(_AGENTS)

    def allows(self, edits: Edits) -> bool:
        """Veto a new node if it would have the same fault as the existing ones."""
        faulty = self.diagnosis.hardware or self.diagnosis.resource in KUBELET_RESOURCES
        return not (faulty and any(isinstance(edit, AddNode) for edit in edits))


# The fixes for nodes that run their maximum of pods, and an autoscaler that can add none.


def no_pod_slot_steps(found: NoPodSlot, evidence: Evidence) -> Iterator[ManualStep]:
    held = (
        None if is_worth_waiting(evidence) else slot_holders(shortage_of(evidence).nodes, evidence)
    )
    # Replicas are no leak as long as they work, unless one other workload has all these slots.
    pods = held.pods if held else ()
    owners = {evidence.workload_of(pod) for pod in pods}
    work = all(
        p.ready and workload_kind(p.metadata.controller).recreates_deleted_pods for p in pods
    )
    if held and not (work and (len(owners) > 1 or owners == {evidence.own_workload})):
        selector = ("-l", held.selector) if held.selector else ()
        step = reading_step(
            f"Check whether the pods {held.description} are all needed",
            kubectl("get", "pods", "-n", held.pods[0].namespace, *selector),
            look_for="leaked or failing pods: repair what creates them, then delete them",
        )
        yield replace(step, remedy=RemedyKind.STOP_OTHER, repairs_cause=True)
    if found.by_addresses:
        yield more_addresses_step(evidence.cluster.nodes[shortage_of(evidence).closest], evidence)


_LOOK_FOR: Final = {
    Obstacle.LIMIT: "which limit is reached",
    Obstacle.QUOTA: "the cloud's error",
    Obstacle.NO_MACHINE: "the cloud's error",
    Obstacle.NOT_READY: "unready and unregistered nodes",
    Obstacle.FAULT: "the last error",
}


_KARPENTER_FAULTS: Final = {
    Why.ONCE_READY: "Repair the NodeClass of {group}, so that it is ready",
    Why.NEVER_JOINED: (
        "Check the image, user data, role and network in the NodeClass, and undo a recent change"
    ),
}


def autoscaler_held_back_steps(
    found: AutoscalerHeldBack, evidence: Evidence
) -> Iterator[ManualStep]:
    scale_up = scale_up_of(evidence)
    if has_pool_fix(evidence):
        return
    if found.obstacle == Obstacle.LIMIT and _higher_maximum_was_tried(evidence):
        return
    confirm = describe_command(evidence.pod)
    if found.autoscaler == KARPENTER and (not scale_up.event or found.obstacle == Obstacle.FAULT):
        confirm = kubectl("describe", "nodepools,nodeclaims")
    elif scale_up.event is None or found.obstacle in (
        Obstacle.NOT_READY,
        Obstacle.FAULT,
    ):
        confirm = status_command(evidence.cluster)
    states = (view.node.readiness for view in evidence.cluster.nodes.values())
    is_young = (evidence.waited_seconds or 0) <= GIVE_UP_SECONDS
    if found.obstacle == Obstacle.NOT_READY and is_young and set(states) == {"True"}:
        wait = advise_waiting("Wait a few minutes, as all nodes are Ready")
        yield replace(wait, confirm=confirm, look_for="machines that do not register")
        return
    is_fault = found.obstacle in (Obstacle.NOT_READY, Obstacle.FAULT)
    remedy = RemedyKind.REPAIR_COMPONENT if is_fault else RemedyKind.RAISE_LIMIT
    if found.obstacle == Obstacle.NO_MACHINE and found.autoscaler != KARPENTER:
        remedy = RemedyKind.NEW_POOL  # a node group has one instance type
    step = ManualStep(
        _action(found, scale_up, evidence),
        confirm=confirm,
        look_for=_LOOK_FOR[Obstacle(found.obstacle)],
        result=f"{found.autoscaler} can add a node at its next try",
        remedy=remedy,
        repairs_cause=True,
    )
    if found.obstacle == Obstacle.FAULT and _known_fault(scale_up) is None:
        step = replace(step, notes=(NO_FIX,), result="", changes=False, always=True)
    if any(fixes.limit_hit for fixes in pool_fixes(evidence).values()):
        step = replace(step, why_untested="the search for a value that is enough was cut short")
    is_of_group = scale_up.event is not None and not scale_up.event.is_cluster_limit
    if found.obstacle == Obstacle.LIMIT and is_of_group and _common_group(evidence):
        like = shortage_of(evidence).closest
        step = for_unknown_maximum(step, like, evidence)
    yield for_quota(with_node_pool_remedy(step, scale_up, evidence), scale_up, evidence)


def _known_fault(scale_up: ScaleUpReport) -> Why | None:
    """Return the fault of Karpenter, if it is one with a known repair."""
    nearest = scale_up.forecast.nearest
    cause = scale_up.forecast.trouble or (nearest.reason if nearest else None)
    return cause.why if cause is not None and cause.why in _KARPENTER_FAULTS else None


def _action(found: AutoscalerHeldBack, scale_up: ScaleUpReport, evidence: Evidence) -> str:
    action = OBSTACLE_STEPS[Obstacle(found.obstacle)]
    group = f"a {scale_up.groups} that suits the pod"
    if scale_up.event is None and scale_up.nearest is not None:
        group = f"{scale_up.groups} {scale_up.nearest.name}"
    elif found.autoscaler != KARPENTER and (name := _common_group(evidence)):
        group = f"{scale_up.groups} {name}, or of another one that suits the pod"
    if (fault := _known_fault(scale_up)) is not None:
        action = _KARPENTER_FAULTS[fault]
    limit = "limit" if found.autoscaler == KARPENTER else "maximum size"
    if scale_up.event is not None and scale_up.event.is_cluster_limit:
        quota = _capacity_quota(evidence)
        limit, group = ("limit", quota) if quota else ("cluster-wide limit", found.autoscaler)
    return action.format(limit=limit, group=group, autoscaler=found.autoscaler)


def _higher_maximum_was_tried(evidence: Evidence) -> bool:
    """Return whether the search for fixes has replayed the pod's node groups without maxima."""
    scale_up = scale_up_of(evidence)
    waiting = evidence.waiting_outcome
    is_stuck = waiting is None or bool(waiting.stop and waiting.stop.code is StopCode.NO_NODE)
    is_known = scale_up.event is None and bool(scale_up.forecast.suitable_groups)
    return is_known and is_stuck and bool(evidence.autoscaler and evidence.waiting)


def _capacity_quota(evidence: Evidence) -> str:
    """Return the CapacityQuota that the autoscaler's event names, with its kind; else ""."""
    events = events_of(evidence.snapshot, evidence.pod, "NotTriggerScaleUp")
    phrases = filter(None, (event.phrase(Meaning.CLUSTER_LIMIT) for event in events))
    names = (name for phrase in phrases for name in phrase.names)
    return next((name.replace("/", " ") for name in names if name.startswith("CapacityQuota/")), "")


def _common_group(evidence: Evidence) -> str:
    """Return the pool of the nodes that lack room; empty unless labels show exactly one."""
    pool, *others = evidence.target_pools.all_pools.containing(shortage_of(evidence).nodes)
    return pool.name if pool.is_labelled and not others else ""


# The fixes for a pod that needs what old or terminating pods hold.


def termination_stuck_steps(found: TerminationStuck, evidence: Evidence) -> Iterator[ManualStep]:
    namespace, _, name = found.pod.partition("/")
    confirm = kubectl("describe", "pod", name, "-n", namespace)
    pod = evidence.snapshot.all(Pod)[found.pod]
    if node_is_down(pod, evidence):
        host = pod.spec.node_name
        step = reading_step(
            f"Bring node {host} back, or remove it",
            kubectl("describe", "node", host),
            look_for="since when it does not report",
        )
        yield replace(step, remedy=RemedyKind.OPEN_NODE, repairs_cause=True)
    else:
        yield reading_step(
            f"Find out why pod {name} does not end",
            confirm,
            look_for="its finalizers, and events such as FailedKillPod",
        )


def waits_for_termination_steps(
    found: WaitsForTermination, evidence: Evidence
) -> Iterator[ManualStep]:
    pods = inflect(len(found.pods), "pod", "pods")
    yield advise_waiting(f"Wait for the terminating {pods} to end")
