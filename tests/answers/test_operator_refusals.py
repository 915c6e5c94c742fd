"""What an operator refuses, or applies without a rolling update, is never said to roll."""

import json
import re

import pytest

from tests.answers.operator_clusters import NODES, specs, with_additions
from tests.questions import ask
from tests.replay.simulate import operators
from tests.replay.simulate.operators import ECK, resource

pytestmark = pytest.mark.usefixtures("any_definition")

CNPG = "postgresql.cnpg.io/v1"
ONE_CPU = {"requests": {"cpu": "1"}, "limits": {"cpu": "1"}}
ABOVE_LIMIT = {"requests": {"cpu": "2"}, "limits": {"cpu": "1"}}


@pytest.fixture
def run(tmp_path):
    def run(items, *arguments, manifest=None):
        cluster, new = tmp_path / "cluster.json", tmp_path / "new.json"
        cluster.write_text(json.dumps({"kind": "List", "items": [*NODES, *items]}))
        new.write_text(json.dumps(manifest))
        answer = ask(
            *arguments, *([str(new)] if manifest else []), "-f", str(cluster), "--complete"
        )
        return answer.code, " ".join((answer.out + answer.err).split())

    return run


def limited(items, main, image="app:1"):
    for spec in specs(with_additions(items, main, image)):
        spec["containers"][1]["resources"] = spec["initContainers"][0]["resources"] = ONE_CPU
    return items


def postgres(image="pg:17.2", **spec):
    pods = limited(operators.cloudnative_pg("pg", "1", "a", "b"), "postgres", image)
    return [*pods, resource(CNPG, "Cluster", "pg", instances=2, resources=ONE_CPU, **spec)]


def elasticsearch():
    pods = limited(operators.eck("es", "1", "a", "b"), "elasticsearch", "es:8.15.0")
    sets = [{"name": "data", "count": 2, "resources": ONE_CPU}]
    return [*pods, resource(f"{ECK}/v1", "Elasticsearch", "es", version="8.15.0", nodeSets=sets)]


def changed(item, **spec):
    return item | {"spec": item["spec"] | spec}


@pytest.mark.parametrize(
    ("image", "answer"),
    [
        ("pg:18.1", "CloudNativePG stops all instances at once"),
        ("pg:18-3.6-trixie", "CloudNativePG stops all instances at once"),
        ("pg:16.9", "CloudNativePG refuses a lower major version"),
        ("pg:17.1", "would complete"),
        (f"registry.example:5000/pg:17.4@sha256:{'18ab' * 16}", "would complete"),
        (f"registry.example:5000/pg@sha256:{'17ab' * 16}", "CloudNativePG needs the version"),
        ("pg:latest", "CloudNativePG needs the version"),
    ],
)
def test_only_the_same_major_version_of_postgres_rolls(run, image, answer):
    items = postgres(imageName="pg:17.2")

    _, text = run(items, "simulate-upgrade", "cluster/pg", "--image", image)
    _, checked = run(items, "check", manifest=changed(items[-1], imageName=image))

    assert answer in text
    assert text.startswith("Not checked") == (answer != "would complete")
    assert ("at least 1 of 2 pods Ready" in text) == (answer == "would complete")
    assert answer.replace("would complete", "OK: no problems") in checked


@pytest.mark.parametrize(
    "stored", [{}, {"imageCatalogRef": {"major": 17}}, {"imageName": "pg:17.18"}]
)
@pytest.mark.parametrize(
    ("major", "answer"), [(17, "OK: no problems"), (18, "stops all instances")]
)
def test_major_version_of_a_catalog_is_read(run, stored, major, answer):
    items = postgres("pg:17.18", **stored)
    catalog = {"kind": "ImageCatalog", "name": "pg", "major": major}

    assert answer in run(items, "check", manifest=changed(items[-1], imageCatalogRef=catalog))[1]


@pytest.mark.parametrize("node_set", ["data", "renamed"])
@pytest.mark.parametrize(
    ("version", "answer"),
    [
        ("8.14.3", "not checked: ECK refuses a lower version"),
        ("9.1.0", "not checked: ECK refuses this version before an upgrade to 8.18"),
    ],
)
def test_eck_takes_only_some_versions(run, node_set, version, answer):
    items = elasticsearch()
    sets = [{"name": node_set, "count": 2, "resources": ONE_CPU}]

    _, text = run(items, "check", manifest=changed(items[-1], version=version, nodeSets=sets))

    assert answer in text


@pytest.mark.parametrize("command", [("check",), ("simulate-upgrade", "--to")])
@pytest.mark.parametrize(("node_set", "verdict"), [("data", "OK"), ("renamed", "Not checked")])
def test_a_removed_node_set_is_not_checked(run, command, node_set, verdict):
    items = elasticsearch()
    sets = [{"name": node_set, "count": 2, "resources": ONE_CPU}]

    _, text = run(items, *command, manifest=changed(items[-1], version="8.18.0", nodeSets=sets))

    assert f"{verdict}: " in text
    assert "default/es is not checked" not in text
    assert ("removal of es-es-data-0 and es-es-data-1" in text) == (node_set == "renamed")


def test_scaling_to_zero_is_not_called_nothing_to_roll_out(run):
    item = resource("rabbitmq.com/v1beta1", "RabbitmqCluster", "mq", replicas=2)
    items = [*operators.rabbitmq("mq", "1", "a", "b"), item]

    _, text = run(items, "simulate-upgrade", "--to", manifest=changed(item, replicas=0))

    assert re.match("Not checked.* removal of all its pods", text)


def test_correction_of_a_planned_change_patches_no_stored_resource(run):
    """Relative to the stored resource, that patch would put the request above its limit."""
    items = postgres()
    large = {"requests": {"cpu": "6"}, "limits": {"cpu": "6"}}
    command = ("simulate-upgrade", "--fix", "1", "--to")

    _, text = run(items, *command, manifest=changed(items[-1], resources=large))

    assert "Lower the cpu request" in text
    assert "Cluster pg, field spec.resources" in text
    assert "kubectl" not in text


def test_no_rollback_is_promised_after_a_new_version_of_elasticsearch(run):
    def undo(image):
        command = ("simulate-upgrade", "es/es", "--never-ready", "-o", "json", "--image", image)
        return json.loads(run(elasticsearch(), *command)[1])["worst"]["undo"]

    assert undo("other:8.15.0")["helps"] is True
    assert undo("es:8.16.0") is None


def test_eck_stops_no_pod_for_a_request_above_its_limit(run):
    items = elasticsearch()
    sets = [{"name": "data", "count": 2, "resources": ABOVE_LIMIT}]

    _, text = run(items, "simulate-upgrade", "es/es", "--requests", "cpu=2")
    code, checked = run(items, "check", manifest=changed(items[-1], nodeSets=sets))

    assert "ECK replaces no pod while a request is above its limit" in text
    assert (code, "above its limit of 1" in checked) == (1, True)
    assert re.search("limits.cpu to 2 in container elasticsearch.* Result [^.]*completes", checked)


@pytest.mark.parametrize("is_read", [True, False])
def test_cloudnative_pg_refuses_a_request_above_its_limit(run, is_read):
    *pods, item = postgres()
    items = [*pods, *([item] if is_read else [])]
    refusal = "spec.resources.requests.cpu is above its limit of 1"

    code, text = run(items, "simulate-upgrade", "cluster/pg", "--requests", "cpu=2")
    _, checked = run(items, "check", manifest=changed(item, resources=ABOVE_LIMIT))

    assert (code, refusal in text) == (3, True)
    assert refusal in checked
    assert "1 error in" in checked


def test_requests_below_shared_buffers_are_refused(run):
    items = postgres(postgresql={"parameters": {"shared_buffers": "1GB"}})
    command = ("simulate-upgrade", "cluster/pg", "--requests")

    assert "shared_buffers, 1GB" in run(items, *command, "memory=512Mi")[1]
    assert "would complete" in run(items, *command, "memory=1Gi")[1]


def test_zalando_raises_a_limit_to_its_request(run):
    items = limited(operators.zalando("z", "1", "a", "b"), "postgres")

    assert "would complete" in run(items, "simulate-upgrade", "pg/z", "--requests", "cpu=2")[1]


@pytest.mark.parametrize(("replicas", "answer"), [("1", "refuses to scale"), ("3", "complete")])
def test_rabbitmq_only_scales_up(run, replicas, answer):
    items = operators.rabbitmq("mq", "1", "a", "b")

    assert answer in run(items, "simulate-upgrade", "rmq/mq", "--replicas", replicas)[1]


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"affinity": {"podAntiAffinityType": "Required"}}, "affinity.podAntiAffinityType"),
        ({"primaryUpdateStrategy": "Supervised"}, "primaryUpdateStrategy"),
        ({"instances": 0}, "instances"),
    ],
)
def test_value_that_cloudnative_pg_refuses_is_no_pass(run, spec, field):
    _, text = run([], "check", manifest=changed(postgres()[-1], **spec))

    assert f"not checked: the value of spec.{field} is not valid" in text


@pytest.mark.parametrize(
    ("sidecar", "field"),
    [
        ("thanos-sidecar", "spec.thanos.resources"),
        ("config-reloader", "spec.containers[config-reloader].resources"),
    ],
)
def test_fix_for_a_sidecar_names_its_own_field(run, sidecar, field):
    items = operators.prometheus("k8s", "1", "")
    large = {"requests": {"cpu": "5"}}
    for spec in specs(items):
        main = spec["containers"][0] | {"name": "prometheus"}
        spec["containers"] = [main, {"name": sidecar, "image": "side:1", "resources": large}]
    stated = {"resources": {"requests": {"cpu": "1"}}, "thanos": {"resources": large}}
    items.append(resource("monitoring.coreos.com/v1", "Prometheus", "k8s", **stated))

    assert f"field {field} " in run(items, "why", "prom/k8s")[1]


def test_fix_names_a_node_set_that_only_the_manifest_has(run):
    items = elasticsearch()
    sets = [{"name": "large", "count": 1, "resources": {"requests": {"cpu": "5"}}}]

    _, text = run(items, "check", manifest=changed(items[-1], nodeSets=sets))

    assert "spec.nodeSets[large]." in text
