"""Reads single namespaces, for somebody who may not list the pods or nodes of the whole cluster.

A RoleBinding grants its rights in one namespace, so each kind whose list was forbidden is requested
again in the namespaces that the question names. The built-in roles `view`, `edit` and `admin` also
let their holder get the Namespace object itself, whose labels configure Pod Security.
"""

from collections.abc import Collection, Mapping, Sequence
from functools import partial

from kschedx.base.record import replace
from kschedx.input.live.lister import Lister, ListResult, ResultsByType, join_results
from kschedx.input.live.retries import FORBIDDEN
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.kinds import BY_TYPE, POD_OWNERS, Kind


def find_readable(lister: Lister, kind: Kind, namespaces: Sequence[str]) -> dict[str, ListResult]:
    """List a kind in each namespace, and leave out the namespaces in which that is forbidden.

    So a namespace without rights costs one request, and not one for each kind.
    """
    results = in_parallel(
        lambda namespace: lister.read(kind, namespace=namespace), namespaces, lister.connections
    )
    return {result.namespace: result for result in results if result.objects is not None}


def read_in_namespaces(
    lister: Lister, cluster_wide: ResultsByType, kind: Kind, readable: Mapping[str, ListResult]
) -> ResultsByType:
    """Return the results for single namespaces, in place of those that were forbidden.

    `readable` is what `find_readable` has returned for `kind`.
    """
    namespaces = list(readable)
    results = cluster_wide | {kind.type: join_results(kind, list(readable.values()))}
    results |= read_forbidden_kinds(lister, results.values(), namespaces)
    if results[Namespace].failure_reason == FORBIDDEN:
        get = partial(lister.read_one, BY_TYPE[Namespace])
        results[Namespace] = join_results(
            BY_TYPE[Namespace], in_parallel(get, namespaces, lister.connections)
        )
    # In other namespaces, pods would lack their workloads, or workloads their pods.
    for kind_type in results.keys() & {Pod, *POD_OWNERS}:
        results[kind_type] = _within(results[kind_type], namespaces)
    return results


def read_forbidden_kinds(
    lister: Lister, cluster_wide: Collection[ListResult], namespaces: Sequence[str]
) -> ResultsByType:
    """List in each of the namespaces the kinds whose lists of the whole cluster were forbidden."""
    forbidden = [
        result.kind
        for result in cluster_wide
        if result.failure_reason == FORBIDDEN and result.kind.namespaced
    ]
    results = in_parallel(
        lambda request: lister.read(request[0], namespace=request[1]),
        [(kind, namespace) for kind in forbidden for namespace in namespaces],
        lister.connections,
    )
    return {
        kind.type_or_deferred: join_results(kind, [each for each in results if each.kind is kind])
        for kind in forbidden
    }


def _within(result: ListResult, namespaces: Collection[str]) -> ListResult:
    """Return the result without the objects of other namespaces."""
    if not result.objects:
        return result
    items = result.objects.items()
    return replace(result, objects={key: it for key, it in items if it.namespace in namespaces})
