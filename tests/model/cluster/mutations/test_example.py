"""A new pod gets what admission has added to the workload's newest pod, and nothing else."""

import pytest

from kschedx.model.api.additions import AdditionSource
from kschedx.model.api.pod import Pod, Toleration
from kschedx.model.cluster.mutations.addition import additions_of, describe_additions
from kschedx.model.cluster.mutations.example import Example, example_workload_of
from kschedx.model.cluster.mutations.mutation import Mutation
from kschedx.model.cluster.mutations.new_pod import replacement_of
from tests.case_files import FIXTURES
from tests.loading import load
from tests.model.cluster.mutations.objects import (
    SERVER,
    container,
    cpu_of,
    deployment,
    limit_range,
    native,
    next_pod,
    owned,
    pod,
    read,
    running,
    stored,
    template,
    webhook,
)

PROXY = {"sidecars": [container("proxy", "500m")]}


def assumed(made):
    return list(describe_additions([made], assumed=True))


def test_unknown_sidecar_is_carried_over_to_a_changed_template():
    made = next_pod(deployment(template(cpu="2")), running(template(), PROXY))

    assert cpu_of(made) == {"app": "2", "proxy": "500m"}
    assert [(a.source, a.name) for a in additions_of(made)] == [(AdditionSource.POD, "web-abc-0")]


def test_init_containers_keep_their_order():
    written = template(initContainers=[container("migrate", "2")])
    changed = [native("mesh", "100m"), container("migrate", "2"), container("agent", "50m")]

    made = next_pod(deployment(written), running(written, {"initContainers": changed}))

    assert list(cpu_of(made)) == ["mesh", "migrate", "agent", "app"]


@pytest.mark.parametrize(("minute", "names"), [(9, ["app", "proxy"]), (0, ["app"])])
def test_newest_pod_decides(minute, names):
    objects = running(template(), {}, PROXY | {"at": minute})

    assert list(cpu_of(next_pod(objects[0], objects))) == names


def test_container_that_the_manifest_removes_is_gone():
    old = template()
    old["spec"]["containers"].append(container("logs", "1"))

    assert cpu_of(next_pod(deployment(template()), running(old, {}))) == {"app": "1"}


@pytest.mark.parametrize(
    ("actual", "written", "expected", "is_assumed"),
    [
        ("3", "1", "3", False),
        ("3", "2", "3", True),
        ("3", "4", "4", True),
        ("500m", "2", "2", True),
    ],
)
def test_overwritten_request_is_certain_only_for_the_same_amount(
    actual, written, expected, is_assumed
):
    objects = running(template(), {"containers": [container("app", actual)]})

    made = next_pod(deployment(template(cpu=written)), objects)

    assert (cpu_of(made)["app"], bool(assumed(made))) == (expected, is_assumed)


def test_resize_is_not_carried_over():
    objects = running(template(), {"containers": [container("app", "3")]})
    objects[-1]["metadata"]["generation"] = 2

    assert cpu_of(next_pod(objects[0], objects)) == {"app": "1"}


def test_default_of_a_limit_range_is_applied_anew():
    objects = running(template(cpu=None), {"containers": [container("app", "100m")]})

    made = next_pod(objects[0], [*objects, limit_range(defaultRequest={"cpu": "2"})])

    assert (cpu_of(made), additions_of(made)) == ({"app": "2"}, ())


@pytest.mark.parametrize(("written_at", "expected"), [("09:00", "100m"), ("11:00", "2")])
def test_other_amount_than_the_default_of_its_time_is_carried_over(written_at, expected):
    objects = running(template(cpu=None), {"containers": [container("app", "100m")]})
    defaults = limit_range(defaultRequest={"cpu": "2"})
    defaults["metadata"]["managedFields"] = [{"time": f"2026-01-01T{written_at}:00Z"}]

    assert cpu_of(next_pod(objects[0], [*objects, defaults])) == {"app": expected}


def test_added_limit_does_not_replace_the_default_request():
    objects = running(template(cpu=None), {"containers": [container("app", "100m", "2")]})

    made = next_pod(objects[0], [*objects, limit_range(defaultRequest={"cpu": "100m"})])

    assert (cpu_of(made), cpu_of(made, "limits")) == ({"app": "100m"}, {"app": "2"})


def test_selector_and_toleration_are_carried_over():
    toleration = {"key": "team", "operator": "Exists"}
    objects = running(template(), {"nodeSelector": {"tier": "a"}, "tolerations": [toleration]})

    spec = next_pod(deployment(template(nodeSelector={"disk": "ssd"})), objects).spec

    assert spec.node_selector == {"disk": "ssd", "tier": "a"}
    assert spec.tolerations[0].key == "team"


def test_label_of_one_replica_is_not_carried_over():
    roles = ({"labels": {"mesh": "on", "role": role}} for role in ("leader", "follower"))
    objects = running(template(), *roles)

    assert next_pod(objects[0], objects).labels == {"app": "web", "mesh": "on"}


def stateful_set(written, **status):
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": written}
    item = stored("StatefulSet", "web", "apps/v1", spec=spec, status=status)
    item["metadata"]["generation"] = 2
    return item


@pytest.mark.parametrize(
    ("has_revision", "expected"),
    [(True, ["app", "proxy", "istio-proxy"]), (False, ["app", "istio-proxy"])],
)
def test_pod_of_an_older_revision_is_compared_with_that(has_revision, expected):
    item = stateful_set(template(cpu="2"), currentRevision="web-1", updateRevision="web-2")
    data = {"spec": {"template": template()}}
    revision = owned(stored("ControllerRevision", "web-1", "apps/v1", data=data), item)
    sidecars = [container("proxy", "500m"), container("istio-proxy", "100m")]
    old = pod(template(), item, labels={"controller-revision-hash": "web-1"}, sidecars=sidecars)

    made = next_pod(item, [item, old, *([revision] if has_revision else [])])

    assert (list(cpu_of(made)), cpu_of(made)["app"]) == (expected, "2")


def test_new_workload_gets_the_additions_of_a_neighbour():
    made = next_pod(deployment(template("api")), running(template(), PROXY))

    assert assumed(made) == ["new pods get proxy with 500m cpu, as those of Deployment web do"]


@pytest.mark.parametrize(("value", "names"), [("true", ["app", "proxy"]), (None, ["app"])])
def test_neighbour_must_have_the_same_switches(value, names):
    switch = {"zelkor.io/inject": "true"}
    objects = running(template(annotations=switch), PROXY)

    made = next_pod(deployment(template("api", annotations=value and switch)), objects)

    assert list(cpu_of(made)) == names


def test_rule_of_one_neighbour_among_several_is_not_taken():
    objects = [
        *running(template("a"), {}),
        *running(template("b"), {}),
        *running(template("gpu"), {"nodeSelector": {"pool": "gpu"}, "at": 30}),
    ]

    assert next_pod(deployment(template()), objects).spec.node_selector == {}


@pytest.mark.parametrize(("minute", "names"), [(5, ["app", "proxy"]), (0, ["app"])])
def test_neighbour_shows_a_webhook_that_is_newer_than_all_pods(minute, names):
    objects = [*running(template(), {}), *running(template("api"), PROXY | {"at": 9})]

    made = next_pod(objects[0], [*objects, webhook("inject.example.com", at=minute)])

    assert list(cpu_of(made)) == names


def test_amount_in_a_refusal_counts_for_a_workload_without_pods():
    item, replica_set = running(template())
    message = "exceeded quota: q, requested: requests.cpu=1300m, used: requests.cpu=0, limited: x"
    replica_set["spec"]["replicas"] = 1
    failure = {"type": "ReplicaFailure", "status": "True", "message": message}
    replica_set["status"] = {"conditions": [failure]}

    assert cpu_of(next_pod(deployment(template(cpu="2")), [item, replica_set])) == {"app": "2300m"}


def test_sidecar_in_a_refusal_counts_once():
    objects = running(template(), PROXY)
    message = "exceeded quota: q, requested: requests.cpu=1500m, used: requests.cpu=0, limited: x"
    failure = {"type": "ReplicaFailure", "status": "True", "message": message}
    objects[1]["status"] = {"conditions": [failure]}

    assert cpu_of(next_pod(objects[0], objects)) == {"app": "1", "proxy": "500m"}


def test_replacement_of_an_old_pod_gets_the_sidecar_of_the_newest():
    snapshot = read(running(template(), {}, PROXY | {"at": 9}))

    new = replacement_of(snapshot.get(Pod, "shop/web-abc-0"), snapshot)

    assert (cpu_of(new), new.spec.node_name) == ({"app": "1", "proxy": "500m"}, "")


@pytest.mark.parametrize("dump", sorted((FIXTURES / "real").glob("*.*z*")), ids=lambda p: p.name)
def test_real_pods_differ_from_their_templates_only_by_what_was_added(dump):
    snapshot = load([str(dump)], release=SERVER)
    pods = [(example_workload_of(each, snapshot), each) for each in snapshot.all(Pod).values()]
    examples = [Example.of(owner, [each], snapshot) for owner, each in pods if owner]

    found = {repr(each.mutation) for each in examples if each and each.mutation}
    # OpenShift runs the plugin PodTolerationRestriction.
    toleration = Toleration("node.kubernetes.io/memory-pressure", "Exists", "", "NoSchedule")
    added = {repr(Mutation(added_list_entries={"tolerations": (toleration,)}))}
    assert any(examples)
    assert found == (added if "openshift" in dump.name else set())
