"""Compares the pod that kschedx would create with the one that the real controller created."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from kschedx.input.files.load import apply_server_defaults, read_files
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.release import parse_release
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.snapshot.admission.admit import Admission
from tests.judges.admission.mutations import INTERFACE, REQUIRED
from tests.judges.admission.tenant import WORKLOADS
from tests.judges.helm.verdicts import kschedx
from tests.judges.live.control_plane import Raw

EQUAL, DIFFERENT, HIDDEN = "equal", "different", "cannot be learnt"
CONTROLLERS_LABELS = (
    "pod-template-hash",
    "controller-revision-hash",
    "pod-template-generation",
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
    "controller-uid",
    "job-name",
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-name",
)
PLAIN_FIELDS = (
    "priority",
    "priorityClassName",
    "preemptionPolicy",
    "runtimeClassName",
    "schedulerName",
    "hostNetwork",
    "schedulingGates",
    "resourceClaims",
    "resources",
)
_DECIDED_BY = {
    "initContainers": ("order of initContainers",),
    "priorityClassName": ("priorityClassName", "priority", "preemptionPolicy"),
}


def simulated_pod(cluster: Path, manifest: Path, version: str) -> Raw:
    """The pod that kschedx makes for the workload in the manifest, as JSON."""
    server = parse_release(version)
    snapshot, changed = (
        apply_server_defaults(read_files([str(file)], complete=True), server)
        for file in (cluster, manifest)
    )
    (item,) = (item for items in changed.objects.values() for item in items.values())
    return json.loads(msgspec.json.encode(next_pod_of(item, Admission(snapshot, server))))


def _pruned(value: Any) -> Any:
    """JSON without the fields that are empty or zero, which mean the same as absent ones."""
    if isinstance(value, dict):
        return {key: kept for key, each in value.items() if (kept := _pruned(each))}
    return [_pruned(each) for each in value] if isinstance(value, list) else value


def _as_set(values: list[Raw]) -> list[str]:
    return sorted({json.dumps(each, sort_keys=True) for each in values})


def _without(value: Any, entry: Raw) -> Any:
    """JSON in which no list has this entry."""
    if isinstance(value, dict):
        return {key: _without(each, entry) for key, each in value.items()}
    return [_without(e, entry) for e in value if e != entry] if isinstance(value, list) else value


def _amounts(prefix: str, amounts: Raw) -> Raw:
    return {f"{prefix}.{name}": to_nano(value) / 10**9 for name, value in amounts.items()}


def fields_of(pod: Raw, record: Raw) -> Raw:
    """All that affects scheduling or quota, by the names under which differences are shown.

    The real pod's hash is left out of selectors, where `matchLabelKeys` has put it. Another stays.
    """
    its_hash = record["pod"]["metadata"]["labels"].get("pod-template-hash")
    own_revision = {"key": "pod-template-hash", "operator": "In", "values": [its_hash]}
    spec, labels = _pruned(_without(pod["spec"], own_revision)), pod["metadata"]["labels"]
    fields = {name: spec.get(name) for name in PLAIN_FIELDS} | spec.get("affinity", {})
    fields |= _amounts("overhead", spec.get("overhead", {}))
    fields |= {f"nodeSelector.{key}": value for key, value in spec.get("nodeSelector", {}).items()}
    fields["labels"] = {key: labels[key] for key in labels if key not in CONTROLLERS_LABELS}
    tolerations = spec.get("tolerations", [])
    if record["item"]["kind"] == "DaemonSet":
        tolerations = [t for t in tolerations if not t["key"].startswith("node.kubernetes.io/")]
        fields |= _daemon_affinity(fields.pop("nodeAffinity", {}), record)
    fields["tolerations"] = _as_set(tolerations)
    fields["topologySpreadConstraints"] = _as_set(spec.get("topologySpreadConstraints", []))
    fields["order of initContainers"] = [each["name"] for each in spec.get("initContainers", ())]
    fields["names of initContainers"] = sorted(fields["order of initContainers"])
    fields["names of containers"] = sorted(each["name"] for each in spec["containers"])
    for each in (*spec.get("initContainers", ()), *spec["containers"]):
        fields |= {f"{each['name']}.{key}": each.get(key) for key in ("ports", "restartPolicy")}
        for side, amounts in each.get("resources", {}).items():
            fields |= _amounts(f"{each['name']}.{side}", amounts)
    return _pruned(fields)


def _daemon_affinity(affinity: Raw, record: Raw) -> Raw:
    """The controller replaces the template's required terms by the name of a node that meets them.

    So they count as present, and the name of the real pod's node does not.
    """

    def terms(spec: Raw) -> list[Raw]:
        required = spec.get("affinity", {}).get("nodeAffinity", {}).get(REQUIRED, {})
        return required.get("nodeSelectorTerms", [])

    def requirements(terms: list[Raw], kind: str) -> list[Raw]:
        return [each for term in terms for each in term.get(kind, ())]

    own = affinity.pop(REQUIRED, {}).get("nodeSelectorTerms", [])
    written = terms(record["item"]["spec"]["template"]["spec"])
    its_node = requirements(terms(record["pod"]["spec"]), "matchFields")
    nodes = [each for each in requirements(own, "matchFields") if each not in its_node]
    required = [*requirements([*own, *written], "matchExpressions"), *nodes]
    return {"nodeAffinity": affinity, "required nodeAffinity": _as_set(required)}


def hidden_fields(record: Raw) -> Iterator[str]:
    """The fields whose real values depend on a rule of the mutator that no existing pod shows.

    A pod shows what became of its own template's amount, but not whether the mutator sets a
    constant or scales it. Where its template has nothing, it does not show whether the mutator
    replaces a value or keeps it, or at which end it adds an init container.
    """
    if not record["switchedOn"]:
        return
    new, seen = record["item"]["spec"]["template"]["spec"], list(_mutated_templates(record))
    for _, field, _ in (*record["policy"], *record["webhook"]):
        match field:
            case ["spec", "containers", 0, "resources", side, name] if name != INTERFACE:
                if _amount(new, side, name) not in [_amount(spec, side, name) for spec in seen]:
                    main = new["containers"][0]["name"]
                    yield f"{main}.{side}.{name}"
                    if _amount(new, "requests", name) is None:  # it then follows the limit
                        yield f"{main}.requests.{name}"
            case ["spec", "nodeSelector", key]:
                if [spec for spec in (new, *seen) if key in spec.get("nodeSelector", ())] == [new]:
                    yield f"nodeSelector.{key}"
            case ["spec", name] if name in _DECIDED_BY:
                if [spec for spec in (new, *seen) if name in spec] == [new]:
                    yield from _DECIDED_BY[name]


def _mutated_templates(record: Raw) -> Iterator[Raw]:
    """The pod specs of the recorded workloads that have the injector's switch."""
    place, switch = record["injector"]["place"], record["injector"]["switch"]
    for item in record["dump"]["items"]:
        if item["kind"] in WORKLOADS:
            template = item["spec"]["template"]
            if (
                place == "namespace"
                or switch.items() <= template["metadata"].get(place, {}).items()
            ):
                yield template["spec"]


def _amount(spec: Raw, side: str, name: str) -> str | None:
    """A request or limit of the first container. A missing request is the limit."""
    resources = spec["containers"][0]["resources"]
    return resources.get(side, {}).get(name) or resources.get("limits", {}).get(name)


def differences(record: Raw, folder: Path) -> dict[str, dict[str, str]]:
    """For each way to give kschedx the objects, the fields that differ, with both values."""
    dump, snapshot, manifest = (folder / f"{name}.json" for name in ("dump", "snapshot", "item"))
    dump.write_text(json.dumps(record["dump"]))
    manifest.write_text(json.dumps(record["item"]))
    version = record["version"]
    kschedx("snapshot", str(snapshot), "-f", str(dump), "--complete", "--k8s-version", version)
    real, found = fields_of(record["pod"], record), {}
    for how, cluster in (("dump", dump), ("snapshot", snapshot)):
        ours = fields_of(simulated_pod(cluster, manifest, version), record)
        found[how] = {
            name: f"really {real.get(name)}, simulated {ours.get(name)}"
            for name in sorted(real.keys() | ours.keys())
            if real.get(name) != ours.get(name)
        }
    return found


def verdict(record: Raw, differing: dict[str, str]) -> str:
    if not differing:
        return EQUAL
    return HIDDEN if differing.keys() <= set(hidden_fields(record)) else DIFFERENT
