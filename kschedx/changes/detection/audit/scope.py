"""`AuditScope`: the part of a cluster that is searched for faults which have not shown yet.

`kschedx check --all` audits all namespaces or one, and `kschedx why cronjob/backup` one object.
"""

from kschedx.base.record import Record
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner


class AuditScope(Record):
    """The objects whose faults count although no change causes them."""

    namespace: str | None = None
    """The only namespace; None for all."""
    objects: frozenset[ObjectName] | None = None
    """The only objects; None for all."""

    def covers(self, name: ObjectName | Owner) -> bool:
        if self.namespace not in (None, name.namespace):
            return False
        return self.objects is None or (
            ObjectName(name.kind, name.namespace, name.name) in self.objects
        )
