"""Works out the manifest that a pipe of `kubectl get` and `kubectl patch --local` prints.

Such a pipe recreates an object with other immutable fields, or copies it under another name:
`kubectl get pod web -o json | kubectl patch --local ... | kubectl replace --force -f -`. The object
is taken from the simulated cluster, as the script's earlier commands have left it.
"""

import json
from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl import edits
from kschedx.changes.deploy.kubectl.flags import GLOBAL_FLAGS, KubectlCall, parse_flags
from kschedx.changes.deploy.kubectl.query import Query, require_simulated_kind
from kschedx.changes.deploy.kubectl.reader import parse_yaml
from kschedx.changes.deploy.selection import parse_selection
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.apiserver.documents import containers_in, pod_spec_in
from kschedx.replay.apiserver.server import Server

_GET_FLAGS: Final = f"{GLOBAL_FLAGS} output,o="
_PATCH_FLAGS: Final = f"{_GET_FLAGS} local filename,f= patch,p= type="
_ASK_LIVE: Final = "ask the live cluster"
_FORM: Final = "write kubectl get KIND NAME -o json | kubectl patch --local -f - -p PATCH -o json"


class PatchedCopy(Record):
    """One object of the cluster, with the patches that a pipe applies to its manifest."""

    query: Query
    patches: tuple[edits.Edit, ...]

    def sample(self) -> str:
        """Return a manifest with only the object's name, with which the next command is parsed."""
        selection = self.query.selection
        named = selection.named[0]
        kind = require_simulated_kind(named)
        metadata = {"name": named.name}
        if kind.namespaced and selection.namespace:
            metadata["namespace"] = selection.namespace
        return json.dumps({"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata})

    def manifest(self, server: Server) -> str:
        """Return what the pipe prints.

        Raises RefusedError if kubectl fails, and UnreadableError if the input lacks a field.
        """
        (item,) = self.query.find(self.query.selection.named[0], server.snapshot)
        document = server.document(item)
        # The copy of a partial pod spec would be another pod than the real copy. Every stored
        # container has an image, so its absence shows that the input was cut down.
        has_images = all(container.get("image") for container in containers_in(document))
        if pod_spec_in(document) and not (server.is_whole(item) and has_images):
            raise UnreadableError(
                f"the input lacks some fields of {ObjectName.of(item)}", _ASK_LIVE
            )
        try:
            for patch in self.patches:
                document = patch(document, item, server)
        except UndecidedError as error:
            raise UnreadableError(error.doubt.message, _ASK_LIVE) from None
        return json.dumps(document)


def parse_copy(get: Sequence[str], patches: Sequence[Sequence[str]]) -> PatchedCopy:
    """Parse the words after "kubectl" of each command of the pipe. Raises UsageError."""
    call = _printing_call(get, "get", _GET_FLAGS)
    selection = parse_selection(call, call.arguments, (), needs_all=False)
    if len(selection.named) != 1 or not selection.named[0].name:
        raise UnreadableError("a pipe into kubectl is read only for one object, by its name", _FORM)
    require_simulated_kind(selection.named[0])
    return PatchedCopy(Query(selection, path=None), tuple(map(_parse_local_patch, patches)))


def _parse_local_patch(arguments: Sequence[str]) -> edits.Edit:
    call = _printing_call(arguments, "patch", _PATCH_FLAGS)
    if call.arguments or not call.is_set("local") or call.text("filename") != "-":
        raise UnreadableError("kubectl patch is read within a pipe only with --local -f -", _FORM)
    bodies = (document.value for document in parse_yaml(call.text("patch"), "the patch"))
    edit, _ = edits.patch(call, next(bodies, None))
    return edit


def _printing_call(arguments: Sequence[str], verb: str, known_flags: str) -> KubectlCall:
    """Parse a command that must have this verb, and print a manifest."""
    flags = parse_flags(arguments, known_flags, strict=True)
    words = flags.pop("", ())  # the words that are not flags, of which the first is the verb
    call = KubectlCall(verb, words[1:], flags)
    if words[:1] != (verb,) or call.text("output") not in ("json", "yaml"):
        raise UnreadableError("kschedx cannot read this pipe", _FORM)
    return call
