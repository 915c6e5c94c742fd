"""Asks the live cluster about a change, as far as --dry-run=server and --read-keys allow it."""

import itertools
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final

from kschedx.answers.written_objects import required_objects, with_more_pods
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, printable
from kschedx.cli.options import AskingOptions
from kschedx.model.api.pod import Pod
from kschedx.model.api.reply import Reply
from kschedx.model.api.schema import Value
from kschedx.model.repository.masking import masked, without_base_64, without_dumps
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.live.access import ClusterAccess
from kschedx.model.snapshot.live.client import ClusterConnection
from kschedx.model.snapshot.live.single_objects import (
    AT_A_TIME,
    ServedKind,
    core_kind,
    get,
    kinds_in,
    read_keys,
    send,
)
from kschedx.model.snapshot.live.threads import in_parallel
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.documents import as_stated
from kschedx.replay.apiserver.dry_run import (
    DryRunAnswer,
    DryRunQuestion,
    question_for_next_pod,
    result_for_next_pod,
)
from kschedx.replay.apiserver.dry_run_bodies import (
    merge_patch_for,
    secrets_of,
    trial_claims,
    trial_object,
    trial_pod,
)
from kschedx.replay.apiserver.write import Write

_MAX_OBJECTS: Final = 500
"""Further objects are a doubt."""
_JSON: Final = "application/json"
_MAX_MESSAGE: Final = 400
_NOT_SENT: Final = Reply(0, "its name is not sent, as it has unusual characters")


def with_answers(
    snapshot: Snapshot,
    find_writes: Callable[[Snapshot], Sequence[Write]],
    options: AskingOptions,
    access: ClusterAccess,
    on_progress: OnProgress,
) -> Snapshot:
    """Return the snapshot with the server's answers about the writes. Raises KschedxError."""
    snapshot = replace(snapshot, dry_runs={} if options.asks_server else None)
    writes = find_writes(snapshot)
    cluster = access.connect()
    try:
        if options.read_keys:
            names = required_objects(writes, snapshot)[:_MAX_OBJECTS]
            read = in_parallel(lambda name: read_keys(cluster, *name), names, AT_A_TIME)
            known = (
                (name, keys) for name, keys in zip(names, read, strict=True) if keys is not True
            )
            by_name = {name: None if isinstance(keys, bool) else keys for name, keys in known}
            snapshot = replace(snapshot, read_keys=by_name)
        if options.asks_server:
            snapshot = _with_dry_runs(snapshot, writes, cluster, on_progress)
    finally:
        cluster.close()
    return snapshot


def _with_dry_runs(
    snapshot: Snapshot, writes: Sequence[Write], cluster: ClusterConnection, on_progress: OnProgress
) -> Snapshot:
    of_writes = [question for write in writes if (question := write.dry_run.question)]
    of_pods = {w.name.parts: question_for_next_pod(w, snapshot) for w in with_more_pods(writes)}
    asked = {question.key: question for question in (*of_writes, *of_pods.values())}
    answers = _answers(cluster, asked, on_progress)
    written = {w.name for w in writes}
    next_pods = {
        name: result_for_next_pod(q, answers[q.key], written) for name, q in of_pods.items()
    }
    return replace(snapshot, dry_runs=answers, next_pods=next_pods)


def _answers(
    cluster: ClusterConnection, questions: Mapping[bytes, DryRunQuestion], on_progress: OnProgress
) -> dict[bytes, DryRunAnswer]:
    asked = list(questions.values())[:_MAX_OBJECTS]
    done = itertools.count(1)
    versions = list({str(each.document.get("apiVersion")): None for each in asked})
    served = dict(
        zip(versions, in_parallel(partial(kinds_in, cluster), versions, AT_A_TIME), strict=True)
    )

    def answer(question: DryRunQuestion) -> DryRunAnswer:
        found = _Asking(cluster, question).answer(served[str(question.document.get("apiVersion"))])
        on_progress("objects", next(done), len(asked))
        return found

    too_many = DryRunAnswer(Reply(0, f"only the first {_MAX_OBJECTS} objects are sent to it"))
    answers = zip(questions, in_parallel(answer, asked, AT_A_TIME), strict=False)
    return dict.fromkeys(questions, too_many) | dict(answers)


class _Asking(Record):
    """The requests for one question."""

    cluster: ClusterConnection
    question: DryRunQuestion

    def answer(self, kinds: Mapping[str, ServedKind] | None) -> DryRunAnswer:
        document = self.question.document
        if kinds is None:
            return DryRunAnswer(
                Reply(0, "its API is aggregated or does not answer, so it is not asked")
            )
        if (kind := kinds.get(str(document.get("kind")))) is None:
            missing = (
                f"the server has no kind {document.get('kind')} in {document.get('apiVersion')}"
            )
            return DryRunAnswer(self._masked(Reply(HTTPStatus.NOT_FOUND, missing)))
        reply = self._write(kind)
        has_pod = reply.is_admitted and self.question.with_pod
        workload = reply.value if reply.succeeds else document
        pod = trial_pod(workload, self.question) if has_pod else None
        if pod is None:
            return DryRunAnswer(self._masked(reply))
        of_claims = (self._create(each) for each in trial_claims(workload, self.question))
        refusals = (each for each in of_claims if not each.is_admitted)
        of_pod = next(refusals, None) or self._create(pod)
        real = as_stated(of_pod.value, Pod) if of_pod.succeeds else None
        return DryRunAnswer(
            self._masked(reply), self._masked(of_pod, pod), real and _without_texts(real)
        )

    def _create(self, document: Value) -> Reply:
        path = core_kind(document["kind"]).path(self.question.namespace)
        return send(self.cluster, "POST", path, (_JSON, document), {}) if path else _NOT_SENT

    def _write(self, kind: ServedKind) -> Reply:
        question = self.question
        document = trial_object(self.question)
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
        if question.verb == "apply":
            query["force"] = str(question.forces_conflicts).lower()
            return send(
                self.cluster, "PATCH", path, ("application/apply-patch+yaml", document), query
            )
        reply = (
            Reply(HTTPStatus.NOT_FOUND) if question.verb == "create" else self._update(path, query)
        )
        if reply.status == HTTPStatus.NOT_FOUND:
            return send(self.cluster, "POST", collection, (_JSON, document), query)
        return reply

    def _update(self, path: str, query: Mapping[str, str]) -> Reply:
        question = self.question
        document = self.question.document
        is_secret = document.get("kind") == "Secret"  # it is never read
        live = Reply(HTTPStatus.OK, value={}) if is_secret else get(self.cluster, path)
        if not live.succeeds:
            return live
        if question.verb == "replace":
            version = {"resourceVersion": value_at(live.value, "metadata.resourceVersion")}
            whole = document | {"metadata": document["metadata"] | version}
            return send(self.cluster, "PUT", path, (_JSON, whole), query)
        patch = document if is_secret else merge_patch_for(question, live.value)
        body = "application/merge-patch+json", patch
        return send(self.cluster, "PATCH", path, body, query) if patch else live

    def _masked(self, reply: Reply, sent: Value | None = None) -> Reply:
        """Return a reply without its object, and without secret values in its texts."""
        document = sent or self.question.document
        is_secret = document.get("kind") == "Secret"
        secrets = secrets_of(document) | (secrets_of(reply.value) if is_secret else set())

        def safe(text: str) -> str:
            text = masked(text, secrets)
            # A policy may quote the stored Secret, which is never read.
            text = without_base_64(text) if is_secret else text
            return printable(_in_short(text)[:_MAX_MESSAGE])

        warnings = tuple(map(safe, reply.warnings))
        return Reply(reply.status, safe(reply.message), None, warnings, _in_short(reply.message))


def _in_short(text: str) -> str:
    return " ".join(without_dumps(text).split())


def _without_texts(pod: Pod) -> Pod:
    """Keep what admission may have added for scheduling, and nothing that differs between runs."""
    metadata = replace(pod.metadata, name="new", uid="new", annotations={}, creation_timestamp=None)
    volumes = tuple(
        each for each in pod.spec.volumes if not each.name.startswith("kube-api-access")
    )
    return Pod(metadata=metadata, spec=replace(pod.spec, volumes=volumes))
