"""The workloads that Reloader restarts if a ConfigMap or a Secret changes."""

from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.missing_facts import unseen_pods
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem import reloader
from kschedx.model.snapshot.admission.requirements import (
    CONFIG_KINDS,
    DATA_FIELDS,
    requirements_in,
    requirements_of,
)
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.redact.pseudonyms import split_image
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.write import Write


def changes_data(write: Write) -> bool | None:
    """Return whether a write changes a ConfigMap's or a Secret's data; None if it may do so."""
    if write.name.kind not in CONFIG_KINDS or write.refusals or write.is_deletion:
        return False
    if write.after is not None and not write.is_compared:
        return None
    is_new = write.after is not None and write.before is None
    return not is_new and any(change.path[0] in DATA_FIELDS for change in write.changes)


def reloaded_by(write: Write, cluster: Snapshot) -> list[Rollable]:
    """Return the workloads that ask for a restart if this object changes, if Reloader runs."""
    name = write.name
    marks = metadata_of(write.after or {}).metadata
    items = (e for kind in ROLLED_OUT for e in cluster.in_namespace(kind, name.namespace).values())
    asking = [item for item in items if item.desired_pods and _asks(item, name, marks, cluster)]
    return asking if asking and _may_run(cluster) else []


def reload_note(workload: ObjectName, changed: ObjectName) -> str:
    """Return the clause that says why a workload rolls out."""
    return f"Reloader restarts {workload}, because {changed.kind} {changed.name} changes"


def _asks(item: Rollable, name: ObjectName, marks: ObjectMeta, cluster: Snapshot) -> bool:
    rule = reloader.restart_rule(item, name.kind, name.name, marks)
    is_named = any(_matches(pattern, name.name) for pattern in rule.patterns)
    return is_named or (rule.if_used and _uses(item, name, cluster))


def _matches(pattern: str, name: str) -> bool:
    from kschedx.model.cel.errors import NotEvaluatedError
    from kschedx.model.cel.regex import PatternError, find

    try:
        return find(pattern, name) is not None
    except PatternError:
        return False
    except NotEvaluatedError:  # an unknown result is no pass
        return True


def _uses(item: Object, name: ObjectName, cluster: Snapshot) -> bool:
    optional = requirements_in(item, cluster.original(item), with_optional=True) or ()
    used = *optional, *(requirements_of(item, cluster) or ())
    return any((e.kind, e.name) == (name.kind, name.name) and not e.is_for_images for e in used)


def _may_run(cluster: Snapshot) -> bool:
    is_of_one_namespace = len({pod.namespace for pod in cluster.all(Pod).values()}) == 1
    if (
        cluster.assumed_nodes
        or cluster.redacted  # its images have pseudonyms
        or unseen_pods(cluster)
        or (is_of_one_namespace and not cluster.complete)
    ):
        return True
    images = {
        c.image for pod in cluster.all(Pod).values() if pod.ready for c in pod.spec.containers
    }
    return any(reloader.is_image(split_image(image)[0]) for image in images)
