"""Asks the live cluster about a change, for the options --dry-run=server and --read-keys.

With --dry-run=server, each object that the change would write is sent to the real API server as a
dry run, and so is a pod from its template. That shows what webhooks and policies would reject or
add. A `DryRunQuestion` describes one such write. With --read-keys, the key names of the Secrets and
ConfigMaps that new pods need are read. The results are stored in the snapshot, where the simulation
finds them.

A `Reply` with the status 0 has no answer from the server. Its message says why not.
"""

import itertools
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final

from kschedx.answers.any_change.written_objects import (
    required_config_objects,
    writes_needing_pod_dry_run,
)
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, printable
from kschedx.cli.arguments.options import ServerQueryOptions
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.client import ClusterConnection
from kschedx.input.live.single_objects import (
    MAX_PARALLEL_REQUESTS,
    ServedKind,
    core_kind,
    get,
    read_keys,
    read_served_kinds,
    send_dry_run,
)
from kschedx.input.live.threads import in_parallel
from kschedx.input.repository.masking import mask_secrets, without_base_64, without_dumps
from kschedx.model.api.pod import Pod
from kschedx.model.api.reply import Reply
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.snapshot import Snapshot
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


def with_server_answers(
    snapshot: Snapshot,
    find_writes: Callable[[Snapshot], Sequence[Write]],
    options: ServerQueryOptions,
    access: ClusterAccess,
    on_progress: OnProgress,
) -> Snapshot:
    """Return the snapshot with the server's answers about the writes. Raises KschedxError.

    `find_writes` returns the writes that the change would make to a given snapshot.
    """
    # An empty `dry_run_answers` makes each write prepare a question, without having an answer yet.
    snapshot = replace(snapshot, dry_run_answers={} if options.is_server_dry_run else None)
    writes = find_writes(snapshot)
    cluster = access.connect()
    try:
        if options.read_keys:
            snapshot = _with_keys(snapshot, writes, cluster)
        if options.is_server_dry_run:
            snapshot = _with_dry_runs(snapshot, writes, cluster, on_progress)
    finally:
        cluster.close()
    return snapshot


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


def _with_dry_runs(
    snapshot: Snapshot, writes: Sequence[Write], cluster: ClusterConnection, on_progress: OnProgress
) -> Snapshot:
    """Return the snapshot with the results of dry runs for the writes and for their new pods."""
    write_questions = [question for write in writes if (question := write.dry_run.unsent_question)]
    # A workload can get new pods without a new template, as when it is scaled up.
    pod_questions = {
        write.name.as_tuple: question_for_next_pod(write, snapshot)
        for write in writes_needing_pod_dry_run(writes)
    }
    questions = {question.key: question for question in (*write_questions, *pod_questions.values())}
    answers = _send_dry_runs(cluster, questions, on_progress)
    written_names = {write.name for write in writes}
    next_pods = {
        name: result_for_next_pod(question, answers[question.key], written_names)
        for name, question in pod_questions.items()
    }
    return replace(snapshot, dry_run_answers=answers, next_pod_dry_runs=next_pods)


def _send_dry_runs(
    cluster: ClusterConnection, questions: Mapping[bytes, DryRunQuestion], on_progress: OnProgress
) -> dict[bytes, DryRunAnswer]:
    """Send the dry runs in parallel, and return an answer for each key of `questions`."""
    to_send = list(questions.values())[:_MAX_OBJECTS]
    done = itertools.count(1)
    # The URL of an object depends on its kind, so first discover the kinds of each API version.
    versions = list(dict.fromkeys(map(_api_version_of, to_send)))
    discovered = in_parallel(partial(read_served_kinds, cluster), versions, MAX_PARALLEL_REQUESTS)
    kinds_by_version = dict(zip(versions, discovered, strict=True))

    def ask(question: DryRunQuestion) -> DryRunAnswer:
        answer = _DryRunSender(cluster, question).answer(
            kinds_by_version[_api_version_of(question)]
        )
        on_progress("objects", next(done), len(to_send))
        return answer

    too_many = DryRunAnswer(Reply(0, f"only the first {_MAX_OBJECTS} objects are sent to it"))
    answers = zip(questions, in_parallel(ask, to_send, MAX_PARALLEL_REQUESTS), strict=False)
    return dict.fromkeys(questions, too_many) | dict(answers)


def _api_version_of(question: DryRunQuestion) -> str:
    return str(question.document.get("apiVersion"))


class _DryRunSender(Record):
    """Sends the requests for one question. `send_dry_run` makes each of them a dry run."""

    cluster: ClusterConnection
    question: DryRunQuestion

    def answer(self, kinds: Mapping[str, ServedKind] | None) -> DryRunAnswer:
        """Try the write. If the server admits it, try a pod from its template too.

        `kinds` are the kinds that the server has in the object's API version. None means that they
        are unknown, or that an aggregated API server has them, which might ignore dryRun.
        """
        document = self.question.document
        if kinds is None:
            return DryRunAnswer(
                Reply(0, "its API is aggregated or does not answer, so it is not asked")
            )
        kind = kinds.get(str(document.get("kind")))
        if kind is None:
            message = (
                f"the server has no kind {document.get('kind')} in {document.get('apiVersion')}"
            )
            return DryRunAnswer(self._mask_reply(Reply(HTTPStatus.NOT_FOUND, message)))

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
        path = core_kind(document["kind"]).path(self.question.namespace)
        return (
            send_dry_run(self.cluster, "POST", path, (_JSON, document), {}) if path else _NOT_SENT
        )

    def _write(self, kind: ServedKind) -> Reply:
        """Send the request that the question's verb stands for, and return the reply."""
        question = self.question
        document = dry_run_object(self.question)
        name = str(value_at(document, "metadata.name"))
        collection = kind.path(question.namespace)
        path = kind.path(question.namespace, name)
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
        live = Reply(HTTPStatus.OK, value={}) if is_secret else get(self.cluster, path)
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
