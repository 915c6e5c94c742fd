"""The links from a probe to the port of a container, and what follows if one breaks."""

import pytest

from tests.changes.detection.links.app import (
    BY_NAME,
    LIVE,
    NO_AUTOSCALER,
    PORT,
    READY,
    STORE,
    TARGET,
    Case,
    added,
    assessment_of,
    in_spec,
    removed,
    variable,
)
from tests.questions import ask, check_without_fixes

READINESS = "readinessProbe: {httpGet: {path: /ready, port: 8080}}"
TOO_LARGE = "cpu: 200m, memory: 256Mi", "cpu: 200, memory: 256Mi"
SIDECAR = (
    "      serviceAccountName: store\n",
    """      serviceAccountName: store
      initContainers:
      - name: proxy
        image: registry.example.com/proxy:1
        restartPolicy: Always
        resources: {requests: {cpu: 10m}}
        ports: [{containerPort: 4000}]
        startupProbe: {tcpSocket: {port: 4000}}
""",
)
CRON_JOB = added("""apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: 0 3 * * *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example.com/report:1
            ports: [{containerPort: 7000}]
            livenessProbe: {grpc: {port: 7000}}""")


def as_kind(kind):
    """Return the replacements that make the workload store one of another kind."""
    others = NO_AUTOSCALER, removed("PodDisruptionBudget", "store")
    return *others, (STORE, STORE.replace("Deployment", kind))


def stuck(*replacements, probe="readiness probe", before=()):
    says = f"from 8080 to 9090, but the {probe} still use"
    return Case(PORT, BY_NAME, *replacements, before=before, verdict="stuck", says=says)


CASES = {
    "the readiness probe stays": stuck(LIVE),
    "both probes stay": stuck(probe="readiness and liveness probes"),
    "a startup probe stays": stuck(
        LIVE, probe="startup probe", before=[(READINESS, "startupProbe: {grpc: {port: 8080}}")]
    ),
    "in a StatefulSet": stuck(LIVE, before=as_kind("StatefulSet")),
    "in a DaemonSet": stuck(LIVE, before=as_kind("DaemonSet")),
    "the liveness probe stays": Case(
        PORT, BY_NAME, READY, verdict="unsafe", says="the liveness probe still uses 8080"
    ),
    "the probe of a sidecar stays": Case(
        ("containerPort: 4000", "containerPort: 4001"),
        before=[SIDECAR],
        verdict="stuck",
        says="the startup probe still uses 4000",
    ),
    "the probe of a CronJob stays": Case(
        ("containerPort: 7000", "containerPort: 7001"),
        before=[CRON_JOB],
        verdict="unsafe",
        says="the new pods of CronJob shop/report may fail their liveness probe",
    ),
    "the probes move to a health port": Case(READY, LIVE, variable("HEALTH_PORT", "9090")),
    "the probes keep a health port": Case(PORT, BY_NAME, variable("HEALTH_PORT", "8080")),
    "a probe gets a name": Case(("/ready, port: 8080", "/ready, port: http")),
}


@pytest.mark.parametrize("name", CASES)
def test_every_command_gives_the_verdict(name, tmp_path):
    CASES[name].verify(tmp_path)


LEFT = "Service shop/store no longer reaches the old pods on port 8080."
OUTLOOKS = {
    "the Service stays with the old pods": (
        Case(PORT, BY_NAME, LIVE),
        "The rollout would then stop, and 3 old pods would still get traffic.",
    ),
    "the Service moves": (Case(PORT, TARGET, LIVE), f"The rollout would then stop, and {LEFT}"),
    "the old pods stop first": (
        Case(PORT, BY_NAME, LIVE, before=[in_spec("strategy: {type: Recreate}")]),
        "The rollout would then stop, and no Ready pod would be left.",
    ),
    "a liveness probe": (Case(PORT, BY_NAME, READY), "restart container main again and again."),
    "no room, and the Service moves": (Case(PORT, TARGET, READY, LIVE, TOO_LARGE), LEFT),
    "no room, and the Service stays": (Case(TOO_LARGE), "old pods keep serving."),
}


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize("name", OUTLOOKS)
def test_the_answer_says_what_follows(name, command, tmp_path):
    case, sentence = OUTLOOKS[name]
    _, *arguments = case.commands(tmp_path)[command]

    with check_without_fixes():
        answer = ask(command, *["--no-fixes"] * (command == "try"), *arguments)

    screen = " ".join(answer.out.split())
    assert sentence in screen
    assert ("keep serving" in screen) == ("keep serving" in sentence)


def test_no_assumption_promises_old_pods_that_the_service_has_left(tmp_path):
    command = Case(PORT, TARGET, READY, LIVE).commands(tmp_path)["try"]

    (workload, *_) = assessment_of(*command)["assumptions"]

    assert f"{workload['ifNot']}.".endswith(f"Ready, the rollout stops, and {LEFT}")


def test_the_hint_accepts_a_probe_that_works_all_the_same(tmp_path):
    command = Case(PORT, BY_NAME, LIVE).commands(tmp_path)["try"]
    command = "try", "--no-fixes", *command[1:]

    answer = ask(*command)

    assert answer.code == 1
    assert "add --accept broken-link=Deployment/shop/store" in answer.err
    assert ask("try", "--accept", "broken-link=Deployment/shop/store", *command[1:]).code == 0
