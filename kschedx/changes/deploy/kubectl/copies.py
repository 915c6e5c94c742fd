"""Works out the manifest that a pipe of `kubectl get` and `kubectl patch --local` prints.

Such a pipe recreates an object with other immutable fields, or copies it under another name:
`kubectl get pod web -o json | kubectl patch --local ... | kubectl replace --force -f -`. The object
is taken from the simulated cluster, as the script's earlier commands have left it. In place of
`kubectl get`, the pipe may begin with `kubectl apply view-last-applied`.
"""

import copy
import json
from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl import edits
from kschedx.changes.deploy.kubectl.flags import (
    GLOBAL_FLAGS,
    KubectlCall,
    leading_arguments,
    parse_flags,
)
from kschedx.changes.deploy.kubectl.last_applied import last_applied_manifest
from kschedx.changes.deploy.kubectl.query import Query, require_simulated_kind
from kschedx.changes.deploy.kubectl.reader import parse_yaml
from kschedx.changes.deploy.selection import parse_selection
from kschedx.changes.deploy.shell import PipedManifest
from kschedx.model.api.facts import NO_FACTS
from kschedx.replay.apiserver.objects.documents import containers_in, pod_spec_in
from kschedx.replay.apiserver.objects.partial_copies import facts_of_partial_copy
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.server import Server

VIEW_LAST_APPLIED: Final = "apply view-last-applied"
_GET_FLAGS: Final = f"{GLOBAL_FLAGS} output,o="
_PATCH_FLAGS: Final = f"{_GET_FLAGS} local filename,f= patch,p= type="
_ASK_LIVE: Final = "ask the live cluster"
_FORM: Final = "write kubectl get KIND NAME -o json | kubectl patch --local -f - -p PATCH -o json"


class PatchedCopy(Record):
    """One object of the cluster, with the patches that a pipe applies to its manifest."""

    query: Query
    patches: tuple[edits.Edit, ...]
    is_last_applied: bool = False
    """Whether the pipe copies the object's last applied manifest, and not the object."""

    def sample(self) -> str:
        """Return a manifest with only the object's name, with which the next command is parsed."""
        selection = self.query.selection
        named = selection.requested_objects[0]
        kind = require_simulated_kind(named)
        metadata = {"name": named.name}
        if kind.namespaced and selection.namespace:
            metadata["namespace"] = selection.namespace
        return json.dumps({"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata})

    def manifest(self, server: Server) -> PipedManifest:
        """Return what the pipe prints.

        Raises RefusedError if kubectl fails, and UnreadableError if a patch needs a field that the
        input lacks.
        """
        (item,) = self.query.find(self.query.selection.requested_objects[0], server.snapshot)
        try:
            if self.is_last_applied:
                document, facts = last_applied_manifest(item, server)
                document = copy.deepcopy(document)
            else:
                document = server.document(item)
                facts = NO_FACTS
            for patch in self.patches:
                document = patch(document, item, server)
        except UndecidedError as error:
            raise UnreadableError(error.doubt.message, _ASK_LIVE) from None
        if self.is_last_applied:
            return PipedManifest(json.dumps(document), facts)
        stored = server.document(item)
        # Every stored container has an image, so its absence shows that the input was cut down.
        has_images = all(container.get("image") for container in containers_in(stored))
        is_complete = has_images and server.known_fields_of(item) is Knowledge.WHOLE
        if pod_spec_in(stored) and not is_complete:
            facts = facts_of_partial_copy(item, stored, document, server.snapshot)
        return PipedManifest(json.dumps(document), facts)


def parse_copy(get: Sequence[str], patches: Sequence[Sequence[str]]) -> PatchedCopy:
    """Parse the words after "kubectl" of each command of the pipe. Raises UsageError."""
    is_last_applied = " ".join(leading_arguments(get)) == VIEW_LAST_APPLIED
    call = _printing_call(get, VIEW_LAST_APPLIED if is_last_applied else "get", _GET_FLAGS)
    selection = parse_selection(call, call.arguments, (), needs_all=False)
    if len(selection.requested_objects) != 1 or not selection.requested_objects[0].name:
        raise UnreadableError("a pipe into kubectl is read only for one object, by its name", _FORM)
    require_simulated_kind(selection.requested_objects[0])
    local_patches = tuple(map(_parse_local_patch, patches))
    return PatchedCopy(Query(selection, path=None), local_patches, is_last_applied)


def _parse_local_patch(arguments: Sequence[str]) -> edits.Edit:
    call = _printing_call(arguments, "patch", _PATCH_FLAGS)
    if call.arguments or not call.is_set("local") or call.flag_text("filename") != "-":
        raise UnreadableError("kubectl patch is read within a pipe only with --local -f -", _FORM)
    bodies = (document.value for document in parse_yaml(call.flag_text("patch"), "the patch"))
    edit, _ = edits.patch(call, next(bodies, None))
    return edit


def _printing_call(arguments: Sequence[str], verb: str, known_flags: str) -> KubectlCall:
    """Parse a command that must have this verb, and print a manifest."""
    flags = parse_flags(arguments, known_flags, strict=True)
    words = flags.pop("", ())  # the words that are not flags, which begin with the verb
    verb_length = len(verb.split())
    call = KubectlCall(verb, words[verb_length:], flags)
    if " ".join(words[:verb_length]) != verb or call.flag_text("output") not in ("json", "yaml"):
        raise UnreadableError("kschedx cannot read this pipe", _FORM)
    return call
