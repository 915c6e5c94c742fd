"""What a change takes away is OK only if nothing needs it, for any kind."""

import json

import pytest
import yaml

from kschedx.model.api.object_references import references_in, with_only_references
from tests.changes.detection.workloads import running, workload
from tests.questions import ask
from tests.screens import flat

BREW = "brew.example.org/v1"
RBAC = "rbac.authorization.k8s.io/v1"
GATEWAY = "gateway.networking.k8s.io/v1"


def named(kind, name, version="v1", namespace="app", **fields):
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    metadata |= fields.pop("metadata", {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def reader(container=None, **pod):
    item = workload("StatefulSet", "web", 2, container=container or {})
    item["spec"]["template"]["spec"] |= pod
    return item


def role(name, *resources, verbs=("get", "list"), names=()):
    rules = [{"apiGroups": [""], "resources": [each], "verbs": list(verbs)} for each in resources]
    rules = [rule | {"resourceNames": list(names)} for rule in rules] if names else rules
    return named("Role", name, RBAC, rules=rules)


def binding(name, role_name, account="web"):
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": role_name}
    subjects = [{"kind": "ServiceAccount", "name": account}]
    return named("RoleBinding", name, RBAC, roleRef=reference, subjects=subjects)


def definition(kind, plural):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": "brew.example.org",
        "scope": "Namespaced",
        "names": {"kind": kind, "plural": plural},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    name = f"{plural}.brew.example.org"
    return named("CustomResourceDefinition", name, "apiextensions.k8s.io/v1", "", spec=spec)


def applying(*manifests, verb="apply"):
    return f"kubectl {verb} -f - <<'EOF'\n{yaml.safe_dump_all(manifests)}EOF"


def dump_of(objects):
    for item in objects:
        if item["kind"] == "StatefulSet":
            yield from running(item)[1:]
        else:
            last = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}
            annotations = item["metadata"].get("annotations", {}) | last
            yield item | {"metadata": item["metadata"] | {"annotations": annotations}}


@pytest.fixture
def tried(tmp_path):
    def tried(objects, script, *options, complete=True):
        node = running(reader())[0]
        (file := tmp_path / "cluster.yaml").write_text(
            yaml.safe_dump_all([node, *dump_of(objects)])
        )
        options = (*options, *["--complete"] * complete)
        said = ask("try", "-f", str(file), "-n", "app", "--no-fixes", *options, script)
        assert said.out, said.err
        return flat(said.out)

    return tried


@pytest.fixture
def checked(tmp_path):
    def checked(before, after, *options):
        (base := tmp_path / "base.yaml").write_text(yaml.safe_dump_all(before))
        (new := tmp_path / "new.yaml").write_text(yaml.safe_dump_all(after))
        return flat(
            ask("check", "--no-config", "--no-cluster", "--base", str(base), str(new), *options).out
        )

    return checked


SECRET = named("Secret", "login", stringData={"token": "hunter2", "user": "u"})
SERVICE = named(
    "Service", "tap", spec={"ports": [{"name": "pour", "port": 80}, {"name": "b", "port": 81}]}
)
KETTLE = named("Kettle", "copper", BREW, metadata={"labels": {"tier": "gold"}}, spec={})
CLASS = named("IngressClass", "nginx", "networking.k8s.io/v1", "", spec={"controller": "a.io/b"})
BREWERY = [definition("Kettle", "kettles"), definition("Recipe", "recipes")]


def recipe(name="ale", namespace="app", **spec):
    return named("Recipe", name, BREW, namespace, spec=spec)


def ingress(name, **spec):
    backend = {"service": {"name": "tap", "port": {"number": 80}}}
    return named("Ingress", name, "networking.k8s.io/v1", spec={"defaultBackend": backend, **spec})


def virtual_service(host):
    spec = {"gateways": ["mesh"], "http": [{"route": [{"destination": {"host": host}}]}]}
    return named("VirtualService", "front", "networking.istio.io/v1", spec=spec)


USERS = {
    "a kind in the field's name": (KETTLE, recipe(kettleRef={"name": "copper"}), "would"),
    "a list": (KETTLE, recipe(steps=[{"kettleRefs": [{"name": "copper"}]}]), "would"),
    "a stated kind": (KETTLE, recipe(vesselRef={"kind": "Kettle", "name": "copper"}), "would"),
    "no kind": (KETTLE, recipe(vesselRef={"name": "copper"}), "may"),
    "a text": (KETTLE, recipe(kettleRef="copper"), "would"),
    "from afar": (
        KETTLE,
        recipe(namespace="other", kettleRef={"name": "copper", "namespace": "app"}),
        "would",
    ),
    "a key": (SECRET, recipe(tokenSecretKeyRef={"name": "login", "key": "token"}), "would"),
    "secretName": (SECRET, recipe(tls={"secretName": "login"}), "would"),
    "a Service": (SERVICE, recipe(serviceRef={"name": "tap"}), "would"),
    "a certificate": (SECRET, ingress("front", tls=[{"secretName": "login"}]), "would"),
    "a class": (CLASS, ingress("front", ingressClassName="nginx"), "would"),
    "a name with a key": (SECRET, recipe(password={"name": "login", "key": "token"}), "may"),
    "a name or a value": (SECRET, recipe(basicAuth={"secret": "login"}), "may"),
    "a host": (SERVICE, virtual_service("tap.app.svc.cluster.local"), "would"),
    "a setting": (SECRET, named("ConfigMap", "router", data={"dh-param": "app/login"}), "may"),
    "a role": (SECRET, role("r", "secrets", names=["login"]), "may"),
    "an argument": (SECRET, reader({"args": ["--certificate=$(NAMESPACE)/login"]}), "may"),
}
NO_USERS = {
    "another name": (KETTLE, recipe(kettleRef={"name": "steel"})),
    "another namespace": (KETTLE, recipe(namespace="other", kettleRef={"name": "copper"})),
    "another kind": (KETTLE, recipe(recipeRef={"name": "copper"})),
    "another stated kind": (KETTLE, recipe(vesselRef={"kind": "Cask", "name": "copper"})),
    "another group": (KETTLE, recipe(kettleRef={"name": "copper", "group": "tea.example.org"})),
    "no reference": (KETTLE, recipe(metal={"name": "copper"})),
    "optional": (SECRET, recipe(secretRef={"name": "login", "optional": True})),
    "a host outside": (SERVICE, virtual_service("tap.example.org")),
    "a name with more": (SECRET, recipe(users=[{"name": "login", "key": "k", "role": "admin"}])),
    "a secret value": (SECRET, recipe(clientSecret="login")),
    "a role that writes it": (
        SECRET,
        role("r", "secrets", verbs=["get", "update"], names=["login"]),
    ),
    "made again": (
        SECRET,
        ingress("front", tls=[{"secretName": "login"}]),
        named("Certificate", "c", "cert-manager.io/v1", spec={"secretName": "login"}),
    ),
}


@pytest.mark.parametrize(("target", "user", "verb"), USERS.values(), ids=USERS)
def test_a_deleted_object_that_another_names_is_a_caution(tried, checked, target, user, verb):
    rest = [*BREWERY, user, *[SERVICE] * (target is not SERVICE)]
    clause = (
        f"{user['kind']} {user['metadata']['namespace']}/{user['metadata']['name']} {verb} lose"
    )

    out = tried([*rest, target], applying(target, verb="delete"))

    assert out.startswith(f"Caution: {clause} {target['kind']}")
    assert f"warning[broken-link]: {clause}" in checked([*rest, target], rest, "--prune")
    assert f"if your tool prunes, {clause}" in checked([*rest, target], rest)
    assert checked([*rest, target], rest, "--no-prune").startswith("OK")


@pytest.mark.parametrize("objects", NO_USERS.values(), ids=NO_USERS)
def test_a_deleted_object_that_nothing_needs_is_ok(tried, checked, objects):
    target, *others = objects
    rest = [*BREWERY, SERVICE, *others]

    assert tried([*rest, target], applying(target, verb="delete")).startswith("OK")
    assert checked([*rest, target], rest, "--prune").startswith("OK")


def test_a_workload_whose_pods_are_pending_still_needs_its_secret(tmp_path):
    objects = running(
        reader({"envFrom": [{"secretRef": {"name": "login"}}]}, nodeSelector={"a": "b"})
    )
    for pod in (each for each in objects if each["kind"] == "Pod"):
        del pod["spec"]["nodeName"]
        pod["status"] = {"phase": "Pending"}
    (file := tmp_path / "cluster.yaml").write_text(yaml.safe_dump_all(objects))

    said = ask("try", "-f", str(file), "--complete", "kubectl delete secret login -n app")

    assert said.out.startswith("Caution: StatefulSet app/web would lose Secret app/login")


def test_a_user_that_goes_or_is_pointed_elsewhere_does_not_count(tried):
    user, steel = recipe(kettleRef={"name": "copper"}), named("Kettle", "steel", BREW, spec={})
    deletion = applying(KETTLE, verb="delete")
    cluster = [*BREWERY, KETTLE, user]

    assert tried(cluster, applying(KETTLE, user, verb="delete")).startswith("OK")
    moved = applying(steel, recipe(kettleRef={"name": "steel"}))
    assert tried(cluster, f"{deletion}\n{moved}").startswith("OK")
    assert tried(cluster, f"{deletion}\n{applying(KETTLE)}").startswith("OK")


def test_it_is_a_doubt_if_the_users_cannot_be_looked_for(tried):
    out = tried([KETTLE], applying(KETTLE, verb="delete"), complete=False)
    assert "the input may lack the objects that name it" in out
    assert "no ingresses were read" in tried([], "kubectl delete ingressclass a", complete=False)
    held = named("Kettle", "copper", BREW, metadata={"finalizers": ["brew.example.org/drain"]})
    assert "for its finalizer is not simulated" in tried([held], applying(held, verb="delete"))


def test_a_definition_takes_its_objects_along(tried):
    objects = [*BREWERY, recipe(), recipe(namespace="other")]

    out = tried(objects, "kubectl delete crd recipes.brew.example.org")

    assert out.startswith("Unsafe: 2 recipes in namespaces app and other would be deleted")
    assert tried(objects, "kubectl delete crd kettles.brew.example.org").startswith("OK")
    unread = tried(BREWERY, "kubectl delete crd kettles.brew.example.org", complete=False)
    assert unread.startswith("Not checked")


MOUNT = {"volumeMounts": [{"name": "files", "mountPath": "/files"}]}
MOUNTING = reader(MOUNT, volumes=[{"name": "files", "configMap": {"name": "settings"}}])
ONE_KEY = reader(
    {"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "a"}}}]}
)


@pytest.mark.parametrize(
    "case",
    [
        (MOUNTING, {"a": "1"}, {"a": ""}, "empties its only key, a"),
        (MOUNTING, {"a": "1", "b": "2"}, {}, "would lose all content of ConfigMap app/settings"),
        (MOUNTING, {"a": "1", "b": "2"}, {"a": "1"}, ""),
        (MOUNTING, {"a": "1", "b": "2"}, {"a": "1", "b": ""}, ""),
        (MOUNTING, {"a": ""}, {"b": ""}, ""),
        (ONE_KEY, {"a": "1", "b": "2"}, {"a": "", "b": "2"}, "the value of the key a"),
        (ONE_KEY, {"a": "1", "b": "2"}, {"a": "1", "b": ""}, ""),
        (reader(), {"a": "1"}, {}, ""),
    ],
)
def test_content_counts_if_it_is_named_or_was_all(tried, checked, case):
    user, old, new, says = case
    before, after = (named("ConfigMap", "settings", data=each) for each in (old, new))

    answers = tried([user, before], applying(after)), checked([user, before], [user, after])

    for out in answers:
        assert says in out
        assert out.startswith("OK") == (not says), out


def test_a_base_that_empties_the_same_content_hides_nothing(tmp_path):
    filled, empty = (named("ConfigMap", "settings", data={"a": each}) for each in ("1", ""))
    (cluster := tmp_path / "cluster.yaml").write_text(
        yaml.safe_dump_all([*running(MOUNTING), filled])
    )
    (app := tmp_path / "app.yaml").write_text(yaml.safe_dump_all([MOUNTING, empty]))

    said = ask("check", str(app), "--base", str(app), "-f", str(cluster), "--complete")

    assert "would lose all content of ConfigMap app/settings" in flat(said.out)


def test_an_unread_secret_counts_only_if_a_command_wipes_it(tried):
    user = reader({"envFrom": [{"secretRef": {"name": "login"}}]})
    empty = named("Secret", "login")

    assert tried([user], applying(empty)).startswith("OK")
    assert "may lose all content" in tried([user], applying(empty, verb="replace"))
    assert "may lose all content" in tried(
        [user], """kubectl patch secret login -p '{"data":null}'"""
    )


@pytest.mark.parametrize(
    ("user", "old", "new", "says"),
    [
        (
            recipe(secretKeyRef={"name": "login", "key": "token"}),
            SECRET,
            named("Secret", "login", stringData={"user": "u"}),
            "would lose the key token",
        ),
        (
            recipe(serviceRef={"name": "tap", "port": 81}),
            SERVICE,
            SERVICE | {"spec": {"ports": SERVICE["spec"]["ports"][:1]}},
            "would lose the port 81",
        ),
        (
            recipe(kettleSelector={"matchLabels": {"tier": "gold"}}),
            KETTLE,
            named("Kettle", "copper", BREW, metadata={"labels": {"tier": "tin"}}, spec={}),
            "would no longer select Kettle app/copper",
        ),
    ],
    ids=["key", "port", "label"],
)
def test_a_part_counts_if_something_names_it(checked, user, old, new, says):
    if old is SECRET:  # an apply cannot take a key out of stringData
        old, new = (
            named("Secret", "login", data=dict.fromkeys(each["stringData"], "YQ=="))
            for each in (old, new)
        )

    assert says in checked([*BREWERY, user, old], [*BREWERY, user, new])
    assert checked([*BREWERY, old], [*BREWERY, new]).startswith("OK")


ACCOUNT = [named("ServiceAccount", "web"), reader(serviceAccountName="web")]
RIGHTS = [*ACCOUNT, role("r", "pods", "secrets"), binding("b", "r")]


@pytest.mark.parametrize(
    ("script", "is_ok"),
    [
        ("kubectl delete role r", False),
        ("kubectl delete rolebinding b", False),
        (applying(role("r")), False),
        (applying(role("r", "pods")), False),
        (applying(binding("b", "r") | {"subjects": []}), False),
        (applying(role("r", "pods", "secrets", verbs=["get"])), True),
        (applying(role("r", "*")), True),
        (f"{applying(binding('c', 'r'))}\nkubectl delete rolebinding b", True),
        (
            f"{applying(role('s', 'pods', 'secrets'), binding('c', 's'))}\n"
            "kubectl delete role/r rolebinding/b",
            True,
        ),
    ],
)
def test_lost_rights_name_the_pods_that_had_them(tried, script, is_ok):
    out = tried(RIGHTS, script)

    assert out.startswith("OK" if is_ok else "Not checked"), out
    assert ("StatefulSet app/web may need" in out) != is_ok


def test_rights_that_no_pod_has_can_go(tried):
    objects = [*ACCOUNT, role("r", "pods"), role("idle", "pods"), binding("b", "r", "nobody")]

    assert tried(objects, "kubectl delete role/r role/idle rolebinding/b").startswith("OK")


def test_a_reference_into_another_namespace_needs_its_grant(tried):
    def route(**backend):
        return named(
            "HTTPRoute",
            "r",
            GATEWAY,
            spec={"rules": [{"backendRefs": [{"name": "tap", "port": 80, **backend}]}]},
        )

    source = {"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": "app"}
    spec = {"from": [source], "to": [{"group": "", "kind": "Service"}]}
    grant = named("ReferenceGrant", "g", GATEWAY, "far", spec=spec)
    services = [SERVICE, named("Service", "tap", namespace="far", spec=SERVICE["spec"])]
    far = route(namespace="far")

    assert "would not reach Service far/tap" in tried([*services, route()], applying(far))
    assert "ReferenceGrant" not in tried([*services, route(), grant], applying(far))
    assert "would lose Service far/tap" in tried(
        [*services, far, grant], applying(grant, verb="delete")
    )
    assert tried([*services, route(), grant], applying(grant, verb="delete")).startswith("OK")


def test_a_changed_reference_must_name_an_object(tried, checked):
    old, slip = (ingress("front", ingressClassName=name) for name in ("nginx", "ngnix"))
    other = ingress("front", ingressClassName="traefik")

    assert "would name IngressClass traefik, which does not exist" in tried(
        [CLASS, SERVICE, old], applying(other)
    )
    assert "Set ingressClassName back to nginx" in checked(
        [CLASS, SERVICE, old], [CLASS, SERVICE, slip]
    )
    assert checked([CLASS, SERVICE, old], [CLASS, SERVICE, other]).startswith("OK")


@pytest.mark.parametrize(("key", "is_ok"), [("token", True), ("tokne", False)])
def test_a_sealed_secret_shows_its_keys(checked, key, is_ok):
    sealed = named(
        "SealedSecret", "login", "bitnami.com/v1alpha1", spec={"encryptedData": {"token": "Ag=="}}
    )
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "login", "key": key}}}

    out = checked([sealed, reader()], [sealed, reader({"env": [variable]})])

    assert out.startswith("OK") == is_ok, out


def external_secret(target="login", key="token", **more):
    spec = {"target": {"name": target}, "data": [{"secretKey": key, "remoteRef": {"key": "k"}}]}
    return named("ExternalSecret", "vault", "external-secrets.io/v1", spec=spec | more)


def test_a_maker_that_turns_to_another_secret_or_key_takes_it_away(checked):
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "login", "key": "token"}}}
    user = reader({"env": [variable]})
    before = [user, external_secret()]
    with_more = external_secret(key="pass", dataFrom=[{"extract": {"key": "k"}}])

    assert "may lose Secret app/login" in checked(before, [user, external_secret("other")])
    assert "needs the key token" in checked(before, [user, external_secret(key="pass")])
    assert "key token" not in checked(before, [user, with_more])
    assert checked([reader(), external_secret()], [reader(), external_secret("other")]).startswith(
        "OK"
    )


def test_a_cloud_resource_is_never_deleted_with_an_ok(checked):
    spec = {"writeConnectionSecretToRef": {"name": "login", "namespace": "app"}}
    database = named("Instance", "orders", "rds.aws.upbound.io/v1beta1", "", spec=spec)
    user = reader({"envFrom": [{"secretRef": {"name": "login"}}]})

    assert "may lose Secret app/login" in checked([user, database], [user], "--prune")
    assert "deletes with it" in checked([reader(), database], [reader()], "--prune")


def test_a_patch_of_an_unread_secret_takes_a_named_key(tried):
    objects = [*BREWERY, recipe(secretKeyRef={"name": "login", "key": "token"})]
    patch = """kubectl patch secret login -p '{"data":{"%s":null}}'"""

    assert "would lose the key token" in tried(objects, patch % "token")
    assert "data.user" in (out := tried(objects, patch % "user"))
    assert out.startswith("OK")


def gateway(listener="http", source="Selector"):
    allowed = {"namespaces": {"from": source, "selector": {"matchLabels": {"edge": "open"}}}}
    listeners = [{"name": listener, "port": 80, "protocol": "HTTP", "allowedRoutes": allowed}]
    spec = {"gatewayClassName": "c", "listeners": listeners}
    return named("Gateway", "edge", GATEWAY, "infra", spec=spec)


def namespace(**labels):
    return named("Namespace", "app", namespace="", metadata={"labels": labels})


@pytest.mark.parametrize(
    ("after", "says"),
    [
        ([gateway("web"), namespace(edge="open")], "would lose the listener http"),
        ([gateway(source="Same"), namespace(edge="open")], "would no longer take HTTPRoute"),
        ([gateway(), namespace(team="a")], "would no longer take HTTPRoute"),
        ([gateway(source="All"), namespace()], "OK:"),
        ([gateway(), namespace(edge="open")], "OK:"),
    ],
)
def test_a_route_needs_a_listener_that_takes_it(checked, after, says):
    parent = {"name": "edge", "namespace": "infra", "sectionName": "http"}
    rest = [reader(), named("HTTPRoute", "front", GATEWAY, spec={"parentRefs": [parent]})]

    assert says in checked([*rest, gateway(), namespace(edge="open", team="a")], [*rest, *after])


def test_an_object_that_the_base_has_twice_is_deleted_once(checked):
    account = named("ServiceAccount", "spare")

    assert checked([reader(), account, account], [reader()], "--prune").startswith("OK")


def test_an_address_in_a_config_map_counts_as_a_variable(tried, checked):
    client = reader({"envFrom": [{"configMapRef": {"name": "settings"}}]})
    moved = SERVICE | {"spec": {"ports": [{"name": "pour", "port": 8080}]}}
    old, new = (
        named("ConfigMap", "settings", data={"URL": f"http://u:hunter2@tap.app.svc:{port}"})
        for port in (80, 8080)
    )

    for out in (
        tried([client, old, SERVICE], applying(moved)),
        checked([client, old, SERVICE], [client, old, moved]),
    ):
        assert "variable URL from ConfigMap settings names port 80" in out
        assert "hunter2" not in out
    assert checked([client, old, SERVICE], [client, new, moved]).startswith("OK")
    assert checked([reader(), old, SERVICE], [reader(), old, moved]).startswith("OK")


def test_pods_that_fall_back_to_the_default_account_lose_their_role(checked):
    without = [RIGHTS[0], reader(), *RIGHTS[2:]]

    assert "would no longer give Role r to the pods" in checked(RIGHTS, without)
    assert checked(without, RIGHTS).startswith("OK")


def test_the_list_has_six_lines_with_the_deletions_first(tried):
    old, new = (
        [named("ConfigMap", name, data={"mode": mode}) for name in "abcdefg"] for mode in "ab"
    )
    user = reader({"envFrom": [{"configMapRef": {"name": "g"}}]})
    script = f"{applying(*new)}\nkubectl delete ingressclass nginx"

    out = tried([user, CLASS, *old], script)

    assert (
        "CHANGES FIELDS USED BY - IngressClass nginx no object that was read "
        "~ ConfigMap app/g data.mode StatefulSet app/web, as variables: read at the next start "
        "~ ConfigMap app/a data.mode ~ ConfigMap app/b data.mode ~ ConfigMap app/c data.mode "
        "and 3 more updated"
    ) in out
    assert "~ ConfigMap app/f" in tried([user, CLASS, *old], script, "--details")
    changes = json.loads(tried([user, CLASS, *old], script, "-o", "json"))["assessment"]["changes"]
    assert [each["action"] for each in changes] == [*["updated"] * 7, "deleted"]


@pytest.mark.parametrize("output", ["text", "json", "html", "markdown"])
def test_each_format_has_the_list_and_no_value(checked, output):
    old, new = (
        [
            named("Secret", "login", stringData={"token": value}),
            reader({"env": [{"name": "A", "value": value}]}),
        ]
        for value in ("hunter2", "hunter3")
    )

    out = checked(old, new, "-o", output)

    assert "data.token" in out
    assert "hunter" not in out


def test_a_lower_memory_limit_gets_no_promise_of_old_pods(tried):
    resources = {"requests": {"memory": "64Mi"}, "limits": {"memory": "1Gi"}}
    cluster = [reader({"resources": resources, "readinessProbe": {"tcpSocket": {"port": 80}}})]

    lower, higher = (
        tried(cluster, f"kubectl set resources sts/web --limits=memory={limit}")
        for limit in ("128Mi", "2Gi")
    )

    assert "A lower memory limit can pass the rollout, and kill all pods later" in lower
    assert "serving" not in lower
    assert "If a new pod never becomes Ready, the rollout stops" in higher


def test_a_snapshot_has_the_name_beside_a_key_and_not_the_key():
    spec = {"password": {"name": "login", "key": "hunter2"}, "basicAuth": {"secret": "hunter2"}}

    saved = with_only_references(recipe(**spec))

    assert saved["spec"] == {"password": {"name": "login", "key": ""}}
    assert [each.name for each in references_in(saved)] == ["login"]
