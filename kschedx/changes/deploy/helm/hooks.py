"""Carries out the life cycle of Helm's hooks as parts of a simulated Helm command.

For example, a pre-upgrade Job is deleted, created and awaited, and then its ServiceAccount is
deleted. `input/files/hooks.py` has the order of these steps. Each becomes a small `Command` here.

Upstream: Helm pkg/action/hooks.go (v4.2.0).
Differences: a hook succeeds as soon as its pods have started.
"""

from collections.abc import Callable, Generator
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.commands import Command, KnownResult, ScriptProgress, WaitFor
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.helm.revisions import HELM_HOOKS, ReleaseRevision, stored_object
from kschedx.changes.deploy.kind_roles import KindRole
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.input.files.hooks import (
    Hook,
    HookStep,
    deleted_after_failure,
    run_has_succeeded,
    steps_of,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.snapshot.admission.field_owners import field_owners
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject

Parts = Generator[Command, None, bool]
"""A generator that yields parts of a command, and returns whether they have succeeded."""
_HOW_TO_REPLACE: Final = "add before-hook-creation to its helm.sh/hook-delete-policy"


class HelmDeletion(DeleteObjects, kw_only=True):
    """A deletion by Helm, for which a missing object is no error."""

    ignores_missing: bool = True

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return


class HookDeletion(HelmDeletion, kw_only=True):
    """The deletion of a hook. Its rights and routes are meant to go, and so raise no doubt."""

    succeeded_event: str = ""
    """The event whose success deletes the hook; empty if it is deleted for another reason."""

    def _send_untracked(
        self, named: RequestedObject, role: KindRole, server: ScriptServer, request: Request
    ) -> None:
        if role is KindRole.REFERRED_TO:
            super()._send_untracked(named, role, server, request)


class HookRunner(Record):
    """Runs the hooks of one revision."""

    revision: ReleaseRevision
    last_revision: ReleaseRevision | None
    """The revision before, whose hooks may be left; None for a first install."""
    server_side: bool | None
    """Whether Helm applies the revision server-side; None if that is not known."""
    timeout: int
    progress: ScriptProgress
    part_fields: Callable[..., dict[str, Any]]
    """A function that returns the constructor arguments for a part about the given objects."""

    def run(self, event: str) -> Parts:
        """Run the hooks for an event such as "pre-upgrade", and stop at the first that fails."""
        content = self.revision.content
        hooks = content.hooks(event) if content else []
        # Two hooks may have one name, as with `generateName`.
        requests = {id(hook): named for hook, named in hooks}
        steps = steps_of(hook for hook, _ in hooks)
        for position, step in enumerate(steps):
            hook = step.hook
            named = requests[id(hook)]
            is_written = yield from (
                self._create(hook, named)
                if step.creates
                else self._delete(
                    named, event if HookStep(hook, creates=True) in steps[:position] else ""
                )
            )
            if is_written and not (step.creates and hook.is_awaited):
                continue
            if is_written and (yield from self._await(hook, named)):
                continue
            yield self._report(notes=[f"Helm stops at its {event} hook {named.name}"])
            # If a request is refused, Helm returns at once, and deletes nothing.
            for deleted in deleted_after_failure(steps[: position + 1]) if is_written else ():
                yield from self._delete(requests[id(deleted)])
            return False
        return True

    def _report(self, **facts: Any) -> Command:
        return KnownResult(**self.part_fields(), request=Request(**facts))

    def _run(self, part: Command) -> Parts:
        yield part
        return not self.progress.has_failed()

    def _delete(self, named: RequestedObject, succeeded_event: str = "") -> Parts:
        deletion = HookDeletion(
            **self.part_fields(named),
            grace_seconds=0,
            timeout=self.timeout,
            succeeded_event=succeeded_event,
        )
        return (yield from self._run(deletion))

    def _create(self, hook: Hook, named: RequestedObject) -> Parts:
        """Write a hook's object, which an earlier run may have left."""
        name = ObjectName(*hook.key)
        is_left = False if hook.is_deleted_first else self._is_left(hook, named)
        server_side = self.server_side
        if is_left and server_side is None:
            snapshot = self.progress.server().snapshot
            stored = stored_object(named, name, snapshot)
            server_side = field_owners(stored, snapshot).server_side if stored else None
        has_name = bool(value_at(named.manifest, "metadata.name"))
        if not has_name and (hook.is_deleted_first or server_side):
            # Helm deletes and applies an object by its name.
            verb = "delete" if hook.is_deleted_first else "apply"
            problem = f"Helm cannot {verb} a hook that has only generateName"
            refusal = RefusedError(problem, "give it a name", subject=Objection.GENERATED_NAME.of())
            return (yield from self._run(self._report(refusals=[refusal])))
        is_refused = hook.is_refused_if_left(server_side=server_side)
        if is_left and is_refused:
            subject = Objection.EXISTS.of(name)
            refusal = RefusedError(f"{name} exists already", _HOW_TO_REPLACE, subject=subject)
            return (yield from self._run(self._report(refusals=[refusal])))
        if is_left is not False and is_refused is not False:
            message = f"Helm refuses the hook {name} if it is left from a client-side release"
            unknown = Uncertainty.OBJECT_STATE.of(name)
            yield self._report(doubts=[Doubt(message, unknown, code=DoubtCode.MAY_BE_REFUSED)])
        mode = ApplyMode.of(server_side=bool(server_side))
        method = WriteMethod(tool=HELM, mode=mode, is_strict=bool(server_side))
        if self.last_revision is not None:
            named = replace(named, earlier_run=self.last_revision.succeeded_hook(name))
        write = WriteManifests(**self.part_fields(named), method=method)
        # Only a creation can use `generateName`.
        if not has_name or (hook.is_awaited and not is_left):
            write = replace(write, kubectl_verb=Verb.CREATE)
        return (yield from self._run(write))

    def _is_left(self, hook: Hook, named: RequestedObject) -> bool | None:
        """Return whether the object of a hook exists already; None if that is not known."""
        server = self.progress.server()
        name = ObjectName(*hook.key)
        if stored_object(named, name, server.snapshot) is not None:
            return True
        if name in server.deleted and not server.known.version_of_untyped(name).document:
            return False
        if server.is_known_to_exist(*hook.key):
            return True
        if hook.is_awaited or (named.type and server.input_has_any(named.type)):
            return False
        if self.last_revision is None:
            return False
        earlier = self.last_revision.content
        if earlier is None:
            return None if hook.is_never_deleted else False
        manifest = earlier.all_manifests.get(name)
        is_left = hook.is_left_by(HELM_HOOKS, metadata_of(manifest) if manifest else None)
        return True if is_left is None and self.last_revision.succeeded_hook(name) else is_left

    def _await(self, hook: Hook, named: RequestedObject) -> Parts:
        """Wait until the pods of a Job or a Pod have started, and let them succeed."""
        name = ObjectName(*hook.key)
        fields = self.part_fields(named)
        earlier_result = run_has_succeeded(
            stored_object(named, name, self.progress.server().snapshot)
        )
        if earlier_result:
            note = f"the hook {name} does not run again, because its delete policy has kept it"
            yield self._report(notes=[note])
            return True
        if earlier_result is not None:
            problem = f"{name} has failed in an earlier run, and its delete policy has kept it"
            refusal = RefusedError(problem, _HOW_TO_REPLACE, subject=Objection.EXISTS.of(name))
            return (yield from self._run(self._report(refusals=[refusal])))
        wait = WaitFor(**fields, condition="started", timeout=self.timeout, ends_run=True)
        if not (yield from self._run(wait)):
            return False
        # The next run has another generated name, and a time to live of 0 removes a Job at once.
        has_name = value_at(named.manifest, "metadata.name")
        if not has_name or value_at(named.manifest, "spec.ttlSecondsAfterFinished") == 0:
            yield from self._delete(named)
        yield self._report(notes=["hooks are assumed to succeed once their pods have started"])
        return True
