"""What the server gets of a manifest depends on the tool: repeated keys, nulls and YAML's words.

kubectl and Kubernetes 1.34.3 have given these verdicts.
"""

import json

import pytest

from kschedx.changes.deploy.kubectl.flags import parse_call
from kschedx.changes.deploy.kubectl.generators import generate_object
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from tests.changes.detection.manifests import (
    CLUSTER,
    deployment,
    manifest,
    running,
    saved,
    template,
)
from tests.changes.detection.recordings import merged, report_of, tried
from tests.questions import ask
from tests.screens import flat

CONTAINERS = ["spec", "template", "spec", "containers"]
TWICE = {"env": [{"name": "LOG", "value": "info"}, {"name": "LOG", "value": "debug"}]}
NO_LIMIT = {"resources": {"requests": {"cpu": "10m"}, "limits": {"cpu": None}}}
TOLERATION = {"operator": "Exists"}


def verdict(folder, item, verb="apply", cluster=CLUSTER):
    report = tried(cluster, f"kubectl {verb} -f {saved(folder, item)}", "--no-fixes")
    return report["assessment"]["verdict"]


def ports(*protocols):
    return deployment({"ports": [{"containerPort": 53, **each} for each in protocols]})


@pytest.mark.parametrize(
    "item",
    [
        deployment(TWICE),
        ports({"name": "a"}, {"name": "b", "protocol": "TCP"}),
        deployment(hostAliases=[{"ip": "10.0.0.1", "hostnames": [name]} for name in "ab"]),
    ],
    ids=["a variable", "a port", "an address"],
)
def test_only_a_server_side_apply_refuses_a_repeated_key(item, tmp_path):
    verbs = "apply --server-side", "apply", "create"

    assert [verdict(tmp_path, item, verb) for verb in verbs] == ["refused", "ok", "ok"]


def test_a_port_may_have_two_protocols(tmp_path):
    assert verdict(tmp_path, ports({}, {"protocol": "UDP"}), "apply --server-side") == "ok"


def test_the_fix_leaves_out_the_variable_that_has_no_effect(tmp_path):
    file = saved(tmp_path, deployment(TWICE))

    (finding,) = report_of("check", file, "--server-side", "--no-config", *CLUSTER)["findings"]

    assert finding["rule"] == "invalid-manifest"
    assert finding["fixes"][0]["action"].startswith("Leave containers[0].env[0] out")


@pytest.mark.parametrize(
    ("item", "with_nulls"),
    [
        (deployment(NO_LIMIT), "refused"),
        (deployment({"invented": None}), "refused"),
        (deployment(nodeSelector={"pool": None}), "stuck"),
    ],
    ids=["a limit", "an unknown field", "a label"],
)
def test_only_a_client_side_apply_drops_the_nulls_of_a_new_object(item, with_nulls, tmp_path):
    verbs = "apply", "apply --server-side", "create"

    assert [verdict(tmp_path, item, verb) for verb in verbs] == ["ok", with_nulls, with_nulls]


def with_container(fields):
    first = template()["spec"]["containers"][0]
    return merged(deployment(), CONTAINERS, [first, first | {"name": "more"} | fields])


UPDATES = {
    "a limit": (deployment(NO_LIMIT), "ok"),
    "an unknown field": (deployment({"invented": None}), "ok"),
    "in a new list": (deployment(initContainers=[{"name": "a", "image": "a", **NO_LIMIT}]), "ok"),
    "a limit in a new item": (with_container(NO_LIMIT), "refused"),
    "an unknown field in a new item": (with_container({"invented": None}), "refused"),
    "in a replaced list": (deployment(tolerations=[TOLERATION | {"invented": None}]), "refused"),
}


@pytest.mark.parametrize("is_saved", [False, True])
@pytest.mark.parametrize("case", UPDATES)
def test_an_update_keeps_only_the_nulls_that_go_into_a_stored_list(case, is_saved, tmp_path):
    item, expected = UPDATES[case]
    cluster = running(tmp_path, deployment(tolerations=[TOLERATION]))
    if is_saved:
        ask("snapshot", file := str(tmp_path / "saved.json"), *cluster)
        cluster = "-f", file

    assert verdict(tmp_path, item, cluster=cluster) == expected


def test_no_null_is_an_unknown_field_before_the_server_validates_fields(tmp_path):
    cluster = *running(tmp_path, deployment(tolerations=[TOLERATION])), "--k8s-version=1.24"

    assert verdict(tmp_path, UPDATES["in a replaced list"][0], cluster=cluster) == "ok"


def as_yaml(folder, item, word):
    (file := folder / "new.yaml").write_text("---\n" + json.dumps(item).replace('"WORD"', word))
    return str(file)


@pytest.mark.parametrize("word", ["yes", "Off", "n"])
def test_an_unquoted_word_is_a_boolean(word, tmp_path):
    for item, expected in (
        (deployment({"env": [{"name": "A", "value": "WORD"}]}), "refused"),
        (deployment(enableServiceLinks="WORD"), "ok"),
    ):
        file = as_yaml(tmp_path, item, word)
        checked = report_of("check", file, "--no-config", *CLUSTER)
        for report in (checked, tried(CLUSTER, f"kubectl apply -f {file}", "--no-fixes")):
            assert report["assessment"]["verdict"] == expected


@pytest.mark.parametrize("word", ["on", "1.10"])
def test_the_fix_puts_the_written_value_in_quotes(word, tmp_path):
    item = merged(deployment(), ["spec", "template", "metadata", "labels", "debug"], "WORD")

    fix = tried(CLUSTER, f"kubectl apply -f {as_yaml(tmp_path, item, word)}")["fixes"][0]

    assert "in quotes" in fix["action"]
    assert json.dumps(f'"{word}"')[1:-1] in json.dumps(fix)


@pytest.mark.parametrize("command", [["check"], ["try", "kubectl", "apply", "-f"]])
def test_a_fix_of_quotes_promises_no_ok_for_pods_that_fit_no_node(command, tmp_path):
    item = deployment()
    item["spec"]["template"]["spec"]["nodeSelector"] = {"gpu": 1}
    (file := tmp_path / "new.json").write_text(json.dumps(item))

    out = flat(ask(command[0], *CLUSTER, *command[1:], str(file)).out)

    assert "in quotes" in out
    assert "it is no longer refused (simulated)" in out


def test_a_fix_of_one_refused_field_does_not_promise_that_the_object_is_accepted(tmp_path):
    item = deployment({"dnsPolicy": "Default", "hostname": "a"})

    out = flat(ask("check", *CLUSTER, "--server-side", str(saved(tmp_path, item))).out)

    assert "that refusal is gone" in out
    assert "no longer refused" not in out


def test_recreating_a_pod_without_a_controller_is_enough_for_a_fixed_field(tmp_path):
    def pod(policy):
        spec = {"containers": [{"name": "c", "image": "x:1", "imagePullPolicy": policy}]}
        metadata = {"name": "shell", "namespace": "prod"}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}

    old = pod("Never")
    old["metadata"]["annotations"] = {LAST_APPLIED: json.dumps(old)}
    (stored := tmp_path / "stored.json").write_text(json.dumps(old))
    change = f"kubectl apply -f {saved(tmp_path, pod('Always'))}"

    out = flat(ask("try", *CLUSTER, "-f", str(stored), change).out)

    assert "the manifest is accepted, and the pod becomes Ready" in out


@pytest.mark.parametrize(
    ("words", "spec"),
    [
        (
            "nodeport a --tcp=80:http --node-port=30080",
            {"type": "NodePort"}
            | {"ports": [{"name": "80-http", "port": 80, "targetPort": "http", "nodePort": 30080}]},
        ),
        ("clusterip a --clusterip=None", {"type": "ClusterIP", "clusterIP": "None"}),
        (
            "externalname a --external-name=a.test",
            {"type": "ExternalName", "externalName": "a.test"},
        ),
    ],
)
def test_create_service_sends_what_kubectl_prints(words, spec):
    made = generate_object(parse_call(f"create service {words}".split())).manifest["spec"]

    assert [port.pop("protocol") for port in made.get("ports", ())] in ([], ["TCP"])
    assert made == spec | {"selector": {"app": "a"}}


def test_a_refused_request_of_a_pod_is_shown_as_a_quantity(tmp_path):
    pod = manifest("v1", "Pod", spec=template(nodeName="n1")["spec"], status={"phase": "Running"})
    script = "kubectl set resources pod/new -n prod --requests=cpu=2"

    assert "from 10m to 2" in flat(ask("try", *running(tmp_path, pod), script).out)
