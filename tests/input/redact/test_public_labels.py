"""Redaction keeps the labels that kschedx's tables read, and no name of the user's with them."""

import importlib
import inspect
import json
import pkgutil
import re
from collections.abc import Iterator, Mapping

import pytest

from kschedx.base.record import Record
from kschedx.input.redact import public_words
from kschedx.model import ecosystem
from kschedx.model.cluster.operated.places import places_of
from kschedx.model.cluster.operated.pod_sets import pod_set
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.snapshot.allow_list import ANNOTATIONS
from kschedx.model.snapshot.custom_resources import TYPES
from tests.advice.restart_groups import LABELS, crowded, groups, ray
from tests.questions import ask
from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.operators import owned, resource


def redacted(tmp_path, items) -> list[dict]:
    original = tmp_path / "original.json"
    original.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    path = tmp_path / "redacted.json"
    assert ask("snapshot", str(path), "-f", str(original), "--complete", "--redact").code == 0
    return json.loads(path.read_text())["items"]


def screens(tmp_path, items) -> list[str]:
    """Return what `why` says of the only Pending pod, before and after redaction."""
    pods = (item for item in redacted(tmp_path, items) if item["kind"] == "Pod")
    (name,) = (
        waiting["metadata"]["name"] for waiting in pods if not waiting["spec"].get("nodeName")
    )
    answers = (
        ask("why", target, "-f", str(tmp_path / file), "--complete", "--all-fixes")
        for target, file in (("p", "original.json"), (name, "redacted.json"))
    )
    return [" ".join(answer.out.replace("#", "").split()) for answer in answers]


@pytest.mark.parametrize("moved", list(LABELS))
def test_warning_of_a_restart_group_is_the_same(tmp_path, moved) -> None:
    warning = re.compile(r"may also stop|also stops|[Mm]ove a pod of")

    before, after = map(warning.findall, screens(tmp_path, crowded(moved)))

    assert after == before != []


def test_field_of_a_pods_set_is_the_same(tmp_path) -> None:
    waiting = pod("p", "5", labels={"app": "rook-ceph-mgr"})
    items = [node("a", "4"), owned(waiting, "ceph.rook.io/v1", "CephCluster", "x")]
    items.append(resource("ceph.rook.io/v1", "CephCluster", "x", mgr={"count": 1}))

    for screen in screens(tmp_path, items):
        assert "field spec.resources.mgr " in screen


def test_word_of_a_public_label_is_replaced_everywhere_else(tmp_path) -> None:
    labels = {**ray("head", "head"), "team": "head", "floor": "0"}
    items = redacted(tmp_path, [node("head"), pod("head", "1", on="head", labels=labels)])

    assert re.findall(r'"([^"]*)": "(?:head|0)"', json.dumps(items)) == ["ray.io/node-type"]


def test_own_value_of_a_public_key_is_replaced(tmp_path) -> None:
    labels = dict.fromkeys((*dict(public_words.LABELS), *public_words.INDEX_LABELS), "acme")
    labels["leaderworkerset.sigs.k8s.io/group-index"] = "123456789012"

    written = json.dumps(redacted(tmp_path, [pod("p", "1", labels=labels)]))

    assert not re.findall("acme|123456789012", written)


def test_expression_still_selects_a_public_label(tmp_path) -> None:
    role = {"key": "ray.io/node-type", "operator": "In", "values": ["acme", "head"]}
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchExpressions": [role]}}
    rule = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    items = [
        node("a"),
        pod("h", "1", on="a", labels=ray("x", "head")),
        pod("p", "1", affinity=rule),
    ]

    before, after = screens(tmp_path, items)

    assert "anti-affinity" in before
    assert "anti-affinity" in after
    assert "acme" not in (tmp_path / "redacted.json").read_text()


@pytest.mark.parametrize("order", [1, -1], ids=["leaders first", "workers first"])
def test_groups_of_a_leader_keep_their_numbers_and_lose_their_name(tmp_path, order) -> None:
    items = redacted(tmp_path, [node("n1", "40"), *groups("")[::order]])

    pods = [item["metadata"] for item in items if item["kind"] == "Pod"]
    numbers = {
        entry["name"].split("-", 2)[2]: [entry["labels"][key] for key in public_words.INDEX_LABELS]
        for entry in pods
    }
    assert (numbers["0"], numbers["1-2"]) == (["0", "0"], ["1", "2"])
    assert "web" not in json.dumps(items)


ABOUT_LABELS = re.compile(r"label|leader|primary|witness|_keys", re.IGNORECASE)
QUALIFIED_KEY = re.compile(r"[a-z0-9-]+(\.[a-z0-9-]+)+/[\w.-]*\w(=[\w.-]+)?")
NOT_KEPT = {
    "SYNC_OPTIONS": "an annotation, not a label",
    "ToolOption.key": "annotations of manifests, or options that a snapshot stores by their codes",
    "DEFAULT_CLASS_ANNOTATION": "an annotation of IngressClasses, which a redacted snapshot lacks",
    "INGRESS_CONTROLLERS": "the values of a field of IngressClasses, likewise",
    "KEDA": "an annotation that a fix sets, and that kschedx does not read",
    "ADDRESS_LIMITED_LABELS": "prefixes, after which a user's own words may follow",
    "Provider.unknown_label_prefixes": "prefixes",
    "ZoneRule.label_key_path": "the path of a field",
    "MACHINE_LABELS[]": "texts for messages",
    "PodRules.labels": (
        "for the pods that `check` derives; the test of sets has those that are read"
    ),
    "PodRules.labels[]": "likewise",
    "OperatorAdditions.labels": "the fields of sets of pods",
    "OperatorAdditions.labels[][]": "for the pods that `check` derives",
    "OperatorAdditions.more_labels": "the path of a field",
    "SCALERS_BY_LABEL[]": "texts for messages",
    "Cloud.node_sources": "names of clusters and regions, for which a command has placeholders",
    **dict.fromkeys(
        ("OF_MACHINES", "SET_LABEL", "PoolOptions.options", "PoolOptions.own_resources"),
        "only for commands, which redacted names make useless",
    ),
    "MINIKUBE_PROFILE": "its value is a name of the user's",
    "RoleLabels.key": "patterns",
    "KubeBased.ignored_resources": "resources, which are kept as such",
    **dict.fromkeys(("VALUE_KEYS", "VALUE_KEYS[]"), "keys of Helm values, which are no labels"),
    "LABELS": "the name of a field",
    "KnownActor.provides": "provisioners and resources, which only lead to the names of pods",
    "DeployTool.labels": "for the objects that a tool sends",
}


def texts_in(value, table: str) -> Iterator[tuple[str, str | tuple[str, str]]]:
    """Yield each string and each pair of strings, with the table or the field that holds it."""
    if isinstance(value, str):
        yield table, tuple(value.split("=")) if value.count("=") == 1 else value
    elif isinstance(value, Record):
        for name in value.__struct_fields__:
            yield from texts_in(getattr(value, name), f"{type(value).__name__}.{name}")
    elif isinstance(value, Mapping):
        for key, part in value.items():
            yield from (*texts_in(key, table), *texts_in(part, f"{table}[]"))
    elif isinstance(value, tuple) and list(map(type, value)) == [str, str]:
        yield table, value
    elif isinstance(value, tuple | list | set | frozenset):
        for part in value:
            yield from texts_in(part, table)


def label_tables() -> dict[str, set]:
    """Return the tables that are named after labels, or that hold a key with a domain."""
    tables: dict[str, set] = {}
    for found in pkgutil.iter_modules(ecosystem.__path__, "kschedx.model.ecosystem."):
        module = importlib.import_module(found.name)
        for name in re.findall(r"^([A-Z]\w*): Final", inspect.getsource(module), re.MULTILINE):
            for table, text in texts_in(getattr(module, name), name):
                first = text if isinstance(text, str) else text[0]
                if ABOUT_LABELS.search(table) or QUALIFIED_KEY.fullmatch(first):
                    tables.setdefault(table, set()).add(text)
    return tables


def is_kept(text: str | tuple[str, str]) -> bool:
    if isinstance(text, str):
        return text in public_words.KEYS | public_words.TEXTS or text in ANNOTATIONS
    key, value = text  # a label, or else two keys
    return is_kept(key) and (is_kept(value) or public_words.is_public_label(key, value))


def test_every_label_in_a_table_is_kept() -> None:
    """A label that fails here belongs in public_words.py, or with a reason in NOT_KEPT."""
    lost = {name: [t for t in labels if not is_kept(t)] for name, labels in label_tables().items()}

    assert {name: labels for name, labels in lost.items() if labels and name not in NOT_KEPT} == {}
    assert [name for name in NOT_KEPT if not lost.get(name)] == []


def test_label_of_every_set_with_a_fixed_name_is_kept() -> None:
    places = [place for key in POD_RULES for place in places_of(TYPES[key]())]
    labels = {
        (place.pod_rules.part_label, pod_set(place, "", None).labels[place.pod_rules.part_label])
        for place in places
        if place.field and place.pod_rules.part_label
    }

    assert ("ray.io/group", "headgroup") in labels
    assert [label for label in labels if not is_kept(label)] == []
