"""--dry-run=server and --read-keys. Each change is asked about, and then really made."""

import json
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path

import pytest
import yaml

from tests.input.repository.trees import write
from tests.judges.live.admission import (
    FORMS,
    PASSWORD,
    apply,
    cluster_objects,
    definition,
    deployment,
    named,
    policy,
    service,
    webhooks,
)
from tests.judges.live.company import make_certificates
from tests.judges.live.control_plane import Api, ControlPlane, write_kubeconfig
from tests.judges.live.machines import Machines
from tests.questions import ask
from tests.screens import Screen, flat

AUDIT = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"]}
AUDIT["rules"] = [{"level": "Metadata", "users": ["asker", "intern"]}]
BOTH = "--dry-run=server", "--read-keys"
PATCH = "kubectl patch deploy web -n shop -p "


def labelled(item, **labels):
    return item | {"metadata": item["metadata"] | {"labels": labels}}


def widget(kind="Widget", **spec):
    return named(kind, "w", "example.com/v1", spec=spec)


def needing(secret, key):
    source = {"secretKeyRef": {"name": secret, "key": key}}
    return deployment("new", container={"env": [{"name": "X", "valueFrom": source}]})


def with_label(label):
    return (
        PATCH + f"""'{{"spec":{{"template":{{"metadata":{{"labels":{{"{label}":"yes"}}}}}}}}}}'"""
    )


NAMESPACE = named("Namespace", "fresh", namespace="")
ACCOUNT = named("ServiceAccount", "robot")
WEAK = named("Secret", "weak", stringData={"weak": "yes", "password": PASSWORD})
SETTINGS = named("ConfigMap", "settings", data={"mode": "fast"})
CHANGES = {
    "a new image": ("ok", "kubectl set image deploy/web -n shop c=app:2"),
    "the same manifests": ("ok", apply(deployment(), service("web"))),
    "a new Deployment": ("ok", apply(deployment("new"))),
    "a server-side apply": ("ok", apply(deployment("new"), verb="apply --server-side")),
    "a valid custom resource": ("ok", apply(widget(weight=3))),
    "its namespace first": ("ok", apply(NAMESPACE, deployment("new", "fresh"))),
    "its account first": ("ok", apply(ACCOUNT, deployment("new", serviceAccountName="robot"))),
    "its definition first": (
        "ok",
        f"{apply(definition('Gadget'))}\nsleep 2\n{apply(widget('Gadget', weight=3))}",
    ),
    "a key that exists": ("ok", apply(needing("login", "password"))),
    "a warning": ("ok", apply(named("ConfigMap", "old"))),
    "an immutable object, recreated": (
        "ok",
        "kubectl delete cm fixed -n shop\n" + apply(named("ConfigMap", "fixed", data={"a": "b"})),
    ),
    "a Deployment without its team": ("refused", apply(labelled(deployment("new"), tier="a"))),
    "the team's label removed": ("refused", "kubectl label deploy web -n shop team- tier=a"),
    "a vetoed ConfigMap": ("refused", apply(labelled(SETTINGS, veto="yes"))),
    "a weak Secret": ("refused", apply(WEAK)),
    "a value beyond the schema": ("refused", apply(widget(weight=10))),
    "a field beyond the schema": ("refused", apply(widget(wieght=1))),
    "a kind that is not installed": ("refused", apply(widget("Gizmo", weight=1))),
    "a second Service": ("refused", apply(service("other"))),
    "an immutable ConfigMap": ("refused", apply(named("ConfigMap", "fixed", data={"mode": "x"}))),
    "another type of Secret": ("refused", apply(named("Secret", "login", type="example.com/x"))),
    "a ConfigMap that exists": ("refused", apply(named("ConfigMap", "fixed"), verb="create")),
    "the same after another ConfigMap": (
        "refused",
        apply(named("ConfigMap", "old"), named("ConfigMap", "fixed"), verb="create"),
    ),
    "a forbidden tag": ("stuck", "kubectl set image deploy/web -n shop c=app:latest"),
    "a new Deployment with a forbidden tag": ("stuck", apply(deployment("new", image="a:latest"))),
    "a denied pod": ("stuck", with_label("deny")),
    "sidecars without room": ("stuck", with_label("inject")),
    "a new Deployment with sidecars": ("stuck", apply(deployment("new", labels={"inject": "yes"}))),
    "a key that does not exist": ("stuck", apply(needing("login", "passwrd"))),
    "a Secret that does not exist": ("stuck", apply(needing("logon", "password"))),
    "a webhook that is down": ("not-checked", apply(labelled(SETTINGS, fail="yes"))),
    "intern: a new Deployment": ("refused", apply(deployment("new"))),
    "intern: a new image": ("not-checked", "kubectl set image deploy/web -n shop c=app:2"),
}
REALLY = {
    "a webhook that is down": "refused",
    "intern: a new image": "ok",
}
"""What happens where the dry run gives no answer."""


class Shop:
    def __init__(self, plane, folder, kubectl, objects):
        self.plane, self.folder, self.objects = plane, folder, objects
        self._path = f"{Path(kubectl).parent}{os.pathsep}{os.environ['PATH']}"

    def run(self, script, user="kubeconfig"):
        env = {"PATH": self._path, "HOME": self.folder, "KUBECONFIG": self.folder / user}
        return subprocess.run(["bash", "-ec", script], env=env, capture_output=True, check=False)

    def deployments(self):
        return self.plane.api.call("GET", "/apis/apps/v1/deployments")[1]["items"]

    def settles(self, seconds, replicas=2):
        """Return whether all Deployments get their new pods in time."""
        for _ in range(seconds * 5):
            time.sleep(0.2)
            pods = self.plane.api.call("GET", "/api/v1/pods")[1]["items"]
            states = [(d["metadata"]["generation"], d["status"]) for d in self.deployments()]
            counts = ("replicas", "updatedReplicas", "readyReplicas")
            if len(pods) == replicas * len(states) and all(
                status.get("observedGeneration") == generation
                and all(status.get(count) == replicas for count in counts)
                for generation, status in states
            ):
                return True
        return False

    def reset(self):
        gone = "deploy/new sa/robot cm/old cm/fixed widget/w"
        self.run(f"kubectl delete {gone} -n shop --ignore-not-found")
        self.run("kubectl delete deploy new -n fresh --ignore-not-found")
        # A replace ends in a conflict if the controller writes the status at that moment.
        replace = apply(deployment(), verb="replace --save-config")
        assert any(self.run(replace).returncode == 0 for _ in range(5))
        self.run(apply(named("ConfigMap", "fixed", immutable=True, data={"mode": "slow"})))
        assert self.settles(60)

    def ask(self, command, *words, user="asker"):
        """Return the answer, and the requests that it took. No secret may leave."""
        log = self.folder / "audit.log"
        known = len(log.read_text().splitlines())
        said = ask(command, "--kubeconfig", str(self.folder / user), "-q", *words)
        time.sleep(0.2)
        assert not any(form in said.out + said.err for form in (*FORMS, "\x1b"))
        return said, [json.loads(line) for line in log.read_text().splitlines()[known:]]

    def versions(self):
        kinds = "deploy,svc,cm,secret,sa,ns,crd,widget,pod"
        return self.run(
            f"kubectl get {kinds} -A -o jsonpath='{{..uid}} {{..generation}} {{..data}}'"
        ).stdout


@pytest.fixture(scope="module")
def shop(binaries, kubectl, tmp_path_factory):
    folder = tmp_path_factory.mktemp("asking")
    make_certificates(folder)
    (folder / "policy").write_text(json.dumps(AUDIT))
    options = f"--audit-policy-file={folder}/policy", f"--audit-log-path={folder}/audit.log"
    users = {"asker": "asker", "intern": "intern"}
    with (
        webhooks(folder) as client,
        ControlPlane(
            binaries,
            folder,
            controllers=True,
            service_accounts=True,
            users=users,
            server_options=options,
        ) as plane,
    ):
        for user in users:
            write_kubeconfig(folder / user, plane.server, {"token": user})
        done, machines = threading.Event(), Machines(Api(plane.server))

        def act():
            while not done.wait(0.1):
                machines.act()

        kubelets = threading.Thread(target=act)
        kubelets.start()
        try:
            made = Shop(plane, folder, kubectl, cluster_objects(client))
            plane.api.create("/api/v1/nodes", made.objects[0])
            made.run("kubectl taint node a node.kubernetes.io/not-ready-")
            for _ in range(20):  # a new quota refuses everything until it has a status
                if not made.run(apply(*made.objects[1:])).returncode:
                    break
                time.sleep(0.5)
            assert made.settles(60)
            # The first count of a quota can miss an object that is created at the same moment.
            quotas = [item for item in made.objects if item["kind"] == "ResourceQuota"]
            assert not made.run(apply(*quotas, verb="replace --force --save-config")).returncode
            counted = "kubectl wait quota --all -n shop --for=jsonpath={.status.used}"
            assert not made.run(counted).returncode
            time.sleep(2)  # the policies are loaded
            yield made
        finally:
            done.set()
            kubelets.join()
            machines.api.close()


def assert_only_dry_runs(requests):
    writes = [each for each in requests if each["verb"] not in ("get", "list")]
    assert all("dryRun=All" in each["requestURI"] for each in writes)
    assert {each["verb"] for each in writes} <= {"create", "update", "patch"}
    assert not any(each.get("objectRef", {}).get("subresource") for each in writes)
    return [each for each in writes if "/selfsubjectaccessreviews" not in each["requestURI"]]


def assert_keeps_fixes(shop, command, *words, user="asker"):
    """Return the fixes without a dry run, and the screen with one, which must have them too."""
    plain, asked = (
        shop.ask(command, *more, "--details", *words, user=user)[0].out
        for more in ((), ["--dry-run=server"])
    )
    without, kept = (
        [(fix.action, fix.commands, fix.rows.get("Result")) for fix in Screen.of(out).fixes]
        for out in (plain or "none", asked or "none")
    )
    assert [fix for fix in without if fix not in kept] == [], plain + asked
    return without, flat(asked)


def secrets_read(requests):
    read = (each.get("objectRef", {}) for each in requests if each["verb"] in ("get", "list"))
    return [each.get("name") for each in read if each.get("resource") == "secrets"]


@pytest.mark.parametrize("name", CHANGES)
def test_the_verdict_is_what_then_happens(shop, name):
    (verdict, script), before = CHANGES[name], shop.versions()
    user = "intern" if name.startswith("intern") else "asker"

    said, requests = shop.ask("try", *BOTH, "--no-fixes", "-o", "json", script, user=user)

    report = json.loads(said.out) if said.out else {"assessment": {"verdict": "refused"}}
    assert report["assessment"]["verdict"] == verdict, said.err or report["message"]
    assert said.out or said.code == 3
    assert_only_dry_runs(requests)
    assert_keeps_fixes(shop, "try", "--read-keys", script, user=user)
    assert shop.versions() == before
    real = REALLY.get(name, verdict)
    try:
        assert bool(shop.run(script, user).returncode) == (real == "refused")
        if "not exist" not in name:  # these kubelets read no Secret
            assert shop.settles(3 if real == "stuck" else 60) == (real != "stuck")
    finally:
        shop.reset()


LIMITS = [{"type": "Container", "default": {"memory": "64Mi"}, "max": {"memory": "256Mi"}}]
LIMITED = apply(named("LimitRange", "limits", spec={"limits": LIMITS}))
ENFORCE = "pod-security.kubernetes.io/enforce"
RESTRICTED = f"kubectl label ns shop {ENFORCE}=restricted"


@pytest.mark.parametrize(
    ("rule", "container", "words"),
    [
        (RESTRICTED, {}, "violates PodSecurity"),
        (LIMITED, {"resources": {"requests": {"memory": "128Mi"}}}, "must be less than or equal"),
        (LIMITED, {"resources": {"limits": {"memory": "1Gi"}}}, "maximum memory usage"),
    ],
    ids=["pod security", "a default limit", "a maximum"],
)
def test_a_dry_run_adds_its_words_and_takes_no_fix_away(shop, tmp_path, rule, container, words):
    (file := tmp_path / "new.yaml").write_text(
        yaml.safe_dump(deployment(image="app:2", container=container))
    )
    template = deployment(container=container)["spec"]["template"]
    pod = named("Pod", "single", spec=template["spec"])
    job = {"spec": {"template": {"spec": template["spec"] | {"restartPolicy": "Never"}}}}
    nightly = named("CronJob", "j", "batch/v1", spec={"schedule": "0 0 * * *", "jobTemplate": job})
    with_fixes = [
        ("try", f"kubectl apply -f {file}"),
        ("try", apply(deployment("new", container=container))),
        ("check", str(file)),
        ("simulate-upgrade", "deploy/shop/web", "--to", str(file)),
        *([] if container else [("try", "kubectl scale deploy/web -n shop --replicas 3")]),
    ]
    assert not shop.run(rule).returncode
    try:
        time.sleep(2)
        for question in (*with_fixes, ("try", apply(pod)), ("try", apply(nightly))):
            fixes, screen = assert_keeps_fixes(shop, *question)
            assert fixes or question not in with_fixes
            assert words in screen
            assert not screen.startswith("OK")
    finally:
        shop.run(f"kubectl label ns shop {ENFORCE}-\nkubectl delete limitrange --all -n shop")
        time.sleep(2)


def test_a_running_pod_may_be_forbidden_by_now(shop):
    banned = list(policy("banned", "", "pods", {"expression": "false", "message": "too late"}))
    more = deployment()
    more["spec"]["replicas"] = 3
    scripts = (
        "kubectl scale deploy/web -n shop --replicas 3",
        apply(more),
        "kubectl delete pod -n shop -l app=web",
        "kubectl cordon a\nkubectl uncordon a",
    )

    def refusals():
        outputs = (shop.ask("try", "--dry-run=server", "--no-fixes", s)[0].out for s in scripts)
        return ["too late" in flat(out) and not out.startswith("OK") for out in outputs]

    shop.run(apply(*banned))
    try:
        time.sleep(2)
        assert refusals() == [True, True, True, False]
        for script in scripts:
            assert_keeps_fixes(shop, "try", script)
        shop.run(scripts[0])
        assert not shop.settles(2, replicas=3)
    finally:
        shop.run(apply(*banned, verb="delete"))
        time.sleep(2)
        shop.reset()
    assert shop.ask("try", "--dry-run=server", scripts[0])[0].out.startswith("OK")


@pytest.mark.parametrize(
    "script", ["kubectl set image deploy/web c=app:2", "kubectl rollout undo deploy/web"]
)
def test_an_accepted_pod_ends_a_reported_refusal(shop, script):
    shop.run("kubectl set image deploy/web -n shop c=app:latest")
    try:
        assert not shop.settles(2)
        assert assert_keeps_fixes(shop, "try", f"{script} -n shop")[1].startswith("OK")
        shop.run(f"{script} -n shop")
        assert shop.settles(60)
    finally:
        shop.reset()


def test_the_claims_of_a_stateful_set_are_tried(shop):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    item = deployment("db") | {"kind": "StatefulSet"}
    item["spec"]["volumeClaimTemplates"] = [
        {"metadata": {"name": "data"}, "spec": claim | {"storageClassName": "gold"}}
    ]

    said, requests = shop.ask("try", "--dry-run=server", "--no-fixes", apply(item))

    assert said.out.startswith("Stuck")
    assert 'persistentvolumeclaims "data-db-1" is forbidden' in flat(said.out)
    assert len(assert_only_dry_runs(requests)) == 2
    # The class does not exist either. To create it would not help, so that fix alone is left out.
    plain, asked = (shop.ask("try", *more, apply(item))[0].out for more in ((), BOTH))
    assert "Create StorageClass gold" in plain
    assert "Create StorageClass gold" not in asked


def test_without_the_options_no_secret_is_sent_or_read(shop):
    said, requests = shop.ask("try", apply(needing("login", "passwrd"), WEAK))

    assert "--read-keys" in flat(said.out)
    sent = [each["objectRef"]["resource"] for each in assert_only_dry_runs(requests)]
    assert (sent, secrets_read(requests)) == (["deployments"], [])


def test_a_dry_run_reads_no_secret_and_is_sent_once(shop):
    login = named("Secret", "login", stringData={"password": PASSWORD})
    script = f"{apply(login)}\n{with_label('inject')}"

    said, requests = shop.ask("try", "--dry-run=server", "--details", script)

    assert "proxy with 3 cpu, as a dry run shows" in flat(said.out)
    assert "kschedx.io" not in said.out
    assert (len(assert_only_dry_runs(requests)), secrets_read(requests)) == (3, [])
    assert_keeps_fixes(shop, "try", script)


def test_keys_are_read_by_name_and_send_no_write(shop):
    script = apply(needing("login", "password"))

    _, requests = shop.ask("try", "--read-keys", "--dry-run=none", script)

    assert (assert_only_dry_runs(requests), secrets_read(requests)) == ([], ["login"])


def test_the_words_after_kubectl_turn_nothing_on(shop):
    words = "kubectl set image deploy/web -n shop c=app:latest --dry-run=server".split()  # noqa: SIM905

    assert assert_only_dry_runs(shop.ask("try", *words)[1]) == []


def test_warnings_and_what_was_not_asked_are_notes(shop):
    script = f"{apply(named('ConfigMap', 'old'))}\nkubectl delete cm fixed -n shop"

    _, out = assert_keeps_fixes(shop, "try", script)

    assert 'the API server warns "Validation failed' in out
    assert "no dry run has tested deletions" in out


@pytest.mark.parametrize(
    ("item", "rules"),
    [
        (deployment(image="app:2"), []),
        (deployment(image="app:latest"), ["not-created"]),
        (deployment("new", labels={"inject": "yes"}), ["unschedulable"]),
        (labelled(deployment("new"), tier="a"), ["invalid-manifest"]),
        (needing("login", "passwrd"), ["never-starts"]),
    ],
)
def test_check_asks_too(shop, tmp_path, item, rules):
    (tmp_path / "new.yaml").write_text(yaml.safe_dump(item))

    said, requests = shop.ask("check", str(tmp_path / "new.yaml"), *BOTH, "-o", "json")

    assert [each["rule"] for each in json.loads(said.out)["findings"]] == rules
    assert 1 <= len(assert_only_dry_runs(requests)) <= 2
    assert_keeps_fixes(shop, "check", "--read-keys", str(tmp_path / "new.yaml"))


@pytest.mark.parametrize(("image", "verdict"), [("app:2", "OK"), ("app:latest", "Stuck")])
@pytest.mark.parametrize("option", ["--image", "--to"])
def test_simulate_upgrade_asks_too(shop, tmp_path, option, image, verdict):
    (tmp_path / "new.yaml").write_text(yaml.safe_dump(deployment(image=image)))
    value = image if option == "--image" else str(tmp_path / "new.yaml")

    said, requests = shop.ask("simulate-upgrade", "deploy/shop/web", option, value, *BOTH)

    assert said.out.startswith(verdict)
    assert len(assert_only_dry_runs(requests)) == 2
    assert_keeps_fixes(shop, "simulate-upgrade", "deploy/shop/web", option, value)


@pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
@pytest.mark.parametrize(("tag", "verdict"), [("v2", "OK"), ("latest", "Stuck")])
def test_helm_asks_too(shop, tmp_path, tag, verdict):
    template = yaml.safe_dump(deployment("new", image="app:TAG")).replace(
        "TAG", "{{ .Values.tag }}"
    )
    about = "apiVersion: v2\nname: new\nversion: 1.0.0"
    write({tmp_path / "Chart.yaml": about, tmp_path / "templates" / "new.yaml": template})
    command = f"helm install new {tmp_path} -n shop --set tag={tag}"

    said, requests = shop.ask("try", "--dry-run=server", command)

    assert said.out.startswith(verdict), said.err
    assert len(assert_only_dry_runs(requests)) == 2
    assert_keeps_fixes(shop, "try", command)


@pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
def test_helm_takes_over_the_fields_that_it_has_written_client_side(shop, tmp_path):
    template = yaml.safe_dump(named("ConfigMap", "own", data={"a": "x{{ .Release.Revision }}"}))
    about = "apiVersion: v2\nname: own\nversion: 1.0.0"
    write({tmp_path / "Chart.yaml": about, tmp_path / "templates" / "own.yaml": template})
    upgrade = f"helm upgrade --install own {tmp_path} -n shop --server-side="
    assert not shop.run(f"{upgrade}false").returncode

    said, requests = shop.ask("try", "--dry-run=server", f"{upgrade}true")

    assert said.out.startswith("OK"), said.err
    assert len(assert_only_dry_runs(requests)) == 1
    assert_keeps_fixes(shop, "try", f"{upgrade}true")
    assert not shop.run(f"{upgrade}true\nhelm uninstall own -n shop").returncode
