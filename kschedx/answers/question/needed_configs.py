"""Asks a live cluster whether the ConfigMaps and Secrets of a change's new pods still exist.

A simulation takes an object to exist if running pods require it. But somebody may have deleted it
since they started, and then a restart or a drain leaves pods that cannot start. Only such objects
are asked for, so the author of a change cannot use kschedx to find out which other Secrets exist.

The change is simulated first, which shows whose pods are new. It is simulated again only if an
object is gone. An answer that lists many changes asks once for all of them, beforehand. So does
`kschedx snapshot`, whose file then has the replies.
"""

from collections.abc import Callable, Collection, Iterable, Iterator

from kschedx.answers.question.setup import Setup
from kschedx.base.record import Record, replace
from kschedx.base.work import work_checkpoint
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.verdicts.assumption import Assumption, existence_clause
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.mutations.example import example_workload_of, stored_workload
from kschedx.model.cluster.startup.required_objects import (
    RequiredObjects,
    is_shown_missing,
    known_missing,
)
from kschedx.model.cluster.startup.started_pods import sources_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    is_one_per_node,
    owner_of,
    pods_of,
)
from kschedx.model.snapshot.admission.requirements import data_keys_in, requirements_of
from kschedx.model.snapshot.admission.unread_fields import workload_of_next_pods
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, POD_OWNERS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write
lazy from kschedx.changes.deploy.manifests.simulated import SimulatedApply

Template = tuple[Object, Object | None]
"""The object that has the references of new pods, and its workload before the change, if any."""


class NeededConfigs(Record):
    """The ConfigMaps and Secrets that a simulation has taken to exist."""

    of_pods: frozenset[ObjectName] = frozenset()
    """Those that new pods require, and that the change does not write."""
    written: frozenset[ObjectName] = frozenset()
    """Those that the change writes. Whether they exist decides what the write does."""
    keys: frozenset[tuple[ObjectName, str]] = frozenset()
    """The keys that new pods require of them."""

    @classmethod
    def of(cls, templates: Iterable[Template], after: Snapshot) -> NeededConfigs:
        """Return what the pods of some templates need. `after` is the cluster after the change."""
        keys = frozenset(
            (ObjectName(wanted.kind, source.namespace, wanted.name), wanted.key)
            for source, stored in templates
            for wanted in RequiredObjects(source, stored, after).assumed_objects()
        )
        names = frozenset(name for name, _ in keys)
        written = frozenset(name for name in names if after.written_config(*name.as_tuple))
        return cls(names - written, written, keys)


def look_up(
    needed: NeededConfigs, snapshot: Snapshot, setup: Setup
) -> tuple[Snapshot, tuple[Assumption, ...]]:
    """Return the snapshot with what is gone, and an assumption for each unread object.

    If nothing is gone, the snapshot is the same object. Raises KschedxError if the server fails.
    """
    if not _can_look_up(snapshot, setup):
        return snapshot, ()
    known = snapshot.config_data_keys
    names = {name for name in needed.of_pods | needed.written if name.as_tuple not in known}
    lacking: dict[tuple[str, str, str], frozenset[str] | None] = {}
    if setup.config_finder is not None:
        found = setup.config_finder.find(names)
        were_read = found.keys()
        lacking = {name.as_tuple: None for name in sorted(found) if found[name] is None}
        for name, key in sorted(needed.keys):
            keys = each.keys if (each := found.get(name)) else None
            if key and keys is not None and key not in keys:
                lacking[name.as_tuple] = keys
    else:  # `snapshot` has asked, and `known` has what was missing
        is_unreadable = snapshot.coverage.is_object_unreadable
        were_read = dict.fromkeys(name for name in names if not is_unreadable(name.as_tuple)).keys()
    unread = sorted(names - needed.written - were_read)
    if lacking:
        snapshot = replace(snapshot, config_data_keys={**known, **lacking})
    return snapshot, tuple(Assumption(name, is_unread=True) for name in unread)


def with_addresses_in(names: Collection[ObjectName], snapshot: Snapshot, setup: Setup) -> Snapshot:
    """Return the snapshot with the addresses in these ConfigMaps; the same if none is new."""
    found = setup.config_finder.find(names) if setup.config_finder else {}
    known = snapshot.config_addresses
    new = {
        (name.namespace, name.name): each.addresses
        for name, each in found.items()
        if each and each.addresses and (name.namespace, name.name) not in known
    }
    return replace(snapshot, config_addresses={**known, **new}) if new else snapshot


def _can_look_up(snapshot: Snapshot, setup: Setup) -> bool:
    return setup.config_finder is not None or snapshot.coverage.knows_required_configs


def with_required_configs(snapshot: Snapshot, setup: Setup) -> Snapshot:
    """Return the cluster for a file, which knows what any of its workloads would find missing."""
    kinds: tuple[type[Object], ...] = (*POD_OWNERS, Pod)
    items = (item for kind in kinds for item in snapshot.all(kind).values())
    workloads = [item for item in items if not controller_chain(item, snapshot)]
    templates = [pair for item in workloads for pair in _templates_of_workload(item, snapshot)]
    needed = NeededConfigs.of(templates, snapshot)
    is_known = _can_look_up(snapshot, setup) or not (
        assumed_from_file(needed, snapshot) or lacks_names_of_configs(workloads, snapshot)
    )
    snapshot, unread = look_up(needed, snapshot, setup)
    snapshot = with_addresses_in(needed.of_pods, snapshot, setup)
    lacking: dict[tuple[str, str, str], frozenset[str] | None] = {}
    for item, _ in templates:
        for wanted in known_missing(item, snapshot):
            address = wanted.kind, item.namespace, wanted.name
            if (document := snapshot.untyped_object(*address)) is not None:
                lacking[address] = frozenset(data_keys_in(document))
            elif snapshot.find_untyped(*address) is ABSENT:
                lacking[address] = None
    coverage = snapshot.coverage.with_unreadable_objects(each.object.as_tuple for each in unread)
    return replace(
        snapshot,
        coverage=coverage.with_required_configs_known() if is_known else coverage,
        config_data_keys={**lacking, **snapshot.config_data_keys},
    )


def lacks_names_of_configs(workloads: Iterable[Object], snapshot: Snapshot) -> bool:
    """Return whether an older or a redacted snapshot does not say what a workload requires."""
    with_templates = (item for item in workloads if isinstance(item, APPLIED_WORKLOADS))
    return any(requirements_of(item, snapshot) is None for item in with_templates)


def look_up_for_workloads(
    workloads: Iterable[Object], snapshot: Snapshot, setup: Setup
) -> tuple[Snapshot, tuple[Assumption, ...]]:
    """Like `look_up`, for the next pods of workloads that the cluster has, or of new versions."""
    if not _can_look_up(snapshot, setup):
        return snapshot, ()
    templates = (pair for item in workloads for pair in _templates_of_workload(item, snapshot))
    return look_up(NeededConfigs.of(templates, snapshot), snapshot, setup)


def simulate_with_needed_configs[T](
    simulate: Callable[[Snapshot], T],
    needs_of: Callable[[T], NeededConfigs],
    snapshot: Snapshot,
    setup: Setup,
) -> tuple[T, tuple[Assumption, ...]]:
    """Return the result of `simulate` once it assumes nothing that is gone, and what is unread."""
    restore_work_limit = work_checkpoint()
    while True:
        result = simulate(snapshot)
        if not _can_look_up(snapshot, setup):
            return result, ()
        # Without an object, the change may take another course, in which other pods are new.
        with_gone, unread = look_up(needs_of(result), snapshot, setup)
        if with_gone is snapshot:
            return result, unread
        snapshot = with_gone
        restore_work_limit()  # the discarded result must not use up the limit of the next


def assess_with_needed_configs(
    assess_in: Callable[[Snapshot], ChangeResult], snapshot: Snapshot, setup: Setup
) -> ChangeResult:
    """Return `assess_in(snapshot)`, given what the live cluster says about the new pods' needs."""
    result, unread = simulate_with_needed_configs(assess_in, _needs_of_change, snapshot, setup)
    return replace(result, unread_configs=unread) if unread else result


def assumed_from_file(needed: NeededConfigs, snapshot: Snapshot) -> tuple[Assumption, ...]:
    """Return an assumption for each needed object that a snapshot or a dump says nothing about."""
    return tuple(
        Assumption(name, is_unread=True, is_from_file=True)
        for name in sorted(needed.of_pods)
        if name.as_tuple not in snapshot.untyped_objects
        and not is_shown_missing(RequiredObject(name.kind, name.name), name.namespace, snapshot)
    )


def is_file_input(snapshot: Snapshot, setup: Setup) -> bool:
    """Return whether the cluster is a real one, which neither can be asked nor has been."""
    return not (_can_look_up(snapshot, setup) or snapshot.is_invented)


def describe_assumed_configs(result: ChangeResult, setup: Setup) -> Iterator[str]:
    """Yield a sentence on the objects that new pods need and a file lacks, if there are any."""
    if not is_file_input(result.before, setup):
        return
    needed = NeededConfigs.of(result.world.starts.checked.values(), result.world.snapshot)
    if assumed := assumed_from_file(needed, result.before):
        yield existence_clause(assumed)


def _needs_of_change(result: ChangeResult) -> NeededConfigs:
    templates = [pair for run in result.runs for pair in run.world.starts.checked.values()]
    # A fix may get a node for the pods that have none, and must not promise that they start.
    stuck = (rollout for rollout in result.rollouts if rollout.outcome.is_problem)
    templates += ((rollout.worst_run.item, rollout.stored) for rollout in stuck)
    stored = result.world.initial.store.workloads
    short = (stored.get(effect.owner) for effect in result.effects if effect.ends_with_fewer_pods)
    templates += ((workload, workload) for workload in short if workload is not None)
    script = as_script_run(result.worst_run)
    if script is None:
        return NeededConfigs.of(templates, result.world.snapshot)
    templates += _changed_templates(script.deferred_writes.values(), result.before)
    needed = NeededConfigs.of(templates, result.world.snapshot)
    written = result.world.starts.assumed_configs - needed.of_pods
    return replace(needed, written=needed.written | written)


def needs_of_apply(applied: SimulatedApply) -> NeededConfigs:
    """Return what `check` has taken to exist. It simulates most rollouts apart, or not at all."""
    plan = applied.plan
    templates = list(applied.world.starts.checked.values())
    for target in applied.targets:
        # The next run of a CronJob always counts as new, even if its manifest is as before.
        if target.difference != SAME and target.stored_cron_job is None:
            templates.append((target.item, target.stored))
    cron_jobs = (
        write for name, write in plan.sync.writes.items() if name.kind == CronJob.kind_name
    )
    templates += _changed_templates(cron_jobs, plan.before)
    templates += ((hook.item, None) for hook in plan.manifests.hooks)
    before = plan.before
    if nodes := plan.manifests.applied_objects.all(Node):
        # A new taint evicts the node's pods. Without an old one, the node gets waiting pods.
        workloads = (*workloads_on((*nodes, ""), before), *before.all(DaemonSet).values())
        templates += (pair for item in workloads for pair in _templates_of_workload(item, before))
    return NeededConfigs.of(templates, applied.after)


def workloads_on(nodes: Collection[str], snapshot: Snapshot) -> Iterator[Object]:
    """Yield the workloads with a pod that could move from one of the nodes; "" is for no node."""
    names = set(nodes)
    on_nodes = (pod for pod in snapshot.all(Pod).values() if pod.spec.node_name in names)
    pods = (pod for pod in on_nodes if not (pod.terminal or is_one_per_node(pod)))
    owners: dict[Owner | None, None] = {}
    for pod in pods:
        # The Job of a CronJob replaces its pod itself, from its own template.
        owners[owner_of(pod.metadata)] = None
        owners[example_workload_of(pod, snapshot)] = None
    yield from filter(None, (stored_workload(owner, snapshot) for owner in owners))


def _templates_of_workload(item: Object, snapshot: Snapshot) -> Iterator[Template]:
    """Yield a workload's template, and those of its earlier revisions that still have pods."""
    stored = stored_workload(Owner.of(item), snapshot)
    yield item, stored
    if stored is not None:
        for source in sources_of(pods_of(snapshot, stored), stored, snapshot):
            if source is not item:
                yield source, source


def _changed_templates(writes: Iterable[Write], cluster: Snapshot) -> Iterator[Template]:
    """Yield the written objects whose later pods, such as a CronJob's, differ from the earlier."""
    for write in writes:
        old = write.before.typed_object
        new = write.after.typed_object
        old_run = workload_of_next_pods(old, cluster)
        new_run = workload_of_next_pods(new, cluster)
        if not (new and new_run):
            continue
        old_specs = [template.spec for template in old_run.templates] if old_run else None
        if old_specs != [template.spec for template in new_run.templates]:
            yield new, old
