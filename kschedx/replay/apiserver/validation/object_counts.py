"""Tests a new object of a kind that snapshots do not hold against the quotas on its number.

The quota's status says how many there are. ConfigMaps and Secrets have a test of their own, since
it is seldom known whether they are new.
"""

from collections.abc import Iterator

from kschedx.base.words import kind_spellings
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import to_whole_units
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.named import RequestedObject


def over_count_quota(
    named: RequestedObject, cluster: Snapshot, added: int, *, is_certain: bool
) -> Iterator[InvalidField]:
    """Yield a refusal for each full quota. `added` is what the change has added so far."""
    kind = named.kind.name.partition(".")[0]
    resources = {f"count/{word}.{named.group}".removesuffix(".") for word in kind_spellings(kind)}
    for quota in cluster.in_namespace(ResourceQuota, named.object_name.namespace).values():
        for resource in sorted(resources & quota.spec.hard.keys()):
            limit = quota.spec.hard[resource]
            used = quota.status.used.get(resource)
            if to_whole_units(used or 0) + added < to_whole_units(limit):
                continue
            why = (
                f"ResourceQuota {quota.name} allows only {limit} {resource.removeprefix('count/')}"
            )
            if is_certain:
                yield InvalidField("", why, fault=ValidationFault.VALUE)
            else:
                yield InvalidField("", f"{why}, and this one may be new", is_certain=False)
