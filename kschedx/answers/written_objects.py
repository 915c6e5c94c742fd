"""The writes of a change, found ahead of its answer so that the real server can be asked."""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.answers.setup import Setup, control_plane_of
from kschedx.changes.deploy.kubectl.reader import Script
from kschedx.changes.deploy.manifests.plan import ManifestChange, plan_apply
from kschedx.changes.deploy.request import Request
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.dry_run import with_real_pod
from kschedx.replay.apiserver.patches import strategically_patched
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Write, schema_in


def writes_of_script(snapshot: Snapshot, script: Script, setup: Setup) -> Sequence[Write]:
    """Return those of a script in one order of events.

    A workload that only gets new pods, as in a drain, has a write that changes nothing.
    """
    from kschedx.changes.deploy.simulated import ScriptRun

    plane = control_plane_of(setup, snapshot)
    simulated = ScriptRun.of(plane, snapshot, script, Timing()).simulate()
    events = (each for each in simulated.world.events if each.code in ("created", "not-created"))
    stored = (stored_workload(owner, snapshot) for owner in {e.workload: None for e in events})
    return [*(Write(item, item) for item in stored if item), *simulated.writes]


def writes_of_manifests(
    snapshot: Snapshot, change: ManifestChange, setup: Setup
) -> Sequence[Write]:
    """Return those with which a tool applies manifests."""
    return list(plan_apply(change, snapshot, setup.server).sync.writes.values())


def write_of_edit(old: Rollable, new: Rollable, snapshot: Snapshot, setup: Setup) -> Write:
    """Return the patch that leads to a version of a workload, such as one with another image."""
    server = Server(snapshot, setup.server)
    document = server.document(old)
    patch = {"spec": as_document(new)["spec"]}
    return server.update(old, strategically_patched(document, patch, schema_in(document)))


def as_asked(
    old: Rollable, new: Rollable, snapshot: Snapshot, setup: Setup
) -> tuple[Rollable, Write]:
    """Return the version with the pod of its dry run, and its write. Raises RefusedError."""
    write = Request().accepted(write_of_edit(old, new, snapshot, setup))
    return with_real_pod(new, write.dry_run), write


def with_more_pods(writes: Sequence[Write]) -> Iterator[Write]:
    """Yield those whose workloads get new pods that no question about a write has."""
    tried = {w.name for w in writes if (question := w.dry_run.question) and question.with_pod}
    for write in writes:
        has_one_template = isinstance(write.new, Workload) and len(write.new.templates) == 1
        if has_one_template and _gets_more_pods(write) and write.name not in tried:
            yield write


def _gets_more_pods(write: Write) -> bool:
    old = write.old
    new = write.new
    if not (isinstance(old, Workload) and isinstance(new, Workload)):
        return False
    return write.named is None or new.replicas > old.replicas


def required_objects(writes: Iterable[Write], snapshot: Snapshot) -> list[tuple[str, str, str]]:
    """Return the ConfigMaps and Secrets that new pods need, or that a template newly names.

    What the running pods need may have been deleted since they started.
    """
    found: dict[tuple[str, str, str], None] = {}
    for write in writes:
        was, now = (
            (each and requirements_of(each, snapshot)) or () for each in (write.old, write.new)
        )
        gets_pods = write.starts_rollout or write.may_hide_rollout or _gets_more_pods(write)
        wanted = (each for each in now if (gets_pods or each not in was) and not each.is_for_images)
        found |= dict.fromkeys((each.kind, write.name.namespace, each.name) for each in wanted)
    return list(found)
