"""The one way to make a new pod: the defaults, the mutations and the admission of the API server.

The result carries its additions, which `additions_of` returns. Their sources, of which the first
that applies counts: a VerticalPodAutoscaler, a dry run, the workload's newest pod, a neighbour
with the same switches, other namespaces that the same webhooks select, and the table of injectors.
"""

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, OwnerReference
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import CPU, MEMORY, format_exact, is_quantity, scheduler_amount
from kschedx.model.api.release import Release
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import Accounting, in_units, pod_limits, pod_requests
from kschedx.model.cluster.events import latest_event
from kschedx.model.cluster.mutations.addition import (
    ADDITIONS,
    Addition,
    AdditionSource,
    additions_of,
)
from kschedx.model.cluster.mutations.example import Example, example_workload_of, template_made_from
from kschedx.model.cluster.mutations.examples import Examples, examples_in, mutators_of
from kschedx.model.cluster.mutations.injection import SourcedMutation, changed_injections
from kschedx.model.cluster.mutations.mutation import (
    ChangedField,
    Mutation,
    containers_of,
    with_amount,
    without_label_keys,
)
from kschedx.model.cluster.mutations.real_pod import real_mutation
from kschedx.model.cluster.mutations.vertical import autoscaler_of, with_recommendation
from kschedx.model.cluster.ownership import Owner, template_of
from kschedx.model.cluster.template_differences import PlacementRule, placement_rules
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.ecosystem.node_selectors import OPENSHIFT_SELECTOR
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.defaults import pod_defaults
from kschedx.model.snapshot.admission.unread_fields import REAL_POD
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.snapshot import Snapshot, with_annotation

SideAmounts = Mapping[tuple[str, str], int]
"""Amounts of cpu and memory, by "requests" or "limits" and by resource."""
_REQUESTED: Final = lazy_compile(r"exceeded quota: [^ ]+ requested: ([^ ]+), used")


def admit_pod(pod: Pod, admission: Admission, uid: str) -> Pod:
    """Return the pod as the API server stores it. Its owner reference names its workload."""
    workload = example_workload_of(pod, admission.snapshot)
    stored, additions = _admitted(pod, workload, admission, examples_in(admission.snapshot))
    if autoscaler := autoscaler_of(workload, admission.snapshot):
        stored, changes = with_recommendation(stored, autoscaler, admission, additions)
        additions += changes
    elif workload is not None and REAL_POD not in pod.metadata.annotations:
        stored, changes = _as_reported(stored, workload, admission)
        additions += changes
    if additions or ADDITIONS in stored.metadata.annotations:
        stored = with_annotation(stored, ADDITIONS, tuple(additions))
    return replace(stored, metadata=replace(stored.metadata, uid=uid))


def admit_copy(pod: Pod, admission: Admission, uid: str) -> Pod:
    """Like `admit_pod`, for a pod that webhooks have seen already, or that is only imagined."""
    stored, _ = admission.pod(pod_defaults(pod, admission.server))
    return replace(stored, metadata=replace(stored.metadata, uid=uid))


def next_pod_of(item: Object, admission: Admission, template: PodTemplate | None = None) -> Pod:
    """Return the pod that a workload would create next, as the API server would store it.

    If `item` is itself a pod, return the stored form of that pod. `template` selects one of a
    workload's several templates.
    """
    if isinstance(item, Pod):
        return (admit_copy if item.metadata.uid else admit_pod)(item, admission, "new")
    return admit_pod(_from_template(item, template or template_of(item)), admission, "new")


def replacement_of(pod: Pod, snapshot: Snapshot) -> Pod:
    """Return the Pending pod that a controller would create in place of one that exists now."""
    copy = pod.as_replacement()
    template = template_made_from(pod, snapshot.as_read or snapshot)
    if template is None or additions_of(pod):
        return copy
    spec = replace(
        without_label_keys(copy.spec),
        containers=template.spec.containers,
        init_containers=template.spec.init_containers,
    )
    new = admit_pod(replace(copy, spec=spec), Admission(snapshot, Release()), "")
    return new if additions_of(new) else copy


def recreated(pod: Pod, snapshot: Snapshot) -> Pod:
    """Like `replacement_of`, but the new pod keeps the identity of the old one."""
    new = replacement_of(pod, snapshot)
    return replace(new, metadata=replace(pod.metadata, annotations=new.metadata.annotations))


def assumption_on_webhooks(pod: Pod, snapshot: Snapshot) -> Iterator[str]:
    """Yield a clause on the webhooks and policies that see a new pod, if there are any."""
    names = sorted({name for name, _ in mutators_of(pod, snapshot)})
    if names and REAL_POD not in pod.metadata.annotations:
        other = " other" if additions_of(pod) else ""
        yield f"new pods get no{other} change from {join_names(names)}"


def _from_template(item: Object, template: PodTemplate) -> Pod:
    members = item.members if isinstance(item, Workload) else ()
    owner = members[0] if members else OwnerReference(item.kind_name, item.name, controller=True)
    metadata = replace(
        template.metadata, name="new", namespace=item.namespace, owner_references=(owner,)
    )
    return Pod(metadata=metadata, spec=template.spec)


def _admitted(
    pod: Pod, workload: Owner | None, admission: Admission, examples: Examples
) -> tuple[Pod, list[Addition]]:
    """Return the pod after the webhooks and the API server's plugins, and what the former add."""
    pod = pod_defaults(pod, admission.server)
    additions = list[Addition]()
    if (real := real_mutation(pod, admission)) is not None:
        changed = real.apply(pod)
        sourced = SourcedMutation(real, AdditionSource.DRY_RUN, "")
        return admission.pod(changed)[0], list(_additions(pod, changed, sourced))
    found = examples.for_pod(pod, workload, admission.snapshot)
    doubts = list(_doubts(pod, workload, found[0], examples)) if found else []
    for each in tuple(_mutations(pod, workload, found, examples, admission.snapshot)):
        if each.mutation:
            changed = each.mutation.apply(pod)
            additions += _additions(pod, changed, each)
            pod = changed
        if each.source is AdditionSource.VPA:
            doubts.append(f"VerticalPodAutoscaler {each.name} recommends what the newest pod has")
    additions += (Addition(AdditionSource.UNKNOWN, doubt) for doubt in doubts)
    return admission.pod(pod)[0], additions


def _mutations(
    pod: Pod, workload: Owner | None, found: list[Example], examples: Examples, snapshot: Snapshot
) -> Iterator[SourcedMutation]:
    """Yield the mutations of a new pod. An earlier one wins where they differ."""
    namespace = snapshot.get(Namespace, pod.namespace)
    if namespace is not None and (text := namespace.metadata.annotations.get(OPENSHIFT_SELECTOR)):
        pairs = (label.partition("=") for label in text.replace(" ", "").split(",") if label)
        selectors = tuple(ChangedField(key, None, value) for key, _, value in pairs)
        mutation = Mutation(selectors=selectors)
        yield SourcedMutation(mutation, AdditionSource.NAMESPACE, OPENSHIFT_SELECTOR)
    changes = list(changed_injections(pod, workload, found, examples, snapshot))
    replaced = {name for injector, _ in changes for name in injector.container_names}
    # The present recommendation counts. If no autoscaler was read, the pod shows the last one.
    autoscaler = autoscaler_of(workload, snapshot)
    is_known = examples.snapshot.all(VerticalPodAutoscaler) or (autoscaler and autoscaler.is_off)
    for example in found:
        mutation = example.mutation
        injected = tuple(each for each in mutation.injected if each.container.name not in replaced)
        amounts = tuple(each for each in mutation.amounts if not each.autoscaler)
        mutation = replace(mutation, injected=injected, amounts=amounts)
        if example.workload != workload:
            name = f"{example.workload.kind} {example.workload.name}"
            name = name if example.pod.namespace == pod.namespace else str(example.workload)
            yield SourcedMutation(mutation, AdditionSource.NEIGHBOUR, name)
            continue
        yield SourcedMutation(mutation, AdditionSource.POD, example.pod.name)
        recommended = tuple(each for each in example.mutation.amounts if each.autoscaler)
        if recommended and not is_known:
            mutation = Mutation(amounts=recommended)
            yield SourcedMutation(mutation, AdditionSource.VPA, recommended[0].autoscaler)
    yield from filter(None, (injection for _, injection in changes))


def _additions(before: Pod, after: Pod, sourced: SourcedMutation) -> Iterator[Addition]:
    _, source, name = sourced
    written = {container.name: container.resources for container in containers_of(before.spec)}
    for container in containers_of(after.spec):
        if written.get(container.name) != container.resources:
            yield Addition(source, name, container.name, written.get(container.name))
    mutation = sourced.mutation
    if mutation.fields or mutation.selectors or mutation.added:
        rules = set(placement_rules(before))
        added = (rule for rule in placement_rules(after) if rule not in rules)
        new = dict.fromkeys(rule.words for rule in added if not _tolerates_condition(rule))
        yield from (Addition(source, name, rule=words) for words in new)


def _tolerates_condition(rule: PlacementRule) -> bool:
    """Return whether a rule is a toleration such as the one that OpenShift gives to most pods."""
    return rule.kind is RuleKind.TOLERATION and rule.key.startswith(TAINT_PREFIX)


def _doubts(
    pod: Pod, workload: Owner | None, example: Example, examples: Examples
) -> Iterator[str]:
    """Yield what is assumed if the template changes something to which admission reacts."""
    if example.workload == workload and (keys := examples.changed_switches(example, pod)):
        yield f"the change of {join_few_names(keys)} does not change what is injected"
    although = f"although admission has changed that of pod {example.pod.name}"
    containers = {container.name: container for container in containers_of(pod.spec)}
    amounts = (change for change in example.mutation.amounts if change.container in containers)
    for change in islice((c for c in amounts if not c.is_known_for(containers[c.container])), 1):
        what = f"{change.resource} {change.side.removesuffix('s')} of container {change.container}"
        if change.applies_to(containers[change.container]):
            yield f"admission raises the {what} to {change.actual}, as in pod {example.pod.name}"
        else:
            yield f"new pods keep the {what}, {although}"
    for each in example.mutation.selectors:
        if not each.is_forced and pod.spec.node_selector.get(each.name, each.actual) != each.actual:
            yield f"new pods keep their nodeSelector for {each.name}, {although}"


def _as_reported(pod: Pod, workload: Owner, admission: Admission) -> tuple[Pod, list[Addition]]:
    """Return the pod with what a quota's refusal shows beyond the additions that are known."""
    examples = examples_in(admission.snapshot)
    item = examples.creator_for(workload)
    example = examples.of_workload(workload)
    since = (example and example.pod.metadata.creation_timestamp) or ""
    if item is None or not (reported := _reported_amounts(item, since, examples.snapshot)):
        return pod, []
    then = Admission(examples.snapshot, admission.server)
    refused, _ = _admitted(_from_template(item, item.template), workload, then, examples)
    more = beyond(refused, reported, Accounting.of(admission.server))
    if not (more and pod.spec.containers):
        return pod, []
    first, *others = pod.spec.containers
    addition = Addition(AdditionSource.REFUSAL, item.name, first.name, first.resources)
    return pod.with_spec(containers=(_with_more(first, more), *others)), [addition]


def _reported_amounts(item: Workload, since: str, snapshot: Snapshot) -> SideAmounts:
    """Return the amounts of the workload's refused pod. Events before `since` do not count.

    A quota's refusal states them, after all webhooks.
    """
    texts = [each.message for each in item.conditions if each.type == "ReplicaFailure"]
    event = None if item.reports_refused_pods else latest_event(snapshot, item, FAILED_CREATE)
    if event is not None and event.seen_at >= since:
        texts.append(event.text)
    found = {}
    for match in filter(None, map(_REQUESTED.search, texts)):
        for key, _, value in (pair.partition("=") for pair in match[1].split(",")):
            side, _, name = key.rpartition(".")
            if name in (CPU, MEMORY) and side in ("", REQUESTS, LIMITS) and is_quantity(value):
                found[side or REQUESTS, name] = scheduler_amount(name, value)
    return found


def beyond(pod: Pod, reported: SideAmounts, accounting: Accounting) -> SideAmounts:
    """Return by how much the reported amounts exceed those of the pod."""
    totals = {
        REQUESTS: in_units(pod_requests(pod, accounting, use_status=False)),
        LIMITS: in_units(pod_limits(pod, accounting)),
    }
    more = {(side, name): n - totals[side].get(name, 0) for (side, name), n in reported.items()}
    return {place: excess for place, excess in more.items() if excess > 0}


def _with_more(container: Container, more: SideAmounts) -> Container:
    """Return the container with these amounts added. A limit grows with its request."""
    stated = container.resources
    grown = {(LIMITS, name): excess for (_, name), excess in more.items() if name in stated.limits}
    for (side, name), excess in {**grown, **more}.items():
        before = scheduler_amount(name, getattr(stated, side).get(name, 0))
        container = with_amount(container, side, name, format_exact(name, before + excess))
    return container
