"""Lists the rights that a command of a script needs, such as to patch a Deployment."""

from collections.abc import Iterator
from typing import Final

from kschedx.changes.deploy.commands import DrainNodes
from kschedx.changes.deploy.edit_objects import EditObjects
from kschedx.changes.deploy.run_script import CommandEnd
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.snapshot.server_review import NeededRight
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.apiserver.method import ApplyMode, Verb
from kschedx.replay.apiserver.objects.fetching import served_kind_of
from kschedx.replay.apiserver.write import Deleted, Write

_GET: Final = ("get",)


def rights_needed_by(end: CommandEnd, cluster: Snapshot) -> Iterator[NeededRight]:
    """Yield the rights for the requests that the simulated server has accepted of a command."""
    definitions = Definitions(cluster)
    kinds = {named.kind.name for named in end.command.selection.requested_objects}
    for write in (*end.writes, *end.request.untracked_deletions):
        named = write.requested_object
        # Other objects go with the named ones, and the garbage collector deletes those.
        if named is None or (named.type and named.kind.name not in kinds):
            continue
        if (kind := served_kind_of(named, definitions)) is None:
            continue
        namespace = named.namespace if kind.is_namespaced else ""
        for verbs, subresource in _requests_for(write, end):
            # A creation names no object in its path.
            name = "" if verbs == ("create",) else named.name
            yield NeededRight(verbs, kind.group, f"{kind.plural}{subresource}", namespace, name)
    if record := end.request.release_record:  # Helm updates it with the result of the command
        resource = f"{record.name.kind.lower()}s"
        for verb in ("create", "update"):
            yield NeededRight((verb,), "", resource, record.name.namespace)
    if isinstance(end.command, DrainNodes):
        yield from _rights_for_drain(end, end.command.options, cluster)


def _requests_for(write: Write, end: CommandEnd) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the verbs and the subresource of each request that a command sends for an object."""
    command = end.command
    if isinstance(write, Deleted):
        yield ("delete",), ""
    elif isinstance(command, EditObjects) and command.verb == "scale":
        yield ("patch", "update"), "/scale"
    elif isinstance(command, EditObjects):
        yield _GET, ""
        yield ("patch",), ""
    elif isinstance(command, WriteManifests):
        yield from ((verbs, "") for verbs in _verbs_for_manifest(write, command))


def _verbs_for_manifest(write: Write, command: WriteManifests) -> Iterator[tuple[str, ...]]:
    is_server_side = command.method.mode is ApplyMode.SERVER_SIDE
    if command.kubectl_verb is Verb.CREATE:
        yield ("create",)
        return
    # Helm gets each object of a release, changed or not.
    if command.program == "helm" or not is_server_side:
        yield _GET
    update = "update" if command.method.verb is Verb.REPLACE else "patch"
    if write.before.is_absent:
        yield ("create",)
    if is_server_side or (write.before.is_stored and not write.is_unchanged):
        yield (update,)
    elif write.before.unknown and not write.is_unchanged:
        yield "create", update


def _rights_for_drain(
    end: CommandEnd, options: DrainOptions, cluster: Snapshot
) -> Iterator[NeededRight]:
    nodes = {item.name for item in end.request.found_objects if isinstance(item, Node)}
    yield from (NeededRight(("patch",), "", "nodes", "", name) for name in sorted(nodes))
    namespaces = {
        pod.namespace
        for pod in cluster.all(Pod).values()
        if pod.spec.node_name in nodes
        and options.pod_selector.matches(pod.labels)
        and not ((owner := pod.metadata.controller) and owner.kind == DaemonSet.kind_name)
    }
    for namespace in sorted(namespaces):
        if options.disable_eviction:
            yield NeededRight(("delete",), "", "pods", namespace)
        else:
            yield NeededRight(("create",), "", "pods/eviction", namespace)
