"""A law: a marker that is planted where secrets are kept appears in no output.

Each case also has a mistake beside the marker, so that the answer has a reason to quote that place.
"""

import asyncio
import json
import textwrap
from base64 import b64encode
from pathlib import Path

import pytest
from mcp import Client

from kschedx.base.nested_values import with_field
from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.trees import (
    CLUSTER,
    TEMPLATE,
    as_yaml,
    chart,
    check,
    commit,
    git,
    needs_programs,
    write,
)
from tests.questions import ask


def parsed(text):
    return next(documents(text, "")).value


pytestmark = needs_programs
MARKER = "qzmark"
ENCODED = b64encode(MARKER.encode()).decode()
CHECK_FORMATS = ("json", "yaml", "html", "sarif", "junit", "github", "markdown")
SHOWN_AS = (("--details",), ("-o", "json"), ("-o", "yaml"), ("-o", "html"), ("--fix", "1"))
WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: prod}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: registry.example/web:1
"""
POD = ("spec", "template", "spec")
CONTAINER = (*POD, "containers", "[web]")
VARIABLE = {"name": "SIGNING", "value": MARKER}
IMAGES = (
    f"https://deploy:{MARKER}@registry.example/web:2",
    f"{MARKER}:{MARKER}@registry.example/web:2",
    f"oci://{MARKER}{'x' * 300}@registry.example/web:2",
    f"deploy:{MARKER}/{'x' * 70}@registry.example:5000/web",
)
MISTAKES = {
    **{f"image {n}": ((*CONTAINER, "image"), image) for n, image in enumerate(IMAGES)},
    "an address as a name": ((*POD, "priorityClassName"), f"https://a:{MARKER}@a.test"),
    "a variable without a name": ((*CONTAINER, "env"), [{"value": MARKER}]),
    "a variable with two values": (
        (*CONTAINER, "env"),
        [{**VARIABLE, "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
    ),
    "variables as a mapping": ((*CONTAINER, "env"), {"SIGNING": MARKER}),
    "a variable as a text": ((*CONTAINER, "env"), f"SIGNING={MARKER}"),
    "a value in the name": ((*CONTAINER, "env"), [{"name": f"SIGNING={MARKER}"}]),
    "a value as its source": ((*CONTAINER, "env"), [{"name": "A", "valueFrom": MARKER}]),
    "a misspelt env": ((*CONTAINER, "envs"), [VARIABLE]),
    "a misplaced env": ((*POD, "env"), [VARIABLE]),
    "a container without an image": ((*POD, "initContainers"), [{"name": "a", "env": [VARIABLE]}]),
    "a container that is too large": (
        (*POD, "initContainers"),
        [{"name": "a", "image": "a", "env": [VARIABLE], "resources": {"requests": {"cpu": 999}}}],
    ),
}


def leaks(*arguments):
    """The lines of the answer that have the marker."""
    answer = ask(*arguments)
    assert "internal error" not in answer.err, answer.err
    lines = (answer.out + answer.err).splitlines()
    return [(arguments, line) for line in lines if MARKER in line.lower() or ENCODED in line]


def leaks_to_agent(file, calls):
    """The answers of the agents' tools that have the marker."""
    server = create_server(Rereader(Sources([file]), Display(quiet=True), AutoscalerOptions()))

    async def call_all():
        async with Client(server) as client:
            return [str((await client.call_tool(*call)).content) for call in calls]

    return [text for text in asyncio.run(call_all()) if MARKER in text]


def with_mistake(name):
    return with_field(parsed(WEB), *MISTAKES[name])


@pytest.mark.parametrize("name", MISTAKES)
def test_no_answer_about_a_manifest_has_the_marker(name):
    manifest = as_yaml(with_mistake(name))
    commit({"web.yaml": WEB})
    commit({"web.yaml": manifest})
    write({"../dump.yaml": f"{CLUSTER}---\n{WEB}"})
    ask("snapshot", "../saved.json", "-f", "../dump.yaml")
    found = []

    checked = "check", ".", "--no-cluster", "--base-ref", "HEAD^"
    for options in (("--details",), ("--diff",), *(("-o", each) for each in CHECK_FORMATS)):
        found += leaks(*checked, *options)
    for cluster in ("../dump.yaml", "../saved.json"):
        found += leaks("check", "web.yaml", "-f", cluster, "--diff", "-o", "json")
        found += leaks("simulate-upgrade", "deploy/web", "-nprod", "-f", cluster, "--to=web.yaml")
        for options in SHOWN_AS:
            found += leaks("try", "-f", cluster, *options, "kubectl", "apply", "-f", "web.yaml")
    calls = [("check", {"manifests": manifest, "proof": proof}) for proof in ("", "/findings")]
    found += leaks_to_agent("../dump.yaml", calls)

    assert found == []


@pytest.mark.parametrize("image", IMAGES)
def test_no_answer_about_a_cluster_or_a_command_has_the_marker(image):
    deployment = with_field(parsed(WEB), (*CONTAINER, "image"), image)
    waiting = {"reason": "InvalidImageName", "message": f'couldn\'t parse image name "{image}"'}
    status = {"name": "web", "image": image, "state": {"waiting": waiting}}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web-1", "namespace": "prod"},
        "spec": {"nodeName": "a", "containers": [{"name": "web", "image": image}]},
        "status": {"phase": "Pending", "containerStatuses": [status]},
    }
    write({"bad.yaml": f"{CLUSTER}---\n{as_yaml(deployment, pod)}"})
    write({"good.yaml": f"{CLUSTER}---\n{WEB}"})
    set_image = f"kubectl set image deploy/web web={image} -n prod"
    found = []

    for options in SHOWN_AS:
        found += leaks("why", "web-1", "-n", "prod", "-f", "bad.yaml", *options)
        found += leaks("try", "-f", "good.yaml", *options, *set_image.split())
        upgrade = "simulate-upgrade", "deploy/web", "-n", "prod", *options
        found += leaks(*upgrade, "-f", "good.yaml", "--image", image)
        found += leaks(*upgrade, "-f", "bad.yaml", "--image", "web:3")
    for options in ((), ("--with-messages",), ("--redact",)):
        found += leaks("snapshot", "-", "-f", "bad.yaml", *options)
    found += leaks("why", "-f", image)
    found += leaks("try", "-f", "good.yaml", "kubectl", "apply", "-f", image.replace("://", ":/"))
    calls = [("pending", {}), ("try", {"commands": set_image})]
    found += leaks_to_agent("bad.yaml", calls)

    assert found == []


def test_an_image_stays_invalid_in_a_snapshot():
    write({"bad.yaml": CLUSTER + "---\n" + WEB.replace("registry.example/web:1", IMAGES[1])})

    saved = json.loads(ask("snapshot", "-", "-f", "bad.yaml").out)

    assert "[hidden]@registry.example/web:2" in str(saved)


PORT = "        ports:\n        - {containerPort: 80, protocol: tcp}\n"
SECRET = "apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: prod}\n"
OVERLAY = f"""\
resources: [web.yaml]
patches:
- target: {{kind: Deployment}}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env
      value:
      - name: SIGNING
        value: {MARKER}
    - op: add
      path: /spec/template/spec/nodeSelector
      value: {{pool: genral}}
secretGenerator:
- literals: [a={MARKER}]
  name: a
"""
WITH_VARIABLE = {
    "templates/app.yaml": TEMPLATE + "          env: [{name: A, value: {{ .Values.signing }} }]\n"
}
SELECTOR = "nodeSelector:\n  pool: genral\n"


def in_container(text):
    return textwrap.indent(text, " " * 8)


def in_values(text):
    return chart("app", **WITH_VARIABLE, **{"values.yaml": f"replicaCount: 1\n{text}"})


BLOCK = in_container(f"env:\n- name: SIGNING\n  value: {MARKER}\n")
FLOW = in_container(f"env: [{{name: SIGNING, value: {MARKER}}}]\n")
PATCHED = {
    "a variable before": WEB + BLOCK + PORT,
    "a variable after": WEB + PORT + BLOCK,
    "a variable in flow style before": WEB + FLOW + PORT,
    "a variable of several lines": WEB + BLOCK.replace(MARKER, f"|\n{' ' * 12}# {MARKER}") + PORT,
    "a variable in a comment": WEB + in_container(f"# - name: A\n#   value: {MARKER}\n") + PORT,
    "an argument": WEB + in_container(f"args:\n- --signing\n- {MARKER}\n") + PORT,
    "an address": WEB + in_container(f"workingDir: https://a:{MARKER}@a.test\n") + PORT,
    "a Secret": f"{WEB}{PORT}---\ndata: {{a: {ENCODED}}}\n{SECRET}",
    "a Secret as text": f"{WEB}{PORT}---\nstringData:\n  name: {MARKER}\n{SECRET}",
    "JSON": json.dumps(parsed(WEB + BLOCK + PORT), indent=2),
    "an inline patch": {"web.yaml": WEB, "kustomization.yaml": OVERLAY},
    "values before": in_values(f"signing: {MARKER}\n{SELECTOR}"),
    "a variable in the next line": WEB + PORT + FLOW,
    "values in the next line": in_values(f"{SELECTOR}signing: {MARKER}\n"),
    "values further down": in_values(f"{SELECTOR}tolerations: []\nsigning: {MARKER}\n"),
}
NOT_PATCHED = {
    "a variable in the same line": json.dumps(parsed(WEB + BLOCK + PORT)),
}


@pytest.mark.parametrize("name", [*PATCHED, *NOT_PATCHED])
def test_a_patch_lacks_the_marker_and_applies(name):
    files = (PATCHED | NOT_PATCHED)[name]
    commit(files if isinstance(files, dict) else {"web.yaml": files})

    code, patch, errors = check(".", "--diff")

    assert code == 1
    assert MARKER not in patch + errors
    assert ENCODED not in patch + errors
    if name in NOT_PATCHED:
        assert not patch
        assert "its patch would show a secret" in errors
    else:
        assert patch, errors
        git("apply", text=patch)
        assert check(".").code == 0
        assert any(MARKER in text or ENCODED in text for text in _texts())


def _texts():
    return (path.read_text() for path in Path().rglob("*.yaml"))


UNREADABLE = {
    "a wrong tag": {"a.yaml": f"{SECRET}stringData:\n  a: !!int {MARKER}\n"},
    "no base64": {"a.yaml": f"{WEB}---\n{SECRET}data: {{a: {MARKER}!}}\n"},
    "a remote base": {"kustomization.yaml": f"resources: [https://a:{MARKER}@a.test/a.git]"},
    "a value that is no list": chart(
        "app",
        **{"values.yaml": f"a: {MARKER}", "templates/app.yaml": "{{ range .Values.a }}{{ end }}"},
    ),
}


@pytest.mark.parametrize("name", UNREADABLE)
def test_no_error_about_a_file_has_the_marker(name):
    write(UNREADABLE[name])

    assert leaks("check", ".", "--no-cluster", "--details") == []
