"""`check` refuses the changes that the recorded tables have, and no others."""

import gzip
import json
from collections import Counter
from pathlib import Path

import pytest

from kschedx.model.api.release import NEWEST_MINOR, OLDEST_MINOR
from kschedx.model.api.served_kinds import served_kinds
from kschedx.replay.apiserver.validation.update_rules import update_rules
from tests.case_files import FIXTURES
from tests.findings.sets import document, manifests, workload
from tests.findings.upgrades.objects import db
from tests.judges.updates.compare import output_of, verdicts

RECORDS = FIXTURES / "upgrades" / "all-kinds-1.30.json.gz"
RBAC, STORAGE = "rbac.authorization.k8s.io/v1", "storage.k8s.io/v1"


def item(version: str, kind: str, metadata: dict | None = None, **fields) -> str:
    return document(version, kind, {"name": "x", "namespace": "prod", **(metadata or {})}, **fields)


def binding(role: str, metadata: dict | None = None) -> str:
    return item(RBAC, "RoleBinding", metadata, roleRef={"kind": "Role", "name": role})


def storage_class(**fields) -> str:
    return document(STORAGE, "StorageClass", {"name": "x"}, provisioner="a/b", **fields)


def secret(**fields) -> str:
    return item("v1", "Secret", immutable=True, **fields)


def claim(metadata: dict | None = None, **spec) -> str:
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return item("v1", "PersistentVolumeClaim", metadata, spec=spec)


def job(cpu: str = "1", **spec) -> str:
    return workload("Job", "x", None, cpu, restartPolicy="Never", workload_spec=spec)


def pod(*keys: str) -> str:
    tolerations = [{"key": key, "operator": "Exists"} for key in keys]
    containers = [{"name": "a", "image": "a:1"}]
    return item("v1", "Pod", spec={"containers": containers, "tolerations": tolerations})


def service(*ports: dict, **spec) -> str:
    named = [{"name": f"p{n}", "port": 80 + n, **port} for n, port in enumerate(ports or [{}])]
    return item("v1", "Service", spec={"ports": named, **spec})


def definition(*versions: str) -> str:
    spec = {
        "versions": [{"name": version, "storage": version == versions[-1]} for version in versions]
    }
    return item("apiextensions.k8s.io/v1", "CustomResourceDefinition", spec=spec)


def old_class(name: str) -> dict:
    return {"annotations": {"volume.beta.kubernetes.io/storage-class": name}}


def history(limit: int | None) -> str:
    return db(workload_spec={} if limit is None else {"revisionHistoryLimit": limit})


CASES = {
    "another role": (binding("a"), binding("b"), "roleRef.name cannot be changed from a to b"),
    "the default group of a role": (
        binding("a"),
        binding("a").replace(
            '"kind": "Role",', '"apiGroup": "rbac.authorization.k8s.io", "kind": "Role",'
        ),
        "",
    ),
    "another container": (
        job(),
        job().replace('"main"', '"other"'),
        "spec.template of a Job cannot change its containers",
    ),
    "a hook": (*(binding(n, {"annotations": {"helm.sh/hook": "pre-upgrade"}}) for n in "ab"), ""),
    "another parameter": (
        storage_class(parameters={"type": "gp2"}),
        storage_class(parameters={"type": "gp3"}),
        "parameters.type cannot be changed from gp2 to gp3",
    ),
    "a parameter that may be secret": (
        *(storage_class(parameters={"restuserkey": key}) for key in "ab"),
        "parameters cannot be changed",
    ),
    "a dropped mode": (
        storage_class(volumeBindingMode="WaitForFirstConsumer"),
        storage_class(),
        "volumeBindingMode cannot be changed from WaitForFirstConsumer to Immediate",
    ),
    "a stated default": (storage_class(), storage_class(reclaimPolicy="Delete"), ""),
    "another server": (
        *(item("v1", "PersistentVolume", spec={"nfs": {"server": server}}) for server in "ab"),
        "spec.nfs.server cannot be changed from a to b",
    ),
    "other data": (
        secret(data={"a": "YQ=="}),
        secret(data={"a": "Yg=="}),
        "data cannot be changed",
    ),
    "the same data as text": (secret(data={"a": "YQ=="}), secret(stringData={"a": "a"}), ""),
    "data that may change": (item("v1", "Secret"), item("v1", "Secret", data={"a": "YQ=="}), ""),
    "another class in the old annotation": (
        claim(old_class("a")),
        claim(old_class("b")),
        "metadata.annotations cannot change volume.beta.kubernetes.io/storage-class from a to b",
    ),
    "a class that leaves the annotation": (claim(old_class("a")), claim(storageClassName="a"), ""),
    "more completions": (
        job(completions=2, parallelism=2),
        job(completions=3, parallelism=3),
        "spec.completions cannot be changed from 2 to 3",
    ),
    "more indexes": (
        *(job(completionMode="Indexed", completions=n, parallelism=n) for n in (2, 3)),
        "",
    ),
    "a lost toleration": (pod("a", "b"), pod("a"), "spec of a pod cannot change its tolerations"),
    "a further toleration": (pod("a"), pod("b", "a"), ""),
    "another image, and so another default": (pod(), pod().replace("a:1", "a:latest"), ""),
    "a data source that is dropped": (claim(), claim(dataSource={"kind": "A", "name": "a"}), ""),
    "a source in another namespace": (
        *(claim(dataSourceRef={"kind": "A", "name": name, "namespace": "b"}) for name in "ab"),
        "",
    ),
    "a first annotation of a template": (
        job(),
        job().replace('"metadata": {"labels"', '"metadata": {"annotations": {"a": "b"}, "labels"'),
        "spec.template of a Job cannot change its annotations",
    ),
    "a first scope": (
        item("v1", "ResourceQuota", spec={"hard": {"pods": 1}}),
        item("v1", "ResourceQuota", spec={"hard": {"pods": 1}, "scopes": ["Terminating"]}),
        "spec.scopes cannot be changed from unset to [Terminating]",
    ),
    "source ranges": (
        service(),
        service(loadBalancerSourceRanges=["192.0.2.0/24"]),
        "spec.loadBalancerSourceRanges is not allowed with type ClusterIP",
    ),
    "one node port twice": (
        service(type="NodePort"),
        service({"nodePort": 30001}, {"nodePort": 30001}, type="NodePort"),
        "spec.ports.nodePort is the same for two ports of one protocol",
    ),
    "a lost stored version": (
        definition("v1"),
        definition("v2"),
        "spec.versions cannot lose the stored version v1",
    ),
    "another stored version": (definition("v1"), definition("v1", "v2"), ""),
}


def refusals(folder: Path, old: str, new: str, version: str = "1.35") -> list[str]:
    (folder / "old.yaml").write_text(old)
    (folder / "new.yaml").write_text(new)
    options = f"--base={folder}/old.yaml", f"--k8s-version={version}", "--allow-empty", "-ojson"
    findings = json.loads(output_of("check", f"{folder}/new.yaml", "--no-cluster", *options))
    immutable = (each for each in findings["findings"] if each["rule"] == "immutable-field")
    return [each["message"].partition(": ")[2] for each in immutable]


@pytest.mark.parametrize("name", CASES)
def test_change_gets_the_verdict_of_the_server(tmp_path, name):
    old, new, why = CASES[name]

    assert refusals(tmp_path, old, new) == ([why] if why else [])


@pytest.mark.parametrize(
    ("old", "new", "last", "first"),
    [
        (history(None), history(3), "1.30", "1.35"),
        (job(suspend=True), job("2", suspend=True), "1.35", "1.36"),
    ],
)
def test_verdict_depends_on_the_release(tmp_path, old, new, last, first):
    assert [len(refusals(tmp_path, old, new, version)) for version in (last, first)] == [1, 0]


@pytest.mark.parametrize("minor", range(OLDEST_MINOR, NEWEST_MINOR + 1))
def test_every_supported_release_is_recorded(minor):
    assert served_kinds(minor)["apps/v1", "Deployment"]
    assert update_rules("Deployment.apps", minor).refused[""]["spec", "selector"] == ["all"]


def test_data_of_a_secret_is_not_in_the_text_of_a_manifest():
    last = {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": "hunter2"}}
    written = manifests(
        item("v1", "Secret", last, data={"a": "hunter2"}, stringData={"b": "hunter2"})
    )

    [kept] = written.documents.values()
    assert "hunter2" not in repr(kept)


@pytest.mark.parametrize("output", ["text", "json", "sarif", "html"])
def test_data_of_a_secret_is_not_printed(shop, output):
    old, new = (db() + secret(stringData={"a": f"hunter{n}"}) for n in (1, 2))
    shop.has()

    code, out = shop.ask("check", "new.yaml", "-o", output, "--details", new=new, base=old)

    assert code == 1
    assert "hunter" not in out


def test_first_annotation_of_a_template_is_seen_beside_a_snapshot(shop):
    old = job().replace('"metadata": {"labels": {"app": "x"}}, ', "")
    new = job().replace('{"labels": {"app": "x"}}', '{"annotations": {"a": "b"}}')
    shop.has(old, saved=True)

    assert shop.rules(new, base=old) == ["immutable-field"]


def test_empty_value_is_not_compared_with_the_default_of_a_snapshot(shop):
    shop.has(storage_class(reclaimPolicy=""))

    assert shop.rules(db() + storage_class(reclaimPolicy="")) == []


def test_cluster_knows_better_than_an_older_base(shop):
    old, new = (db() + storage_class(reclaimPolicy=policy) for policy in ("Delete", "Retain"))
    shop.has(storage_class(reclaimPolicy="Retain"))

    assert shop.rules(new, base=old) == []
    assert shop.rules(old, base=old) == ["immutable-field"]


def test_random_changes_get_the_recorded_verdicts(tmp_path):
    records = json.loads(gzip.decompress(RECORDS.read_bytes()))

    told = [verdict for each in records for verdict in verdicts(each, "base", tmp_path).values()]

    # The misses are unchanged Jobs that state what the server had dropped or replaced.
    assert Counter(told) == {"accepted": 164, "refused": 34, "missed": 2}
