"""CustomResourceDefinitions for tests."""

from kschedx.input.files.gitops_objects import GITOPS_KINDS
from kschedx.model.snapshot.served_api import ServedKind, needs_definition
from kschedx.replay.apiserver.definitions.lookup import Definition, KindLookup

ANYTHING = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def accept_all(_definitions, api_version, kind):
    """Stand in for the files of --definitions, as if they had each kind without any rule."""
    is_of_gitops = (api_version.partition("/")[0], kind) in GITOPS_KINDS  # these have own rules
    if is_of_gitops or not needs_definition(api_version):
        return KindLookup()
    served = ServedKind(api_version, kind, f"{kind.lower()}s", is_namespaced=True)
    return KindLookup(Definition(served, ANYTHING))


def definition(spec=ANYTHING, kind="Topic", group="queue.example", **versions):
    """Return a definition with this schema for `spec`. `versions` say which are served."""
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    plural = f"{kind.lower()}s"
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural, "shortNames": [plural[:2]]},
            "versions": [
                {"name": name, "served": served, "storage": name == "v1", "schema": schema}
                for name, served in (versions or {"v1": True}).items()
            ],
        },
    }
