"""Reads the loop that waits until a StatefulSet has a new revision.

After a patch of an operator's resource, a fix deletes the Pending pod only once the operator has
updated the StatefulSet. `kubectl wait` cannot wait for a value to differ, so the script has a loop:
`while kubectl get sts/db -o jsonpath={.status.updateRevision} | grep -qxFe OLD; do sleep 5; done`.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.deploy.commands import Command
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import GLOBAL_FLAGS, KubectlCall, parse_flags
from kschedx.changes.deploy.kubectl.reader import ONLY_READS
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.selection import parse_selection
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.replay.apiserver.objects.named import RequestedObject

_OUTPUT: Final = "jsonpath={.status.updateRevision}"
WHILE_PROBLEM: Final = "kschedx cannot read this while loop"
WHILE_HINT: Final = "wait with kubectl wait, and repeat with for"


class AwaitRevision(Command, kw_only=True):
    """A loop that runs as long as the `updateRevision` of a StatefulSet is `old_revision`."""

    old_revision: str

    def send(self, server: ScriptServer) -> Request:
        try:
            ends = self._ends(
                self._with_namespace(self.selection.requested_objects[0], server), server
            )
        except UndecidedError as error:
            return Request(doubts=[error.doubt])
        return Request() if ends else Request(interruption_reason="it never ends", never_ends=True)

    def _ends(self, named: RequestedObject, server: ScriptServer) -> bool:
        """Return whether the loop ends. Raises UndecidedError if that is not known."""
        item = server.snapshot.get(StatefulSet, named.object_name.key)
        original = server.initial.get(StatefulSet, named.object_name.key)
        if not (item and original and original.status.update_revision):
            problem = f"the revision of {named.object_name} is not known"
            raise UndecidedError(
                problem, DoubtCode.NOT_READ, subject=Uncertainty.REVISIONS.of(named.object_name)
            )
        has_new_template = item.templates != original.templates
        if original.status.update_revision != self.old_revision or has_new_template:
            return True
        owner = owner_of(item.metadata)
        if owner is None:
            return False
        if ObjectName(*owner) not in server.edited:
            raise UndecidedError(
                f"whether {named.object_name} gets a new revision is not known",
                subject=Uncertainty.NEW_REVISION.of(named.object_name),
            )
        # What the operator does is simulated after the script.
        server.awaited_stateful_sets.add(Owner.of(item))
        return True


def parse_revision_wait(get: Sequence[str], grep: Sequence[str], line: int) -> AwaitRevision:
    """Parse the loop's condition: the words after "kubectl", and the command after the pipe.

    Raises UsageError for any other condition.
    """
    flags = parse_flags(get, f"{GLOBAL_FLAGS} output,o=", strict=True)
    words = flags.pop("", ())
    call = KubectlCall("get", words[1:], flags)
    match grep:
        case ["grep", "-qxFe", revision] if (
            words[:1] == ("get",) and call.flag_text("output") == _OUTPUT
        ):
            selection = parse_selection(call, call.arguments, (), needs_all=False)
            if [(named.type, bool(named.name)) for named in selection.requested_objects] == [
                (StatefulSet, True)
            ]:
                return AwaitRevision(
                    line=line,
                    verb="get",
                    selection=selection,
                    no_effect_reason=ONLY_READS,
                    old_revision=revision,
                )
    raise UnreadableError(WHILE_PROBLEM, WHILE_HINT)
