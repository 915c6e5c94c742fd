"""Turns the operators' custom resources in the manifests into workloads that the rules can check.

A new resource gets pods that are derived from its fields. A changed one has the change applied to
its running pods.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import count, islice
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.operated.pod_set_change import (
    changed_fields,
    changed_template,
    fields_left_out,
    with_image_like,
)
from kschedx.changes.deploy.operated.pod_sets import (
    pod_sets_of,
    resources_in,
    tied_nodes,
    tied_template,
    whole_of,
    without_pods,
)
from kschedx.changes.deploy.operated.resource_change import PlannedStage, ResourceChange
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, SCALED, Target, WorkloadDifference
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.operated.additions import overriding_fields, unknown_additions
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import invalid_fields, refused_request
from kschedx.model.cluster.operated.pod_sets import PodSet
from kschedx.model.cluster.operated.run_pods import STAGES, RunStage, overcommitted_machine
from kschedx.model.cluster.operators import Operated, operators_of_pod
from kschedx.model.cluster.ownership import Owner, controller_chain
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.operators import NO_SCALE_DOWN
from kschedx.model.ecosystem.owner_kind import SPREAD
from kschedx.model.ecosystem.pod_replacement import PARTS
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.named_pods import MAX_SET_SIZE, named_pods, replacement_for

_Sets = Mapping[str, PodSet]
"""Sets of pods by their prefix."""

MAX_STAGES: Final = 30
"""Maximum number of different pods that are checked for one run. Each takes a simulation."""


def resource_changes(sync: Sync) -> tuple[ResourceChange, ...]:
    """Compare each custom resource of the manifests with the cluster."""
    groups: dict[tuple[str, Operated], list[CustomResource]] = {}
    for item in resources_in(sync.manifests.objects):
        groups.setdefault((item.namespace, whole_of(item)), []).append(item)
    planner = _Planner(sync)
    return tuple(planner.plan(whole, written) for (_, whole), written in groups.items())


class _Planner:
    """Works out the pods that custom resources have after the manifests are applied."""

    def __init__(self, sync: Sync) -> None:
        self._manifests = sync.manifests
        self._sync = sync
        self._cluster = sync.stored
        self._workloads = {Owner.of(item): item for item in named_pods(self._cluster)}
        self._taken = set(self._cluster.all(Pod))
        self._pods: dict[tuple[str, Operated | Owner], list[Pod]] = {}
        for pod in self._cluster.all(Pod).values():
            owner = pod.metadata.controller
            if owner is not None and not pod.terminal:
                direct = Owner(owner.kind, "", owner.name)
                for top in operators_of_pod(pod, self._cluster) or (direct,):
                    self._pods.setdefault((pod.namespace, top), []).append(pod)

    def plan(self, whole: Operated, written: Sequence[CustomResource]) -> ResourceChange:
        namespace = written[0].namespace
        known = (self._sync.last, self._cluster)
        old = {
            ObjectName.of(item): item
            for snapshot in known
            for item in resources_in(snapshot)
            if item.namespace == namespace and whole_of(item) == whole
        }
        new = old | {ObjectName.of(item): self._applied(item) for item in written}

        def order(item: CustomResource) -> tuple[bool, bool]:
            before = old.get(ObjectName.of(item))
            after = new[ObjectName.of(item)]
            same = before is not None and (before.spec, before.stop) == (after.spec, after.stop)
            return same, item.kind != whole.kind

        change = ResourceChange(tuple(sorted(written, key=order)))
        sets = pod_sets_of(list(new.values()), whole)
        was = {pod_set.prefix: pod_set for pod_set in pod_sets_of(list(old.values()), whole)}
        # Without its StatefulSet in the snapshot, only that one's name links a pod to the resource.
        keys: tuple[Operated | Owner, ...] = (
            whole,
            *(Owner(StatefulSet.kind_name, "", pod_set.prefix) for pod_set in sets),
        )
        keys += tuple(self._children(written[0]))
        pods = [pod for key in keys for pod in self._pods.get((namespace, key), ())]
        metadata = ObjectMeta(name=whole.name, namespace=namespace)
        empty = NamedPods(metadata=metadata, group=whole.group, resource_kind=whole.kind, pods=())
        before = self._workloads.get(Owner.of(empty))
        names = {pod.name for pod in before.pods} if before else set()
        is_run = (whole.group, whole.kind) in STAGES
        shrinking = [pod_set for pod_set in sets if _shrinks(pod_set, was)]
        stay = (p for p in pods if not (is_run or any(s.has(p.name, p.labels) for s in shrinking)))
        change = replace(change, other_pods=tuple(p.key for p in stay if p.name not in names))
        pause = next(filter(None, (item.pause for item in new.values())), "")
        resumes = not pause and any(item.pause for item in old.values())
        unchanged = all(order(item)[0] for item in written) and not resumes
        refusals = (refused_request(pod_set.place) for pod_set in sets if not unchanged)
        if refused := next(filter(None, refusals), None):
            return replace(change, refused=refused, without_target=CHANGED if old else NEW)
        paused = pause and f"{pause}, so the change is not rolled out"
        if reason := paused or _why_unknown(written, sets, was, has_pods=bool(pods)):
            return change if unchanged else replace(change, gap=reason)
        exists = all(self._cluster.get(type(item), key_of(item)) for item in written)
        suspension = next(filter(None, (pod_set.suspension for pod_set in sets)), "")
        kind: WorkloadDifference = CHANGED if suspension and not unchanged else SAME
        change = replace(
            change, suspension=suspension, without_target=kind if exists or pods else NEW
        )
        if not (unchanged and exists):
            change = replace(change, gap=_why_partly(sets, was, pods))
        if before is None:
            if unchanged and exists:
                return change
            if is_run:
                return self._run(change, empty, new[change.shown], pods)
            if not pods and (stage := overcommitted_machine(sets)):
                return replace(change, stages=(self._planned(change, empty, stage),))
            return self._without_rollout(change, empty, pods, was, sets)
        named = (pod for pod in pods if pod.name in names)  # and no helpers, such as a pooler
        parts = {
            operated.kind for pod in named for operated in operators_of_pod(pod, self._cluster)[:1]
        }
        if parts <= {pod_set.place.resource.kind for pod_set in sets}:
            return self._with_rollout(change, before, was, sets)
        return self._without_parts(change, before, was, replace(sets[0], replicas=before.replicas))

    def _children(self, item: CustomResource) -> Iterator[Operated]:
        """Yield the resources that own pods for this one, such as a RayJob's RayCluster."""
        if child := ResourcePart(item).rules.child:
            name = re.compile(re.escape(item.name) + child[2])
            for namespace, top in self._pods:
                is_child = isinstance(top, Operated) and (top.group, top.kind) == child[:2]
                if is_child and namespace == item.namespace and name.fullmatch(top.name):
                    yield Operated(child[0], child[1], top.name)

    def _run(
        self, change: ResourceChange, empty: NamedPods, item: CustomResource, pods: Sequence[Pod]
    ) -> ResourceChange:
        """Plan each stage of a run whose pods differ from those of the stages before it."""
        if pods and item.kind != "CronWorkflow":
            return replace(change, gap="a run with this name has already started")
        if item.value("suspend"):
            return change
        parts = list(STAGES[item.group, item.kind](item))
        left_out = list(dict.fromkeys(part for part in parts if isinstance(part, str)))
        different: dict[str, RunStage] = {}
        for stage in (part for part in parts if isinstance(part, RunStage) and part.pods.replicas):
            different.setdefault(repr((stage.pods.spec, stage.doubt)), stage)
        if len(different) > MAX_STAGES:
            left_out.append(f"only {MAX_STAGES} of its different pods were simulated")
        first = islice(different.values(), MAX_STAGES)
        stages = tuple(self._planned(change, empty, stage) for stage in first)
        more = f" (and {len(left_out) - 1} more)" if left_out[1:] else ""
        return replace(change, stages=stages, gap="".join(left_out[:1]) + more)

    def _planned(self, change: ResourceChange, empty: NamedPods, stage: RunStage) -> PlannedStage:
        def planned(pods: PodSet) -> ResourceChange:
            return self._without_rollout(change, empty, (), {}, [pods])

        best = planned(stage.best_case) if stage.best_case else None
        return PlannedStage(stage, planned(stage.pods), best)

    def _without_parts(
        self, change: ResourceChange, before: NamedPods, was: _Sets, pods: PodSet
    ) -> ResourceChange:
        """Roll out a resource whose parts were not read.

        Only its image is sure to reach their pods.
        """
        old = was.get(pods.prefix)
        if any(
            changed_template(
                pod.template,
                old and replace(old, image="", version=""),
                replace(pods, image="", version=""),
            )
            != pod.template
            for pod in before.pods
        ):
            return replace(
                change, gap="its node pools were not read, and they may override the change"
            )
        return self._with_rollout(change, before, was, [pods])

    def _applied(self, item: CustomResource) -> CustomResource:
        """Return the resource as the cluster stores it after its manifest is applied."""
        stored = self._cluster.get(type(item), key_of(item))
        write = self._sync.write_of(item)
        if stored is None or write is None or not isinstance(new := write.new, CustomResource):
            return stored or item
        annotations = {**new.metadata.annotations, **item.metadata.annotations}
        metadata = replace(item.metadata, labels=new.labels, annotations=annotations)
        return replace(item, metadata=metadata, spec=new.spec)

    def _with_rollout(
        self, change: ResourceChange, before: NamedPods, was: _Sets, sets: Sequence[PodSet]
    ) -> ResourceChange:
        """Apply the change to the running pods, and add or remove pods as the replicas ask."""
        item, blamed = before, dict[str, PodSet]()
        kept = {pod_set.prefix for pod_set in sets if pod_set.replicas}
        removed = [
            pod_set for pod_set in was.values() if pod_set.replicas and pod_set.prefix not in kept
        ]
        if removed and not kept:
            return replace(change, gap="the removal of all its pods is not simulated")
        staying = {
            pod.name for pod_set in sets if pod_set.replicas for pod in _members(before, pod_set)
        }
        gone = {pod.name for pod_set in removed for pod in _members(before, pod_set)} - staying
        change = replace(change, removed=tuple(sorted(gone)))
        for pods in sets:
            old = was.get(pods.prefix)
            members = _members(item, pods)
            changed = {
                p.name: p.with_template(changed_template(p.template, old, pods)) for p in members
            }
            first = next((pod for pod in members if pod != changed[pod.name]), None)
            if first is not None:
                fields = changed_fields(first.template, changed[first.name].template, pods)
                change = replace(change, triggers=(*change.triggers, *fields))
            grows = pods.replicas > max(len(members), 0 if old is None else old.replicas)
            if first is not None or grows:
                item = replace(item, pods=tuple(changed.get(pod.name, pod) for pod in item.pods))
                change, item = self._resized(change, item, pods)
                blamed |= {pod.name: pods for pod in _members(item, pods)}
            elif _shrinks(pods, was):
                change, item = self._resized(change, item, pods)
        if not item.pods:
            return change
        was_there = {pod.name: pod for pod in before.pods}
        differs = any(was_there.get(pod.name, pod) != pod for pod in item.pods)
        versions = {pod_set.version for pod_set in (*was.values(), *sets)} - {""}
        differs |= bool(blamed) and len(versions) > 1  # a new set may be the first to get it
        kind: WorkloadDifference = CHANGED if differs else SCALED if blamed else SAME
        item = item.selecting(blamed) if blamed else item
        return self._with_target(replace(change, sets=blamed), item, before, kind)

    def _resized(
        self, change: ResourceChange, item: NamedPods, pod_set: PodSet
    ) -> tuple[ResourceChange, NamedPods]:
        """Give a set its number of pods. StatefulSets do that themselves, with their claims."""
        owners = {pod.controller.name: pod.controller.kind for pod in _members(item, pod_set)}
        stateful_sets = [
            name
            for name, kind in owners.items()
            if kind == StatefulSet.kind_name
            and self._cluster.get(StatefulSet, f"{item.namespace}/{name}")
        ]
        for name in stateful_sets if pod_set.replicas else ():
            item = item.with_set_size(name, min(pod_set.replicas // pod_set.shards, MAX_SET_SIZE))
        row = replacement_for(item)
        # An operator removes the highest numbers first, and a primary last.
        members = sorted(
            _members(item, pod_set), key=lambda p: (-row.rank_of(p.labels), len(p.name), p.name)
        )
        surplus = {pod.name for pod in members[pod_set.replicas :] if not stateful_sets}
        self._taken.update(f"{item.namespace}/{pod.name}" for pod in members)
        like = members[-1].template if members else None
        change, added = self._add(change, pod_set, pod_set.replicas - len(members), like)
        if like is None and item.pods:
            running = item.pods[0].template
            added = [
                replace(p, template=with_image_like(p.template, running, pod_set)) for p in added
            ]
        return change, replace(
            item, pods=(*(p for p in item.pods if p.name not in surplus), *added)
        )

    def _without_rollout(
        self,
        change: ResourceChange,
        empty: NamedPods,
        running: Sequence[Pod],
        was: _Sets,
        sets: Sequence[PodSet],
    ) -> ResourceChange:
        """Create the missing pods. Running pods that change are taken to be gone by then."""
        pods: list[NamedPod] = []
        blamed: dict[str, PodSet] = {}
        sizes: Counter[str] = Counter()
        for pod_set in sets:
            members = [pod for pod in running if pod_set.has(pod.name, pod.labels)]
            old = was.get(pod_set.prefix)
            if old is not None and not old.replicas:
                old = None  # another set has made these pods
            nodes = None
            if pod_set.place.rules.tied_to:
                nodes, members = tied_nodes(pod_set, members, self._cluster)
            sizes[pod_set.role] += pod_set.replicas if nodes is None else len(nodes)
            templates = [PodTemplate(metadata=pod.metadata, spec=pod.spec) for pod in members]
            if any(changed_template(each, old, pod_set) != each for each in templates):
                gone = (
                    item for pod in members for item in (pod, *controller_chain(pod, self._cluster))
                )
                change = replace(change, deleted=(*change.deleted, *gone))
                members = []
            elif nodes is None and old is not None and pod_set.replicas <= old.replicas and members:
                continue
            if nodes is None:
                change, added = self._add(change, pod_set, pod_set.replicas - len(members), None)
            else:
                nodes = without_pods(nodes, members)
                change, added = self._add(change, pod_set, len(nodes), None)
                added = [
                    replace(pod, template=tied_template(pod_set, pod.template, node))
                    for pod, node in zip(added, nodes, strict=False)
                ]
            pods += added
            blamed |= {pod.name: pod_set for pod in added}
        if not pods:
            return change
        return self._with_target(
            replace(change, sets=blamed, sizes=+sizes), replace(empty, pods=tuple(pods)), None, NEW
        )

    def _with_target(
        self,
        change: ResourceChange,
        item: NamedPods,
        before: NamedPods | None,
        kind: WorkloadDifference,
    ) -> ResourceChange:
        place = self._manifests.source(change.written[0])
        return replace(change, target=Target(item, before, change.shown, place, kind))

    def _add(
        self, change: ResourceChange, pods: PodSet, number: int, like: PodTemplate | None
    ) -> tuple[ResourceChange, list[NamedPod]]:
        """Return new pods of a set. They copy the template `like`, but not its volume claims."""
        resource = pods.place.resource
        template = pods.template
        if like is not None:
            volumes = tuple(
                volume for volume in like.spec.volumes if not volume.persistent_volume_claim
            )
            template = replace(like, spec=replace(like.spec, volumes=volumes))
        change = replace(change, adds_pods=change.adds_pods or number > 0)
        if like is None and number > 0 and (label := next(pods.unknown_labels(), "")):
            reason = (
                f"a placement rule selects the label {label}, which its operator may or may not set"
            )
            change = replace(change, gap=reason)
        if number > MAX_SET_SIZE:
            change = replace(
                change,
                gap=f"only {MAX_SET_SIZE:,} of its new pods were simulated",
                unsimulated={**change.unsimulated, pods.prefix: number - MAX_SET_SIZE},
            )
        api_version = BY_TYPE[type(resource)].api_version
        owner = OwnerReference(resource.kind, resource.name, "", api_version, controller=True)
        keys = (
            f"{resource.namespace}/{pods.prefix}-{n}" for n in count(pods.place.rules.first_number)
        )
        free = list(
            islice(
                (key for key in keys if key not in self._taken), max(0, min(number, MAX_SET_SIZE))
            )
        )
        self._taken.update(free)
        names = (key.partition("/")[2] for key in free)
        return change, [NamedPod(name, owner, template.metadata.labels, template) for name in names]


def _members(item: NamedPods, pods: PodSet) -> list[NamedPod]:
    return [pod for pod in item.pods if pods.has(pod.name, pod.labels)]


def _shrinks(pods: PodSet, was: _Sets) -> bool:
    return pods.replicas < was.get(pods.prefix, pods).replicas


def _why_unknown(
    written: Sequence[CustomResource], sets: Sequence[PodSet], was: _Sets, *, has_pods: bool
) -> str:
    """Return why the pods cannot be derived from these resources; empty if they can."""
    for item in written:
        for path in item.unreadable_paths():
            return f"the value of {path} is not valid"
        # Argo writes its parameters in the same way.
        if "{{" in repr(item.spec) and item.group != "argoproj.io":
            return "it must be rendered first"
        if QUEUE_LABEL in item.metadata.labels:
            return "Kueue decides when its pods are created"
    for pods in sets:
        place = pods.place
        rules = pods.place.rules
        for invalid in invalid_fields(place):
            return f"the value of {invalid} is not valid"
        for name in overriding_fields(place):
            return f"its {name} is not modelled"
        if reason := _why_shrinking_is_unknown(pods, was):
            return reason
        inherits = rules.own_template and place.value(rules.own_template) is None
        if inherits and not pods.inherited and not has_pods:
            kind = PARTS[place.resource.group, place.resource.kind][0]
            return f"it inherits its placement from a {kind} that was not read"
    return ""


def _why_shrinking_is_unknown(pods: PodSet, was: _Sets) -> str:
    old = was.get(pods.prefix, pods)
    if pods.replicas and _shrinks(pods, was) and not pods.place.resource.known.scales_down:
        return NO_SCALE_DOWN
    loses_shards = pods.place.rules.may_keep_shards and pods.shards < old.shards
    grows = pods.replicas // pods.shards > old.replicas // old.shards
    if loses_shards and (grows or pods.spec != old.spec):
        return "its operator may delete or keep the shards that it removes"
    return ""


def _why_partly(sets: Sequence[PodSet], was: _Sets, pods: Sequence[Pod]) -> str:
    """Return which field adds something to the pods that no running pod shows; or else ""."""
    for pod_set in sets:
        now = set(unknown_additions(pod_set.place, pod_set.spec))
        runs = next((pod for pod in pods if pod_set.has(pod.name, pod.labels)), None)
        old = was.get(pod_set.prefix, pod_set)
        for name in fields_left_out(runs, was.get(pod_set.prefix), pod_set) if runs else ():
            return f"a change of its field {name} is not modelled"
        for name in overriding_fields(old.place):
            return f"its former {name} is not modelled"
        same = now & set(unknown_additions(old.place, old.spec) if runs else ())
        if old.spec.get(SPREAD) != pod_set.spec.get(SPREAD):  # new rules lack the operator's part
            same = {path for path in same if not path.startswith(SPREAD)}
        for path in sorted({*now, *unknown_additions(old.place, old.spec)} - same):
            return f"its field {re.split('[./]', path)[-1]} is not modelled"
    return ""
