"""`WriteMethod`: how a tool such as kubectl, Helm, Argo CD or Flux sends a manifest.

The same manifest can have different results. For example, `kubectl apply` keeps a field that
someone else has set, and `kubectl replace` removes it.
"""

from enum import Enum, auto
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.facts import RestoredRevision
from kschedx.model.api.meta import with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import RESTARTED_AT
from kschedx.model.ecosystem.deploy_tools import HELM, DeployTool


class Verb(Enum):
    """What a request does if the object exists. The values are the verbs of kubectl."""

    APPLY = "apply"
    """The manifest is merged into the object."""
    CREATE = "create"
    """The request fails."""
    REPLACE = "replace"
    """The manifest takes the place of the object."""


class ApplyMode(Enum):
    """Who merges a manifest, and keeps the record of its fields for the next apply.

    This matters for every verb. `kubectl create --save-config` leaves the record of a client-side
    apply, and Helm creates its hooks in the mode of the release.
    """

    CLIENT_SIDE = auto()
    SERVER_SIDE = auto()
    AS_LAST_TIME = auto()
    """The mode that the stored object shows, if it shows one."""
    SERVER_SIDE_BY_DEFAULT = auto()
    """The mode of Flux: the request is checked as a server-side one, but merged as last time."""

    @classmethod
    def of(cls, *, server_side: bool | None) -> ApplyMode:
        """Return the mode for the option --server-side, which is None if it is not stated."""
        if server_side is None:
            return cls.AS_LAST_TIME
        return cls.SERVER_SIDE if server_side else cls.CLIENT_SIDE

    def merges_server_side(self, owners: FieldOwners) -> bool | None:
        """Return whether the server merges into an object with these `owners`; None if unknown."""
        if self in (ApplyMode.CLIENT_SIDE, ApplyMode.SERVER_SIDE):
            return self is ApplyMode.SERVER_SIDE
        return owners.server_side


class WriteMethod(Record, kw_only=True):
    """How a deploy tool sends a manifest to the API server: the kind of request and its options."""

    verb: Verb = Verb.APPLY
    mode: ApplyMode = ApplyMode.AS_LAST_TIME
    tool: DeployTool | None = None
    """The deploy tool. None stands for whichever tool has applied the object last."""
    manager: str = ""
    """The name of the field manager; empty for the tool's usual name."""
    is_strict: bool = False
    """Whether an unknown field is refused. Otherwise the server drops it."""
    drops_unknown_fields: bool = False
    """Whether the tool omits unknown fields from its request, unless a value has a wrong type."""
    forces_conflicts: bool = False
    """Whether a server-side apply overwrites the fields of other managers, instead of failing."""
    removes_if_owner_unknown: bool = False
    """Whether a field that the manifest omits is assumed to be removed if its owner is unknown."""
    may_replace_variables: bool = False
    """Whether a pipeline may still replace variables and decrypt values in the manifest."""
    added_metadata: Value | None = None
    """The "labels" and "annotations" that the tool adds. They are only used for a dry run."""
    dry_run_method: WriteMethod | None = None
    """The method for a dry run on the real server; None to use this method.

    A dry run sometimes has to be sent differently to have the effect of the real request.
    """

    @property
    def may_be_client_side_apply(self) -> bool:
        """Whether the tool merges the manifest itself and sends a patch, or may do so."""
        may_be_client_side = self.mode in (ApplyMode.CLIENT_SIDE, ApplyMode.AS_LAST_TIME)
        return self.verb is Verb.APPLY and may_be_client_side

    def is_server_side_apply(self, owners: FieldOwners) -> bool:
        """Return whether the request is known to be a server-side apply.

        `owners` are the field owners of the stored object, which show how it was applied before.
        """
        # Helm creates its hooks with an apply, and not with a create request.
        is_apply = self.verb is Verb.APPLY or (self.verb is Verb.CREATE and self.tool is HELM)
        if self.mode is ApplyMode.AS_LAST_TIME:
            return is_apply and bool(owners.server_side)
        return is_apply and self.mode is not ApplyMode.CLIENT_SIDE


class RolloutIntent(Record, kw_only=True):
    """What `kubectl rollout restart` or `undo` means by its edit. No manifest can state that.

    The document does not show it. The restart's annotation looks like any other, and a template
    from a snapshot file lacks the fields in which two revisions may differ.
    """

    is_restart: bool = False
    revision: str = ""
    """The revision that the edit restores, if the input lacks some fields of its template."""

    def mark(self, template: PodTemplate) -> PodTemplate:
        """Return a written template with the facts that follow from the edit."""
        if self.is_restart:
            template = with_facts(
                template, restart=template.metadata.annotations.get(RESTARTED_AT, "")
            )
        if self.revision:
            template = with_facts(template, restored_revision=RestoredRevision(self.revision))
        return template


NO_INTENT: Final = RolloutIntent()


def next_restart_time(*templates: PodTemplate) -> str:
    """Return a value for the restart's annotation that none of the templates has.

    kubectl writes the current time. Any other new value has the same effect.
    """
    earlier = (template.metadata.annotations.get(RESTARTED_AT, "") for template in templates)
    return f"{max(earlier, key=len)} later".lstrip()
