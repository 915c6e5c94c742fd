"""Finds recent changes of a namespace's quotas, LimitRanges and level of Pod Security.

Such a change may be why a workload that used to run now gets no pods. Each is returned as a
`Suspect`, which has the object as it was before, so that kschedx can test whether the pods would
run without the change. Kubernetes keeps no earlier versions of these objects, so they are
reconstructed from traces, such as the last applied manifest. The `write` of an object's last change
has its time and its field manager, and is None if nothing records them.
"""

from collections.abc import Iterator

from kschedx.base.record import Record, replace
from kschedx.diagnosis.history.change import (
    ChangeCode,
    RecentChange,
    Suspect,
    format_in_one_unit,
)
from kschedx.diagnosis.history.period import Period
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.policy import LimitRange, LimitRangeItem, LimitRangeSpec, ResourceQuota
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.named_objects import (
    KINDS_BY_REFUSAL_CODE,
    names_by_refusal_code,
)
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import counted_resource
from kschedx.model.cluster.history.limits import is_unchanged_since_creation, last_change_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.snapshot.admission.pod_security import ENFORCE_LABEL


class LimitChanges(Record):
    """Finds the changes of the limits that apply to one workload."""

    workload: Workload
    cluster: ClusterView
    period: Period
    """The time since the workload last worked. Earlier changes are ignored."""

    def suspects(self) -> Iterator[Suspect]:
        """Yield the ResourceQuotas and LimitRanges that were created or changed in the period."""
        snapshot = self.cluster.snapshot
        namespace = self.workload.namespace
        quotas = snapshot.in_namespace(ResourceQuota, namespace).values()
        ranges = snapshot.in_namespace(LimitRange, namespace).values()
        for item in sorted((*quotas, *ranges), key=ObjectName.of):
            created = item.metadata.creation_timestamp
            if self.period.includes(created):
                change = self._undated_change(ChangeCode.CREATED, item, "was created")
                yield Suspect(
                    change.with_time(created, self.cluster.calendar), added_objects=(item,)
                )
            elif isinstance(item, ResourceQuota):
                yield from self._quota_suspects(item)
            elif isinstance(item, LimitRange):
                yield from self._limit_range_suspects(item)

    def deleted_object(self, refusal: CreationRefusal) -> Iterator[Suspect]:
        """Yield the deletion of the ServiceAccount or class that a refusal misses.

        Nothing records a deletion. But the object existed if the last working revision names it.
        """
        kind = KINDS_BY_REFUSAL_CODE.get(refusal.code)
        revision = self.period.last_working_revision
        if kind is None or revision is None:
            return
        used = names_by_refusal_code(revision.template.spec, revision, self.cluster.snapshot)
        if used.get(refusal.code) == refusal.object_name:
            namespace = self.workload.namespace if kind is ServiceAccount else ""
            item = kind(metadata=ObjectMeta(name=refusal.object_name, namespace=namespace))
            what = "was deleted since the workload last worked"
            change = self._undated_change(ChangeCode.LIMIT_CHANGED, item, what)
            yield Suspect(change, earlier_objects=(item,))

    def _undated_change(self, code: ChangeCode, item: Object, what: str) -> RecentChange:
        who = object_name(item, self.workload.namespace)
        return RecentChange(code, ObjectName.of(item), who, what)

    def _limit_change(self, item: Object, what: str) -> RecentChange:
        """Return the change of an object's limits, with its time and manager if they are known."""
        change = self._undated_change(ChangeCode.LIMIT_CHANGED, item, what)
        last_change = last_change_of(item, self.cluster.snapshot)
        if last_change.write is None or not last_change.is_time_certain:
            return change
        dated = change.with_time(last_change.write.time, self.cluster.calendar)
        return replace(dated, manager=last_change.write.manager)

    def _quota_suspects(self, quota: ResourceQuota) -> Iterator[Suspect]:
        """Yield the last change of a quota, if there is a sign that it lowered an amount."""
        hard = quota.spec.hard
        used = quota.status.used
        snapshot = self.cluster.snapshot
        last_change = last_change_of(quota, snapshot)
        write = last_change.write
        if write is None or not self.period.includes(write.time):
            return
        # If the workload has got a pod since, the change may well have raised the quota.
        pods = pods_of(snapshot, self.workload)
        if any((pod.metadata.creation_timestamp or "") > write.time for pod in pods):
            return

        # There are two signs: the last applied manifest has a higher amount, or more is used than
        # the quota now allows.
        higher_in_manifest = {
            name: amount
            for name, amount in last_change.hard.items()
            if to_nano(amount) > to_nano(hard.get(name, amount))
        }
        overdrawn = [
            name for name in sorted(hard) if to_nano(used.get(name, 0)) > to_nano(hard[name])
        ]
        if higher_in_manifest:
            # Other writes may lie in between, so the text does not say "lowered from".
            name = min(higher_in_manifest)
            earlier_hard = hard | higher_in_manifest
            applied, now = format_in_one_unit(
                counted_resource(name), higher_in_manifest[name], hard[name]
            )
            what = f"had its {name} set to {now}, below the {applied} of its last applied manifest"
        elif overdrawn:
            what = f"had its {overdrawn[0]} lowered below what is in use"
            # The earlier amounts are unknown, so the earlier quota does not limit these resources.
            earlier_hard = {name: amount for name, amount in hard.items() if name not in overdrawn}
        else:
            return
        as_it_was = replace(quota, spec=replace(quota.spec, hard=earlier_hard))
        yield Suspect(self._limit_change(quota, what), earlier_objects=(as_it_was,))

    def _limit_range_suspects(self, limit_range: LimitRange) -> Iterator[Suspect]:
        """Yield the last change of a LimitRange, if the workload has a Ready pod from before it.

        The resources of that pod's first container stand in for the earlier defaults.
        """
        write = last_change_of(limit_range, self.cluster.snapshot).write
        if write is None or not self.period.includes(write.time):
            return
        for pod in pods_of(self.cluster.snapshot, self.workload):
            if pod.ready and (pod.metadata.creation_timestamp or "") < write.time:
                resources = pod.spec.containers[0].resources
                defaults = LimitRangeItem(
                    "Container", default=resources.limits, default_request=resources.requests
                )
                as_it_was = replace(limit_range, spec=LimitRangeSpec((defaults,)))
                yield Suspect(
                    self._limit_change(limit_range, "was changed"), earlier_objects=(as_it_was,)
                )
                return

    def pod_security_suspects(self) -> Iterator[Suspect]:
        """Yield the change with which the namespace began to enforce its level of Pod Security.

        Call this only if Pod Security refuses a template that used to work. That proves a change,
        even if nothing records its time.
        """
        namespace = self.cluster.snapshot.get(Namespace, self.workload.namespace)
        if namespace is None or ENFORCE_LABEL not in namespace.labels:
            return
        if is_unchanged_since_creation(namespace, self.cluster.snapshot):
            return
        write = last_change_of(namespace, self.cluster.snapshot).write
        if write is None or self.period.includes(write.time):
            labels = {key: value for key, value in namespace.labels.items() if key != ENFORCE_LABEL}
            as_it_was = replace(namespace, metadata=replace(namespace.metadata, labels=labels))
            what = f"began to enforce the Pod Security level {namespace.labels[ENFORCE_LABEL]}"
            yield Suspect(self._limit_change(namespace, what), earlier_objects=(as_it_was,))
