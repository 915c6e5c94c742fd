"""The controller for named pods that an operator replaces in order.

Each operator is a row in `model/ecosystem/pod_replacement.py`. As in a real cluster, a pod of a
StatefulSet is recreated by that StatefulSet's controller, from the template that the operator
wrote.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import ClassVar, Final, TypeVar, cast

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.meta import kind_name
from kschedx.model.api.pod import Pod, PodSpec, PodStatus, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY, to_milli
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.pod_replacement import UNLISTED, Guard, PodReplacement, Role, StuckPod
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.statefulset import StatefulSetController
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.named_pods import MAX_SET_SIZE, basis_of, replacement_for
from kschedx.replay.simulate.world import World

T = TypeVar("T")
_VERSION_TAG: Final = lazy_compile(r":v?([0-9]{1,9}(?:\.[0-9]{1,9}){0,2})[^/]*$")


class Slot(Record):
    """The place of one named pod in an operator's order."""

    role: Role
    live: LivePod | None
    """The pod that has the name now; None between its removal and the creation of the next."""
    outdated: bool
    tiers: frozenset[tuple[str, str]] = frozenset()
    """Those of the operator's `tiers` that the pod belongs to."""

    @property
    def down(self) -> bool:
        return self.live is None or self.live.terminating or not self.live.ready


def replacement_order(
    pods: Mapping[str, Mapping[str, str]], row: PodReplacement, choose: Callable[[int], int]
) -> list[tuple[str, Role]]:
    """Return the names of `pods`, which are given with their labels, in the operator's order.

    Where lag or leadership decides, `choose` picks the pod with which the role begins.
    """

    def by_name(name: str) -> tuple[str, int, str]:
        stem, _, number = name.rpartition("-")
        if not (number.isascii() and number.isdecimal()):
            return name, 0, name
        return stem, -int(number) if row.highest_first else int(number), name

    order = []
    for rank, role in enumerate(row.roles):
        names = sorted((name for name in pods if row.rank_of(pods[name]) == rank), key=by_name)
        first = choose(len(names)) if role.open_order and len(names) > 1 else 0
        order += [(name, role) for name in (*names[first:], *names[:first])]
    return order


def next_deletions(slots: Sequence[Slot], row: PodReplacement) -> Iterator[LivePod]:
    """Yield the outdated pods that the operator deletes now. `slots` are in its order."""
    if row.unready_first:
        unready = (slot for slot in reversed(slots) if slot.down)
        slots = [*unready, *(slot for slot in slots if not slot.down)]
        slots.sort(key=lambda slot: row.roles.index(slot.role))
    down = [slot for slot in slots if slot.down] if row.counts_later_pods else []
    old = {
        (old_slot.role, old_slot.tiers): old_slot
        for old_slot in slots
        if old_slot.outdated and old_slot.live is not None
    }
    for slot in slots:
        if any(
            _follows(slot, other, row) and not _follows(other, slot, row) for other in old.values()
        ):
            continue
        live = slot.live
        has_room = len(down) < row.max_unavailable
        outdated = live if slot.outdated and live is not None and not live.terminating else None
        if slot.down:
            if outdated and _replaces_stuck(outdated, row) and (has_room or row.counts_later_pods):
                yield outdated
            down += [] if row.counts_later_pods else [slot]
        elif outdated and has_room and not _is_needed(slot, slots, down, row.guards_off):
            yield outdated
            down.append(slot)
        elif outdated and not row.passes_waiting_pods:
            return


def _follows(slot: Slot, other: Slot, row: PodReplacement) -> bool:
    """Whether a tier of one pod comes after a tier of the other. Upstream: ECK's Node.DependsOn."""
    ours, theirs = (
        [n for n, labels in enumerate(row.tier_order) if each.tiers.intersection(labels)]
        for each in (slot, other)
    )
    is_last = other.role.one_at_a_time and not slot.role.one_at_a_time
    return bool(ours and theirs) and max(ours) > min(theirs) and not is_last


def _is_needed(
    slot: Slot, slots: Sequence[Slot], down: Sequence[Slot], off: frozenset[Guard]
) -> bool:
    """Whether a Ready pod must stay for now, for the sake of its role or of one of its tiers."""
    others = [each for each in slots if each is not slot]
    gone = set(map(id, down))
    if slot.role.one_at_a_time:
        left = {each.role for each in others if each.outdated and each.live is not None}
        if Guard.ONE_AT_A_TIME not in off and any(each.role == slot.role for each in down):
            return True
        if Guard.LAST_OF_ROLE not in off and left and slot.role not in left:
            return True
    peers = ([id(each) for each in others if tier in each.tiers] for tier in slot.tiers)
    return Guard.LAST_OF_TIER not in off and any(ids and gone.issuperset(ids) for ids in peers)


def creates_allowed(max_surge: int, actual: int, wanted: int) -> int:
    """Return how many pods may be added to `actual` ones. A negative `max_surge` is no limit."""
    return wanted if max_surge < 0 else max(wanted + max_surge - actual, 0)


def _replaces_stuck(live: LivePod, row: PodReplacement) -> bool:
    return row.stuck is StuckPod.ANY or (row.stuck is StuckPod.UNSCHEDULABLE and not live.node)


def _image_of(spec: PodSpec, main: str) -> str:
    """Return the image of the container `main`, or else of the first one."""
    containers = sorted(spec.containers, key=lambda container: container.name != main)
    return next((container.image for container in containers), "")


def _version_of(image: str, default: str = "") -> tuple[int, ...]:
    """Return the version in an image's tag.

    `default` applies if it has none, as after redaction.
    """
    found = _VERSION_TAG.search(image.partition("@")[0]) or _VERSION_TAG.search(f":{default}")
    return tuple(map(int, found[1].split("."))) if found else ()


def _version_obstacle(row: PodReplacement, old: tuple[int, ...], new: tuple[int, ...]) -> str:
    """Return what the operator does instead of a rolling update to a version; usually empty."""
    if not old:
        return ""
    if row.stops_for_major_version and not new:
        return "needs the version in the image's tag"
    if row.stops_for_major_version and new[0] != old[0]:
        stops = "stops all instances at once for a new major version"
        return stops if new > old else "refuses a lower major version"
    if row.refuses_downgrade and () < new < old[: len(new)]:
        return "refuses a lower version"
    for major, minor in row.upgrades_from:
        if old < (major, minor) and new[:1] > (major,):
            return f"refuses this version before an upgrade to {major}.{minor} or later"
    return ""


def _with_resources_of(spec: PodSpec, other: PodSpec) -> PodSpec:
    resources = {container.name: container.resources for container in other.containers}
    containers = (replace(c, resources=resources.get(c.name, c.resources)) for c in spec.containers)
    return replace(spec, containers=tuple(containers))


def _only_resources_differ(templates: Mapping[str, PodTemplate], pod: NamedPod) -> bool:
    old = templates.get(pod.name, pod.template)
    new = pod.template
    return old != new == replace(old, spec=_with_resources_of(old.spec, new.spec))


def _quality_of_service(spec: PodSpec) -> str:
    """Return the pod's QoS class, which no resize may change."""
    amounts = [
        (to_milli(c.resources.requests.get(name, 0)), to_milli(c.resources.limits.get(name, 0)))
        for c in (*spec.containers, *spec.init_containers)
        for name in (CPU, MEMORY)
    ]
    if all(0 < request == limit for request, limit in amounts):
        return "Guaranteed"
    return "Burstable" if any(map(any, amounts)) else "BestEffort"


def _without_priority(template: PodTemplate) -> PodTemplate:
    spec = replace(template.spec, priority_class_name="", priority=None, preemption_policy=None)
    return replace(template, spec=spec)


class OrderedController(Controller[NamedPods]):
    """Recreates an operator's named pods, and replaces outdated ones in the operator's order."""

    awaited_state: ClassVar[str] = "Ready"

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        item = self.item
        self.row = replacement_for(item)
        self.resource = world.snapshot.custom_resource(
            item.group, item.resource_kind, item.namespace, item.name
        )
        """The custom resource; None if it is not in the snapshot."""
        self._pause = self.resource.pause if self.resource else ""
        first = world.initial.store.workloads.get(owner)
        pods = first.pods if isinstance(first, NamedPods) else ()
        self._first = {pod.name: pod.template for pod in pods}
        self._made_from = dict(self._first)
        """The template of each pod that exists now, unless a StatefulSet has made the pod."""
        self._versions: list[NamedPods] = []
        """The versions of the workload that were rolled out, the latest last."""
        self._rules = self.row
        """The row with the resource's settings, as it applies to the latest version."""
        self._order: list[tuple[str, Role]] = []
        self._deferred: set[str] = set()
        """The names of the pods that stay until all others exist in the new version."""
        self._resized = 0
        self._unknown = ""
        """The reason why the latest version is not simulated; empty if it is."""
        self._health = self.resource.health if self.resource else ""
        self._kept: set[str] = set()
        """The names of the pods that are not deleted while they are Ready and the health is bad."""
        up = sum(p.ready and p.active for p in world.initial.store.pods_of_workload(owner))
        self._may_recover = up < len(pods)
        """Whether a pod that is down explains the health, which then recovers with that pod."""
        self._recovered = False
        self.basis = basis_of(item)

    # Settings

    def _setting(self, path: str, default: T) -> T:
        found: T = self.resource.value(path, default) if self.resource and path else default
        return found

    def _plan(self) -> None:
        """Work out the rules and the order for the workload's present version."""
        item = self.item
        row = self.row
        limit = self._setting(row.max_unavailable_path, row.max_unavailable)
        off = row.guards_off_by(self.resource.metadata.annotations if self.resource else {})
        limit = len(item.pods) if limit < 0 or Guard.BUDGET in off else limit
        row = replace(row, max_unavailable=limit, guards_off=off)
        images = self._images()
        stated = self._setting("version", "")
        rises = any(
            () < _version_of(old, stated) < _version_of(new) for old, new in images.values()
        )
        row = row if rises and Guard.TIER_ORDER not in off else replace(row, tier_order=())
        last = {pod.name for pod in item.pods if row.rank_of(pod.labels) == len(row.roles) - 1}
        self._deferred = last if rises and row.quorum else set()
        if 0 < len(self._deferred) < row.quorum:
            row = replace(row, roles=(Role("pod"),), tiers=(), max_unavailable=len(item.pods))
            row = replace(row, bad_health=())
        self._kept = self._kept_by_health(row, images)
        self._unknown = "" if self._pause else self._why_no_rolling_update(images)
        labels = {pod.name: pod.labels for pod in item.pods}
        self._rules, self._order = row, replacement_order(labels, row, self.world.choose)
        self._versions.append(item)

    def _why_no_rolling_update(self, images: Mapping[str, tuple[str, str]]) -> str:
        """Return why the operator would not roll out the present version; empty if it would."""
        row = self.row
        item = self.item
        changes = list(images.values())
        if self._versions:  # a rollback starts from the version before it
            last = self._versions[-1]
            main = item.main_container
            changes = [(_image_of(last.template.spec, main), _image_of(item.template.spec, main))]
        for old, new in changes:
            if what := _version_obstacle(row, _version_of(old), _version_of(new)):
                return f"{row.operator} {what}"
        resources = (
            container.resources for each in item.templates for container in each.spec.containers
        )
        if row.validates_pods and any(raised_limits(r.requests, r.limits) for r in resources):
            return f"{row.operator} replaces no pod while a request is above its limit"
        return ""

    def _images(self) -> dict[str, tuple[str, str]]:
        """Return the main image that each pod has in the snapshot, and the one that it will get."""
        item = self.item
        images = {}
        any_first = next(iter(self._first.values()), None)
        for pod in item.pods:
            live = self.world.initial.store.pods.get(f"{item.namespace}/{pod.name}")
            old = live.pod if live else self._first.get(pod.name, any_first or pod.template)
            main = item.main_container
            images[pod.name] = _image_of(old.spec, main), _image_of(pod.template.spec, main)
        return images

    def _kept_by_health(
        self, row: PodReplacement, images: Mapping[str, tuple[str, str]]
    ) -> set[str]:
        guard = dict(row.bad_health).get(self._health)
        if guard is None or guard in row.guards_off:
            return set()
        if guard is not Guard.DEGRADED:
            return set(images)
        return {
            name
            for name, (old, new) in images.items()
            if len(images) > 1 and (_version_of(old) or old) == (_version_of(new) or new)
        }

    def _holds(self, role: Role) -> bool:
        hold = self.row.hold
        if hold is None or role != self.row.roles[-1]:
            return False
        return self._setting(hold.path, "") == hold.value

    # The pass

    def sync(self) -> None:
        world = self.world
        item = self.item
        for pod in item.pods:
            if self._stateful_set(self._controller_of(pod)) is None:
                self._recreate(pod)
        if not world.changes or self.owner not in world.watched:
            return  # only the workload under test is rolled out
        if not self._versions or self._versions[-1] is not item:
            world.store.adopt(item, stateful_sets=True)
            world.watched.update(world.store.replica_sets_of(self.owner))
            self._plan()
            if self._unknown:
                world.not_checked[str(self.owner)] = self._unknown
            elif not self._pause:
                self._delete_surplus()
        if self._pause or self._unknown:
            return
        self._write_stateful_sets()
        if item.deletes_pods:
            self._resize_in_place()
            for live in list(next_deletions(self._slots(), self._rules)):
                world.delete(live.key, why=f"{self.row.operator} replaces it")

    def _delete_surplus(self) -> None:
        """Delete the pods that the workload no longer has. A StatefulSet removes its own."""
        for name in sorted(self._made_from.keys() - {pod.name for pod in self.item.pods}):
            live = self._live(name)
            if live is not None and not live.terminating and not self._stateful_set(live.owner):
                self.world.delete(live.key, why=f"{self.row.operator} scales down")

    def _controller_of(self, pod: NamedPod) -> Owner:
        reference = pod.controller
        kind = kind_name(reference.api_version, reference.kind)
        return Owner(kind, self.owner.namespace, reference.name)

    def _live(self, name: str) -> LivePod | None:
        return self.world.store.pods.get(f"{self.owner.namespace}/{name}")

    def _stateful_set(self, owner: Owner | None) -> StatefulSetController | None:
        """Return the controller of `owner` if that is a StatefulSet of the snapshot."""
        world = self.world
        if owner is None or owner == self.owner or owner not in world.store.workloads:
            return None
        if owner not in world.controllers:
            world.controllers[owner] = StatefulSetController(world, owner)
        return cast("StatefulSetController", world.controllers[owner])

    def _write_stateful_sets(self) -> None:
        """Give each StatefulSet its template, and as much of its size as the budget allows."""
        world = self.world
        item = self.item
        templates = {self._controller_of(pod): pod.template for pod in item.pods}
        sizes = Counter(map(self._controller_of, item.pods))
        sets = [each for each in map(self._stateful_set, sorted(sizes)) if each is not None]
        surge = self._setting(self.row.max_surge_path, -1)
        more = creates_allowed(surge, sum(each.item.replicas for each in sets), len(item.pods))
        ready = sum(live.ready and live.active for live in world.store.pods_of_workload(self.owner))
        spare = ready - len(item.pods) + self._rules.max_unavailable
        fewer = max(spare, 0) if self.row.max_surge_path else MAX_SET_SIZE
        for each in sorted(sets, key=lambda each: sizes[each.owner] < each.item.replicas):
            step = min(max(sizes[each.owner] - each.item.replicas, -fewer), more)
            more = more - max(step, 0)
            fewer = fewer + min(step, 0)
            written = each.item.with_template(templates[each.owner])
            world.set_workload(written.with_replicas(written.replicas + step) if step else written)
            if each.owner in world.dirty or each.revisions is None:
                each.sync()  # only then can it tell which of its pods are outdated

    def _recreate(self, pod: NamedPod) -> None:
        """Create the pod again if it has ended or is gone."""
        world = self.world
        live = self._live(pod.name)
        if live is not None and live.terminal and not live.terminating:
            world.delete(live.key, why="it has ended")
        if self._live(pod.name) is not None:
            return
        metadata = replace(
            pod.template.metadata,
            name=pod.name,
            namespace=self.owner.namespace,
            owner_references=(pod.controller,),
            creation_timestamp=world.timestamp(),
        )
        new = Pod(metadata=metadata, spec=pod.template.spec, status=PodStatus(phase="Pending"))
        if world.create(world.admission.admit_pod(new), self._controller_of(pod)):
            self._made_from[pod.name] = pod.template

    def _resize_in_place(self) -> None:
        """Give running pods their new resources, if the resource allows it and nodes have room."""
        world = self.world
        annotations = self.resource.metadata.annotations if self.resource else {}
        if annotations.get(self.row.in_place_annotation) != "true":
            return
        for pod in filter(partial(_only_resources_differ, self._made_from), self.item.pods):
            live = self._live(pod.name)
            node = world.cache.node(live.node) if live and live.active else None
            if live is None or node is None or not live.ready:
                continue
            status = replace(live.pod.status, container_statuses=())  # they hold the old amounts
            spec = _with_resources_of(live.pod.spec, pod.template.spec)
            resized = replace(live.pod, spec=spec, status=status)
            if _quality_of_service(spec) == _quality_of_service(live.pod.spec) and all(
                node.requested.get(name, 0) - live.view.requests.get(name, 0) + need
                <= node.allocatable.get(name, 0)
                for name, need in world.views.of(resized).requests.items()
            ):
                world.wake(world.update_pod(live, resized))
                self._made_from[pod.name] = pod.template
                self._resized += 1

    def _slots(self) -> list[Slot]:
        pods = self.world.store.pods_of_workload(self.owner)
        updated = {live.pod.name for live in self.updated_pods(pods)}
        named = {pod.name: pod for pod in self.item.pods}
        slots = []
        if self._may_recover and sum(live.ready and live.active for live in pods) >= len(named):
            self._recovered = True
        kept = self._kept if self.world.keeps_waiting and not self._recovered else ()
        deferred = self._deferred if named.keys() - self._deferred - updated else ()
        for name, role in self._order:
            live, pod = self._live(name), named[name]
            controller = self._stateful_set(self._controller_of(pod))
            stays = (controller is not None and controller.item.replaces_pods) or (
                self._holds(role) and live is not None and bool(live.node)
            )
            stays = stays or name in deferred or (name in kept and live is not None and live.ready)
            tiers = frozenset(pod.labels.items() & self._rules.tiers)
            slots.append(Slot(role, live, name not in updated and not stays, tiers))
        return slots

    # What reports ask

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        wanted = {pod.name: pod.template for pod in self.item.pods}

        def is_updated(live: LivePod) -> bool:
            if not self._pause and (stateful_set := self._stateful_set(live.owner)):
                return bool(stateful_set.updated_pods([live]))
            return self._is_made_from(live, wanted.get(live.pod.name))

        return [live for live in pods if is_updated(live)]

    def _is_made_from(self, live: LivePod, template: PodTemplate | None) -> bool:
        source = self._made_from.get(live.pod.name)
        if source == template or source is None or template is None:
            return source == template
        return self.row.ignores_priority and _without_priority(source) == _without_priority(
            template
        )

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        version = next((each for each in self._versions if each.template == template), self.item)
        pod_template = next(
            (pod.template for pod in version.pods if pod.name == live.pod.name), template
        )
        stateful_set = self._stateful_set(live.owner)
        if stateful_set is not None:
            return stateful_set.has_template(live, pod_template)
        return self._is_made_from(live, pod_template)

    def unchanged_pods(self) -> int:
        same = sum(self._first.get(pod.name) == pod.template for pod in self.item.pods)
        return same if same < min(len(self.item.pods), len(self._first)) else 0

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        if self._pause or not healthy:
            return self._pause
        row = self.row
        roles = dict(self._order)
        for owner in sorted({live.owner for live in old if live.owner is not None}):
            controller = self._stateful_set(owner)
            if controller is not None and controller.item.replaces_pods:
                return controller.held_by(
                    [live for live in old if live.owner == owner], healthy=True
                )
        if row.hold is not None and all(self._holds(roles[live.pod.name]) for live in old):
            return f"{row.hold.path} is {row.hold.value}, so the {row.roles[-1].name} waits for you"
        return "" if self._rules.max_unavailable else f"{row.max_unavailable_path} is 0"

    def outside_wait(self) -> OutsideWait | None:
        if not self._kept or self._pause:
            return None
        return OutsideWait(
            f"{self.row.operator} restarts no Ready pod while the health is {self._health}",
            f"the cluster is {self.row.good_health}",
            f"Wait until {self.owner} is {self.row.good_health}, or find out why it is not",
        )

    def method(self) -> str:
        row = self._rules
        item = self.item
        if not item.deletes_pods:
            return f"{row.operator} leaves the update to the StatefulSet controller"
        if self._resized:
            return f"{row.operator} resizes {format_count(self._resized, 'pod')} in place"
        if row.quorum and len(row.roles) == 1:
            few = f"fewer than {row.quorum} {self.row.roles[-1].name}s"
            return f"for a new version with {few}, {row.operator} waits for no pod to be Ready"
        deleted = {e.pod.key for e in self.world.events if e.code == "deleted"}
        counts = Counter(r.name for n, r in self._order if f"{item.namespace}/{n}" in deleted)
        if self.row is UNLISTED or counts.total() <= 1:
            return ""
        pace = "one pod" if row.max_unavailable <= 1 else f"up to {row.max_unavailable} pods"
        last, count = list(counts.items())[-1]
        order = f", the {inflect(count, last, f'{last}s')} last" if len(counts) > 1 else ""
        return f"{row.operator} replaces {pace} at a time{order}"

    def stated_assumptions(self) -> Iterator[str]:
        row = self.row
        item = self.item
        if not item.deletes_pods:
            return
        if row is UNLISTED:
            yield (
                "its operator, which kschedx does not know, "
                "replaces one pod at a time while the others are Ready"
            )
            return
        if self._kept and not self.world.keeps_waiting:
            yield f"the application recovers from {self._health} health"
        yield f"{row.assumption} after the recovery" if self.outside_wait() else row.assumption
        resizes = any(_only_resources_differ(self._first, pod) for pod in item.pods)
        paths = (row.max_unavailable_path, row.hold and row.hold.path)
        defaults = [f"the default {path.rpartition('.')[2]}" for path in paths if path]
        defaults += ["no resizing in place"] if row.in_place_annotation and resizes else []
        if defaults and self.resource is None:
            yield (f"{item.kind} {item.name}, which was not read, has {join_names(defaults)}")

    def risk_when_stuck(self) -> str:
        return self.row.risk_when_stuck
