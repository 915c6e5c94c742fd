"""Raises a doubt if a kind that was not read could hide a risk of the change.

A simulation runs as if the objects that it lacks did not exist. So `kubectl scale` seems to last if
the HorizontalPodAutoscalers were not read. Each function in `_NEEDS` says which other kinds the
verdict on a part of the change rests on, and `detect` doubts those that were not read. The earlier
state of the written object itself is the subject of `earlier_state.py`.

A kind is "unreadable" if its list was forbidden or has failed. It is "absent" if a file that is not
known to be complete has no object of it. Most files lack most kinds, so these count only where the
change itself brings something new, such as more pods. A pod that is like a running one is taken to
be admitted again.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.target import CHANGED, NEW, SCALED, Target
from kschedx.changes.detection.links.relevance import may_touch_links
from kschedx.changes.detection.new_pods.makers import targets_with_new_pods
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import rollouts_in
from kschedx.changes.scenarios.missing_input import SAVE_ALL_PODS, how_to_settle_rows, shown_kind
from kschedx.changes.verdicts.origin import (
    ABOUT_LATER_ROOM,
    ABOUT_UNREAD,
    ABOUT_UNREAD_LINK,
    RiskOrigin,
)
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.event import Event
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.optional import RESOURCE_CLAIM
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.selectors import may_match
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.webhooks import (
    MutatingWebhookConfiguration,
    ValidatingAdmissionPolicy,
    ValidatingWebhookConfiguration,
)
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.admission.consulted import consulted_kinds
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.ownership import (
    controller_chain,
    pods_in_namespace,
    replica_sets_of,
    replicas_of,
)
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, traits_of
from kschedx.model.snapshot.coverage import Gap, Unknown
from kschedx.model.snapshot.events import workloads_lacking_pods
from kschedx.model.snapshot.kinds import (
    BY_NAME,
    BY_TYPE,
    WORKLOADS,
    WORKLOADS_BY_NAME,
)
from kschedx.model.snapshot.scale_targets import scaled_kinds
from kschedx.model.snapshot.snapshot import Snapshot, left_out_owners
from kschedx.replay.apiserver.write import Deleted, Refused, Write, orphans_dependents
from kschedx.replay.simulate.controllers.statefulset_claims import deletes_claims_with_set
from kschedx.rows.row import Row
lazy from kschedx.changes.detection.links.needs import (
    is_unread_only_outside,
    kinds_that_may_hide_a_risk,
)

_REFUSES_PODS: Final = "a {kind} may refuse the pods of {name}"
_GOES_ALONG: Final = "a {kind} may be deleted with {name}"
_MAY_BREAK_LINK: Final = "the change of {name} may break a link"
_POLICIES_SINCE_MINOR: Final = 30
"""The release since which every API server has ValidatingAdmissionPolicies."""


class _Need(NamedTuple):
    """A kind whose objects may show that the change of `subject` does harm."""

    subject: ObjectName
    kind: type[Object]
    effect: str
    """A clause on the harm, in which "{kind}" stands for the kind and "{name}" for the subject."""
    if_absent: bool = True
    """Whether it is a doubt if the kind is absent from a file."""
    if_unreadable: bool = True
    """Whether it is a doubt if the kind is unreadable. If not, the simulation reports that."""
    is_about_outcome: bool = False
    is_outside: bool = False
    """Whether the kind was read in the user's namespaces, and is unknown only in the others."""


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each changed object and each effect that unread kinds may have on it."""
    as_read = change.before.before_changes or change.before
    # The cluster of `check --no-cluster` is invented, and has only what the manifests have.
    if as_read.is_invented or (
        as_read.coverage.has_all_kinds and not _lacks_owner(change, as_read)
    ):
        return
    needs = (need for needs_of in _NEEDS for need in needs_of(change))
    unmet = [need for need in needs if _is_unmet(need, as_read)]
    of_links = _unmet_needs_of_links(change, unmet)
    unmet += (need for need in of_links if not need.is_outside)
    yield from _doubts_about_other_namespaces([need for need in of_links if need.is_outside])
    groups: dict[tuple[ObjectName, str, str], list[_Need]] = {}
    for need in unmet:
        groups.setdefault((need.subject, need.effect, _describe_gap(need, as_read)), []).append(
            need
        )
    rows = _rows_on_input(unmet, as_read) if unmet else ()
    for (subject, effect, gap), group in groups.items():
        kinds = _kind_names(group)
        shown_kinds = join_names([shown_kind(kind) for kind in kinds], "or")
        headline = effect.format(
            kind=shown_kinds, name=replace(subject, kind=shown_kind(subject.kind))
        )
        why = gap.format(kind=shown_kinds)
        # `check` reports the objects with the same cause together.
        about = (ABOUT_UNREAD_LINK if effect == _MAY_BREAK_LINK else ABOUT_UNREAD) + kinds[0]
        origin = RiskOrigin(subject, headline, why, rows, about=about, cause=(why, effect))
        yield Doubt.of(
            origin,
            DoubtCode.NOT_READ,
            is_about_outcome=group[0].is_about_outcome,
            details=tuple(kinds),
        )


def _unmet_needs_of_links(change: ChangeResult, others: Sequence[_Need]) -> list[_Need]:
    """Return the unread kinds that may have the other end of a link, unless `others` has them."""
    if not may_touch_links(change):
        return []
    doubted = {(need.subject, need.kind) for need in others}
    return [
        _Need(
            need.subject,
            need.kind,
            _MAY_BREAK_LINK,
            is_outside=is_unread_only_outside(need, change.before),
        )
        for need in kinds_that_may_hide_a_risk(change)
        if (need.subject, need.kind) not in doubted
    ]


def _doubts_about_other_namespaces(needs: Sequence[_Need]) -> Iterator[Doubt]:
    """Yield `room` for each subject, since that code covers what the user can never read."""
    for subject in dict.fromkeys(need.subject for need in needs):
        kinds = _kind_names(need for need in needs if need.subject == subject)
        name = replace(subject, kind=shown_kind(subject.kind))
        headline = f"the change of {name} may break a link in another namespace"
        why = f"no {join_names(list(map(shown_kind, kinds)), 'or')} objects were read there"
        origin = RiskOrigin(subject, headline, why, about=ABOUT_LATER_ROOM, cause=(why, headline))
        yield Doubt.of(origin, DoubtCode.ROOM, is_about_outcome=False)


def _is_unmet(need: _Need, as_read: Snapshot) -> bool:
    """Return whether objects of the needed kind may exist although the input has none."""
    is_in_new_namespace = as_read.lacks_namespace(need.subject.namespace)
    if is_in_new_namespace and BY_NAME[need.kind.kind_name].namespaced:
        return False
    gap = _gap_of(need, as_read)
    if gap is None:
        return False
    return need.if_unreadable if gap.reason.was_asked_in_vain else need.if_absent


def _gap_of(need: _Need, as_read: Snapshot) -> Unknown | None:
    kind = need.kind.kind_name
    if gap := as_read.coverage.gap(kind):
        return gap
    left_out = _left_out_kinds(need.subject.deciding_namespace, as_read)
    return Unknown(kind, Gap.OWNER_LEFT_OUT) if kind in left_out else None


def _left_out_kinds(namespace: str, as_read: Snapshot) -> set[str]:
    """Return the kinds of which a file evidently lacks an object in a namespace."""
    if not namespace or as_read.taken_at:
        return set()  # in the lists of a live cluster, that only shows a deletion under way
    return {kind for kind, _ in left_out_owners(as_read, namespace)}


def _lacks_owner(change: ChangeResult, as_read: Snapshot) -> bool:
    namespaces = {write.name.deciding_namespace for write in change.writes}
    return any(_left_out_kinds(namespace, as_read) for namespace in namespaces)


def _describe_gap(need: _Need, as_read: Snapshot) -> str:
    """Return a clause on why a kind is unknown, in which "{kind}" stands for it."""
    gap = _gap_of(need, as_read)
    if gap is not None and gap.reason is Gap.OWNER_LEFT_OUT:
        return "the input lacks a {kind} that owns some of its objects"
    is_unreadable = gap is not None and gap.reason.was_asked_in_vain
    return f"no {{kind}} objects {'could be listed' if is_unreadable else 'were read'}"


def _kind_names(needs: Iterable[_Need]) -> list[str]:
    return list(dict.fromkeys(need.kind.kind_name for need in needs))


def _rows_on_input(needs: Sequence[_Need], as_read: Snapshot) -> tuple[Row, ...]:
    """Return the advice that settles all the doubts, so that an answer shows it only once."""
    kinds = _kind_names(needs)
    return (SAVE_ALL_PODS,) if Pod.kind_name in kinds else how_to_settle_rows(as_read, *kinds)


def _changing_writes(writes: Iterable[Write]) -> Iterator[Write]:
    """Yield the accepted writes and deletions, except those that are known to change nothing."""
    for write in writes:
        if isinstance(write, Refused):
            continue
        if write.before.typed_object is None or write.has_relevant_change:
            yield write


def _needs_of_admission(change: ChangeResult) -> Iterator[_Need]:
    """Yield the kinds that admission consults for new pods, unless running pods speak for these."""
    cron_jobs = (target for target in change.targets if target.stored_cron_job is not None)
    targets = {target.shown_name: target for target in (*cron_jobs, *targets_with_new_pods(change))}
    written = {target.shown_name for target in change.targets}
    for name, target in targets.items():
        pod = Pod(metadata=ObjectMeta(namespace=name.namespace), spec=target.template.spec)
        is_additional = _needs_additional_pod(target, change)
        for consulted in consulted_kinds(
            pod, target.item, change.world.snapshot, is_additional=is_additional
        ):
            if consulted.is_untested:
                # `missing_fact` reports these kinds for any new pod if they are unreadable.
                yield _Need(
                    name, consulted.kind, _REFUSES_PODS, if_unreadable=False, is_about_outcome=True
                )
        if name in written:
            yield from _needs_of_written_workload(target, change)


def _needs_additional_pod(target: Target, change: ChangeResult) -> bool:
    """Return whether a workload has more pods than before, at least for a time."""
    if target.stored is None or replicas_of(target.item) > replicas_of(target.stored):
        return True
    # Any other rollout goes on under a full quota, because it may stop an old pod first.
    if target.difference == CHANGED and target.rollable and target.rollable.needs_spare_capacity:
        return True
    # A DaemonSet may get more nodes, and any workload may have lacked pods.
    before = change.world.initial.store.pods_of_workload(target.owner)
    return sum(not live.pod.terminating for live in target.pods_in(change.world)) > len(before)


def _needs_of_written_workload(target: Target, change: ChangeResult) -> Iterator[_Need]:
    """Yield the kinds that may stop the pods of a written workload in ways that no model has."""
    name = target.shown_name
    # Without the rest of the cluster, the doubt `room` covers what admits an ordinary pod.
    if not change.before.lacks_rest_of_cluster:
        for kind in _kinds_of_admission(change):
            yield _Need(name, kind, _REFUSES_PODS, if_absent=False, is_about_outcome=True)
    elif violation := _new_security_violation(target, change):
        effect = f"Pod Security may refuse the pods of {{name}} ({violation})"
        yield _Need(name, Namespace, effect, is_about_outcome=True)
    if _lacks_pods_silently(target, change.before):
        effect = "an {kind} may show that the pods of {name} are refused"
        yield _Need(name, Event, effect, if_absent=False, is_about_outcome=True)
    if target.template.spec.resource_claims:
        effect = "a {kind} may hold the devices that {name} needs"
        yield _Need(name, RESOURCE_CLAIM.value, effect, if_absent=False, is_about_outcome=True)


def _kinds_of_admission(change: ChangeResult) -> Iterator[type[Object]]:
    yield from (ValidatingWebhookConfiguration, MutatingWebhookConfiguration)
    if change.control_plane.server.is_at_least(_POLICIES_SINCE_MINOR):
        yield ValidatingAdmissionPolicy


def _new_security_violation(target: Target, change: ChangeResult) -> str:
    """Return what Pod Security may newly object to, such as "hostPath volumes"; else empty.

    A workload whose pods run has met its namespace's level, whichever that is. Of a new workload,
    only the level baseline is asked, since most ordinary pods fall short of restricted.
    """
    minor = change.control_plane.server.minor
    old = target.stored_cron_job or target.stored
    old_traits = (old and traits_of(old, change.before)) or frozenset()
    new_traits = traits_of(target.item, change.world.snapshot) or frozenset()
    for level in ("baseline", "restricted") if old else ("baseline",):
        rules_violated_by = SecurityLevel(level, minor).rules_violated_by
        if rules_violated_by(old_traits):
            break  # the namespace has neither this level nor a stricter one
        if violated := rules_violated_by(new_traits):
            return violated[0].reason
    return ""


def _lacks_pods_silently(target: Target, cluster: Snapshot) -> bool:
    """Return whether a workload already lacks pods, and only unread Events could say why."""
    as_read = cluster.before_changes or cluster
    if not as_read.coverage.is_unreadable(Event.kind_name):
        return False
    silent = (item for item in workloads_lacking_pods(as_read) if not item.reports_refused_pods)
    return target.shown_name in map(ObjectName.of, silent)


def _needs_of_counted_workloads(change: ChangeResult) -> Iterator[_Need]:
    """Yield the kind of each new workload whose number a quota limits."""
    for target in change.targets:
        if target.difference != NEW or type(target.item) not in WORKLOADS:
            continue
        kind = BY_TYPE[type(target.item)]
        quotas = change.world.snapshot.in_namespace(ResourceQuota, target.item.namespace).values()
        if any(f"count/{kind.plural}.{kind.groups[0]}" in quota.spec.hard for quota in quotas):
            effect = "a {kind} may take the quota that {name} needs"
            yield _Need(target.shown_name, kind.type, effect, is_about_outcome=True)


def _needs_of_running_rollouts(change: ChangeResult) -> Iterator[_Need]:
    """Yield the revisions, which alone show which pods of a DaemonSet are updated already."""
    for rollout in change.rollouts:
        stored = as_rollable(rollout.stored)
        if stored and stored.one_per_node and stored.is_rolling_out:
            effect = "a {kind} may show that more pods of {name} have to be replaced"
            yield _Need(rollout.name, ControllerRevision, effect, is_about_outcome=True)


def _needs_of_replicas(change: ChangeResult) -> Iterator[_Need]:
    """Yield the kinds that may take a number of replicas back, or not get along with it."""
    for target in change.targets:
        name = target.shown_name
        old = target.stored
        new = target.item
        if not isinstance(new, Scalable) or not new.replicas or target.refused_fields:
            continue
        if old is None or new.replicas < replicas_of(old):
            yield _Need(
                name, PodDisruptionBudget, "a {kind} may allow no eviction of the pods of {name}"
            )
        has_scaler = target.scaling or scaler_of(ObjectIdentity.of(new), change.world.snapshot)
        if old is not None and new.replicas != replicas_of(old) and not has_scaler:
            yield _Need(name, HorizontalPodAutoscaler, "a {kind} may undo the scaling of {name}")


def _needs_of_written_objects(change: ChangeResult) -> Iterator[_Need]:
    """Yield the quotas as a need of each write that one may refuse."""
    for write in _changing_writes(change.writes):
        item = write.after.typed_object
        if isinstance(write, Deleted) or isinstance(item, Workload) or not write.name.namespace:
            continue
        is_claim = isinstance(item, PersistentVolumeClaim)
        may_be_created = not write.before.is_stored and write.after.document
        if may_be_created or (is_claim and write.changes_spec):
            # A quota can count any kind, but that is rare for other kinds than these.
            is_usual = is_claim or isinstance(item, Pod)
            effect = "a {kind} may refuse {name}"
            yield _Need(write.name, ResourceQuota, effect, is_usual, is_about_outcome=True)


def _needs_of_affected_workloads(change: ChangeResult) -> Iterator[_Need]:
    """Yield the kinds of the workloads that an autoscaler or a budget acts on."""
    for write in _changing_writes(change.writes):
        name = write.name
        if isinstance(write.after.typed_object, HorizontalPodAutoscaler):
            for kind in _kinds_of_missing_target(write.after.typed_object, change.world.snapshot):
                yield _Need(name, kind, "a {kind} may be scaled by {name}")
        elif isinstance(write.after.typed_object, PodDisruptionBudget):
            selector = write.after.typed_object.spec.selector
            pods = pods_in_namespace(change.before, name.namespace)
            selected = (pod for pod in pods if may_match(selector, pod.labels))
            for kind in _kinds_of_missing_owners(selected, change.before):
                yield _Need(name, kind, "a {kind} may block drains under {name}")


def _needs_of_writes_outside_runs(change: ChangeResult) -> Iterator[_Need]:
    """Yield the pods and their ReplicaSets, whose absence only a simulated step would notice."""
    if not rollouts_in(change.worst_run):  # a rollout reports the pods that it lacks
        for write in _changing_writes(change.options.writes):
            new = write.after.typed_object
            if (new or write.before.typed_object) and not isinstance(new, Workload):
                yield _Need(write.name, Pod, "a {kind} may be harmed by the change of {name}")
    for target in (pods.target for pods in change.pods_outside_runs):
        old = target.stored
        if not (isinstance(old, Workload) and old.uses_replica_sets and old.replicas):
            continue
        if target.difference == SCALED and not replica_sets_of(change.before, old):
            yield _Need(
                target.shown_name,
                ReplicaSet,
                "a {kind} may have pods of {name} that were not counted",
            )


def _kinds_of_missing_target(
    scaler: HorizontalPodAutoscaler, cluster: Snapshot
) -> list[type[Workload]]:
    """Return the kinds that an autoscaler's workload may have; none if the cluster has it."""
    target = scaler.spec.scale_target_ref
    kinds = scaled_kinds(target)
    key = f"{scaler.namespace}/{target.name}"
    return [] if any(cluster.get(kind, key) for kind in kinds) else kinds


def _kinds_of_missing_owners(pods: Iterable[Pod], cluster: Snapshot) -> Iterator[type[Workload]]:
    """Yield the kinds of the workloads that control these pods, and that the cluster lacks."""
    for pod in pods:
        known = (pod, *controller_chain(pod, cluster))
        owner = known[-1].metadata.controller
        if owner is not None and owner.kind in WORKLOADS_BY_NAME:
            yield WORKLOADS_BY_NAME[owner.kind]


def _needs_of_deletions(change: ChangeResult) -> Iterator[_Need]:
    """Yield the kinds whose objects a deletion may take along."""
    for name in _deleted_operator_resources(change):
        pods = pods_in_namespace(change.before, name.namespace)
        yield _Need(name, Pod, _GOES_ALONG)
        for kind in _kinds_of_missing_owners(pods, change.before):
            yield _Need(name, kind, _GOES_ALONG)
    for write in _changing_writes(change.writes):
        old = write.before.typed_object
        if write.after.typed_object is not None or orphans_dependents(write):
            continue
        # If the set has pods, `lost_unread_claims` names its claims.
        is_idle_set = (
            isinstance(old, Workload) and deletes_claims_with_set(old) and not old.replicas
        )
        if isinstance(old, Namespace) or is_idle_set:
            yield _Need(write.name, PersistentVolumeClaim, _GOES_ALONG)


def _deleted_operator_resources(change: ChangeResult) -> Iterator[ObjectName]:
    """Yield the deleted resources for which an operator or Volcano has made pods."""
    writes = *change.writes, *change.untracked_deletions
    for name in (write.name for write in writes if isinstance(write, Deleted)):
        if name.kind in BY_NAME and role_of(BY_NAME[name.kind], name.name) is KindRole.DEFERRED:
            yield name


def _needs_of_later_runs(change: ChangeResult) -> Iterator[_Need]:
    """Yield the CronJobs as a need of each part of the change that may stop their next runs."""
    if change.next_cron_job_runs is None:
        return
    effect = "a {kind} may lose its next run by the change of {name}"
    rules = (LimitRange, Namespace, PriorityClass, ResourceQuota, RuntimeClass, ServiceAccount)
    for write in _changing_writes(change.writes):
        item = write.after.typed_object or write.before.typed_object
        is_created = write.before.typed_object is None
        is_new_class = is_created and not isinstance(item, LimitRange | ResourceQuota)
        if isinstance(item, rules) and not is_new_class:
            yield _Need(write.name, CronJob, effect)
    for address, contents in sorted(change.world.snapshot.written_configs.items()):
        if contents.may_lack_any:
            yield _Need(ObjectName(*address), CronJob, effect)
    # One of them is enough, or a drain would have this doubt for each node.
    for name in islice(change.next_cron_job_runs.takers_of_room(), 1):
        yield _Need(name, CronJob, effect, if_absent=False)


_NEEDS: Final = (
    _needs_of_admission,
    _needs_of_counted_workloads,
    _needs_of_running_rollouts,
    _needs_of_replicas,
    _needs_of_written_objects,
    _needs_of_affected_workloads,
    _needs_of_writes_outside_runs,
    _needs_of_deletions,
    _needs_of_later_runs,
)
