"""ApplyRelease: the part of a Helm command that writes objects, merged and judged as in `check`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.api.core import Service
from kschedx.api.json_patch import as_document
from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.api.workloads.job import CronJob
from kschedx.apiserver.server import Server
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.check.delivery import Delivery
from kschedx.check.refusals import other_manager, refusals_with_fixes, refused_fields
from kschedx.cluster.references import ObjectName
from kschedx.deploy.commands import WriteManifests
from kschedx.deploy.contents import contents_after_write
from kschedx.deploy.errors import RefusedError
from kschedx.deploy.helm.revisions import Content
from kschedx.deploy.request import Request
from kschedx.deploy.selection import Named
from kschedx.deploy.treatment import Treatment
from kschedx.ecosystem.deploy_tools import HELM
from kschedx.fixes.commands import kschedx
from kschedx.repository.builds import mappings
from kschedx.snapshot.admission.merge import merge_manifest, overwritten_fields, union
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.kinds import APPLIED, MERGED, Kind
from kschedx.snapshot.snapshot import Contents, key_of

_NODE_PORTS: Final = range(30000, 32768)


class ApplyRelease(WriteManifests, kw_only=True):
    """Creates or updates each object of a revision. Helm goes on after one is refused."""

    content: Content
    base: Content | None
    live: Mapping[ObjectName, Named]
    """The objects with the managers of their fields; empty unless Helm applies server-side."""
    delivery: Delivery
    replaces: bool = False
    """Whether each object is replaced as a whole, as with --force."""

    def send(self, server: Server) -> Request:
        refusals = dict(self._refusals(server))
        accepted = (named for name, named in self.content.objects.items() if name not in refusals)
        rest = replace(self, selection=replace(self.selection, named=tuple(accepted)))
        request = WriteManifests.send(rest, server)
        request.refusals.extend(refusals.values())
        for name, field in refused_fields(self.delivery, certain=False):
            request.unknown.append(f"{name}: {field.message}")
        request.unknown.extend(self._possible_refusals(server))
        return request

    def _if_none_matches(self, server: Server, request: Request) -> None:
        return

    def _refusals(self, server: Server) -> Iterator[tuple[ObjectName, RefusedError]]:
        for name, field, fix in refusals_with_fixes(self.delivery, None):
            hint = fix.action_as_clause if fix else None
            if field.has_way_out:
                hint = f"keep the old value, or see the steps that {self._check_command} gives"
            yield name, RefusedError(f"the API server refuses {name}: {field.message}", hint)
        for name, manager, fields in () if self.force_conflicts else self._conflicts(server):
            problem = f"it conflicts with {manager}, which has set {join_names(fields)} of {name}"
            hint = "state the same in the values, or add --force-conflicts to overwrite it"
            yield name, RefusedError(problem, hint)

    @property
    def _check_command(self) -> str:
        return kschedx("check", "CHART", options=("--release", self.content.release.name))

    def _conflicts(self, server: Server) -> Iterator[tuple[ObjectName, str, list[str]]]:
        """Yield each object of which another manager owns fields that the revision changes."""
        for name, named in self.content.objects.items():
            if name not in self.live or server.may_have_written(name):
                continue
            live = self.live[name].manifest
            stated = {**(named.manifest or {}), "status": {}}  # which an apply ignores
            if isinstance(named.kind, Kind) and named.kind.type in APPLIED:
                stated["spec"] = {}  # the delivery has judged it
            for entry in mappings(value_at(live, "metadata.managedFields")):
                if (manager := entry.get("manager", "")) != HELM.manager:
                    owned = union([entry.get("fieldsV1", {})])
                    if fields := list(overwritten_fields(owned, live, stated)):
                        yield name, manager, fields
        for target in self.delivery.targets:
            if target.conflicts:
                fields = [f"spec.{field}" for field in target.overwrites]
                yield target.shown, other_manager(target) or "another client", fields

    def _possible_refusals(self, server: Server) -> Iterator[str]:
        for name, named in self.content.objects.items():
            if name in server.edited and self.is_strict and not self.force_conflicts:
                yield f"the script's own change of {name} may be a conflict for Helm"
            for port in sorted(_node_ports(named.manifest) - _node_ports(self._last(named))):
                if port not in _NODE_PORTS:  # an option of the API server, which nobody can read
                    yield f"the nodePort {port} of {name} is outside the usual range"

    def _last(self, named: Named) -> Mapping[str, Any] | None:
        """Return the manifest that an object has in the base."""
        last = self.base.objects.get(self.content.name_of(named)) if self.base else None
        return last.manifest if last else None

    def _is_as_before(self, named: Named) -> bool:
        """Return whether nothing but the metadata changes, as it does with each new chart."""
        last, blank = self._last(named), {"metadata": None}
        return last is not None and {**last, **blank} == {**(named.manifest or {}), **blank}

    def _send(self, named: Named, kind: Kind, server: Server, request: Request) -> None:
        if not (kind.type in (CronJob, Pod, Service) and self._is_as_before(named)):
            super()._send(named, kind, server, request)

    def _send_unread(
        self, named: Named, treatment: Treatment, server: Server, request: Request
    ) -> None:
        if not self._is_as_before(named):
            super()._send_unread(named, treatment, server, request)
        if treatment is Treatment.REFERRED_TO and (last := self._last(named)) is not None:
            old, new = (
                contents_after_write(each, None, replaces=True).keys
                for each in (last, named.manifest)
            )
            request.rewritten[self._address(named, server)] = Contents(
                keys={**dict.fromkeys(old, False), **new}
            )

    def _merged(
        self, old: Object, manifest: dict[str, object], server: Server, request: Request
    ) -> dict[str, object]:
        applier, live = self.delivery.applier, server.document(old)
        stated = applier.manifests.get(type(old), key_of(old))
        metadata = merge_manifest(manifest["metadata"], live["metadata"], client_side=True)
        whole = {**server.comparable(old, manifest), "metadata": metadata}
        if self.replaces and isinstance(old, PersistentVolumeClaim):
            return whole  # it lacks what the cluster has filled in, such as the volume
        if stated is not None and isinstance(old, MERGED):
            return whole | {"spec": as_document(applier.spec_after(old, stated)).get("spec")}
        if stated is None or self.replaces or not isinstance(old, APPLIED):
            return whole
        return whole | {"spec": applier.update(old, stated).specs[0][1]}


def _node_ports(manifest: Any) -> set[int]:
    ports = (each.get("nodePort") for each in mappings(value_at(manifest, "spec.ports")))
    return {port for port in ports if port and isinstance(port, int)}
