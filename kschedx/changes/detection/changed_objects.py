"""Lists the objects that a change creates, alters or deletes, so that nobody needs a diff for that.

The users of an object come from the same search as the risks. The list itself asks for nothing.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_all, plural_of_kind
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.assumptions import field_name
from kschedx.changes.detection.net_changes import NetChange, net_changes
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.change_list import ChangeAction, ObjectChange
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS, DATA_FIELDS
from kschedx.replay.apiserver.merging.differences import FieldChange
lazy from kschedx.changes.detection.users.objects import Identity
lazy from kschedx.changes.detection.users.results import Losses
lazy from kschedx.changes.detection.users.search import Use, UserSearch


def changed_objects(result: ChangeResult) -> tuple[ObjectChange, ...]:
    """Return an entry for each object that differs in the end, or may."""
    if not result.knows_earlier_state:
        return ()
    from_files = {write.name for write in result.options.writes}
    for command in result.commands:
        sent = command.end.command
        has_files = any(named.file for named in sent.selection.requested_objects)
        if has_files or command.prunes or sent.program != "kubectl":
            from_files.update(write.name for write in command.end.request.sent_writes)
    entries = (
        _entry_for(each, result, is_typed=each.name not in from_files)
        for each in result.derived(net_changes).values()
    )
    return tuple(chain.from_iterable(entries))


def _entry_for(
    change: NetChange, result: ChangeResult, *, is_typed: bool
) -> Iterator[ObjectChange]:
    """Yield the entry of an object. `is_typed` says that the user's command line names it."""
    action = _action_of(change)
    fields = _changed_fields(change) if action is ChangeAction.UPDATED else ()
    if action is None or (action is ChangeAction.UPDATED and not fields):
        return
    named = change.requested_object
    entry = ObjectChange(action, without_api_group(change.name), fields, is_obvious=is_typed)
    is_altered = action in (ChangeAction.DELETED, ChangeAction.UPDATED)
    shows_users = is_altered and not entry.changes_only_metadata
    if not (change.may_be_named and (shows_users or named.kind.is_custom)):
        yield entry
        return
    losses = result.derived(Losses)
    search = losses.search
    target = search.objects.identity_in(change)
    entry = replace(entry, object=target.shown_name)
    if shows_users:
        uses = search.uses_of(target)
        users = list(dict.fromkeys((*(use.user for use in uses), *losses.other_users_of(change))))
        used_by = _describe_users(users) or (_no_user(search, target) if change.is_deleted else "")
        if not change.is_deleted and _keep_old_values(uses, losses.restarted):
            used_by += ", as variables: read at the next start"
        names = tuple(user.shown_name for user in users)
        entry = replace(
            entry, users=names, used_by=used_by, is_obvious=entry.is_obvious and not used_by
        )
    yield entry


def _action_of(change: NetChange) -> ChangeAction | None:
    """Return None if the object is the same in the end, or is there only for a time."""
    if change.is_deleted:
        return None if change.before.is_absent or change.is_hook else ChangeAction.DELETED
    if change.is_unchanged:
        return None
    if change.before.is_absent:
        return ChangeAction.CREATED
    is_edit = change.requested_object.manifest is None
    old = change.writes[0].before  # unlike `change.before`, what the write was compared with
    is_compared = is_edit or old.document or old.typed_object
    return ChangeAction.UPDATED if is_compared else ChangeAction.WRITTEN


def _changed_fields(change: NetChange) -> tuple[str, ...]:
    names = dict.fromkeys(_name_of_field(each, change) for each in change.field_changes)
    return tuple(sorted(names, key=lambda name: name in ("labels", "annotations")))


def _name_of_field(field: FieldChange, change: NetChange) -> str:
    path = field.path
    if change.name.kind in CONFIG_KINDS and path[0] in DATA_FIELDS:
        return ".".join(("data", *path[1:2]))
    if path[:3] == ("spec", "template", "metadata"):
        return f"pod {field_name(field)}"
    return field_name(field)


def _no_user(search: UserSearch, target: Identity) -> str:
    objects = search.objects
    gaps = (objects.why_unlisted(kind, target.namespace) for kind in objects.listed_kinds)
    unlisted = sum(gap is not None for gap in gaps) if objects.cluster.api.is_live else 0
    if unlisted:
        return f"none found, but {format_count(unlisted, 'kind')} could not be listed"
    return "no object that was read"


def _describe_users(users: Sequence[Identity]) -> str:
    """Return words such as "3 Ingresses", or the name of the only user."""
    counts = Counter(user.kind for user in users)
    words = [
        f"{count} {inflect(count, kind, plural_of_kind(kind))}" for kind, count in counts.items()
    ]
    return str(users[0]) if len(users) == 1 else join_all(words)


def _keep_old_values(uses: Sequence[Use], restarted: Collection[ObjectName]) -> bool:
    """Return whether running pods have an object's values as variables, and are not replaced."""
    return any(
        use.pods and use.user.shown_name not in restarted and not use.reference.is_setting
        for use in uses
        if "env" in use.reference.path or "envFrom" in use.reference.path
    )
