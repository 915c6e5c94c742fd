"""Advice on getting a Pending pod a suitable machine, where no simulation can test the result.

Examples are "raise the cloud's quota" and "add a NodePool with this label". Each is a `ManualStep`:
an action in words, with a command or a diff if one is known, and a check of whether it has worked.
`Evidence` is what is known about the pod, and its `scale_up` says how the autoscaler reacts to it.
"""

from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import status_command
from kschedx.advice.edits.cloud_pools import (
    CloudPool,
    cloud_command,
    cloud_names_of_node,
    cluster_names,
    lookup_rows,
    with_cloud_commands,
)
from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, source_row
from kschedx.advice.remedies.autoscaler.pools import advice_for_unsuitable_pool, has_pool_fix
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.diagnosis_steps.own_spec import diff_of_edits, toleration_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.autoscaling.cloud_errors import needed_limit, quota_name
from kschedx.diagnosis.autoscaling.refusal import is_outside_node_pools
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.diagnoses.capacity.at_maximum import (
    OBSTACLE_STEPS,
    AutoscalerHeldBack,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS
from kschedx.model.api.selectors import IN
from kschedx.model.cluster.nodes.node_kinds import is_one_computer
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import describe_command
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.ecosystem.clouds import (
    AWS,
    EKS,
    FARGATE_PROFILE,
    FIRST_GROUP_LOOKUPS,
    GLOBAL_QUOTA_SUFFIX,
    NEW_POOL,
    cloud_of,
    safe_names,
)
from kschedx.model.ecosystem.karpenter import FAMILY_LABELS, INSTANCE_TYPE, SIZE_LABELS, ZONE
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, KARPENTER
from kschedx.model.ecosystem.node_kinds import MAX_PODS_IN_DEFAULT_RANGE, MORE_SLOTS
from kschedx.model.snapshot.group_members import group_creator
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.commands.new_pools import NewPool

_RESULT_NODE_IS_ADDED: Final = "the autoscaler can add a node for the pod"


def larger_machine_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to enlarge the machine of a cluster on one computer, such as kind.

    It applies if the pod lacks nothing but cpu or memory.
    """
    shortage = evidence.shortage
    # `other_rejection_groups` has nodes that the pod may use, but that reject it for another
    # reason.
    if shortage is None or shortage.other_rejection_groups or not is_one_computer(evidence.cluster):
        return
    if {CPU, MEMORY}.issuperset(shortage.resources):
        yield ManualStep(
            f"Give the machine or VM that runs the cluster more {join_names(shortage.resources)}",
            (Row(Label.HARM, "usually restarts the cluster"),),
            expected_result="the node has more room for the pod",
            remedy=RemedyKind.ADD_MACHINES,
        ).with_check(
            Check(
                CommandLine.of("docker", "info"),
                "CPUs and Total Memory, if Docker runs the cluster",
            )
        )


def node_group_steps(evidence: Evidence, proposer: Proposer) -> Iterator[ManualStep]:
    """Yield at most one step that lets the autoscaler add a node for the pod.

    `proposer` has the pod's diagnosis, and knows which edits suit that diagnosis.
    """
    scale_up = evidence.scale_up
    make_step = partial(
        ManualStep,
        expected_result=_RESULT_NODE_IS_ADDED,
        confirm_command=describe_command(evidence.pod),
        look_for="a new event of the autoscaler that announces a node",
    )
    if scale_up is None or is_outside_node_pools(evidence):
        return
    has_tested_fix = has_pool_fix(evidence)
    if scale_up.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA):
        # The diagnosis AutoscalerHeldBack already comes with this step.
        if not (has_tested_fix or isinstance(proposer.diagnosis, AutoscalerHeldBack)):
            action = OBSTACLE_STEPS[scale_up.obstacle]
            step = make_step(action, remedy=RemedyKind.RAISE_LIMIT, repairs_cause=True)
            step = with_node_pool_diff(step, scale_up, evidence)
            yield with_cloud_quota_advice(step, scale_up, evidence)
    elif creator := _awaited_group_creator(evidence, proposer):
        yield advise_waiting(f"Wait a few minutes, as {creator} may create a node group for it")
    elif scale_up.event is None:
        # The autoscaler has reported nothing about the pod, so only its replay is known.
        # `unsuitable_pool` is the pod's NodePool, if the nodes that it makes do not suit the pod.
        # A copy of any node will do, to ask whether new nodes suit the diagnosis at all.
        any_new_node = tuple(map(AddNode.of, islice(evidence.cluster.nodes.values(), 1)))
        if not has_tested_fix and scale_up.unsuitable_pool and proposer.allows(any_new_node):
            step = make_step(advice_for_unsuitable_pool(scale_up), remedy=RemedyKind.NEW_POOL)
            yield with_node_pool_diff(step, scale_up, evidence)
    elif scale_up.event.taint_text:
        # The autoscaler's event says that only taints keep the pod off its node groups.
        taint_key = scale_up.event.taint_key
        taint = scale_up.event.taint_text if taint_key else f"the {scale_up.group_noun}'s taint"
        note = f"removing the taint from the {scale_up.group_noun} instead opens it to all pods"
        borrows = _keeps_pod_off_nodes_of_others(taint_key, evidence)
        step = make_step(
            f"Add a toleration for {taint}, if the pod may use such nodes",
            (Row(Label.NOTE, note, is_detail=True),),
            remedy=RemedyKind.BORROW_NODES if borrows else RemedyKind.ADD_TOLERATION,
            repairs_cause=not borrows,
            changes_template=True,
        )
        yield replace(step, diff=toleration_diff(evidence, taint_key or "TAINT_KEY"))
    elif scale_up.event.unmet_requirements_text:
        # The event names requirements of the pod that no node group meets.
        note = "a group without nodes needs node-template tags that name its labels"
        may_lack_tags = (
            scale_up.autoscaler == CLUSTER_AUTOSCALER and scale_up.event.reports_selector_mismatch
        )
        yield make_step(
            f"Give {scale_up.autoscaler} a {scale_up.group_noun} "
            f"that suits the pod's {scale_up.event.unmet_requirements_text}",
            (Row(Label.NOTE, note),) if may_lack_tags else (),
            remedy=RemedyKind.NEW_POOL,
            repairs_cause=True,
        )


def _keeps_pod_off_nodes_of_others(taint_key: str, evidence: Evidence) -> bool:
    """Return whether nodes in service have the taint, while the pod's own nodes are only full.

    A tainted group without any node may have been made for this very pod.
    """
    cluster = evidence.cluster
    taints = (taint for view in cluster.nodes.values() for taint in view.node.spec.taints)
    if not any(taint.key == taint_key for taint in taints):
        return False
    return UsableNodes.of(evidence.attempt, cluster, cannot_grow=False).are_only_full


def _awaited_group_creator(evidence: Evidence, proposer: Proposer) -> str:
    """Return the cloud feature that may yet create a node group for the pod; empty if none may.

    An example is "GKE Autopilot". It is worth waiting for only in the pod's first minutes.
    """
    scale_up = evidence.scale_up
    is_new_shortage = (
        evidence.shortage is not None and (evidence.waited_seconds or 0) <= RETRY_SECONDS
    )
    # `is_undecided` means that it is not known whether the autoscaler adds a node. Waiting is
    # advised only if the diagnosis has no edit to offer.
    if not (is_new_shortage and scale_up and scale_up.is_undecided) or any(
        proposer.edits(evidence)
    ):
        return ""
    return group_creator([view.node for view in evidence.cluster.nodes.values()])


# Diffs and checks for Karpenter's objects. Words in capitals are for the user to fill in.

_SUBNET_PLACEHOLDER: Final = "SUBNET_IN_ZONE"
_CHOICE_OF_MACHINES: Final = (INSTANCE_TYPE, *FAMILY_LABELS, *SIZE_LABELS, ZONE)
"""The labels by which a NodePool narrows its machines, the narrowest first."""
_ASK_WHO_SWITCHED_OFF: Final = Row(
    Label.ASK, "whoever set it to 0, which switches the NodePool off"
)


def with_node_pool_diff(
    step: ManualStep, scale_up: ScaleUpReport, evidence: Evidence
) -> ManualStep:
    """Return the step with a diff that lets the pod's Karpenter NodePool add a node.

    If the NodePool is not ready, the step gets a check of its node class instead. The step is
    unchanged if no single NodePool is concerned, or if no diff is known.
    """
    forecast = scale_up.forecast
    snapshot = evidence.snapshot
    # `likeliest_group` is the replayed result of the NodePool that comes closest to adding a node.
    # It is not used if an event of the autoscaler corrects or adds to the replay.
    nearest = None if scale_up.event else forecast.likeliest_group
    names = (
        [nearest.name]
        if nearest
        else [pool.name for pool in forecast.target_pools if pool.suits_pod]
    )
    node_pool = snapshot.get(NodePool, names[0]) if len(names) == 1 else None
    if node_pool is None or scale_up.autoscaler != KARPENTER:
        return step
    if nearest and nearest.reason and nearest.reason.kind is Why.ONCE_READY:
        node_class = node_pool.spec.template.spec.node_class_ref
        look_for = "the condition that is not True, and the field that it names"
        return step.with_check(checks.manifest(node_class.kind.lower(), node_class.name, look_for))
    if scale_up.obstacle is Obstacle.NO_MACHINE:
        diff = _diff_for_more_machines(node_pool)
        notes: list[Row] = []
    else:
        diff, notes = _diff_for_reason(nearest.reason if nearest else None, node_pool, evidence)
    if diff is None:
        return step
    if source := managed_by(node_pool, snapshot):
        notes.append(source_row(source))
    return replace(step, diff=diff, notes=(*step.notes, *notes))


def _diff_for_reason(
    reason: Reason | None, pool: NodePool, evidence: Evidence
) -> tuple[Diff | None, list[Row]]:
    """Return the diff that removes the `reason` why a NodePool adds no node, and notes on it.

    The diff is None if none is known for that reason.
    """
    diff = None
    notes = list[Row]()
    match reason:
        case Reason(Why.LIMIT_OF_ZERO, {"resource": str(resource)}):
            diff = _diff_for_higher_limit(pool, resource)
            notes = [_ASK_WHO_SWITCHED_OFF]
        case Reason(Why.LIMIT | Why.LIMIT_FOR_POD, {"resource": str(resource)}):
            diff = _diff_for_higher_limit(pool, resource)
        case Reason(Why.NODE_LIMIT):
            diff = _diff_for_higher_limit(pool, "nodes")
        case Reason(Why.POD_LABEL_UNDEFINED, {"label": str(key)}):
            label = {key: _required_value(key, evidence.pod)}
            path = "spec.template.metadata.labels"
            diff = diff_of(f"A copy of NodePool {pool.name}", {}, label, path)
        case Reason(Why.POD_LABEL_CLASH, {"label": str(key)}):
            diff = _diff_for_copy(pool, key, _required_value(key, evidence.pod))
            notes += [Row(Label.NOTE, "the copy's other requirements must allow such machines")]
        case Reason(Why.NO_SUBNET) | Reason(Why.NOT_FOR_SALE, {"offered": (_, *_)}):
            node_class = pool.spec.template.spec.node_class_ref
            name = f"{node_class.kind} {node_class.name}"
            diff = field_diff(name, "spec.subnetSelectorTerms", [], [{"id": _SUBNET_PLACEHOLDER}])
            notes += lookup_rows(AWS, [_SUBNET_PLACEHOLDER], cluster_names(AWS, evidence.cluster))
    return diff, notes


def _diff_for_higher_limit(pool: NodePool, resource: str) -> Diff:
    before = {resource: pool.spec.limits.get(resource)}
    return diff_of(f"NodePool {pool.name}", before, {resource: "HIGHER_LIMIT"}, "spec.limits")


def _diff_for_copy(pool: NodePool, key: str, value: str) -> Diff | None:
    """Return the diff for a copy of the NodePool that requires another value of a label.

    Return None if the NodePool has no `In` requirement for the label.
    """
    for rule in pool.spec.template.spec.requirements:
        if (rule.key, rule.operator) == (key, IN):
            path = f"spec.template.spec.requirements[{key}].values"
            return field_diff(f"A copy of NodePool {pool.name}", path, list(rule.values), [value])
    return None


def _diff_for_more_machines(pool: NodePool) -> Diff | None:
    """Return the diff that widens the NodePool's choice of machines; None if it has no list."""
    allowed = {rule.key: list(rule.values) for rule in pool.requirements if rule.operator == IN}
    for key in _CHOICE_OF_MACHINES:
        if key in allowed:
            path = f"spec.template.spec.requirements[{key}].values"
            values = allowed[key]
            return field_diff(f"NodePool {pool.name}", path, values, [*values, "ANOTHER"])
    return None


def _required_value(key: str, pod: Pod) -> str:
    """Return a value that the pod requires of a node label, or else the placeholder "VALUE"."""
    if key in pod.spec.node_selector:
        return pod.spec.node_selector[key]
    affinity = pod.spec.required_node_affinity
    terms = affinity.node_selector_terms if affinity else ()
    for term in terms:
        for rule in term.match_expressions:
            if rule.key == key and rule.operator == IN and rule.values:
                return rule.values[0]
    return "VALUE"


# Commands for the cloud provider's CLI, such as the request for a higher quota.


def with_cloud_quota_advice(
    step: ManualStep, scale_up: ScaleUpReport, evidence: Evidence
) -> ManualStep:
    """Return the step as advice to raise the cloud quota that stops the autoscaler.

    The step is unchanged if the obstacle is not a quota. It gets commands if the cloud is known.
    """
    if scale_up.obstacle is not Obstacle.QUOTA:
        return step
    nodes = (view.node for view in evidence.cluster.nodes.values())
    node = next(filter(cloud_of, nodes), None)
    name = quota_name(scale_up.failure_event)
    needed_vcpus = needed_limit(scale_up.failure_event)
    quota = f"quota {name}".rstrip()  # The name is empty if the cloud's error gives none.
    if node is None or (cloud := cloud_of(node)) is None:
        return replace(step, action=f"Raise the {quota} in your cloud account, or free some of it")

    # The values for the placeholders in the cloud's commands.
    names = cloud_names_of_node(cloud, node, evidence.snapshot)
    is_global = bool(cloud.global_quotas) and name.endswith(GLOBAL_QUOTA_SUFFIX)
    values = {**names, "dimensions": "" if is_global else f"region={names.get('region', 'REGION')}"}
    # Azure's error names the quota of a VM family as its API does, but not a quota for all VMs.
    if name.endswith("Family"):
        values |= safe_names([("quota_name", name)])
    if needed_vcpus:
        values["new_limit"] = needed_vcpus
    command = cloud_command(cloud.more_quota, values)

    in_region = f" in {names['region']}" if "region" in names and not is_global else ""
    how_far = f" to at least {needed_vcpus} vCPUs" if needed_vcpus else ", or free some of it"
    new_limit = f"a limit of {needed_vcpus} or more" if needed_vcpus else "a higher limit"
    ask_row = Row(Label.ASK, f"{cloud.name}, which may take days or refuse")
    return replace(
        step,
        command=command,
        notes=(*step.notes, ask_row, *lookup_rows(cloud, command.placeholders, values)),
        action=f"Raise the {cloud.name} {quota}{in_region}{how_far}",
        confirm_command=cloud_command(cloud.global_quotas if is_global else cloud.quotas, names),
        look_for=f"{new_limit} for that quota" if name else "a quota whose usage is near its limit",
    )


def higher_maximum_step(nodes: AddNode, evidence: Evidence) -> ManualStep:
    """Return the step that raises a pool's maximum, so that Cluster Autoscaler adds these nodes."""
    pool = evidence.target_pools.all_pools.by_node[nodes.copied_node]
    name = f"pool {pool.name}" if pool.is_labelled else f"the pool of {nodes.copied_node}"
    count = format_count(nodes.count, "node")
    step = ManualStep(
        f"Raise the maximum size of {name} by {count}",
        expected_result=f"{CLUSTER_AUTOSCALER} can add {count} at its next try",
        remedy=RemedyKind.RAISE_LIMIT,
        repairs_cause=True,
    )
    step = step.with_check(Check(status_command(evidence.cluster), "the pool's name and maxSize"))
    return with_pool_maximum_command(step, nodes.copied_node, evidence)


def with_pool_maximum_command(step: ManualStep, like: str, evidence: Evidence) -> ManualStep:
    """Return the step with the command that raises the maximum size of a node's pool.

    `like` is the node's name. The present maximum is unknown, so the command has a placeholder. The
    step is unchanged if the pool is not one of a known cloud.
    """
    pool = CloudPool.of(like, evidence.cluster)
    if pool is None:
        return step
    filled = pool.add_commands_to(
        step.instructions, (pool.kind.set_maximum_command,), {"maximum": "NEW_MAXIMUM"}
    )
    look_for = "NEW_MAXIMUM: more than the pool's maxSize"
    step = replace(step, notes=(*step.notes, *filled.hints), command=filled.command)
    return step.with_check(Check(status_command(evidence.cluster), look_for), "NEW_MAXIMUM")


def with_new_pool(step: ManualStep, nodes: AddNode, evidence: Evidence) -> ManualStep:
    """Return the step with the command that creates a pool of these nodes.

    If the pod's selector has to change for the new pool, the step also gets that diff. If no
    command is known, it gets a check of the present instance types.
    """
    pool = NewPool.of(nodes, FixScope(evidence.cluster, evidence.pod.namespace, evidence.pod))
    if pool is None:
        look_for = "the present instance type, to choose a larger one"
        return step.with_check(checks.get("nodes", "-L", INSTANCE_TYPE, look_for=look_for))
    filled = pool.add_command_to(step.instructions)
    selector_edits = tuple(pool.selector_edits())
    diff = diff_of_edits(evidence, *selector_edits) if selector_edits else None
    return replace(step, notes=(*step.notes, *filled.hints), command=filled.command, diff=diff)


def more_addresses_step(node: NodeView, evidence: Evidence) -> ManualStep:
    """Return the advice for a node whose IP addresses limit its number of pods."""
    slots = node.allocatable.get(PODS, 0)
    new_slots = min(2 * slots, MAX_PODS_IN_DEFAULT_RANGE)
    notes = []
    # The prefixes of the node's labels reveal its provider, which may have another way.
    for label_prefixes, note in MORE_SLOTS.items():
        if any(key.startswith(label_prefixes) for key in node.labels):
            notes.append(Row(Label.NOTE, note))
    step = ManualStep(
        "Use nodes with more addresses for pods, such as those of a new node pool",
        tuple(notes),
        expected_result="each node takes more pods",
        remedy=RemedyKind.NEW_POOL,
    )
    if new_slots <= slots:  # The node has as many slots as a default address range allows.
        return step.with_check(checks.node_pods(node.name, "pods that can go"))
    return with_new_pool(
        step, replace(AddNode.of(node), larger_resources=((PODS, new_slots),)), evidence
    )


# Commands for an EKS cluster with Fargate: to create a Fargate profile, or the first node group.


def with_first_node_group(step: ManualStep, cluster: ClusterView) -> ManualStep:
    """Return the step with the command that creates an EKS node group, if none exists to copy."""
    # A lookup is a command that finds the value of a placeholder. None can read an existing group.
    cluster_lookups = (lookup for lookup in AWS.lookups if "pool" not in lookup.command)
    cloud = replace(AWS, lookups=(*cluster_lookups, *FIRST_GROUP_LOOKUPS))
    values = {"new_pool": NEW_POOL, "labels": "", "eks_taints": "", "size": "NODES"}
    return with_cloud_commands(step, cloud, (EKS.create_command,), cluster, **values, most="NODES")


def with_fargate_profile(step: ManualStep, namespace: str, cluster: ClusterView) -> ManualStep:
    """Return the step with commands in front that create a Fargate profile for the namespace."""
    note = Row(Label.NOTE, f"all new pods of namespace {namespace} then go to Fargate")
    step = replace(step, notes=(*step.notes, note))
    names = safe_names([("namespace", namespace)])
    return with_cloud_commands(step, AWS, FARGATE_PROFILE, cluster, **names)
