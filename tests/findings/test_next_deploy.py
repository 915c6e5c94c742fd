"""A hook that runs before a new policy is applied meets that policy in the next deploy."""

import json

import pytest

from tests.findings.sets import document, workload
from tests.questions import ask

PRE_SYNC = {"argocd.argoproj.io/hook": "PreSync"}
WARNING = "still runs as a hook in this deploy, but the API server would refuse its pods"


def hook(annotations, name="migrate", cpu="800m"):
    metadata = {"annotations": annotations}
    return workload("Job", name, None, cpu, metadata=metadata, restartPolicy="Never")


def policy(kind, **spec):
    return document("v1", kind, {"name": "rules", "namespace": "prod"}, spec=spec)


def at_most(cpu):
    return policy("LimitRange", limits=[{"type": "Container", "max": {"cpu": cpu}}])


def quota_with_web(replicas):
    quota = policy("ResourceQuota", hard={"requests.cpu": "2"})
    return quota + workload("Deployment", "web", replicas, "500m")


@pytest.fixture
def check(tmp_path):
    def check(new, base=None):
        (tmp_path / "new.yaml").write_text(new)
        (tmp_path / "base.yaml").write_text(base or "")
        options = ("--base", str(tmp_path / "base.yaml")) if base else ()
        answer = ask("check", str(tmp_path / "new.yaml"), "--no-cluster", *options, "-o", "json")
        return json.loads(answer.out)

    return check


def warnings_in(report):
    return [each for each in report["findings"] if WARNING in each["message"]]


@pytest.mark.parametrize(
    ("base", "harmless", "harmful"),
    [
        (at_most("2"), at_most("1"), at_most("500m")),
        (quota_with_web(1), quota_with_web(2), quota_with_web(3)),
    ],
    ids=["lower maximum", "fuller quota"],
)
def test_a_change_that_will_refuse_an_earlier_hook_gets_a_warning(check, base, harmless, harmful):
    job = hook(PRE_SYNC)

    report = check(job + harmful, job + base)

    (warning,) = warnings_in(report)
    assert (warning["severity"], warning["about"]) == ("warning", "next rollout")
    assert report["outcome"] == "passes"  # this deploy completes
    assert warning["fixes"]
    assert "--nodes" not in json.dumps(warning["fixes"])
    assert check(job + harmless, job + base)["findings"] == []


@pytest.mark.parametrize(("events", "count"), [("pre-install", 0), ("pre-install,pre-upgrade", 1)])
def test_a_hook_for_the_install_alone_has_no_next_run(check, events, count):
    report = check(hook({"helm.sh/hook": events}) + at_most("500m"))

    assert len(warnings_in(report)) == count


def test_a_hook_that_fails_already_does_not_hide_another(check):
    jobs = hook(PRE_SYNC) + hook(PRE_SYNC, "large", "2")

    report = check(jobs + at_most("500m"), jobs + at_most("1"))

    assert [each["object"]["name"] for each in warnings_in(report)] == ["migrate"]
