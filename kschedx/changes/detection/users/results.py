"""Runs the search for the users of all that a change takes away."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property

from kschedx.base.nested_values import text_at
from kschedx.base.record import replace
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.target import SAME
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.pod_addresses import used_addresses
from kschedx.changes.detection.net_changes import NetChange, net_changes, with_known_start
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.users.bounds import kinds_to_list, unseen_users
from kschedx.changes.detection.users.definitions import defined_kind, lost_objects
from kschedx.changes.detection.users.grants import refused_references, touches_grants
from kschedx.changes.detection.users.listeners import may_refuse_routes, refused_routes
from kschedx.changes.detection.users.needs import Need, needs_of
from kschedx.changes.detection.users.new_names import missing_target, new_names_in
from kschedx.changes.detection.users.objects import Identity, ObjectsAfter
from kschedx.changes.detection.users.rights import LostRights, takes_rights
from kschedx.changes.detection.users.search import UserSearch
from kschedx.changes.detection.users.taken import Part, Taken, taken_by
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Service
from kschedx.model.api.object_references import GATEWAY_API, group_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.custom_resources import INSTALLS_DEFINITIONS
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.definition_files import DEFINITION
from kschedx.model.snapshot.listed_objects import INGRESS_CLASS, searched_custom_kinds
from kschedx.model.snapshot.served_api import ServedKind


class Losses:
    """What one change takes away, and who needs it."""

    def __init__(self, result: ChangeResult) -> None:
        self._result = result
        self._changes = changes = result.derived(net_changes)
        cluster = result.before
        altered = list(with_known_start(changes.values()))
        written = result.world.snapshot.written_config
        self._taken = [each for c in altered for each in taken_by(c, written(*c.name.as_tuple))]
        self._of_rights = list(filter(takes_rights, altered))
        self._written = [
            each
            for each in changes.values()
            if not (each.is_deleted or each.is_hook or each.has_pods or each.is_unchanged)
            if result.knows_earlier_state
        ]
        deleted = (each for each in altered if each.is_deleted)
        self._of_grants = list(filter(touches_grants, (*self._written, *deleted)))
        self._may_refuse_routes = any(map(may_refuse_routes, self._written))
        objects = ObjectsAfter(cluster, changes, self._kinds_to_list())
        self._linked = LinkedChange.of(result)
        names = (taken.change.name for taken in self._taken)
        of_configs = {name.namespace for name in names if name.kind in CONFIG_KINDS}
        self.search = UserSearch(
            objects, self._linked.after, of_configs if cluster.api.is_live else ()
        )

    @cached_property
    def restarted(self) -> Collection[ObjectName]:
        """The workloads that get new pods in this change."""
        written = (write.name for write in self._result.writes if write.starts_rollout)
        targets = self._result.targets
        return {*written, *(each.shown_name for each in targets if each.difference != SAME)}

    def _kinds_to_list(self) -> list[ServedKind]:
        cluster = self._result.before
        losing = [*(taken.change for taken in self._taken), *self._of_rights]
        definitions = (each for each in losing if each.name.kind == DEFINITION and each.is_deleted)
        kinds = kinds_to_list((each for each in losing if each.name.kind != DEFINITION), cluster)
        kinds += (defined_kind(each, cluster) for each in definitions)
        if self._of_grants or self._may_refuse_routes:
            kinds += (each for each in searched_custom_kinds(cluster) if each.group == GATEWAY_API)
        if self._written and not cluster.api.is_live:  # the lists of a file cost no request
            kinds += (INGRESS_CLASS, *searched_custom_kinds(cluster))
        return list(dict.fromkeys(kinds))

    def other_users_of(self, change: NetChange) -> Iterator[Identity]:
        """Yield the objects that need an altered one, although no field of theirs names it."""
        yield from self._users_in_needs.get(change.name, ())
        if change.name.kind == Service.kind_name:
            yield from self._clients_by_service.get(change.name, ())

    @cached_property
    def _users_in_needs(self) -> Mapping[ObjectName, Sequence[Identity]]:
        users = defaultdict[ObjectName, list[Identity]](list)
        for found in self._all_results:
            if isinstance(found, Need):
                users[found.origin.object] += found.users
        return users

    @cached_property
    def _clients_by_service(self) -> Mapping[ObjectName, Sequence[Identity]]:
        namespaces = {name.namespace for name in self._changes if name.kind == Service.kind_name}
        clients = defaultdict[ObjectName, list[Identity]](list)
        for used in used_addresses(self._linked.after, sorted(namespaces)):
            clients[used.service_name].append(Identity("", *used.client.name.as_tuple))
        return clients

    def results(self) -> Iterator[Need | Doubt]:
        """Yield the needs that are no longer met, and the doubts about what could not be seen."""
        return map(self._unless_handed_over, self._all_results)

    @cached_property
    def _all_results(self) -> Sequence[Need | Doubt]:
        return list(self._find_results())

    def _find_results(self) -> Iterator[Need | Doubt]:
        for taken in self._taken:
            yield from self._results_for(taken)
        rights = LostRights(self.search)
        for change in self._of_rights:
            if not self._goes_with_app(change) and (clause := rights.describe(change)):
                yield self._doubt(change, DoubtCode.RIGHTS, clause)
        if self._of_grants:
            yield from refused_references(self.search.objects, self._of_grants)
        if self._may_refuse_routes:
            yield from refused_routes(self.search.objects)
        for change in self._written:
            for new in new_names_in(change, self.search.objects.identity_in(change)):
                may_be_made = self._linked.may_make_services_in(change.name.namespace)
                if found := missing_target(new, self.search, may_be_made=may_be_made):
                    yield found

    def _results_for(self, taken: Taken) -> Iterator[Need | Doubt]:
        change = taken.change
        if change.name.kind == DEFINITION:
            if change.is_deleted:
                yield from lost_objects(change, self.search.objects)
            return
        if needs := list(needs_of(taken, self.search)):
            yield from needs
        elif taken.part is Part.OBJECT:
            for code, clause in unseen_users(change, self.search):
                if not (code is DoubtCode.TRAFFIC and self._goes_with_app(change)):
                    yield self._doubt(change, code, clause)
                    return

    def _unless_handed_over(self, found: Need | Doubt) -> Need | Doubt:
        """Turn a need into a doubt if an unrendered chart may take the object over."""
        if isinstance(found, Doubt) or not self._changes[found.origin.object].is_deleted:
            return found
        if (deployer := self._changed_deployer) is None:
            return found
        origin = replace(
            found.origin, headline=f"unless {deployer} makes it, {found.origin.headline}"
        )
        return Doubt.of(origin, DoubtCode.REFERENCE, is_about_outcome=False)

    @cached_property
    def _changed_deployer(self) -> str | None:
        for change in self._written:
            document = change.after.document
            if (group_of(document), text_at(document, "kind")) in INSTALLS_DEFINITIONS:
                return str(self.search.objects.identity_in(change))
        return None

    def _goes_with_app(self, change: NetChange) -> bool:
        """Return whether a command deletes an object with workloads, and so on purpose."""
        return change.name in self._deleted_with_app

    @cached_property
    def _deleted_with_app(self) -> Collection[ObjectName]:
        ends = (command.end for command in self._result.commands)
        removals = (
            end
            for end in ends
            if isinstance(end.command, DeleteObjects) and end.command.removes_app
        )
        return {write.name for end in removals for write in end.request.untracked_deletions}

    def _doubt(self, change: NetChange, code: DoubtCode, clause: str) -> Doubt:
        target = self.search.objects.identity_in(change)
        what = str(target) if target.name else f"{target.kind} objects"
        action = f"deletes {what}" if change.is_deleted else f"takes rights from {what}"
        origin = RiskOrigin(target.shown_name, f"the change {action}, and {clause}", about="effect")
        subject = Uncertainty.EFFECT_OF_DELETION.of(code)
        doubt = Doubt("", subject, is_about_outcome=False, code=code, objects=(change.name,))
        return doubt.with_origin(origin)
