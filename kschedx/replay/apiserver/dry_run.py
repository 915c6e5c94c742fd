"""The question that a write puts to the real API server, and what its answer means.

A change is simulated once to collect the questions. They are sent together, and the simulations
that count find the answers in `Snapshot.dry_runs`.
"""

import json
import re
from collections.abc import Collection, Iterator
from typing import Final, Literal, TypeVar

from kschedx.base.record import Record, replace
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.reply import Reply
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.workload import INVALID_POD, PodOwner, Workload
from kschedx.model.cluster.mutations.real_pod import RealPod
from kschedx.model.cluster.ownership import templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.replayed_refusals import is_replayed, replayed_codes
from kschedx.model.ecosystem.deploy_tools import KUBECTL, UNKNOWN
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.field_owners import CLIENT_SIDE
from kschedx.model.snapshot.admission.unread_fields import REAL_POD
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.differences import WRITABLE
from kschedx.replay.apiserver.documents import pod_spec_in
from kschedx.replay.apiserver.earlier_steps import OF_QUOTA, EarlierSteps
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation import placeholders_in
from kschedx.replay.apiserver.write import DryRunResult, Write

W = TypeVar("W", bound=Workload)
Verb = Literal["create", "merge", "apply", "replace", "get"]
_OF_KUBECTL: Final = {
    "apply": KUBECTL.manager,
    "create": "kubectl-create",
    "merge": CLIENT_SIDE,
    "replace": "kubectl-replace",
}
"""The field managers of kubectl. They also stand in for that of an unknown tool."""


class DryRunQuestion(Struct, frozen=True):
    """One write as its tool would send it. It may hold secrets."""

    verb: Verb
    """A client-side apply or an edit is a "merge". An "apply" is server-side.

    With "get", only the pod of an unchanged template is tried.
    """
    document: Value
    namespace: str
    last: Value | None = None
    """The version whose further fields a merge removes; None to take kubectl's annotation."""
    manager: str = ""
    forces_conflicts: bool = False
    knows_tool: bool = False
    """Whether the tool is known, and so its manager and whether it forces conflicts."""
    is_strict: bool = False
    may_fill_in: bool = False
    with_pod: bool = False
    """Whether a pod of its template is tried too."""
    lacking: tuple[str, ...] = ()
    """The fields of that pod, or of a Pod, which name an object that only the change creates."""
    claims_for: str = ""
    """The new pod of a StatefulSet whose claims are tried too."""

    def __repr__(self) -> str:
        return f"DryRunQuestion({self.verb})"

    @property
    def key(self) -> bytes:
        return json.dumps(as_document(self), sort_keys=True, default=str).encode()


class DryRunAnswer(Record):
    """The replies to a question, with masked messages and without their objects."""

    of_object: Reply
    of_pod: Reply | None = None
    pod: Pod | None = None
    """The pod as admission has left it."""


def question_for(
    write: Write, proposal: Proposal, first: Snapshot, now: Snapshot
) -> DryRunQuestion | None:
    """Return None if the server, which has not seen the earlier steps, cannot be asked."""
    name = write.name
    manifest = proposal.manifest
    method = proposal.method.sent_as or proposal.method
    is_new_namespace = (
        name.namespace and first.all(Namespace) and not first.get(Namespace, name.namespace)
    )
    # kubectl scale writes to a subresource, which takes other rights.
    is_scaling = manifest is None and [c.path for c in write.changes] == [("spec", "replicas")]
    if write.is_malformed or is_new_namespace or is_scaling:
        return None
    verb: Verb = "replace" if method.replaces else "apply" if method.server_side else "merge"
    document = manifest or proposal.after
    last = proposal.last
    if method.creates:
        verb = "create"
    elif verb == "merge" and proposal.before and proposal.is_stored:
        is_exact = proposal.is_whole or manifest is None
        document, last = (proposal.after, proposal.before) if is_exact else (document, last)
    templates = [
        templates_of(each) if isinstance(each, PodOwner) else () for each in (write.old, write.new)
    ]
    with_pod = len(templates[1]) == 1 and (templates[0] != templates[1] or write.may_hide_rollout)
    has_pod = with_pod or (isinstance(write.new, Pod) and write.old is None)
    spec = pod_spec_in(proposal.after) if has_pod else None
    tool = method.tool or UNKNOWN
    usual = _OF_KUBECTL[verb] if tool in (KUBECTL, UNKNOWN) else tool.manager
    return DryRunQuestion(
        verb,
        _as_sent(document, method.marks or {}),
        name.namespace,
        last and _as_sent(last, {}),
        method.manager or usual,
        method.forces_conflicts,
        tool is not UNKNOWN,
        method.is_strict,
        method.may_fill_in,
        with_pod,
        tuple(_lacking(spec, name.namespace, first, now)),
        _pod_with_new_claims(write, first),
    )


def question_for_next_pod(write: Write, first: Snapshot) -> DryRunQuestion:
    """Return the question for a workload that gets more pods of the template that it has."""
    kind = BY_TYPE[type(write.item)]
    name = write.name
    document = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": name.name}}
    claims_for = _pod_with_new_claims(write, first)
    return DryRunQuestion("get", document, name.namespace, with_pod=True, claims_for=claims_for)


def _pod_with_new_claims(write: Write, first: Snapshot) -> str:
    if not (isinstance(item := write.new, Workload) and item.claim_templates and item.replicas):
        return ""
    last = f"{item.name}-{item.first_ordinal + item.replicas - 1}"
    keys = (f"{item.namespace}/{each.metadata.name}-{last}" for each in item.claim_templates)
    return "" if all(first.get(PersistentVolumeClaim, key) for key in keys) else last


def _as_sent(document: Value, marks: Value) -> Value:
    stated = document.get("metadata") or {}
    metadata = {key: stated[key] for key in ("name", "namespace", *WRITABLE) if key in stated}
    metadata |= {key: (metadata.get(key) or {}) | added for key, added in marks.items() if added}
    if annotations := metadata.get("annotations"):
        metadata["annotations"] = {
            k: v for k, v in annotations.items() if not k.startswith("kschedx.io/")
        }
    return {key: part for key, part in document.items() if key != "status"} | {"metadata": metadata}


def _lacking(spec: Value | None, namespace: str, first: Snapshot, now: Snapshot) -> Iterator[str]:
    named: dict[str, tuple[type[Object], str]] = {
        "serviceAccountName": (ServiceAccount, f"{namespace}/"),
        "priorityClassName": (PriorityClass, ""),
        "runtimeClassName": (RuntimeClass, ""),
    }
    for field, (kind, prefix) in named.items():
        key = f"{prefix}{value_at(spec, field)}"
        if now.get(kind, key) and not first.get(kind, key):
            yield field


def with_answer(
    write: Write,
    question: DryRunQuestion,
    answer: DryRunAnswer,
    earlier: EarlierSteps,
    admissions: tuple[Admission, Admission],
) -> Write:
    """Return the write as the real server judges it.

    `admissions` are those of the cluster before the change, and after the earlier steps.
    """
    reply = answer.of_object
    result = DryRunResult(warnings=answer.of_object.warnings)
    of_pod = reply if isinstance(write.new, Pod) else answer.of_pod
    codes = replayed_codes(of_pod) if of_pod else frozenset()
    was_replayed, is_confirmed = (is_replayed(codes, write.new, each) for each in admissions)
    if of_pod and is_confirmed:
        result = replace(result, confirmation=_failure(of_pod))
        if of_pod is reply:
            return replace(write, dry_run=result)
    before_pod = replace(earlier, ends_refusal=was_replayed)
    earlier = before_pod if of_pod is reply else earlier
    refusal, doubt = ("", "") if reply.succeeds else _meaning(reply, write.name, question, earlier)
    if reply.is_admitted and not (refusal or doubt):
        certain = tuple(each for each in write.problems if each.is_certain)
        result = replace(result, is_accepted=True)
        result = result if is_confirmed else _with_pod(result, question, answer, before_pod)
        return replace(write, problems=certain, dry_run=result)
    if refusal and question.may_fill_in and _is_about_variable(reply, question.document):
        doubt = f'it refuses a variable that may still be filled in: "{reply.message}"'
    elif refusal:
        invalid = InvalidField("", refusal, fault=ValidationFault.VALUE)
        return replace(write, problems=(*write.problems, invalid), dry_run=result)
    return replace(write, dry_run=replace(result, doubt=doubt))


def _is_about_variable(reply: Reply, document: Value) -> bool:
    """Return whether the server quotes a variable that was sent. It quotes no Secret."""
    if document.get("kind") == "Secret":
        return bool(placeholders_in(document))
    return any(reply.says(re.escape(each)) for each in placeholders_in(document))


def result_for_next_pod(
    question: DryRunQuestion, answer: DryRunAnswer, written: Collection[ObjectName]
) -> DryRunResult:
    """Return what the answer to `question_for_next_pod` means, if these objects are written."""
    if not answer.of_object.succeeds:
        return DryRunResult(doubt=answer.of_object.message)
    return _with_pod(DryRunResult(is_accepted=True), question, answer, EarlierSteps(written))


def _with_pod(
    result: DryRunResult, question: DryRunQuestion, answer: DryRunAnswer, earlier: EarlierSteps
) -> DryRunResult:
    if (reply := answer.of_pod) is None or reply.succeeds:
        return replace(result, pod=answer.pod)
    if reply.says(OF_QUOTA):
        return result  # the simulation knows which pods go first
    if reply.says("cannot create resource"):
        return replace(result, doubt="you may not create the pod that would show its admission")
    earlier = replace(earlier, has_changed_object=False)  # no earlier step has made this pod
    refusal, doubt = _meaning(reply, ObjectName("Pod", question.namespace, ""), question, earlier)
    return replace(
        result,
        pod_refusal=refusal,
        doubt=doubt,
        pod_codes=replayed_codes(reply),
        is_pod_untested=not (refusal or doubt),
    )


def _meaning(
    reply: Reply, name: ObjectName, question: DryRunQuestion, earlier: EarlierSteps
) -> tuple[str, str]:
    """Return a clause on the refusal, or else one on a doubt. Both are empty if it is moot."""
    quoted = f'"{reply.message}"'
    is_fault = reply.is_fault and not reply.says("failed to create typed")  # as for a wrong field
    if not reply.status:
        return "", reply.message
    if is_fault or reply.says("does not support dry run"):
        return "", f"it answers {quoted}"
    if earlier.remove(reply, name):
        return "", ""
    if earlier.may_remove(reply, name):
        return "", f"without the earlier steps, it answers {quoted}"
    if question.lacking and name.kind == "Pod":
        tried = f"its pod was tried without the {question.lacking[0]} that does not exist yet"
        return "", f"{tried}, and got {quoted}"
    if reply.says("^Apply failed with") and not question.knows_tool:
        return "", f"if your tool applies as {question.manager} without force, it answers {quoted}"
    return _failure(reply), ""


def _failure(reply: Reply) -> str:
    return f'its dry run fails with "{reply.message}"'


def with_real_pod(item: W, result: DryRunResult) -> W:
    """Return a workload whose new pods are refused, or changed, as that of its dry run was."""
    if result.pod_refusal:
        return item.with_template_annotation(INVALID_POD, result.pod_refusal)
    if result.pod is None:
        return item
    real = RealPod(PodTemplate(spec=item.template.spec), result.pod)
    return item.with_template_annotation(REAL_POD, json.dumps(as_document(real)))
