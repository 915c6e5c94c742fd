"""Without a cluster, a change is judged with its unchanged neighbours and its sync options."""

import pytest

from kschedx.input.repository import kustomize
from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.trees import (
    URL,
    application,
    as_yaml,
    check,
    checked,
    commit,
    deployment,
    flux_kustomization,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs

CHECK = ".", "--no-cluster", "--base-ref=HEAD"
SERVER_SIDE = {"syncOptions": ["ServerSideApply=true"]}


def applications(*names, **spec):
    texts = (application(name, source={"repoURL": URL, "path": name}, **spec) for name in names)
    return {"apps/all.yaml": "".join(texts)}


def limit_range(amount, namespace="prod"):
    limits = [{"type": "Container", "max": {"memory": amount}}]
    return resource("v1", "LimitRange", "limits", namespace, spec={"limits": limits})


def web(memory="64Mi", name="web", pod=(), **spec):
    value = next(documents(deployment(name, memory), "")).value
    value["metadata"]["namespace"] = "prod"
    value["spec"] |= spec
    value["spec"]["template"]["spec"] |= dict(pod)
    return as_yaml(value)


def levels():
    return [f"{each['severity']} {each['rule']}" for each in report(*CHECK)["findings"]]


QUOTA = resource("v1", "ResourceQuota", "all", "prod", spec={"hard": {"requests.memory": "3Gi"}})
RESTRICTED = (
    "apiVersion: v1\nkind: Namespace\n"
    "metadata: {name: prod, labels: {pod-security.kubernetes.io/enforce: baseline}}\n"
)
READER = {"name": "reader", "image": "web", "envFrom": [{"configMapRef": {"name": "scripts"}}]}
SCRIPTS = {"initContainers": [READER]}


@pytest.mark.parametrize(
    ("unchanged", "changed", "expected"),
    [
        (limit_range("1Gi"), web("2Gi"), ["error not-created"] * 2),  # the limit is defaulted
        (limit_range("4Gi"), web("2Gi"), []),
        (limit_range("1Gi", "other"), web("2Gi"), []),
        (RESTRICTED, web(pod={"hostPID": True}), ["error not-created"]),
        (f"{web('2Gi', 'other')}{QUOTA}", web("2Gi"), ["error rollout-deadlock"]),
        (resource("v1", "ConfigMap", "scripts", "prod"), web(pod=SCRIPTS), []),
        (resource("v1", "ConfigMap", "others", "prod"), web(pod=SCRIPTS), ["note not-checked"]),
    ],
)
def test_a_change_meets_what_an_unchanged_application_puts_into_its_namespace(
    unchanged, changed, expected
):
    commit(applications("tenant", "web") | {"tenant/a.yaml": unchanged, "web/a.yaml": web()})
    write({"web/a.yaml": changed})

    assert levels() == expected


def test_a_field_that_scheduling_does_not_read_starts_a_rollout_in_each_cluster():
    commit({f"{name}/kustomization.yaml": "resources: [a.yaml]" for name in "ab"})
    commit({f"{name}/a.yaml": web(name=name) for name in "ab"})
    write({f"{name}/a.yaml": web(name=name, pod={"hostname": "new"}) for name in "ab"})

    assert "It rolls out Deployment prod/a and Deployment prod/b." in check(*CHECK).out


def test_a_policy_for_another_cluster_does_not_count():
    far = application("tenant", "https://far", source={"repoURL": URL, "path": "tenant"})
    files = {"apps/far.yaml": far, "tenant/a.yaml": limit_range("1Gi"), "web/a.yaml": web()}
    commit(applications("web") | files)
    write({"web/a.yaml": web("2Gi")})

    assert levels() == []


def test_a_stricter_policy_meets_the_workloads_of_unchanged_applications():
    files = {"tenant/a.yaml": limit_range("4Gi"), "web/a.yaml": web("2Gi")}
    commit(applications("tenant", "web") | files)
    write({"tenant/a.yaml": limit_range("1Gi")})

    (finding,) = report(*CHECK)["findings"]

    assert "prod/web" in finding["message"]


def test_only_the_neighbours_with_a_policy_are_rendered(monkeypatch):
    files = {"tenant": limit_range("1Gi"), "web": web(), "other": web(name="other")}
    commit(
        {"cluster/all.yaml": "".join(flux_kustomization(name, name) for name in files)}
        | {f"{name}/a.yaml": text for name, text in files.items()}
    )
    write({"web/a.yaml": web("128Mi")})
    folders, real = set(), kustomize.kustomize
    monkeypatch.setattr(kustomize, "kustomize", lambda *a: folders.add(a[1]) or real(*a))

    assert checked(*CHECK) == ["prod/web"]
    assert folders == {"tenant", "web"}


CLIENT_SIDE = "  annotations: {argocd.argoproj.io/sync-options: ServerSideApply=false}\n"


@pytest.mark.parametrize(
    ("declared", "own", "is_refused"),
    [
        (applications("web"), "", False),
        (applications("web", syncPolicy=SERVER_SIDE), "", True),
        (applications("web", syncPolicy=SERVER_SIDE), CLIENT_SIDE, False),
        (applications("web"), CLIENT_SIDE.replace("false", "true"), True),
        ({"cluster/web.yaml": flux_kustomization("web", "web")}, "", True),
    ],
)
def test_a_server_side_apply_refuses_a_change_to_recreate(declared, own, is_refused):
    commit(declared | {"web/a.yaml": web()})
    changed = web(strategy={"type": "Recreate"})
    write({"web/a.yaml": changed.replace("\nmetadata:\n", f"\nmetadata:\n{own}")})

    assert levels() == ["error immutable-field"] * is_refused


def test_a_part_of_an_object_that_is_applied_server_side_is_no_error():
    commit(applications("web", syncPolicy=SERVER_SIDE) | {"web/a.yaml": web()})
    write({"web/b.yaml": resource("apps/v1", "Deployment", "dns", "prod", spec={"replicas": 3})})

    assert levels() == ["note not-checked"]


def with_claim(mode, memory):
    disk = "---\napiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: ssd}\n"
    spec = {
        "accessModes": [mode],
        "storageClassName": "ssd",
        "resources": {"requests": {"storage": "1Gi"}},
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    claim = resource("v1", "PersistentVolumeClaim", "data", "prod", spec=spec)
    others = f"{disk}provisioner: kubernetes.io/gce-pd\n{claim}"
    return {"web/a.yaml": web(memory, pod={"volumes": volumes}) + others}


@pytest.mark.parametrize(
    ("mode", "rule"),
    [("ReadWriteOnce", "rollout-at-risk"), ("ReadWriteOncePod", "rollout-deadlock")],
)
def test_the_volume_of_a_single_replica_fails_no_later_change(mode, rule):
    commit(with_claim(mode, "64Mi"))
    write(with_claim(mode, "128Mi"))

    assert levels() == [f"warning {rule}"]


def test_a_deadlock_that_the_change_brings_is_an_error():
    commit({"web/a.yaml": web()})
    write(with_claim("ReadWriteOncePod", "64Mi"))

    assert any(each.startswith("error") for each in levels())


def quota(amount, namespace="prod"):
    spec = {"hard": {"requests.memory": amount}}
    return resource("v1", "ResourceQuota", "all", namespace, spec=spec)


POD = next(documents(web("1Gi"), "")).value["spec"]


def cron_job(name="nightly"):
    template = {"spec": POD["template"]["spec"] | {"restartPolicy": "Never"}}
    spec = {"schedule": "0 2 * * *", "jobTemplate": {"spec": {"template": template}}}
    return resource("batch/v1", "CronJob", name, "prod", spec=spec)


MAKERS_OF_PODS = {
    "CronJob": cron_job(),
    "CloneSet": resource("apps.kruise.io/v1alpha1", "CloneSet", "web", "prod", spec=POD),
    "Rollout": resource(
        "argoproj.io/v1alpha1", "Rollout", "web", "prod", spec=POD | {"strategy": {"canary": {}}}
    ),
    "ReplicaSet": resource("apps/v1", "ReplicaSet", "web", "prod", spec=POD),
    "Cluster": resource(
        "postgresql.cnpg.io/v1",
        "Cluster",
        "web",
        "prod",
        spec={
            "instances": 1,
            "storage": {"size": "1Gi"},
            "resources": {"requests": {"memory": "1Gi"}},
        },
    ),
    "Shop": resource("example.com/v1", "Shop", "web", "prod", spec=POD),
}


def change_quota(neighbour, folder, amount):
    """Return the report on a new amount of the quota, whose neighbour is in `folder`."""
    files = {"tenant/a.yaml": quota("8Gi"), f"{folder}/b.yaml": neighbour}
    commit(files if folder == "tenant" else applications("tenant", folder) | files)
    write({"tenant/a.yaml": quota(amount)})
    return report(*CHECK)


@pytest.mark.parametrize("folder", ["tenant", "web"])
@pytest.mark.parametrize("kind", MAKERS_OF_PODS)
def test_quota_below_any_kind_that_makes_pods_is_not_ok(kind, folder):
    answer = change_quota(MAKERS_OF_PODS[kind], folder, "512Mi")

    assert answer["assessment"]["verdict"] != "ok"
    assert f"{kind} prod/" in str(answer)


@pytest.mark.parametrize("folder", ["tenant", "web"])
def test_lower_quota_that_has_room_for_a_cron_job_is_ok(folder):
    assert change_quota(cron_job(), folder, "1Gi")["assessment"]["verdict"] == "ok"


def test_lower_quota_needs_room_for_only_one_cron_job_at_a_time():
    both = cron_job() + cron_job("weekly")

    assert change_quota(both, "tenant", "1Gi")["assessment"]["verdict"] == "ok"


def test_cron_job_that_outgrows_its_quota_is_an_error():
    commit({"tenant/a.yaml": quota("1Gi"), "tenant/b.yaml": cron_job()})
    write({"tenant/b.yaml": cron_job().replace("1Gi", "2Gi")})

    assert levels() == ["error not-created"]


BROKEN = f"{web('1Gi')}\nbad: [\n"


@pytest.mark.parametrize(
    ("neighbour", "folder", "amount", "verdict"),
    [
        pytest.param(BROKEN, "tenant", "2Gi", "not-checked", id="lowered"),
        pytest.param(BROKEN, "web", "2Gi", "not-checked", id="lowered, in another application"),
        pytest.param(BROKEN, "tenant", "16Gi", "ok", id="raised"),
        pytest.param(BROKEN, "web", "16Gi", "ok", id="raised, in another application"),
        pytest.param(BROKEN.replace("prod", "other"), "tenant", "2Gi", "ok", id="other namespace"),
    ],
)
def test_lowered_quota_beside_an_unreadable_workload_is_not_checked(
    neighbour, amount, verdict, folder
):
    answer = change_quota(neighbour, folder, amount)

    assert answer["assessment"]["verdict"] == verdict
    assert ("cannot be read" in str(answer)) == (verdict != "ok")


def test_changed_workload_beside_an_unreadable_quota_is_not_checked():
    commit({"tenant/a.yaml": f"{quota('1Gi')}\nbad: [\n", "tenant/b.yaml": web()})
    write({"tenant/b.yaml": web("2Gi")})

    assert levels() == ["note not-checked"]


def secret_maker(name="login", namespace="prod", **fields):
    return resource("bitnami.com/v1alpha1", "SealedSecret", name, namespace, **fields)


@pytest.mark.parametrize(
    ("unchanged", "expected"),
    [
        (secret_maker(), []),
        (
            resource(
                "external-secrets.io/v1",
                "ExternalSecret",
                "from-vault",
                "prod",
                spec={"target": {"name": "login"}},
            ),
            [],
        ),
        (secret_maker("login-2"), ["note risk"]),
        (secret_maker(namespace="other"), ["note risk"]),
        (secret_maker(spec={"template": {"metadata": {"name": "other"}}}), ["note risk"]),
    ],
)
def test_a_removed_secret_stays_if_an_unchanged_application_makes_it(unchanged, expected):
    reader = READER | {"envFrom": [{"secretRef": {"name": "login"}}]}
    user = web(pod={"initContainers": [reader]})
    plain = resource("v1", "Secret", "login", "prod")
    both = applications("vault", "web", syncPolicy={"automated": {"prune": True}})
    commit(both | {"vault/a.yaml": unchanged, "web/a.yaml": f"{user}{plain}"})
    write({"web/a.yaml": user})

    assert levels() == expected
