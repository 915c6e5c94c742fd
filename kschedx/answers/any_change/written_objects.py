"""Works out which objects a change would write, before the change is assessed.

A `Write` is one creation or update of an object, with its old and its new version. Knowing the
writes early lets kschedx ask the live cluster about them. It sends them to the real API server as
dry runs, and with `--read-keys` it reads the keys of the ConfigMaps and Secrets that the
new pods need.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.server_review import NeededRight
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.write import Stored, Write
lazy from kschedx.changes.deploy.needed_rights import rights_needed_by
lazy from kschedx.changes.deploy.simulated import ScriptRun


def writes_of_script(snapshot: Snapshot, script: Script, setup: Setup) -> Sequence[Write]:
    """Simulate a script of kubectl commands once, and return the writes that it makes."""
    writes, _ = requests_of_script(snapshot, script, setup)
    return writes


def requests_of_script(
    snapshot: Snapshot, script: Script, setup: Setup
) -> tuple[Sequence[Write], Sequence[NeededRight]]:
    """Simulate a script once, and return its writes and the rights that it needs.

    Each workload that tries to create pods, as in a drain, also gets a write that changes nothing.
    That way, the cluster is asked about its new pods too.
    """
    control_plane = control_plane_of(setup, snapshot)
    simulated = ScriptRun.of(control_plane, snapshot, script, Timing()).simulate()
    events = simulated.world.events
    creations = (event for event in events if event.code in ("created", "not-created"))
    owners = dict.fromkeys(event.workload for event in creations)
    workloads = (stored_workload(owner, snapshot) for owner in owners)
    empty_writes = [
        Stored(Version(workload), Version(workload)) for workload in workloads if workload
    ]
    rights = (right for end in simulated.command_ends for right in rights_needed_by(end, snapshot))
    return [*empty_writes, *simulated.writes], list(dict.fromkeys(rights))


def writes_of_manifests(
    snapshot: Snapshot, change: ManifestChange, setup: Setup
) -> Sequence[Write]:
    """Return the writes with which a tool such as kubectl or Helm would apply the manifests."""
    return list(plan_apply(change, snapshot, setup.server_release).sync.writes.values())


def writes_needing_pod_dry_run(writes: Sequence[Write]) -> Iterator[Write]:
    """Yield the writes that lead to more pods, for which a separate dry run of a pod is needed.

    A workload is left out if the dry run of one of its writes already includes a pod.
    """
    already_tested = set()
    for write in writes:
        question = write.dry_run.unsent_question
        if question and question.with_pod:
            already_tested.add(write.name)
    for write in writes:
        new = write.after.typed_object
        has_one_template = isinstance(new, Workload) and len(new.templates) == 1
        if has_one_template and _gets_more_pods(write) and write.name not in already_tested:
            yield write


def _gets_more_pods(write: Write) -> bool:
    """Return whether the write is for an existing workload that creates more pods."""
    old = write.before.typed_object
    new = write.after.typed_object
    if not (isinstance(old, Workload) and isinstance(new, Workload)):
        return False
    # The empty writes from `writes_of_script` stand for new pods. They have no `requested_object`.
    return write.requested_object is None or new.replicas > old.replicas


def required_config_objects(
    writes: Iterable[Write], snapshot: Snapshot
) -> list[tuple[str, str, str]]:
    """Return (kind, namespace, name) of the ConfigMaps and Secrets that the writes depend on.

    If a workload gets new pods, all that its template needs is included, because an object may have
    been deleted since the running pods started. Otherwise only new references count. Secrets for
    pulling images are left out.
    """
    names: list[tuple[str, str, str]] = []
    for write in writes:
        old = write.before.typed_object
        new = write.after.typed_object
        old_requirements = (old and requirements_of(old, snapshot)) or ()
        new_requirements = (new and requirements_of(new, snapshot)) or ()
        gets_pods = write.starts_rollout or write.may_hide_rollout or _gets_more_pods(write)
        for requirement in new_requirements:
            is_relevant = gets_pods or requirement not in old_requirements
            if is_relevant and not requirement.is_for_images:
                names.append((requirement.kind, write.name.namespace, requirement.name))
    return list(dict.fromkeys(names))
