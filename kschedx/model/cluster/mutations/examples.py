"""Chooses the existing pods from which to learn what webhooks will add to a new pod.

Such a pod, with what admission changed in it, is an `Example`. The best example is the newest pod
of the same workload. Next comes a "neighbour": the most similar other workload in the namespace.
Last come the pods in other namespaces that the same webhooks have seen.

A "mutator" is a mutating webhook or a MutatingAdmissionPolicy. A "switch" is a label or annotation
that turns a sidecar injector on or off, such as `example.com/inject: "true"`. A webhook is
"opt-in" if it only sees namespaces or pods with a certain label. Timestamps are compared as text,
so an empty `since` accepts pods of any age.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import islice
from typing import Any, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import replace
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
from kschedx.model.cluster.admission.webhooks import namespace_named
from kschedx.model.cluster.mutations.elsewhere import (
    WebhookEffect,
    mutation_shape,
    with_lowest_requests,
)
from kschedx.model.cluster.mutations.example import Example, example_workload_of, stored_workload
from kschedx.model.cluster.mutations.mutation import POD_RULE_LISTS, Mutation, containers_of
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_in_namespace
from kschedx.model.ecosystem.injectors import INJECTOR_OF, Injector, is_unlisted_switch
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.retired import in_namespace_without_retired
from kschedx.model.snapshot.snapshot import Snapshot

Marks = frozenset[tuple[str, str]]
"""Labels and annotations, as pairs of a key and a value."""
Mutators = frozenset[tuple[str, str]]
"""Mutating webhooks and policies, as pairs of a name and a creation time."""
_NOTHING_READ: Final = Snapshot()
_MAX_NAMESPACES: Final = 8
"""Maximum number of other namespaces whose pods are compared, to learn what a webhook does."""


class Examples:
    """Finds examples among the pods of one snapshot. Each is worked out when it is first needed."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.of_workload = cache(self._find_own_example)
        self._workloads_in = cache(self._find_workloads)
        self._newest_replica_sets = cache(self._find_newest_replica_sets)
        self._neighbour = cache(self._find_neighbour)
        self._with_same_switches = cache(self._find_with_same_switches)
        self._effects: dict[object, WebhookEffect] = {}
        self._default_examples: dict[str, Example | None] = {}  # by the injector's product

    def _find_workloads(self, namespace: str) -> Mapping[Owner, Sequence[Pod]]:
        """Return the pods of each workload in a namespace, the newest first."""
        pods_by_workload = defaultdict[Owner, list[Pod]](list)
        for pod in sorted(
            pods_in_namespace(self.snapshot, namespace), key=_creation_order, reverse=True
        ):
            if (workload := example_workload_of(pod, self.snapshot)) is not None:
                pods_by_workload[workload].append(pod)
        return dict(pods_by_workload)

    def _find_own_example(self, workload: Owner) -> Example | None:
        """Return the example among the workload's own pods; None if it has no usable pod."""
        pods = self._workloads_in(workload.namespace).get(workload)
        return Example.of(workload, pods, self.snapshot) if pods else None

    def has_pods(self, workload: Owner) -> bool:
        return workload in self._workloads_in(workload.namespace)

    def creator_for(self, workload: Owner) -> Workload | None:
        """Return what creates the workload's new pods: itself, or its newest ReplicaSet."""
        newest = self._newest_replica_sets(workload.namespace).get(workload)
        return newest or stored_workload(workload, self.snapshot)

    def _find_newest_replica_sets(self, namespace: str) -> Mapping[Owner | None, ReplicaSet]:
        """Return the newest ReplicaSet of each owner, among those that are not scaled to zero."""
        replica_sets = in_namespace_without_retired(
            ReplicaSet, self.snapshot.all(ReplicaSet), namespace
        )
        active = (item for item in replica_sets.values() if item.replicas)
        oldest_first = sorted(active, key=lambda item: item.metadata.creation_timestamp or "")
        return {owner_of(item.metadata): item for item in oldest_first}

    def for_pod(self, pod: Pod, workload: Owner | None, now: Snapshot) -> list[Example]:
        """Return the examples for a workload's new pod, the best first.

        Usually that is just the workload's own newest pod. `now` is the simulated cluster in which
        `pod` is created, which may have a namespace that the real cluster lacks.
        """
        local_examples = self._local_examples(pod, workload)
        from_elsewhere = self._effect_of_unseen(pod, local_examples, now).example
        if from_elsewhere is None:
            return local_examples
        return [*local_examples, with_lowest_requests(_adapted_to(from_elsewhere, pod), pod)]

    def doubt_about(self, pod: Pod, workload: Owner | None, now: Snapshot) -> str:
        """Return a clause if a webhook may change a new pod in a way that no example shows.

        Return "" if there is no such doubt. The parameters are those of `for_pod`.
        """
        if pod.metadata.facts.real_pod is not None:
            return ""  # a server-side dry run has shown the real pod
        local_examples = self._local_examples(pod, workload)
        has_no_pods = not (local_examples or (workload and self.has_pods(workload)))
        if has_no_pods and not self.snapshot.was_read(MutatingWebhookConfiguration):
            return WebhookEffect.for_unread_webhooks(self._examples_elsewhere(pod, since="")).doubt
        return self._effect_of_unseen(pod, local_examples, now).doubt

    def _effect_of_unseen(
        self, pod: Pod, local_examples: Sequence[Example], now: Snapshot
    ) -> WebhookEffect:
        """Return the effect on `pod` of the mutators that have seen none of `local_examples`."""
        selecting = list(_selecting_webhooks(pod.namespace, pod.labels, now))
        if not selecting:
            return WebhookEffect()
        seen = {mutator for example in local_examples for mutator in self._mutators_of(example)}
        unseen = [webhook for webhook, created in selecting if (webhook.name, created) not in seen]
        # Examples from the pod's own namespace are good enough, unless the pod or its namespace
        # has a label that asks for one more webhook.
        if local_examples and not any(webhook.is_opt_in for webhook in unseen):
            return WebhookEffect()
        mutators = frozenset((webhook.name, created) for webhook, created in selecting)
        key = pod.namespace, _marks(pod.metadata), mutators, bool(local_examples)
        if key not in self._effects:
            is_namespace_known = namespace_named(pod.namespace, now) is not None
            self._effects[key] = self._find_effect(
                pod, mutators, unseen, is_namespace_known=is_namespace_known
            )
        return self._effects[key]

    def _find_effect(
        self, pod: Pod, mutators: Mutators, unseen: Sequence[Webhook], *, is_namespace_known: bool
    ) -> WebhookEffect:
        """Work out from other namespaces what the `unseen` webhooks do to `pod`.

        `mutators` has all webhooks and policies that select the pod, including the unseen ones.
        """
        opt_in_names = {webhook.name for webhook in unseen if webhook.is_opt_in}
        # A pod that is older than a webhook cannot show what the webhook does.
        since = max((created for name, created in mutators if name in opt_in_names), default="")
        with_same_mutators = (
            example
            for example in self._examples_elsewhere(pod, since)
            if self._mutators_of(example) == mutators
        )
        if compared := list(islice(with_same_mutators, _MAX_NAMESPACES)):
            return WebhookEffect.from_examples(compared, unseen, sure=is_namespace_known)

        related: list[Example] = []
        if opt_in_names:
            for example in self._examples_elsewhere(pod, since):
                if any(name in opt_in_names for name, _ in self._mutators_of(example)):
                    related.append(example)
        return WebhookEffect.without_examples(related, unseen)

    def _examples_elsewhere(self, pod: Pod, since: str) -> Iterator[Example]:
        """Yield the best neighbour that the pod would have in each other namespace."""
        marks = _marks(pod.metadata)
        others = (name for name in self._namespaces if name != pod.namespace)
        return filter(None, (self._neighbour(name, marks, since) for name in others))

    @cached_property
    def _namespaces(self) -> Sequence[str]:
        return sorted({pod.namespace for pod in self.snapshot.all(Pod).values()})

    def _mutators_of(self, example: Example) -> Mutators:
        """Return the mutators that have seen an example's pod: they select it, and are older."""
        pod = example.pod
        labels = example.template.metadata.labels
        return frozenset(
            (webhook.name, created)
            for webhook, created in _selecting_webhooks(pod.namespace, labels, self.snapshot)
            if created <= (pod.metadata.creation_timestamp or created)
        )

    def _local_examples(self, pod: Pod, workload: Owner | None) -> list[Example]:
        """Return the examples in the pod's namespace: its workload's, a neighbour's, or both."""
        if workload is None or not self.has_pods(workload):
            return self._neighbours(pod)
        example = self.of_workload(workload)
        if example is None:
            return []
        if self.changed_switches(example, pod):
            # The workload's own pods were made with other switches, so prefer a neighbour.
            return self._neighbours(pod) or [example]
        # A webhook that is newer than all the workload's pods may show in a neighbour's pods.
        newest_mutator_at = max(
            (created for _, created in mutators_of(pod, self.snapshot)), default=""
        )
        created = example.pod.metadata.creation_timestamp
        if created and created < newest_mutator_at:
            return [example, *self._neighbours(pod, newest_mutator_at)]
        return [example]

    def _neighbours(self, pod: Pod, since: str = "") -> list[Example]:
        """Return a list of the pod's best neighbour that is not older than `since`; else []."""
        example = self._neighbour(pod.namespace, _marks(pod.metadata), since)
        return [_adapted_to(example, pod)] if example else []

    def changed_switches(self, example: Example, pod: Pod) -> list[str]:
        """Return the keys of the switches in which `pod` differs from the example's template.

        The switches of the well-known injectors do not count: `injection.py` handles those.
        """
        before = example.template.metadata
        after = pod.metadata
        if self.snapshot.coverage.lacks(
            Omission.INJECTOR_ANNOTATIONS
        ):  # an older snapshot has not kept these annotations
            before = replace(before, annotations={})
            after = replace(after, annotations={})
        different = _switches(_marks(before)) ^ _switches(_marks(after))
        return sorted({key for key, _ in different})

    def _find_neighbour(self, namespace: str, marks: Marks, since: str) -> Example | None:
        """Return the example in a namespace that is most like a pod with these `marks`.

        It must have the same switches, and must not be older than `since`. Of those, it shares the
        most labels and annotations with the pod. Return None if no example qualifies.
        """
        candidates = self._with_same_switches(namespace, _switches(marks), since)
        if not candidates:
            return None
        most_shared = max(len(marks & their_marks) for _, their_marks in candidates)
        closest = [
            example
            for example, their_marks in candidates
            if len(marks & their_marks) == most_shared
        ]
        # A mutation that only one of several neighbours has was probably meant for that one.
        outlines = [mutation_shape(example.mutation) for example in closest]
        usual = next((each for each in outlines if outlines.count(each) > 1), outlines[0])
        typical = (example for example, key in zip(closest, outlines, strict=True) if key == usual)
        return max(typical, key=_evidence_rank, default=None)

    def _find_with_same_switches(
        self, namespace: str, switches: Marks, since: str
    ) -> list[tuple[Example, Marks]]:
        """Return a namespace's examples with these switches that are not older than `since`.

        Each comes with the labels and annotations of its template.
        """
        candidates = []
        for workload in self._workloads_in(namespace):
            example = self.of_workload(workload)
            if example is None:
                continue
            marks = _marks(example.template.metadata)
            created = example.pod.metadata.creation_timestamp or ""
            if _switches(marks) == switches and created >= since:
                candidates.append(
                    (replace(example, mutation=_transferable_part(example.mutation)), marks)
                )
        return candidates

    def example_with_defaults(self, injector: Injector) -> Example | None:
        """Return the newest example with this injector's containers at their default size.

        It shows the defaults of this installation of the injector. Return None if no pod does.
        """
        if injector.product not in self._default_examples:
            self._default_examples[injector.product] = self._find_default_example(injector)
        return self._default_examples[injector.product]

    def _find_default_example(self, injector: Injector) -> Example | None:
        for pod in sorted(
            self._pods_by_injector.get(injector.product, ()), key=_creation_order, reverse=True
        ):
            workload = example_workload_of(pod, self.snapshot)
            example = self.of_workload(workload) if workload is not None else None
            if (
                example
                and example.containers_injected_by(injector)
                and not self._has_custom_settings(injector, example)
            ):
                return example
        return None

    def _has_custom_settings(self, injector: Injector, example: Example) -> bool:
        """Return whether an annotation of the example or its namespace configures the injector."""
        namespace = self.snapshot.get(Namespace, example.pod.namespace) or Namespace()
        keys = {*example.template.metadata.annotations, *namespace.metadata.annotations}
        return not keys.isdisjoint(injector.settings)

    @cached_property
    def _pods_by_injector(self) -> Mapping[str, Sequence[Pod]]:
        """The pods that have a container of a well-known injector, by the injector's product."""
        pods_by_product = defaultdict[str, list[Pod]](list)
        for pod in self.snapshot.all(Pod).values():
            names = (container.name for container in containers_of(pod.spec))
            for product in {INJECTOR_OF[name].product for name in names if name in INJECTOR_OF}:
                pods_by_product[product].append(pod)
        return pods_by_product

    @cached_property
    def has_autoscaled_pods(self) -> bool:
        """Whether a VerticalPodAutoscaler has changed any pod."""
        pods = self.snapshot.all(Pod).values()
        return any(VPA_UPDATES in pod.metadata.annotations for pod in pods)

    def may_be_installed(self, injector: Injector) -> bool:
        """Return whether the injector may be installed: False if no webhook or pod shows it."""
        configurations = self.snapshot.all(MutatingWebhookConfiguration).values()
        names = (webhook.name for item in configurations for webhook in item.webhooks)
        return (
            not self.snapshot.was_read(MutatingWebhookConfiguration)
            or any(name.endswith(injector.webhook_suffix) for name in names)
            or injector.product in self._pods_by_injector
        )


_cached_examples: Final = cached_for_last(Examples)


def examples_in(snapshot: Snapshot) -> Examples:
    """Return the examples of the cluster as it was read, whatever has been simulated since."""
    return _cached_examples(snapshot.before_changes or _NOTHING_READ)


def mutators_of(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Yield the name and creation time of each webhook and policy that may change a new pod."""
    selecting = _selecting_webhooks(pod.namespace, pod.labels, snapshot)
    return ((webhook.name, created) for webhook, created in selecting)


def _selecting_webhooks(
    namespace_name: str, labels: Mapping[str, str], snapshot: Snapshot
) -> Iterator[tuple[Webhook, str]]:
    """Yield (webhook or policy, its creation time) for all that select a new pod with `labels`."""
    configurations: list[MutatingWebhookConfiguration | MutatingAdmissionPolicy] = [
        *snapshot.all(MutatingWebhookConfiguration).values(),
        *snapshot.all(MutatingAdmissionPolicy).values(),
    ]
    namespace = namespace_named(namespace_name, snapshot) if configurations else None
    for configuration in configurations:
        for webhook in configuration.webhooks:
            if webhook.matches_new_pods and webhook.selects(namespace, labels):
                yield webhook, configuration.metadata.creation_timestamp or ""


def _creation_order(pod: Pod) -> tuple[str, int, str]:
    """Return a key by which pods sort from old to new.

    Many pods are created in the same second. Of those, the one with the most containers is last.
    """
    return pod.metadata.creation_timestamp or "", len(containers_of(pod.spec)), pod.name


def _marks(metadata: ObjectMeta) -> Marks:
    """Return the labels and annotations, except those that name one revision or one pod."""
    pairs = (*metadata.labels.items(), *metadata.annotations.items())
    return frozenset(
        (key, value) for key, value in pairs if not key.endswith(("-hash", "pod-name", "-index"))
    )


def _switches(marks: Marks) -> Marks:
    """Return the marks that look like the switch of an injector that kschedx does not know."""
    return frozenset(pair for pair in marks if is_unlisted_switch(*pair))


def _transferable_part(mutation: Mutation) -> Mutation:
    """Return the part of a mutation that may apply to another workload too.

    Added claims and the amounts from a VerticalPodAutoscaler belong to one workload only.
    """
    amounts = tuple(change for change in mutation.changed_amounts if not change.vpa_name)
    return replace(mutation.without_lists(["claims"]), changed_amounts=amounts)


def _adapted_to(example: Example, pod: Pod) -> Example:
    """Return another workload's example, adapted so that its mutation applies to `pod`.

    Containers are matched by position. Added affinity and spread rules are dropped if they select
    the example's pod but not `pod`, since they were made for the other workload.
    """
    pairs = zip(example.template.spec.containers, pod.spec.containers, strict=False)
    new_names = {theirs.name: ours.name for theirs, ours in pairs}
    amounts = tuple(
        change._replace(container=new_names.get(change.container, ""))
        for change in example.mutation.changed_amounts
    )

    def suits_pod(rule: Any) -> bool:
        # A preferred term wraps its selector in `pod_affinity_term`.
        selector = getattr(rule, "pod_affinity_term", rule).label_selector
        return may_match(selector, pod.labels) or not may_match(selector, example.pod.labels)

    added = {
        name: tuple(filter(suits_pod, rules)) if name in POD_RULE_LISTS else rules
        for name, rules in example.mutation.added_list_entries.items()
    }
    mutation = replace(example.mutation, changed_amounts=amounts, added_list_entries=added)
    return replace(example, mutation=mutation)


def _evidence_rank(example: Example) -> tuple[int, bool]:
    """Return a key that is greater for an example that reveals more about the webhooks.

    An overwritten value shows that a webhook does not only fill gaps. A template with init
    containers shows whether injected ones go before or after them.
    """
    changes = (*example.mutation.changed_fields, *example.mutation.node_selector_changes)
    return sum(each.is_forced for each in changes), bool(example.template.spec.init_containers)
