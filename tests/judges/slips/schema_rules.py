"""Finds which required fields, choices and formats of names a real server enforces.

Its schemas state more than it enforces. So each field is sent alone, and the complaints about the
object are compared with those for another value.
"""

from collections import defaultdict

from kschedx.model.api.schema import schema_of
from kschedx.replay.apiserver.validation.rule_table import NOT_VALIDATED
from tests.judges.slips.cases import NAMESPACE, samples
from tests.judges.updates.server import resources_of

_PLAUSIBLE = {"string": "a", "int32": 1, "int64": 1, "integer-or-string": 1, "quantity": "1"}
_NAMED_BY_CONTENT = ("ClusterTrustBundle",)


def url_of(api, api_version, kind, cache={}):  # noqa: B006 - the kinds are the same in all servers
    if (api_version, kind) not in cache:
        resource = next(each for each in resources_of(api, api_version) if each["kind"] == kind)
        root = f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"
        place = f"/namespaces/{NAMESPACE}" if resource["namespaced"] else ""
        cache[api_version, kind] = f"{root}{place}/{resource['name']}"
    return cache[api_version, kind]


def _causes(api, body):
    url = url_of(api, body["apiVersion"], body["kind"])
    details = api.call("POST", f"{url}?dryRun=All", body)[1].get("details") or {}
    return {(each.get("field", ""), each.get("reason")) for each in details.get("causes", ())}


def _alone(head, path, value):
    """Return an object that has only one value, or only its parents if it is None."""
    for step in reversed(path):
        value = [value] if step == "*" else {} if value is None else {step: value}
    return head | {"metadata": {"name": "a"}} | value


def _fields(stated, schema, schemas, path=()):
    """Yield each field below a type: its path, parent, name, and the descriptions of both."""
    stated = _resolved(stated, schemas)
    if schema.is_list:
        yield from _fields(stated["items"], schema.item_schema, schemas, (*path, "*"))
    for name, part in stated.get("properties", {}).items() if schema.fields else ():
        if name not in ("metadata", "status") or path:
            yield path, schema, name, stated, _resolved(part, schemas)
        is_followed = name not in ("metadata", "status", "ephemeralContainers", "initContainers")
        if is_followed and (schema.type, name) not in NOT_VALIDATED:
            yield from _fields(part, schema.field_schema(name), schemas, (*path, name))


def _resolved(stated, schemas):
    reference = stated.get("$ref") or stated.get("allOf", [{}])[0].get("$ref")
    return schemas[reference.rpartition("/")[2]] if reference else stated


def _rules_of_kind(api, head):
    """Yield each rule that a schema states, with whether the server enforces it in this place."""
    version = head["apiVersion"]
    root = f"/apis/{version}" if "/" in version else f"/api/{version}"
    schemas = api.call("GET", f"/openapi/v3{root}")[1]["components"]["schemas"]
    top = next(
        each
        for each in schemas.values()
        if head["kind"] in (n["kind"] for n in each.get("x-kubernetes-group-version-kind", ()))
    )
    for path, schema, name, parent, field in _fields(top, schema_of(*head.values()), schemas):
        is_in_pod = "template" in path or head["kind"] == "Pod" or "volumeClaimTemplates" in path
        if is_in_pod and head["kind"] != "Deployment":
            continue

        def causes(value, *below, path=(*path, name)):
            return _causes(api, _alone(head, (*path, *below), value))

        words = field.get("enum") or field.get("items", {}).get("enum")
        below = ("*",) if schema.field_schema(name).is_list else ()
        if name in parent.get("required", ()):
            kind = schema.field_schema(name).item_schema if below else schema.field_schema(name)
            valid = next(filter(None, words)) if words else _PLAUSIBLE.get(kind.type, {})
            absent, place = causes(None), ".".join((*path, name)).replace(".*", "[0]")
            is_named = any(each.startswith(place) for each, _ in absent)
            yield (
                (schema.type, name, "required"),
                is_named or bool(absent - causes(valid, *below)),
                (),
            )
        if words:
            valid = causes(next(filter(None, words)), *below)
            empty = () if causes("", *below) - (valid if below else causes(None)) else ("",)
            key = schema.type, ".".join((name, *below)), "choice"
            yield key, bool(causes("Bogus", *below) - valid), (*empty, *filter(None, words))


def _rules_of_names(api):
    groups = api.call("GET", "/apis")[1]["groups"]
    versions = "v1", *(v["groupVersion"] for group in groups for v in group["versions"])
    for version in (each for each in versions if "alpha" not in each and "beta" not in each):
        for resource in resources_of(api, version):
            head = {"apiVersion": version, "kind": resource["kind"]}
            if "create" not in resource["verbs"] or head["kind"] in _NAMED_BY_CONTENT:
                continue
            refused = {
                name
                for name in ("a", "1a", "a.b", "Ab", "a_b")
                for field, _ in _causes(api, head | {"metadata": {"name": name}})
                if field == "metadata.name"
            }
            if "a" not in refused and refused >= {"Ab", "a_b"}:
                narrowest = "dns-label" if "a.b" in refused else "dns-subdomain"
                narrowest = "service-name" if "1a" in refused else narrowest
                yield f"{version}/{head['kind']}", "metadata.name", "name", narrowest


def enforced(api):
    """Return the rows that a server enforces wherever their types occur."""
    verdicts, words = defaultdict(list), defaultdict(set)
    for version, kind in sorted({(each["apiVersion"], each["kind"]) for each in samples()}):
        for key, holds, allowed in _rules_of_kind(api, {"apiVersion": version, "kind": kind}):
            verdicts[key].append(holds)
            words[key].update(allowed)
    rows = {(*key, ",".join(sorted(words[key]))) for key, each in verdicts.items() if all(each)}
    return rows | set(_rules_of_names(api))


def table(rows_by_minor):
    """Return the lines of the table. A row has the releases in which it held without a gap."""
    minors = sorted(rows_by_minor)
    for row in sorted(set().union(*rows_by_minor.values())):
        held = [minor for minor in minors if row in rows_by_minor[minor]]
        if held == [minor for minor in minors if held[0] <= minor <= held[-1]]:
            first, last = (str(held[end]) if held[end] != minors[end] else "" for end in (0, -1))
            yield "\t".join((*row, first, last)) + "\n"
