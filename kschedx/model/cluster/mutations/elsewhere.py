"""What the webhooks that select a new pod do to the pods of other namespaces.

It is the only evidence for the first workload of a namespace. A policy engine may treat each
namespace in its own way, so only what all of them show is carried over.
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

_INJECTS: Final = ("inject", "sidecar")
"""Parts of the names of webhooks that add containers."""


class WebhookEffect(Record):
    """What a set of webhooks does to a new pod, as far as other namespaces show it."""

    example: Example | None = None
    doubt: str = ""
    """A clause on why that is not certain; empty if it is, or if nothing suggests a change."""

    @classmethod
    def seen_in(cls, alike: Sequence[Example], webhooks: Sequence[Webhook], *, sure: bool) -> Self:
        """Compare one example from each namespace that the same webhooks select.

        They select the new pod too, which is not `sure` if its namespace was not read.
        """
        examples = [replace(each, mutation=_unlisted(each.mutation)) for each in alike]
        changed = [each for each in examples if each.mutation]
        on_request = [webhook for webhook in webhooks if webhook.is_opt_in]
        if not changed or not (on_request or 2 * len(changed) > len(examples)):
            return cls()
        first = changed[0]
        # Of a webhook that sees all pods, one namespace does not show that it changes them all.
        if len(changed) == len(examples) and (sure if on_request else changed[1:]):
            if all(outline(each.mutation) == outline(first.mutation) for each in changed):
                lowers = any(map(_is_lowered, first.mutation.amounts))
                return cls(first, _may_change(on_request or webhooks, first) if lowers else "")
            if _names(first.mutation) and all(
                _names(each.mutation) == _names(first.mutation) for each in changed
            ):
                return cls(replace(first, mutation=Mutation(first.mutation.injected)))
        return cls(doubt=_may_change(on_request or webhooks, first))

    @classmethod
    def unseen(cls, related: Sequence[Example], webhooks: Sequence[Webhook]) -> Self:
        """Judge webhooks that select no other pod together. Some of them select those `related`."""
        on_request = [each for each in webhooks if each.is_opt_in and not _is_listed(each)]
        if on_request and (seen := next((e for e in related if _unlisted(e.mutation)), None)):
            return cls(doubt=_may_change(on_request, seen))
        injectors = [each for each in on_request if any(part in each.name for part in _INJECTS)]
        if related or not injectors:
            return cls()
        return cls(doubt=f"no pod shows what {_named(injectors)} would add to its pods")

    @classmethod
    def of_unread(cls, others: Iterable[Example]) -> Self:
        """Judge a cluster whose webhooks were not read, by examples from other namespaces."""
        for each in others:
            if names := _names(_unlisted(each.mutation)):
                seen = f"one adds {names[0]} to the pods of {each.workload}"
                return cls(doubt=f"the mutating webhooks were not read, and {seen}")
        return cls()


def with_lowest_requests(example: Example, pod: Pod) -> Example:
    """Let a request that admission has lowered in the example fall as far in the pod.

    The pod then fails only if it does so at best. A pass is not certain: see `WebhookEffect.doubt`.
    """
    stated = {container.name: container.resources.requests for container in pod.spec.containers}
    amounts = []
    for change in example.mutation.amounts:
        own = stated.get(change.container, {}).get(change.resource)
        at_best = change._replace(written=own)
        amounts.append(at_best if _is_lowered(change) and _is_lowered(at_best) else change)
    return replace(example, mutation=replace(example.mutation, amounts=tuple(amounts)))


def _is_lowered(change: ChangedAmount) -> bool:
    written = change.written
    actual = change.actual
    return change.side == REQUESTS and to_nano(actual or 0) < to_nano(written or 0)


def outline(mutation: Mutation) -> object:
    """Return a key that is equal for mutations which differ only in their amounts."""
    changed = [each.actual for each in (*mutation.fields, *mutation.selectors)]
    return _names(mutation), changed, mutation.added


def _names(mutation: Mutation) -> list[str]:
    return [each.container.name for each in mutation.injected]


def _unlisted(mutation: Mutation) -> Mutation:
    """Remove what the table of injectors decides, and what was made for the other namespace."""
    injected = tuple(each for each in mutation.injected if each.container.name not in INJECTOR_OF)
    return replace(mutation, injected=injected, labels={})


def _is_listed(webhook: Webhook) -> bool:
    return any(webhook.name.endswith(injector.domain) for injector in INJECTORS)


def _named(webhooks: Sequence[Webhook]) -> str:
    return noun_and_names("webhook", sorted({webhook.name for webhook in webhooks}))


def _may_change(webhooks: Sequence[Webhook], seen: Example) -> str:
    return f"{_named(webhooks)} may change its pods, like those of {seen.workload}"
