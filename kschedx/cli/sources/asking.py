"""Asks the live cluster about a change: by dry runs, and for the keys of --read-keys.

By default, `try` sends each request of its command as a dry run, except those for Secrets. With
--dry-run=server, any command sends all writes, and a pod from each new template. That shows what
webhooks and policies would reject or add. A `DryRunQuestion` describes one such write. With
--read-keys, the key names of the Secrets and ConfigMaps that new pods need are read. The results
are stored in the snapshot, where the simulation finds them.

A `Reply` with the status 0 has no answer from the server. Its message says why not.
"""

import itertools
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, closing, nullcontext
from functools import partial
from http import HTTPStatus
from typing import Final

from kschedx.answers.any_change.written_objects import (
    required_config_objects,
    writes_needing_pod_dry_run,
)
from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, printable
from kschedx.cli.arguments.options import ServerQueryOptions
from kschedx.cli.sources.rights import review_rights
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.client import ClusterConnection
from kschedx.input.live.config_objects import ConfigFinder
from kschedx.input.live.single_objects import (
    MAX_PARALLEL_REQUESTS,
    core_kind,
    get,
    path_of,
    read_keys,
    send_dry_run,
    takes_dry_runs,
)
from kschedx.input.live.threads import in_parallel
from kschedx.input.repository.masking import mask_secrets, without_base_64, without_dumps
from kschedx.model.api.pod import Pod
from kschedx.model.api.reply import Reply
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.schema import Value
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.snapshot.served_api import ServedKind
from kschedx.model.snapshot.server_review import NeededRight
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.apiserver.dry_runs.bodies import (
    dry_run_claims,
    dry_run_object,
    dry_run_pod,
    merge_patch_for,
    secrets_of,
)
from kschedx.replay.apiserver.dry_runs.questions import (
    DryRunAnswer,
    DryRunQuestion,
    question_for_next_pod,
    result_for_next_pod,
)
from kschedx.replay.apiserver.objects.documents import typed_without_defaults
from kschedx.replay.apiserver.write import Write

_MAX_OBJECTS: Final = 500
"""The most objects that each option asks about. The answer reports further ones as unchecked."""
_JSON: Final = "application/json"
_MAX_MESSAGE_LENGTH: Final = 400
"""The number of characters that are kept of a message from the server."""
_NOT_SENT: Final = Reply(0, "its name is not sent, as it has unusual characters")


FindRequests = Callable[[Snapshot], tuple[Sequence[Write], Sequence[NeededRight] | None]]
"""A function that returns the writes of a change, and its rights if they are to be reviewed."""


class DefaultDryRun(Record):
    """The dry run that `try` sends although no option asks for it."""

    may_be_reader: bool
    """False if --as names the user, whose missing rights then always count."""
    config_finder: ConfigFinder | None


def with_server_answers(  # noqa: PLR0917
    snapshot: Snapshot,
    find_requests: FindRequests,
    options: ServerQueryOptions,
    access: ClusterAccess,
    on_progress: OnProgress,
    default: DefaultDryRun | None = None,
    while_waiting: Callable[[], AbstractContextManager[None]] = nullcontext,
) -> Snapshot:
    """Return the snapshot with the server's answers about a change. Raises KschedxError."""
    sends = options.is_server_dry_run or default is not None
    # An empty `dry_run_answers` makes each write prepare a question, without having an answer yet.
    writes, rights = find_requests(replace(snapshot, dry_run_answers={} if sends else None))
    with while_waiting(), closing(access.connect()) as cluster:
        if options.read_keys:
            snapshot = _with_keys(snapshot, writes, cluster)
        if sends and rights is not None:
            review = review_rights(
                cluster,
                snapshot.api,
                rights,
                is_default=default is not None,
                may_be_reader=default is not None and default.may_be_reader,
            )
            if default and default.config_finder and not review.why_unsent:
                types = _types_of_secrets(writes, snapshot, default.config_finder)
                review = replace(review, secret_types=types)
            snapshot = replace(snapshot, server_review=review)
            sends = not review.why_unsent and (default is None or bool(rights))
        if sends:
            sender = _Sender(cluster, Definitions(snapshot), is_default=default is not None)
            snapshot = _with_dry_runs(snapshot, writes, sender, on_progress)
    return snapshot


def _types_of_secrets(
    writes: Sequence[Write], snapshot: Snapshot, finder: ConfigFinder
) -> dict[tuple[str, str, str], str]:
    # Asking for others would tell the author of a change which Secrets exist.
    names = [
        name
        for name in dict.fromkeys(write.name for write in writes if write.name.kind == "Secret")
        if RequiredObject(name.kind, name.name) in required_by_ready_pods(snapshot, name.namespace)
    ]
    found = finder.types_of(names)
    return {name.as_tuple: each for name, each in found.items()}


def _with_keys(snapshot: Snapshot, writes: Sequence[Write], cluster: ClusterConnection) -> Snapshot:
    """Return the snapshot with the key names of the Secrets and ConfigMaps that the writes need."""
    keys_by_name = dict(snapshot.config_data_keys)  # the objects of --with replace the real ones
    required = required_config_objects(writes, snapshot)
    names = [name for name in required if name not in keys_by_name][:_MAX_OBJECTS]
    results = in_parallel(lambda name: read_keys(cluster, *name), names, MAX_PARALLEL_REQUESTS)
    immutable = set()
    binary_keys = {}
    for name, result in zip(names, results, strict=True):
        # If the keys cannot be read, the result says whether the object may exist all the same.
        # With True, the name gets no entry, so that its keys stay unknown.
        if not isinstance(result, bool):
            keys_by_name[name] = result.names
            binary_keys[name] = result.binary_names
            if result.is_immutable:
                immutable.add(name)
        elif not result:
            keys_by_name[name] = None  # The object does not exist.
    return replace(
        snapshot,
        config_data_keys=keys_by_name,
        config_binary_keys=binary_keys,
        coverage=snapshot.coverage.with_unreadable_objects(set(names) - keys_by_name.keys()),
        immutable_objects=frozenset(immutable),
    )


class _Sender(Record):
    """Where and how the dry runs of one change are sent."""

    cluster: ClusterConnection
    definitions: Definitions
    is_default: bool


def _with_dry_runs(
    snapshot: Snapshot, writes: Sequence[Write], sender: _Sender, on_progress: OnProgress
) -> Snapshot:
    """Return the snapshot with the results of dry runs for the writes and for their new pods."""
    write_questions = [question for write in writes if (question := write.dry_run.unsent_question)]
    # A workload can get new pods without a new template, as when it is scaled up.
    pod_questions = {
        write.name.as_tuple: question_for_next_pod(write, snapshot)
        for write in writes_needing_pod_dry_run(() if sender.is_default else writes)
    }
    questions = {
        question.key: question
        for question in (*write_questions, *pod_questions.values())
        if not (sender.is_default and question.document.get("kind") == "Secret")
    }
    answers = _send_dry_runs(sender, questions, on_progress)
    written_names = {write.name for write in writes}
    next_pods = {
        name: result_for_next_pod(question, answers[question.key], written_names)
        for name, question in pod_questions.items()
    }
    return replace(snapshot, dry_run_answers=answers, next_pod_dry_runs=next_pods)


def _send_dry_runs(
    sender: _Sender, questions: Mapping[bytes, DryRunQuestion], on_progress: OnProgress
) -> dict[bytes, DryRunAnswer]:
    """Send the dry runs in parallel, and return an answer for each key of `questions`."""
    to_send = list(questions.values())[:_MAX_OBJECTS]
    done = itertools.count(1)
    kinds = [
        sender.definitions.served_kind(_api_version_of(each), str(each.document.get("kind")))
        for each in to_send
    ]
    versions = list(dict.fromkeys(kind.api_version for kind in kinds if kind))
    is_local = in_parallel(partial(_takes_dry_runs, sender), versions, MAX_PARALLEL_REQUESTS)
    local_versions = set(itertools.compress(versions, is_local))

    def ask(question_and_kind: tuple[DryRunQuestion, ServedKind | None]) -> DryRunAnswer:
        question, kind = question_and_kind
        if kind is None:
            answer = DryRunAnswer(_reply_without_kind(question, sender.definitions))
        elif kind.api_version not in local_versions:
            why = "its API is aggregated or does not answer, so it is not asked"
            answer = DryRunAnswer(Reply(0, why))
        else:
            answer = _answer(sender, question, kind)
        on_progress("objects", next(done), len(to_send))
        return answer

    too_many = DryRunAnswer(Reply(0, f"only the first {_MAX_OBJECTS} objects are sent to it"))
    sent = in_parallel(ask, list(zip(to_send, kinds, strict=True)), MAX_PARALLEL_REQUESTS)
    answers = dict.fromkeys(questions, too_many) | dict(zip(questions, sent, strict=False))
    return {key: replace(each, is_default=sender.is_default) for key, each in answers.items()}


def _reply_without_kind(question: DryRunQuestion, definitions: Definitions) -> Reply:
    """Return what stands for the server's reply if it is not known to serve an object's kind."""
    api_version, kind = _api_version_of(question), str(question.document.get("kind"))
    if definitions.is_missing(api_version, kind):
        return Reply(HTTPStatus.NOT_FOUND, f"the server has no kind {kind} in {api_version}")
    return Reply(0, "the server is not known to have its kind")


def _takes_dry_runs(sender: _Sender, api_version: str) -> bool:
    try:
        return takes_dry_runs(sender.cluster, api_version)
    except KschedxError:
        if sender.is_default:
            return False
        raise


def _answer(sender: _Sender, question: DryRunQuestion, kind: ServedKind) -> DryRunAnswer:
    """Send one question. A failure of the server ends the command only if the user has asked."""
    if not sender.is_default:
        return _DryRunSender(sender.cluster, question).answer(kind)
    try:
        return _DryRunSender(sender.cluster, replace(question, with_pod=False)).answer(kind)
    except KschedxError:
        return DryRunAnswer(Reply(0, "the API server did not answer"))


def _api_version_of(question: DryRunQuestion) -> str:
    return str(question.document.get("apiVersion"))


class _DryRunSender(Record):
    """Sends the requests for one question. `send_dry_run` makes each of them a dry run."""

    cluster: ClusterConnection
    question: DryRunQuestion

    def answer(self, kind: ServedKind) -> DryRunAnswer:
        """Try the write. If the server admits it, try a pod from its template too."""
        document = self.question.document
        reply = self._write(kind)
        tries_pod = reply.is_admitted and self.question.with_pod
        workload = reply.value if reply.succeeds else document
        pod = dry_run_pod(workload, self.question) if tries_pod else None
        if pod is None:
            return DryRunAnswer(self._mask_reply(reply))

        # A StatefulSet creates a pod's claims first, and does not create the pod if that fails.
        claim_replies = (self._create(claim) for claim in dry_run_claims(workload, self.question))
        refusals = (claim_reply for claim_reply in claim_replies if not claim_reply.is_admitted)
        pod_reply = next(refusals, None) or self._create(pod)
        admitted_pod = typed_without_defaults(pod_reply.value, Pod) if pod_reply.succeeds else None
        return DryRunAnswer(
            self._mask_reply(reply),
            self._mask_reply(pod_reply, pod),
            _without_volatile_fields(admitted_pod) if admitted_pod else None,
        )

    def _create(self, document: Value) -> Reply:
        """Try to create a pod or a claim in the question's namespace."""
        path = path_of(core_kind(document["kind"]), self.question.namespace)
        return (
            send_dry_run(self.cluster, "POST", path, (_JSON, document), {}) if path else _NOT_SENT
        )

    def _write(self, kind: ServedKind) -> Reply:
        """Send the request that the question's verb stands for, and return the reply."""
        question = self.question
        document = dry_run_object(self.question)
        name = str(value_at(document, "metadata.name"))
        collection = path_of(kind, question.namespace)
        path = path_of(kind, question.namespace, name)
        if not (collection and path):
            return _NOT_SENT
        if question.verb == "get":
            return get(self.cluster, path)
        query = {
            "fieldManager": question.manager,
            "fieldValidation": "Strict" if question.is_strict else "Warn",
        }
        if question.verb == "apply":  # This is a server-side apply.
            query["force"] = str(question.forces_conflicts).lower()
            return send_dry_run(
                self.cluster, "PATCH", path, ("application/apply-patch+yaml", document), query
            )
        if question.verb == "patch":
            return send_dry_run(self.cluster, "PATCH", path, question.patch, query)
        if question.verb != "create":
            reply = self._update(path, query)
            if reply.status != HTTPStatus.NOT_FOUND:
                return reply
        # The object is to be created, or does not exist yet.
        return send_dry_run(self.cluster, "POST", collection, (_JSON, document), query)

    def _update(self, path: str, query: Mapping[str, str]) -> Reply:
        """Try to replace or patch the existing object. The reply is a 404 if it does not exist."""
        question = self.question
        document = self.question.document
        # The stored version of a Secret is not fetched, so that its values stay in the cluster.
        is_secret = document.get("kind") == "Secret"
        if is_secret or question.is_last_stored:
            live = Reply(HTTPStatus.OK, value={} if is_secret else question.last)
        else:
            live = get(self.cluster, path)
        if not live.succeeds:
            return live
        if question.verb == "replace":
            version = {"resourceVersion": value_at(live.value, "metadata.resourceVersion")}
            replacement = document | {"metadata": document["metadata"] | version}
            return send_dry_run(self.cluster, "PUT", path, (_JSON, replacement), query)
        patch = document if is_secret else merge_patch_for(question, live.value)
        body = "application/merge-patch+json", patch
        return send_dry_run(self.cluster, "PATCH", path, body, query) if patch else live

    def _mask_reply(self, reply: Reply, sent: Value | None = None) -> Reply:
        """Return the reply without its body, and with secret values hidden in its messages.

        `sent` is the object that the reply is about, if that is not the question's own object.
        """
        document = sent or self.question.document
        is_secret = document.get("kind") == "Secret"
        if isinstance(patch := self.question.patch[1], dict):
            document = patch | document
        secrets = secrets_of(document) | (secrets_of(reply.value) if is_secret else set())

        def sanitize(text: str) -> str:
            text = mask_secrets(text, secrets)
            # A policy may quote the stored Secret, whose values are not known here. So hide
            # everything that looks like base64.
            text = without_base_64(text) if is_secret else text
            return printable(_condense_message(text)[:_MAX_MESSAGE_LENGTH])

        warnings = tuple(map(sanitize, reply.warnings))
        return Reply(
            reply.status,
            sanitize(reply.message),
            warnings=warnings,
            unmasked=_condense_message(reply.message),
        )


def _condense_message(text: str) -> str:
    """Return a message of the server on one line, without the objects that it quotes."""
    return " ".join(without_dumps(text).split())


def _without_volatile_fields(pod: Pod) -> Pod:
    """Return the pod without the parts that can differ between two dry runs.

    These are its generated name, uid, annotations, timestamp and status, and the volume for the
    service account's token, whose name is random. What matters for scheduling is kept.
    """
    metadata = replace(pod.metadata, name="new", uid="new", annotations={}, creation_timestamp=None)
    volumes = tuple(
        volume for volume in pod.spec.volumes if not volume.name.startswith("kube-api-access")
    )
    return Pod(metadata=metadata, spec=replace(pod.spec, volumes=volumes))
