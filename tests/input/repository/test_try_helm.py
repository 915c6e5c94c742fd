"""Helm's hooks, values and waits, each as Helm 4.2 handles them."""

import pytest

from tests.changes.detection.recordings import risks_of, tried
from tests.input.repository.trees import CLUSTER, chart, needs_programs, write

pytestmark = needs_programs
WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Values.name | default "web" }} }
spec:
  replicas: {{ .Values.replicaCount }}
  selector: {matchLabels: {app: {{ .Values.name | default "web" }} }}
  template:
    metadata: {labels: {app: {{ .Values.name | default "web" }} }}
    spec:
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: main
          image: web:1
          resources: {{ toJson .Values.resources }}
          envFrom: {{ toJson .Values.envFrom }}
"""
INSTALL = "helm install web app --wait"


def hook(head, events, policy="before-hook-creation"):
    marks = f"{{helm.sh/hook: '{events}', helm.sh/hook-delete-policy: '{policy}'}}"
    return f"{head}\nmetadata: {{name: x, annotations: {marks}}}\n"


def report(script, *hooks):
    templates = {"templates/app.yaml": WEB, "templates/hooks.yaml": "---\n".join(hooks)}
    write(chart("app", **templates) | {"../cluster.yaml": CLUSTER})
    return tried(("-f", "../cluster.yaml", "-n", "prod", "--no-fixes"), script)


def ready_at_the_end(answer):
    return {each["workload"]["name"]: each["after"]["min"] for each in answer["effects"]}


@pytest.mark.parametrize(
    ("policy", "risks"), [("hook-succeeded", {"stuck prod/web"}), ("before-hook-creation", set())]
)
def test_a_hook_of_any_kind_is_deleted_by_its_policy(policy, risks):
    secret = hook("apiVersion: v1\nkind: Secret", "pre-install", policy)

    assert risks_of(report(f"{INSTALL} --set 'envFrom[0].secretRef.name=x'", secret)) == risks


def test_the_names_of_hooks_may_have_capitals():
    pod = "{restartPolicy: Never, nodeSelector: {a: b}, containers: [{name: a, image: a}]}"
    job = hook("apiVersion: batch/v1\nkind: Job", "Pre-Install")

    answer = report(INSTALL, f"{job}spec: {{template: {{spec: {pod}}}}}\n")

    assert "stuck prod/x" in risks_of(answer)


def test_a_null_does_not_remove_a_reused_value():
    script = f"""{INSTALL} --set nodeSelector.pool=general
        helm upgrade web app --wait --reuse-values --set nodeSelector=null
        kubectl label node a b c pool-"""

    assert risks_of(report(script)) == {"no-restart prod/web"}
    assert risks_of(report(script.replace("--reuse-values", ""))) == set()


def test_an_item_replaces_a_reused_list():
    script = f"""kubectl taint node a b c second:NoSchedule
        {INSTALL} --set-json 'tolerations=[{{"key":"first"}},{{"key":"second"}}]'
        helm upgrade web app --reuse-values --set 'tolerations[0].key=other'"""

    assert "stuck prod/web" in risks_of(report(script))


def test_reused_values_include_the_defaults_of_the_old_chart():
    write(chart("new", **{"templates/a.yaml": "# {{ .Values.a.b }}", "values.yaml": "a: {b: 1}"}))

    assert "refused" in risks_of(report(f"{INSTALL}\nhelm upgrade web new --reuse-values"))


@pytest.mark.parametrize(("wait", "ready"), [("--wait=legacy", 3), ("--wait", 0)])
def test_the_legacy_wait_needs_only_the_available_pods(wait, ready):
    values = "--set replicaCount=4,resources.requests.cpu=3"

    answer = report(f"helm install web app {values} {wait} --rollback-on-failure")

    assert ready_at_the_end(answer).get("web", 0) == ready


@pytest.mark.parametrize(("flag", "ready"), [("--cleanup-on-fail", 0), ("", 3)])
def test_a_failed_upgrade_can_delete_what_it_has_created(flag, ready):
    values = "--set name=next,replicaCount=4,resources.requests.cpu=3"

    answer = report(f"{INSTALL}\nhelm upgrade web app --wait {values} {flag}")

    assert ready_at_the_end(answer).get("next", 0) == ready


@pytest.mark.parametrize("is_hook", [False, True])
@pytest.mark.parametrize(("flag", "is_refused"), [("", True), ("--server-side=false", False)])
def test_a_server_side_apply_refuses_a_repeated_variable(flag, is_refused, is_hook):
    pod = "{restartPolicy: Never, containers: [{name: a, image: a, env: [{name: A}, {name: A}]}]}"
    head = "apiVersion: batch/v1\nkind: Job"
    job = hook(head, "pre-install") if is_hook else f"{head}\nmetadata: {{name: x}}\n"

    answer = report(f"{INSTALL} {flag}", f"{job}spec: {{template: {{spec: {pod}}}}}\n")

    assert (answer["assessment"]["verdict"] == "refused") == is_refused


NEEDS_KEY = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: login}
spec:
  selector: {matchLabels: {app: login}}
  template:
    metadata: {labels: {app: login}}
    spec:
      containers:
        - name: main
          image: login:1
          env: [{name: P, valueFrom: {secretKeyRef: {name: auth, key: password}}}]
"""
NIGHTLY = """\
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: 0 3 * * *
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}
"""


def secret(key, annotations="{}"):
    metadata = f"{{name: auth, annotations: {annotations}}}"
    return f"apiVersion: v1\nkind: Secret\nmetadata: {metadata}\nstringData: {{{key}: a}}\n"


@pytest.mark.parametrize(
    ("flag", "written", "finding"),
    [
        ("", secret("passwd"), "stuck"),
        ("", secret("password"), None),
        ("--take-ownership", secret("passwd"), "reference"),
        ("", secret("passwd", "{helm.sh/resource-policy: keep}"), "reference"),
        ("", secret("passwd", "{secret-generator.v1.mittwald.de/autogenerate: a}"), "reference"),
    ],
    ids=["lacks the key", "has the key", "adopted", "may be left over", "filled in later"],
)
def test_a_secret_that_an_install_creates_has_only_its_own_keys(flag, written, finding):
    found = report(f"helm install web app {flag}", written, NEEDS_KEY, NIGHTLY)["assessment"]

    issues = [*found["risks"], *found["doubts"]]
    about_key = [issue for issue in issues if "the key password" in issue["message"]]
    assert [issue["code"] for issue in about_key] == ([finding] if finding else [])
    assert not any("may remove" in issue["message"] for issue in issues)


def test_an_upgrade_also_creates_the_secret_that_it_adds():
    added = f"{{{{ if .Values.login }}}}\n{secret('passwd')}---\n{NEEDS_KEY}{{{{ end }}}}\n"

    answer = report(f"{INSTALL}\nhelm upgrade web app --set login=true", added)

    assert risks_of(answer) == {"stuck prod/login"}


@pytest.mark.parametrize(
    ("flags", "verdict"), [("", "refused"), ("--server-side=true", "not-checked")]
)
def test_conflicts_cannot_be_forced_client_side(flags, verdict):
    script = f"{INSTALL} --server-side=false\nhelm upgrade web app --force-conflicts {flags}"

    assert report(script)["assessment"]["verdict"] == verdict


@pytest.mark.parametrize(
    ("policy", "flags", "is_refused"),
    [
        ("before-hook-creation", "--server-side=false", True),
        ("hook-succeeded", "", True),
        ("hook-succeeded", "--server-side=false", False),
    ],
)
def test_helm_deletes_and_applies_a_hook_only_by_its_name(policy, flags, is_refused):
    nameless = hook("apiVersion: v1\nkind: ConfigMap", "pre-install", policy)

    answer = report(f"{INSTALL} {flags}", nameless.replace("name: x", "generateName: x-"))

    assert (answer["assessment"]["verdict"] == "refused") is is_refused
