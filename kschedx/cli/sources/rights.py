"""Asks the live cluster whether the user may send the requests of a change.

`try` does so before any dry run. Somebody who may write nothing of the change is a *reader*, such
as a pipeline with the role of `kschedx rbac`. For a reader, nothing is sent, and no right is
missed.
"""

from collections.abc import Sequence
from functools import partial

from kschedx.input.live.client import ClusterConnection
from kschedx.input.live.own_rights import is_allowed
from kschedx.input.live.single_objects import MAX_PARALLEL_REQUESTS
from kschedx.input.live.threads import in_parallel
from kschedx.model.snapshot.coverage import Gap, Unknown
from kschedx.model.snapshot.served_api import ServedApi
from kschedx.model.snapshot.server_review import NeededRight, ServerReview


def review_rights(
    cluster: ClusterConnection,
    api: ServedApi,
    rights: Sequence[NeededRight],
    *,
    is_default: bool,
    may_be_reader: bool,
) -> ServerReview:
    """Return the missing rights, or why no dry run is to be sent."""
    answers = _answers(cluster, rights)
    writes = {right: answer for right, answer in answers.items() if not right.is_for_reading}
    if is_default and None in writes.values():
        why = "no dry run was sent, since the API server did not say what you may write"
        return ServerReview(is_default, why_unsent=why)
    if may_be_reader and writes and not any(writes.values()):
        why = f"you could not run this, and no dry run was sent: you may not {next(iter(writes))}"
        return ServerReview(is_default, why_unsent=why)
    denied = (
        right
        for right, answer in answers.items()
        if answer is False or (answer is None and _is_get_forbidden(right, api))
    )
    return ServerReview(is_default, frozenset(denied))


def _answers(
    cluster: ClusterConnection, rights: Sequence[NeededRight]
) -> dict[NeededRight, bool | None]:
    """Return whether each right is granted; None if the server does not say."""
    ask = partial(_is_granted, cluster)
    # Most roles cover all objects of a kind, so one review stands for many objects.
    general = list(dict.fromkeys(right._replace(name="") for right in rights))
    for_kind = dict(zip(general, in_parallel(ask, general, MAX_PARALLEL_REQUESTS), strict=True))
    answers = {right: for_kind[right._replace(name="")] for right in rights}
    by_name = [right for right, answer in answers.items() if answer is False and right.name]
    answers.update(zip(by_name, in_parallel(ask, by_name, MAX_PARALLEL_REQUESTS), strict=True))
    return answers


def _is_granted(cluster: ClusterConnection, right: NeededRight) -> bool | None:
    answers = []
    for verb in right.verbs:
        answers.append(is_allowed(cluster, verb, right))
        if answers[-1]:
            return True
    return None if None in answers else False


def _is_get_forbidden(right: NeededRight, api: ServedApi) -> bool:
    """Return whether the server has refused to hand out the object of a right to get it."""
    if not (right.is_for_reading and api.is_live):
        return False
    kinds = (kind for kind in api.kinds_named(f"{right.resource}.{right.group}") if right.group)
    addresses = [(kind, right.namespace, right.name) for kind in kinds][:1]
    return any(
        isinstance(found, Unknown) and found.reason is Gap.UNREADABLE
        for found in api.fetch(addresses)
    )
