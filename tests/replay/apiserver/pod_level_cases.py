"""Pod specs with `spec.resources`, and what kube-apiserver 1.34 does with a Deployment of each."""

OK, STUCK, REFUSED = "ok", "stuck", "refused"
HUGE = "hugepages-2Mi"


def amounts(requests=None, limits=None):
    return {side: value for side, value in (("requests", requests), ("limits", limits)) if value}


def container(name, requests=None, limits=None, **more):
    return {"name": name, "image": "app:1", "resources": amounts(requests, limits), **more}


def pod_spec(requests=None, limits=None, *containers, **more):
    return {
        "resources": amounts(requests, limits),
        "containers": list(containers) or [container("a")],
        **more,
    }


def cpu(amount):
    return {"cpu": amount}


def huge(amount):
    return {"cpu": "1", HUGE: amount}


HALVES = container("a", cpu("500m")), container("b", cpu("500m"))
SIDECAR = container("s", cpu("500m"), restartPolicy="Always")
CASES = {
    "requests of the containers": (pod_spec(cpu("1"), None, *HALVES), OK),
    "request below the containers": (pod_spec(cpu("999m"), None, *HALVES), REFUSED),
    "request of another resource": (pod_spec({"memory": "1Mi"}, None, *HALVES), OK),
    "request above the limit": (pod_spec(cpu("2"), cpu("1")), REFUSED),
    "request at the limit": (pod_spec(cpu("1"), cpu("1000m")), OK),
    "only a limit, below the containers": (pod_spec(None, cpu("900m"), *HALVES), STUCK),
    "only a limit, for the containers": (pod_spec(None, cpu("1"), *HALVES), OK),
    "request below the limit of a container without one": (
        pod_spec(cpu("1"), None, container("a", None, cpu("2"))),
        STUCK,
    ),
    "limit of a container above the pod's": (
        pod_spec(None, cpu("1"), container("a", cpu("1"), cpu("2"))),
        REFUSED,
    ),
    "limits that only add up to more": (
        pod_spec(None, cpu("1"), *(container(name, cpu("100m"), cpu("1")) for name in "ab")),
        OK,
    ),
    "limit of an init container above the pod's": (
        pod_spec(None, cpu("1"), initContainers=[container("i", cpu("1"), cpu("2"))]),
        OK,
    ),
    "init container within the request": (
        pod_spec(cpu("1"), None, *HALVES, initContainers=[container("i", cpu("1"))]),
        OK,
    ),
    "init container above the request": (
        pod_spec(cpu("1"), None, initContainers=[container("i", cpu("2"))]),
        REFUSED,
    ),
    "sidecar beside the containers": (
        pod_spec(cpu("1"), None, *HALVES, initContainers=[SIDECAR]),
        REFUSED,
    ),
    "storage": (pod_spec({"ephemeral-storage": "1Gi"}), REFUSED),
    "device": (pod_spec(None, {"example.com/gpu": "1"}), REFUSED),
    "claim": (
        pod_spec(resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
        | {"resources": {"claims": [{"name": "gpu"}]}},
        REFUSED,
    ),
    "windows": (pod_spec(cpu("1"), os={"name": "windows"}), REFUSED),
    "linux": (pod_spec(cpu("1"), os={"name": "linux"}), OK),
    "nothing": (pod_spec(), OK),
    "huge pages": (pod_spec(huge("4Mi"), huge("4Mi")), OK),
    "huge pages without a limit": (pod_spec(huge("4Mi")), REFUSED),
    "huge pages below their limit": (pod_spec(huge("2Mi"), huge("4Mi")), REFUSED),
    "huge pages of the containers above the pod's": (
        pod_spec(
            None,
            {"cpu": "2", HUGE: "6Mi"},
            *(container(name, None, huge("4Mi")) for name in "ab"),
        ),
        REFUSED,
    ),
}


def deployment_of(spec):
    labels = {"app": "web"}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": spec},
        },
    }


def pod_of(spec):
    metadata = {"name": "web", "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
