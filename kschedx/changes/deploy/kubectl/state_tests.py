"""Reads a `kubectl wait --timeout=0`, which does not wait, but tests the state of an object once.

A fix puts such a test before a deletion, so that the script stops if, say, a claim is no longer
Pending: `kubectl wait pvc data --timeout=0 --for=jsonpath={.status.phase}=Pending`.
"""

from collections.abc import Callable, Mapping
from typing import Final

from kschedx.changes.deploy.commands import Command
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kind_roles import KindRole
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.selection import Selection
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import Kind
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.named import RequestedObject

_ReadState = Callable[[Object], str]
"""A function that returns one value of an object's state; empty if it is not known."""


def _phase(item: Object) -> str:
    return item.status.phase if isinstance(item, Pod | PersistentVolumeClaim) else ""


def _is_scheduled(item: Object) -> str:
    return str(bool(item.spec.node_name)).lower() if isinstance(item, Pod) else ""


_STATES: Final[Mapping[str, _ReadState]] = frozendict() | {
    "jsonpath={.metadata.uid}": lambda item: item.metadata.uid,
    "jsonpath={.status.phase}": _phase,
    "condition=PodScheduled": _is_scheduled,
}
"""The supported values of --for, without the "=VALUE" at their end."""


class StateTest(Command, kw_only=True):
    """A command that fails unless a value in the state of its objects is `expected`."""

    state: str
    """A key of `_STATES`."""
    expected: str

    def _send_tracked(
        self, named: RequestedObject, kind: Kind, server: ScriptServer, request: Request
    ) -> None:
        for item in self._find(named, kind, server):
            request.found_objects.append(item)
            name = ObjectName.of(item)
            actual = _STATES[self.state](item)
            if not actual:
                raise UndecidedError(
                    f"the state of {name} was not read",
                    DoubtCode.NOT_READ,
                    subject=Uncertainty.OBJECT_STATE.of(name),
                )
            if actual != self.expected:
                raise RefusedError(
                    f"{name} is not in the state that kubectl wait tests",
                    subject=Objection.OTHER_STATE.of(name),
                )

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        raise UndecidedError(
            f"a wait for a {named.kind.name} is not simulated",
            subject=Uncertainty.WAIT.of(named.kind.name),
        )


def parse_state_test(call: KubectlCall, selection: Selection, line: int) -> StateTest:
    """Return the command for a `kubectl wait --timeout=0`. Raises UnreadableError."""
    state, _, expected = call.flag_text("for").rpartition("=")
    if state not in _STATES:
        raise UnreadableError("kschedx cannot test this value of --for", "leave out the test")
    if state.startswith("condition="):
        expected = expected.lower()  # kubectl compares a condition's status in any case
    return StateTest(line=line, verb=call.verb, selection=selection, state=state, expected=expected)
