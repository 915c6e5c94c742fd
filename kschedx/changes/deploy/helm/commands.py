"""The commands of Helm, each as the sequence of writes and waits that it consists of.

Upstream: Helm pkg/action install.go, upgrade.go, rollback.go, uninstall.go and hooks.go (v4.2.0).

Differences: a hook succeeds as soon as its pods have started.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from typing import Any, Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.commands import (
    ChangingCommand,
    Command,
    DeleteObjects,
    KnownResult,
    Progress,
    WaitFor,
)
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError, in_line
from kschedx.changes.deploy.helm.flags import ONLY_IN_HELM_4
from kschedx.changes.deploy.helm.preflight import UnknownKindError, require_creatable
from kschedx.changes.deploy.helm.release_objects import UNSEEN_IN_RELEASES, objects_of_release
from kschedx.changes.deploy.helm.rendering import ChartRenderer
from kschedx.changes.deploy.helm.revisions import (
    DEPLOYED,
    FAILED,
    HELM_HOOKS,
    UNINSTALLED,
    Content,
    History,
    ReleaseName,
    ReleaseRevision,
    stored_object,
)
from kschedx.changes.deploy.helm.upgrade import Upgrade
from kschedx.changes.deploy.kind_roles import KindRole, role_of
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.deploy.selection import Selection, named_in
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.ecosystem.tool_options import HELM_KEEP, HELM_KEEP_AT_UNINSTALL
from kschedx.model.repository.problems import NotRenderedError, OutOfReachError
from kschedx.model.snapshot.admission.field_owners import fields_by_manager
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.files.hooks import BEFORE_CREATION
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named

Parts = Generator[Command, None, bool]
"""Some parts of a command. The result is whether they have succeeded."""
_CREATING: Final = Method(tool=HELM, server_side=False)
_FORGETS_VALUES: Final = (
    "Helm drops values that the release has now: --reset-then-reuse-values keeps them"
)
_UNSEEN_REFUSALS: Final = (
    "a snapshot does not show all objects and field owners for which Helm could refuse it"
)
_HOW_TO_KEEP: Final = (
    "Helm keeps a claim to which an earlier upgrade has added helm.sh/resource-policy=keep"
)


class HelmCommand(ChangingCommand, kw_only=True):
    """`helm install`, `upgrade`, `rollback` or `uninstall` for one release."""

    call: KubectlCall
    release: str
    timeout: int
    renderer: ChartRenderer
    installed: Callable[[ReleaseName], History | None]
    """The function that reads a release from the live cluster; it gives None for a snapshot."""

    def parts(self, progress: Progress) -> Iterator[Command]:
        namespace = self.call.text("namespace") or progress.server().snapshot.context_namespace
        action = _Action(self, ReleaseName(namespace or DEFAULT_NAMESPACE, self.release), progress)
        try:
            yield action.report()
            for flag in ONLY_IN_HELM_4:
                if flag in self.call.flags and self.renderer.workstation.has_helm_3:
                    raise RefusedError(f"the installed Helm 3 has no flag --{flag}")
            yield from getattr(action, self.verb)()
        except RefusedError as error:
            yield action.report(refusals=[error])
        except UndecidedError as error:
            yield action.report(doubts=[error.doubt])
        except OutOfReachError as error:
            yield action.report(doubts=[Doubt(str(error), code=DoubtCode.NOT_READ)])
        except NotRenderedError as error:
            raise in_line(UnreadableError(str(error)), self.line) from None


class RenderingPhase(KnownResult, kw_only=True):
    """The part of a command in which it renders its chart."""

    upgrade: Upgrade


class _Action(Record, dict=True):
    """One command in one simulation. It has a method for each verb."""

    command: HelmCommand
    release: ReleaseName
    progress: Progress

    def install(self) -> Parts:
        call = self.command.call
        history = self._history
        is_free = history.status in (UNINSTALLED, FAILED) and (
            call.verb == "upgrade" or call.is_set("replace")
        )
        if history.revisions and not is_free:
            raise RefusedError(f"{self.release} exists already", "use helm upgrade --install")
        new = yield from self._render(None)
        yield from self._namespace()
        succeeds = yield from self._deploy("install", new, None)
        if not succeeds and self._undoes_failure:
            yield self.report(notes=["Helm then uninstalls the release"])
            yield from self.uninstall()
        return succeeds

    def upgrade(self) -> Parts:
        history = self._history
        if history.status == UNINSTALLED and self.command.call.is_set("install"):
            return (yield from self.install())
        if history.status == UNINSTALLED:
            raise self._not_installed("check its namespace, or add --install")
        if history.status.startswith("pending"):
            raise RefusedError(
                f"another operation on {self.release} is in progress",
                "wait for it, or end it with helm rollback",
            )
        good = history.deployed
        new = yield from self._render(good or history.newest)
        succeeds = yield from self._deploy("upgrade", new, good or history.newest)
        if not succeeds and self._undoes_failure and good is not None:
            if good.content is None:
                yield self.report(
                    doubts=[
                        _of_snapshot("only the live cluster shows what Helm then rolls back to")
                    ]
                )
            else:
                is_undone = yield from self._deploy("rollback", good, new)
                yield self.report(
                    notes=[
                        "Helm then rolls the release "
                        f"back{'' if is_undone else ', which fails too'}"
                    ]
                )
        return succeeds

    def rollback(self) -> Parts:
        history = self._history
        stated = int((*self.command.call.arguments, "0")[1])
        if not history.revisions:
            raise self._not_installed("check its namespace")
        number = stated or history.last - 1
        target, _ = history.revisions.get(number, (None, ""))
        if not history.is_whole and (stated or target is None or target.content is None):
            raise UndecidedError(
                f"only the live cluster shows the earlier revisions of {self.release}",
                DoubtCode.NOT_READ,
            )
        if target is None:
            raise RefusedError(f"{self.release} has no revision {number}", "see helm history")
        return (yield from self._deploy("rollback", target, history.newest))

    def uninstall(self) -> Parts:
        call = self.command.call
        history = self._history
        if history.status == UNINSTALLED:
            if not (history.revisions or (history.is_whole and call.is_set("ignore-not-found"))):
                raise self._not_installed("check its namespace")
            history.revisions.clear()
            return True
        last = history.newest
        if not (yield from self._hooks(last, "pre-delete")):
            return False
        yield from self._delete(last, keep=None, waits=self._waits)
        history.revisions[history.last] = last, UNINSTALLED
        if not call.is_set("keep-history"):
            history.revisions.clear()
        return (yield from self._hooks(last, "post-delete"))

    def report(self, **facts: Any) -> Command:
        return KnownResult(**self._part(), request=Request(**facts))

    def _part(self, *named: Named) -> dict[str, Any]:
        selection = Selection(named, self.release.namespace)
        return {
            "line": self.command.line,
            "program": "helm",
            "verb": self.command.verb,
            "selection": selection,
        }

    def _run(self, part: Command) -> Parts:
        yield part
        return not self.progress.has_failed()

    @cached_property
    def _history(self) -> History:
        server = self.progress.server()
        if self.release not in server.releases:
            if (live := self.command.installed(self.release)) is not None:
                server.releases[self.release] = History(dict(live.revisions))
            else:
                is_seen = any(
                    objects_of_release(server.snapshot, self.release.namespace, self.release.name)
                )
                server.releases[self.release] = History(
                    {1: (ReleaseRevision(self.release), DEPLOYED)} if is_seen else {},
                    is_whole=False,
                )
        history: History = server.releases[self.release]
        return history

    def _not_installed(self, hint: str) -> Exception:
        if self._history.is_whole:
            return RefusedError(f"{self.release} is not installed", hint)
        return UndecidedError(
            f"no object in the input belongs to {self.release}", DoubtCode.NOT_READ
        )

    @property
    def _undoes_failure(self) -> bool:
        return self.command.call.is_set("atomic") or self.command.call.is_set("rollback-on-failure")

    @property
    def _waits(self) -> bool:
        return self._undoes_failure or self.command.call.text("wait", "false") not in (
            "false",
            "hookOnly",
        )

    def _render(self, base: ReleaseRevision | None) -> Generator[Command, None, ReleaseRevision]:
        server = self.progress.server()
        renderer = self.command.renderer
        line = self.command.line
        number = self._history.last + 1
        good = self._history.good_numbers
        renderer = renderer.with_arguments(server.helm_arguments.get(line, ()))
        upgrade = Upgrade(line, self.release, renderer, number, base, server.release, good)
        yield RenderingPhase(**self._part(), request=Request(), upgrade=upgrade)
        try:
            new = renderer.revision(self.release, number, base, server.release)
        except UnknownKindError as error:
            if server.written:
                raise UndecidedError(f"{error.message}, unless the script adds it") from None
            raise
        if not self.command.call.is_set("take-ownership"):
            require_creatable(new, base, server, renderer.workstation)
        unseen = () if self._history.is_whole else (_UNSEEN_REFUSALS,)
        notes = [_FORGETS_VALUES] if renderer.forgets_values(base) else []
        yield self.report(
            doubts=[_of_snapshot(each) for each in (*new.doubts, *unseen)], notes=notes
        )
        return replace(new, server_side=self._is_server_side(base))

    def _is_server_side(self, model: ReleaseRevision | None) -> bool | None:
        """Return how Helm applies. Without the flag, Helm 4 does as it did for `model`."""
        if self.command.renderer.workstation.has_helm_3:
            return False
        by_default = model.is_server_side if model else True
        return {"true": True, "false": False}.get(self.command.call.text("server-side"), by_default)

    def _namespace(self) -> Iterator[Command]:
        known = self.progress.server().snapshot.all(Namespace)
        name = self.release.namespace
        if known and name not in known:
            if not self.command.call.is_set("create-namespace"):
                raise RefusedError(f"no Namespace {name}", "add --create-namespace")
            yield WriteManifests(
                **self._part(
                    *named_in({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
                ),
                method=_CREATING,
            )

    def _deploy(self, event: str, new: ReleaseRevision, base: ReleaseRevision | None) -> Parts:
        assert new.content is not None
        succeeds = yield from self._hooks(new, f"pre-{event}")
        created = []
        if succeeds:
            created = self._new_objects(new.content, base)
            succeeds = yield from self._run(
                self._apply(event, new.content, base, server_side=self._is_server_side(new))
            )
        if succeeds and base is not None:
            yield from self._delete(base, keep=new.content.objects, waits=False)
        if succeeds and self._waits:
            succeeds = yield from self._wait_for(new.content)
        if succeeds:
            succeeds = yield from self._hooks(new, f"post-{event}")
        if not succeeds and created and self.command.call.is_set("cleanup-on-fail") and base:
            yield _Delete(**self._part(*created), waits=False)
            yield self.report(notes=["Helm then deletes the objects that it has created"])
        self._history.add(new, DEPLOYED if succeeds else FAILED)
        return succeeds

    def _new_objects(self, content: Content, base: ReleaseRevision | None) -> list[Named]:
        snapshot = self.progress.server().snapshot
        if base is not None and base.content is not None:
            return [
                named for name, named in content.objects.items() if name not in base.content.objects
            ]
        held = ((name, named) for name, named in content.objects.items() if named.type)
        return [named for name, named in held if stored_object(named, name, snapshot) is None]

    def _apply(
        self,
        event: str,
        content: Content,
        base: ReleaseRevision | None,
        *,
        server_side: bool | None,
    ) -> Command:
        call = self.command.call
        server = self.progress.server()
        replaces = call.is_set("force") or call.is_set("force-replace")
        if replaces and server_side and base:
            raise RefusedError(
                "Helm cannot replace objects that it applies server-side",
                "use --force-conflicts instead, or add --server-side=false",
            )
        for named in base.live.values() if base and server_side else ():
            server.known.learn(named.in_namespace(self.release.namespace))
        method = Method(
            tool=HELM,
            server_side=server_side,
            replaces=replaces,
            is_strict=bool(server_side),
            forces_conflicts=call.is_set("force-conflicts"),
        )
        if base and (event == "rollback" or not base.is_server_side):
            # Helm first takes over the fields that it has written client-side. A dry run cannot,
            # so it sends the resulting object. The simulation finds the conflicts with others.
            method = replace(method, sent_as=replace(method, server_side=False))
        last = base.content.objects if base and base.content else {}
        part = self._part(*content.objects.values())
        absent = () if event == "rollback" else self._absent_objects(content, base)
        return WriteManifests(**part, method=method, last=last, absent=absent)

    def _absent_objects(self, content: Content, base: ReleaseRevision | None) -> list[ObjectName]:
        """Return the ConfigMaps and Secrets that Helm creates, if it does not refuse the command.

        Helm refuses to write over an object that is no part of the release. But it adopts one
        that has the marks of the release, which an earlier revision may have left behind.
        """
        history = self._history
        if self.command.call.is_set("take-ownership"):
            return []
        if base is None and history.revisions:  # an earlier install has failed, or was removed
            return []
        if base is not None and (base.content is None or history.status != DEPLOYED):
            return []
        installed = base.content.objects if base and base.content else {}
        server = self.progress.server()
        absent = []
        for name, named in content.objects.items():
            if name.kind not in CONFIG_KINDS or name in installed:
                continue
            may_be_left = HELM_KEEP.key in metadata_of(named.manifest).metadata.annotations
            was_read = server.snapshot.read_keys.get(name.parts) is not None
            if not (may_be_left or was_read or server.is_known_to_exist(*name.parts)):
                absent.append(name)
        return absent

    def _delete(
        self, revision: ReleaseRevision, keep: Collection[ObjectName] | None, *, waits: bool
    ) -> Iterator[Command]:
        """Delete the objects of a revision, but for `keep` and those that an annotation keeps.

        `keep` is None in an uninstall.
        """
        snapshot = self.progress.server().snapshot
        cascade = self.command.call.text("cascade")
        if revision.content is not None:
            objects = revision.content.objects
        else:
            items = objects_of_release(snapshot, self.release.namespace, self.release.name)
            objects = {
                ObjectName.of(each): Named(BY_TYPE[type(each)], each.name, each.namespace)
                for each in items
            }
            yield self.report(notes=[UNSEEN_IN_RELEASES])

        def is_kept(name: ObjectName, named: Named) -> bool:
            stored = stored_object(named, name, snapshot)
            manifest = metadata_of(named.manifest)
            options = ObjectOptions(snapshot, stored, manifest, last=manifest)
            if keep is not None:
                return options.has(HELM_KEEP)
            if named.manifest:
                # Helm deletes only what has no policy at all (pkg/action/resource_policy.go).
                return HELM_KEEP_AT_UNINSTALL.key in manifest.metadata.annotations
            if stored is None or not options.is_live(HELM_KEEP_AT_UNINSTALL):
                return False
            if (is_own := _has_set_keep(self.progress.server().first.original(stored))) is None:
                unsure.append(
                    f"Helm keeps {name} only if its chart has the annotation that says so"
                )
            return is_own is not False

        unsure: list[str] = []
        dropped = {name: named for name, named in objects.items() if name not in (keep or ())}
        if kept := [name for name, named in dropped.items() if is_kept(name, named)]:
            yield self.report(
                notes=[f"Helm keeps {join_few_names(list(map(str, kept)))}"],
                doubts=list(map(_of_snapshot, unsure)),
            )
        gone = [named for name, named in dropped.items() if name not in kept]
        if any(named.kind.name == PersistentVolumeClaim.kind_name for named in gone):
            yield self.report(notes=[_HOW_TO_KEEP])
        if gone:
            yield _Delete(
                **self._part(*reversed(gone)),
                waits=waits,
                follows_apply=bool(keep),
                timeout=self.command.timeout,
                orphans=cascade == "orphan",
                in_foreground=cascade == "foreground",
            )

    def _wait_for(self, content: Content) -> Parts:
        snapshot = self.progress.server().snapshot
        stored = (
            (named, stored_object(named, name, snapshot)) for name, named in content.objects.items()
        )
        rolling = [
            named
            for named, item in stored
            if isinstance(item, Rollable) and item.replaces_pods and not item.paused
        ]
        command = self.command
        is_legacy = command.call.text("wait") == "legacy" or command.renderer.workstation.has_helm_3
        condition = "mostly-rolled-out" if is_legacy else "rollout"
        wait = WaitFor(**self._part(*rolling), condition=condition, timeout=command.timeout)
        return (yield from self._run(wait))

    def _hooks(self, revision: ReleaseRevision, event: str) -> Parts:
        hooks = [] if self.command.call.is_set("no-hooks") else revision.hooks(event)
        for number, hook in enumerate(hooks):
            if not (yield from self._hook(hook, revision)):
                yield self.report(notes=[f"Helm stops at its {event} hook {hook.name}"])
                yield from self._delete_hooks([hook], "hook-failed")
                yield from self._delete_hooks(hooks[:number], "hook-succeeded")
                return False
        yield from self._delete_hooks(hooks[::-1], "hook-succeeded")
        return True

    def _hook(self, hook: Named, revision: ReleaseRevision) -> Parts:
        part = self._part(hook)
        server_side = bool(self._is_server_side(revision))
        method = replace(_CREATING, server_side=server_side, is_strict=server_side)
        if not (yield from self._delete_hooks([hook], BEFORE_CREATION)):
            return False
        if hook.type not in (Job, Pod):
            return (yield from self._run(WriteManifests(**part, method=method)))
        for step in (
            WriteManifests(**part, mode="create", method=method),
            WaitFor(**part, condition="started", timeout=self.command.timeout),
        ):
            if not (yield from self._run(step)):
                return False
        yield _Delete(**part, grace_seconds=0, in_foreground=True)  # its pods end
        yield self.report(notes=["hooks are assumed to succeed once their pods have started"])
        return True

    def _delete_hooks(self, hooks: Sequence[Named], policy: str) -> Parts:
        """Delete the hooks that have this policy. Helm never deletes a definition."""
        for hook in hooks:
            policies = HELM_HOOKS.delete_policies(metadata_of(hook.manifest))
            kind = role_of(hook.kind, hook.name)
            # The rights and the routes of a hook are meant to go with it.
            is_followed = kind in (KindRole.SIMULATED, KindRole.REFERRED_TO)
            if policy in policies and is_followed:
                deletion = _Delete(
                    **self._part(hook), grace_seconds=0, timeout=self.command.timeout
                )
                if not (yield from self._run(deletion)):
                    return False
        return True


def _of_snapshot(message: str) -> Doubt:
    return Doubt(message, is_about_outcome=False, code=DoubtCode.HELM_SNAPSHOT)


def _has_set_keep(original: dict[str, Any] | None) -> bool | None:
    """Return whether Helm has set the annotation that keeps an object; None if that is unknown."""
    managers = fields_by_manager(original or {})
    annotations = managers.get(HELM.manager, {}).get("f:metadata", {}).get("f:annotations", {})
    return f"f:{HELM_KEEP.key}" in annotations if managers else None


class _Delete(DeleteObjects, kw_only=True):
    ignores_missing: bool = True

    def _if_none_matches(self, server: ScriptServer, request: Request) -> None:
        return
