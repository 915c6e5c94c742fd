"""Writes the table of the fields of Kubernetes' own kinds, from the API's OpenAPI schemas.

python -m tests.judges.api_fields 1.30.14 1.31.0 1.32.0 1.33.0 1.34.3 1.35.0 1.36.0 1.37.3 1.38.0

It needs Go, to download these releases. The table has every field that any of them knows, with its
type and the way in which it is merged. Name each minor release, oldest first: a field that is newer
than its type gets the option `since`, and one that was removed from its type gets `until`.
"""

import json
import subprocess
import sys
import tempfile
import zipfile
from collections import defaultdict
from pathlib import Path

TABLE = Path(__file__).parents[2] / "kschedx/model/api/api_fields.tsv"
SCALARS = {"Quantity": "quantity", "IntOrString": "integer-or-string"}
FORMATS = ("byte", "int32", "int64")


def definitions_of(version):
    module = f"k8s.io/kubernetes@v{version}"
    command = ["go", "mod", "download", "-json", module]
    done = subprocess.run(command, capture_output=True, check=False, cwd=tempfile.gettempdir())
    with zipfile.ZipFile(json.loads(done.stdout)["Zip"]) as archive:
        return json.loads(archive.read(f"{module}/api/openapi-spec/swagger.json"))["definitions"]


def type_of(schema, definitions, table):
    """Return the name of a type, and add the rows that it needs."""
    if "items" in schema:
        return "[]" + type_of(schema["items"], definitions, table)
    if "additionalProperties" in schema:
        return "{}" + type_of(schema["additionalProperties"], definitions, table)
    if schema.get("format") in FORMATS:
        return schema["format"]
    if "$ref" not in schema:
        return schema.get("type", "object").replace("object", "any")
    full_name = schema["$ref"].rpartition("/")[2]
    defined = definitions[full_name]
    if full_name.endswith(".JSONSchemaProps"):  # comparing a large definition would take seconds
        return "any"
    if "properties" not in defined:
        return SCALARS.get(full_name.rpartition(".")[2]) or type_of(defined, definitions, table)
    name = ".".join(full_name.split(".")[-3:]).removeprefix("core.v1.")
    for each in defined.get("x-kubernetes-group-version-kind", ())[:1]:
        name = "{group}/{version}/{kind}".format(**each).lstrip("/")
    if name not in table:
        table[name] = {}
        for key, part in defined["properties"].items():
            is_status = key == "status" and part.get("type") != "string"
            its_type = "any" if is_status else type_of(part, definitions, table)
            table[name][key] = ";".join((its_type, *ways_to_merge(part, definitions)))
    return name


def ways_to_merge(schema, definitions):
    """Yield the options of a field, as `Schema` reads them."""
    strategies = schema.get("x-kubernetes-patch-strategy", "").split(",")
    first = schema.get("x-kubernetes-patch-merge-key")
    keys = dict.fromkeys(filter(None, (first, *schema.get("x-kubernetes-list-map-keys", ()))))
    if keys:
        yield f"keys={','.join(keys)}"
    yield from filter(None, strategies)
    defined = definitions.get(schema.get("$ref", "").rpartition("/")[2], {})
    if "atomic" in (each.get("x-kubernetes-map-type") for each in (schema, defined)):
        yield "atomic"


def with_releases(field, minors, minors_of_type):
    """Return a field's type and options, with the releases that have it unless all do."""
    since = [f"since={minors[0]}"] * (minors[0] > minors_of_type[0])
    until = [f"until={minors[-1]}"] * (minors[-1] < minors_of_type[-1])
    return ";".join((field, *since, *until))


def main(versions):
    rows, minors = {}, defaultdict(list)
    for version in versions:
        definitions, table = definitions_of(version), {}
        for name, defined in definitions.items():
            is_kind = len(defined.get("x-kubernetes-group-version-kind", ())) == 1
            if is_kind and not name.endswith("List") and "alpha" not in name:
                type_of({"$ref": name}, definitions, table)
        for name, fields in table.items():
            rows.setdefault(name, {}).update(fields)
            for key in (None, *fields):
                minors[name, key].append(int(version.split(".")[1]))
    for name, fields in rows.items():
        for key, field in fields.items():
            fields[key] = with_releases(field, minors[name, key], minors[name, None])
    lines = (
        f"{name}\t{' '.join(map(':'.join, sorted(rows[name].items())))}\n" for name in sorted(rows)
    )
    TABLE.write_text("".join(lines))


if __name__ == "__main__":
    main(sys.argv[1:])
