"""A name that does not exist is shown beside those that do, and a near one is tried as a fix."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.diagnosis.cards import Parts, parts_of
from tests.diagnosis.leads.incidents import (
    MOUNTS,
    READY,
    Raw,
    asker,
    containers,
    event,
    made,
    node,
    pod,
    program,
)

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
POOL = "eks.amazonaws.com/nodegroup"
Ask = Callable[..., Parts]


@pytest.fixture
def card(tmp_path: Path) -> Ask:
    why = asker(tmp_path)
    return lambda *items, target="shop/web": parts_of(why(items, target)["screen"])


def labelled(key: str, *values: str) -> list[Raw]:
    return [node(f"n{n}", {"labels": {key: value}}) for n, value in enumerate(values, 1)]


def hosts(*names: str) -> list[Raw]:
    return [node(name, {"labels": {HOST: name}}) for name in names]


def by_name(name: str) -> Raw:
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return pod(affinity={"nodeAffinity": required})


@pytest.mark.parametrize(
    "web",
    [
        pod(nodeSelector={HOST: "worcer-02"}),
        pod(nodeSelector={HOST: "worker-02.example.com"}),
        by_name("wroker-02"),
    ],
)
def test_a_misspelt_node_is_corrected_and_not_brought_back(card: Ask, web: Raw) -> None:
    found = card(*hosts("ctl-01", "worker-01", "worker-02"), web)
    assert found["Found"].startswith("worker-02, ")
    assert "to worker-02" in found["1"]
    assert "on worker-02 (simulated)" in found["1 Result"]
    assert "back" not in found["fixes"]


@pytest.mark.parametrize(
    ("gone", "others"),
    [
        ("worker-03", ("worker-01", "worker-02")),
        (
            "gke-shop-apps-ac681a28-fvxb",
            ("gke-shop-apps-ac681a28-fvwb", "gke-shop-apps-ac681a28-k"),
        ),
    ],
)
def test_a_member_of_a_pool_is_gone(card: Ask, gone: str, others: tuple[str, ...]) -> None:
    assert f"Bring {gone} back" in card(*hosts(*others), pod(nodeSelector={HOST: gone}))["1"]


@pytest.mark.parametrize(
    ("key", "wanted", "values"),
    [
        (POOL, "apps-v1", ("apps", "db", "system")),
        ("zelkor.io/model", "zelkor-z4", ("zelkor-z100", "none")),
        (ZONE, "eu-wset-1b", ("eu-west-1b", "eu-west-1a")),
    ],
)
def test_a_near_value_is_fix_1(card: Ask, key: str, wanted: str, values: tuple[str, ...]) -> None:
    found = card(*labelled(key, *values), pod(nodeSelector={key: wanted}))
    assert found["Found"].startswith(f"{key}={values[0]}")
    assert f"{key}={values[0]} instead" in found["1"]
    assert "on n1 (simulated)" in found["1 Result"]


def test_one_of_several_zones_is_offered_beside_a_node_in_the_wanted_one(card: Ask) -> None:
    found = card(*labelled(ZONE, "eu-1a", "eu-1b"), pod(nodeSelector={ZONE: "eu-1c"}))
    assert (
        found.lacks({"1": f"{ZONE}=eu-1a instead", "3": ("a node like n1", "in zone eu-1c")}) == []
    )


def test_another_architecture_is_no_near_value(card: Ask) -> None:
    arch = "kubernetes.io/arch"
    assert (
        "instead" not in card(*labelled(arch, "amd64"), pod(nodeSelector={arch: "arm64"}))["fixes"]
    )


def storage(provisioner: str, mode: str = "WaitForFirstConsumer", **fields: object) -> list[Raw]:
    drivers = {"drivers": [{"name": "ebs.csi.aws.com", "nodeID": "n1"}]}
    return [
        *labelled(ZONE, "eu-west-1a"),
        made("CSINode", "n1", spec=drivers),
        made("StorageClass", "fast", provisioner=provisioner, volumeBindingMode=mode, **fields),
        pod(volumes=MOUNTS),
        made("PersistentVolumeClaim", "data", spec={"storageClassName": "fast"}),
    ]


@pytest.mark.parametrize("mode", ["WaitForFirstConsumer", "Immediate"])
def test_a_misspelt_provisioner_is_corrected_and_not_installed(card: Ask, mode: str) -> None:
    found = card(*storage("ebs.csi.aws.con", mode))
    assert "Recreate StorageClass fast with the provisioner ebs.csi.aws.com" in found["1"]
    assert '"path":"/provisioner","value":"ebs.csi.aws.com"' in found["1 Run"]
    assert "(simulated)" in found["1 Result"]
    assert "Install" not in found["fixes"]


def test_another_products_driver_is_no_typo(card: Ask) -> None:
    assert "Install the driver efs.csi.aws.com" in card(*storage("efs.csi.aws.com"))["1"]


def test_a_provisioner_without_a_csi_driver_is_known_from_its_volumes(card: Ask) -> None:
    notes = {"annotations": {"pv.kubernetes.io/provisioned-by": "zelkor.io/local-path"}}
    volume = made("PersistentVolume", "pv", notes, spec={}, status={"phase": "Bound"})
    found = card(*storage("zelkor.io/localpath", "Immediate"), volume)
    assert "zelkor.io/local-path" in found["Found"]
    assert "with the provisioner zelkor.io/local-path" in found["1"]


def test_a_zone_of_a_storage_class_is_corrected(card: Ask) -> None:
    allowed = [{"matchLabelExpressions": [{"key": ZONE, "values": ["eu-west1a"]}]}]
    found = card(*storage("ebs.csi.aws.com", allowedTopologies=allowed))
    assert "Recreate StorageClass fast with the zone eu-west-1a" in found["1"]
    assert "(simulated)" in found["1 Result"]


def test_a_provisioner_reports_a_zone_without_a_node(card: Ask) -> None:
    items = storage("ebs.csi.aws.com", "Immediate")
    message = 'kubernetes does not have a node in zone "us-central1-a"'
    found = card(*items, event(items[-1], "ProvisioningFailed", message))
    assert "zone us-central1-a, which has no node" in found["verdict"]
    assert "eu-west-1a" in found["Found"]


def test_another_generation_of_a_storage_class_is_tried(card: Ask) -> None:
    *items, claim = storage("ebs.csi.aws.com")
    other = made("StorageClass", "archive", provisioner="ebs.csi.aws.com")
    found = card(*items, other, claim | {"spec": {"storageClassName": "fast-v2"}})
    assert "fast and archive" in found["Found"]
    assert found["1"] == "Recreate claim data with StorageClass fast"
    assert "(simulated)" in found["1 Result"]
    assert found["2"].endswith("StorageClass fast-v2 as a copy of fast")


@pytest.mark.parametrize("spec", [{}, {"storageClassName": "standard"}])
def test_the_storage_class_of_the_bound_claims_is_preferred(card: Ask, spec: Raw) -> None:
    *items, claim = storage("ebs.csi.aws.com")
    late = {"provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer"}
    bound = {"storageClassName": "gp3", "volumeName": "pv-1"}
    others = made("StorageClass", "gp3", **late), made("PersistentVolumeClaim", "old", spec=bound)
    found = card(*items, *others, claim | {"spec": spec})
    assert "gp3" in found["1"]
    assert "gp3" in found["2"]


@pytest.mark.parametrize("kind", ["PriorityClass", "RuntimeClass"])
@pytest.mark.parametrize("wanted", ["sandbxo", "sandbox-v2"])
def test_a_missing_class_is_shown_beside_the_others(card: Ask, kind: str, wanted: str) -> None:
    field = {f"{kind[0].lower()}{kind[1:]}Name": wanted}
    classes = (made(kind, name, value=10, handler="h") for name in ("batch", "sandbox"))
    found = card(
        node(), *classes, *program("Deployment", "web", READY, (), **field), target="deploy/web"
    )
    assert found["Found"] == "sandbox and batch"
    assert f"{wanted} to sandbox" in found["1"]
    assert "(simulated)" in found["1 Result"]


@pytest.mark.parametrize(("used", "result"), [("1", "completes"), ("4", "stops")])
def test_a_misspelt_node_name_in_a_template_is_corrected(card: Ask, used: str, result: str) -> None:
    busy = pod("busy", READY, nodeName="worker-2", **containers(cpu=used))
    pending = {"phase": "Pending"}
    *owners, web = program("Deployment", "web", pending, ["wroker-2"], **containers(cpu="1"))
    for owner in owners:
        owner["spec"]["template"]["spec"]["nodeName"] = "wroker-2"
    found = card(*hosts("worker-1", "worker-2"), *owners, web, busy, target="deploy/web")
    assert found["Found"] == "worker-2 and worker-1"
    fix = next(number for number in "12" if "wroker-2 to worker-2" in found[number])
    assert result in found[f"{fix} Result"]
