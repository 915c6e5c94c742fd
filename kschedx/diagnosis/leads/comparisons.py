"""Finds out why a pod is stuck by comparing it with things that work.

Each finding is a `Lead`, which the answer adds to the diagnosis. A missing Secret is compared with
the names that exist ("Secret db-pass exists"). A failing pod is compared with the other pods on its
node, with its owner's current template, and with the previous revision ("revision 7 changed the
image"). A lead with `is_in_headline` appears in the answer's first sentence.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import escape_key, is_list_segment, value_at, with_field
from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name, typos_and_variants
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.blame import gets_further, repair_by_rollback, repair_with_template
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.changes import can_cause, is_mentioned_in, suspect_changes
from kschedx.diagnosis.leads.lead import Lead, LeadFacts
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.saved_facts import HIDDEN_VALUE, TemplateFacts, TemplateFieldChange
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import REVISION_LABEL, PodOwner, Templated, Workload
from kschedx.model.cluster.startup.existing_names import MAY_BE_REFUSED, NamingField
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.needs import RETRY_SECONDS, Need
from kschedx.model.cluster.status.programs import programs_of
from kschedx.model.cluster.wording.names import object_key, object_name
from kschedx.model.cluster.workloads.operators import (
    describe_pause,
    operator_of,
    operator_of_pod,
    whole_resource,
)
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    ordinal_of,
    owner_of,
    pods_by_owner,
    pods_of,
)
from kschedx.model.cluster.workloads.revisions import (
    changes_since,
    is_in_unproven_rollout,
    is_of_revision,
    kind_referred_to,
    previous_revision,
    revision_number,
    revisions_of,
    template_changes,
    template_facts,
)
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS
from kschedx.model.snapshot.admission.requirements import CONFIG_POINTERS, requirements_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_COMPARABLE_JOB_FIELDS: Final = lazy_compile(
    r"\bresources\.|image$|claimName|^(nodeSelector|affinity|tolerations)"
)
"""Matches the paths of the fields in which a Job's template is compared with its CronJob's."""
_VAGUE_MEANINGS: Final = (
    None,
    Meaning.TIMED_OUT,
    Meaning.UNREACHABLE,
    Meaning.NETWORK_FAILED,
    Meaning.FORBIDDEN,
    Meaning.DENIED,
)
"""The meanings of errors that do not say whether the node or the pod is at fault.

None stands for an error whose text kschedx does not recognize.
"""
_REFERENCE_POINTERS: Final = frozendict() | {
    **CONFIG_POINTERS,
    "ServiceAccount": r"serviceAccount(Name)?",
    "PriorityClass": "priorityClassName",
    "RuntimeClass": "runtimeClassName",
}
"""For each kind of object, a pattern for the JSON pointers at which a pod's spec names one."""


def lead_about_similar_name(need: Need, evidence: Evidence) -> Lead | None:
    """Return a lead if an object exists whose name is almost that of the one that a pod lacks."""
    kind = need.object_kind
    missing_name = need.object_name
    user_by_name = _existing_names(kind, evidence)
    if kind in (PriorityClass.kind_name, RuntimeClass.kind_name):
        # For a class, a variant of the name counts too, and not only a typo.
        meant = next(iter(typos_and_variants(missing_name, user_by_name)), "")
    else:
        meant = likely_intended_name(missing_name, user_by_name)
    requirements = requirements_of(evidence.pod, evidence.snapshot) or ()
    if not meant:
        return None
    if any((used.kind, used.name, used.key) == (kind, meant, "") for used in requirements):
        return None  # the pod refers to both names, so one is no misspelling of the other
    user = user_by_name[meant]
    return Lead(
        "similar-name",
        f"{kind} {meant}",
        f"{'the key' if kind == 'key' else kind} {meant} exists",
        Certainty.PROBABLE,
        rows=(Row(Label.FOUND, f"{user} uses {meant}"),) if user else (),
        is_in_headline=True,
        facts=LeadFacts(
            evidence, meant_value=MeantValue(kind, missing_name, meant, _REFERENCE_POINTERS[kind])
        ),
    )


def _existing_names(kind: str, evidence: Evidence) -> dict[str, str]:
    """Map the names of the existing objects of a kind to words for a workload that uses each.

    kschedx never lists Secrets, so it infers that one exists from the Ready pods that need it. The
    value is empty for an object that is known only from the snapshot.
    """
    snapshot = evidence.snapshot
    namespace = evidence.pod.namespace
    for class_kind in (PriorityClass, RuntimeClass):
        if kind == class_kind.kind_name:
            return dict.fromkeys(snapshot.all(class_kind), "")
    user_by_name: dict[str, str] = {}
    if kind == ServiceAccount.kind_name:
        accounts = snapshot.in_namespace(ServiceAccount, namespace).values()
        user_by_name = {account.name: "" for account in accounts}
    for program in programs_of(snapshot):
        if program.namespace != namespace or program.workload is None:
            continue
        if not any(pod.ready for pod in program.pods):
            continue
        facts = template_facts(program.workload, snapshot)
        user_by_name |= _names_used_in_template(kind, facts, program.title(namespace))
    return user_by_name


def _names_used_in_template(kind: str, facts: TemplateFacts, workload_title: str) -> dict[str, str]:
    """Map the names that a workload's current and previous template use to words for the user."""
    user_by_name = {}
    for reference in facts.uses:  # such as "Secret/tls"
        if reference.startswith(f"{kind}/"):
            user_by_name[reference.removeprefix(f"{kind}/")] = workload_title
    for change in facts.changes:
        if kind_referred_to(change.path) == kind and change.before:
            user_by_name[change.before] = "the previous revision"
    return user_by_name


def leads_from_comparisons(evidence: Evidence, diagnosis: Diagnosis) -> Iterator[Lead]:
    """Yield the leads from comparing a stuck pod with its neighbours, template and predecessors."""
    # A change is more suspect if the diagnosis's fields, such as an image, have its new value.
    facts_text = " ".join(str(getattr(diagnosis, name)) for name in diagnosis.__struct_fields__)
    if evidence.subject is not None:  # the question is about a whole workload
        if lead := _lead_about_last_change(evidence.subject.item, evidence, facts_text):
            yield lead
        return

    pod = evidence.pod
    progress = evidence.start_progress
    if progress is not None:  # the pod is Pending on a node
        is_stuck = not progress.is_starting_normally
    else:
        is_stuck = not pod.ready and not pod.terminal
    if not (evidence.pod_exists and is_stuck) or pod.terminating:
        return
    owner = evidence.template_owner
    lead = _lead_about_faulty_node(progress, evidence) if progress is not None else None
    lead = (
        lead
        or _lead_about_outdated_pod(owner, evidence)
        or _lead_about_last_change(owner, evidence, facts_text)
    )
    if lead:
        yield lead
    if not pod.spec.node_name:
        yield from _leads_about_waiting_rollout(owner, evidence)


def _may_be_fault_of_node(symptom: ReportedMessage) -> bool:
    """Return whether the kubelet's error about a pod leaves open that the node is to blame."""
    if symptom.reason == "CrashLoopBackOff" or symptom.meaning not in _VAGUE_MEANINGS:
        return False
    # An image error points at the node only if it is about the connection to the registry.
    is_refused_or_unknown = symptom.meaning in (None, Meaning.DENIED, Meaning.FORBIDDEN)
    return not (symptom.reason in IMAGE_ERRORS and is_refused_or_unknown)


def _lead_about_faulty_node(progress: StartProgress, evidence: Evidence) -> Lead | None:
    """Return a lead if several workloads fail alike on the pod's node, but run on other nodes."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    symptom = progress.symptom
    node = evidence.cluster.nodes.get(pod.spec.node_name)
    if symptom is None or node is None or not _may_be_fault_of_node(symptom):
        return None

    failing_pods = []
    created = pod.metadata.creation_timestamp or ""
    for other in (view.pod for view in node.pods):
        is_newer = (other.metadata.creation_timestamp or "") > created
        # A newer pod that has started clears the node, unless it needed no pod network.
        if other.ready and is_newer and not other.spec.host_network:
            return None
        calendar = evidence.cluster.calendar
        error = other.pending and StartProgress.of(other, snapshot, calendar).symptom
        if error and (error.reason, error.meaning) == (symptom.reason, symptom.meaning):
            failing_pods.append(other)
    owners = {other.metadata.controller or other.key for other in failing_pods}
    if len(owners) <= 1:
        return None
    working_nodes = {
        other.spec.node_name
        for other in snapshot.all(Pod).values()
        if other.ready and other.metadata.controller in owners
    }
    working_nodes.discard(node.name)
    if not working_nodes:
        return None

    here = f"{len(failing_pods)} pods of {len(owners)} workloads fail there in this way"
    elsewhere = f"these workloads have Ready pods on {join_few_names(sorted(working_nodes))}"
    return Lead(
        "node-at-fault",
        f"Node {node.name}",
        f"other new pods on {node.name} fail too",
        Certainty.PROBABLE,
        rows=(Row(Label.FOUND, here), Row(Label.FOUND, elsewhere)),
        is_in_headline=True,
        facts=LeadFacts(evidence, node=node.name),
    )


def _describe_changes(changes: Sequence[TemplateFieldChange]) -> str:
    """Return a phrase such as "removed nodeSelector.disk, and 2 more fields"."""
    text = changes[0].message
    if len(changes) > 1:
        text += f", and {format_count(len(changes) - 1, 'more field')}"
    return text


def _lead_about_outdated_pod(owner: Templated | None, evidence: Evidence) -> Lead | None:
    """Return a lead if the template has changed since the pod was made, but the pod is kept.

    This happens to the Job of a CronJob, and to the pod of a controller that does not replace pods
    which have never been Ready, such as a StatefulSet.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    owners = iter(owners_of(pod, snapshot))
    job = next(owners, None)
    cron_job = next(owners, None)
    if (
        isinstance(job, Workload)
        and job.runs_to_completion
        and isinstance(cron_job, PodOwner)
        and cron_job.runs_on_schedule
    ):
        all_changes = template_changes(
            PodTemplate(spec=job.template.spec), PodTemplate(spec=cron_job.template.spec)
        )
        # Only a Job's template gets the API server's defaults for its other fields.
        changes = [change for change in all_changes if _COMPARABLE_JOB_FIELDS.search(change.path)]
        if changes:
            with_new_template = repair_with_template(job.template, cron_job.template, evidence)
            if not gets_further(with_new_template, evidence):
                return None
        name = f"CronJob {cron_job.name}"
        outdated: Object = job
    elif owner is not None and not owner.replaces_waiting_pods and pod.spec.node_name:
        # A pod below a StatefulSet's partition keeps its old template on purpose.
        is_below_partition = (ordinal_of(pod) or 0) < owner.partition
        changes = []
        for old_revision in revisions_of(owner, snapshot)[1:]:
            if is_of_revision(pod, old_revision) and not is_below_partition:
                changes += changes_since(old_revision, owner, snapshot)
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
        rows=(
            Row(Label.WHY, f"{name} has since {_describe_changes(changes)}, but keeps this pod"),
        ),
        is_in_headline=True,
        outlook=STAYS,
        facts=LeadFacts(evidence, outdated),
        subject_key=pod.key,
    )


class _Rollout(Record):
    """A rollout in which no new pod is Ready, with the changed field that is most suspect."""

    new_pods: Sequence[Pod]
    change: TemplateFieldChange
    symptom: ReportedMessage | None
    """The error that the kubelet reports about the pod; None if there is none."""
    is_named: bool
    """Whether the error or the diagnosis has the change's new value."""

    def is_unexplained(self) -> bool:
        """Return whether neither a specific error nor a Pending pod shows what is wrong."""
        if self.symptom is not None:
            return self.symptom.meaning in _VAGUE_MEANINGS
        return not any(pod.pending for pod in self.new_pods)

    def fails_anywhere(self) -> bool:
        """Return whether the failure is unexplained, and one faulty node cannot be its cause."""
        nodes = {pod.spec.node_name for pod in self.new_pods}
        return self.is_unexplained() and (len(nodes) > 1 or self.symptom is None)

    def gets_no_node(self) -> bool:
        return not any(pod.spec.node_name for pod in self.new_pods)

    def closes_nodes(self) -> bool:
        """Return whether no pod gets a node after a new value or a removed toleration."""
        restricts = bool(self.change.after) or self.change.path.startswith("tolerations")
        return restricts and self.gets_no_node()


class _BlameRule(NamedTuple):
    """A rule that says how strongly a change is blamed if `applies` is true of the rollout."""

    applies: Callable[[_Rollout], bool]
    certainty: Certainty
    in_headline: bool = False


_BLAME_RULES: Final = (
    _BlameRule(_Rollout.fails_anywhere, Certainty.PROBABLE, in_headline=True),
    _BlameRule(attrgetter("is_named"), Certainty.PROBABLE),
    _BlameRule(_Rollout.is_unexplained, Certainty.POSSIBLE),
    _BlameRule(_Rollout.closes_nodes, Certainty.POSSIBLE),
)
"""The first rule that applies wins. If none applies, the answer does not mention the change."""


def _lead_about_last_change(
    owner: Object | None, evidence: Evidence, facts_text: str
) -> Lead | None:
    """Return a lead that blames the owner's last template change, if none of its new pods is Ready.

    Pods of the previous revision must still be Ready. If the rollout has just replaced them all,
    the pod's error or `facts_text`, the values in its diagnosis, must point at the change instead.
    """
    snapshot = evidence.snapshot
    if not isinstance(owner, Workload) or (previous := previous_revision(owner, snapshot)) is None:
        return None
    newest = revisions_of(owner, snapshot)[0]
    pods = pods_of(snapshot, owner)
    new_pods = [pod for pod in pods if is_of_revision(pod, newest)]
    is_about_new_pod = evidence.subject is not None or is_of_revision(evidence.pod, newest)
    old_ready_count = sum(pod.ready and is_of_revision(pod, previous) for pod in pods)
    is_under_way = old_ready_count or is_in_unproven_rollout(
        evidence.pod, owner, evidence.cluster, RETRY_SECONDS
    )
    if not (is_about_new_pod and is_under_way) or any(pod.ready for pod in new_pods):
        return None

    symptom = evidence.start_progress.symptom if evidence.start_progress is not None else None
    error_text = f"{facts_text} {symptom.text if symptom else ''}"
    changes = suspect_changes(template_facts(owner, snapshot).changes, evidence, error_text)
    if not changes:
        return None
    # A change whose new value is known to be wrong goes first.
    wrong_change, correction = next(wrong_new_values(changes, evidence, error_text), (None, None))
    is_wrong = wrong_change is not None
    changes.sort(key=lambda change: change is not wrong_change)
    rollout = _Rollout(
        new_pods, changes[0], symptom, is_wrong or is_mentioned_in(changes[0], error_text)
    )
    blame = next((rule for rule in _BLAME_RULES if rule.applies(rollout)), None)
    is_named_on_node = rollout.is_named and not rollout.gets_no_node()
    if blame is None or not (old_ready_count or is_wrong or is_named_on_node):
        return None
    if not gets_further(repair_by_rollback(evidence), evidence):
        return None  # the pod would be just as stuck without the change

    number = revision_number(newest)
    revision = f"revision {number}" if number else "the new revision"
    readiness = f"no pod of {revision} is Ready"
    if old_ready_count:
        verb = inflect(old_ready_count, "is", "are")
        readiness += f", and {old_ready_count} of the previous one {verb}"
    rows = (
        _change_row(revision, changes, rollout, blame),
        Row(Label.FOUND, readiness, is_detail=is_wrong or not blame.in_headline),
    )
    return Lead(
        "revision-changed",
        object_name(owner),
        f"{revision} {changes[0].message}",
        blame.certainty,
        rows=rows,
        is_in_headline=blame.in_headline,
        subject_key=object_key(owner),
        facts=LeadFacts(
            evidence,
            owner,
            meant_value=correction,
            has_scheduled_new_pod=not rollout.gets_no_node(),
        ),
    )


def _change_row(
    revision: str, changes: Sequence[TemplateFieldChange], rollout: _Rollout, blame: _BlameRule
) -> Row:
    """Return the row that describes the changes. If it adds nothing, only --details shows it."""
    row = Row(Label.WHY, f"{revision} {_describe_changes(changes)}")
    if blame.in_headline and len(changes) == 1:
        return row.as_detail()  # the headline says the same
    if rollout.gets_no_node() and all(".resources." in change.path for change in changes):
        return row.as_detail()  # the Needs row has the earlier request
    if blame.certainty is Certainty.POSSIBLE:
        return Row(Label.UNSURE, f"{row.text}, which may be the cause")
    return row


def _leads_about_waiting_rollout(owner: Templated | None, evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if an operator's rollout waits for this new pod, and keeps its old Ready pods.

    `owner` is the pod's StatefulSet or the like, or None if the operator creates pods directly.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    resource = operator_of_pod(pod, snapshot)  # the custom resource, such as a Kafka
    resource = resource and whole_resource(resource, pod)
    # `REPLACEMENTS` says how the operators that kschedx knows replace their pods.
    replacement = resource and REPLACEMENTS.get((resource.group, resource.kind))
    if not (resource and replacement) or describe_pause(resource, pod.namespace, snapshot):
        return
    if owner is not None:
        # The pod must be of the newest revision, in a rollout that is to replace all old pods.
        is_rolled_out = (replacement.deletes_pods or owner.replaces_pods) and not owner.partition
        newest = owner.newest_revision
        if not (is_rolled_out and newest and pod.labels.get(REVISION_LABEL) == newest):
            return

    new_versions = {owner_of(pod.metadata): _version_of(pod)}
    if owner is not None and replacement.deletes_pods:
        # An operator that deletes the pods itself updates all its StatefulSets in one rollout.
        for stateful_set in snapshot.all(StatefulSet).values():
            if stateful_set.namespace == pod.namespace and operator_of(stateful_set) == resource:
                new_versions[Owner.of(stateful_set)] = stateful_set.status.update_revision
    # Without revisions, a pod with another spec counts as old only if it was created earlier.
    created_before = None if owner else pod.metadata.creation_timestamp or ""
    if old_count := _count_old_ready_pods(new_versions, created_before, snapshot):
        old_pods = format_count(old_count, "old pod")
        key = f"{pod.namespace}/{resource.name}"
        message = f"the rollout of {resource} waits for this pod, and keeps {old_pods}"
        rows = (Row(Label.FOUND, message),)
        yield Lead(
            "rollout-waits",
            f"{resource.kind} {key}",
            message,
            Certainty.SEEN,
            rows=rows,
            subject_key=key,
        )


def _version_of(pod: Pod) -> object:
    """Return what tells old pods from new ones: the revision, or else the images and resources."""
    if revision := pod.labels.get(REVISION_LABEL):
        return revision
    return [(container.image, container.resources) for container in pod.spec.containers]


def _count_old_ready_pods(
    new_versions: Mapping[Owner | None, object], created_before: str | None, snapshot: Snapshot
) -> int:
    """Count the Ready pods that do not have the new version of their controller.

    Unless `created_before` is None, only pods that are older than this timestamp count.
    """
    by_owner = pods_by_owner(snapshot)
    count = 0
    for controller, new_version in new_versions.items():
        if not (controller and new_version):
            continue
        for pod in by_owner.get(controller, ()):
            created = pod.metadata.creation_timestamp or ""
            is_old_enough = created_before is None or created < created_before
            if is_old_enough and pod.ready and _version_of(pod) != new_version:
                count += 1
    return count


def wrong_new_values(
    changes: Sequence[TemplateFieldChange], evidence: Evidence, error_text: str
) -> Iterator[tuple[TemplateFieldChange, MeantValue]]:
    """Yield each change whose new value is wrong, with a correction back to the earlier value.

    A value is wrong if it names something that does not exist, or if `error_text` blames it.
    """
    spec = as_document(evidence.pod.spec)
    for change in changes:
        if change.after in ("", HIDDEN_VALUE):
            continue
        new_value, old_value = _new_and_old_value(change)
        path = change.segments
        pointer_pattern = "/".join(_as_pattern(segment) for segment in path[-2:])
        values = value_at(spec, path)
        if isinstance(values, list | tuple) and new_value in values:  # point at the changed item
            pointer_pattern = rf"{path[-1]}/\d+"
            path = (*path, f"[{values.index(new_value)}]")

        is_in_error = is_mentioned_in(change, error_text) or path[-1] in error_text.split()
        if kind_referred_to(change.path):
            # Objects such as Secrets are not read, so only the error shows that one is missing.
            is_wrong = is_in_error
        elif is_in_error and MAY_BE_REFUSED.search(change.path):
            is_wrong = True
        else:
            document = with_field(spec, path, new_value) if value_at(spec, path) is None else spec
            field = NamingField(document, path, evidence.pod.namespace, evidence.snapshot)
            is_wrong = field.is_dangling

        if is_wrong and old_value not in ("", HIDDEN_VALUE):
            yield change, MeantValue(change.field_name, new_value, old_value, pointer_pattern)
        elif is_wrong and (old_key := _replaced_key(change, changes)):
            yield change, MeantValue(f"key of {path[-2]}", path[-1], old_key, path[-2])


def _as_pattern(segment: str) -> str:
    """Return a regular expression for one segment of a field's path in a JSON pointer."""
    return r"\d+" if is_list_segment(segment) else re.escape(escape_key(segment))


def _new_and_old_value(change: TemplateFieldChange) -> tuple[str, str]:
    """Return the new and the old value of a field.

    For a list, return the item that was added and the item that it replaced. If the lists differ in
    any other way, both values are empty.
    """
    if not change.after.startswith("["):
        return change.after, change.before
    # A list of strings is stored as Python prints it: "['a', 'b']".
    new_items = set(re.findall(r"'([^']*)'", change.after))
    old_items = set(re.findall(r"'([^']*)'", change.before))
    added = new_items - old_items
    removed = old_items - new_items
    if len(added) == len(removed) == 1:
        return added.pop(), removed.pop()
    return "", ""


def _replaced_key(added: TemplateFieldChange, changes: Sequence[TemplateFieldChange]) -> str:
    """Return the old key if `added` only renames a key of a mapping; otherwise ""."""
    for change in changes:
        removes_same_value = not change.after and change.before == added.after
        if removes_same_value and change.segments[:-1] == added.segments[:-1]:
            return change.segments[-1]
    return ""
