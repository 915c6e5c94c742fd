"""Examples: the existing pods from which a new pod's additions are learnt."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import islice
from typing import Any, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import cached_property, replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import may_match
from kschedx.model.api.vertical_autoscaler import VPA_UPDATES
from kschedx.model.api.webhooks import (
    MutatingAdmissionPolicy,
    MutatingWebhookConfiguration,
    Webhook,
)
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.elsewhere import WebhookEffect, outline, with_lowest_requests
from kschedx.model.cluster.mutations.example import Example, example_workload_of, stored_workload
from kschedx.model.cluster.mutations.mutation import POD_RULES, Mutation, containers_of
from kschedx.model.cluster.ownership import Owner, owner_of, pods_in_namespace
from kschedx.model.cluster.webhooks import namespace_named
from kschedx.model.ecosystem.injectors import INJECTOR_OF, Injector, is_unlisted_switch
from kschedx.model.snapshot.admission.unread_fields import REAL_POD
from kschedx.model.snapshot.snapshot import Snapshot

Marks = frozenset[tuple[str, str]]
"""Labels and annotations, as pairs of a key and a value."""
Mutators = frozenset[tuple[str, str]]
"""Webhooks and policies, as pairs of a name and a time of creation."""
_NOTHING_READ: Final = Snapshot()
_MAX_NAMESPACES: Final = 8
"""Maximum number of other namespaces whose pods are compared, to learn what a webhook does."""


class Examples:
    """The pods of the cluster as it was read. An example is worked out when it is first needed."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.of_workload = cache(self._of_workload)
        self._workloads_in = cache(self._find_workloads)
        self._neighbour = cache(self._find_neighbour)
        self._alike = cache(self._find_alike)
        self._effects: dict[object, WebhookEffect] = {}
        self._models: dict[str, Example | None] = {}

    def _find_workloads(self, namespace: str) -> Mapping[Owner, Sequence[Pod]]:
        """Return the pods of each workload in a namespace, the newest first."""
        found = defaultdict[Owner, list[Pod]](list)
        for pod in sorted(pods_in_namespace(self.snapshot, namespace), key=_age, reverse=True):
            if (workload := example_workload_of(pod, self.snapshot)) is not None:
                found[workload].append(pod)
        return dict(found)

    def _of_workload(self, workload: Owner) -> Example | None:
        pods = self._workloads_in(workload.namespace).get(workload)
        return Example.of(workload, pods, self.snapshot) if pods else None

    def has_pods(self, workload: Owner) -> bool:
        return workload in self._workloads_in(workload.namespace)

    def creator_for(self, workload: Owner) -> Workload | None:
        """Return what creates the workload's new pods: itself, or its newest ReplicaSet."""
        return self._newest_sets.get(workload) or stored_workload(workload, self.snapshot)

    @cached_property
    def _newest_sets(self) -> Mapping[Owner | None, ReplicaSet]:
        wanted = (item for item in self.snapshot.all(ReplicaSet).values() if item.replicas)
        by_age = sorted(wanted, key=lambda item: item.metadata.creation_timestamp or "")
        return {owner_of(item.metadata): item for item in by_age}

    def for_pod(self, pod: Pod, workload: Owner | None, now: Snapshot) -> list[Example]:
        """Return the examples for a workload's new pod. Usually that is its own newest pod.

        `now` is the cluster in which the pod is created, which may have a new namespace.
        """
        found = self._in_namespace(pod, workload)
        other = self._effect(pod, found, now).example
        return [*found, with_lowest_requests(_adapted_to(other, pod), pod)] if other else found

    def doubt_about(self, pod: Pod, workload: Owner | None, now: Snapshot) -> str:
        """Return a clause if a webhook may change a new pod in a way that no example shows."""
        if REAL_POD in pod.metadata.annotations:
            return ""
        found = self._in_namespace(pod, workload)
        has_no_pods = not (found or (workload and self.has_pods(workload)))
        if has_no_pods and not self.snapshot.read(MutatingWebhookConfiguration):
            return WebhookEffect.of_unread(self._elsewhere(pod, "")).doubt
        return self._effect(pod, found, now).doubt

    def _effect(self, pod: Pod, found: Sequence[Example], now: Snapshot) -> WebhookEffect:
        """Return what those mutators do to a pod that have not seen any of the pods `found`."""
        if not (selecting := list(_selecting(pod.namespace, pod.labels, now))):
            return WebhookEffect()
        seen = {mutator for example in found for mutator in self._mutators_of(example)}
        unseen = [each for each, created in selecting if (each.name, created) not in seen]
        if found and not any(webhook.is_opt_in for webhook in unseen):
            return WebhookEffect()
        mutators = frozenset((webhook.name, created) for webhook, created in selecting)
        key = pod.namespace, _marks(pod.metadata), mutators, bool(found)
        if key not in self._effects:
            is_sure = namespace_named(pod.namespace, now) is not None
            self._effects[key] = self._find_effect(pod, mutators, unseen, is_sure=is_sure)
        return self._effects[key]

    def _find_effect(
        self, pod: Pod, mutators: Mutators, unseen: Sequence[Webhook], *, is_sure: bool
    ) -> WebhookEffect:
        on_request = {webhook.name for webhook in unseen if webhook.is_opt_in}
        since = max((created for name, created in mutators if name in on_request), default="")
        alike = (e for e in self._elsewhere(pod, since) if self._mutators_of(e) == mutators)
        if compared := list(islice(alike, _MAX_NAMESPACES)):
            return WebhookEffect.seen_in(compared, unseen, sure=is_sure)
        related = [
            example
            for example in (self._elsewhere(pod, since) if on_request else ())
            if any(name in on_request for name, _ in self._mutators_of(example))
        ]
        return WebhookEffect.unseen(related, unseen)

    def _elsewhere(self, pod: Pod, since: str) -> Iterator[Example]:
        """Yield the best neighbour that the pod would have in each other namespace."""
        marks = _marks(pod.metadata)
        others = (name for name in self._namespaces if name != pod.namespace)
        return filter(None, (self._neighbour(name, marks, since) for name in others))

    @cached_property
    def _namespaces(self) -> Sequence[str]:
        return sorted({pod.namespace for pod in self.snapshot.all(Pod).values()})

    def _mutators_of(self, example: Example) -> Mutators:
        """Return the mutators that have seen an example's pod, which a newer one has not."""
        pod = example.pod
        labels = example.template.metadata.labels
        return frozenset(
            (webhook.name, created)
            for webhook, created in _selecting(pod.namespace, labels, self.snapshot)
            if created <= (pod.metadata.creation_timestamp or created)
        )

    def _in_namespace(self, pod: Pod, workload: Owner | None) -> list[Example]:
        if workload is None or not self.has_pods(workload):
            return self._neighbours(pod)
        if (example := self.of_workload(workload)) is None:
            return []
        if self.changed_switches(example, pod):
            return self._neighbours(pod) or [example]
        # A webhook that is newer than all its pods may show in those of another workload.
        since = max((created for _, created in mutators_of(pod, self.snapshot)), default="")
        is_older = "" < (example.pod.metadata.creation_timestamp or "") < since
        return [example, *(self._neighbours(pod, since) if is_older else ())]

    def _neighbours(self, pod: Pod, since: str = "") -> list[Example]:
        """Return the best neighbour that is not older than `since`, if there is one."""
        example = self._neighbour(pod.namespace, _marks(pod.metadata), since)
        return [_adapted_to(example, pod)] if example else []

    def changed_switches(self, example: Example, pod: Pod) -> list[str]:
        """Return the switches of unlisted injectors in which a pod differs from an example."""
        before = example.template.metadata
        after = pod.metadata
        if self.snapshot.lacks_switches:
            before = replace(before, annotations={})
            after = replace(after, annotations={})
        return sorted({key for key, _ in _switches(_marks(before)) ^ _switches(_marks(after))})

    def _find_neighbour(self, namespace: str, marks: Marks, since: str) -> Example | None:
        """Return the example of the workload with the same switches that is most alike.

        A mutation that only one of several neighbours has was probably meant for that one.
        """
        alike = self._alike(namespace, _switches(marks), since)
        shared = [len(marks & theirs) for _, theirs in alike]
        most = max(shared, default=0)
        best = [each for (each, _), count in zip(alike, shared, strict=True) if count == most]
        kinds = [outline(example.mutation) for example in best]
        chosen = next(
            (kind for kind in kinds if kinds.count(kind) > 1), kinds[0] if kinds else None
        )
        same = (each for each, kind in zip(best, kinds, strict=True) if kind == chosen)
        return max(same, key=_how_much_it_shows, default=None)

    def _find_alike(
        self, namespace: str, switches: Marks, since: str
    ) -> list[tuple[Example, Marks]]:
        """Return the examples with these switches that are not older than `since`, with marks."""
        examples = filter(None, map(self.of_workload, self._workloads_in(namespace)))
        return [
            (replace(example, mutation=_for_others(example.mutation)), marks)
            for example in examples
            if _switches(marks := _marks(example.template.metadata)) == switches
            if (example.pod.metadata.creation_timestamp or "") >= since
        ]

    def model_of(self, injector: Injector) -> Example | None:
        """Return the newest example with this injector's containers at their default size."""
        if injector.product not in self._models:
            self._models[injector.product] = self._find_model(injector)
        return self._models[injector.product]

    def _find_model(self, injector: Injector) -> Example | None:
        for pod in sorted(self._with_sidecars.get(injector.product, ()), key=_age, reverse=True):
            workload = example_workload_of(pod, self.snapshot)
            example = self.of_workload(workload) if workload is not None else None
            if example and example.injected_by(injector) and not self._overrides(injector, example):
                return example
        return None

    def _overrides(self, injector: Injector, example: Example) -> bool:
        namespace = self.snapshot.get(Namespace, example.pod.namespace) or Namespace()
        keys = {*example.template.metadata.annotations, *namespace.metadata.annotations}
        return not keys.isdisjoint(injector.settings)

    @cached_property
    def _with_sidecars(self) -> Mapping[str, Sequence[Pod]]:
        """The pods that have a well-known container, by its injector's product."""
        found = defaultdict[str, list[Pod]](list)
        for pod in self.snapshot.all(Pod).values():
            names = (container.name for container in containers_of(pod.spec))
            for product in {INJECTOR_OF[name].product for name in names if name in INJECTOR_OF}:
                found[product].append(pod)
        return found

    @cached_property
    def has_autoscaled_pods(self) -> bool:
        """Whether a VerticalPodAutoscaler has changed any pod."""
        pods = self.snapshot.all(Pod).values()
        return any(VPA_UPDATES in pod.metadata.annotations for pod in pods)

    def may_run(self, injector: Injector) -> bool:
        """Return False if neither a pod nor a webhook of the cluster shows the injector."""
        configurations = self.snapshot.all(MutatingWebhookConfiguration).values()
        names = (webhook.name for item in configurations for webhook in item.webhooks)
        return (
            not self.snapshot.read(MutatingWebhookConfiguration)
            or any(name.endswith(injector.domain) for name in names)
            or injector.product in self._with_sidecars
        )


_examples: Final = cached_for_last(Examples)


def examples_in(snapshot: Snapshot) -> Examples:
    """Return the examples of the cluster as it was read, whatever has been simulated since."""
    return _examples(snapshot.as_read or _NOTHING_READ)


def mutators_of(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Yield the name and creation time of each webhook and policy that may change a new pod."""
    selecting = _selecting(pod.namespace, pod.labels, snapshot)
    return ((webhook.name, created) for webhook, created in selecting)


def _selecting(
    name: str, labels: Mapping[str, str], snapshot: Snapshot
) -> Iterator[tuple[Webhook, str]]:
    mutators: list[MutatingWebhookConfiguration | MutatingAdmissionPolicy] = [
        *snapshot.all(MutatingWebhookConfiguration).values(),
        *snapshot.all(MutatingAdmissionPolicy).values(),
    ]
    namespace = namespace_named(name, snapshot) if mutators else None
    for item in mutators:
        for webhook in item.webhooks:
            if webhook.sees_new_pods and webhook.selects(namespace, labels):
                yield webhook, item.metadata.creation_timestamp or ""


def _age(pod: Pod) -> tuple[str, int, str]:
    """Return a key by which pods sort from old to new. Many are created in the same second."""
    return pod.metadata.creation_timestamp or "", len(containers_of(pod.spec)), pod.name


def _marks(metadata: ObjectMeta) -> Marks:
    """Return the labels and annotations that may select a pod. A revision's hash does not."""
    pairs = (*metadata.labels.items(), *metadata.annotations.items())
    return frozenset(
        pair for pair in pairs if not pair[0].endswith(("-hash", "pod-name", "-index"))
    )


def _switches(marks: Marks) -> Marks:
    return frozenset(pair for pair in marks if is_unlisted_switch(*pair))


def _for_others(mutation: Mutation) -> Mutation:
    """Return the part of a mutation that does not depend on the workload's name or history."""
    amounts = tuple(change for change in mutation.amounts if not change.autoscaler)
    return replace(mutation.without_lists(["claims"]), amounts=amounts)


def _adapted_to(example: Example, pod: Pod) -> Example:
    """Return a neighbour's example with the pod's container names, and no rule about itself."""
    pairs = zip(example.template.spec.containers, pod.spec.containers, strict=False)
    names = {theirs.name: ours.name for theirs, ours in pairs}
    amounts = (c._replace(container=names.get(c.container, "")) for c in example.mutation.amounts)

    def is_general(rule: Any) -> bool:
        selector = getattr(rule, "pod_affinity_term", rule).label_selector
        return may_match(selector, pod.labels) or not may_match(selector, example.pod.labels)

    added = {
        name: tuple(filter(is_general, rules)) if name in POD_RULES else rules
        for name, rules in example.mutation.added.items()
    }
    mutation = replace(example.mutation, amounts=tuple(amounts), added=added)
    return replace(example, mutation=mutation)


def _how_much_it_shows(example: Example) -> tuple[int, bool]:
    """Return how many values were overwritten, and whether it shows where init containers go."""
    changes = (*example.mutation.fields, *example.mutation.selectors)
    return sum(each.is_forced for each in changes), bool(example.template.spec.init_containers)
