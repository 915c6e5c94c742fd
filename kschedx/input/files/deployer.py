"""What a repository shows about the way in which one of its objects is deployed.

For example, an Argo CD Application names the tool for its objects, and with it the rules for their
hooks and for their deletion.
"""

from kschedx.base.record import Record
from kschedx.model.ecosystem.deploy_tools import DeployTool


class Deployer(Record):
    """The release, application or kustomization that deploys an object, and how it does that."""

    name: str
    tool: DeployTool | None = None
    """The tool, if an object such as an Argo CD Application names it; None if any may deploy."""
    has_waves: bool = True
    """Whether the objects may be ordered by the sync waves of Argo CD."""
    may_be_helm: bool = True
    """False if Helm cannot deploy the objects, because they come from a kustomization."""
    creates_namespace: bool = True
    """Whether the deploy may create a namespace that is missing."""
    is_server_side: bool = False
    """Whether the objects are known to be applied server-side."""
    is_deleted_first: bool = False
    """Whether the object's earlier deployer deletes it before this one applies it."""
    kept_fields: tuple[str, ...] = ()
    """The fields that the deploy leaves as the cluster has them, such as "spec.replicas"."""
    options_at_pruning: tuple[str, ...] = ()
    """The sync options that the Argo CD Application has after the change.

    This is set only for the manifests from before the change, whose objects may get pruned.
    """
