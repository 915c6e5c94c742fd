"""`ManifestCheck`: what the API server finds in a manifest before it merges it into the object.

That is a kind which it does not serve, an unknown field, a value of a wrong type, and a uid or a
resourceVersion that is not the stored object's.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Final

from kschedx.base.nested_values import Address, value_at
from kschedx.base.record import Record, replace
from kschedx.model.api.node import Node
from kschedx.model.api.release import Release, is_older
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import ANY, Schema, Value
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.replay.apiserver.definitions.lookup import KindLookup
from kschedx.replay.apiserver.merging.differences import WRITABLE_METADATA
from kschedx.replay.apiserver.merging.merge import without_ignored_nulls
from kschedx.replay.apiserver.method import ApplyMode, WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Version
from kschedx.replay.apiserver.validation.api_versions import refusal_if_not_served
from kschedx.replay.apiserver.validation.fields import SchemaCheck
from kschedx.replay.apiserver.validation.preconditions import (
    dropped_resource_version,
    outdated_fields,
    uid_without_object,
)
from kschedx.replay.apiserver.validation.refusals import as_invalid, is_placeholder
from kschedx.replay.apiserver.validation.rules import RuleViolation
from kschedx.replay.apiserver.write import Validation, schema_in

_VALIDATES_FIELDS: Final = 25
"""The first minor version whose server finds unknown fields.

Before that, kubectl looked for them itself, and skipped those with the value null.
"""


def minor_for_fields(release: Release) -> int | None:
    """Return the release whose fields count; None if it is a guess, so that those of all count."""
    return None if release.is_assumed else release.minor


class ManifestCheck(Record, dict=True):
    """One manifest, and what the server knows when it arrives."""

    named: RequestedObject
    method: WriteMethod
    release: Release
    kind: KindLookup
    stored: Version
    owners: FieldOwners
    has_real_identity: bool
    """Whether `stored` shows the uid and the resourceVersion that the real object has, if any."""

    def run(self) -> tuple[Validation, Value]:
        """Return what is found, and the part of the manifest that the server uses."""
        method = self.method
        manifest = dict(self.named.manifest or {})
        version = str(manifest.get("apiVersion") or "")
        kind = str(manifest.get("kind") or "")
        unserved = refusal_if_not_served(version, kind, self.release) or self.kind.refusal
        problems = [unserved] if unserved else []
        has_name = any(value_at(manifest, f"metadata.{key}") for key in ("name", "generateName"))
        if not has_name and self.schema is not ANY:
            problems.append(as_invalid(RuleViolation(("metadata", "name"), "is required")))
        # SOPS adds the top-level key "sops" to a manifest that it encrypts.
        is_encrypted = method.may_replace_variables and manifest.pop("sops", None) is not None

        check = self._check(manifest)
        for violation in check.wrong_types:
            # A variable, as in `replicas: ${COUNT}`, may get the right type before it is sent.
            if not (method.may_replace_variables and is_placeholder(violation.judged_value)):
                problems.append(as_invalid(violation))
        sent_paths = self._unknown_fields_sent() if check.unknown else ()
        unknown = tuple(
            as_invalid(violation, ValidationFault.UNKNOWN_FIELD)
            for violation in check.unknown
            if violation.segments in sent_paths
        )
        if check.repeated and method.is_server_side_apply(self.owners):
            problems += map(as_invalid, check.repeated)
        if self.has_real_identity:
            problems += self._failed_preconditions(manifest)

        validation = Validation(
            problems=tuple(problems),
            is_malformed=is_encrypted or bool(check.wrong_types),
            why_untested=self.kind.why_unsure,
        )
        # Unknown fields are left out by the tool, or refused by the server, or else ignored by it.
        if method.drops_unknown_fields and not check.wrong_types:
            validation = replace(validation, dropped_by_tool=unknown)
        elif method.is_strict:
            validation = validation.with_problems(unknown)
        else:
            validation = replace(validation, ignored_by_server=unknown)
        return validation, self._writable_part(check.pruned)

    @cached_property
    def schema(self) -> Schema:
        definition = self.kind.definition
        return definition.schema if definition else schema_in(dict(self.named.manifest or {}))

    def _check(self, manifest: Value) -> SchemaCheck:
        return SchemaCheck(manifest, self.schema, minor_for_fields(self.release))

    def _failed_preconditions(self, manifest: Value) -> Iterator[InvalidField]:
        """Yield the refusals that a uid or a resourceVersion in the manifest causes."""
        method = self.method
        if not self.stored.document:
            if method.is_server_side_apply(FieldOwners()):
                yield from uid_without_object(manifest)
            return
        yield from outdated_fields(manifest, self.stored.document)
        if method.may_be_client_side_apply and method.tool in (KUBECTL, None):
            # `owners.by` is set if a deploy tool, such as Argo CD, has made the last apply.
            was_applied_by_kubectl = self.owners.server_side is False and not self.owners.by
            if method.tool or was_applied_by_kubectl:
                yield from dropped_resource_version(self.named, self.stored.document)

    def _unknown_fields_sent(self) -> set[Address]:
        """Return the paths of a manifest's unknown fields, except the nulls that the tool drops."""
        manifest = dict(self.named.manifest or {})
        schema = schema_in(manifest)
        if (
            is_older(self.release.unsupported_version, _VALIDATES_FIELDS)
            and self.method.mode is ApplyMode.CLIENT_SIDE
        ):
            manifest = without_ignored_nulls(manifest, None, schema)
        elif self.method.may_be_client_side_apply:
            manifest = without_ignored_nulls(manifest, self.stored.document or None, schema)
        return {violation.segments for violation in self._check(manifest).unknown}

    def _writable_part(self, manifest: Value) -> Value:
        """Return a manifest without the metadata and the status that only the server sets."""
        named = self.named
        all_metadata = manifest.get("metadata") or {}
        metadata = {key: all_metadata[key] for key in WRITABLE_METADATA if key in all_metadata}
        metadata["name"] = named.name
        if namespace := named.object_name.namespace:
            metadata["namespace"] = namespace
        writable = manifest | {"metadata": metadata}
        definition = self.kind.definition
        # A Node is created with its status, which has its capacity.
        if not (named.type is Node or (definition and not definition.kind.has_status_subresource)):
            writable.pop("status", None)
        return writable
