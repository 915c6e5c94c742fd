"""The recent changes of what admits a namespace's pods: quotas, LimitRanges and Pod Security."""

from collections.abc import Iterator
from itertools import islice

from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect, in_one_unit
from kschedx.diagnosis.explain.history.period import Period
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, LimitRangeItem, LimitRangeSpec, ResourceQuota
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.history.limits import is_unchanged_since_creation, last_change_of
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.quotas import counted_resource
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.pod_security import ENFORCE


class LimitChanges(Record):
    """Finds those changes for one workload, in one period."""

    workload: Workload
    cluster: ClusterView
    period: Period

    def suspects(self) -> Iterator[Suspect]:
        snapshot = self.cluster.snapshot
        namespace = self.workload.namespace
        quotas = snapshot.in_namespace(ResourceQuota, namespace).values()
        ranges = snapshot.in_namespace(LimitRange, namespace).values()
        for item in sorted((*quotas, *ranges), key=ObjectName.of):
            created = item.metadata.creation_timestamp
            if self.period.includes(created):
                change = self._change(ChangeCode.CREATED, item, "was created")
                yield Suspect(change.dated(created, self.cluster.calendar), added=(item,))
            elif isinstance(item, ResourceQuota):
                yield from self._lower_quota(item)
            elif isinstance(item, LimitRange):
                yield from self._other_limits(item)

    def _change(self, code: ChangeCode, item: Object, what: str) -> RecentChange:
        who = object_name(item, self.workload.namespace)
        return RecentChange(code, ObjectName.of(item), who, what)

    def _changed(self, item: Object, what: str) -> RecentChange:
        change = self._change(ChangeCode.LIMIT_CHANGED, item, what)
        last = last_change_of(item, self.cluster.snapshot)
        if last.write is None or not last.is_time_certain:
            return change
        dated = change.dated(last.write.time, self.cluster.calendar)
        return replace(dated, manager=last.write.manager)

    def _lower_quota(self, quota: ResourceQuota) -> Iterator[Suspect]:
        """Yield the change, unless it has let the workload have a pod: it may have been a raise."""
        hard = quota.spec.hard
        used = quota.status.used
        snapshot = self.cluster.snapshot
        last = last_change_of(quota, snapshot)
        if last.write is None or not self.period.includes(last.write.time):
            return
        created = (p.metadata.creation_timestamp or "" for p in pods_of(snapshot, self.workload))
        if any(time > last.write.time for time in created):
            return
        higher = {
            name: a for name, a in last.hard.items() if to_nano(a) > to_nano(hard.get(name, a))
        }
        overdrawn = [
            name for name in sorted(hard) if to_nano(used.get(name, 0)) > to_nano(hard[name])
        ]
        if higher:
            # Other writes may lie between the manifest and this one.
            name = min(higher)
            amounts = hard | higher
            applied, now = in_one_unit(counted_resource(name), higher[name], hard[name])
            what = f"had its {name} set to {now}, below the {applied} of its last applied manifest"
        elif overdrawn:
            what = f"had its {overdrawn[0]} lowered below what is in use"
            amounts = {name: amount for name, amount in hard.items() if name not in overdrawn}
        else:
            return
        as_it_was = replace(quota, spec=replace(quota.spec, hard=amounts))
        yield Suspect(self._changed(quota, what), earlier=(as_it_was,))

    def _other_limits(self, item: LimitRange) -> Iterator[Suspect]:
        """Yield the change, with the defaults that a pod from before it has."""
        write = last_change_of(item, self.cluster.snapshot).write
        if write is None or not self.period.includes(write.time):
            return
        pods = pods_of(self.cluster.snapshot, self.workload)
        older = (p for p in pods if p.ready and (p.metadata.creation_timestamp or "") < write.time)
        for pod in islice(older, 1):
            resources = pod.spec.containers[0].resources
            defaults = LimitRangeItem("Container", {}, {}, resources.limits, resources.requests)
            as_it_was = replace(item, spec=LimitRangeSpec((defaults,)))
            yield Suspect(self._changed(item, "was changed"), earlier=(as_it_was,))

    def stricter_security(self) -> Iterator[Suspect]:
        """Yield the namespace's level of Pod Security. Call this if it refuses what has worked."""
        namespace = self.cluster.snapshot.get(Namespace, self.workload.namespace)
        if namespace is None or ENFORCE not in namespace.labels:
            return
        if is_unchanged_since_creation(namespace, self.cluster.snapshot):
            return
        write = last_change_of(namespace, self.cluster.snapshot).write
        if write is None or self.period.includes(write.time):
            labels = {key: value for key, value in namespace.labels.items() if key != ENFORCE}
            as_it_was = replace(namespace, metadata=replace(namespace.metadata, labels=labels))
            what = f"began to enforce the Pod Security level {namespace.labels[ENFORCE]}"
            yield Suspect(self._changed(namespace, what), earlier=(as_it_was,))
