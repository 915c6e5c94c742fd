"""The namespaces that a change deletes, with all that they hold."""

from collections import Counter
from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.changes.detection.facts import LostNamespaces, NamespaceDeletion
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode, RiskTopic, certainty_verb
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the namespaces that go although no command names them."""
    why = "the manifests no longer have it"
    how: NamespaceDeletion = "dropped"
    yield from _unnamed(change.options.writes, why, how, change.before)
    for command in change.commands:
        is_helm = (command.end.whole or command.end.command).program == "helm"
        if is_helm and command.prunes:
            why = "the release no longer has it"
            how = "dropped"
        elif is_helm:
            why = "it belongs to the release"
            how = "uninstalled"
        elif command.prunes:
            why = "the manifests lack it, and --prune selects it"
            how = "pruned"
        else:
            continue
        for risk in _unnamed(command.end.writes, why, how, change.before, may_keep=is_helm):
            yield replace(risk, line=command.line)


def _unnamed(
    writes: Sequence[Write],
    why: str,
    how: NamespaceDeletion,
    before: Snapshot,
    *,
    may_keep: bool = True,
) -> Iterator[Risk]:
    """Yield a risk for each namespace. With `may_keep`, an annotation could stop the tool."""
    names = _deleted(writes, before)
    for name in names:
        stored = before.get(Namespace, name.name)
        is_whole = before.assumed_nodes or (stored and before.has_all_fields(stored))
        is_certain = bool(is_whole) or not may_keep
        origin = RiskOrigin(
            name,
            _clause([name], before, is_certain=is_certain),
            why if is_certain else f"{why}, and it is not known whether an annotation keeps it",
            facts=LostNamespaces(names, how),
            about=RiskCode.DATA_LOSS,
        )
        yield replace(Risk.of(RiskCode.DATA_LOSS, RiskTopic.OTHER, origin), is_certain=is_certain)


def is_namespace_loss(issue: Issue) -> bool:
    """Return whether it is a risk of this detector."""
    kinds = {name.kind for name in issue.objects}
    return issue.code is RiskCode.DATA_LOSS and kinds == {Namespace.kind_name}


def under_namespaces(issues: Sequence[Issue], change: ChangeResult) -> Iterator[Issue]:
    """Let the verdict on what goes with a namespace begin with that namespace.

    One that a command names is no risk of its own: whoever accepts its contents has accepted it.
    """
    names = _deleted(change.writes, change.before)
    gone = {each.name for each in names}
    clause = _clause(names, change.before) if names else ""
    for issue in issues:
        is_deletion = bool(gone) and issue.code in (RiskCode.DATA_LOSS, RiskCode.REMOVED)
        is_inside = is_deletion and any(name.namespace in gone for name in issue.objects)
        yield replace(issue, part_of=clause) if is_inside and isinstance(issue, Risk) else issue


def namespace_notes(change: ChangeResult) -> Iterator[str]:
    """Yield a note on the deleted namespaces, unless the verdict or a risk names them."""
    said = {name for risk in change.assessment.risks for name in risk.objects}
    names = [name for name in _deleted(change.writes, change.before) if name not in said]
    if names and not change.assessment.names_larger_deletion:
        yield _clause(names, change.before)


def _deleted(writes: Sequence[Write], before: Snapshot) -> list[ObjectName]:
    """Return the deleted namespaces, without those that the change itself has created."""
    items = (w.old for w in writes if isinstance(w.old, Namespace) and w.is_deletion)
    old = (e for e in items if before.get(Namespace, e.name) or not before.read(Namespace))
    return sorted({ObjectName.of(each) for each in old if not each.metadata.deletion_timestamp})


def describe_namespaces(names: Sequence[ObjectName]) -> str:
    """Return the names with their noun."""
    return join_few_names(list(map(str, names)))


def _clause(names: Sequence[ObjectName], before: Snapshot, *, is_certain: bool = True) -> str:
    """Return what goes. No input has all kinds, so the list is never complete."""
    counts = Counter(noun for name in names for noun in _contents(name.name, before))
    known = [format_count(count, noun) for noun, count in counts.items()]
    rest = f"{'all else' if known else 'everything'} in {'them' if names[1:] else 'it'}"
    verb = certainty_verb(is_certain=is_certain)
    return f"{describe_namespaces(names)} {verb} be deleted, with {join_all([*known, rest])}"


def _contents(namespace: str, cluster: Snapshot) -> Iterator[str]:
    """Yield a noun for each object in a namespace that is worth counting."""
    kinds: tuple[type[Object], ...] = (*APPLIED, CronJob)
    for kind in kinds:
        yield from (kind.kind_name for _ in cluster.in_namespace(kind, namespace))
    if not cluster.assumed_nodes:  # the pods of an assumed cluster are made up
        yield from ("pod" for _ in cluster.in_namespace(Pod, namespace))
    for key in cluster.in_namespace(PersistentVolumeClaim, namespace):
        # So are its claims, unless a manifest has them.
        if not cluster.assumed_nodes or (PersistentVolumeClaim, key) in cluster.sources:
            yield "claim"
    for kind_name, its_namespace, _ in sorted(cluster.unread_objects):
        if its_namespace == namespace and kind_name in CONFIG_KINDS:
            yield kind_name
