"""Whoever should provide a need: how it is found, and when it is blamed."""

import json
from pathlib import Path

import pytest
import yaml

from kschedx.model.cluster.status.needs import NeedKind
from tests.diagnosis.cards import parts_of
from tests.diagnosis.leads import incidents
from tests.diagnosis.leads.incidents import (
    AUTOSCALED,
    CRASHING,
    DRIVER,
    LOW,
    MOUNTS,
    NEEDS,
    NO_IMAGE,
    NOW,
    OLD,
    READY,
    REFUSED,
    UNBOUND,
    Raw,
    Why,
    all_leads,
    containers,
    event,
    failing,
    incident,
    lease,
    made,
    node,
    pod,
    program,
    target_of,
)
from tests.form import form_faults, without_reports
from tests.questions import FIXTURES, KUEUE
from tests.screens import flat


@pytest.fixture
def why(tmp_path: Path) -> Why:
    return incidents.asker(tmp_path)


def codes(found: Raw) -> list[str]:
    return [lead["code"] for lead in found["leads"]]


def doubtful_first_fix(found: Raw) -> str:
    """Return the action of fix 1, if it doubts that the program is the one that should act."""
    card = parts_of(found["screen"])
    return card["1"] if "is meant to" in card["1 Unsure"] else ""


def blamed(found: Raw) -> list[tuple[str, str]]:
    """Return each broken actor with its certainty."""
    leads = (lead for lead in all_leads(found) if lead["code"] == "actor-broken")
    return [(lead["subject"], lead["certainty"]) for lead in leads]


@pytest.mark.parametrize("status", [CRASHING, NO_IMAGE], ids=["crashes", "lacks its image"])
@pytest.mark.parametrize("need", NEEDS)
def test_a_broken_provider_is_in_the_headline(why: Why, need: str, status: Raw) -> None:
    _, kind, key = NEEDS[need]

    found = why(incident(need, status), target_of(need))

    lead = found["leads"][0]
    assert (lead["code"], lead["subject"], lead["need"]) == ("actor-broken", f"{kind} {key}", need)
    assert lead["message"] in found["reason"]
    # Only the names link these programs, so their role is something to check.
    assert f"{kind} {key}" in doubtful_first_fix(found)
    assert form_faults(found["screen"]) == []


def test_attacher_of_longhorn_is_part_of_its_driver(why: Why) -> None:
    objects = json.loads(json.dumps(NEEDS["attachment"][0]).replace(DRIVER, "driver.longhorn.io"))
    manager = program("Deployment", "ops/longhorn-driver-deployer", READY)

    found = why(
        [*objects, *manager, *program("Deployment", "ops/csi-attacher", CRASHING)],
        target_of("attachment"),
    )

    assert blamed(found) == [("Deployment ops/csi-attacher", "seen")]


@pytest.mark.parametrize("need", NEEDS)
def test_a_healthy_provider_and_its_broken_dashboard_are_not_blamed(why: Why, need: str) -> None:
    dashboard = program("Deployment", "ops/zelkor-dashboard", CRASHING)

    found = why([*incident(need, READY), *dashboard], target_of(need))

    assert blamed(found) == []
    assert "dashboard" not in without_reports(found["screen"])


@pytest.mark.parametrize("need", NEEDS)
def test_a_broken_dashboard_does_not_stand_in_for_its_product(why: Why, need: str) -> None:
    objects, kind, _ = NEEDS[need]

    found = why([*objects, *program(kind, "ops/zelkor-dashboard", CRASHING)], target_of(need))

    assert blamed(found) == []


def test_the_taint_of_a_broken_agent_is_not_to_be_tolerated(why: Why) -> None:
    assert "tolerate" in parts_of(why(incident("taint", READY))["screen"])["fixes"]
    assert "tolerate" not in parts_of(why(incident("taint"))["screen"])["fixes"]


def static(name: str, status: Raw, image: str = "app:1") -> list[Raw]:
    meta = incidents.owned_by(node())
    return [pod(f"kube-system/{name}-n1", status, meta, nodeName="n1", **containers(image))]


def karpenter(status: Raw, image: str = "controller:1.15.0") -> list[Raw]:
    return program("Deployment", "kube-system/karpenter", status, **containers(image))


UNTRIED = [node(), pod(status={"phase": "Pending"})]
WANTS_A_NODE = [*AUTOSCALED, pod(**containers(cpu="1"))]
EPHEMERAL = [node(), pod(volumes=incidents.EPHEMERAL)]
OWN_PARTS = {
    "decision": [*UNTRIED, *static("kube-scheduler", CRASHING)],
    "eviction": [
        node(),
        LOW,
        pod(**containers(cpu="4"), priority=10),
        *static("kube-scheduler", CRASHING),
    ],
    "pods": [*EPHEMERAL, *static("kube-controller-manager", CRASHING)],
    "node": [*WANTS_A_NODE, *karpenter(CRASHING)],
}


@pytest.mark.parametrize("need", OWN_PARTS)
def test_a_broken_part_of_the_control_plane_is_in_the_headline(why: Why, need: str) -> None:
    found = why(OWN_PARTS[need])

    lead = found["leads"][0]
    assert (lead["code"], lead["need"], lead["certainty"]) == ("actor-broken", need, "seen")
    assert lead["message"] in found["reason"]
    assert "1. Repair" in found["screen"]
    assert not doubtful_first_fix(found)


def test_each_kind_of_need_has_a_case() -> None:
    assert {*NEEDS, *OWN_PARTS, "admission"} == set(NeedKind)


def test_an_autoscaler_that_the_user_leaves_out_is_not_blamed(why: Why) -> None:
    assert why(OWN_PARTS["node"], "shop/web", "--no-autoscaler")["leads"] == []


def test_a_node_that_never_joins_is_not_blamed_on_an_idle_autoscaler(why: Why) -> None:
    claim = incidents.NODE_CLAIM
    claim = claim | {"metadata": claim["metadata"] | {"creationTimestamp": OLD}}

    found = why([*WANTS_A_NODE, claim, *karpenter(READY)])

    assert found["leads"] == []
    assert "it has not joined in 1h" in flat(found["screen"])


@pytest.mark.parametrize(
    ("others", "code", "words"),
    [
        ([], "actor-unknown", "Check that kube-scheduler runs"),
        ([lease("kube-system/kube-scheduler", "cp-2_a1")], "actor-idle", "cp-2 holds Lease"),
        ([lease("kube-system/kube-scheduler", "cp-2_a1")], "actor-idle", "on cp-2, and restart"),
        ([lease("kube-system/kube-scheduler", "cp-2_a1", OLD)], "actor-absent", "renewed 1h ago"),
        (static("kube-scheduler", READY), "actor-idle", "runs but is overdue"),
    ],
)
def test_an_overdue_scheduler_is_judged_by_its_lease(
    why: Why, others: list[Raw], code: str, words: str
) -> None:
    found = why([*UNTRIED, *others])

    assert codes(found) == [code]
    assert words in flat(found["screen"])


@pytest.mark.parametrize(("unread", "is_named"), [("Lease", True), ("", False)])
def test_leases_that_were_not_read_are_a_doubt(why: Why, unread: str, is_named: bool) -> None:
    found = why(UNTRIED, unread=unread)

    assert ("Leases were not read" in parts_of(found["screen"])["Unsure"]) == is_named


def written_by(manager: str) -> Raw:
    fields = {"f:metadata": {"f:labels": {"f:zelkor.io/runtime": {}}}}
    return {"managedFields": [{"manager": manager, "fieldsV1": fields}]}


WANTS_A_VOLUME = [node(), *UNBOUND, pod(volumes=MOUNTS)]
TRACES = {
    "field manager": (
        "DaemonSet",
        [node(), node("n2", written_by("oxbrim")), pod(nodeSelector={"zelkor.io/runtime": "x"})],
    ),
    "source of an event": (
        "Deployment",
        [
            *WANTS_A_VOLUME,
            event(
                UNBOUND[1],
                "Provisioning",
                type="Normal",
                source={"component": f"{DRIVER}_oxbrim-5d8f7c9b6d-x7k00_a1"},
            ),
        ],
    ),
    "holder of a Lease": (
        "Deployment",
        [*WANTS_A_VOLUME, lease("ops/csi-zelkor-io", "oxbrim-5d8f7c9b6d-x7k00")],
    ),
}


@pytest.mark.parametrize(("kind", "objects"), TRACES.values(), ids=TRACES)
def test_a_provider_of_any_name_is_found_by_its_traces(
    why: Why, kind: str, objects: list[Raw]
) -> None:
    found = why([*objects, *program(kind, "ops/oxbrim", CRASHING)])

    assert blamed(found) == [(f"{kind} ops/oxbrim", "seen")]


@pytest.mark.parametrize(
    ("spec", "is_blamed"),
    [
        ({"hostNetwork": True, "initContainers": [{"name": "install-cni"}]}, True),
        ({"hostNetwork": True}, False),
        ({"initContainers": [{"name": "install-cni"}]}, False),
    ],
)
def test_a_network_plugin_is_known_by_what_it_installs(
    why: Why, spec: Raw, is_blamed: bool
) -> None:
    agent = program("DaemonSet", "ops/oxbrim", CRASHING, **spec)

    found = why([*failing("FailedCreatePodSandBox", "something new"), *agent])

    assert blamed(found) == ([("DaemonSet ops/oxbrim", "probable")] if is_blamed else [])


@pytest.mark.parametrize(
    ("image", "others", "is_named"),
    [
        ("csi-provisioner:v5", [], True),
        ("csi-provisioner:v5", [made("StorageClass", "slow", provisioner="csi.other.io")], True),
        ("app:1", [], False),
    ],
)
def test_a_broken_provisioner_of_any_name_is_reported_and_not_blamed(
    why: Why, image: str, others: list[Raw], is_named: bool
) -> None:
    controller = program("Deployment", "ops/oxbrim-csi", CRASHING, **containers(image))

    found = why([*WANTS_A_VOLUME, *others, *controller])

    assert blamed(found) == []
    assert ("oxbrim" in found["screen"]) == is_named
    assert "oxbrim" not in without_reports(found["screen"])


@pytest.mark.parametrize(
    ("driver", "provisioner", "other"),
    [
        ("ebs.csi.aws.com", "ebs-csi-controller", "efs-csi-controller"),
        ("rook-ceph.rbd.csi.ceph.com", "csi-rbdplugin-provisioner", "csi-cephfsplugin-provisioner"),
        ("driver.longhorn.io", "longhorn-csi-plugin", "longhorn-ui"),
        ("csi.vsphere.vmware.com", "vsphere-csi-controller", "csi-snapshotter"),
        ("rancher.io/local-path", "local-path-provisioner", "nfs-client-provisioner"),
        ("openebs.io/local", "openebs-localpv-provisioner", "local-path-provisioner"),
        ("example.com/nfs", "nfs-provisioner", "nfs-server"),
    ],
)
def test_a_provisioner_is_told_from_its_neighbours(
    why: Why, driver: str, provisioner: str, other: str
) -> None:
    objects = [node(), UNBOUND[0] | {"provisioner": driver}, UNBOUND[1], pod(volumes=MOUNTS)]

    def named(broken: str, healthy: str) -> list[str]:
        workloads = program("Deployment", f"ops/{broken}", CRASHING)
        workloads += program("Deployment", f"ops/{healthy}", READY)
        return [subject for subject, _ in blamed(why([*objects, *workloads]))]

    assert named(provisioner, other) == [f"Deployment ops/{provisioner}"]
    assert named(other, provisioner) == []


def gated(key: str, by: str) -> list[Raw]:
    gates = [{"name": f"{by}.io/approval"}]
    return program("Deployment", f"ops/{key}-controller", REFUSED, [""], schedulingGates=gates)


CHAIN = [*NEEDS["gate"][0], *gated("zelkor", "oxbrim")]


def test_the_deepest_fault_is_repaired_first(why: Why) -> None:
    found = why([*CHAIN, *program("Deployment", "ops/oxbrim-controller", CRASHING)])

    assert [lead["code"] for lead in all_leads(found)] == [
        "actor-broken",
        "scheduling-gated",
        "actor-broken",
    ]
    assert "oxbrim-controller keeps crashing" in found["reason"]
    assert "Deployment ops/oxbrim-controller" in doubtful_first_fix(found)


def test_a_chain_ends_at_the_third_pod(why: Why) -> None:
    last = program("Deployment", "ops/quiltor-controller", CRASHING)

    found = why([*CHAIN, *gated("oxbrim", "yarvel"), *gated("yarvel", "quiltor"), *last])

    names = [subject.partition("/")[2] for subject, _ in blamed(found)]
    assert names == ["zelkor-controller", "oxbrim-controller", "yarvel-controller"]
    assert form_faults(found["screen"]) == []


def test_a_circle_ends_and_is_not_called_a_deadlock(why: Why) -> None:
    found = why([*CHAIN, *gated("oxbrim", "zelkor")], "ops/zelkor-controller-5d8f7c9b6d-x7k00")

    assert "ops/oxbrim-controller is Pending" in found["reason"]
    assert "kschedx why ops/oxbrim" not in found["screen"]


def read(path: Path) -> list[Raw]:
    documents = filter(None, yaml.safe_load_all(path.read_text()))
    return [item for document in documents for item in document.get("items", [document])]


def test_a_broken_kueue_is_blamed_for_what_it_should_have_admitted(why: Why) -> None:
    kueue = program("Deployment", "kueue-system/kueue-controller-manager", CRASHING)

    found = why([*read(KUEUE / "evicts-others/cluster.yaml"), *kueue], "job/urgent")

    assert (found["code"], found["leads"][0]["need"]) == ("evicts-others", "admission")
    assert "Kueue keeps crashing" in found["reason"]
    assert "1. Repair Kueue" in found["screen"]
    assert "wait" not in parts_of(found["screen"])["fixes"].lower()


def test_a_broken_kueue_is_not_blamed_for_a_full_queue(why: Why) -> None:
    kueue = program("Deployment", "kueue-system/kueue-controller-manager", CRASHING)

    assert why([*read(KUEUE / "02-quota-in-use/cluster.yaml"), *kueue], "job/train")["leads"] == []


def test_a_broken_volcano_is_blamed_for_a_gang_that_it_should_have_started(why: Why) -> None:
    volcano = program("Deployment", "volcano-system/volcano-scheduler", CRASHING)

    found = why([*read(FIXTURES / "volcano/room-is-made/cluster.yaml"), *volcano], "pg/train")

    assert blamed(found) == [("Deployment volcano-system/volcano-scheduler", "probable")]
    assert "Deployment volcano-system/volcano-scheduler" in doubtful_first_fix(found)


def test_an_application_from_the_registry_of_the_same_company_is_not_blamed(why: Why) -> None:
    image = containers("registry.zelkor.io/zelkor/payslips:1")

    found = why([*NEEDS["volume"][0], *program("Deployment", "hr/payslips", CRASHING, **image)])

    assert blamed(found) == []


@pytest.mark.parametrize("other", ["zelkor-exporter", "zelkor-backup"])
def test_an_init_container_waits_for_the_workload_of_exactly_its_name(why: Why, other: str) -> None:
    found = why([*incident("service", READY), *program("Deployment", f"shop/{other}", CRASHING)])

    assert blamed(found) == []


@pytest.mark.parametrize(("kind", "name"), [("Deployment", "mail-controller"), ("Job", "report")])
def test_a_release_alone_is_no_link_to_a_missing_secret(why: Why, kind: str, name: str) -> None:
    found = why([*NEEDS["object"][0], *program(kind, f"shop/web-{name}", CRASHING)])

    assert blamed(found) == []


def test_an_agent_that_has_just_started_is_waited_for(why: Why) -> None:
    *objects, agent = incident("resource", incidents.CREATING)
    agent["metadata"]["creationTimestamp"] = incidents.JUST_NOW

    found = why([*objects, agent])

    assert codes(found) == ["actor-starting"]
    assert "1. Wait until" in found["screen"]


def test_a_provisioner_that_needs_its_own_volume_is_a_deadlock(why: Why) -> None:
    provisioner = program("Deployment", "shop/zelkor-csi", REFUSED, [""], volumes=MOUNTS)

    found = why([node(), *UNBOUND, *provisioner], "deployment/shop/zelkor-csi")

    assert codes(found) == ["actor-waits-for-itself"]


def test_a_webhook_that_refuses_its_own_pods_is_told_to_skip_their_namespace(why: Why) -> None:
    server = program("StatefulSet", "ops/zelkor-webhook", READY, ())[0]
    selector = server["spec"]["selector"]["matchLabels"]
    service = made("Service", "ops/zelkor-webhook", spec={"selector": selector})
    refusal = event(server, "FailedCreate", NEEDS["webhook"][0][-1]["message"])

    found = why([node(), server, service, refusal], "sts/ops/zelkor-webhook")

    assert codes(found) == ["actor-waits-for-itself"]
    assert "the webhook blocks its own pods" in flat(found["screen"])
    assert "1. Let the webhook skip the namespace" in found["screen"]
    assert "Repair" not in found["screen"]


def test_a_lease_without_a_holder_shows_that_nobody_leads(why: Why) -> None:
    untried = pod(status={"phase": "Pending"})

    found = why([node(), untried, lease("kube-system/kube-scheduler", "")])

    assert codes(found) == ["actor-absent"]


@pytest.mark.parametrize(("since", "state"), [(OLD, "keeps crashing"), (NOW, "cannot start again")])
def test_an_agent_that_lost_its_sandbox_is_not_said_to_crash(
    why: Why, since: str, state: str
) -> None:
    stopped = {"name": "main", "restartCount": 2, "state": {"terminated": {"exitCode": 255}}}
    unready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}
    items = incident("mount", unready | {"containerStatuses": [stopped]})
    items += [
        event(items[-1], "FailedCreatePodSandBox", "name is reserved", lastTimestamp=since),
        event(items[-1], "BackOff", lastTimestamp="2026-03-10T09:30:00Z"),
    ]

    assert why(items)["leads"][0]["message"] == f"DaemonSet ops/zelkor-node {state}"


@pytest.mark.parametrize("reports", [False, True])
def test_a_controller_that_wrote_an_event_has_seen_the_workload(why: Why, reports: bool) -> None:
    (agent,) = program("DaemonSet", "web", READY, ())
    agent["metadata"]["generation"] = 1
    said = event(agent, "SelectingAll", source={"component": "daemonset-controller"})

    found = why([node(), agent, *[said] * reports], "ds/shop/web")

    assert (found["code"] == "controller-silent") != reports


@pytest.mark.parametrize("message", ["no such thing", "request did not complete within 34s"])
def test_a_recorded_refusal_is_not_said_to_last(why: Why, message: str) -> None:
    (web,) = program("StatefulSet", "web", READY, ())

    found = why([node(), web, event(web, "FailedCreate", message, count=9)], "sts/shop/web")

    assert found["code"] == "creation-refused"
    assert found["outlook"] == []
    assert ("admission webhooks" in found["screen"]) == ("34s" in message)


def test_a_node_without_a_network_names_the_broken_plugin(why: Why) -> None:
    lacking = node()
    message = "NetworkReady=false reason:NetworkPluginNotReady"
    lacking["status"]["conditions"] = [{"type": "Ready", "status": "False", "message": message}]
    plugin = program("DaemonSet", "kube-system/cilium", CRASHING, hostNetwork=True)

    found = why([lacking, *plugin], "node/n1")

    assert blamed(found) == [("DaemonSet kube-system/cilium", "seen")]


def test_a_node_that_has_stopped_reporting_is_not_called_healthy(why: Why) -> None:
    dead = node()
    dead["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]

    assert "stopped reporting" in why([dead], "node/n1")["reason"]


def test_a_node_with_the_taint_of_a_broken_agent_names_it(why: Why) -> None:
    items = [item for item in incident("taint") if item["metadata"]["name"] != "web"]

    assert [name for name, _ in blamed(why(items, "node/n1"))] == ["DaemonSet ops/zelkor-agent"]
