"""Server-side dry runs: what to ask the real API server about a write, and what its answer means.

kschedx cannot run webhooks, and can evaluate only some policies, so it asks the cluster by dry
runs. A user's change is first simulated once to collect a `DryRunQuestion` for each write. The
questions are sent together, and later simulations find the answers in `Snapshot.dry_run_answers`.

A dry run stores nothing, so the server judges each write without the change's earlier steps. A
failure is therefore either a refusal, or a "doubt" if it may not happen in the real apply, or it is
ignored. Below, `first` is the cluster before the change, and `now` is the simulated cluster after
the earlier steps.
"""

import json
import re
from collections.abc import Collection, Iterator
from typing import Any, Final, Literal

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.model.api.additions import RealPod
from kschedx.model.api.core import ServiceAccount
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.reply import Reply
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.admission.replayed_refusals import (
    replay_reproduces_refusal,
    replayed_codes,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import templates_of
from kschedx.model.ecosystem.deploy_tools import KUBECTL, UNKNOWN_TOOL
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.field_owners import CLIENT_SIDE_MANAGER
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.served_api import ServedKind
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.dry_runs.earlier_steps import REFUSED_BY_QUOTA, EarlierSteps
from kschedx.replay.apiserver.merging.differences import WRITABLE_METADATA
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import pod_spec_in
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.refusals import placeholders_in
from kschedx.replay.apiserver.write import DryRunResult, Stored, Write

DryRunVerb = Literal["create", "merge", "apply", "replace", "patch", "get"]
_KUBECTL_MANAGERS: Final = frozendict() | {
    "apply": KUBECTL.field_manager,
    "create": "kubectl-create",
    "merge": CLIENT_SIDE_MANAGER,
    "replace": "kubectl-replace",
}
"""The field manager of kubectl for each verb. These names are also used for an unknown tool."""


class DryRunQuestion(Struct, frozen=True):
    """One write as its tool would send it, to be tried as a dry run. It may hold secrets."""

    verb: DryRunVerb
    """The kind of request. A client-side apply or an edit is a "merge". An "apply" is server-side.

    With "get", the workload is only read, so that a pod of its unchanged template can be tried.
    """
    document: Value
    namespace: str
    last: Value | None = None
    """The previous version. A merge removes the fields that this has and `document` lacks.

    If it is None, the previous version comes from kubectl's last-applied annotation.
    """
    is_last_stored: bool = False
    """Whether `last` is the object as the server has just listed it, so that no GET is needed."""
    patch: tuple[str, Any] = ("", None)
    """For the verb "patch", which edits an object that was not read: the content type and body."""
    manager: str = ""
    forces_conflicts: bool = False
    knows_tool: bool = False
    """Whether the tool is known, and so its manager and whether it forces conflicts."""
    is_strict: bool = False
    may_fill_in: bool = False
    """Whether a pipeline may still replace variables in the document."""
    with_pod: bool = False
    """Whether to try a pod of the workload's template too."""
    lacking: tuple[str, ...] = ()
    """The pod's fields, such as "serviceAccountName", that name an object which is still missing.

    Only the change creates that object, so the pod is tried without these fields.
    """
    claims_for: str = ""
    """The name of a StatefulSet's new pod, whose claims are tried too; else empty."""

    def __repr__(self) -> str:
        return f"DryRunQuestion({self.verb})"

    @property
    def key(self) -> bytes:
        """The key of this question's answer in `Snapshot.dry_run_answers`."""
        return json.dumps(as_document(self), sort_keys=True, default=str).encode()


class DryRunAnswer(Record):
    """The server's replies to a question. They have no bodies, and secrets in them are masked."""

    of_object: Reply
    """The reply to the write itself."""
    pod_reply: Reply | None = None
    """The reply for a pod of the workload's template; None if no pod was tried."""
    pod: Pod | None = None
    """That pod with the changes that admission has made, such as injected containers."""
    is_default: bool = False
    """Whether no option has asked for it. No pod is tried then, and no answer is no doubt."""


def dry_run_question_for(
    write: Write, proposal: Proposal, first: Snapshot, now: Snapshot
) -> DryRunQuestion | None:
    """Return the dry run for a write; None if the real server cannot be asked about it."""
    name = write.name
    method = proposal.method.dry_run_method or proposal.method
    # The real server does not have a namespace that only an earlier step creates.
    is_new_namespace = first.lacks_namespace(name.namespace)
    is_edit = proposal.manifest is None  # a command such as `kubectl set image`
    # kubectl scale writes to a subresource, which takes other rights.
    is_scaling = method.manager == "kubectl-scale"
    if write.validation.is_malformed or is_new_namespace or is_scaling:
        return None

    verb = _verb_of(method)
    document = proposal.manifest or proposal.after.document
    last = proposal.last_applied
    is_result_exact = proposal.known_fields is Knowledge.WHOLE or is_edit
    is_merged = verb == "merge" and bool(proposal.before.document) and is_result_exact
    if is_merged:
        # The merge has been computed already, so the patch is the difference of the two versions.
        document = proposal.after.document
        last = proposal.before.document

    old = write.before.typed_object
    new = write.after.typed_object
    old_templates = templates_of(old) if isinstance(old, PodOwner) else ()
    new_templates = templates_of(new) if isinstance(new, PodOwner) else ()
    with_pod = len(new_templates) == 1 and (
        old_templates != new_templates or write.may_hide_rollout
    )
    creates_pod = with_pod or (isinstance(new, Pod) and old is None)
    pod_spec = pod_spec_in(proposal.after.document) if creates_pod else None

    is_as_listed = old is not None and first.get(type(old), key_of(old)) is old
    tool = method.tool or UNKNOWN_TOOL
    usual_manager = (
        _KUBECTL_MANAGERS[verb] if tool in (KUBECTL, UNKNOWN_TOOL) else tool.field_manager
    )
    return DryRunQuestion(
        verb=verb,
        document=_as_sent(document, method.added_metadata or {}),
        namespace=name.namespace,
        last=last and _as_sent(last, {}),
        is_last_stored=is_merged
        and is_edit
        and is_as_listed
        and proposal.known_fields is Knowledge.WHOLE,
        manager=method.manager or usual_manager,
        forces_conflicts=method.forces_conflicts,
        knows_tool=tool is not UNKNOWN_TOOL,
        is_strict=method.is_strict,
        may_fill_in=method.may_replace_variables,
        with_pod=with_pod,
        lacking=tuple(_references_to_new_objects(pod_spec, name.namespace, first, now)),
        claims_for=_pod_with_new_claims(write, first),
    )


def question_for_patch(
    kind: ServedKind, name: ObjectName, patch: tuple[str, Any], manager: str
) -> DryRunQuestion:
    """Return the dry run for a patch of an object that was not read, such as a ConfigMap."""
    document = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": name.name}}
    return DryRunQuestion("patch", document, name.namespace, patch=patch, manager=manager)


def _verb_of(method: WriteMethod) -> DryRunVerb:
    if method.verb is Verb.CREATE:
        return "create"
    if method.verb is Verb.REPLACE:
        return "replace"
    return "apply" if method.mode is ApplyMode.SERVER_SIDE else "merge"


def question_for_next_pod(write: Write, first: Snapshot) -> DryRunQuestion:
    """Return the dry run for a workload that gets more pods, while its template stays the same."""
    kind = BY_TYPE[type(write.item)]
    name = write.name
    document = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {"name": name.name}}
    claims_for = _pod_with_new_claims(write, first)
    return DryRunQuestion("get", document, name.namespace, with_pod=True, claims_for=claims_for)


def _pod_with_new_claims(write: Write, first: Snapshot) -> str:
    """Return the name of a StatefulSet's last pod if any of its claims is missing; else empty."""
    workload = write.after.typed_object
    if not (isinstance(workload, Workload) and workload.claim_templates and workload.replicas):
        return ""
    last_pod = f"{workload.name}-{workload.first_ordinal + workload.replicas - 1}"
    for template in workload.claim_templates:
        claim_key = f"{workload.namespace}/{template.metadata.name}-{last_pod}"
        if not first.get(PersistentVolumeClaim, claim_key):
            return last_pod
    return ""


def _as_sent(document: Value, marks: Value) -> Value:
    """Return a document without its status and the server's metadata.

    `marks` has the "labels" and "annotations" that the deploy tool would add.
    """
    all_metadata = document.get("metadata") or {}
    sent_keys = ("name", "namespace", *WRITABLE_METADATA)
    metadata = {key: all_metadata[key] for key in sent_keys if key in all_metadata}
    metadata |= {key: (metadata.get(key) or {}) | added for key, added in marks.items() if added}
    without_status = {key: value for key, value in document.items() if key != "status"}
    return without_status | {"metadata": metadata}


def _references_to_new_objects(
    spec: Value | None, namespace: str, first: Snapshot, now: Snapshot
) -> Iterator[str]:
    """Yield the fields of a pod spec that name an object which only the earlier steps create."""
    kinds_by_field: dict[str, tuple[type[Object], str]] = {
        "serviceAccountName": (ServiceAccount, f"{namespace}/"),
        "priorityClassName": (PriorityClass, ""),
        "runtimeClassName": (RuntimeClass, ""),
    }
    for field, (kind, key_prefix) in kinds_by_field.items():
        key = f"{key_prefix}{value_at(spec, field)}"
        if now.get(kind, key) and not first.get(kind, key):
            yield field


def with_dry_run_answer(
    write: Stored,
    question: DryRunQuestion,
    answer: DryRunAnswer,
    earlier: EarlierSteps,
    admissions: tuple[Admission, Admission],
) -> Stored:
    """Return the write with the result of its dry run, and with the real server's refusal if any.

    `admissions` are kschedx's models of admission before the change and after the earlier steps.
    """
    reply = answer.of_object
    result = DryRunResult(warnings=reply.warnings)
    if answer.is_default and (why := _why_unanswered(reply)):
        return replace(write, dry_run=replace(result, why_unanswered=why))

    # If kschedx's own model refuses the pod for the same reason, the server only confirms that.
    pod_reply = reply if isinstance(write.after.typed_object, Pod) else answer.pod_reply
    codes = replayed_codes(pod_reply) if pod_reply else frozenset()
    admission_before, admission_now = admissions
    was_replayed = replay_reproduces_refusal(codes, write.after.typed_object, admission_before)
    is_confirmed = replay_reproduces_refusal(codes, write.after.typed_object, admission_now)
    if pod_reply and is_confirmed:
        result = replace(result, confirmed_pod_refusal=_describe_failure(pod_reply))
        if pod_reply is reply:  # the written object is the pod itself, so nothing else is to judge
            return replace(write, dry_run=result)
    # If the model refuses the pod only before the earlier steps, then these steps end the refusal.
    steps_before_pod = replace(earlier, resolves_refusal=was_replayed)
    if pod_reply is reply:
        earlier = steps_before_pod

    refusal = doubt = ""
    if not reply.succeeds:
        refusal, doubt = _interpret_failure(reply, write.name, question, earlier)
    # A write `is_admitted` if it succeeds, or fails only because its name is taken.
    if reply.is_admitted and not (refusal or doubt):
        # The server's acceptance settles the problems that kschedx was not sure of.
        certain_problems = tuple(
            problem for problem in write.validation.problems if problem.is_certain
        )
        result = replace(result, is_accepted=True, is_pod_untested=answer.is_default)
        if not is_confirmed:
            result = _with_pod_result(result, question, answer, steps_before_pod)
        validation = replace(write.validation, problems=certain_problems)
        return replace(write, validation=validation, dry_run=result)
    if refusal and question.may_fill_in and _is_about_variable(reply, question.document):
        doubt = f'it refuses a variable that may still be filled in: "{reply.message}"'
    elif refusal:
        invalid = InvalidField("", refusal, fault=ValidationFault.VALUE)
        lacks_right = reply.message_matches(r"cannot \w+ resource")
        result = replace(result, server_message=reply.message, lacks_right=lacks_right)
        return replace(write, validation=write.validation.with_problems([invalid]), dry_run=result)
    return replace(write, dry_run=replace(result, doubt=doubt))


def _why_unanswered(reply: Reply) -> str:
    """Return a clause if the server has not judged a request; else empty."""
    if not reply.status or reply.message_matches("^the server has no kind"):
        return reply.message
    is_unjudged = reply.message_matches("does not support dry run") or (
        reply.is_server_fault
        and not reply.message_matches("failed to create typed|calling webhook")
    )
    return f'it answers "{reply.message}"' if is_unjudged else ""


def _is_about_variable(reply: Reply, document: Value) -> bool:
    """Return whether the server's message quotes a variable in the document, such as ${TAG}."""
    if document.get("kind") == "Secret":  # The server does not quote the values of a Secret.
        return bool(placeholders_in(document))
    return any(reply.message_matches(re.escape(variable)) for variable in placeholders_in(document))


def result_for_next_pod(
    question: DryRunQuestion, answer: DryRunAnswer, written: Collection[ObjectName]
) -> DryRunResult:
    """Interpret the answer to `question_for_next_pod`.

    `written` are the objects that the change writes, which may take away a reason for a refusal.
    """
    if not answer.of_object.succeeds:
        return DryRunResult(doubt=answer.of_object.message)
    return _with_pod_result(DryRunResult(is_accepted=True), question, answer, EarlierSteps(written))


def _with_pod_result(
    result: DryRunResult, question: DryRunQuestion, answer: DryRunAnswer, earlier: EarlierSteps
) -> DryRunResult:
    """Return `result` with the outcome of the dry run for the workload's pod."""
    if (reply := answer.pod_reply) is None or reply.succeeds:
        return replace(result, pod=answer.pod)
    if reply.message_matches(REFUSED_BY_QUOTA):
        return result  # Only the simulation knows which old pods go first and free their quota.
    if reply.message_matches("cannot create resource"):
        # The user lacks a right that the controller has.
        return replace(result, doubt="you may not create the pod that would show its admission")
    earlier = replace(earlier, has_changed_object=False)  # no earlier step has made this pod
    refusal, doubt = _interpret_failure(
        reply, ObjectName("Pod", question.namespace, ""), question, earlier
    )
    return replace(
        result,
        pod_refusal=refusal,
        server_message=reply.message if refusal else "",
        doubt=doubt,
        pod_codes=replayed_codes(reply),
        is_pod_untested=not (refusal or doubt),
    )


def _interpret_failure(
    reply: Reply, name: ObjectName, question: DryRunQuestion, earlier: EarlierSteps
) -> tuple[str, str]:
    """Return (refusal, doubt) for a failed dry run. Each is a clause for the user, or is empty.

    There is a refusal if the real request would fail too, and a doubt if that is not known. Both
    are empty if the earlier steps take away the reason for the failure.
    """
    if not reply.status:  # The request was not sent, or got no usable answer.
        return "", reply.message
    quoted = f'"{reply.message}"'
    # The server reports a wrong field in a server-side apply as its own error, but it is a refusal.
    is_server_fault = reply.is_server_fault and not reply.message_matches("failed to create typed")
    if is_server_fault or reply.message_matches("does not support dry run"):
        return "", f"it answers {quoted}"
    if earlier.resolve_refusal(reply, name):
        return "", ""
    if earlier.may_resolve_refusal(reply, name):
        return "", f"without the earlier steps, it answers {quoted}"
    if question.lacking and name.kind == "Pod":
        return "", (
            f"its pod was tried without the {question.lacking[0]} that does not exist yet, "
            f"and got {quoted}"
        )
    if reply.message_matches("^Apply failed with") and not question.knows_tool:
        return "", f"if your tool applies as {question.manager} without force, it answers {quoted}"
    return _describe_failure(reply), ""


def _describe_failure(reply: Reply) -> str:
    return f'its dry run fails with "{reply.message}"'


def with_real_pod[W: Workload](item: W, result: DryRunResult) -> W:
    """Return the workload with the result of its pod's dry run in the facts of its template.

    The simulation then refuses the workload's new pods, or changes them, as the real server did.
    """
    if result.pod_refusal:
        return item.with_template_facts(pod_refusal=result.pod_refusal)
    if result.pod is None:
        return item
    real = RealPod(PodTemplate(spec=item.template.spec), result.pod)
    return item.with_template_facts(real_pod=real)
