"""What is read from the variables, arguments, annotations and mounts of a pod spec."""

import pytest

from kschedx.model.api.meta import Object
from kschedx.model.snapshot.admission.addresses import addresses_in_text
from kschedx.model.snapshot.admission.pod_links import pod_links_in


def shown(address):
    pod = "POD." if address.is_of_one_pod else ""
    port = f":{address.port}{'?' * address.is_port_implied}" if address.port else ""
    return f"{address.form} {pod}{address.namespace}/{address.service}{port}"


def links_of(container, annotations=None, **spec):
    template = {
        "metadata": {"annotations": annotations},
        "spec": {"containers": [{"name": "main", **container}], **spec},
    }
    return pod_links_in(Object(), {"spec": {"template": template}})


def variables(**values):
    return {"env": [{"name": name, "value": value} for name, value in values.items()]}


TEXTS = {
    "redis://cache.shop.svc:6379/0": ["full shop/cache:6379"],
    "cache.shop.svc.cluster.local.": ["full shop/cache"],
    "http://Store.shop.svc/a.b.svc?next=c.d.svc": ["full shop/store:80?"],
    "cache-0.cache.shop.svc:1,b.shop.svc:2": ["full POD.shop/cache:1", "full shop/b:2"],
    "cache.shop:6379": ["short shop/cache:6379", "short POD./shop:6379"],
    "postgres://db:1234/x@y@db.shop.svc:5432/orders": ["full shop/db:5432"],
    "jdbc:postgresql://db:5433/orders": ["url /db:5433"],
    "app:1234@tcp(db.shop.svc:3306)/orders": ["full shop/db:3306"],
    "dns:///api.shop.svc:50051": ["full shop/api:50051"],
    "http://a:1,http://b/x;c:3": ["url /a:1", "url /b:80?", "short /c:3"],
    '{"url": "http://api.shop.svc:81"}': ["full shop/api:81"],
    "host=db.shop.svc port=5432": ["full shop/db"],
    "--cache=cache:6379": ["short /cache:6379"],
    "${POD}.cache.shop.svc:${PORT}": ["full POD.shop/cache"],
    "http://db.shop.svc:99999": ["full shop/db"],
    "db.shop.svc.example.com:1": ["short shop/db:1"],
    "backup.db": ["short db/backup"],
    "db-0.db": ["short db/db-0", "short POD./db"],
    "stores": [],
    "${RELEASE}-cache.shop.svc:6379": [],
    "cache.{{ .Release.Namespace }}.svc": [],
    "db.shop.svc.clusterset.local": [],
    "https://kubernetes.default.svc": [],
    "https://a.b.example.com": [],
    "http://localhost:8080": [],
    "10.0.0.1:80": [],
    "/etc/cache.shop.svc": [],
    ".shop.svc,.svc.cluster.local": [],
}


@pytest.mark.parametrize("text", TEXTS)
def test_a_text_names_these_services(text):
    assert list(map(shown, addresses_in_text(text))) == TEXTS[text]


def test_references_to_earlier_variables_are_expanded():
    namespace = {"name": "NS", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}
    env = [namespace, *variables(NAME="cache", URL="$(NAME).$(NS).svc:1")["env"]]
    links = links_of({"env": env, "args": ["--to=$(NAME).db.svc:2", "$(LATER).db.svc"]})
    assert [(shown(each), each.field, each.variable) for each in links.addresses] == [
        ("full /cache:1", "env", "URL"),
        ("full db/cache:2", "args", ""),
    ]


def test_hosts_to_which_nothing_connects_are_no_addresses():
    container = variables(NO_PROXY="a.b.svc", ALLOWED_HOSTS="a.b.svc")
    assert not links_of({**container, "args": ["--tls-san=a.b.svc"]}).addresses


def test_variables_that_double_each_other_stay_small():
    doubling = {f"V{index + 1}": f"$(V{index})$(V{index})" for index in range(80)}
    assert not links_of(variables(V0="ab", **doubling)).addresses


@pytest.mark.parametrize(
    ("container", "annotations", "is_mentioned"),
    [
        (variables(PORT="8080"), None, True),
        ({"args": ["--listen=0.0.0.0:8080"]}, None, True),
        ({"command": ["serve", "-p8080"]}, None, True),
        ({}, {"prometheus.io/port": "8080"}, True),
        ({}, {"checksum/config": "ab8080cd"}, False),
        (variables(LIMIT="18080", VERSION="1.8080"), None, False),
        ({"ports": [{"containerPort": 8080}]}, None, False),
        ({"livenessProbe": {"httpGet": {"port": 8080}}}, None, False),
    ],
)
def test_a_port_is_mentioned_by_more_than_probes_and_ports(container, annotations, is_mentioned):
    assert links_of(container, annotations).mentions(8080) is is_mentioned


def test_only_a_mounted_config_map_could_name_a_port():
    volumes = [{"name": "conf", "configMap": {"name": "conf"}}]
    assert not links_of({}, volumes=volumes).has_unread_settings
    assert links_of({"volumeMounts": [{"name": "conf"}]}, volumes=volumes).has_unread_settings
    assert links_of({"envFrom": [{"configMapRef": {"name": "conf"}}]}).has_unread_settings


def test_mounts_and_devices_of_any_container_count():
    init = [{"name": "init", "volumeDevices": [{"name": "disk"}]}]
    links = links_of({"volumeMounts": [{"name": "data"}]}, initContainers=init)
    assert links.mounted_volumes == ("data", "disk")
