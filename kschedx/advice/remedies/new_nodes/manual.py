"""The steps that get a pod a larger machine or a suitable node group, and are not simulated."""

from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import status_command
from kschedx.advice.edits.cloud_pools import (
    CloudPool,
    cluster_names,
    lookup_rows,
    names_of,
    with_cloud_commands,
)
from kschedx.advice.edits.edit import Wording
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, source_row
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, pool_advice
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.diagnosis_steps.own_spec import edit_diff, toleration_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.explain.autoscaling.cloud_errors import needed_limit, quota_name
from kschedx.diagnosis.explain.autoscaling.refusal import is_outside_node_pools
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.diagnoses.capacity.at_maximum import (
    OBSTACLE_STEPS,
    AutoscalerHeldBack,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS
from kschedx.model.api.selectors import IN
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.needs import RETRY_SECONDS
from kschedx.model.cluster.node_kinds import is_one_computer
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.printed_commands import describe_command
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.clouds import (
    AWS,
    EKS,
    FARGATE_PROFILE,
    FIRST_GROUP_LOOKUPS,
    GLOBAL_QUOTA,
    NEW_POOL,
    cloud_command,
    cloud_of,
    plain_names,
)
from kschedx.model.ecosystem.karpenter import FAMILY_LABELS, INSTANCE_TYPE, SIZE_LABELS, ZONE
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, KARPENTER
from kschedx.model.ecosystem.node_kinds import MAX_PODS_IN_DEFAULT_RANGE, MORE_SLOTS
from kschedx.model.snapshot.group_members import group_creator
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import Obstacle

_ADDS_NODE: Final = "the autoscaler can add a node for the pod"


def machine_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what stands for a new node in a cluster on one computer, such as kind."""
    shortage = evidence.shortage
    if shortage is None or shortage.others or not is_one_computer(evidence.cluster):
        return
    if {CPU, MEMORY}.issuperset(shortage.resources):
        yield ManualStep(
            (f"Give the machine or VM that runs the cluster more {join_names(shortage.resources)}"),
            (Row(Label.HARM, "usually restarts the cluster"),),
            result="the node has more room for the pod",
            remedy=RemedyKind.ADD_MACHINES,
        ).with_check(Check("docker info", "CPUs and Total Memory, if Docker runs the cluster"))


def node_group_steps(evidence: Evidence, proposer: Proposer) -> Iterator[ManualStep]:
    """Yield advice to add a matching node group, if the autoscaler has or gets none."""
    scale_up = evidence.scale_up
    confirm = describe_command(evidence.pod)
    look_for = "a new event of the autoscaler that announces a node"
    step = partial(ManualStep, result=_ADDS_NODE, confirm=confirm, look_for=look_for)
    if scale_up is None or is_outside_node_pools(evidence):
        return
    has_fix = has_pool_fix(evidence)
    if scale_up.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA):
        if not (has_fix or isinstance(proposer.diagnosis, AutoscalerHeldBack)):  # that has the step
            action = OBSTACLE_STEPS[scale_up.obstacle]
            found = step(action, remedy=RemedyKind.RAISE_LIMIT, repairs_cause=True)
            found = with_node_pool_remedy(found, scale_up, evidence)
            yield for_quota(found, scale_up, evidence)
    elif creator := _awaited_group_creator(evidence, proposer):
        yield advise_waiting(f"Wait a few minutes, as {creator} may create a node group for it")
    elif scale_up.event is None:
        new = tuple(map(AddNode.of, islice(evidence.cluster.nodes.values(), 1)))
        if not has_fix and scale_up.unsuitable_pool and proposer.allows(new):
            found = step(pool_advice(scale_up), remedy=RemedyKind.NEW_POOL)
            yield with_node_pool_remedy(found, scale_up, evidence)
    elif taint := scale_up.event.taint:
        which = taint if scale_up.event.taint_key else f"the {scale_up.groups}'s taint"
        action = f"Add a toleration for {which}, if the pod may use such nodes"
        other = f"removing the taint from the {scale_up.groups} instead opens it to all pods"
        notes = (Row(Label.NOTE, other, is_detail=True),)
        tolerate = step(
            action,
            notes,
            remedy=RemedyKind.ADD_TOLERATION,
            repairs_cause=True,
            in_template=True,
        )
        diff = toleration_diff(evidence, scale_up.event.taint_key or "TAINT_KEY")
        yield replace(tolerate, diff=diff)
    elif scale_up.event.mismatch:
        group = f"a {scale_up.groups} that suits the pod's {scale_up.event.mismatch}"
        tags = "a group without nodes needs node-template tags that name its labels"
        is_tagged = scale_up.autoscaler == CLUSTER_AUTOSCALER and scale_up.event.names_selector
        yield step(
            f"Give {scale_up.autoscaler} {group}",
            (Row(Label.NOTE, tags),) if is_tagged else (),
            remedy=RemedyKind.NEW_POOL,
            repairs_cause=True,
        )


def _awaited_group_creator(evidence: Evidence, proposer: Proposer) -> str:
    """Return the cloud feature that creates node groups, if it may still do so for this pod."""
    scale_up = evidence.scale_up
    is_due = evidence.shortage is not None and (evidence.waited_seconds or 0) <= RETRY_SECONDS
    if not (is_due and scale_up and scale_up.undecided) or any(proposer.edits(evidence)):
        return ""
    return group_creator([view.node for view in evidence.cluster.nodes.values()])


# The exact edits and Checks of Karpenter's objects for advice that no replay can test.

_SUBNET: Final = "SUBNET_IN_ZONE"
_CHOICE_OF_MACHINES: Final = (INSTANCE_TYPE, *FAMILY_LABELS, *SIZE_LABELS, ZONE)
"""The labels by which a NodePool narrows its machines, the narrowest first."""
_SWITCHED_OFF: Final = Row(Label.ASK, "whoever set it to 0, which switches the NodePool off")


def with_node_pool_remedy(
    step: ManualStep, scale_up: ScaleUpReport, evidence: Evidence
) -> ManualStep:
    """Add the edit that removes the obstacle of the pod's NodePool, or the Check that finds it."""
    forecast = scale_up.forecast
    snapshot = evidence.snapshot
    nearest = None if scale_up.event else forecast.nearest
    names = [nearest.name] if nearest else [each.name for each in forecast.own_pools if each.suits]
    pool = snapshot.get(NodePool, names[0]) if len(names) == 1 else None
    if pool is None or scale_up.autoscaler != KARPENTER:
        return step
    if nearest and nearest.reason and nearest.reason.why is Why.ONCE_READY:
        ref = pool.spec.template.spec.node_class_ref
        wanted = "the condition that is not True, and the field that it names"
        return step.with_check(checks.manifest(ref.kind.lower(), ref.name, wanted))
    if scale_up.obstacle is Obstacle.NO_MACHINE:
        diff = _more_machines(pool)
        notes = list[Row]()
    else:
        diff, notes = _edit_against(nearest.reason if nearest else None, pool, evidence)
    if diff is None:
        return step
    if source := managed_by(pool, snapshot):
        notes.append(source_row(source))
    return replace(step, diff=diff, notes=(*step.notes, *notes))


def _edit_against(
    reason: Reason | None, pool: NodePool, evidence: Evidence
) -> tuple[Diff | None, list[Row]]:
    diff = None
    notes = list[Row]()
    match reason:
        case Reason(Why.LIMIT_OF_ZERO, {"resource": str(resource)}):
            diff = _higher_limit(pool, resource)
            notes = [_SWITCHED_OFF]
        case Reason(Why.LIMIT | Why.LIMIT_FOR_POD, {"resource": str(resource)}):
            diff = _higher_limit(pool, resource)
        case Reason(Why.NODE_LIMIT):
            diff = _higher_limit(pool, "nodes")
        case Reason(Why.POD_LABEL_UNDEFINED, {"label": str(key)}):
            label = {key: _required_value(key, evidence.pod)}
            path = "spec.template.metadata.labels"
            diff = diff_of(f"A copy of NodePool {pool.name}", {}, label, path)
        case Reason(Why.POD_LABEL_CLASH, {"label": str(key)}):
            diff = _copy_with(pool, key, _required_value(key, evidence.pod))
            notes += [Row(Label.NOTE, "the copy's other requirements must allow such machines")]
        case Reason(Why.NO_SUBNET) | Reason(Why.NOT_FOR_SALE, {"offered": (_, *_)}):
            node_class = pool.spec.template.spec.node_class_ref
            name = f"{node_class.kind} {node_class.name}"
            diff = field_diff(name, "spec.subnetSelectorTerms", [], [{"id": _SUBNET}])
            notes += lookup_rows(AWS, _SUBNET, cluster_names(AWS, evidence.cluster))
    return diff, notes


def _higher_limit(pool: NodePool, resource: str) -> Diff:
    before = {resource: pool.spec.limits.get(resource)}
    return diff_of(f"NodePool {pool.name}", before, {resource: "HIGHER_LIMIT"}, "spec.limits")


def _copy_with(pool: NodePool, key: str, value: str) -> Diff | None:
    for rule in pool.spec.template.spec.requirements:
        if (rule.key, rule.operator) == (key, IN):
            path = f"spec.template.spec.requirements[{key}].values"
            return field_diff(f"A copy of NodePool {pool.name}", path, list(rule.values), [value])
    return None


def _more_machines(pool: NodePool) -> Diff | None:
    allowed = {each.key: list(each.values) for each in pool.requirements if each.operator == IN}
    for key in filter(allowed.__contains__, _CHOICE_OF_MACHINES):
        path = f"spec.template.spec.requirements[{key}].values"
        return field_diff(f"NodePool {pool.name}", path, allowed[key], [*allowed[key], "ANOTHER"])
    return None


def _required_value(key: str, pod: Pod) -> str:
    required = pod.spec.required_nodes
    terms = required.node_selector_terms if required else ()
    rules = (each for term in terms for each in term.match_expressions if each.key == key)
    values = (value for each in rules if each.operator == IN for value in each.values)
    return pod.spec.node_selector.get(key, next(values, "VALUE"))


# The commands in a cloud account for advice that is not simulated, such as a higher quota.


def for_quota(step: ManualStep, scale_up: ScaleUpReport, evidence: Evidence) -> ManualStep:
    """Name the cloud's quota in the step, with its commands. Other steps stay as they are."""
    if scale_up.obstacle is not Obstacle.QUOTA:
        return step
    nodes = (view.node for view in evidence.cluster.nodes.values())
    node = next(filter(cloud_of, nodes), None)
    name = quota_name(scale_up.failure)
    needed = needed_limit(scale_up.failure)
    quota = f"quota {name}".rstrip()
    if node is None or (cloud := cloud_of(node)) is None:
        return replace(step, action=f"Raise the {quota} in your cloud account, or free some of it")
    names = names_of(cloud, node, evidence.snapshot)
    is_global = bool(cloud.global_quotas) and name.endswith(GLOBAL_QUOTA)
    place = f" in {names['region']}" if "region" in names and not is_global else ""
    amount = f" to at least {needed} vCPUs" if needed else ", or free some of it"
    limit = f"a limit of {needed} or more" if needed else "a higher limit"
    values = {**names, "dimensions": "" if is_global else f"region={names.get('region', 'REGION')}"}
    # Azure's message has the name of a family as its API has it, but not that of a total.
    values |= plain_names([("quota_name", name)] if name.endswith("Family") else [])
    values |= {"new_limit": needed} if needed else {}
    command = cloud_command(cloud.more_quota, values)
    request = Row(Label.ASK, f"{cloud.name}, which may take days or refuse")
    return replace(
        step,
        command=command,
        notes=(*step.notes, request, *lookup_rows(cloud, command, values)),
        action=f"Raise the {cloud.name} {quota}{place}{amount}",
        confirm=cloud_command(cloud.global_quotas if is_global else cloud.quotas, names),
        look_for=f"{limit} for that quota" if name else "a quota whose usage is near its limit",
    )


def higher_maximum_step(nodes: AddNode, evidence: Evidence) -> ManualStep:
    """Return the step that lets Cluster Autoscaler add these nodes, which a simulation needed."""
    pool = evidence.target_pools.all_pools.by_node[nodes.like]
    name = f"pool {pool.name}" if pool.is_labelled else f"the pool of {nodes.like}"
    count = format_count(nodes.count, "node")
    step = ManualStep(
        f"Raise the maximum size of {name} by {count}",
        result=f"{CLUSTER_AUTOSCALER} can add {count} at its next try",
        remedy=RemedyKind.RAISE_LIMIT,
        repairs_cause=True,
    )
    step = step.with_check(Check(status_command(evidence.cluster), "the pool's name and maxSize"))
    return for_unknown_maximum(step, nodes.like, evidence)


def for_unknown_maximum(step: ManualStep, like: str, evidence: Evidence) -> ManualStep:
    """Add the command that raises the maximum of a node's pool, whose limits were not read."""
    pool = CloudPool.of(like, evidence.cluster)
    if pool is None:
        return step
    made = pool.fill(step.instructions, (pool.kind.maximum,), {"maximum": "NEW_MAXIMUM"})
    look_for = "NEW_MAXIMUM: more than the pool's maxSize"
    step = replace(step, notes=(*step.notes, *made.hints), command=made.command)
    return step.with_check(Check(status_command(evidence.cluster), look_for))


def with_new_pool(step: ManualStep, nodes: AddNode, evidence: Evidence) -> ManualStep:
    """Add the command that creates a pool of these nodes, and the change of a selector for it."""
    from kschedx.advice.commands.new_pools import NewPool

    pool = NewPool.of(nodes, Wording(evidence.cluster, evidence.pod.namespace, evidence.pod))
    if pool is None:
        look_for = "the present instance type, to choose a larger one"
        return step.with_check(checks.get("nodes", "-L", INSTANCE_TYPE, look_for=look_for))
    made = pool.fill(step.instructions)
    selectors = tuple(pool.selector_edits())
    diff = edit_diff(evidence, *selectors) if selectors else None
    return replace(step, notes=(*step.notes, *made.hints), command=made.command, diff=diff)


def more_addresses_step(node: NodeView, evidence: Evidence) -> ManualStep:
    """Return the advice for a node whose IP addresses limit its number of pods."""
    slots = min(2 * node.allocatable.get(PODS, 0), MAX_PODS_IN_DEFAULT_RANGE)
    ways = (
        way for marks, way in MORE_SLOTS.items() if any(k.startswith(marks) for k in node.labels)
    )
    step = ManualStep(
        "Use nodes with more addresses for pods, such as those of a new node pool",
        tuple(Row(Label.NOTE, way) for way in ways),
        result="each node takes more pods",
        remedy=RemedyKind.NEW_POOL,
    )
    if slots <= node.allocatable.get(PODS, 0):
        return step.with_check(checks.node_pods(node.name, "pods that can go"))
    return with_new_pool(step, replace(AddNode.of(node), room=((PODS, slots),)), evidence)


# The commands that give a cluster with Fargate a profile, or its first node group.


def with_first_node_group(step: ManualStep, cluster: ClusterView) -> ManualStep:
    """Add the command that creates a node group, when there is none to copy."""
    general = (each for each in AWS.lookups if "pool" not in each.command)
    cloud = replace(AWS, lookups=(*general, *FIRST_GROUP_LOOKUPS))
    values = {"new_pool": NEW_POOL, "labels": "", "eks_taints": "", "size": "NODES"}
    return with_cloud_commands(step, cloud, (EKS.create,), cluster, **values, most="NODES")


def with_profile(step: ManualStep, namespace: str, cluster: ClusterView) -> ManualStep:
    """Put the commands that create a profile for a namespace before the step's own command."""
    note = Row(Label.NOTE, f"all new pods of namespace {namespace} then go to Fargate")
    step = replace(step, notes=(*step.notes, note))
    names = plain_names([("namespace", namespace)])
    return with_cloud_commands(step, AWS, FARGATE_PROFILE, cluster, **names)
