"""Finds the workloads that Stakater's Reloader restarts when a ConfigMap or a Secret changes.

A change of configuration normally starts no rollout. In a cluster that runs Reloader it does, for
the workloads with an annotation such as `reloader.stakater.com/auto: "true"`. Those rollouts have
to be simulated as a part of the change.
"""

from kschedx.input.redact.pseudonyms import split_image
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem import reloader
from kschedx.model.snapshot.admission.requirements import (
    CONFIG_KINDS,
    DATA_FIELDS,
    requirements_in,
    requirements_of,
)
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.write import Stored, Write
lazy from kschedx.model.cel.errors import NotEvaluatedError
lazy from kschedx.model.cel.regex import PatternError, find


def changes_data(write: Write) -> bool | None:
    """Return whether a write changes the data of an existing ConfigMap or Secret.

    Return None if that is not known, because there was no old version to compare with.
    """
    if write.name.kind not in CONFIG_KINDS or not isinstance(write, Stored):
        return False
    if write.after.document and not write.is_fully_compared:
        return None
    is_new = write.after.document and not write.before.document
    return not is_new and any(change.path[0] in DATA_FIELDS for change in write.changes)


def workloads_reloaded_by(write: Write, cluster: Snapshot) -> list[Rollable]:
    """Return the workloads that Reloader restarts if the written ConfigMap or Secret changes.

    The list is empty if the input shows that the cluster does not run Reloader.
    """
    name = write.name
    metadata = metadata_of(write.after.document).metadata
    restarted: list[Rollable] = []
    for kind in ROLLED_OUT:
        for workload in cluster.in_namespace(kind, name.namespace).values():
            if workload.desired_pods and _asks_for_restart(workload, name, metadata, cluster):
                restarted.append(workload)
    return restarted if restarted and _may_run_reloader(cluster) else []


def reload_note(workload: ObjectName, changed: ObjectName) -> str:
    """Return the clause that says why a workload rolls out."""
    return f"Reloader restarts {workload}, because {changed.kind} {changed.name} changes"


def _asks_for_restart(
    workload: Rollable, changed: ObjectName, changed_metadata: ObjectMeta, cluster: Snapshot
) -> bool:
    """Return whether a workload's annotations ask for a restart if the object `changed` changes."""
    rule = reloader.restart_rule(workload, changed.kind, changed.name, changed_metadata)
    is_named = any(_matches(pattern, changed.name) for pattern in rule.patterns)
    return is_named or (rule.if_used and _uses_object(workload, changed, cluster))


def _matches(pattern: str, name: str) -> bool:
    """Return whether a regular expression in Go's syntax matches a name, or may do so."""
    try:
        return find(pattern, name) is not None
    except PatternError:
        return False
    except NotEvaluatedError:  # assume a match, so that a possible rollout is not overlooked
        return True


def _uses_object(workload: Object, name: ObjectName, cluster: Snapshot) -> bool:
    """Return whether a workload's pods use a ConfigMap or Secret, other than to pull images."""
    with_optional = (
        requirements_in(workload, cluster.original_document(workload), with_optional=True) or ()
    )
    references = *with_optional, *(requirements_of(workload, cluster) or ())
    return any(
        (reference.kind, reference.name) == (name.kind, name.name) and not reference.is_for_images
        for reference in references
    )


def _may_run_reloader(cluster: Snapshot) -> bool:
    """Return whether a Ready pod has Reloader's image, or the input cannot rule that out."""
    is_of_one_namespace = len({pod.namespace for pod in cluster.all(Pod).values()}) == 1
    if (
        cluster.is_invented  # the cluster is invented, as for `check --no-cluster`
        or cluster.redacted  # its images have pseudonyms
        or describe_unseen_pods(cluster)
        or (is_of_one_namespace and not cluster.coverage.has_all(Pod.kind_name))
    ):
        return True
    ready_pods = (pod for pod in cluster.all(Pod).values() if pod.ready)
    images = {container.image for pod in ready_pods for container in pod.spec.containers}
    return any(reloader.is_reloader_image(split_image(image)[0]) for image in images)
