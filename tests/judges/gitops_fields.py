"""Writes the table of the fields of Argo CD's and Flux's objects, with their types, from the CRDs.

    python -m tests.judges.gitops_fields CRD_FILE... >kschedx/model/api/gitops_fields.tsv

The table is from manifests/crds of argo-cd 3.6.0, and from config/crd/bases of kustomize-controller
1.9.4 and helm-controller 1.6.3. Its format is that of api_fields.tsv.
"""

import sys
from pathlib import Path

from kschedx.input.files.settings_file import read_value
from kschedx.model.api.schema import GITOPS_TYPE


def type_of(schema, key, names):
    """Return the type of the field `key`. `names` collects a name for each type of object."""
    if schema.get("x-kubernetes-int-or-string"):
        return "integer-or-string"
    if schema.get("x-kubernetes-preserve-unknown-fields"):
        return "any"
    if schema["type"] == "array":
        return "[]" + type_of(schema["items"], key, names)
    if schema["type"] == "integer":
        return schema.get("format", "int64")
    if schema["type"] != "object":
        return schema["type"]
    if "additionalProperties" in schema:
        return "{}" + type_of(schema["additionalProperties"], key, names)
    if "properties" not in schema:
        return "any"
    fields = " ".join(
        f"{name}:{type_of(field, name, names)}" for name, field in schema["properties"].items()
    )
    namesakes = sum(name.startswith(f"{GITOPS_TYPE}{key}-") for name in names.values())
    return names.setdefault(fields, f"{GITOPS_TYPE}{key}-{namesakes + 1}")


def main(paths):
    names = {}
    for path in sorted(paths, key=lambda path: Path(path).name):
        crd = read_value(path)["spec"]
        for version in crd["versions"]:
            fields = version["schema"]["openAPIV3Schema"]["properties"]
            spec = type_of(fields["spec"], "spec", names)
            others = " ".join(f"{name}:any" for name in fields if name != "spec")
            kind = f"{crd['group']}/{version['name']}/{crd['names']['kind']}"
            sys.stdout.write(f"{GITOPS_TYPE}{kind}\t{others} spec:{spec}\n")
    for fields, name in names.items():
        sys.stdout.write(f"{name}\t{fields}\n")


if __name__ == "__main__":
    main(sys.argv[1:])
