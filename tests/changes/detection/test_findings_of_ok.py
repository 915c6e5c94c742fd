"""An answer says what rolls out, what a deletion leaves, and what is assumed of known changes."""

import pytest
import yaml

from tests.changes.detection.workloads import running, workload
from tests.questions import ask
from tests.screens import flat


def named(kind, name, version="v1", **fields):
    metadata = {"name": name, "namespace": "app"}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def stateful_set(name, replicas=3, **fields):
    return running(workload("StatefulSet", name, replicas, **fields))


NODE, *DB = stateful_set("db", volumeClaimTemplates=[{"metadata": {"name": "data"}}])
CLAIM = named("PersistentVolumeClaim", "data-db-0")
READER = stateful_set("reader", container={"envFrom": [{"secretRef": {"name": "login"}}]})[1:]
BACKEND = {"defaultBackend": {"service": {"name": "db", "port": {"number": 80}}}}
INGRESS = named("Ingress", "front", "networking.k8s.io/v1", spec=BACKEND)
SERVICE = named("Service", "db", spec={"selector": {"app": "db"}})


@pytest.fixture
def tried(tmp_path):
    def tried(objects, script, options=("--complete",)):
        (file := tmp_path / "cluster.yaml").write_text(yaml.safe_dump_all([NODE, *objects]))
        said = ask("try", "-f", str(file), "-n", "app", *options, script)
        assert said.out, said.err
        return flat(said.out)

    return tried


def applying(*manifests):
    return f"kubectl apply -f - <<'EOF'\n{yaml.safe_dump_all(manifests)}EOF"


def test_an_ok_names_the_workloads_that_roll_out_with_the_lowest_first(tried):
    out = tried([*stateful_set("a", 4)[1:], *stateful_set("b")[1:]], "kubectl rollout restart sts")

    assert out.startswith("OK")
    assert (
        "It rolls out StatefulSet app/b with at least 2 of 3 pods Ready and "
        "StatefulSet app/a with at least 3 of 4 pods Ready."
    ) in out


@pytest.mark.parametrize(
    ("objects", "stays"), [("sts/db", True), ("sts/db pvc/data-db-0", False)], ids=str
)
def test_a_deletion_names_the_claims_that_stay(tried, objects, stays):
    out = tried([*DB, CLAIM], f"kubectl delete {objects}")

    assert ("the claim app/data-db-0 stays" in out) == stays


def test_claims_that_were_not_read_stay_too(tried):
    out = tried(DB, "kubectl delete sts/db", options=())

    assert "any claims from the templates of StatefulSet app/db stay" in out


def test_a_deleted_secret_is_listed_with_the_workloads_that_still_need_it(tried):
    cluster = [*READER, *stateful_set("b")[1:]]

    assert "- Secret app/login StatefulSet app/reader" in tried(
        cluster, "kubectl delete secret/login"
    )
    assert "- Secret app/login no object that was read" in tried(
        cluster, "kubectl delete secret/login sts/reader"
    )


def test_a_deletion_says_whether_an_ingress_still_refers_to_a_service(tried):
    script = "kubectl delete sts/db svc/db"

    out = tried([*DB, SERVICE, INGRESS], script)

    assert "Ingress app/front would stop reaching Service app/db" in out
    assert "- Service app/db Ingress app/front" in out
    unused = "- Service app/db no object that was read"
    assert unused in tried([*DB, SERVICE, INGRESS], f"{script} ingress/front")
    assert unused in tried([*DB, SERVICE], script)


def test_only_objects_that_are_known_to_change_are_listed(tried):
    old, new = (named("ConfigMap", "settings", data={"mode": each}) for each in "ab")
    other = INGRESS | {"spec": BACKEND | {"ingressClassName": "other"}}

    assert "CHANGES" not in tried(DB, applying(new), options=())
    assert "CHANGES" not in tried([*DB, old, INGRESS], applying(old, INGRESS))
    out = tried([*DB, old, INGRESS], applying(new, other))
    assert "~ ConfigMap app/settings data.mode ~ Ingress app/front ingressClassName" in out
    assert "Assumes" not in out


@pytest.mark.parametrize(("image", "rolls"), [("x:2", True), ("x:1", False)])
def test_an_ok_of_check_names_the_workloads_that_roll_out(tmp_path, image, rolls):
    (cluster := tmp_path / "cluster.yaml").write_text(yaml.safe_dump_all(stateful_set("a")))
    changed = workload("StatefulSet", "a", 3, container={"image": image})
    (manifest := tmp_path / "a.yaml").write_text(yaml.safe_dump(changed))

    out = flat(ask("check", str(manifest), "-f", str(cluster), "--complete").out)

    assert out.startswith("OK")
    assert ("It rolls out StatefulSet app/a." in out) is rolls
