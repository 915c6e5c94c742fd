"""The commands of Helm, each as the sequence of writes and waits that it consists of.

Upstream: Helm pkg/action install.go, upgrade.go, rollback.go, uninstall.go and hooks.go (v4.2.0).

Differences: a hook succeeds as soon as its pods have started. A wait is for complete rollouts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterator
from typing import Any, Final

from kschedx.api.core import Namespace
from kschedx.api.meta import DEFAULT_NAMESPACE
from kschedx.api.pod import Pod
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.api.workloads.job import Job
from kschedx.api.workloads.workload import Rollable
from kschedx.apiserver.server import Server
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import few_names
from kschedx.check.delivery import (
    UNSEEN_IN_RELEASES,
    ManifestChange,
    objects_of_release,
    plan_delivery,
)
from kschedx.cluster.references import ObjectName
from kschedx.deploy.commands import (
    ChangingCommand,
    Command,
    DeleteObjects,
    Progress,
    WaitFor,
    WriteManifests,
)
from kschedx.deploy.errors import RefusedError, UndecidedError, UnreadableError, in_line
from kschedx.deploy.helm.applying import ApplyRelease
from kschedx.deploy.helm.flags import ONLY_IN_HELM_4
from kschedx.deploy.helm.preflight import UnknownKindError, require_creatable
from kschedx.deploy.helm.rendering import Renderer
from kschedx.deploy.helm.revisions import (
    DEPLOYED,
    FAILED,
    HELM_HOOKS,
    UNINSTALLED,
    Content,
    History,
    ReleaseName,
    Revision,
    metadata_of,
    stored_object,
)
from kschedx.deploy.kubectl.flags import Call
from kschedx.deploy.request import Request
from kschedx.deploy.selection import Named, Selection, named_in
from kschedx.ecosystem.deploy_tools import HELM, has_option
from kschedx.repository.problems import NotRenderedError, OutOfReachError
from kschedx.snapshot.admission.field_owners import field_owners
from kschedx.snapshot.kinds import BY_TYPE, Kind

Parts = Generator[Command, None, bool]
"""Some parts of a command. The result is whether they have succeeded."""
_FORGETS_VALUES: Final = (
    "Helm drops values that the release has now: --reset-then-reuse-values keeps them"
)
_UNSEEN_REFUSALS: Final = (
    "a snapshot does not show all objects and field owners for which Helm could refuse it"
)
_HOW_TO_KEEP: Final = (
    "Helm keeps a claim to which an earlier upgrade has added helm.sh/resource-policy=keep"
)


class _Report(Command, kw_only=True):
    """A part that only says something, such as why Helm refuses the command."""

    request: Request

    def send(self, server: Server) -> Request:
        return self.request


class HelmCommand(ChangingCommand, kw_only=True):
    """`helm install`, `upgrade`, `rollback` or `uninstall` for one release."""

    call: Call
    release: str
    timeout: int
    renderer: Renderer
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
        except (UndecidedError, OutOfReachError) as error:
            yield action.report(unknown=[str(error)])
        except NotRenderedError as error:
            raise in_line(UnreadableError(str(error)), self.line) from None


class _Action(Record, dict=True):
    """One command in one simulation. It has a method for each verb."""

    command: HelmCommand
    release: ReleaseName
    progress: Progress

    def install(self) -> Parts:
        call, history = self.command.call, self._history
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
                    doubts=["only the live cluster shows what Helm then rolls back to"]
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
        history, stated = self._history, int((*self.command.call.arguments, "0")[1])
        if not history.revisions:
            raise self._not_installed("check its namespace")
        number = stated or history.last - 1
        target, _ = history.revisions.get(number, (None, ""))
        if not history.is_whole and (stated or target is None or target.content is None):
            raise UndecidedError(
                f"only the live cluster shows the earlier revisions of {self.release}"
            )
        if target is None:
            raise RefusedError(f"{self.release} has no revision {number}", "see helm history")
        return (yield from self._deploy("rollback", target, history.newest))

    def uninstall(self) -> Parts:
        call, history = self.command.call, self._history
        if history.status == UNINSTALLED:
            if not (history.revisions or (history.is_whole and call.is_set("ignore-not-found"))):
                raise self._not_installed("check its namespace")
            history.revisions.clear()
            return True
        last = history.newest
        if not (yield from self._hooks(last, "pre-delete")):
            return False
        yield from self._delete(last, keep=(), waits=self._waits)
        history.revisions[history.last] = last, UNINSTALLED
        if not call.is_set("keep-history"):
            history.revisions.clear()
        return (yield from self._hooks(last, "post-delete"))

    def report(self, **facts: Any) -> Command:
        return _Report(**self._part(), request=Request(**facts))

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
                    {1: (Revision(self.release), DEPLOYED)} if is_seen else {}, is_whole=False
                )
        history: History = server.releases[self.release]
        return history

    def _not_installed(self, hint: str) -> Exception:
        if self._history.is_whole:
            return RefusedError(f"{self.release} is not installed", hint)
        return UndecidedError(f"no object in the input belongs to {self.release}")

    @property
    def _undoes_failure(self) -> bool:
        return self.command.call.is_set("atomic") or self.command.call.is_set("rollback-on-failure")

    @property
    def _waits(self) -> bool:
        return self._undoes_failure or self.command.call.text("wait", "false") not in (
            "false",
            "hookOnly",
        )

    def _render(self, base: Revision | None) -> Generator[Command, None, Revision]:
        server, renderer = self.progress.server(), self.command.renderer
        try:
            new = renderer.revision(self.release, self._history.last + 1, base, server.release)
        except UnknownKindError as error:
            if server.written:
                raise UndecidedError(f"{error.message}, unless the script adds it") from None
            raise
        if not self.command.call.is_set("take-ownership"):
            require_creatable(new, base, server, renderer.workstation)
        unseen = () if self._history.is_whole else (_UNSEEN_REFUSALS,)
        notes = [_FORGETS_VALUES] if renderer.forgets_values(base) else []
        yield self.report(doubts=[*new.doubts, *unseen], notes=notes)
        return replace(new, server_side=self._is_server_side(base))

    def _is_server_side(self, model: Revision | None) -> bool | None:
        """Return how Helm applies. Without the flag, Helm 4 does as it did for `model`."""
        if self.command.renderer.workstation.has_helm_3:
            return False
        by_default = model.is_server_side if model else True
        return {"true": True, "false": False}.get(self.command.call.text("server-side"), by_default)

    def _namespace(self) -> Iterator[Command]:
        known, name = self.progress.server().snapshot.all(Namespace), self.release.namespace
        if known and name not in known:
            if not self.command.call.is_set("create-namespace"):
                raise RefusedError(f"no Namespace {name}", "add --create-namespace")
            yield WriteManifests(
                **self._part(
                    *named_in({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
                )
            )

    def _deploy(self, event: str, new: Revision, base: Revision | None) -> Parts:
        assert new.content is not None
        succeeds = yield from self._hooks(new, f"pre-{event}")
        if succeeds:
            succeeds = yield from self._run(
                self._apply(new.content, base, server_side=self._is_server_side(new))
            )
        if succeeds and base is not None:
            yield from self._delete(base, keep=new.content.objects, waits=False)
        if succeeds and self._waits:
            succeeds = yield from self._wait_for(new.content)
        if succeeds:
            succeeds = yield from self._hooks(new, f"post-{event}")
        self._history.add(new, DEPLOYED if succeeds else FAILED)
        return succeeds

    def _apply(
        self, content: Content, base: Revision | None, *, server_side: bool | None
    ) -> Command:
        call, server = self.command.call, self.progress.server()
        replaces = call.is_set("force") or call.is_set("force-replace")
        if replaces and server_side and base:
            raise RefusedError(
                "Helm cannot replace objects that it applies server-side",
                "use --force-conflicts instead, or add --server-side=false",
            )
        last = base.content if base else None
        try:
            manifests = content.manifests
        except KschedxError as error:  # such as a number in an annotation
            problem = error.message.partition(": ")[2]  # its place is in no file of the user's
            raise RefusedError(f"the API server refuses {problem}", error.hint) from None
        change = ManifestChange(
            manifests, last.manifests if last else None, prune=True, server_side=server_side
        )
        return ApplyRelease(
            **self._part(*content.objects.values()),
            content=content,
            base=last,
            live=base.live if base and server_side else {},
            delivery=plan_delivery(change, server.with_documents(), server.release),
            server_side=True,  # Helm writes no annotation with the last manifest
            is_strict=bool(server_side),
            force_conflicts=call.is_set("force-conflicts"),
            replaces=replaces,
        )

    def _delete(
        self, revision: Revision, keep: Collection[ObjectName], *, waits: bool
    ) -> Iterator[Command]:
        """Delete the objects of a revision, but for `keep` and those that an annotation keeps."""
        snapshot, cascade = self.progress.server().snapshot, self.command.call.text("cascade")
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
            # An uninstall reads the annotation from the manifest, and an upgrade from the cluster.
            stored = stored_object(named, name, snapshot) if keep or not named.manifest else None
            is_marked = has_option(metadata_of(named.manifest), *HELM.keep)
            return is_marked or bool(stored and field_owners(stored, snapshot).kept)

        dropped = {name: named for name, named in objects.items() if name not in keep}
        if kept := [name for name, named in dropped.items() if is_kept(name, named)]:
            yield self.report(notes=[f"Helm keeps {few_names(list(map(str, kept)))}"])
        gone = [named for name, named in dropped.items() if name not in kept]
        if any(named.kind.name == PersistentVolumeClaim.kind_name for named in gone):
            yield self.report(notes=[_HOW_TO_KEEP])
        if gone:
            yield _Delete(
                **self._part(*reversed(gone)),
                waits=waits,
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
        return (
            yield from self._run(
                WaitFor(**self._part(*rolling), condition="rollout", timeout=self.command.timeout)
            )
        )

    def _hooks(self, revision: Revision, event: str) -> Parts:
        for hook in [] if self.command.call.is_set("no-hooks") else revision.hooks(event):
            if not (yield from self._hook(hook)):
                yield self.report(notes=[f"Helm stops at its {event} hook {hook.name}"])
                return False
        return True

    def _hook(self, hook: Named) -> Parts:
        part = self._part(hook)
        if not (isinstance(hook.kind, Kind) and hook.kind.type in (Job, Pod)):
            return (yield from self._run(WriteManifests(**part, is_strict=False)))
        if HELM_HOOKS.deletes_first(metadata_of(hook.manifest)):
            yield _Delete(**part, grace_seconds=0)
        for step in (
            WriteManifests(**part, mode="create", is_strict=False),
            WaitFor(**part, condition="started", timeout=self.command.timeout),
        ):
            if not (yield from self._run(step)):
                return False
        yield _Delete(**part, grace_seconds=0, in_foreground=True)  # its pods end
        yield self.report(notes=["hooks are assumed to succeed once their pods have started"])
        return True


class _Delete(DeleteObjects, kw_only=True):
    ignores_missing: bool = True

    def _if_none_matches(self, server: Server, request: Request) -> None:
        return
