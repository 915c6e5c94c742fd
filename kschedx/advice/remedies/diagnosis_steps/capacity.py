"""The manual steps for a Pending pod whose nodes are large enough, but are taken by other pods.

For example, other workloads hold all the GPUs, or a terminating pod does not release its room. Each
public function belongs to one diagnosis, and `table.py` maps the diagnosis's code to it. The
`Evidence` is all that is known about the pod, and its `Shortage` says which resource the nodes
lack. `shortage.closest_node` is the node that comes closest to fitting the pod. A pod
`is_worth_waiting` for if a preemption or a new node will give it a place anyway.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.commands.stopping import with_stop_command
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    template_diff_heading,
)
from kschedx.advice.remedies.new_nodes.manual import (
    more_addresses_step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.diagnoses.capacity.at_maximum import (
    NoPodSlot,
    slot_holders,
)
from kschedx.diagnosis.diagnoses.capacity.full import (
    NodesFull,
    PreemptionRefused,
    ResourceUsedUp,
    limit_range_filling_node,
)
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    shortage_of,
)
from kschedx.diagnosis.diagnoses.waiting import (
    TerminationStuck,
    WaitsForTermination,
    node_is_down,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import is_worth_waiting, job_in_the_way
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, format_exact, scheduler_amount
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.round_amounts import round_amounts, round_up
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.use import ContainerUse, have_metrics_failed
from kschedx.rows.row import Label, Row

_MAX_HOLDERS: Final = 10
"""If more workloads than this hold a resource, a list of their names would not help."""


def preemption_refused_steps(
    diagnosis: PreemptionRefused, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to wait for a Job to finish, if the pod has preemptionPolicy Never."""
    # A priority that does not preempt is meant to put the pod first in line when other pods end.
    if evidence.pod.spec.preemption_policy == PREEMPT_NEVER and (job := job_in_the_way(evidence)):
        step = advise_waiting(f"Wait until other pods finish, such as {job}")
        # The scheduler reserves nothing for it, and tries other pods while it is in back-off.
        yield replace(
            step, expected_result="it may get that room, unless another waiting pod takes it first"
        )


def resource_used_up_steps(diagnosis: ResourceUsedUp, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to stop one of the other workloads that hold the resource."""
    shortage = shortage_of(evidence)
    other_workloads = [
        name for name in _holding_workloads(shortage, evidence) if name != evidence.own_workload
    ]
    holding_pods = _holding_pods(shortage, evidence)
    if not other_workloads or is_worth_waiting(evidence):
        return
    resource_noun = evidence.display_unit(diagnosis.resource).noun
    step = ManualStep(
        f"Stop {join_few_names(other_workloads, 'or')}, if its owner can do without it",
        (Row(Label.HARM, "a stopped workload is down, and loses its unfinished work"),),
        expected_result=f"the {resource_noun} that it holds can go to the pod",
        remedy=RemedyKind.STOP_OTHER,
    ).with_check(checks.node_state(shortage.closest_node, "the age of the pods that hold it"))
    # The command is for the first of these workloads.
    pods = [pod for pod in holding_pods if evidence.workload_of(pod) == other_workloads[0]]
    yield with_stop_command(step, pods, evidence.snapshot)


def _holding_pods(shortage: Shortage, evidence: Evidence) -> list[Pod]:
    """Return the pods on the full nodes that request the resource, and are not terminating."""
    views = (view for node in shortage.nodes for view in evidence.cluster.nodes[node].pods)
    return [
        holder.pod
        for holder in views
        if holder.requests.get(shortage.resource) and not holder.terminating
    ]


def _holding_workloads(shortage: Shortage, evidence: Evidence) -> list[str]:
    """Return the workloads that hold the resource; none if they are too many to name."""
    names = sorted(set(map(evidence.workload_of, _holding_pods(shortage, evidence))))
    return names if len(names) <= _MAX_HOLDERS else []


def nodes_full_steps(diagnosis: NodesFull, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to lower the default requests that fill a node, or a large pod's request."""
    if defaults := limit_range_filling_node(shortage_of(evidence), evidence):
        limit_range, _ = defaults
        yield ManualStep(
            f"Lower the default {diagnosis.resource} request of {limit_range}, "
            "or give the containers explicit requests, if they use less",
            expected_result="each pod frees room once it is recreated",
            diff=field_diff(
                limit_range,
                f"spec.limits[Container].defaultRequest.{diagnosis.resource}",
                None,
                "LOWER_AMOUNT",
            ),
            remedy=RemedyKind.CORRECT_VALUE,
        ).with_check(
            Check(
                kubectl("top", "pods", checks.ALL_NAMESPACES_FLAG),
                "pods that use far less than the default",
            )
        )
    yield from _step_for_large_neighbour(shortage_of(evidence), evidence)


def _step_for_large_neighbour(shortage: Shortage, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to lower the request of the largest pod on the one node that a pod selects.

    This is a guess. It is made only if that pod would keep at least half of its request.
    """
    resource = shortage.resource
    node = evidence.cluster.nodes[shortage.closest_node]
    is_pinned = len(evidence.cluster.nodes) > 1 and HOSTNAME in evidence.pod.spec.node_selector
    if not is_pinned or shortage.resources not in ((CPU,), (MEMORY,)) or not node.pods:
        return
    largest = max(node.pods, key=lambda view: view.requests.get(resource, 0))
    name = evidence.workload_of(largest.pod)
    missing = round_up(resource, shortage.requested_amount(resource) - node.free(resource))
    if shortage.requested_amount(resource) <= 2 * node.free(resource):
        return  # half of the waiting pod's own request fits, so the fix is to lower that
    can_spare = 2 * missing <= largest.requests.get(resource, 0)
    if not can_spare or name == evidence.own_workload or largest.terminating:
        return

    amount = evidence.display_unit(resource).format_number(missing, needed=True)
    container = max(
        largest.pod.spec.containers,
        key=lambda each: scheduler_amount(resource, each.resources.requests.get(resource, 0)),
    )
    if ContainerUse.of(largest.pod, container.name, resource, evidence.cluster):
        return  # its use is measured, so there is no need to guess
    if have_metrics_failed(evidence.snapshot):
        return  # the user could not check the guess with kubectl top
    old_request = container.resources.requests.get(resource, 0)
    highest_that_helps = scheduler_amount(resource, old_request) - missing
    new_request = max(round_amounts(resource, 0, highest_that_helps + 1), default=0)
    diff = field_diff(
        template_diff_heading(largest.pod, evidence),
        f"spec.containers[{container.name}].resources.requests.{resource}",
        old_request,
        format_exact(resource, new_request),
    )
    yield ManualStep(
        f"Lower the {resource} request of {name} by {amount}, if it uses less than it requests",
        expected_result=f"the pod fits {node.name}",
        repairs_cause=True,
        look_for=f"the {resource} that it really uses",
        diff=diff if new_request > 0 else None,
        confirm_command=kubectl("top", "pod", largest.pod.name, "-n", largest.namespace),
        remedy=RemedyKind.STOP_OTHER,
    )


def no_pod_slot_steps(diagnosis: NoPodSlot, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for nodes that run their maximum number of pods.

    If one group of pods takes most of the slots, those pods may have leaked. If the nodes' IP
    addresses set the maximum, the advice is to get more addresses.
    """
    holders = None
    if not is_worth_waiting(evidence):
        holders = slot_holders(shortage_of(evidence).nodes, evidence)
    if holders and not _are_ordinary_replicas(holders.pods, evidence):
        selector = ("-l", holders.selector) if holders.selector else ()
        step = reading_step(
            f"Check whether the pods {holders.description} are all needed",
            kubectl("get", "pods", "-n", holders.pods[0].namespace, *selector),
            look_for="leaked or failing pods: repair what creates them, then delete them",
        )
        yield replace(step, remedy=RemedyKind.STOP_OTHER, repairs_cause=True)
    if diagnosis.by_addresses:
        yield more_addresses_step(
            evidence.cluster.nodes[shortage_of(evidence).closest_node], evidence
        )


def _are_ordinary_replicas(pods: Sequence[Pod], evidence: Evidence) -> bool:
    """Return whether the pods are Ready replicas that give no reason to suspect a leak.

    They are suspect all the same if a single other workload has all of them.
    """
    workloads = {evidence.workload_of(pod) for pod in pods}
    are_ready_replicas = all(
        pod.ready and workload_kind(pod.metadata.controller).recreates_deleted_pods for pod in pods
    )
    return are_ready_replicas and (len(workloads) > 1 or workloads == {evidence.own_workload})


def termination_stuck_steps(
    diagnosis: TerminationStuck, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a pod that waits for the room of another, which does not terminate."""
    namespace, _, name = diagnosis.pod.partition("/")
    describe_pod = kubectl("describe", "pod", name, "-n", namespace)
    pod = evidence.snapshot.all(Pod)[diagnosis.pod]
    if node_is_down(pod, evidence):
        node_name = pod.spec.node_name
        step = reading_step(
            f"Bring node {node_name} back, or remove it",
            kubectl("describe", "node", node_name),
            look_for="since when it does not report",
        )
        yield replace(step, remedy=RemedyKind.OPEN_NODE, repairs_cause=True)
    else:
        yield reading_step(
            f"Find out why pod {name} does not end",
            describe_pod,
            look_for="its finalizers, and events such as FailedKillPod",
        )


def waits_for_termination_steps(
    diagnosis: WaitsForTermination, evidence: Evidence
) -> Iterator[ManualStep]:
    pods = inflect(len(diagnosis.pods), "pod", "pods")
    yield advise_waiting(f"Wait for the terminating {pods} to end")
