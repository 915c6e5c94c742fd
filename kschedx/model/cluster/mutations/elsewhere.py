"""Guesses what webhooks will do to a new pod, from what they did to pods in other namespaces.

That is the only evidence for the first workload of a namespace. An `Example` is an existing pod
with its `Mutation`: what admission has changed compared with the pod's template. A policy engine
may treat each namespace in its own way, so only what all examples agree on is carried over;
otherwise the result is a doubt for the user.

A webhook is "opt-in" if it only sees the namespaces or pods that have a certain label.
"""

from collections.abc import Iterable, Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.webhooks import Webhook
from kschedx.model.cluster.mutations.example import Example
from kschedx.model.cluster.mutations.mutation import ChangedAmount, Mutation
from kschedx.model.ecosystem.injectors import INJECTOR_OF, INJECTORS, REQUESTS

_INJECTOR_NAME_PARTS: Final = ("inject", "sidecar")
"""Parts of the names of webhooks that add containers."""


class WebhookEffect(Record):
    """What a set of webhooks does to a new pod, as far as other namespaces show it."""

    example: Example | None = None
    """The example whose mutation the new pod gets; None if the pod is left unchanged."""
    doubt: str = ""
    """A clause on why the effect is not certain; empty if it is, or nothing suggests a change."""

    @classmethod
    def from_examples(
        cls, alike: Sequence[Example], webhooks: Sequence[Webhook], *, sure: bool
    ) -> Self:
        """Return the effect of `webhooks` on a new pod, judged by pods that they have seen.

        `alike` has one example from each other namespace that the same webhooks select. `sure` is
        False if the new pod's namespace was not read, so that the webhooks may not select it.
        """
        examples = [
            replace(example, mutation=_without_known_injectors(example.mutation))
            for example in alike
        ]
        changed = [example for example in examples if example.mutation]  # false if it is empty
        opt_in = [webhook for webhook in webhooks if webhook.is_opt_in]
        most_are_changed = 2 * len(changed) > len(examples)
        if not changed or not (opt_in or most_are_changed):
            return cls()  # a webhook that sees all pods and changes only some is assumed to skip it

        first = changed[0]
        suspects = opt_in or webhooks
        # For a webhook that sees all pods, one namespace does not show that it changes them all.
        has_enough_evidence = sure if opt_in else len(changed) > 1
        if len(changed) == len(examples) and has_enough_evidence:
            if all(
                mutation_shape(example.mutation) == mutation_shape(first.mutation)
                for example in changed
            ):
                lowers_request = any(map(_lowers_request, first.mutation.changed_amounts))
                return cls(first, _describe_doubt(suspects, first) if lowers_request else "")
            # The mutations differ. Carry over just the injected containers, if those agree.
            names = _injected_names(first.mutation)
            if names and all(_injected_names(example.mutation) == names for example in changed):
                return cls(replace(first, mutation=Mutation(first.mutation.injected_containers)))
        return cls(doubt=_describe_doubt(suspects, first))

    @classmethod
    def without_examples(cls, related: Sequence[Example], webhooks: Sequence[Webhook]) -> Self:
        """Return the effect of a combination of `webhooks` that no existing pod has gone through.

        The effect is at most a doubt. `related` has the examples from other namespaces that at
        least one of the opt-in webhooks has seen.
        """
        opt_in = [
            webhook for webhook in webhooks if webhook.is_opt_in and not _is_known_injector(webhook)
        ]
        if opt_in:
            for example in related:
                if _without_known_injectors(example.mutation):
                    return cls(doubt=_describe_doubt(opt_in, example))
        injectors = [webhook for webhook in opt_in if _is_named_like_injector(webhook)]
        if related or not injectors:
            return cls()  # the webhooks have changed no pod that they saw, or are no injectors
        return cls(doubt=f"no pod shows what {_name_webhooks(injectors)} would add to its pods")

    @classmethod
    def for_unread_webhooks(cls, others: Iterable[Example]) -> Self:
        """Return the effect in a cluster whose webhook configurations were not read.

        It is a doubt if any of the `others`, from other namespaces, has an unknown sidecar.
        """
        for example in others:
            if names := _injected_names(_without_known_injectors(example.mutation)):
                return cls(
                    doubt="the mutating webhooks were not read, and "
                    f"one adds {names[0]} to the pods of {example.workload}"
                )
        return cls()


def with_lowest_requests(example: Example, pod: Pod) -> Example:
    """Return the example, changed so that requests which admission lowered also fall in `pod`.

    If a webhook lowered 2 cpu to 1 in the example, a request of 3 cpu in `pod` becomes 1 as well.
    That is the best case, so a pod that still does not fit really fails. If it fits, that is not
    certain, and `WebhookEffect.doubt` says so.
    """
    requests = {container.name: container.resources.requests for container in pod.spec.containers}
    amounts = []
    for change in example.mutation.changed_amounts:
        pod_request = requests.get(change.container, {}).get(change.resource)
        best_case = change._replace(in_template=pod_request)
        amounts.append(
            best_case if _lowers_request(change) and _lowers_request(best_case) else change
        )
    return replace(example, mutation=replace(example.mutation, changed_amounts=tuple(amounts)))


def _lowers_request(change: ChangedAmount) -> bool:
    written = change.in_template
    actual = change.in_pod
    return change.requests_or_limits == REQUESTS and to_nano(actual or 0) < to_nano(written or 0)


def mutation_shape(mutation: Mutation) -> object:
    """Return a key that is equal for mutations which differ only in their amounts."""
    new_values = [
        change.in_pod for change in (*mutation.changed_fields, *mutation.node_selector_changes)
    ]
    return _injected_names(mutation), new_values, mutation.added_list_entries


def _injected_names(mutation: Mutation) -> list[str]:
    return [each.container.name for each in mutation.injected_containers]


def _without_known_injectors(mutation: Mutation) -> Mutation:
    """Return a mutation without its labels, and without the containers of well-known injectors.

    The labels were made for the other namespace. The table `INJECTORS` decides on those containers.
    """
    injected = tuple(
        each for each in mutation.injected_containers if each.container.name not in INJECTOR_OF
    )
    return replace(mutation, injected_containers=injected, added_labels={})


def _is_known_injector(webhook: Webhook) -> bool:
    return any(webhook.name.endswith(injector.webhook_suffix) for injector in INJECTORS)


def _is_named_like_injector(webhook: Webhook) -> bool:
    return any(part in webhook.name for part in _INJECTOR_NAME_PARTS)


def _name_webhooks(webhooks: Sequence[Webhook]) -> str:
    return noun_and_names("webhook", sorted({webhook.name for webhook in webhooks}))


def _describe_doubt(webhooks: Sequence[Webhook], example: Example) -> str:
    return f"{_name_webhooks(webhooks)} may change its pods, like those of {example.workload}"
