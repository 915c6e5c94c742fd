"""`try` gives each kubectl command the flags that the defaults in kuberc add to it."""

import json

import pytest

from tests.changes.detection.manifests import deployment, messages, running, saved
from tests.changes.detection.recordings import merged, tried
from tests.questions import ask


@pytest.fixture
def set_defaults(tmp_path, monkeypatch):
    def write(command, flags, version="v1beta1"):
        outer, inner = ("defaults", "options") if version == "v1beta1" else ("overrides", "flags")
        listed = [{"name": name, "default": value} for name, value in flags.items()]
        preference = {
            "apiVersion": f"kubectl.config.k8s.io/{version}",
            "kind": "Preference",
            outer: [{"command": "port-forward"}, {"command": command, inner: listed}],
        }
        (tmp_path / "kuberc").write_text(json.dumps(preference))
        monkeypatch.setenv("KUBERC", str(tmp_path / "kuberc"))

    return write


@pytest.mark.parametrize("version", ["v1beta1", "v1alpha1"])
def test_apply_is_server_side_unless_the_command_says_otherwise(version, set_defaults, tmp_path):
    image = {"f:containers": {'k:{"name":"app"}': {"f:image": {}}}}
    fields = {"f:spec": {"f:template": {"f:spec": image}}}
    entry = {"manager": "kubectl-set", "operation": "Update", "fieldsV1": fields}
    stored = merged(deployment({"image": "app:hotfix"}), ["metadata"], {"managedFields": [entry]})
    command = "try", *running(tmp_path, stored), "--no-fixes", "kubectl", "apply", "-f"
    file = saved(tmp_path, deployment({"image": "app:2"}))
    set_defaults("apply", {"server-side": "true"}, version)

    text = " ".join(ask(*command, file).out.split())

    assert text.startswith("Refused")
    assert "kubectl apply takes --server-side from your kuberc" in text
    assert ask(*command, file, "--server-side=false").out.startswith("OK")


@pytest.mark.parametrize(
    ("command", "flags", "script", "deletes"),
    [
        ("delete", {"namespace": "prod"}, "kubectl delete deploy new", True),
        ("delete", {"namespace": "qa"}, "kubectl delete deploy new -n prod", True),
        ("delete", {"dry-run": "client"}, "kubectl delete deploy new -n prod", False),
        ("apply", {"dry-run": "client"}, "kubectl delete deploy new -n prod", True),
        ("delete", {"interactive": "true"}, "kubectl delete deploy new -n prod", True),
        (
            "get",
            {"namespace": "prod", "show-labels": "true"},
            "kubectl get deploy -o name | xargs kubectl delete -n prod",
            True,
        ),
    ],
)
def test_defaults_count_as_if_they_were_written(
    *, command, flags, script, deletes, set_defaults, tmp_path
):
    set_defaults(command, flags)

    text = ask("try", *running(tmp_path, deployment()), "--no-fixes", script).out

    assert ("deleted" in text) == deletes
    assert not text.startswith("Not checked")


def test_defaults_reach_a_manifest_that_goes_through_a_pipe(set_defaults, tmp_path):
    set_defaults("create deploy", {"replicas": "3"})
    script = "kubectl create deployment a --image=a:1 --dry-run=client -o yaml | kubectl apply -f -"

    assert "0 to 3 Ready pods" in ask("try", *running(tmp_path, deployment()), script).out


def test_default_that_cannot_be_read_is_a_doubt_without_its_value(set_defaults, tmp_path):
    set_defaults("rollout restart", {"token": "hunter2"})

    report = tried(running(tmp_path, deployment()), "kubectl rollout restart deploy/new -n prod")

    assert "takes --token from your kuberc" in messages(report, "not-simulated")
    assert "hunter2" not in json.dumps(report)


def test_invalid_kuberc_is_an_error(tmp_path, monkeypatch):
    (tmp_path / "kuberc").write_text("kind: Preference\ndefaults: apply")
    monkeypatch.setenv("KUBERC", str(tmp_path / "kuberc"))

    code, _, error = ask("try", *running(tmp_path), "kubectl", "cordon", "n1")

    assert code == 3
    assert "is not a readable kuberc" in error
