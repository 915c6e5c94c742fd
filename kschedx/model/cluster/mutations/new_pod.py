"""Makes a simulated pod as the API server would store it: with defaults, sidecars and the like.

Every new pod of a simulation is made here. kschedx cannot run the cluster's mutating webhooks, so
it predicts their changes. Where the sources of evidence disagree, the earlier one wins: a
VerticalPodAutoscaler, a server-side dry run, the workload's newest pod, a similar workload in the
namespace, other namespaces that the same webhooks select, and the table of well-known injectors.

An existing pod that serves as evidence is an `Example`. Each predicted change is recorded on the
new pod as an `Addition`, which `additions_of` returns. The fact `real_pod` marks a pod for which
a server-side dry run has shown what admission does.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.model.api.additions import Addition, AdditionSource
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, OwnerReference, with_facts
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import CPU, MEMORY, format_exact, is_quantity, scheduler_amount
from kschedx.model.api.release import Release
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.addition import additions_of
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
from kschedx.model.cluster.mutations.real_pod import mutation_from_dry_run
from kschedx.model.cluster.mutations.vertical import autoscaler_of, with_recommendation
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    pod_limits,
    pod_requests,
    to_scheduler_units,
)
from kschedx.model.cluster.status.events import latest_event
from kschedx.model.cluster.workloads.ownership import Owner, template_of
from kschedx.model.cluster.workloads.template_differences import PlacementRule, placement_rules
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.ecosystem.node_selectors import OPENSHIFT_SELECTOR
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.defaults import pod_defaults
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.snapshot import Snapshot

SideAmounts = Mapping[tuple[str, str], int]
"""Amounts of cpu and memory, by "requests" or "limits" and by resource."""
_QUOTA_REFUSAL: Final = lazy_compile(r"exceeded quota: [^ ]+ requested: ([^ ]+), used")
"""Matches a quota's refusal, and captures its amounts, such as "limits.cpu=2,requests.cpu=1"."""


def admit_pod(pod: Pod, admission: Admission, uid: str) -> Pod:
    """Return a new pod as the API server would store it, with what webhooks would add.

    The pod's owner reference must name its workload, whose existing pods are the main evidence.
    """
    workload = example_workload_of(pod, admission.snapshot)
    stored, additions = _run_admission(pod, workload, admission, examples_in(admission.snapshot))
    if autoscaler := autoscaler_of(workload, admission.snapshot):
        stored, changes = with_recommendation(stored, autoscaler, admission, additions)
        additions += changes
    elif workload is not None and pod.metadata.facts.real_pod is None:
        stored, changes = _with_refused_amounts(stored, workload, admission)
        additions += changes
    # A copy of an earlier simulated pod may have an outdated list, which is overwritten.
    stored = with_facts(stored, additions=tuple(additions))
    return replace(stored, metadata=replace(stored.metadata, uid=uid))


def admit_copy(pod: Pod, admission: Admission, uid: str) -> Pod:
    """Return a pod as the API server would store it, without any change by webhooks.

    This is for a pod that webhooks have seen already, or that is only imagined.
    """
    stored, _ = admission.admit_pod(pod_defaults(pod, admission.release))
    return replace(stored, metadata=replace(stored.metadata, uid=uid))


def next_pod_of(item: Object, admission: Admission, template: PodTemplate | None = None) -> Pod:
    """Return the pod that a workload would create next, as the API server would store it.

    If `item` is itself a pod, return the stored form of that pod. `template` selects one of a
    workload's several templates.
    """
    if isinstance(item, Pod):
        if item.metadata.uid:  # the pod comes from a cluster, so webhooks have seen it
            return admit_copy(item, admission, uid="new")
        return admit_pod(item, admission, uid="new")
    return admit_pod(_pod_from_template(item, template or template_of(item)), admission, uid="new")


def replacement_of(pod: Pod, snapshot: Snapshot) -> Pod:
    """Return the Pending pod that a controller would create in place of one that exists now."""
    copy = pod.as_replacement()
    template = template_made_from(pod, snapshot.before_changes or snapshot)
    if template is None or additions_of(pod):
        return copy  # there is nothing to start from, or the pod is a prediction already
    # Start again from the template's containers, since admission may now add something else.
    spec = replace(
        without_label_keys(copy.spec),
        containers=template.spec.containers,
        init_containers=template.spec.init_containers,
    )
    new = admit_pod(replace(copy, spec=spec), Admission(snapshot, Release()), uid="")
    return new if additions_of(new) else copy


def recreated_pod(pod: Pod, snapshot: Snapshot) -> Pod:
    """Return the `replacement_of` a pod with the old pod's uid, labels and times."""
    new = replacement_of(pod, snapshot)
    metadata = replace(pod.metadata, annotations=new.metadata.annotations, facts=new.metadata.facts)
    return replace(new, metadata=metadata)


def assumption_on_webhooks(pod: Pod, snapshot: Snapshot) -> Iterator[str]:
    """Yield the assumption that the webhooks and policies which see a new pod change nothing else.

    Yield nothing if none sees the pod, or if a dry run has shown what they do.
    """
    names = sorted({name for name, _ in mutators_of(pod, snapshot)})
    if names and pod.metadata.facts.real_pod is None:
        other = " other" if additions_of(pod) else ""
        yield f"new pods get no{other} change from {join_names(names)}"


def _pod_from_template(item: Object, template: PodTemplate) -> Pod:
    """Return the pod that the controller of `item` would send to the API server."""
    # An operator's pods belong to one of its members, such as a StatefulSet.
    members = item.direct_pod_owners if isinstance(item, Workload) else ()
    owner = members[0] if members else OwnerReference(item.kind_name, item.name, controller=True)
    metadata = replace(
        template.metadata, name="new", namespace=item.namespace, owner_references=(owner,)
    )
    return Pod(metadata=metadata, spec=template.spec)


def _run_admission(
    pod: Pod, workload: Owner | None, admission: Admission, examples: Examples
) -> tuple[Pod, list[Addition]]:
    """Return the pod after webhooks and built-in admission plugins, and what the webhooks add."""
    pod = pod_defaults(pod, admission.release)
    if (dry_run_mutation := mutation_from_dry_run(pod, admission)) is not None:
        changed = dry_run_mutation.apply(pod)
        sourced = SourcedMutation(dry_run_mutation, AdditionSource.DRY_RUN, "")
        stored, _ = admission.admit_pod(changed)
        return stored, list(_record_additions(pod, changed, sourced))

    additions: list[Addition] = []
    pod_examples = examples.for_pod(pod, workload, admission.snapshot)
    doubts = (
        list(_assumptions_on_differences(pod, workload, pod_examples[0], examples))
        if pod_examples
        else []
    )
    for sourced in tuple(
        _expected_mutations(pod, workload, pod_examples, examples, admission.snapshot)
    ):
        if sourced.mutation:
            changed = sourced.mutation.apply(pod)
            additions += _record_additions(pod, changed, sourced)
            pod = changed
        if sourced.source is AdditionSource.VPA:
            doubts.append(
                f"VerticalPodAutoscaler {sourced.name} recommends what the newest pod has"
            )
    additions += (Addition(AdditionSource.UNKNOWN, doubt) for doubt in doubts)
    stored, _ = admission.admit_pod(pod)
    return stored, additions


def _expected_mutations(
    pod: Pod,
    workload: Owner | None,
    pod_examples: list[Example],
    examples: Examples,
    snapshot: Snapshot,
) -> Iterator[SourcedMutation]:
    """Yield the mutations that a new pod is expected to get, in the order to apply them.

    Where they differ, the first wins, unless a later one enforces its value.
    """
    if selector_mutation := _namespace_node_selector(pod, snapshot):
        yield selector_mutation
    # Where the pod asks something else of an injector, the examples' sidecars do not count.
    injections = list(changed_injections(pod, workload, pod_examples, examples, snapshot))
    outdated = {name for injector, _ in injections for name in injector.container_names}
    # An autoscaler's present recommendation is applied later. Only if no autoscaler was read does
    # the new pod get the last recommendation, which the workload's newest pod shows.
    autoscaler = autoscaler_of(workload, snapshot)
    knows_autoscalers = examples.snapshot.all(VerticalPodAutoscaler) or (
        autoscaler and autoscaler.is_off
    )
    for example in pod_examples:
        mutation = example.mutation
        injected = tuple(
            each for each in mutation.injected_containers if each.container.name not in outdated
        )
        amounts = tuple(change for change in mutation.changed_amounts if not change.vpa_name)
        mutation = replace(mutation, injected_containers=injected, changed_amounts=amounts)
        if example.workload != workload:
            if example.pod.namespace == pod.namespace:
                name = f"{example.workload.kind} {example.workload.name}"
            else:
                name = str(example.workload)
            yield SourcedMutation(mutation, AdditionSource.NEIGHBOUR, name)
            continue
        yield SourcedMutation(mutation, AdditionSource.POD, example.pod.name)
        recommended = tuple(
            change for change in example.mutation.changed_amounts if change.vpa_name
        )
        if recommended and not knows_autoscalers:
            mutation = Mutation(changed_amounts=recommended)
            yield SourcedMutation(mutation, AdditionSource.VPA, recommended[0].vpa_name)
    yield from (injection for _, injection in injections if injection is not None)


def _namespace_node_selector(pod: Pod, snapshot: Snapshot) -> SourcedMutation | None:
    """Return the nodeSelector that OpenShift adds from the namespace's annotation; else None."""
    namespace = snapshot.get(Namespace, pod.namespace)
    if namespace is None:
        return None
    text = namespace.metadata.annotations.get(OPENSHIFT_SELECTOR)
    if not text:
        return None
    pairs = (label.partition("=") for label in text.replace(" ", "").split(",") if label)
    selectors = tuple(ChangedField(key, None, value) for key, _, value in pairs)
    mutation = Mutation(node_selector_changes=selectors)
    return SourcedMutation(mutation, AdditionSource.NAMESPACE, OPENSHIFT_SELECTOR)


def _record_additions(before: Pod, after: Pod, sourced: SourcedMutation) -> Iterator[Addition]:
    """Yield a record of each container and placement rule that a mutation has changed or added."""
    mutation, source, name = sourced
    written = {container.name: container.resources for container in containers_of(before.spec)}
    for container in containers_of(after.spec):
        if written.get(container.name) != container.resources:
            yield Addition(source, name, container.name, written.get(container.name))
    if mutation.changed_fields or mutation.node_selector_changes or mutation.added_list_entries:
        old_rules = set(placement_rules(before))
        new_rules = (rule for rule in placement_rules(after) if rule not in old_rules)
        phrases = dict.fromkeys(
            rule.description for rule in new_rules if not _tolerates_condition(rule)
        )
        yield from (Addition(source, name, rule=phrase) for phrase in phrases)


def _tolerates_condition(rule: PlacementRule) -> bool:
    """Return whether a rule tolerates a built-in taint. OpenShift adds one to most pods."""
    return rule.kind is RuleKind.TOLERATION and rule.key.startswith(TAINT_PREFIX)


def _assumptions_on_differences(
    pod: Pod, workload: Owner | None, example: Example, examples: Examples
) -> Iterator[str]:
    """Yield the assumptions made where a new pod differs from its example in what admission reads.

    For example, a webhook has changed the example's cpu request, and the new pod states another.
    """
    if example.workload == workload and (keys := examples.changed_switches(example, pod)):
        yield f"the change of {join_few_names(keys)} does not change what is injected"
    although = f"although admission has changed that of pod {example.pod.name}"
    containers = {container.name: container for container in containers_of(pod.spec)}
    for change in example.mutation.changed_amounts:
        container = containers.get(change.container)
        if container is None or change.is_known_for(container):
            continue
        request_or_limit = change.requests_or_limits.removesuffix("s")
        what = f"{change.resource} {request_or_limit} of container {change.container}"
        if change.applies_to(container):
            yield f"admission raises the {what} to {change.in_pod}, as in pod {example.pod.name}"
        else:
            yield f"new pods keep the {what}, {although}"
        break  # only the first such amount is mentioned
    for selector in example.mutation.node_selector_changes:
        stated_value = pod.spec.node_selector.get(selector.name, selector.in_pod)
        if not selector.is_forced and stated_value != selector.in_pod:
            yield f"new pods keep their nodeSelector for {selector.name}, {although}"


def _with_refused_amounts(
    pod: Pod, workload: Owner, admission: Admission
) -> tuple[Pod, list[Addition]]:
    """Return the pod, enlarged if a quota's refusal shows that the workload's real pods need more.

    The refusal states a pod's amounts after all webhooks, so it reveals additions that no existing
    pod shows. The excess goes to the first container, and the returned list records that.
    """
    examples = examples_in(admission.snapshot)
    creator = examples.creator_for(workload)
    example = examples.of_workload(workload)
    since = (example and example.pod.metadata.creation_timestamp) or ""
    if creator is None or not (reported := _reported_amounts(creator, since, examples.snapshot)):
        return pod, []
    # Compare with the pod that was refused, which comes from the cluster before any simulation.
    admission_as_read = Admission(examples.snapshot, admission.release)
    requested_pod = _pod_from_template(creator, creator.template)
    refused_pod, _ = _run_admission(requested_pod, workload, admission_as_read, examples)
    excess = excess_over_pod(refused_pod, reported, Accounting.of(admission.release))
    if not (excess and pod.spec.containers):
        return pod, []
    first, *others = pod.spec.containers
    addition = Addition(AdditionSource.REFUSAL, creator.name, first.name, first.resources)
    return pod.with_spec(containers=(_with_extra_amounts(first, excess), *others)), [addition]


def _reported_amounts(workload: Workload, since: str, snapshot: Snapshot) -> SideAmounts:
    """Return the amounts that a quota's refusal states for the workload's pod; empty if none.

    The refusal is in a condition or an event. Events before the timestamp `since` do not count.
    """
    messages = [each.message for each in workload.conditions if each.type == "ReplicaFailure"]
    if not workload.reports_refused_pods:  # this kind has no such condition, but only events
        event = latest_event(snapshot, workload, FAILED_CREATE)
        if event is not None and event.seen_at >= since:
            messages.append(event.text)
    amounts = {}
    for match in filter(None, map(_QUOTA_REFUSAL.search, messages)):
        for entry in match[1].split(","):
            key, _, value = entry.partition("=")
            side, _, name = key.rpartition(".")
            # In a quota, a plain "cpu" means "requests.cpu".
            if name in (CPU, MEMORY) and side in ("", REQUESTS, LIMITS) and is_quantity(value):
                amounts[side or REQUESTS, name] = scheduler_amount(name, value)
    return amounts


def excess_over_pod(pod: Pod, reported: SideAmounts, accounting: Accounting) -> SideAmounts:
    """Return by how much the `reported` amounts exceed the pod's totals, where they do."""
    totals = {
        REQUESTS: to_scheduler_units(pod_requests(pod, accounting, use_status=False)),
        LIMITS: to_scheduler_units(pod_limits(pod, accounting)),
    }
    excess = {}
    for (side, name), amount in reported.items():
        difference = amount - totals[side].get(name, 0)
        if difference > 0:
            excess[side, name] = difference
    return excess


def _with_extra_amounts(container: Container, extra: SideAmounts) -> Container:
    """Return the container with these amounts added. A limit grows with its request."""
    stated = container.resources
    extra_limits = {
        (LIMITS, name): excess for (_, name), excess in extra.items() if name in stated.limits
    }
    for (side, name), excess in {**extra_limits, **extra}.items():
        before = scheduler_amount(name, getattr(stated, side).get(name, 0))
        container = with_amount(container, side, name, format_exact(name, before + excess))
    return container
