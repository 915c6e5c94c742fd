"""The fix for a script that creates a Namespace only after an object that belongs in it.

kubectl sends the objects of a file in their order. So it is refused a Deployment that comes before
its new Namespace, and then still creates the Namespace.
"""

from collections.abc import Iterator

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.model.api.core import Namespace
from kschedx.replay.apiserver.errors import NoNamespaceError


def fixes_for_late_namespaces(run: SimulatedScript) -> Iterator[Fix]:
    """Yield the fix that puts first the Namespaces which the script creates too late, if any."""
    missed = dict.fromkeys(
        error.namespace
        for end in run.command_ends
        for error in end.request.refusals
        if isinstance(error, NoNamespaceError)
    )
    # `run.commands` also has those that the refusal keeps from running.
    created = {
        named.name
        for command in run.commands
        if isinstance(command, WriteManifests)
        for named in command.selection.requested_objects
        if named.type is Namespace
    }
    late = [name for name in missed if name in created]
    if not late:
        return
    namespaces = f"{inflect(len(late), 'Namespace', 'Namespaces')} {join_few_names(late)}"
    step = ManualStep(
        f"Put {namespaces} first, before the objects in {inflect(len(late), 'it', 'them')}",
        expected_result="the namespace exists when kubectl sends its objects",
        remedy=RemedyKind.CORRECT_VALUE,
        repairs_cause=True,
    )
    yield Fix.of_manual_step(step)
