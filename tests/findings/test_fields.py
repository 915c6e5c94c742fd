"""A finding points at the field that is at fault, and shows nothing else of its line."""

import io
import json
import sys
from pathlib import Path

import pytest
import yaml

from kschedx.changes.detection.suspects import FINDER_BY_DIAGNOSIS
from kschedx.diagnosis.diagnoses.table import pod_diagnoses
from kschedx.input.files import field_positions
from tests.findings.rules.objects import CLAIM, TWO, USES_CLAIM, claim, quota
from tests.findings.sets import budget, cluster, manifests, node, report, workload
from tests.questions import ask

HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
OWN = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "x"}}}
OTHER = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "y"}}}
TERMS = [{"matchExpressions": [{"key": key, "operator": "Exists"} for key in (HOST, "disk")]}]
SPREAD = {**OWN, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
POD = "spec.template.spec"


def web(replicas=1, cpu="1", kind="Deployment", **more):
    return workload(kind, "x", replicas, cpu, **more)


def container(name, **more):
    return {"name": name, "image": "app", **more}


FIELDS = {
    "the largest request": (
        [web(initContainers=[container("i", resources={"limits": {"cpu": 9}})])],
        f"{POD}.initContainers[0].resources.limits.cpu",
    ),
    "the label that no node has": (
        [web(nodeSelector={HOST: "a", "disk": "ssd"})],
        f"{POD}.nodeSelector.disk",
    ),
    "the expression that no node matches": (
        [web(affinity={"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": TERMS}}})],
        f"{POD}.affinity.nodeAffinity.{REQUIRED}.nodeSelectorTerms[0].matchExpressions[1].key",
    ),
    "anti-affinity": (
        [web(3, affinity={"podAntiAffinity": {REQUIRED: [OWN]}})],
        f"{POD}.affinity.podAntiAffinity",
    ),
    "affinity": (
        [web(affinity={"podAffinity": {REQUIRED: [OTHER]}})],
        f"{POD}.affinity.podAffinity",
    ),
    "too few domains": (
        [web(3, topologySpreadConstraints=[{**SPREAD, "minDomains": 3}])],
        f"{POD}.topologySpreadConstraints[0].minDomains",
    ),
    "a topology that no node has": (
        [web(topologySpreadConstraints=[SPREAD, {**SPREAD, "topologyKey": "rack"}])],
        f"{POD}.topologySpreadConstraints[1].topologyKey",
    ),
    "a host port": (
        [web(3, containers=[container("c", ports=[{"containerPort": 1, "hostPort": 80}])])],
        f"{POD}.containers[0].ports[0].hostPort",
    ),
    "a missing claim": (
        [web(volumes=USES_CLAIM)],
        f"{POD}.volumes[0].persistentVolumeClaim.claimName",
    ),
    "the class of a claim in the manifests": (
        [claim(), web(volumes=USES_CLAIM)],
        "spec.storageClassName",
    ),
    "the class of a claim template": (
        [
            web(
                kind="StatefulSet",
                workload_spec={
                    "volumeClaimTemplates": [{"metadata": {"name": "d"}, "spec": CLAIM}]
                },
            )
        ],
        "spec.volumeClaimTemplates[0].spec.storageClassName",
    ),
    "a missing priority class": ([web(priorityClassName="p")], f"{POD}.priorityClassName"),
    "a missing node": ([web(nodeName="c")], f"{POD}.nodeName"),
    "more replicas than a quota allows": ([quota(pods="2"), web(3)], "spec.replicas"),
    "a strategy that needs one more pod": (
        [web(2, "3", workload_spec={"strategy": {"rollingUpdate": {"maxUnavailable": 0}}})],
        "spec.strategy.rollingUpdate.maxUnavailable",
    ),
    "a budget": ([web(), budget("x", "x", minAvailable=1)], "spec.minAvailable"),
}


@pytest.mark.parametrize("name", FIELDS)
def test_finding_points_at_the_field(name):
    parts, path = FIELDS[name]

    (finding,) = report(TWO, manifests(*parts)).findings

    assert finding.field.path == path


def test_finding_without_one_field_at_fault_points_at_the_object():
    cordoned = node("a").replace('"status"', '"spec": {"unschedulable": true}, "status"')

    (finding,) = report(cluster(cordoned), manifests(web())).findings

    assert (finding.field, finding.reported_position) == (None, finding.place)


NO_FIELD = {
    "the pod has a node": """
        rejected-by-kubelet finished being-deleted own-node-down volume-elsewhere wrong-platform
        image-not-pulled missing-configuration memory-limit-too-low init-container-unfinished
        container-not-created volume-not-mounted no-ip-address sandbox-not-created starting
        kubelet-silent not-started no-longer-fits has-a-node on-dead-node""",
    "the cause is not known": """
        fields-not-read nodes-not-read kinds-not-read scheduler-error gang-not-checked
        rule-not-replayed mixed-causes other-cause""",
    "the pod fits": "scheduler-outdated scheduler-disagrees scheduler-silent fits-now",
    "other pods are at fault": """
        gang-waits outdated-revision rollout-stuck termination-stuck waits-for-termination
        nomination-outdated repelled""",
    "the cluster is at fault": """
        no-nodes added-node-rule fargate-only fargate-refuses drain-held-up unhealthy-nodes
        no-network-plugin startup-taint cordoned-nodes leaving-nodes no-pod-slot""",
}
"""The codes of the diagnoses for which no field of a manifest is to blame, by the reason."""


def test_every_diagnosis_has_its_fields_or_a_reason_for_none():
    exempt = [code for codes in NO_FIELD.values() for code in codes.split()]

    assert sorted([*FINDER_BY_DIAGNOSIS, *exempt]) == sorted(
        {kind.code for kind in pod_diagnoses()}
    )


def test_manifests_without_findings_are_not_parsed_again(monkeypatch):
    monkeypatch.delattr(field_positions, "ManifestText")

    assert report(TWO, manifests(web())).findings == ()


def pod(name, cpu):
    resources = {"requests": {"cpu": cpu}}
    env = [{"name": "PASSWORD", "value": "hunter2 é"}]
    spec = {"containers": [container("c", env=env, resources=resources, args=["hunter2"])]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


SMALL, BIG = pod("small", "1m"), pod("big", "99")
LIST = {"apiVersion": "v1", "kind": "List", "items": [SMALL, BIG, pod("last", "2m")]}
HEAD = "apiVersion: v1\nkind: Pod\nmetadata: {name: big}\n"
BLOCK = f"{HEAD}spec:\n  containers:\n  - name: c\n    image: app\n    resources:"
TEXTS = {
    "documents": yaml.dump_all([SMALL, BIG, pod("last", "2m")]),
    "Windows line ends": yaml.dump_all([SMALL, BIG]).replace("\n", "\r\n"),
    "flow style": yaml.dump(BIG, default_flow_style=True, width=10_000, allow_unicode=True),
    "flow style after the marker": f"{yaml.dump(SMALL)}--- {json.dumps(BIG)}\n",
    "a List in YAML": yaml.dump(LIST),
    "a List in JSON": json.dumps(LIST, indent="\t"),
    "minified JSON": json.dumps(LIST, separators=(",", ":"), ensure_ascii=False),
    "several JSON documents": json.dumps(SMALL) + json.dumps(BIG, indent=1),
    "an object that is written twice": yaml.dump_all([pod("big", "1m"), BIG]),
    "a comment": f"{BLOCK}\n      requests:\n        cpu: 99 # hunter2\n",
    "a misplaced key": f"{BLOCK} {{env: hunter2, requests: {{cpu: 99}}, args: hunter2}}\n",
    "a merge key": f"x: &r {{requests: {{cpu: 99}}, env: hunter2}}\n{BLOCK} {{<<: *r}}\n",
}


def check(text, *options):
    Path("m.yaml").write_bytes(text.encode())
    return ask("check", "m.yaml", "-f", "example:upgrade", *options).out


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("name", TEXTS)
def test_place_and_carets_are_at_the_field_in_every_format(name):
    text = TEXTS[name]

    place = json.loads(check(text, "-o", "json"))["findings"][0]["field"]["place"]
    source, carets = check(text).splitlines()[3:5]

    written = text.splitlines()[place["line"] - 1][place["column"] - 1 :]
    marked = "".join(c for c, mark in zip(source, carets, strict=False) if mark == "^")
    assert written.startswith(marked)
    assert marked.translate(dict.fromkeys(map(ord, "\"' "))) == "cpu:99"


@pytest.mark.parametrize("name", TEXTS)
@pytest.mark.parametrize("output", ["text", "html", "json"])
def test_excerpt_leaves_out_the_rest_of_the_line(name, output):
    assert "hunter2" not in check(TEXTS[name], "-o", output, "--details")


def test_value_of_an_alias_is_not_taken_from_its_anchor():
    out = check(f"x: &big 99\n{BLOCK} {{requests: {{cpu: *big}}}}\n")

    assert " 9 |     resources: {requests: {cpu: ...\n" in out


def test_excerpt_stays_short_and_is_only_text():
    value = f"::error::\u202e{'x' * 500}"
    out = check(f'{BLOCK} {{}}\n  nodeSelector:\n    disk: "{value}"\n')

    assert f'10 |     disk: "\\x3a:error::\\u202e{"x" * 43}...' in out.splitlines()


@pytest.mark.parametrize(
    ("options", "place", "number"),
    [
        ((), "standard input:10:28", "10"),
        (("--stdin-filename", "Chart.yaml"), "Chart.yaml:1:1", "  "),
    ],
)
def test_output_of_helm_names_its_template(options, place, number, monkeypatch):
    text = f"---\n# Source: shop/templates/big.yaml\n{BLOCK} {{requests: {{cpu: 99}}}}\n"
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(text.encode())))

    out = ask("check", "-", "-f", "example:upgrade", *options).out

    position, template, _, excerpt = out.partition("  --> ")[2].splitlines()[:4]
    assert (position, template.split()[-1]) == (place, "shop/templates/big.yaml")
    assert excerpt == f"{number} |     resources: {{requests: {{cpu: 99}}}}"


def test_details_add_the_causes_on_all_nodes_and_the_scheduler():
    short, long = (check(TEXTS["documents"], *options) for options in ((), ("--details",)))

    for fact in ("3 nodes: insufficient cpu", "0/3 nodes", "kube-scheduler 1.35"):
        assert (fact in short, fact in long) == (False, True)
