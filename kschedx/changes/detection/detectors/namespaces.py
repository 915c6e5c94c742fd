"""Detects the namespaces that a change deletes, and says what is deleted with them.

A namespace that Helm, a GitOps tool or `kubectl apply --prune` deletes is a risk of data loss,
because no command names it and it may hold objects that no manifest restores. After an explicit
`kubectl delete namespace`, the workloads and claims inside are the risks, and the answer names the
namespace first. A namespace without these still calls for caution, as no input has all its objects.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.changes.detection.facts import LostNamespaces, NamespaceDeletion
from kschedx.changes.detection.pruning import PRUNING_CAUSE
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode, RiskTopic, certainty_verb
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Deleted, Write


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each namespace that is deleted although no command names it."""
    why = "the manifests no longer have it"
    how: NamespaceDeletion = "dropped"
    # These writes come from applying manifests, and not from the commands of a script.
    yield from _namespace_risks(change.options.writes, why, how, change.before)
    for command in change.commands:
        is_helm = (command.end.whole_command or command.end.command).program == "helm"
        if is_helm and command.prunes:
            why = "the release no longer has it"
            how = "dropped"
        elif is_helm:
            why = "it belongs to the release"
            how = "uninstalled"
        elif command.prunes:
            why = PRUNING_CAUSE
            how = "pruned"
        else:
            continue  # a command such as kubectl delete names what it deletes
        for risk in _namespace_risks(command.end.writes, why, how, change.before, may_keep=is_helm):
            yield replace(risk, script_line=command.line)


def _namespace_risks(
    writes: Sequence[Write],
    why: str,
    how: NamespaceDeletion,
    before: Snapshot,
    *,
    may_keep: bool = True,
) -> Iterator[Risk]:
    """Yield a risk for each namespace that `writes` delete.

    `why` is the reason in words for the user, and `how` is the same reason as a code for the fix.
    `may_keep` says that the tool obeys an annotation that keeps an object, as Helm does.
    """
    names = _deleted_namespaces(writes, before)
    for name in names:
        stored = before.get(Namespace, name.name)
        # A saved snapshot lacks those annotations. Without a cluster, the manifests show them.
        knows_annotations = before.is_invented or (stored and before.has_all_fields(stored))
        is_certain = bool(knows_annotations) or not may_keep
        origin = RiskOrigin(
            name,
            _describe_deletion([name], before, is_certain=is_certain),
            why if is_certain else f"{why}, and it is not known whether an annotation keeps it",
            facts=LostNamespaces(names, how),
            about=RiskCode.DATA_LOSS,
        )
        yield replace(Risk.of(RiskCode.DATA_LOSS, RiskTopic.OTHER, origin), is_certain=is_certain)


def is_namespace_loss(issue: Issue) -> bool:
    """Return whether the issue is the risk that a namespace is deleted."""
    kinds = {name.kind for name in issue.objects}
    return issue.code is RiskCode.DATA_LOSS and kinds == {Namespace.kind_name}


def mark_namespace_deletions(issues: Sequence[Issue], change: ChangeResult) -> Iterator[Issue]:
    """Yield all issues, and mark the deletions that are part of the deletion of a namespace.

    The `namespace_deletion_clause` of such a risk is set to a clause on the namespace, with which
    the verdict then begins. A user who accepts the loss of a namespace's contents has accepted its
    deletion, so only the namespaces that no other risk covers get a risk of their own.
    """
    names = _deleted_namespaces(change.writes, change.before)
    deleted = {name.name for name in names}
    clause = _describe_deletion(names, change.before) if names else ""
    covered: set[str] = set()
    for issue in issues:
        is_deletion = bool(deleted) and issue.code in (RiskCode.DATA_LOSS, RiskCode.REMOVED)
        emptied = deleted.intersection(name.namespace for name in issue.objects if is_deletion)
        if is_namespace_loss(issue):
            covered.update(name.name for name in issue.objects)
        if emptied and isinstance(issue, Risk):
            covered |= emptied
            yield replace(issue, namespace_deletion_clause=clause)
        else:
            yield issue
    if others := tuple(name for name in names if name.name not in covered):
        yield Risk(
            RiskCode.REMOVED,
            None,
            _describe_deletion(others, change.before),
            "that may include Secrets and other objects which kschedx does not read",
            affected_objects=others,
            subject=RiskSubject.of(Aspect.DELETED_OBJECTS, *others),
        )


def namespace_notes(change: ChangeResult) -> Iterator[str]:
    """Yield a note on the deleted namespaces, unless the verdict or a risk names them."""
    reported = {name for risk in change.assessment.risks for name in risk.objects}
    deleted = _deleted_namespaces(change.writes, change.before)
    unreported = [name for name in deleted if name not in reported]
    if unreported and not change.assessment.names_deleted_namespace:
        yield _describe_deletion(unreported, change.before)


def _deleted_namespaces(writes: Sequence[Write], before: Snapshot) -> list[ObjectName]:
    """Return the sorted names of the namespaces that `writes` delete.

    Leave out those that the change itself has created, and those that are terminating already.
    """
    names: set[ObjectName] = set()
    for write in writes:
        namespace = write.before.typed_object
        if not (isinstance(namespace, Namespace) and isinstance(write, Deleted)):
            continue
        may_have_existed = before.get(Namespace, namespace.name) or not before.was_read(Namespace)
        if may_have_existed and not namespace.metadata.deletion_timestamp:
            names.add(ObjectName.of(namespace))
    return sorted(names)


def describe_namespaces(names: Sequence[ObjectName]) -> str:
    """Return the namespaces as a phrase for a sentence. A long list is shortened."""
    return join_few_names(list(map(str, names)))


def _describe_deletion(
    names: Sequence[ObjectName], before: Snapshot, *, is_certain: bool = True
) -> str:
    """Return a clause that says that these namespaces are deleted, and counts their contents."""
    counts = Counter(noun for name in names for noun in _nouns_of_contents(name.name, before))
    counted = [format_count(count, noun) for noun, count in counts.items()]
    pronoun = "them" if len(names) > 1 else "it"
    # No input has all kinds of objects, so the list is never complete.
    rest = f"{'all else' if counted else 'everything'} in {pronoun}"
    verb = certainty_verb(is_certain=is_certain)
    return f"{describe_namespaces(names)} {verb} be deleted, with {join_all([*counted, rest])}"


def _nouns_of_contents(namespace: str, cluster: Snapshot) -> Iterator[str]:
    """Yield a noun for each object in a namespace that is worth counting."""
    kinds: tuple[type[Object], ...] = (*APPLIED_WORKLOADS, CronJob)
    for kind in kinds:
        yield from (kind.kind_name for _ in cluster.in_namespace(kind, namespace))
    # Without a real cluster, pods are made up, and so are the claims that no manifest has.
    if not cluster.is_invented:
        yield from ("pod" for _ in cluster.in_namespace(Pod, namespace))
    for key in cluster.in_namespace(PersistentVolumeClaim, namespace):
        if not cluster.is_invented or (PersistentVolumeClaim, key) in cluster.sources:
            yield "claim"
    # A dump may have ConfigMaps and Secrets, which kschedx has no types for.
    for kind_name, object_namespace, _ in sorted(cluster.untyped_objects):
        if object_namespace == namespace and kind_name in CONFIG_KINDS:
            yield kind_name
