"""Simulates `helm install`, `upgrade`, `rollback` and `uninstall` as a series of writes and waits.

An upgrade renders the chart, runs hooks, applies the objects, deletes those that the chart no
longer has, waits, and may roll back. Each such step is a "part": a small `Command` that the
generators here yield. The caller simulates each part before it asks for the next, so the next can
depend on whether it has failed.

Only a live cluster shows a release as Helm has stored it. With a snapshot, the release is inferred
from annotations, and whatever stays unknown is reported as a `Doubt`. A revision's `content`
(its manifests) is then None, and `history.is_complete` is False. `base` is the revision that a
command replaces, or None for an install.

Upstream: Helm pkg/action install.go, upgrade.go, rollback.go and uninstall.go (v4.2.0).
"""

from collections.abc import Callable, Collection, Generator, Iterator
from functools import cached_property
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.commands import (
    ChangingCommand,
    Command,
    KnownResult,
    ScriptProgress,
    WaitFor,
)
from kschedx.changes.deploy.errors import UndecidedError, UnreadableError, with_line_number
from kschedx.changes.deploy.helm.flags import ONLY_IN_HELM_4
from kschedx.changes.deploy.helm.hooks import HelmDeletion, HookRunner, Parts
from kschedx.changes.deploy.helm.preflight import UnknownKindError, require_creatable
from kschedx.changes.deploy.helm.release_objects import UNSEEN_KINDS_NOTE, objects_of_release
from kschedx.changes.deploy.helm.rendering import ChartRenderer
from kschedx.changes.deploy.helm.resource_policy import is_kept_by_policy
from kschedx.changes.deploy.helm.revisions import (
    DEPLOYED,
    FAILED,
    UNINSTALLED,
    ReleaseHistory,
    ReleaseName,
    ReleaseRevision,
    RevisionContent,
    stored_object,
)
from kschedx.changes.deploy.helm.unseen_failures import (
    record_doubts,
    record_write,
    repetition_doubts,
    unused_claim_doubts,
)
from kschedx.changes.deploy.helm.upgrade import Upgrade
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.selection import Selection, objects_in_document
from kschedx.changes.deploy.write_manifests import WriteManifests
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.input.repository.problems import NotRenderedError, OutOfReachError
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.ecosystem.tool_options import HELM_KEEP
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject

_CLIENT_SIDE_METHOD: Final = WriteMethod(tool=HELM, mode=ApplyMode.CLIENT_SIDE)
_DROPPED_VALUES_NOTE: Final = (
    "Helm drops values that the release has now: --reset-then-reuse-values keeps them"
)
_UNSEEN_REFUSALS_DOUBT: Final = (
    "a snapshot does not show all objects and field owners for which Helm could refuse it"
)
_HOW_TO_KEEP_CLAIM: Final = (
    "Helm keeps a claim to which an earlier upgrade has added helm.sh/resource-policy=keep"
)


class HelmCommand(ChangingCommand, kw_only=True):
    """`helm install`, `upgrade`, `rollback` or `uninstall` for one release."""

    call: KubectlCall
    """The parsed arguments and flags. Helm's have the same syntax as kubectl's."""
    release: str
    timeout: int
    history_limit: int
    """The most revisions that an upgrade or a rollback leaves; 0 for no limit."""
    renderer: ChartRenderer
    installed: Callable[[ReleaseName], ReleaseHistory | None]
    """A function that reads a release from the live cluster, or returns None for a snapshot."""

    def namespaces(self, default: str) -> Iterator[str]:
        yield self.call.flag_text("namespace") or default

    def parts(self, progress: ScriptProgress) -> Iterator[Command]:
        namespace = self.call.flag_text("namespace") or progress.server().snapshot.context_namespace
        action = _Action(self, ReleaseName(namespace or DEFAULT_NAMESPACE, self.release), progress)
        try:
            yield action.report()
            for flag in ONLY_IN_HELM_4:
                if flag in self.call.flags and self.renderer.workstation.has_helm_3:
                    raise RefusedError(
                        f"the installed Helm 3 has no flag --{flag}",
                        subject=Objection.UNKNOWN_FLAG.of(flag),
                    )
            yield from getattr(action, self.verb)()
        except RefusedError as error:
            yield action.report(refusals=[error])
        except UndecidedError as error:
            yield action.report(doubts=[error.doubt])
        except OutOfReachError as error:
            subject = Uncertainty.UNREACHABLE_CHART.of(action.release)
            yield action.report(doubts=[Doubt(str(error), subject, code=DoubtCode.NOT_READ)])
        except NotRenderedError as error:
            raise with_line_number(UnreadableError(str(error)), self.line) from None


class RenderingPhase(KnownResult, kw_only=True):
    """The part in which a command renders its chart.

    It changes nothing, but lets the search for a fix render the chart again with other values.
    """

    upgrade: Upgrade


class _Action(Record, dict=True):
    """One Helm command in one simulation. For each verb, a method of that name yields the parts."""

    command: HelmCommand
    release: ReleaseName
    progress: ScriptProgress

    def install(self) -> Parts:
        call = self.command.call
        history = self._history
        # --replace and `upgrade --install` may reuse the name of an uninstalled or failed release.
        can_reuse_name = history.status in (UNINSTALLED, FAILED) and (
            call.verb == "upgrade" or call.is_set("replace")
        )
        if history.revisions and not can_reuse_name:
            raise RefusedError(
                f"{self.release} exists already",
                "use helm upgrade --install",
                subject=Objection.EXISTS.of(self.release),
            )
        new = yield from self._render(base=None)
        yield from self._ensure_namespace()
        succeeds = yield from self._deploy("install", new, base=None)
        if not succeeds and self._undoes_failure:
            yield self.report(notes=["Helm then uninstalls the release"])
            yield from self.uninstall()
        return succeeds

    def upgrade(self) -> Parts:
        history = self._history
        if history.status == UNINSTALLED and self.command.call.is_set("install"):
            return (yield from self.install())
        if history.status == UNINSTALLED:
            raise self._not_installed_error("check its namespace, or add --install")
        if history.status.startswith("pending"):
            raise RefusedError(
                f"another operation on {self.release} is in progress",
                "wait for it, or end it with helm rollback",
                subject=Objection.BUSY_RELEASE.of(self.release),
            )
        last_good = history.last_successful
        base = last_good or history.newest
        new = yield from self._render(base)
        succeeds = yield from self._deploy("upgrade", new, base)
        if succeeds or not self._undoes_failure or last_good is None:
            return succeeds
        if last_good.content is None:
            doubt = _snapshot_doubt(
                "only the live cluster shows what Helm then rolls back to",
                subject=Uncertainty.HELM_ROLLBACK.of(),
            )
            yield self.report(doubts=[doubt])
        elif (yield from self._deploy("rollback", last_good, new)):
            yield self.report(notes=["Helm then rolls the release back"])
        else:
            yield self.report(notes=["Helm then rolls the release back, which fails too"])
        return False

    def rollback(self) -> Parts:
        history = self._history
        arguments = self.command.call.arguments
        requested = int(arguments[1]) if len(arguments) > 1 else 0
        if not history.revisions:
            raise self._not_installed_error("check its namespace")
        number = requested or history.last_number - 1  # to Helm, 0 means the previous revision
        target, _ = history.revisions.get(number, (None, ""))
        # A snapshot shows no revision numbers, and only the script's own revisions have content.
        if not history.is_complete and (requested or target is None or target.content is None):
            raise UndecidedError(
                f"only the live cluster shows the earlier revisions of {self.release}",
                DoubtCode.NOT_READ,
                subject=Uncertainty.RELEASE_HISTORY.of(self.release),
            )
        if target is None:
            raise RefusedError(
                f"{self.release} has no revision {number}",
                "see helm history",
                subject=Objection.NO_REVISION.of(self.release, number),
            )
        return (yield from self._deploy("rollback", target, history.newest))

    def uninstall(self) -> Parts:
        call = self.command.call
        history = self._history
        if history.status == UNINSTALLED:
            if not (history.revisions or (history.is_complete and call.is_set("ignore-not-found"))):
                raise self._not_installed_error("check its namespace")
            history.revisions.clear()  # at most the history was left, by --keep-history
            return True
        newest = history.newest
        if not (yield from self._run_hooks("pre-delete", newest, newest)):
            return False
        yield from self._delete(newest, keep=None, waits=self._waits)
        history.revisions[history.last_number] = newest, UNINSTALLED
        if not call.is_set("keep-history"):
            history.revisions.clear()
        return (yield from self._run_hooks("post-delete", newest, newest))

    def report(self, **facts: Any) -> Command:
        """Return a part that only reports `facts`: fields of `Request`, such as `notes`."""
        return KnownResult(**self._part_fields(), request=Request(**facts))

    def _part_fields(self, *named: RequestedObject) -> dict[str, Any]:
        """Return the constructor arguments that all parts share, for a part about these objects."""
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
    def _history(self) -> ReleaseHistory:
        """The release's revisions. The server keeps them for the later commands of the script."""
        server = self.progress.server()
        if self.release not in server.releases:
            if (live := self.command.installed(self.release)) is not None:
                # Each simulation adds revisions to its own copy.
                server.releases[self.release] = ReleaseHistory(dict(live.revisions))
            else:
                # In a snapshot, only annotated objects show that the release is installed.
                is_installed = any(
                    objects_of_release(server.snapshot, self.release.namespace, self.release.name)
                )
                server.releases[self.release] = ReleaseHistory(
                    {1: (ReleaseRevision(self.release), DEPLOYED)} if is_installed else {},
                    is_complete=False,
                )
        history: ReleaseHistory = server.releases[self.release]
        return history

    def _not_installed_error(self, hint: str) -> Exception:
        """Return the error for a missing release. A snapshot cannot prove that it is missing."""
        if self._history.is_complete:
            return RefusedError(
                f"{self.release} is not installed",
                hint,
                subject=Objection.NOT_FOUND.of(self.release),
            )
        return UndecidedError(
            f"no object in the input belongs to {self.release}",
            DoubtCode.NOT_READ,
            subject=Uncertainty.RELEASE.of(self.release),
        )

    @property
    def _undoes_failure(self) -> bool:
        return self.command.call.is_set("atomic") or self.command.call.is_set("rollback-on-failure")

    @property
    def _waits(self) -> bool:
        """Whether Helm waits for the release's objects, which --atomic implies."""
        wait = self.command.call.flag_text("wait", "false")
        return self._undoes_failure or wait not in ("false", "hookOnly")

    def _render(self, base: ReleaseRevision | None) -> Generator[Command, None, ReleaseRevision]:
        """Render the chart, and return the new revision. `base` is None for an install."""
        server = self.progress.server()
        line = self.command.line
        number = self._history.last_number + 1
        good_numbers = self._history.successful_numbers
        renderer = self.command.renderer.with_arguments(server.helm_arguments.get(line, ()))
        upgrade = Upgrade(line, self.release, renderer, number, base, server.release, good_numbers)
        yield RenderingPhase(**self._part_fields(), request=Request(), upgrade=upgrade)
        try:
            new = renderer.render_revision(self.release, number, base, server.release)
        except UnknownKindError as error:
            if server.written:  # an earlier command may have installed the kind's definition
                raise UndecidedError(
                    f"{error.message}, unless the script adds it",
                    subject=Uncertainty.SERVED_KIND.of(*error.subject.details),
                ) from None
            raise
        if base is None and new.has_crds and not self.command.call.is_set("skip-crds"):
            server.definitions.install(new.crds)
            server.definitions.may_bring_more = "the chart"
        if not self.command.call.is_set("take-ownership"):
            require_creatable(new, base, server, renderer.workstation)
        doubts = [_snapshot_doubt(clause, subject) for clause, subject in new.doubts]
        if clause := new.unchecked_schema:
            subject = Uncertainty.FAILED_RENDERING.of(self.release)
            doubts.append(Doubt(clause, subject, is_about_outcome=False, code=DoubtCode.NOT_READ))
        if not self._history.is_complete:
            doubts.append(
                _snapshot_doubt(_UNSEEN_REFUSALS_DOUBT, subject=Uncertainty.HELM_REFUSALS.of())
            )
        record = record_write(self.release, number, renderer.workstation.variable("HELM_DRIVER"))
        if record:
            doubts += record_doubts(
                self.release, record, new.content, renderer.chart, server.snapshot
            )
        server_side = self._is_server_side(base)
        doubts += repetition_doubts(new.content, is_created=base is None and not server_side)
        notes = [_DROPPED_VALUES_NOTE] if renderer.forgets_values(base) else []
        yield self.report(doubts=doubts, notes=notes, release_record=record)
        return replace(new, server_side=server_side)

    def _is_server_side(self, revision: ReleaseRevision | None) -> bool | None:
        """Return whether Helm applies server-side; None if that is not known.

        Without --server-side, Helm 4 does as it did for `revision`, and installs server-side.
        """
        if self.command.renderer.workstation.has_helm_3:
            return False
        by_default = revision.is_server_side if revision else True
        return {"true": True, "false": False}.get(
            self.command.call.flag_text("server-side"), by_default
        )

    def _ensure_namespace(self) -> Iterator[Command]:
        """Create the release's namespace if it is missing, or refuse without --create-namespace."""
        name = self.release.namespace
        if not self.progress.server().snapshot.lacks_namespace(name):
            return
        if not self.command.call.is_set("create-namespace"):
            raise RefusedError(
                f"no Namespace {name}",
                "add --create-namespace",
                subject=Objection.NO_NAMESPACE.of(name),
            )
        manifest = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        yield WriteManifests(
            **self._part_fields(*objects_in_document(manifest)), method=_CLIENT_SIDE_METHOD
        )

    def _deploy(self, event: str, new: ReleaseRevision, base: ReleaseRevision | None) -> Parts:
        """Replace the revision `base` with `new`. `event` is "install", "upgrade" or "rollback"."""
        assert new.content is not None
        succeeds = yield from self._run_hooks(f"pre-{event}", new, base)
        created = []
        if succeeds:
            created = self._new_objects(new.content, base)
            apply = self._make_apply_part(
                event, new.content, base, server_side=self._is_server_side(new)
            )
            succeeds = yield from self._run(apply)
        if succeeds and base is not None:
            yield from self._delete(base, keep=new.content.objects, waits=False)
        if succeeds and self._waits:
            succeeds = yield from self._wait_for(new.content)
        if succeeds:
            succeeds = yield from self._run_hooks(f"post-{event}", new, base)
        if not succeeds and created and self.command.call.is_set("cleanup-on-fail") and base:
            yield HelmDeletion(**self._part_fields(*created), waits=False)
            yield self.report(notes=["Helm then deletes the objects that it has created"])
        limit = 0 if event == "install" else self.command.history_limit
        self._history.add(new, DEPLOYED if succeeds else FAILED, limit=limit)
        return succeeds

    def _new_objects(
        self, content: RevisionContent, base: ReleaseRevision | None
    ) -> list[RequestedObject]:
        """Return the objects that `content` adds, which --cleanup-on-fail would delete again."""
        snapshot = self.progress.server().snapshot
        objects = content.objects
        if base is not None and base.content is not None:
            return [named for name, named in objects.items() if name not in base.content.objects]
        # Without the old manifests, this is only known for the kinds that snapshots hold.
        return [
            named
            for name, named in objects.items()
            if named.type and stored_object(named, name, snapshot) is None
        ]

    def _make_apply_part(
        self,
        event: str,
        content: RevisionContent,
        base: ReleaseRevision | None,
        *,
        server_side: bool | None,
    ) -> Command:
        """Return the part that writes the objects of `content` over those of `base`."""
        call = self.command.call
        server = self.progress.server()
        replaces = call.is_set("force") or call.is_set("force-replace")
        if replaces and server_side and base:
            raise RefusedError(
                "Helm cannot replace objects that it applies server-side",
                "use --force-conflicts instead, or add --server-side=false",
                subject=Objection.FORCED_REPLACEMENT.of(),
            )
        if call.is_set("force-conflicts") and server_side is False and base:
            raise RefusedError(
                "Helm cannot force conflicts for a release that it applies client-side",
                "add --server-side=true",
                subject=Objection.FORCED_REPLACEMENT.of("conflicts"),
            )
        if base and server_side:
            # The live objects show who owns each field, and so which conflicts there are.
            for named in base.live_objects.values():
                server.known.learn(named.in_namespace(self.release.namespace))
        method = WriteMethod(
            tool=HELM,
            verb=Verb.REPLACE if replaces else Verb.APPLY,
            mode=ApplyMode.of(server_side=server_side),
            is_strict=bool(server_side),
            forces_conflicts=call.is_set("force-conflicts"),
        )
        if base and (event == "rollback" or not base.is_server_side):
            # Helm first takes over the fields that it has written client-side. A dry run on the
            # real server cannot do that, so it sends the resulting object client-side instead.
            # Conflicts with other field managers are still found by the simulation.
            method = replace(method, dry_run_method=replace(method, mode=ApplyMode.CLIENT_SIDE))
        last_applied = base.content.objects if base and base.content else {}
        fields = self._part_fields(*content.objects.values())
        absent = () if event == "rollback" else self._absent_objects(content, base)
        return WriteManifests(
            **fields, method=method, last_applied=last_applied, known_absent=absent
        )

    def _absent_objects(
        self, content: RevisionContent, base: ReleaseRevision | None
    ) -> list[ObjectName]:
        """Return the new ConfigMaps and Secrets that cannot exist yet if Helm accepts the command.

        Helm refuses to write over an object that is no part of the release. But it adopts one that
        has the release's annotations, which an earlier revision may have left behind.
        """
        history = self._history
        if self.command.call.is_set("take-ownership"):
            return []
        if base is None and history.revisions:  # an earlier install has failed, or was removed
            return []
        if base is not None and (base.content is None or history.status != DEPLOYED):
            return []  # the old objects are unknown, or a failed revision may have left some
        installed = base.content.objects if base and base.content else {}
        server = self.progress.server()
        absent = []
        for name, named in content.objects.items():
            if name.kind not in CONFIG_KINDS or name in installed:
                continue
            may_be_left = HELM_KEEP.key in metadata_of(named.manifest).metadata.annotations
            was_read = server.snapshot.config_data_keys.get(name.as_tuple) is not None
            if not (may_be_left or was_read or server.is_known_to_exist(*name.as_tuple)):
                absent.append(name)
        return absent

    def _delete(
        self, revision: ReleaseRevision, keep: Collection[ObjectName] | None, *, waits: bool
    ) -> Iterator[Command]:
        """Delete the objects of a revision, except `keep` and those that an annotation protects.

        `keep` has the objects of the new revision, and is None in an uninstall.
        """
        snapshot = self.progress.server().snapshot
        cascade = self.command.call.flag_text("cascade")
        if revision.content is not None:
            objects = revision.content.objects
        else:
            items = objects_of_release(snapshot, self.release.namespace, self.release.name)
            objects = {ObjectName.of(item): RequestedObject.of(item) for item in items}
            yield self.report(notes=[UNSEEN_KINDS_NOTE])

        dropped = {name: named for name, named in objects.items() if name not in (keep or ())}
        kept: list[ObjectName] = []
        doubts: list[Doubt] = []
        for name, named in dropped.items():
            is_kept = is_kept_by_policy(
                name, named, snapshot, self.progress, is_uninstall=keep is None
            )
            if is_kept or is_kept is None:
                kept.append(name)
            if is_kept is None:
                message = f"Helm keeps {name} only if its chart has the annotation that says so"
                doubts.append(_snapshot_doubt(message, subject=Uncertainty.KEPT_BY_HELM.of(name)))
        if kept:
            note = f"Helm keeps {join_few_names(list(map(str, kept)))}"
            yield self.report(notes=[note], doubts=doubts)

        deleted = [named for name, named in dropped.items() if name not in kept]
        if any(named.kind.name == PersistentVolumeClaim.kind_name for named in deleted):
            yield self.report(notes=[_HOW_TO_KEEP_CLAIM])
        if deleted:
            yield HelmDeletion(
                **self._part_fields(*reversed(deleted)),
                waits=waits,
                is_pruning=bool(keep),
                timeout=self.command.timeout,
                orphans_dependents=cascade == "orphan",
                in_foreground=cascade == "foreground",
            )

    def _wait_for(self, content: RevisionContent) -> Parts:
        """Wait for the rollouts of a revision's workloads, as --wait does."""
        snapshot = self.progress.server().snapshot
        if doubts := list(unused_claim_doubts(content, snapshot)):
            yield self.report(doubts=doubts)
        workloads = []
        for name, named in content.objects.items():
            item = stored_object(named, name, snapshot)
            if isinstance(item, Rollable) and item.replaces_pods and not item.paused:
                workloads.append(named)
        command = self.command
        is_legacy = (
            command.call.flag_text("wait") == "legacy" or command.renderer.workstation.has_helm_3
        )
        condition = "mostly-rolled-out" if is_legacy else "rollout"
        wait = WaitFor(
            **self._part_fields(*workloads), condition=condition, timeout=command.timeout
        )
        return (yield from self._run(wait))

    def _run_hooks(
        self, event: str, revision: ReleaseRevision, last: ReleaseRevision | None
    ) -> Parts:
        """Run the hooks of `revision` for an event. `last` is the revision deployed before."""
        if self.command.call.is_set("no-hooks"):
            return True
        server_side = self._is_server_side(revision)
        timeout = self.command.timeout
        runner = HookRunner(revision, last, server_side, timeout, self.progress, self._part_fields)
        return (yield from runner.run(event))


def _snapshot_doubt(message: str, subject: DoubtSubject) -> Doubt:
    """Return a doubt about something that only the live cluster would show."""
    return Doubt(message, subject, is_about_outcome=False, code=DoubtCode.HELM_SNAPSHOT)
