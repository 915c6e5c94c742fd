"""The types of the parameters that several MCP tools have, each with its text for the agent."""

from typing import Annotated, Final

from pydantic import Field

Namespace = Annotated[str | None, Field(description="Only this namespace. Default: all.")]
Proof = Annotated[
    str | None, Field(description="The proof of a statement of the last answer, to see its facts.")
]
Manifests = Annotated[str, Field(description="Kubernetes manifests as YAML or JSON, not a path.")]
NodeSelector = Annotated[
    str, Field(description="Or the nodes with these labels: topology.kubernetes.io/zone=b.")
]
AS_KUBECTL: Final = Field(description="As the option of kubectl drain.")
KubectlSeconds = Annotated[
    int, Field(description="As the option of kubectl drain, in seconds.", ge=0)
]
BaseManifests = Annotated[
    str, Field(description="The manifests that were applied last, so that removals are known.")
]
WithObjects = Annotated[
    str,
    Field(
        description="What if: add these objects to a copy of the cluster, or replace existing "
        "ones. YAML or JSON, not a path."
    ),
]
WithoutObjects = Annotated[
    list[str] | None,
    Field(description="What if: remove these objects, each as KIND/[NAMESPACE/]NAME."),
]
AddNodes = Annotated[
    list[str] | None,
    Field(description="What if: add nodes, each as POOL=N, POOL:ZONE=N or NODE=N."),
]
