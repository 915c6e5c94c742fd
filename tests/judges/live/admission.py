"""A control plane with policies, webhooks, a custom kind, a quota and a user with few rights."""

import base64
import contextlib
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import yaml

from tests.judges.live.mistakes import node

PASSWORD = "correct-horse-battery"
FORMS = PASSWORD, base64.b64encode(PASSWORD.encode()).decode()
SIDECAR = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "3"}}}


def deployment(name="web", namespace="shop", image="app:1", labels=None, container=None, **spec):
    """Two replicas. The node has 4 cpu, so it has no room for two injected sidecars."""
    pod = {"containers": [{"name": "c", "image": image, **(container or {})}], **spec}
    template = {"metadata": {"labels": {"app": name, **(labels or {})}}, "spec": pod}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": namespace, "labels": {"team": "a"}},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template},
    }


def definition(kind):
    weight = {"type": "object", "properties": {"weight": {"type": "integer", "maximum": 9}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": weight}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.lower()}s.example.com"},
        "spec": {
            "group": "example.com",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": f"{kind.lower()}s"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def named(kind, name, api_version="v1", namespace="shop", **fields):
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def service(name):
    return named("Service", name, spec={"ports": [{"port": 80}], "selector": {"app": "web"}})


def _rules(group, resource):
    operations = ["CREATE", "UPDATE"]
    return [
        {
            "apiGroups": [group],
            "apiVersions": ["v1"],
            "operations": operations,
            "resources": [resource],
        }
    ]


def policy(name, group, resource, validation, action="Deny"):
    version = "admissionregistration.k8s.io/v1"
    spec = {
        "matchConstraints": {"resourceRules": _rules(group, resource)},
        "validations": [validation],
    }
    binding = {"policyName": name, "validationActions": [action]}
    yield named("ValidatingAdmissionPolicy", name, version, "", spec=spec)
    yield named("ValidatingAdmissionPolicyBinding", name, version, "", spec=binding)


def _webhook(kind, label, resource, client):
    hook = {
        "name": f"{label}.example.com",
        "clientConfig": client | {"url": f"{client['url']}/{label}"},
        "rules": _rules("", resource),
        "objectSelector": {"matchLabels": {label: "yes"}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    return named(kind, label, "admissionregistration.k8s.io/v1", "", webhooks=[hook])


def _rights(user, *rules):
    version = "rbac.authorization.k8s.io/v1"
    yield named("ClusterRole", user, version, "", rules=list(rules))
    role = {"apiGroup": version.partition("/")[0], "kind": "ClusterRole", "name": user}
    subjects = [{"kind": "User", "name": user}]
    yield named("ClusterRoleBinding", user, version, "", roleRef=role, subjects=subjects)


def cluster_objects(client):
    """Return what exists before any change. `client` leads to the webhooks."""
    everything = {"apiGroups": ["*"], "resources": ["*"]}
    patches = {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["patch"]}
    no_latest = "object.spec.containers.all(c, !c.image.endsWith(':latest'))"
    weak = "'password ' + object.data.password + ' is weak'"
    is_strong = "!has(object.data) || !('weak' in object.data)"
    is_classless = "!has(object.spec.storageClassName)"
    return [
        {"apiVersion": "v1", **node("a")},
        named("Namespace", "shop", namespace=""),
        definition("Widget"),
        named("ResourceQuota", "services", spec={"hard": {"services": "1"}}),
        named("Secret", "login", stringData={"password": PASSWORD}),
        named("ConfigMap", "fixed", immutable=True, data={"mode": "slow"}),
        service("web"),
        deployment(),
        *policy("team", "apps", "deployments", {"expression": "'team' in object.metadata.labels"}),
        *policy("tags", "", "pods", {"expression": no_latest, "message": "latest is forbidden"}),
        *policy("strong", "", "secrets", {"expression": is_strong, "messageExpression": weak}),
        *policy("old", "", "configmaps", {"expression": "object.metadata.name != 'old'"}, "Warn"),
        *policy("disks", "", "persistentvolumeclaims", {"expression": is_classless}),
        _webhook("MutatingWebhookConfiguration", "inject", "pods", client),
        _webhook("ValidatingWebhookConfiguration", "deny", "pods", client),
        _webhook("ValidatingWebhookConfiguration", "veto", "configmaps", client),
        _webhook("ValidatingWebhookConfiguration", "fail", "configmaps", client),
        *_rights("asker", everything | {"verbs": ["*"]}),
        *_rights("intern", everything | {"verbs": ["get", "list"]}, patches),
    ]


class _Webhooks(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        response = {"uid": review["request"]["uid"], "allowed": self.path.startswith("/inject")}
        if response["allowed"]:
            patch = json.dumps([{"op": "add", "path": "/spec/containers/-", "value": SIDECAR}])
            response |= {
                "patchType": "JSONPatch",
                "patch": base64.b64encode(patch.encode()).decode(),
            }
        else:
            response["status"] = {"message": "not today\x1b[2J"}
        body = json.dumps(review | {"request": None, "response": response}).encode()
        self.send_response(503 if self.path.startswith("/fail") else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def webhooks(certificates):
    """Serve the webhooks on loopback, and yield their clientConfig."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificates / "server.crt", certificates / "server.key")
    authorities = b"".join(
        (certificates / f"{n}.crt").read_bytes() for n in ("intermediate", "root")
    )
    with ThreadingHTTPServer(("127.0.0.1", 0), _Webhooks) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"https://127.0.0.1:{server.server_address[1]}"
        yield {"url": url, "caBundle": base64.b64encode(authorities).decode()}
        server.shutdown()


def apply(*objects, verb="apply"):
    """Return the command that writes these objects."""
    return f"kubectl {verb} -f - <<'EOF'\n{yaml.safe_dump_all(objects)}EOF"
