"""Leads from comparisons: with what exists, the previous revision, the template and other pods."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name, near_names
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.blame import gets_further, with_previous_revision, with_template
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.changes import can_cause, is_named, suspects
from kschedx.diagnosis.explain.leads.lead import Lead, LeadFacts
from kschedx.diagnosis.explain.meant_values import MeantValue
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.field_paths import field_at, is_item, with_field
from kschedx.model.api.json_patch import as_document, escape_key
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import REVISION_LABEL, PodOwner, Templated, Workload
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.existing_names import MAY_BE_REFUSED, NamingField
from kschedx.model.cluster.names import object_key, object_name
from kschedx.model.cluster.needs import RETRY_SECONDS, Need
from kschedx.model.cluster.operators import operator_of, operator_of_pod, pause_of, whole_resource
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.ownership import Owner, ordinal_of, owner_of, pods_by_owner, pods_of
from kschedx.model.cluster.programs import programs_of
from kschedx.model.cluster.revisions import (
    HIDDEN,
    TemplateFieldChange,
    changes_since,
    is_first_of_revision,
    is_of_revision,
    kind_referred_to,
    previous_revision,
    revision_number,
    revisions_of,
    template_changes,
    template_facts,
)
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS
from kschedx.model.snapshot.admission.requirements import requirements_of

_OF_A_JOB: Final = lazy_compile(
    r"\bresources\.|image$|claimName|^(nodeSelector|affinity|tolerations)"
)
_VAGUE: Final = (
    None,
    Meaning.TIMED_OUT,
    Meaning.UNREACHABLE,
    Meaning.NETWORK_FAILED,
    Meaning.FORBIDDEN,
    Meaning.DENIED,
)
"""The meanings of errors that do not say whether the node or the pod is at fault."""
_PLACES: Final = {
    "Secret": r"secretName|(secret(Key)?Ref|secret|imagePullSecrets/\d+)/name",
    "ConfigMap": r"configMap((Key)?Ref)?/name",
    "key": r"\w+KeyRef/key",
    "ServiceAccount": r"serviceAccount(Name)?",
    "PriorityClass": "priorityClassName",
    "RuntimeClass": "runtimeClassName",
}
"""The fields of a pod's spec that name an object of each kind."""


def similar_object(need: Need, evidence: Evidence) -> Lead | None:
    """Return a lead if an object exists whose name is almost that of a missing one."""
    kind = need.object_kind
    name = need.object_name
    users = _existing(kind, evidence)
    is_class = kind in (PriorityClass.kind_name, RuntimeClass.kind_name)
    meant = "".join(near_names(name, users)[:1]) if is_class else likely_intended_name(name, users)
    needed = requirements_of(evidence.pod, evidence.snapshot) or ()
    if not meant or any((each.kind, each.name, each.key) == (kind, meant, "") for each in needed):
        return None
    exists = f"{'the key' if kind == 'key' else kind} {meant} exists"
    return Lead(
        "similar-name",
        f"{kind} {meant}",
        exists,
        Certainty.PROBABLE,
        rows=(Row(Label.FOUND, f"{users[meant]} uses {meant}"),) if users[meant] else (),
        in_headline=True,
        facts=LeadFacts(evidence, meant=MeantValue(kind, name, meant, _PLACES[kind])),
    )


def _existing(kind: str, evidence: Evidence) -> dict[str, str]:
    """Return the names of a kind's objects, each with a workload that shows it to exist.

    Secrets are never listed. That one exists is known from the Ready pods that need it.
    """
    snapshot = evidence.snapshot
    found = dict[str, str]()
    for listed in (PriorityClass, RuntimeClass):
        if kind == listed.kind_name:
            return dict.fromkeys(snapshot.all(listed), "")
    if kind == ServiceAccount.kind_name:
        accounts = snapshot.in_namespace(ServiceAccount, evidence.pod.namespace).values()
        found = {account.name: "" for account in accounts}
    for program in programs_of(snapshot):
        workload = program.workload if program.namespace == evidence.pod.namespace else None
        if workload is not None and any(pod.ready for pod in program.pods):
            facts = template_facts(workload, snapshot)
            title = program.title(program.namespace)
            found |= {
                used[len(kind) + 1 :]: title for used in facts.uses if used.startswith(f"{kind}/")
            }
            former = (change for change in facts.changes if kind_referred_to(change.path) == kind)
            found |= {change.before: "the previous revision" for change in former if change.before}
    return found


def compared(evidence: Evidence, diagnosis: Diagnosis) -> Iterator[Lead]:
    """Compare a pod that is stuck with its template, its node's other pods and its predecessors."""
    facts = " ".join(str(getattr(diagnosis, name)) for name in diagnosis.__struct_fields__)
    if evidence.subject is not None:
        yield from filter(None, [_last_change(evidence.subject.item, evidence, facts)])
        return
    pod = evidence.pod
    progress = evidence.progress
    is_stuck = (
        not progress.is_starting_normally
        if progress is not None
        else not pod.ready and not pod.terminal
    )
    if not (evidence.exists and is_stuck) or pod.terminating:
        return
    owner = evidence.template_owner
    lead = _node_at_fault(progress, evidence) if progress is not None else None
    if lead := lead or _outdated(owner, evidence) or _last_change(owner, evidence, facts):
        yield lead
    yield from () if pod.spec.node_name else _rollout_waits(owner, evidence)


def _node_at_fault(progress: StartProgress, evidence: Evidence) -> Lead | None:
    """Return a lead if other workloads fail alike on the pod's node, and run elsewhere."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    symptom = progress.symptom
    node = evidence.cluster.nodes.get(pod.spec.node_name)
    if (
        symptom is None
        or node is None
        or symptom.reason == "CrashLoopBackOff"
        or symptom.meaning not in _VAGUE
    ):
        return None
    if symptom.reason in IMAGE_ERRORS and symptom.meaning in (
        None,
        Meaning.DENIED,
        Meaning.FORBIDDEN,
    ):
        return None
    alike = []
    created = pod.metadata.creation_timestamp or ""
    for other in (view.pod for view in node.pods):
        is_newer = (other.metadata.creation_timestamp or "") > created
        if other.ready and is_newer and not other.spec.host_network:
            return None
        calendar = evidence.cluster.calendar
        theirs = other.pending and StartProgress.of(other, snapshot, calendar).symptom
        if theirs and (theirs.reason, theirs.meaning) == (symptom.reason, symptom.meaning):
            alike.append(other)
    owners = {other.metadata.controller or other.key for other in alike}
    elsewhere = {
        other.spec.node_name
        for other in (snapshot.all(Pod).values() if len(owners) > 1 else ())
        if other.ready and other.metadata.controller in owners
    } - {node.name}
    if not elsewhere:
        return None
    return Lead(
        "node-at-fault",
        f"Node {node.name}",
        f"other new pods on {node.name} fail too",
        Certainty.PROBABLE,
        rows=(
            Row(
                Label.FOUND, f"{len(alike)} pods of {len(owners)} workloads fail there in this way"
            ),
            Row(
                Label.FOUND,
                f"these workloads have Ready pods on {join_few_names(sorted(elsewhere))}",
            ),
        ),
        in_headline=True,
        facts=LeadFacts(evidence, node=node.name),
    )


def _describe(changes: Sequence[TemplateFieldChange]) -> str:
    more = f", and {format_count(len(changes) - 1, 'more field')}" if changes[1:] else ""
    return changes[0].message + more


def _outdated(owner: Templated | None, evidence: Evidence) -> Lead | None:
    """Return a lead if the pod lacks a change of its template, and nothing will replace it."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    owners = iter(owners_of(pod, snapshot))
    job = next(owners, None)
    top = next(owners, None)
    if (
        isinstance(job, Workload)
        and job.runs_to_completion
        and isinstance(top, PodOwner)
        and top.runs_on_schedule
    ):
        specs = (PodTemplate(spec=item.template.spec) for item in (job, top))
        # Only a Job's template gets the API server's defaults for its other fields.
        changes = [change for change in template_changes(*specs) if _OF_A_JOB.search(change.path)]
        if changes and not gets_further(
            with_template(job.template, top.template, evidence), evidence
        ):
            return None
        name = f"CronJob {top.name}"
        outdated: Object = job
    elif owner is not None and not owner.replaces_waiting_pods and pod.spec.node_name:
        old = (
            revision
            for revision in revisions_of(owner, snapshot)[1:]
            if is_of_revision(pod, revision)
        )
        is_held = (ordinal_of(pod) or 0) < owner.partition
        changes = [
            c for revision in old for c in changes_since(revision, owner, snapshot) if not is_held
        ]
        name = object_name(owner, pod.namespace)
        outdated = pod
    else:
        return None
    changes = [change for change in changes if can_cause(change, evidence)]
    if not changes:
        return None
    return Lead(
        "pod-outdated",
        f"pod {pod.key}",
        "it has an outdated template",
        Certainty.SEEN,
        rows=(Row(Label.WHY, f"{name} has since {_describe(changes)}, but keeps this pod"),),
        in_headline=True,
        outlook=STAYS,
        facts=LeadFacts(evidence, outdated),
        key=pod.key,
    )


class _Rollout(Record):
    """A rollout without a Ready new pod, and a change of it that can cause that."""

    new_pods: Sequence[Pod]
    change: TemplateFieldChange
    symptom: Reported | None
    is_named: bool
    """Whether the error or the diagnosis has the change's new value."""

    def is_unexplained(self) -> bool:
        """Return whether neither an error nor the replay says what is wrong."""
        if self.symptom is not None:
            return self.symptom.meaning in _VAGUE
        return not any(pod.pending for pod in self.new_pods)

    def fails_anywhere(self) -> bool:
        """Return whether only the change is left to explain it, and not one faulty node."""
        nodes = {pod.spec.node_name for pod in self.new_pods}
        return self.is_unexplained() and (len(nodes) > 1 or self.symptom is None)

    def gets_no_node(self) -> bool:
        return not any(pod.spec.node_name for pod in self.new_pods)

    def closes_nodes(self) -> bool:
        """Return whether the change sets a rule or removes a toleration, and no node is left."""
        restricts = bool(self.change.after) or self.change.path.startswith("tolerations")
        return restricts and self.gets_no_node()


class _Blame(NamedTuple):
    """A rule for how much a change is blamed."""

    applies: Callable[[_Rollout], bool]
    certainty: Certainty
    in_headline: bool = False


_BLAMES: Final = (
    _Blame(_Rollout.fails_anywhere, Certainty.PROBABLE, in_headline=True),
    _Blame(attrgetter("is_named"), Certainty.PROBABLE),
    _Blame(_Rollout.is_unexplained, Certainty.POSSIBLE),
    _Blame(_Rollout.closes_nodes, Certainty.POSSIBLE),
)
"""The first rule that applies wins. Without one, the change is not named."""


def _last_change(owner: Object | None, evidence: Evidence, facts: str) -> Lead | None:
    """Return a lead if no pod of the newest revision is Ready, and pods of the previous one are.

    If the rollout has just replaced them all, the error must name the change.
    """
    snapshot = evidence.snapshot
    if not isinstance(owner, Workload) or (previous := previous_revision(owner, snapshot)) is None:
        return None
    newest = revisions_of(owner, snapshot)[0]
    pods = pods_of(snapshot, owner)
    new = [pod for pod in pods if is_of_revision(pod, newest)]
    is_new = evidence.subject is not None or is_of_revision(evidence.pod, newest)
    old = sum(pod.ready and is_of_revision(pod, previous) for pod in pods)
    may_be_cause = old or is_first_of_revision(evidence.pod, owner, evidence.cluster, RETRY_SECONDS)
    if not (is_new and may_be_cause) or any(pod.ready for pod in new):
        return None
    symptom = evidence.progress.symptom if evidence.progress is not None else None
    text = f"{facts} {symptom.text if symptom else ''}"
    changes = suspects(template_facts(owner, snapshot).changes, evidence, text)
    if not changes:
        return None
    mistake = next(earlier_values(changes, evidence, text), None)
    if mistake is not None:
        changes.sort(key=lambda change: change is not mistake[0])
    rollout = _Rollout(new, changes[0], symptom, bool(mistake) or is_named(changes[0], text))
    blame = next((rule for rule in _BLAMES if rule.applies(rollout)), None)
    if blame is None or not (old or mistake or (rollout.is_named and not rollout.gets_no_node())):
        return None
    if not gets_further(with_previous_revision(evidence), evidence):
        return None
    revision = f"revision {n}" if (n := revision_number(newest)) else "the new revision"
    ready = f"no pod of {revision} is Ready"
    if old:
        ready += f", and {old} of the previous one {inflect(old, 'is', 'are')}"
    rows = (
        _change_row(revision, changes, rollout, blame),
        Row(Label.FOUND, ready, is_detail=bool(mistake) or not blame.in_headline),
    )
    meant = mistake[1] if mistake else None
    return Lead(
        "revision-changed",
        object_name(owner),
        f"{revision} {changes[0].message}",
        blame.certainty,
        rows=rows,
        in_headline=blame.in_headline,
        key=object_key(owner),
        facts=LeadFacts(evidence, owner, meant=meant, is_scheduled=not rollout.gets_no_node()),
    )


def _change_row(
    revision: str, changes: Sequence[TemplateFieldChange], rollout: _Rollout, blame: _Blame
) -> Row:
    row = Row(Label.WHY, f"{revision} {_describe(changes)}")
    if blame.in_headline and len(changes) == 1:
        return row.as_detail()
    if rollout.gets_no_node() and all(".resources." in change.path for change in changes):
        return row.as_detail()  # the Needs row has the earlier request
    if blame.certainty is Certainty.POSSIBLE:
        return Row(Label.UNSURE, f"{row.text}, which may be the cause")
    return row


def _rollout_waits(owner: Templated | None, evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if an operator has replaced this pod, and keeps Ready ones with an old spec."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    top = operator_of_pod(pod, snapshot)
    top = top and whole_resource(top, pod)
    row = top and REPLACEMENTS.get((top.group, top.kind))
    if not (top and row) or pause_of(top, pod.namespace, snapshot):
        return
    if owner is not None:
        is_rolled = (row.deletes_pods or owner.replaces_pods) and not owner.partition
        newest = owner.newest_revision
        if not (is_rolled and newest and pod.labels.get(REVISION_LABEL) == newest):
            return

    def version(replica: Pod) -> object:
        return replica.labels.get(REVISION_LABEL) or [
            (c.image, c.resources) for c in replica.spec.containers
        ]

    wanted = {owner_of(pod.metadata): version(pod)}
    if owner is not None and row.deletes_pods:  # it takes all its StatefulSets in one rollout
        for stateful_set in snapshot.all(StatefulSet).values():
            if stateful_set.namespace == pod.namespace and operator_of(stateful_set) == top:
                wanted[Owner.of(stateful_set)] = stateful_set.status.update_revision
    created = pod.metadata.creation_timestamp or ""
    by_owner = pods_by_owner(snapshot)
    old = sum(
        replica.ready and version(replica) != new
        for controller, new in wanted.items()
        if controller and new
        for replica in by_owner.get(controller, ())
        if owner or (replica.metadata.creation_timestamp or "") < created
    )
    if old:
        pods = format_count(old, "old pod")
        key = f"{pod.namespace}/{top.name}"
        message = f"the rollout of {top} waits for this pod, and keeps {pods}"
        rows = (Row(Label.FOUND, message),)
        yield Lead(
            "rollout-waits", f"{top.kind} {key}", message, Certainty.SEEN, rows=rows, key=key
        )


def earlier_values(
    changes: Sequence[TemplateFieldChange], evidence: Evidence, error: str
) -> Iterator[tuple[TemplateFieldChange, MeantValue]]:
    """Yield the changes whose new value names nothing or is refused, each with its correction."""
    spec = as_document(evidence.pod.spec)
    for change in (each for each in changes if each.after not in ("", HIDDEN)):
        path, (wrong, right) = change.steps, _only_difference(change)
        place = "/".join(_as_pattern(step) for step in path[-2:])
        if isinstance(values := field_at(spec, path), list | tuple) and wrong in values:
            path, place = (*path, f"[{values.index(wrong)}]"), rf"{path[-1]}/\d+"
        is_blamed = is_named(change, error) or path[-1] in error.split()
        is_wrong = is_blamed and bool(
            kind_referred_to(change.path) or MAY_BE_REFUSED.search(change.path)
        )
        if not (is_wrong or kind_referred_to(change.path)):  # those objects are not read
            document = with_field(spec, path, wrong) if field_at(spec, path) is None else spec
            is_wrong = NamingField(
                document, path, evidence.pod.namespace, evidence.snapshot
            ).names_nothing
        if is_wrong and right not in ("", HIDDEN):
            yield change, MeantValue(change.field_name, wrong, right, place)
        elif is_wrong and (old := _replaced_key(change, changes)):
            yield change, MeantValue(f"key of {path[-2]}", path[-1], old, path[-2])


def _as_pattern(step: str) -> str:
    return r"\d+" if is_item(step) else re.escape(escape_key(step))


def _only_difference(change: TemplateFieldChange) -> tuple[str, str]:
    """Return the new and the old value. Of a list, these are the one item that has changed."""
    new, old = (re.findall(r"'([^']*)'", text) for text in (change.after, change.before))
    added = set(new).difference(old)
    gone = set(old).difference(new)
    if change.after.startswith("["):
        return (added.pop(), gone.pop()) if len(added) == len(gone) == 1 else ("", "")
    return change.after, change.before


def _replaced_key(added: TemplateFieldChange, changes: Sequence[TemplateFieldChange]) -> str:
    """Return the key that the same mapping has lost, with the value that the new key has."""
    gone = (each for each in changes if not each.after and each.before == added.after)
    return next((each.steps[-1] for each in gone if each.steps[:-1] == added.steps[:-1]), "")
