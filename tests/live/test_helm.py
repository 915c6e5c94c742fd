"""`try helm` for a release that the real Helm has installed. Each test also checks the promises."""

import base64
import json
import os
import shutil
import subprocess
import tempfile

import pytest

from tests.input.repository.trees import chart, write
from tests.judges.live.control_plane import MERGE, ControlPlane, write_kubeconfig
from tests.questions import ask

pytestmark = pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
PASSWORD = "correct-horse-battery"
FORMS = PASSWORD, base64.b64encode(PASSWORD.encode()).decode()
MORE = """\
{{ if and .Release.IsUpgrade (not (lookup "v1" "Secret" "default" "login")) }}{{ fail "" }}{{ end }}
{{ if .Values.fails }}{{ fail (print "too weak: " .Values.password) }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: login}
data: {password: {{ .Values.password | default "none" | b64enc }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {mode: {{ .Values.mode | default "slow" }} }
{{ if .Values.disk }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{ end }}
{{ if .Values.monitor }}
---
apiVersion: example.com/v1
kind: Monitor
metadata: {name: web}
{{ end }}
"""
POLICY = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, users: [asker]}]}"
UPGRADE = "upgrade web app --reuse-values"


@pytest.fixture(scope="module")
def folder(binaries, tmp_path_factory):
    """The folder with the chart, the audit log, and a kubeconfig that has every right."""
    folder = tmp_path_factory.mktemp("helm")
    write(
        chart(f"{folder}/app", **{"templates/more.yaml": MORE})
        | {folder / "policy": f"---\n{POLICY}"}
    )
    audit = f"--audit-policy-file={folder}/policy", f"--audit-log-path={folder}/audit.log"
    with ControlPlane(
        binaries, folder, scheduler=False, users={"t": "asker"}, server_options=audit
    ) as plane:
        write_kubeconfig(folder / "asker", plane.server, {"token": "t"})
        binding = {
            "metadata": {"name": "asker"},
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "User", "name": "asker"}],
        }
        plane.api.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
        room = {"cpu": "4", "memory": "8Gi", "pods": "9"}
        plane.api.create("/api/v1/nodes", {"metadata": {"name": "a"}, "status": {"capacity": room}})
        user = {"PATH": os.environ["PATH"], "HOME": folder, "KUBECONFIG": plane.kubeconfig}
        for values in ("disk=false", f"disk=true,password={PASSWORD},mode=fast,replicaCount=4"):
            command = "helm", "upgrade", "--install", "web", "app", "--set", values
            subprocess.run(command, cwd=folder, env=user, check=True, capture_output=True)
        settings = "/api/v1/namespaces/default/configmaps/settings?fieldManager=editor"
        for mode in ("other", "fast"):  # the value is as before, but has another manager
            plane.api.call("PATCH", settings, {"data": {"mode": mode}}, MERGE)
        yield folder


@pytest.fixture
def said(folder, tmp_path, monkeypatch):
    """Ask about a command, and check that it changes nothing and that the password stays hidden."""
    monkeypatch.chdir(folder)
    monkeypatch.setenv("KUBECONFIG", "asker")
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    for name in ("HOME", "TMPDIR", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))

    def said(command, *options):
        _, out, err = ask("try", *options, "helm", *command.split())
        files = (each.read_text("latin-1") for each in tmp_path.rglob("*") if each.is_file())
        assert not any(form in text for text in (out, err, *files) for form in FORMS)
        events = list(map(json.loads, (folder / "audit.log").read_text().splitlines()))
        for write_event in (each for each in events if each["verb"] not in ("get", "list")):
            assert "dryRun=All" in write_event["requestURI"]
            assert not write_event["userAgent"].startswith("Helm")
            assert write_event["objectRef"]["resource"] != "secrets"
        assert any(each["userAgent"].startswith("Helm") for each in events)
        return " ".join((out + err).split())

    return said


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("upgrade web app", "OK: "),
        ("upgrade web app --set mode=fast", "Helm drops values that the release has now"),
        ("uninstall web", "Helm keeps a claim to which"),
        ("rollback web 2", "OK: "),
        ("rollback web 7", "has no revision 7"),
        ("install other app", "Secret default/login exists, and is no part of release"),
        (f"{UPGRADE} --set monitor=true", "does not serve Monitor in example.com/v1"),
        (f"{UPGRADE} --set fails=true", "too weak: ***"),
    ],
)
def test_the_installed_release_is_the_base(said, command, text):
    assert text in said(command)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("--set mode=slow", "data.mode belongs to editor"),
        ("--set mode=slow --force-conflicts", "OK: "),
        ("--set resources.request.cpu=1", "Refused: "),
        ("--force-replace", "cannot replace objects that it applies server-side"),
    ],
)
def test_helm_4_applies_server_side(said, options, text):
    if subprocess.check_output(["helm", "version", "--short"]).startswith(b"v3"):
        pytest.skip("needs Helm 4")
    assert text in said(f"{UPGRADE} {options}")


@pytest.mark.parametrize("options", ["--details -v", "-o json", "-o html"])
def test_no_format_shows_the_password_or_a_patch_that_helm_would_undo(said, options):
    values = f"resources.requests.cpu=2,notes.login={PASSWORD}"
    text = said(f"{UPGRADE} --set {values}", *options.split())
    assert "Stuck" in text
    assert "kubectl patch" not in text


def test_a_refused_client_side_upgrade_names_no_service_that_stays_as_it_is(folder, said):
    service = "{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {ports: [{port: 80}]}}"
    fixed = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: fixed}
immutable: true
data: {mode: {{ .Values.mode | default "slow" }} }
"""
    write(
        {
            folder / "db/Chart.yaml": "{apiVersion: v2, name: db, version: 1.0.0}",
            folder / "db/templates/all.yaml": f"{service}\n---\n{fixed}",
        }
    )
    user = {"PATH": os.environ["PATH"], "HOME": folder, "KUBECONFIG": folder / "kubeconfig"}
    install = "helm", "install", "db", "db", "--server-side=false"
    subprocess.run(install, cwd=folder, env=user, check=True, capture_output=True)

    screen = said("upgrade db db --set mode=fast")

    assert screen.startswith("Refused")
    assert "Service" not in screen
